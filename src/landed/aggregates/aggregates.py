"""``landed.aggregates``: access to an application's typed aggregates."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Iterable, Iterator
from concurrent.futures import Future, wait
from functools import partial
from typing import Any, Final, NamedTuple, TypeVar, cast
from uuid import UUID

from sqlalchemy.util import await_only
from sqlalchemy.util.concurrency import in_greenlet

from landed._internal.errors import ConfigurationError
from landed._internal.process import running_loop
from landed.log.aggregates.base import (
    Aggregate,
    ClassEvent,
    add_metadata,
    build_empty,
    get_tracker,
    parse_id,
)
from landed.log.aggregates.records import EVENT_TYPE, Address, Names
from landed.log.aggregates.store import AggregateStore, ApplicationLog, Change, Work, read_changes
from landed.log.aggregates.unit import Recording, UnitOfWork
from landed.log.errors import PoolClosedError
from landed.log.ids import AggregateKey
from landed.log.model import Batch

A = TypeVar("A", bound=Aggregate)
Id = str | int | UUID
_CLOSED_CHECK_S: Final = 1.0


class EncodedEvent(NamedTuple):
    """An event of a typed aggregate, as the first arguments of a device queue's ``enqueue``."""

    key: AggregateKey
    type_major: int
    value: bytes


class _Watch(NamedTuple):
    """An iterator of ``Log.watch``, which other threads advance on the log's event loop."""

    batches: AsyncIterator[Batch]
    loop: asyncio.AbstractEventLoop

    @classmethod
    async def open(cls, key: AggregateKey, after: int, store: AggregateStore) -> _Watch:
        return cls(store.log.watch(key, after=after), asyncio.get_running_loop())

    def request_next(self) -> Future[Batch]:
        async def read() -> Batch:
            return await anext(self.batches)

        self.check_open()
        return asyncio.run_coroutine_threadsafe(read(), self.loop)

    def check_open(self, *, is_cancelled: bool = False) -> None:
        if is_cancelled or self.loop.is_closed():
            raise PoolClosedError("Landed was closed, so the watch has ended.")


