"""The queue of changes that await validation, and the limits on queued work."""

from __future__ import annotations

from collections import deque
from collections.abc import Container, Iterator
from typing import Generic, NamedTuple, TypeVar

from msgspec import Struct

from landed.log.limits import Limits
from landed.log.rules import Mutation
from landed.log.rules.writes import PlainWrite, keys_of
from landed.log.storage.group_commit.group import Group, WriterOfAggregate, size_of_change
from landed.log.storage.interface import ResponseCallback
from landed.shared.ids import AggregateKey


class WaitingChange(NamedTuple):
    """A submitted change that has not been validated yet."""

    change: Mutation
    done: ResponseCallback
    is_revalidation: bool
    """Whether this is a revalidation after the change that it depended on ended (rule W19)."""


class WaitingPlain(Struct, frozen=True):
    """A queued single-event write, which remains eligible for the fast path."""

    change: PlainWrite
    done: ResponseCallback


Waiting = WaitingChange | WaitingPlain
_W = TypeVar("_W", bound=Waiting)


class WaitingChanges(Generic[_W]):
    """A FIFO queue of changes, with counters for backpressure.

    The counters include changes that wait for a lookup, changes that wait for revalidation, and
    accepted changes that are not yet durable.
    """

    def __init__(self, limits: Limits) -> None:
        self._count_max = limits.queued_writes_max
        self._bytes_max = limits.queued_bytes_max
        self.count = 0
        self.bytes = 0
        self.waiting: deque[_W] = deque()
        """Changes that wait for a lookup, in order of arrival."""

    def is_full(self) -> bool:
        """Return whether new changes must be rejected with ``Busy``."""
        return self.count >= self._count_max or self.bytes >= self._bytes_max

    def wait(self, arrival: _W) -> None:
        """Append a change to the queue."""
        self.waiting.append(arrival)
        self._count(arrival.change)

    def take(self) -> _W:
        """Remove and return the first change."""
        arrival = self.waiting.popleft()
        self._uncount(arrival.change)
        return arrival

    def take_all(self) -> list[_W]:
        """Remove and return all changes, in order."""
        return [self.take() for _ in range(len(self.waiting))]

    def take_affecting(
        self, keys: Container[AggregateKey]
    ) -> list[tuple[ResponseCallback, AggregateKey]]:
        """Remove the changes that affect ``keys``.

        Return each one's callback and first such key.
        """
        taken = []
        for arrival in self.take_all():
            if named := [key for key in keys_of(arrival.change) if key in keys]:
                taken.append((arrival.done, named[0]))
            else:
                self.wait(arrival)
        return taken

    def needed(self) -> Iterator[WriterOfAggregate]:
        """Yield the (aggregate, client) pairs that queued changes need."""
        for arrival in self.waiting:
            for key in keys_of(arrival.change):
                yield key.packed, arrival.change.client_id.int

    def defer(self, change: Mutation, done: ResponseCallback, group: Group) -> None:
        """Defer a change for revalidation after a group commits or fails."""
        group.deferred.append((change, done))
        self._count(change)

    def take_deferred(self, group: Group) -> list[WaitingChange]:
        """Return the changes that were deferred until the end of a group, and stop counting them."""
        for change, _ in group.deferred:
            self._uncount(change)
        return [WaitingChange(change, done, True) for change, done in group.deferred]

    def _count(self, change: Mutation | PlainWrite) -> None:
        self.count += 1
        self.bytes += size_of_change(change)

    def _uncount(self, change: Mutation | PlainWrite) -> None:
        self.count -= 1
        self.bytes -= size_of_change(change)
