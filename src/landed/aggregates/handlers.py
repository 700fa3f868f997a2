"""``@landed.on``: handlers for the events of aggregates.

A worker copies events from the log's feed into the inbox, which runs the handlers once and in order.
The cursor moves in the transaction that stores the receipts, so any number of workers can follow.
"""

from __future__ import annotations

import typing
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, fields, replace
from functools import partial
from typing import Any, ClassVar, Final, NamedTuple, TypeVar
from uuid import UUID, uuid5

import msgspec
from sqlalchemy import Connection

from landed._internal.clock import SystemClock
from landed._internal.errors import ConfigurationError
from landed.db.connection import AppConnection
from landed.db.database import Database
from landed.db.tables import FEED_CURSOR
from landed.inbox import receipts
from landed.inbox.classification import Invalid, SchemaCheck, SourceConfig
from landed.inbox.events import DeliveredEvent, IdentityRule, Verified
from landed.inbox.receipts import NewReceipt, new_receipt, store_receipts
from landed.inbox.registry import add_source, routes_of, sources_of
from landed.inbox.source import check_of
from landed.log.aggregates.base import (
    Aggregate,
    ClassEvent,
    decode_arguments,
    encode_arguments,
    split_event,
)
from landed.log.aggregates.records import Names
from landed.log.aggregates.store import ApplicationLog
from landed.log.client.base import Log, LogInfo
from landed.log.errors import NoFeedError, UndecodableEventError
from landed.log.model import FeedEntry, FeedPage, FeedRead
from landed.worker.context import WorkerContext
from landed.worker.functions import FunctionSpec, check_strings, inspect_function
from landed.worker.registry import Handler, ReceivedEvent, Registry, T
from landed.worker.runtime import Runtime
from landed.worker.subscriptions import Subscription, event_topic, handlers_by_type

F = TypeVar("F", bound=Callable[..., Any])

SOURCE: Final = "aggregates"
"""The name of the source, of its cursor and of its worker queue."""
PAGE: Final = 200
"""Feed entries per transaction."""


@dataclass(frozen=True, slots=True, kw_only=True)
class AggregateEvent(ReceivedEvent[T]):
    """An aggregate's event, as passed to a ``@landed.on`` handler or to a projection.

    Attributes:
        aggregate_id: The aggregate's id. If it is a UUID, it is in lower case.
        version: The aggregate's version after the write. All events that one request wrote to the
            aggregate have the same version.
        type: The aggregate's class name and the event's name as stored, such as ``Card.redeemed``.
        id: A UUID string that is unique to the event. Use it as the idempotency key of external
            calls that the handler makes.
        data: The arguments of the ``@event`` method as attributes, such as ``event.data.cents``.
            If the handler is annotated with ``AggregateEvent[Model]``, this is a ``Model``.
        object: The same arguments as a dict of JSON values.
        tenant: The aggregate's tenant, as which the handler runs. None for a shared class.
        caller: The request's caller, such as ``7`` or ``Customer:7``, or None.
        correlation_id: The request's correlation id. Pass it to ``landed.run`` in a handler.
    """

    is_unique_occurrence: ClassVar[bool] = True

    aggregate_id: str
    version: int
    caller: str | None
    correlation_id: str


class _Body(msgspec.Struct):
    """The JSON that is stored for an event's handlers: aggregate id, version and arguments."""

    aggregate_id: str
    version: int
    arguments: msgspec.Raw
    tenant: str | None
    caller: str | None
    correlation_id: str

    def convert(
        self, kind: type[Aggregate], event: str, check: SchemaCheck | None
    ) -> dict[str, Any]:
        """Decode the arguments, and return the fields that an ``AggregateEvent`` takes from the body."""
        arguments = decode_arguments(kind, event, self.arguments)
        document = msgspec.json.decode(encode_arguments(arguments))
        return {
            "aggregate_id": self.aggregate_id,
            "version": self.version,
            "caller": self.caller,
            "correlation_id": self.correlation_id,
            "object": document,
            "body": document,
            "data": arguments if check is None else check(document),
        }


class LoggedEvent(NamedTuple):
    """One event of a feed entry, with its arguments still encoded."""

    id: UUID
    event_type: str
    subject: str
    occurred_us: int
    body: _Body
    order: int
    """Sorts the events of one command as they were recorded."""

    def as_delivered(self) -> DeliveredEvent:
        """Return the event in the form that the inbox stores."""
        return DeliveredEvent(
            event_source=SOURCE,
            id=str(self.id),
            identity_rule=IdentityRule.FIELD,
            type=self.event_type,
            subject=self.subject,
            occurred_us=self.occurred_us,
            content_type="application/json",
            data=msgspec.json.encode(self.body),
        )

    def decode(
        self, kind: type[Aggregate], event: str, check: SchemaCheck | None
    ) -> AggregateEvent[Any]:
        """Return the event as a projection receives it. No field depends on when it is applied.

        Raises:
            UndecodableEventError, Invalid: The arguments do not fit the method or the model.
        """
        return AggregateEvent(
            source=SOURCE,
            event_source=SOURCE,
            id=str(self.id),
            type=self.event_type,
            schema_version=None,
            subject=self.subject,
            receipt_id=self.id,
            received_us=self.occurred_us,
            occurred_us=self.occurred_us,
            origin="live",
            tenant=self.body.tenant,
            **self.body.convert(kind, event, check),
        )