class Aggregates:
    """The typed aggregates of an application, available as ``landed.aggregates``.

    With ``Landed(tenants=...)``, each method addresses the aggregates of the current tenant. Each that
    does I/O has a blocking form whose name ends in ``_sync``. All of them raise ``LandedError`` if the log cannot
    be read, ``ConfigurationError`` if an id is not a str, an int or a UUID, and ``Rejected`` (422)
    if it is blank, contains a NUL or has more than 255 characters.
    """

    def __init__(self, application: str, log: ApplicationLog) -> None:
        self._names = Names(application)
        self._log = log

    async def get(self, kind: type[A], id: Id, *, version: int | None = None) -> A:
        """Load an aggregate. If it has no events, its ``version`` is 0.

        In a command, the aggregate commits atomically with the command's other aggregates, and the
        same id always returns the same object. Anywhere else it is read-only.

        Args:
            kind: The aggregate's class.
            id: The aggregate's id.
            version: Return the state at this past version, 0 or more. Not available in a command.

        Raises:
            Rejected: ``not_found`` (404) if the aggregate has no such version.
        """
        if version is not None:
            return await self._log.run(self._read_version(kind, id, version))
        return (await self.get_many(kind, [id]))[0]

    def get_sync(self, kind: type[A], id: Id, *, version: int | None = None) -> A:
        """Load an aggregate. This is the blocking form of ``get``, also for a ``def`` command."""
        if version is not None:
            return self._log.run_sync(self._read_version(kind, id, version))
        return self.get_many_sync(kind, [id])[0]

    async def get_many(self, kind: type[A], ids: Iterable[Id]) -> list[A]:
        """Load several aggregates concurrently, like ``get``, and return them in the order of ``ids``.

        Outside a command, the result is not a consistent snapshot.
        """
        if isinstance(tracker := get_tracker(), Recording):
            return tracker.get_many(kind, [parse_id(kind, id) for id in ids])
        addresses, unit = self._locate(kind, ids)
        if unit is not None:
            return cast("list[A]", await unit.get_many(addresses))
        return cast("list[A]", await self._log.run(lambda store: store.get_many(addresses)))

    def get_many_sync(self, kind: type[A], ids: Iterable[Id]) -> list[A]:
        """Load several aggregates. This is the blocking form of ``get_many``."""
        if isinstance(tracker := get_tracker(), Recording):
            return tracker.get_many(kind, [parse_id(kind, id) for id in ids])
        addresses, unit = self._locate(kind, ids)
        if unit is None:
            return cast("list[A]", self._log.run_sync(lambda store: store.get_many(addresses)))
        is_on_loop = running_loop() is unit.loop
        if is_on_loop and not in_greenlet():
            raise ConfigurationError(
                "A blocking load in an async command would block the event loop. Write "
                "`await landed.aggregates.get(...)`."
            )
        if all(one in unit.loaded for one in addresses):
            found = list(map(unit.take, addresses))
        elif not is_on_loop:
            loading = asyncio.run_coroutine_threadsafe(unit.get_many(addresses), unit.loop)
            found = loading.result()
        else:
            found = await_only(unit.get_many(addresses))
        return cast("list[A]", found)

    async def history(self, kind: type[Aggregate], id: Id) -> list[Change]:
        """Return all events of an aggregate, oldest first, with their time, caller and correlation id."""
        address = self._log.locate(kind, id)
        return await self._log.run(lambda store: store.history(address))

    def history_sync(self, kind: type[Aggregate], id: Id) -> list[Change]:
        """Return all events of an aggregate. This is the blocking form of ``history``."""
        address = self._log.locate(kind, id)
        return self._log.run_sync(lambda store: store.history(address))

    async def ids(self, kind: type[Aggregate]) -> list[str]:
        """Return the sorted ids of the aggregates of a class that have events.

        It scans the log and reads one event of each aggregate of the class, of all tenants. Use it
        in scripts and migrations, and use a projection for a page that lists aggregates.
        """
        return await self._log.run(self._read_ids(kind))

    def ids_sync(self, kind: type[Aggregate]) -> list[str]:
        """Return the sorted ids of a class. This is the blocking form of ``ids``."""
        return self._log.run_sync(self._read_ids(kind))

    async def watch(
        self, kind: type[Aggregate], id: Id, *, after: int = 0
    ) -> AsyncIterator[Change]:
        """Yield an aggregate's events after version ``after`` in order, and then wait for new ones.

        It works across processes, and waits if the aggregate does not exist yet. It stores no position,
        so use ``@landed.on`` for work that must not be missed.

        Raises:
            LandedError: Events were trimmed or erased before they were yielded, or the log was
                unreadable for 15 seconds.
        """
        watch = await self._log.run(partial(_Watch.open, self.key(kind, id), after))
        while True:
            pending = asyncio.wrap_future(watch.request_next())
            try:
                while not (await asyncio.wait([pending], timeout=_CLOSED_CHECK_S))[0]:
                    watch.check_open()
                watch.check_open(is_cancelled=pending.cancelled())
            finally:
                pending.cancel()
            for change in read_changes(pending.result()):
                yield change

    def watch_sync(self, kind: type[Aggregate], id: Id, *, after: int = 0) -> Iterator[Change]:
        """Yield an aggregate's events as they are written. This is the blocking form of ``watch``."""
        watch = self._log.run_sync(partial(_Watch.open, self.key(kind, id), after))
        while True:
            pending = watch.request_next()
            try:
                while not wait([pending], _CLOSED_CHECK_S).done:
                    watch.check_open()
                watch.check_open(is_cancelled=pending.cancelled())
            finally:
                pending.cancel()
            yield from read_changes(pending.result())

    async def trim(self, kind: type[Aggregate], id: Id, *, keep_from: int) -> None:
        """Permanently remove an aggregate's events before version ``keep_from``. It is safe to retry.

        Handlers and projections that have not read these events yet never receive them.

        Raises:
            ConfigurationError: The events of version ``keep_from`` alone do not restore the state at
                that version. Nothing is removed.
            Rejected: ``not_found`` (404) if the aggregate has no such version.
        """
        address = self._log.locate(kind, id)
        await self._log.run(lambda store: store.trim(address, keep_from))

    def trim_sync(self, kind: type[Aggregate], id: Id, *, keep_from: int) -> None:
        """Remove an aggregate's oldest events. This is the blocking form of ``trim``."""
        address = self._log.locate(kind, id)
        self._log.run_sync(lambda store: store.trim(address, keep_from))

    def key(self, kind: type[Aggregate], id: Id) -> AggregateKey:
        """Return an aggregate's key, for ``Log`` and for device queues. This does no I/O."""
        return self._names.key_of(self._log.locate(kind, id))

    def encode(
        self, event: Callable[..., None], id: Id, /, *args: Any, **kwargs: Any
    ) -> EncodedEvent:
        """Encode an event for a device queue, without any I/O.

        Write ``queue.enqueue(*landed.aggregates.encode(Meter.read, "m-7", watts=310))``. The event is
        appended without a command or a version check, so its method must succeed in every state.

        Raises:
            ConfigurationError: ``event`` is not a method decorated with ``@event``.
            TypeError: The arguments do not fit the method.
        """
        if not isinstance(event, ClassEvent):
            raise ConfigurationError(
                f"encode() takes a method decorated with @event, not {event!r}. Write "
                'encode(Meter.read, "m-7", watts=310).'
            )
        address = self._log.locate(event.kind, id)
        *_, stored = build_empty(event.kind, address.id)._encode_event(event.method, args, kwargs)
        value = add_metadata(stored, address.id, address.tenant)
        return EncodedEvent(self._names.key_of(address), EVENT_TYPE, value)

    def _locate(
        self, kind: type[Aggregate], ids: Iterable[Id]
    ) -> tuple[list[Address], UnitOfWork | None]:
        """Return the addresses for ids, and the unit of this application's running command, if any."""
        if isinstance(ids, str):
            raise ConfigurationError("get_many takes a list of ids. For one id, use get.")
        unit = get_tracker()
        if isinstance(unit, UnitOfWork) and unit.owner is self._log:
            return [unit.locate(kind, id) for id in ids], unit
        return [self._log.locate(kind, id) for id in ids], None

    def _read_version(self, kind: type[A], id: Id, version: int) -> Work[A]:
        address = self._log.locate(kind, id)
        return cast("Work[A]", lambda store: store.get_at(address, version))

    def _read_ids(self, kind: type[Aggregate]) -> Work[list[str]]:
        tenant = self._log.locate(kind, "any").tenant
        return lambda store: store.list_ids(kind, tenant)
