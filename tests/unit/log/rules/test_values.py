"""The values a caller builds and compares."""

from __future__ import annotations

from uuid import UUID

from landed.log.ids import AggregateKey
from landed.log.model import (
    Appended,
    Busy,
    Deleted,
    Event,
    Part,
    SequenceInFlight,
    SequenceTaken,
    Trimmed,
    Write,
)

KEY = AggregateKey(UUID(int=1), UUID(int=2), UUID(int=3))


def test_a_new_event_keeps_its_arguments_and_has_event_sequence_zero() -> None:
    iv = b"123456789012"
    event = Event.new(1, b"x", client_seq=4, event_id=UUID(int=5), type_minor=6, event_ms=7, iv=iv)
    assert event == Event(4, 0, UUID(int=5), 7, 1, 6, b"x", iv)
    assert Event.new(1, b"x", client_seq=4, event_id=None).event_id is None


def test_the_write_to_constructor_builds_a_write_request_for_one_aggregate() -> None:
    event = Event.new(1, b"x", client_seq=4, event_id=None)
    write = Write.to(KEY, [event], client_id=UUID(int=7), expected_version=3, user_id=UUID(int=8))
    assert write == Write(UUID(int=7), (Part(KEY, (event,), 3, True, True),), UUID(int=8))
    assert Write.to(KEY, [event], client_id=UUID(int=7), expected_version=3).user_id is None


def test_log_responses_of_different_types_are_unequal_even_with_equal_fields() -> None:
    assert SequenceTaken(KEY, 1, 1) != SequenceInFlight(KEY, 1, 1)
    assert (SequenceTaken(KEY, 1, 1) == SequenceInFlight(KEY, 1, 1)) is False
    assert SequenceTaken(KEY, 1, 1) == SequenceTaken(KEY, 1, 1)
    assert (SequenceTaken(KEY, 1, 1) != SequenceTaken(KEY, 1, 1)) is False
    assert SequenceTaken(KEY, 1, 1) != SequenceTaken(KEY, 2, 1)
    assert len({Trimmed(), Deleted(), Busy(), Trimmed()}) == 3
    assert Appended((1,)) != ((1,),)
