"""A group of accepted changes that share one flush, with their callbacks."""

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
from landed.log.storage.interface import ResponseCallback, Staged

WriterOfAggregate = tuple[bytes, int]
"""A packed aggregate key and a client id as an integer. Built-in types hash faster."""

EVENT_OVERHEAD: Final = 64
"""Approximate size of an event without its payload, in memory and on disk."""
VALUE: Final = 6
"""Index of the payload in an event tuple."""
_MANY_EVENTS: Final = EVENT_OVERHEAD * EVENTS_MAX
"""Minimum size of a request that has more than ``EVENTS_MAX`` events."""

_KIND_WRITTEN: Final = FeedKind.WRITTEN  # enum member lookups are slow

_new = tuple.__new__


class Group:
    """Changes that are committed in one flush and succeed or fail together."""

    __slots__ = (
        "_gathered",
        "_seqs",
        "bytes",
        "callbacks",
        "deferred",
        "has_removals",
        "responses",
        "staged",
    )

    def __init__(self) -> None:
        self.staged: list[Staged] = []
        """The changes, in the order in which they were accepted."""
        self.responses: list[LogResponse] = []
        """The responses to send once the group is durable."""
        self.callbacks: list[ResponseCallback] = []
        """The callback for each response."""
        self.deferred: list[tuple[Mutation, ResponseCallback]] = []
        """Requests to validate again because their result depends on this group (rule W19)."""
        self.bytes = 0
        self.has_removals = False
        """Whether the group contains a trim or delete."""
        self._seqs: dict[WriterOfAggregate, int] = {}
        self._gathered = 0

    @property
    def heads(self) -> dict[bytes, Head]:
        """The latest head of each aggregate in the group, by packed key."""
        return {staged.key.packed: staged.head for staged in self.staged}

    def highest_seq(self, pair: WriterOfAggregate) -> int | None:
        """Return a client's highest client_seq on an aggregate in this group, or None.

        Computed lazily and incrementally, because most groups never need it.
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
        """Stage an accepted write after a feed position, and return the last position used."""
        parts = write.parts
        if len(steps) < len(parts):
            parts = tuple([part for part in parts if part.events])  # the rest are guards
        for part, step, state in zip(parts, steps, states, strict=True):
            _, head, highest_seq = step
            position += 1
            events = part.events
            numbered = _numbered(events, head.event_seq - len(events))
            self.staged.append(
                Staged(state.key, _KIND_WRITTEN, position, head, numbered, highest_seq, state)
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
        """Stage an accepted trim or delete, and return the last position used."""
        self.has_removals = True
        kind = FeedKind.TRIMMED if type(change) is Trim else FeedKind.DELETED
        for step, state in zip(steps, states, strict=True):
            position += 1
            self.staged.append(Staged(step.key, kind, position, step.head, None, 0, state))
            self.bytes += EVENT_OVERHEAD
        return position


@lru_cache(4096)
def appended(version: int) -> Appended:
    """Return the response to a single-aggregate write. Cached, as most versions are small."""
    return _new(Appended, ((version,),))


def size_of(events: Sequence[Event]) -> int:
    """Return the approximate size of events in bytes, for queue and group limits."""
    if len(events) == 1:
        return len(events[0].value) + EVENT_OVERHEAD
    return sum([len(event.value) for event in events]) + EVENT_OVERHEAD * len(events)


def _numbered(events: tuple[Event, ...], event_seq: int) -> tuple[Event, ...]:
    """Assign event sequences after ``event_seq``, ignoring the client's values (rule W11)."""
    numbered = []
    for client_seq, _, event_id, event_ms, type_major, type_minor, value, iv in events:
        event_seq += 1
        event = (client_seq, event_seq, event_id, event_ms, type_major, type_minor, value, iv)
        numbered.append(_new(Event, event))
    return tuple(numbered)


def largest_value(limits: Limits) -> int:
    """Return the largest payload for which a single-event write cannot exceed the size limit."""
    return limits.max_request_size // 3 - EVENT_OVERHEAD


def too_large(change: Mutation, limits: Limits) -> TooLarge | None:
    """Return ``TooLarge`` for a write that exceeds the server's limits, otherwise None.

    Without this check, an in-process caller could store a batch that a server cannot return.
    """
    allowed = limits.max_request_size
    if not isinstance(change, Write):
        return None
    # The encoded size is under three times the estimate, so few writes need encoding here.
    if 3 * (about := size_of_change(change)) <= allowed and about < _MANY_EVENTS:
        return None
    if (events := sum(len(part.events) for part in change.parts)) > EVENTS_MAX:
        return TooLarge(events, EVENTS_MAX, "events")
    size = len(encode_request(change, bytes(16)))
    return TooLarge(size, allowed) if size > allowed else None


def size_of_change(change: Mutation | PlainWrite) -> int:
    """Return the approximate size of a request in bytes."""
    if type(change) is PlainWrite:
        return len(change.event[VALUE]) + EVENT_OVERHEAD
    if isinstance(change, Write):
        return sum(size_of(part.events) for part in change.parts)
    return EVENT_OVERHEAD
