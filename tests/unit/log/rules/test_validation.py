"""Each validation rule separately. test_validation_model.py compares them with a naive model."""

from __future__ import annotations

from uuid import UUID

import pytest
from msgspec.structs import replace

from landed.log.ids import AggregateKey, ClientId, UserId
from landed.log.model import (
    ANY,
    NEVER,
    AggregateClosed,
    AggregateMissing,
    Delete,
    DeletePart,
    Event,
    Head,
    Lifecycle,
    NoEvents,
    Part,
    Rejection,
    ReservedType,
    SequenceInFlight,
    SequenceJump,
    SequenceTaken,
    Trim,
    TrimBeyondEnd,
    VersionConflict,
    Write,
)
from landed.log.model.validation import (
    AdmittedChanges,
    AggregateChange,
    validate_delete,
    validate_trim,
    validate_write,
)

KEY = AggregateKey(UUID(int=1), UUID(int=2), UUID(int=3))
OTHER = AggregateKey(UUID(int=1), UUID(int=2), UUID(int=4))
CLIENT = ClientId(UUID(int=7))
USER = UserId(UUID(int=8))

LIVE = Head(Lifecycle.LIVE, 1, 5, 9, 2, False, False, 100, CLIENT, None)
DELETED = replace(LIVE, lifecycle=Lifecycle.DELETED, allow_recreate=True)


class Uncommitted:
    """One state for every key and client, as the test sets it."""

    def __init__(
        self, head: Head = NEVER, highest_seq: int = 0, in_flight: int | None = None
    ) -> None:
        self._head, self._highest_seq, self._in_flight = head, highest_seq, in_flight

    def head(self, key: AggregateKey) -> Head:
        return self._head

    def highest_seq(self, key: AggregateKey, client_id: ClientId) -> int:
        return self._highest_seq

    def in_flight(self, key: AggregateKey, client_id: ClientId) -> int | None:
        return self._in_flight


def part(*seqs: int, at: int | None = ANY, create: bool = True, enforce: bool = True) -> Part:
    events = tuple(Event.new(1, b"x", client_seq=seq, event_id=None) for seq in seqs)
    return Part(KEY, events, at, create, enforce)


def validate(*parts: Part, uncommitted: Uncommitted, jump: int = 0) -> AdmittedChanges | Rejection:
    return validate_write(Write(CLIENT, parts, USER), uncommitted, now_ms=500, seq_jump_max=jump)


def head_of(result: AdmittedChanges | Rejection) -> Head:
    assert type(result) is tuple
    (step,) = result
    assert isinstance(step, AggregateChange)
    return step.head


# --- the shape of parts: W2


def test_a_write_without_events_is_rejected_before_the_aggregates_state_is_checked() -> None:
    assert validate(part(at=99, create=False), uncommitted=Uncommitted()) == NoEvents(KEY)


def test_an_event_of_reserved_type_zero_is_rejected_with_its_client_sequence() -> None:
    reserved = Event.new(0, b"", client_seq=6, event_id=None)
    bad = Part(KEY, (*part(1).events, reserved), 99, True, True)
    assert validate(bad, uncommitted=Uncommitted()) == ReservedType(KEY, 6)


def test_a_multi_aggregate_write_reports_missing_events_before_a_version_conflict() -> None:
    empty = part()._replace(key=OTHER)
    assert validate(part(1, at=99), empty, uncommitted=Uncommitted()) == NoEvents(OTHER)


# --- existence and guard (W3 to W8)


def test_a_write_checks_that_the_aggregate_exists_before_checking_the_expected_version() -> None:
    assert validate(part(1, at=0, create=False), uncommitted=Uncommitted()) == AggregateMissing(KEY)
    assert validate(part(1, at=7), uncommitted=Uncommitted()) == VersionConflict(KEY, 7, 0)


def test_a_write_to_a_deleted_aggregate_is_rejected_unless_both_delete_and_write_allow_recreation() -> (
    None
):
    final = replace(DELETED, allow_recreate=False, allow_continuation=True)
    for create in (True, False):
        assert validate(part(1, create=create), uncommitted=Uncommitted(final)) == AggregateClosed(
            KEY
        )
    assert validate(part(1, create=False), uncommitted=Uncommitted(DELETED)) == AggregateMissing(
        KEY
    )


@pytest.mark.parametrize(
    ("head", "version"), [(NEVER, 0), (LIVE, 5), (DELETED, 5)], ids=["never", "live", "deleted"]
)
def test_a_write_to_a_deleted_aggregate_checks_its_expected_version_against_the_last_version(
    head: Head, version: int
) -> None:
    assert type(validate(part(1, at=version), uncommitted=Uncommitted(head))) is tuple
    assert type(validate(part(1, at=ANY), uncommitted=Uncommitted(head))) is tuple
    for wrong in {0, 1, 4, 5, 6} - {version}:
        assert validate(part(1, at=wrong), uncommitted=Uncommitted(head)) == VersionConflict(
            KEY, wrong, version
        )


