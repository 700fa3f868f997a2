"""The aggregates that one run of a command, or a unit test, has loaded or created."""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import Callable, Coroutine, Mapping, Sequence
from typing import Any, Final, NamedTuple

import msgspec

from landed._internal.errors import Rejected
from landed.log.aggregates.base import (
    A,
    Aggregate,
    Presence,
    Tracker,
    build_empty,
    check_presence,
    copy_of,
)
from landed.log.aggregates.records import Address
from landed.log.aggregates.snapshots import EventIdentity
from landed.log.aggregates.values import copy_attributes
from landed.log.model import Part

AGGREGATES_MAX: Final = 2_000
"""Per command. A write has at most 4,096 parts, and an aggregate that is only read takes two."""

Locate = Callable[[type[Aggregate], object], Address]


class Loaded(NamedTuple):
    """A cached copy of an aggregate's committed state. It is never modified."""

    state: Aggregate
    last_event: EventIdentity | None
    """None at version 0."""
    epoch_guard: tuple[Part, ...]
    """The epoch in which the state was read. Empty if the server does not report one."""


class UnitOfWork(Tracker):
    """The aggregates of one run of a command, with one object for each. They commit together.

    Args:
        owner: The ``ApplicationLog`` whose loads join this unit.
        locate: Returns the address for a class and an id.
        load: Reads committed states. It must run on the event loop that creates this object.
        loaded: The committed states that were read in advance.
        epoch_guard: The log's current epoch.
    """

    def __init__(
        self,
        owner: object,
        locate: Locate,
        load: Callable[[Sequence[Address]], Coroutine[Any, Any, Mapping[Address, Loaded]]],
        loaded: Mapping[Address, Loaded],
        epoch_guard: tuple[Part, ...],
    ) -> None:
        self.owner = owner
        self.locate = locate
        self._load = load
        self.epoch_guard = epoch_guard
        self._objects: set[int] = set()
        self.loop = asyncio.get_running_loop()
        self.loaded = dict(loaded)
        self.states: dict[Address, Aggregate] = {}
        """The objects that the command has received."""
        self.order: dict[tuple[int, int], int] = {}
        """The order of recording, by the ``id()`` of an aggregate and the index of its pending event."""
        self._counter = itertools.count()
        self.failure: Exception | None = None
        """An error that ends the run, even if the command catches it."""

    def take(self, address: Address) -> Aggregate:
        """Return the command's object for an aggregate whose committed state has been read."""
        if address not in self.states:
            self._track(address, copy_of(self.loaded[address].state))
        return self.states[address]

    async def get_many(self, addresses: Sequence[Address]) -> list[Aggregate]:
        """Return the command's objects for aggregates, and read those that are missing.

        Call it from any event loop.
        """
        if missing := [one for one in dict.fromkeys(addresses) if one not in self.loaded]:
            check_count(len(self.states) + len(missing))
            try:
                if asyncio.get_running_loop() is self.loop:
                    found = await self._load(missing)
                else:
                    loading = asyncio.run_coroutine_threadsafe(self._load(missing), self.loop)
                    found = await asyncio.wrap_future(loading)
            except Exception as e:
                self.failure = e
                raise
            for address, loaded in found.items():
                self.loaded.setdefault(address, loaded)  # a concurrent call may have been first
        return [self.take(address) for address in addresses]

    def add(self, aggregate: Aggregate) -> None:
        """Track a new aggregate. The write verifies that it does not exist, so nothing is read."""
        address = self.locate(type(aggregate), aggregate.id)
        check_count(len(self.states) + 1)
        if address in self.loaded:
            earlier = self.take(address)
            check_presence(earlier, Presence.NEW)
            self._objects.remove(id(earlier))
        else:
            empty = build_empty(address.kind, address.id)
            self.loaded[address] = Loaded(empty, None, self.epoch_guard)
        self._track(address, aggregate)

    def is_tracking(self, aggregate: Aggregate) -> bool:
        """Return whether this very object commits with the command."""
        return id(aggregate) in self._objects

    def on_event(self, aggregate: Aggregate, name: str, arguments: msgspec.Struct) -> None:  # noqa: ARG002
        """Note the event's place among those of all aggregates."""
        self.order[id(aggregate), len(aggregate._pending_events)] = next(self._counter)

    def has_events(self) -> bool:
        """Return whether the command has recorded any event."""
        return any(state._pending_events for state in self.states.values())

    def _track(self, address: Address, state: Aggregate) -> None:
        self.states[address] = state
        self._objects.add(id(state))


def check_count(count: int) -> None:
    """Raise ``Rejected`` if a command uses more aggregates than one write can guard."""
    if count > AGGREGATES_MAX:
        detail = f"One request can use at most {AGGREGATES_MAX:,} aggregates."
        raise Rejected("too_many_aggregates", detail, status=422)


class RecordedEvent(NamedTuple):
    """An event that was recorded within ``record_events``. It equals a plain tuple of its fields."""

    aggregate: Aggregate
    event: str
    """The name that would be stored."""
    arguments: dict[str, Any]
    """All arguments by name, including those that have their default."""


class Recording(Tracker):
    """The aggregates of a unit test, which are never read from a log or written to one."""

    def __init__(self) -> None:
        self.events: list[RecordedEvent] = []
        self._aggregates: list[Aggregate] = []

    def add(self, aggregate: Aggregate) -> None:
        """Track an aggregate that the test or the command has constructed."""
        self._aggregates.append(aggregate)

    def is_tracking(self, aggregate: Aggregate) -> bool:
        """Return whether this very object was constructed during the recording."""
        return any(one is aggregate for one in self._aggregates)

    def on_event(self, aggregate: Aggregate, name: str, arguments: msgspec.Struct) -> None:
        """Append an event to ``events``."""
        values = copy_attributes(msgspec.structs.asdict(arguments))
        self.events.append(RecordedEvent(aggregate, name, values))

    def get_many(self, kind: type[A], ids: Sequence[str]) -> list[A]:
        """Return the latest aggregate that was constructed with each id, or a new one."""
        found = {one.id: one for one in self._aggregates if type(one) is kind}
        for id in ids:
            if id not in found:
                self.add(found.setdefault(id, build_empty(kind, id)))
        return [found[id] for id in ids]