class _Cursor(msgspec.Struct):
    """The position in the log up to which events were queued for ``@landed.on`` handlers.

    It is stored in the application's database and shared by all processes.
    """

    log: tuple[UUID, int] | None = None
    """The log's id and restore epoch. None until a process has opened the log."""
    after: int = 0
    newest_ms: int = 0
    """No entry up to ``after`` is newer. A restore can reuse positions, but not times."""

    def has_passed(self, entry: FeedEntry) -> bool:
        is_newer = entry.batch is not None and entry.batch.server_ms > self.newest_ms
        return entry.position <= self.after and not is_newer


class _Handler(NamedTuple):
    """The registration of one handler function for one type of aggregate event."""

    function: FunctionSpec
    kind: type[Aggregate]
    event: str
    check: SchemaCheck | None
    aliases: tuple[str, ...]

    @property
    def event_type(self) -> str:
        return f"{self.kind._name}.{self.event}"

    @property
    def name(self) -> str:
        return f"{SOURCE}.{self.function.name}/{self.event_type}"

    @property
    def former_names(self) -> tuple[str, ...]:
        return tuple(f"{SOURCE}.{alias}/{self.event_type}" for alias in self.aliases)

    def convert(self, payload: bytes) -> dict[str, Any]:
        """Decode a stored event, and return keyword arguments for building an ``AggregateEvent``.

        They hold the aggregate's id and version, and the event's arguments.
        """
        return msgspec.json.decode(payload, type=_Body).convert(self.kind, self.event, self.check)

    def decode(self, event: ReceivedEvent[Any]) -> ReceivedEvent[Any]:
        try:
            converted = self.convert(event.data)
        except UndecodableEventError as e:
            raise Invalid(str(e)) from None
        common = {field.name: getattr(event, field.name) for field in fields(event)}
        return AggregateEvent(**common | converted)


