"""``TableProjection``: a read model in the application's own tables, and its public methods."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial
from typing import Any, Final, NamedTuple, TypeVar
from uuid import UUID

from landed._internal.errors import (
    ConfigurationError,
    Rejected,
    StorageError,
    StorageInUseError,
)
from landed._internal.process import run_coroutine
from landed.aggregates.handlers import find_heirs, find_model_check
from landed.aggregates.projector import ERASED, Definition, Projector, Subscriber, find_tables
from landed.db.connection import AppConnection
from landed.log.aggregates.base import Aggregate, ClassEvent
from landed.log.aggregates.records import Names
from landed.log.aggregates.store import ApplicationLog
from landed.log.client.base import Log
from landed.log.errors import AggregateMissingError
from landed.log.ids import AggregateKey
from landed.worker import projections
from landed.worker.functions import FunctionSpec, Limits, inspect_function
from landed.worker.registry import Registry
from landed.worker.runtime import Runtime

F = TypeVar("F", bound=Callable[..., Any])

WAIT_S: Final = 5.0
_NAME_MAX: Final = 100
_POLL_FIRST_S: Final = 0.01
_POLL_MAX_S: Final = 0.25
_NOTIFY_S: Final = 0.1
_PROGRESS_S: Final = 0.1


class RebuildProgress(NamedTuple):
    """How far the rebuild of a projection has come."""

    events: int
    """The number of events that have been applied."""
    estimate: int
    """The number of events that the projection had applied before the rebuild, or 0."""
    lag_s: float
    """The age in seconds of the events that are being applied, or 0 at the end."""


class TableProjection:
    """A read model: tables of your own that a worker fills from the events of aggregates.

    Events are applied in log order, and the cursor commits with your rows, so each event is applied
    exactly once. Create it with ``Landed.projection``. See docs/guides/projections.md.
    """

    def __init__(
        self,
        runtime: Runtime,
        log: ApplicationLog,
        name: str,
        *,
        tables: Iterable[object],
        limits: Limits,
        allow_trimmed: bool,
    ) -> None:
        if not (type(name) is str and 1 <= len(name) <= _NAME_MAX and name.isprintable()):
            raise ConfigurationError(
                f"A projection's name has 1 to {_NAME_MAX} characters, unlike {name!r}. Write "
                'landed.projection("balances", tables=[Balance]).'
            )
        runtime.check_not_started(name)
        self.name = name
        self._runtime = runtime
        self._log = log
        self._names = Names(runtime.name)
        self._listed: list[tuple[type[Aggregate], Subscriber]] = []
        self._definition = Definition(
            name, find_tables(name, tables, runtime), limits, allow_trimmed
        )

    def on(self, *events: Callable[..., None] | UUID) -> Callable[[F], F]:
        """Register a function ``(event: AggregateEvent, db)`` that applies events to the tables.

        It must depend only on the event and the tables, because a rebuild calls it again. It cannot
        enqueue jobs or effects. If it raises, the projection stops at that event and opens an incident.

        Args:
            events: Event methods, such as ``Card.redeemed``, which includes the subclasses of ``Card``.
                For events that you write to the log yourself, pass the ``type`` of their
                ``AggregateKey``. The function then receives each ``FeedEntry`` of that type.

        Raises:
            ConfigurationError: An event or the function's signature is invalid.
        """
        is_raw = all(isinstance(one, UUID) for one in events)
        if not events or not (is_raw or all(isinstance(one, ClassEvent) for one in events)):
            raise ConfigurationError(
                f"on() takes methods decorated with @event, not {events!r}. Write "
                f"@{self.name}.on(Card.redeemed)."
            )

        def register(function: F) -> F:
            spec = self._inspect(function)
            for one in events:
                if isinstance(one, ClassEvent):
                    self._add(one.kind, Subscriber(spec, one.method.name, find_model_check(spec)))
                elif isinstance(one, UUID):
                    self._definition.add(one, None, Subscriber(spec, "", None))
            return function

        return register

    def on_erased(self, kind: type[Aggregate]) -> Callable[[F], F]:
        """Register a function ``(aggregate_id: str, db)`` that deletes the rows of an erased aggregate.

        Without it, the rows stay until the next rebuild. A rebuild does not call it, because the log
        no longer has the aggregate's events or its id.

        Raises:
            ConfigurationError: ``kind`` or the function's signature is invalid.
        """
        if Aggregate not in getattr(kind, "__mro__", ()):
            raise ConfigurationError(
                f"on_erased() takes an aggregate class, not {kind!r}. Write "
                f"@{self.name}.on_erased(Card)."
            )

        def register(function: F) -> F:
            self._add(kind, Subscriber(self._inspect(function), ERASED, None))
            return function

        return register

    def _add(self, kind: type[Aggregate], subscriber: Subscriber) -> None:
        self._log.register(kind)
        self._listed.append((kind, subscriber))

    def _declare(self) -> None:
        """Add each function for its class and the subclasses, which have all been imported by now."""
        for listed, subscriber in self._listed:
            for kind in (listed, *find_heirs(listed)):
                self._definition.add(self._names.aggregate(kind._name, "").type, kind, subscriber)

    def _inspect(self, function: Callable[..., Any]) -> FunctionSpec:
        spec = inspect_function(function)
        self._runtime.check_not_started(spec.name)
        self._runtime.wrap_handler(spec, spec.call)  # rejects the wrong kind of session
        has_session = spec.session is not None or self._runtime.has_implicit_session
        if len(spec.parameters) != 1 or not has_session:
            session = f", db: {'AsyncSession' if spec.is_async else 'Session'}"
            raise ConfigurationError(
                f"{spec.name} is a function of the projection {self.name}, but its parameters do not "
                f"match. Write `{spec.name}(event: AggregateEvent"
                f"{'' if self._runtime.has_implicit_session else session})`."
            )
        return spec

    # --- Read-your-writes

    async def wait(
        self,
        kind: type[Aggregate],
        id: object,
        version: int | None = None,
        *,
        timeout: float = WAIT_S,  # the blocking form takes it too
    ) -> None:
        """Wait until the tables contain a write. Call it before the query that must see the write.

        It works in any process, and wakes the worker.

        Args:
            kind: The aggregate's class.
            id: The aggregate's id.
            version: The aggregate's version after the write. Defaults to its current version.
            timeout: The maximum wait in seconds.

        Raises:
            Rejected: The time has passed. Its code is ``projection_behind``, and its status is 503.
            ConfigurationError: The projection has no function for this class.
        """
        await self._wait(self._key_of(kind, id), version, timeout)

    def wait_sync(
        self,
        kind: type[Aggregate],
        id: object,
        version: int | None = None,
        *,
        timeout: float = WAIT_S,
    ) -> None:
        """Wait until the tables contain a write. This is the blocking form of ``wait``."""
        _reject_running_loop(f"{self.name}.wait")
        run_coroutine(self._wait(self._key_of(kind, id), version, timeout))

    def _key_of(self, kind: type[Aggregate], id: object) -> AggregateKey:
        if not any(listed in getattr(kind, "__mro__", ()) for listed, _ in self._listed):
            raise ConfigurationError(
                f"The projection {self.name} has no function for {kind!r}, so it never contains such "
                f"a write. Pass the class and the id, as in {self.name}.wait(Card, card_id)."
            )
        return self._names.key_of(self._log.locate(kind, id))

    async def _wait(self, key: AggregateKey, version: int | None, timeout_s: float) -> None:
        runtime, pause_s = self._runtime, _POLL_FIRST_S
        deadline_s, notify_at_s = time.monotonic() + timeout_s, 0.0
        if version is None:
            version = await self._log.run_on_log(partial(_current_version, key, timeout_s))
        if runtime.run_queue is not None:  # a test, which has no worker in the background
            await runtime.run_queue(projections.queue_of(self.name))
        while not await runtime.database.read(partial(self._has_applied, key, version)):
            left_s = deadline_s - time.monotonic()
            if left_s <= 0:
                raise Rejected(
                    "projection_behind",
                    "The data does not include the latest change yet. Retry the request.",
                    status=503,
                    retryable=True,
                )
            if time.monotonic() >= notify_at_s:  # again, since PostgreSQL may have hidden the write
                runtime.notify()
                notify_at_s = time.monotonic() + _NOTIFY_S
            await asyncio.sleep(min(pause_s, left_s))
            pause_s = min(_POLL_MAX_S, pause_s * 1.25)

    def _has_applied(self, key: AggregateKey, version: int, db: AppConnection) -> bool:
        # A rebuild empties the tables before it has deleted the versions of every tenant.
        if any(one.state.is_clearing for one in projections.load_cursors(db, self.name)):
            return False
        applied = projections.load_versions(db, self.name, [key.packed]).get(key.packed)
        return version <= (0 if applied is None else applied.version)

    # --- Rebuilding

    async def rebuild(self, progress: Callable[[RebuildProgress], object] | None = None) -> int:
        """Empty the tables, apply the whole log again, and return the number of events applied.

        It is safe while workers run and requests write, but readers see incomplete tables until it
        ends. If this call is interrupted, the workers finish the rebuild.

        Args:
            progress: Called after each page of events, and at the end.

        Raises:
            StorageError: The projection has stopped at an event, or made no progress for a minute.
            ConfigurationError: A foreign key would delete or change rows of another table.
        """
        runtime, definition = self._runtime, self._definition
        definition.check_no_cascade()
        await runtime.off_loop(runtime.prepare)
        database = runtime.database.for_worker()
        projector = Projector(definition, runtime, self._log, database)
        began_us = await database.transact(
            lambda db: projections.request_rebuild(db, self.name, *definition.summary())
        )
        runtime.notify()
        while True:
            count = 0
            # A SQLite log belongs to the application's process, whose worker then does the work.
            with suppress(StorageInUseError):
                count = await projector.run_once()
            cursor = await projector.load_cursor()
            state = cursor.state
            if progress is not None:
                progress(RebuildProgress(state.events, state.events_before, cursor.lag_s))
            if state.log and (cursor.behind_since is None or cursor.behind_since > began_us):
                return state.events
            if projector.failure is not None or cursor.is_stalled:
                reason = projector.failure or "It has made no progress for a minute"
                raise StorageError(f"The projection {self.name} has stopped. {reason}")
            if not count:
                await asyncio.sleep(_PROGRESS_S)

    def rebuild_sync(self, progress: Callable[[RebuildProgress], object] | None = None) -> int:
        """Empty the tables and apply the whole log again. This is the blocking form of ``rebuild``."""
        _reject_running_loop(f"{self.name}.rebuild")
        return run_coroutine(self.rebuild(progress))


class Projections:
    """The projections of one application."""

    def __init__(self, runtime: Runtime, log: ApplicationLog) -> None:
        self.by_name: dict[str, TableProjection] = {}
        self._runtime = runtime
        self._log = log
        runtime.declarations.append(self._declare)
        runtime.on_prepare.append(lambda db, _: self._record_definitions(db))
        log.on_first_use.append(self._record_before_writing)

    def add(
        self, name: str, tables: Iterable[object], *, timeout: object, allow_trimmed: bool
    ) -> TableProjection:
        """Create and register a projection. This implements ``Landed.projection``."""
        limits = Limits.parse(f"The projection {name}", {"timeout": timeout})
        added = TableProjection(
            self._runtime,
            self._log,
            name,
            tables=tables,
            limits=limits,
            allow_trimmed=allow_trimmed,
        )
        for other in self.by_name.values():
            shared = added._definition.tables.keys() & other._definition.tables.keys()
            if other.name == name or shared:
                raise ConfigurationError(
                    f"The projections {other.name} and {name} have the same "
                    f"{f'table {min(shared)}' if shared else 'name'}. Give each projection its own "
                    "name and tables."
                )
        self.by_name[name] = added
        return added

    async def is_behind(self) -> bool:
        """Return whether the log has events that a projection has not reached, and can reach."""
        info = await self._log.run_on_log(lambda log: log.info())
        cursors = await self._runtime.database.read(projections.load_cursors)
        stopped = await self._runtime.database.read(projections.find_stopped)
        return any(
            one.name in self.by_name
            and one.subject not in stopped
            and one.state.after < info.position
            for one in cursors
        )

    def _declare(self, registry: Registry) -> None:
        for one in self.by_name.values():
            one._declare()
            if not one._definition.subscribers:
                raise ConfigurationError(
                    f"The projection {one.name} has no function. Add one with "
                    f"@{one.name}.on(Card.redeemed), and import its module at startup."
                )
            registry.loop_factories.append(partial(self._create_projector, one._definition))

    def _create_projector(self, definition: Definition, context: Any) -> Projector:
        return Projector(definition, self._runtime, self._log, context.database)

    def _record_definitions(self, db: AppConnection) -> None:
        stored = {one.name: one.state for one in projections.load_cursors(db)}
        for name, one in sorted(self.by_name.items()):
            # Recording takes the cursor's lock, which a worker holds while it applies events.
            if name not in stored or not one._definition.is_recorded_in(stored[name]):
                projections.add_definition(db, name, *one._definition.summary())

    async def _record_before_writing(self, _log: Log) -> None:
        """Record this release's event types before it writes any, or an older worker would skip them."""
        if not self._runtime.is_prepared:
            await asyncio.to_thread(self._runtime.prepare)


async def _current_version(key: AggregateKey, timeout_s: float, log: Log) -> int:
    try:
        details = await log.details(key, timeout_s=max(timeout_s, WAIT_S))
    except AggregateMissingError:
        return 0
    return 0 if details.is_deleted else details.version


def _reject_running_loop(method: str) -> None:
    with suppress(RuntimeError):
        asyncio.get_running_loop()
        raise ConfigurationError(
            f"{method}_sync would block the event loop. Write `await {method}(...)`."
        )