def test_a_write_checks_the_expected_version_before_the_client_sequence() -> None:
    assert validate(part(1, at=4), uncommitted=Uncommitted(LIVE, highest_seq=9)) == VersionConflict(
        KEY, 4, 5
    )
    assert validate(part(1, at=5), uncommitted=Uncommitted(LIVE, highest_seq=9)) == SequenceTaken(
        KEY, 9, 1
    )


# --- the client sequence: I


@pytest.mark.parametrize("seq", [3, 4, 5, 6, 7])
def test_a_client_sequence_is_accepted_only_above_the_highest_recorded_sequence(seq: int) -> None:
    result = validate(part(seq), uncommitted=Uncommitted(LIVE, highest_seq=5))
    if seq > 5:
        assert type(result) is tuple
    else:
        assert result == SequenceTaken(KEY, 5, seq)


def test_any_client_sequence_is_accepted_when_sequence_enforcement_is_off() -> None:
    uncommitted = Uncommitted(LIVE, highest_seq=5, in_flight=9)
    for seq in (0, 5, 9, 2**64 - 1):
        assert type(validate(part(seq, enforce=False), uncommitted=uncommitted, jump=10)) is tuple


def test_validation_checks_the_lowest_client_sequence_of_a_write_and_records_the_highest() -> None:
    result = validate(part(9, 6, 8), uncommitted=Uncommitted(LIVE, highest_seq=5))
    assert type(result) is tuple
    assert result[0].highest_seq == 9
    assert validate(part(6, 5), uncommitted=Uncommitted(LIVE, highest_seq=5)) == SequenceTaken(
        KEY, 5, 5
    )


def test_client_sequence_zero_is_accepted_when_the_highest_recorded_sequence_is_zero() -> None:
    assert type(validate(part(0), uncommitted=Uncommitted(LIVE, highest_seq=0))) is tuple
    assert validate(part(0), uncommitted=Uncommitted(LIVE, highest_seq=1)) == SequenceTaken(
        KEY, 1, 0
    )
    assert validate(
        part(0), uncommitted=Uncommitted(LIVE, highest_seq=0, in_flight=0)
    ) == SequenceInFlight(KEY, 0, 0)


def test_a_write_that_reuses_an_uncommitted_client_sequence_is_rejected_as_in_flight_not_as_taken() -> (
    None
):
    assert validate(
        part(7), uncommitted=Uncommitted(LIVE, highest_seq=5, in_flight=7)
    ) == SequenceInFlight(KEY, 7, 7)
    assert validate(
        part(2), uncommitted=Uncommitted(LIVE, highest_seq=5, in_flight=7)
    ) == SequenceInFlight(KEY, 7, 2)
    assert validate(
        part(7), uncommitted=Uncommitted(LIVE, highest_seq=9, in_flight=4)
    ) == SequenceTaken(KEY, 9, 7)
    assert validate(
        part(4), uncommitted=Uncommitted(LIVE, highest_seq=9, in_flight=4)
    ) == SequenceInFlight(KEY, 9, 4)
    assert (
        type(validate(part(8), uncommitted=Uncommitted(LIVE, highest_seq=5, in_flight=7))) is tuple
    )


def test_a_client_sequence_too_far_above_the_highest_committed_or_in_flight_one_is_rejected() -> (
    None
):
    assert (
        type(validate(part(6, 15), uncommitted=Uncommitted(LIVE, highest_seq=5), jump=10)) is tuple
    )
    assert validate(
        part(6, 16), uncommitted=Uncommitted(LIVE, highest_seq=5), jump=10
    ) == SequenceJump(KEY, 5, 16)
    assert (
        type(validate(part(17), uncommitted=Uncommitted(LIVE, highest_seq=5, in_flight=7), jump=10))
        is tuple
    )
    assert validate(part(18), uncommitted=Uncommitted(LIVE, 5, 7), jump=10) == SequenceJump(
        KEY, 7, 18
    )
    assert (
        type(validate(part(2**64 - 1), uncommitted=Uncommitted(LIVE, highest_seq=5), jump=0))
        is tuple
    )


# --- what a write makes of a head (W10, W11, D8 to D11)


def test_the_first_write_gets_version_one() -> None:
    head = head_of(validate(part(1, 2), uncommitted=Uncommitted()))
    assert head == Head(Lifecycle.LIVE, 1, 1, 2, 1, False, False, 500, CLIENT, USER)