class AggregateHandlers:
    """The handlers that one application registered with ``@landed.on``."""

    def __init__(self, runtime: Runtime, log: ApplicationLog) -> None:
        self._names = Names(runtime.name)
        self._runtime = runtime
        self._log = log
        self._handlers: list[_Handler] = []
        log.on_first_use.append(self._open_cursor)
        runtime.declarations.append(self._declare)

    def on(
        self,
        events: Sequence[object],
        *,
        name: str | None,
        aliases: Iterable[str],
        limits: Mapping[str, object],
    ) -> Callable[[F], F]:
        """Return a decorator that registers a function as a handler for these aggregate events.

        This implements ``Landed.on``.
        """
        found = [one for one in events if isinstance(one, ClassEvent)]
        if not found or len(found) < len(events):
            raise ConfigurationError(
                f"landed.on() takes methods decorated with @event, not {events!r}. Write "
                "@landed.on(Card.redeemed)."
            )
        former = check_strings("landed.on", "aliases", aliases)

        def register(function: F) -> F:
            spec = inspect_function(function, name=name, limits=limits)
            self._runtime.check_not_started(spec.name)
            check = find_model_check(spec)
            for one in found:
                self._log.register(one.kind)
                self._handlers.append(_Handler(spec, one.kind, one.method.name, check, former))
            return function

        return register

    def _declare(self, registry: Registry) -> None:
        """Add the ``@landed.on`` handlers to the worker's registry.

        Also add the background loop that reads new events from the log and queues them for the
        handlers.
        """
        inherited = (
            one._replace(kind=kind) for one in self._handlers for kind in find_heirs(one.kind)
        )
        listed = {one.name for one in self._handlers}
        self._handlers += {one.name: one for one in inherited if one.name not in listed}.values()
        types = {one.event_type for one in self._handlers}
        add_source(
            registry,
            SourceConfig(
                name=SOURCE,
                types=tuple(types),
                validate=self._validate,
                order_by=lambda event: event.subject,
                module=min((one.function.module for one in self._handlers), default=""),
            ),
        )
        for one in self._handlers:
            call = self._runtime.wrap_handler(one.function, one.function.call)
            registry.add_handler(
                Handler(
                    name=one.name,
                    function=call,
                    source=SOURCE,
                    event_type=one.event_type,
                    decode=one.decode,
                    aliases=one.former_names,
                    module=one.function.module,
                )
            )
        registry.loop_factories.append(partial(_FeedFollower, self._names, self._log, registry))
        registry.subscriptions += [
            Subscription(
                event_topic(SOURCE, one.event_type),
                one.name,
                one.name.partition("/")[0],
                tuple(f"{SOURCE}.{alias}" for alias in one.aliases),
            )
            for one in self._handlers
        ]

    async def start(self) -> None:
        """Check at startup that the event log is reachable and can feed ``@landed.on`` handlers."""
        await self._log.run_on_log(lambda log: log.info())

    async def is_behind(self) -> bool:
        """Return whether the log has events that have not been queued for their handlers yet."""
        info = await self._log.run_on_log(lambda log: log.info())
        cursor = _decode_cursor(
            await self._runtime.database.read(lambda db: receipts.load(db.conn, SOURCE))
        )
        return cursor.after < info.position

    async def _open_cursor(self, log: Log) -> None:
        """Make ``@landed.on`` handlers start at the log's current end, on first deployment.

        A position that is already stored in the database is kept. Call this before the process
        writes any event, or the handlers would skip that event.
        """
        runtime = self._runtime
        if runtime.is_in_harness:
            return
        try:
            info = await log.info()
        except NoFeedError:
            raise ConfigurationError(
                "@landed.on needs the log's feed of changes to all aggregates, but this log "
                "server does not provide one. Use `landed log serve`, PostgreSQL or SQLite "
                "as the log."
            ) from None
        # The caller may hold SQLite's write lock, so only the first deployment asks for it.
        stored = await runtime.database.read(lambda db: receipts.load(db.conn, SOURCE))
        _check_same_log(cursor := _decode_cursor(stored), info)
        if cursor.log is None:
            await runtime.database.transact(partial(_start_cursor, info))

    async def start_in_test(self, database: Database) -> None:
        """Make handlers start at the current end of the log, at the beginning of a test.

        The log is not rolled back with a test's transaction, so it still has the events of earlier
        tests.
        """
        info = await self._log.run_on_log(lambda log: log.info())
        await database.transact(partial(_start_cursor, info))

    def _validate(self, event: DeliveredEvent) -> None:
        for one in self._handlers:
            if one.event_type == event.type and one.check is not None:
                try:
                    one.convert(event.data)
                except UndecodableEventError:
                    return  # a newer release wrote it, and that release's worker can handle it


class _FeedFollower:
    """The worker loop that reads new events from the log and queues them for their handlers."""

    name = SOURCE

    def __init__(
        self, names: Names, log: ApplicationLog, registry: Registry, context: WorkerContext
    ) -> None:
        self._names = names
        self._log = log
        self._registry = registry
        self._context = context

    async def run_once(self) -> int:
        """Read the log's next page of changes, and queue its events for their handlers.

        Return the number of changes processed (at least 1), or 0 if there was nothing new.
        """
        info = await self._log.run_on_log(lambda log: log.info())
        stored = await self._context.database.read(lambda db: receipts.load(db.conn, SOURCE))
        cursor = _decode_cursor(stored)
        _check_same_log(cursor, info)
        entries: Sequence[FeedEntry] = ()
        if cursor.log not in (None, (info.log_id, info.restore_epoch)):
            cursor.after = await self._find_fork(cursor)
        else:
            page = await self._read_page(cursor.after)
            if page.next_after <= cursor.after or await is_restored(self._log, info):
                return 0
            entries, cursor.after = page.entries, page.next_after
            times = [one.batch.server_ms for one in entries if one.batch is not None]
            cursor.newest_ms = max([cursor.newest_ms, *times])
        cursor.log = (info.log_id, info.restore_epoch)

        def store(db: AppConnection) -> None:
            if receipts.lock(db, SOURCE) == (stored or ""):  # otherwise another worker was first
                store_receipts(db, list(self._build_receipts(db.conn, info, entries)))
                receipts.save(db, SOURCE, _encode(cursor))
                self._context.on_event("crash_point", {"point": "crash-1"})

        await self._context.database.transact(store)
        return max(1, len(entries))

    async def _read_page(self, after: int) -> FeedPage:
        return await self._log.run_on_log(lambda log: log.feed(FeedRead(after, PAGE)))

    async def _find_fork(self, cursor: _Cursor) -> int:
        """Return the log position at which event delivery resumes after a restore from a backup.

        This is the position just before the first change in the restored log that the
        ``@landed.on`` handlers have not received.
        """
        after = 0
        while True:
            page = await self._read_page(after)
            for entry in page.entries:
                if not cursor.has_passed(entry):
                    return after
                after = entry.position
            if page.is_at_end or page.next_after > cursor.after:
                return after
            after = page.next_after

    def _build_receipts(
        self, conn: Connection, info: LogInfo, entries: Sequence[FeedEntry]
    ) -> Iterator[NewReceipt]:
        subscribed = handlers_by_type(conn, SOURCE)  # of all releases
        prefixes = {name[:at] for name in subscribed for at, one in enumerate(name) if one == "."}
        kinds = {self._names.aggregate(kind, "").type: kind for kind in prefixes}
        build = partial(
            new_receipt,
            source_config=sources_of(self._registry)[SOURCE],
            verified=Verified(source=SOURCE, key_id=f"log:{info.log_id}", method="log"),
            routes=routes_of(self._registry, SOURCE),
        )
        for entry in entries:
            for event in read_events(entry, kinds.get(entry.key.type)):
                origin: Any = {"transport": "log", "transport_ref": str(entry.position)}
                if event.event_type in subscribed:
                    yield replace(build(event.as_delivered(), tenant=event.body.tenant), **origin)


