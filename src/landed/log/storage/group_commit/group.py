"""One flush's worth of admitted changes, numbered, with the callbacks that wait for them."""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from typing import Final

from landed.log.limits import EVENTS_MAX, Limits
from landed.log.protocol.codec import encode_request
from landed.log.rules import (
    Appended,
    Delete,
    Event,
    FeedKind,
    Head,
    LogResponse,
    Mutation,
    TooLarge,
    Trim,
    Write,
)
from landed.log.rules.judge import AdmittedChanges
from landed.log.rules.writes import PlainWrite
from landed.log.storage.aggregate_state import AggregateState
from landed.log.storage.interface import OnAnswer, Staged

WriterOfAggregate = tuple[bytes, int]
"""A packed aggregate key and a client id as a number: builtins, because they hash in C."""

EVENT_OVERHEAD: Final = 64
"""What an event costs besides its payload, in memory and on disk, about."""
VALUE: Final = 6
"""Where the payload is among the fields of a plain event."""
_MANY_EVENTS: Final = EVENT_OVERHEAD * EVENTS_MAX
"""What more than ``EVENTS_MAX`` take at least."""

_WRITTEN: Final = FeedKind.WRITTEN  # an enumeration's members are looked up slowly

_new = tuple.__new__


class Group:
    """Changes that share one flush: made durable, published and answered together, or failed."""

    __slots__ = (
        "_gathered",
        "_seqs",
        "answers",
        "bytes",
        "dones",
        "has_ends",
        "judged_again",
        "staged",
    )

    def __init__(self) -> None:
        self.staged: list[Staged] = []
        """In the order in which they were admitted."""
        self.answers: list[LogResponse] = []
        """What to answer once the group is durable."""
        self.dones: list[OnAnswer] = []
        """To whom, in the same order."""
        self.judged_again: list[tuple[Mutation, OnAnswer]] = []
        """Requests whose answer rests on a change that is not durable yet (rule W19)."""
        self.bytes = 0
        self.has_ends = False
        """Whether one of them is a trim or a delete."""
        self._seqs: dict[WriterOfAggregate, int] = {}
        self._gathered = 0

    @property
    def heads(self) -> dict[bytes, Head]:
        """The newest head the group gives each aggregate, by packed key."""
        return {staged.key.packed: staged.head for staged in self.staged}

    def highest_seq(self, pair: WriterOfAggregate) -> int | None:
        """The highest client_seq of a pair's batches in the group; None if it has none.

        Gathered when asked for, each batch once: most groups are never asked.
        """
        seqs = self._seqs
        for staged in self.staged[self._gathered :]:
            if staged.appended is not None:
                one = (staged.key.packed, staged.client_id.int)
                seqs[one] = max(seqs.get(one, 0), staged.highest_seq)
        self._gathered = len(self.staged)
        return seqs.get(pair)

    def add_write(
        self,
        write: Write,
        steps: AdmittedChanges,
        states: Sequence[AggregateState],
        position: int,
    ) -> int:
        """Stage an admitted write after a feed position; return the last position it took."""
        parts = write.parts
        if len(steps) < len(parts):
            parts = tuple([part for part in parts if part.events])  # the others only guard
        for part, step, state in zip(parts, steps, states, strict=True):
            _, head, highest_seq = step
            position += 1
            events = part.events
            numbered = _numbered(events, head.event_seq - len(events))
            self.staged.append(
                Staged(state.key, _WRITTEN, position, head, numbered, highest_seq, state)
            )
            self.bytes += size_of(events)
        return position

    def add_other(
        self,
        change: Trim | Delete,
        steps: AdmittedChanges,
        states: Sequence[AggregateState],
        position: int,
    ) -> int:
        """Stage an admitted trim or delete, likewise."""
        self.has_ends = True
        kind = FeedKind.TRIMMED if type(change) is Trim else FeedKind.DELETED
        for step, state in zip(steps, states, strict=True):
            position += 1
            self.staged.append(Staged(step.key, kind, position, step.head, None, 0, state))
            self.bytes += EVENT_OVERHEAD
        return position


@lru_cache(4096)
def appended(version: int) -> Appended:
    """The answer to a write of one part. Most aggregates are young, and so share theirs."""
    return _new(Appended, ((version,),))


def size_of(events: Sequence[Event]) -> int:
    """Bytes that events take, about; for bounds on memory and on the length of a flush."""
    if len(events) == 1:
        return len(events[0].value) + EVENT_OVERHEAD
    return sum([len(event.value) for event in events]) + EVENT_OVERHEAD * len(events)


def _numbered(events: tuple[Event, ...], event_seq: int) -> tuple[Event, ...]:
    """Give events the numbers after ``event_seq``, whatever the writer put there (rule W11)."""
    numbered = []
    for client_seq, _, event_id, event_ms, type_major, type_minor, value, iv in events:
        event_seq += 1
        event = (client_seq, event_seq, event_id, event_ms, type_major, type_minor, value, iv)
        numbered.append(_new(Event, event))
    return tuple(numbered)


def largest_value(limits: Limits) -> int:
    """The largest payload of a single event with which no write can be ``too_large``."""
    return limits.max_request_size // 3 - EVENT_OVERHEAD


def too_large(change: Mutation, limits: Limits) -> TooLarge | None:
    """Refuse a write that no server would take.

    From a caller in the same process it would land, and be unreadable as soon as the log is served.
    """
    allowed = limits.max_request_size
    if not isinstance(change, Write):
        return None
    # Encoding adds less than twice that, so nearly no write is encoded here.
    if 3 * (about := size_of_change(change)) <= allowed and about < _MANY_EVENTS:
        return None
    if (events := sum(len(part.events) for part in change.parts)) > EVENTS_MAX:
        return TooLarge(events, EVENTS_MAX, "events")
    size = len(encode_request(change, bytes(16)))
    return TooLarge(size, allowed) if size > allowed else None


def size_of_change(change: Mutation | PlainWrite) -> int:
    """Bytes that a whole request takes, about."""
    if type(change) is PlainWrite:
        return len(change.event[VALUE]) + EVENT_OVERHEAD
    if isinstance(change, Write):
        return sum(size_of(part.events) for part in change.parts)
    return EVENT_OVERHEAD
