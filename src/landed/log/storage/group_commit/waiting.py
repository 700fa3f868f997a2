"""Changes that were taken but not admitted yet, and how much is queued in all."""

from __future__ import annotations

from collections import deque
from collections.abc import Container, Iterator
from typing import Generic, NamedTuple, TypeVar

from msgspec import Struct

from landed.log.limits import Limits
from landed.log.rules import Mutation
from landed.log.rules.writes import PlainWrite, keys_of
from landed.log.storage.group_commit.group import Group, WriterOfAggregate, size_of_change
from landed.log.storage.interface import OnAnswer
from landed.shared.ids import AggregateKey


class WaitingChange(NamedTuple):
    """A change whose turn to be judged has not come."""

    change: Mutation
    done: OnAnswer
    is_again: bool
    """It was judged before, on something in flight that has settled since (rule W19)."""


class WaitingPlain(Struct, frozen=True):
    """The same of the commonest write, which keeps its short way however long it waits."""

    change: PlainWrite
    done: OnAnswer


Waiting = WaitingChange | WaitingPlain
_W = TypeVar("_W", bound=Waiting)


class WaitingChanges(Generic[_W]):
    """The order of arrival where it has to wait, and the bounds on everything that waits.

    Counted are changes that wait for a lookup, changes that wait for a flush to be judged again,
    and admitted changes that are not durable yet.
    """

    def __init__(self, limits: Limits) -> None:
        self._count_max = limits.queued_writes_max
        self._bytes_max = limits.queued_bytes_max
        self.count = 0
        self.bytes = 0
        self.waiting: deque[_W] = deque()
        """For a lookup, first come first."""

    def is_full(self) -> bool:
        """Whether the next change is answered with busy."""
        return self.count >= self._count_max or self.bytes >= self._bytes_max

    def wait(self, arrival: _W) -> None:
        """Queue a change behind everyone who waits."""
        self.waiting.append(arrival)
        self._count(arrival.change)

    def take(self) -> _W:
        """Take out whose turn it is."""
        arrival = self.waiting.popleft()
        self._uncount(arrival.change)
        return arrival

    def take_all(self) -> list[_W]:
        """Take out everyone, in order."""
        return [self.take() for _ in range(len(self.waiting))]

    def take_naming(self, keys: Container[AggregateKey]) -> list[tuple[OnAnswer, AggregateKey]]:
        """Take out the changes that name one of these aggregates, each with the first it names."""
        taken = []
        for arrival in self.take_all():
            if named := [key for key in keys_of(arrival.change) if key in keys]:
                taken.append((arrival.done, named[0]))
            else:
                self.wait(arrival)
        return taken

    def needed(self) -> Iterator[WriterOfAggregate]:
        """The aggregates that waiting changes name, each with its client."""
        for arrival in self.waiting:
            for key in keys_of(arrival.change):
                yield key.packed, arrival.change.client_id.int

    def put_off(self, change: Mutation, done: OnAnswer, group: Group) -> None:
        """Have a change judged again when a group has settled."""
        group.judged_again.append((change, done))
        self._count(change)

    def bring_back(self, group: Group) -> list[WaitingChange]:
        """Take out what was put off until a group has settled."""
        for change, _ in group.judged_again:
            self._uncount(change)
        return [WaitingChange(change, done, True) for change, done in group.judged_again]

    def _count(self, change: Mutation | PlainWrite) -> None:
        self.count += 1
        self.bytes += size_of_change(change)

    def _uncount(self, change: Mutation | PlainWrite) -> None:
        self.count -= 1
        self.bytes -= size_of_change(change)
