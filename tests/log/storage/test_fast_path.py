"""The most common write takes a shorter path to the disk, and is validated in the same way."""

from __future__ import annotations

from itertools import product

from msgspec.structs import replace

from landed.log.model import ANY, NEVER, Event, Head, Lifecycle, Trim
from landed.log.model.requests import PlainWrite
from landed.log.model.validation import validate_trim, validate_write
from landed.log.storage.group_commit.uncommitted import CommitGroup, UncommittedState
from landed.log.storage.interface import Stored
from tests.log.conformance.suite.trial import A, B, key

NEWEST = Head(Lifecycle.LIVE, 1, 5, 9, 2, False, False, 100, A, None)
JUMP_MAX = 100


def write(seq: int, expected: int | None = ANY, *, client=A, create=True, major=1) -> PlainWrite:
    event = Event.new(major, b"x", client_seq=seq, event_id=None)
    return PlainWrite(key(1).packed, client, None, expected, create, event)


def known(head: Head) -> UncommittedState:
    """One aggregate, in which A has used the sequences up to 20 if it was ever written."""
    uncommitted = UncommittedState(heads_max=8, sequences_max=8)
    pairs = [(key(1), B), (key(1), A)]
    uncommitted.finish_lookup(
        [key(1)], pairs, Stored({key(1): head}, {} if head is NEVER else {(key(1), A): 20})
    )
    uncommitted.begin(CommitGroup())
    return uncommitted


def test_fast_path_write_validation_agrees_with_full_validation():
    taken = 0
    heads = (
        NEVER,
        NEWEST,
        replace(NEWEST, lifecycle=Lifecycle.DELETED, allow_recreate=True),
        replace(NEWEST, lifecycle=Lifecycle.DELETED),
    )
    for head, in_flight, trims, seq, expected, client, create, major in product(
        heads,
        (None, 21, 30),
        (False, True),
        (0, 1, 20, 21, 31, 500),
        (ANY, 0, 1, 5, 6, 7),
        (A, B),
        (True, False),
        (0, 1),
    ):
        uncommitted = known(head)
        if in_flight is not None:
            uncommitted.accept_plain(write(in_flight), 200, 1, JUMP_MAX)
        if trims:
            steps = validate_trim(Trim(key(1), 3, B), uncommitted, now_ms=201)
            if type(steps) is tuple:
                uncommitted.accept(steps, None)
        requested = write(seq, expected, client=client, create=create, major=major)
        validated = validate_write(
            requested.as_write(), uncommitted, now_ms=300, seq_jump_max=JUMP_MAX
        )
        before = uncommitted.head(key(1))
        staged = uncommitted.accept_plain(requested, 300, 2, JUMP_MAX)
        if staged is None:
            assert uncommitted.head(key(1)) is before
            continue
        taken += 1
        assert validated == ((key(1), staged.head, staged.highest_seq),)
        assert uncommitted.head(key(1)) is staged.head
        assert uncommitted.in_flight(key(1), client) == seq
        assert staged.events == (requested.event._replace(event_seq=staged.head.event_seq),)
    assert taken, "the commonest write takes it"