def test_a_write_advances_the_version_by_one_and_the_event_sequence_by_its_event_count() -> None:
    head = head_of(validate(part(1, 2, 3), uncommitted=Uncommitted(LIVE)))
    assert head == Head(Lifecycle.LIVE, 1, 6, 12, 2, False, False, 500, CLIENT, USER)


def test_a_recreated_aggregate_continues_its_version_numbers_if_its_delete_allowed_that() -> None:
    head = head_of(
        validate(part(1), uncommitted=Uncommitted(replace(DELETED, allow_continuation=True)))
    )
    assert head == Head(Lifecycle.LIVE, 2, 6, 10, 6, False, False, 500, CLIENT, USER)


def test_a_recreated_aggregate_starts_at_version_one_unless_its_delete_allowed_continued_numbering() -> (
    None
):
    head = head_of(validate(part(1, 2), uncommitted=Uncommitted(DELETED)))
    assert head == Head(Lifecycle.LIVE, 2, 1, 2, 1, False, False, 500, CLIENT, USER)


def test_a_multi_aggregate_write_is_rejected_with_the_error_of_the_first_failing_aggregate() -> (
    None
):
    good = part(6)
    taken, stale = part(5)._replace(key=OTHER), part(6, at=0)
    uncommitted = Uncommitted(LIVE, highest_seq=5)
    assert validate(good, taken, stale, uncommitted=uncommitted) == SequenceTaken(OTHER, 5, 5)
    assert validate(good, stale, taken, uncommitted=uncommitted) == VersionConflict(KEY, 0, 5)


def test_each_aggregate_of_a_write_is_validated_separately_in_request_order() -> None:
    result = validate(
        part(6), part(8, 7)._replace(key=OTHER), uncommitted=Uncommitted(LIVE, highest_seq=5)
    )
    assert type(result) is tuple
    assert [(step.key, step.highest_seq) for step in result] == [(KEY, 6), (OTHER, 8)]


# --- deleting: D


def delete(*parts: DeletePart, uncommitted: Uncommitted) -> AdmittedChanges | Rejection:
    return validate_delete(Delete(CLIENT, parts, USER), uncommitted, now_ms=500)


@pytest.mark.parametrize("flags", [(a, b) for a in (True, False) for b in (True, False)])
def test_a_delete_keeps_the_version_and_stores_whether_recreation_and_continued_numbering_are_allowed(
    flags: tuple[bool, bool],
) -> None:
    head = head_of(delete(DeletePart(KEY, 5, *flags), uncommitted=Uncommitted(LIVE)))
    assert head == Head(Lifecycle.DELETED, 1, 5, 9, 2, *flags, 500, CLIENT, USER)


@pytest.mark.parametrize("head", [NEVER, DELETED], ids=["never", "deleted"])
def test_a_missing_or_deleted_aggregate_cannot_be_deleted(head: Head) -> None:
    part = DeletePart(KEY, None, True, True)
    assert delete(part, uncommitted=Uncommitted(head)) == AggregateMissing(KEY)


def test_a_multi_aggregate_delete_reports_a_missing_aggregate_before_a_version_conflict() -> None:
    class Both(Uncommitted):
        def head(self, key: AggregateKey) -> Head:
            return LIVE if key == KEY else NEVER

    stale, missing = DeletePart(KEY, 1, False, False), DeletePart(OTHER, None, False, False)
    assert delete(stale, uncommitted=Both()) == VersionConflict(KEY, 1, 5)
    assert delete(stale, missing, uncommitted=Both()) == AggregateMissing(OTHER)


# --- trimming: T


def trim(keep_from: int, head: Head) -> AdmittedChanges | Rejection:
    return validate_trim(Trim(KEY, keep_from, CLIENT, USER), Uncommitted(head), now_ms=500)


def test_a_trim_advances_an_aggregates_first_version_at_most_to_its_newest_version() -> None:
    for keep_from in (0, 1, 2):
        assert trim(keep_from, LIVE) == ()
    for keep_from in (3, 4, 5):
        expected = replace(LIVE, first_version=keep_from, last_ms=500, last_user=USER)
        assert head_of(trim(keep_from, LIVE)) == expected
    for keep_from in (6, 99):
        assert trim(keep_from, LIVE) == TrimBeyondEnd(keep_from, 5)


@pytest.mark.parametrize("head", [NEVER, DELETED], ids=["never", "deleted"])
def test_a_missing_or_deleted_aggregate_cannot_be_trimmed(head: Head) -> None:
    for keep_from in (0, 1, 99):
        assert trim(keep_from, head) == AggregateMissing(KEY)