def find_heirs(kind: type[Aggregate]) -> Iterator[type[Aggregate]]:
    """Yield the subclasses of an aggregate class whose events are stored under other names."""
    for heir in kind.__subclasses__():
        with suppress(
            ConfigurationError
        ):  # an invalid class raises when it is used, so it has no events
            heir.check()
            if heir._name != kind._name:
                yield heir
        yield from find_heirs(heir)


async def is_restored(log: ApplicationLog, before: LogInfo) -> bool:
    """Return whether the log has another epoch now. A process that never writes learns it by reading."""
    return (await log.run_on_log(lambda it: it.info())).restore_epoch != before.restore_epoch


def read_events(entry: FeedEntry, kind: str | None) -> Iterator[LoggedEvent]:
    """Yield the events of a feed entry that belongs to the aggregate class named ``kind``."""
    if kind is None or (batch := entry.batch) is None:
        return
    for index, event in enumerate(batch.events):
        try:
            name, arguments, stored_id, tenant, caller, correlation_id, order = split_event(
                event.value
            )
        except ValueError:
            continue  # not written through an Aggregate class, so it is none of its events
        id = str(entry.key.id) if stored_id is None else stored_id
        # A version number recurs after a restore, or when a deleted aggregate is created again.
        identity = f"{entry.key}/{batch.version}.{index}@{batch.server_ms}/{event.event_id}"
        yield LoggedEvent(
            uuid5(entry.key.id, identity),
            f"{kind}.{name}",
            f"{kind}/{id}",
            batch.server_ms * 1000,
            _Body(
                id, batch.version, arguments, tenant, caller, correlation_id or str(event.event_id)
            ),
            order or 0,
        )


def find_model_check(spec: FunctionSpec) -> SchemaCheck | None:
    """Return the validator of the model in a parameter ``AggregateEvent[Model]``, if there is one.

    Raises:
        ConfigurationError: The function does not take exactly one event.
    """
    annotation = spec.parameters[0].annotation if len(spec.parameters) == 1 else None
    if (typing.get_origin(annotation) or annotation) not in (Any, AggregateEvent, ReceivedEvent):
        raise ConfigurationError(
            f"{spec.name} handles an aggregate's event, but its parameters do not match. "
            f"Write `{spec.name}(event: AggregateEvent, db: "
            f"{'AsyncSession' if spec.is_async else 'Session'})`."
        )
    (model,) = typing.get_args(annotation) or (Any,)
    return None if model is Any else check_of(model)


def _start_cursor(info: LogInfo, db: AppConnection) -> None:
    """Start handling events at the current end of the log, unless a position is already stored."""
    cursor = _decode_cursor(receipts.lock(db, SOURCE))
    _check_same_log(cursor, info)
    if cursor.log is None:
        cursor.log, cursor.after = (info.log_id, info.restore_epoch), info.position
        cursor.newest_ms = SystemClock().wall_ms()
        receipts.save(db, SOURCE, _encode(cursor))


def _check_same_log(cursor: _Cursor, info: LogInfo) -> None:
    if cursor.log is not None and cursor.log[0] != info.log_id:
        raise ConfigurationError(
            f"The handlers of @landed.on follow log {cursor.log[0]}, but this is another log, "
            f"{info.log_id}. Point log= at the original. If you replaced it on purpose, delete the row "
            f"{FEED_CURSOR + SOURCE!r} from the table landed_meta."
        )


def _decode_cursor(stored: str | None) -> _Cursor:
    return msgspec.json.decode(stored or "{}", type=_Cursor)


def _encode(cursor: _Cursor) -> str:
    return msgspec.json.encode(cursor).decode()
