"""The worker loop that applies the log's feed to the tables of one projection.

A transaction first moves the cursor, on the condition that no other process has, and then calls the
application's functions. Any number of workers can therefore run a projection.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import chain, groupby, repeat
from typing import Any, Final, NamedTuple
from uuid import UUID

from msgspec.structs import replace as replace_state
from sqlalchemy import Table, delete, inspect, literal_column, select
from sqlalchemy.exc import SQLAlchemyError
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Mapper, Session
from sqlalchemy.schema import sort_tables
from sqlalchemy.util import await_only

from landed._internal.errors import ConfigurationError, LandedError, StorageError
from landed._internal.instrumentation import suppress_spans
from landed._internal.sql import bare_name
from landed._internal.task_errors import RetryTransactionError
from landed.aggregates.handlers import is_restored, read_events
from landed.aggregates.table_writes import allow_only
from landed.db.connection import AppConnection, is_outage, is_retryable
from landed.db.database import Database
from landed.inbox.classification import Invalid, SchemaCheck
from landed.log.aggregates.base import Aggregate
from landed.log.aggregates.records import is_key_record
from landed.log.aggregates.store import ApplicationLog
from landed.log.client.base import LogInfo
from landed.log.errors import UndecodableEventError
from landed.log.model import FeedEntry, FeedKind, FeedPage, FeedRead
from landed.worker import projections
from landed.worker.failures import Call, FailureLogEntry, describe_failure
from landed.worker.functions import FunctionSpec, Limits
from landed.worker.handlers import CallTransaction, HandlerCaller, HandlerError, Invocation
from landed.worker.progress import excused
from landed.worker.projections import Applied, Cursor, State
from landed.worker.registry import Handler
from landed.worker.runtime import Runtime
from landed.worker.tenants import ActivationError
from landed.worker.transactions import Cause, check_finished, running_projection

PAGE: Final = 500
"""Feed entries per read. A command has one for each of its aggregates, and one for its key."""
TIMEOUT_S: Final = 30.0
ERASED: Final = "<erased>"
"""The event name under which the functions for an erasure are registered."""
_LOG: Final = logging.getLogger("landed")
_READ_S: Final = 10.0
_PAUSE_FIRST_MS: Final = 1_000.0
_PAUSE_MAX_MS: Final = 30_000.0

# --- What the application declared


class Subscriber(NamedTuple):
    """One function of a projection, for one event type."""

    function: FunctionSpec
    event: str
    check: SchemaCheck | None


@dataclass
class Definition:
    """The tables and functions of a projection in this release."""

    name: str
    tables: dict[str, OwnTable]
    """By name, in the order in which they can be emptied."""
    limits: Limits
    allow_trimmed: bool
    kinds: dict[UUID, type[Aggregate] | None] = field(default_factory=dict)
    """The classes by type id. None if the function takes feed entries."""
    subscribers: dict[str, list[Subscriber]] = field(default_factory=dict)
    """By event type, such as ``Card.redeemed``, or by type id."""
    handled: dict[str, str] = field(default_factory=dict)
    """See ``State.handled``."""

    def add(self, type_id: UUID, kind: type[Aggregate] | None, subscriber: Subscriber) -> None:
        """Register a function. Several functions for one event run in the order of registration."""
        event_type = str(type_id) if kind is None else f"{kind._name}.{subscriber.event}"
        self.kinds[type_id] = kind
        self.handled[event_type] = str(type_id)
        known = self.subscribers.setdefault(event_type, [])
        if not any(one.function.function is subscriber.function.function for one in known):
            known.append(subscriber)

    def summary(self) -> tuple[dict[str, str], list[str]]:
        """Return the event types and the table names, as they are stored with the cursor."""
        return self.handled, list(self.tables)

    def is_recorded_in(self, state: State) -> bool:
        """Return whether other releases know all event types and tables of this one."""
        return self.handled.keys() <= state.handled.keys() and self.tables.keys() <= state.tables

    def check_no_cascade(self) -> None:
        """Raise ``ConfigurationError`` if emptying the tables would delete or change other rows."""
        own = [one.table for one in self.tables.values() if isinstance(one.table, Table)]
        for other in {other for table in own for other in table.metadata.tables.values()} - {*own}:
            for key in other.foreign_keys:
                action = (key.ondelete or "").upper()
                if action.startswith(("CASCADE", "SET")) and any(map(key.references, own)):
                    raise ConfigurationError(
                        f"A rebuild of {self.name} would also change the rows of {other.fullname}, whose "
                        f"column {key.parent.name} has ON DELETE {action}. Drop that foreign key. If the "
                        "projection writes that table, add it to tables=."
                    )


class OwnTable(NamedTuple):
    """A SQLAlchemy table, or the name of a Django table with the alias of its database."""

    table: Table | str
    alias: str = ""

    def clear(self, session: Session | None) -> None:
        """Delete all rows. Django's own ``delete`` is avoided, because it cascades to other tables."""
        if isinstance(self.table, str):
            self._run_in_django("DELETE FROM {}")
        elif session is not None:
            session.execute(delete(self.table))

    def is_visible(self, session: Session | None) -> bool:
        """Return whether the table exists for the current tenant, which may have its own schema."""
        if isinstance(self.table, str):
            from django.db import connections  # noqa: PLC0415  # optional

            is_sqlite = connections[self.alias].vendor == "sqlite"
            return is_sqlite or self._run_in_django("SELECT to_regclass('{}')") != (None,)
        assert session is not None, "find_tables accepts only Django's models without a session"
        conn = session.connection()
        return inspect(conn).has_table(self.table.name, conn.schema_for_object(self.table))

    def has_rows(self, session: Session | None) -> bool:
        """Return whether the table has any row."""
        if isinstance(self.table, str):
            return self._run_in_django("SELECT 1 FROM {} LIMIT 1") is not None
        assert session is not None, "find_tables accepts only Django's models without a session"
        query: Any = select(literal_column("1")).select_from(self.table).limit(1)
        return session.execute(query).first() is not None

    def _run_in_django(self, template: str) -> object:
        from django.db import connections  # noqa: PLC0415  # optional

        connection = connections[self.alias]
        with connection.cursor() as cursor:
            cursor.execute(template.format(connection.ops.quote_name(self.table)))
            return cursor.fetchone() if cursor.description else None


def find_tables(name: str, given: object, runtime: Runtime) -> dict[str, OwnTable]:
    """Return the tables of models by name, with referencing tables first.

    Raises:
        ConfigurationError: There is no model, or one does not belong to the application's ORM.
    """
    alias: str | None = getattr(runtime, "alias", None)
    names: list[str] = []
    tables: list[Table] = []
    models = list(given) if isinstance(given, Iterable) and not isinstance(given, str) else [None]
    for model in models or [None]:
        meta: Any = getattr(model, "_meta", None)
        mapped: Any = inspect(model, raiseerr=False) if alias is None else None
        if alias is not None and hasattr(meta, "db_table"):
            links = [one.remote_field.through for one in meta.local_many_to_many]
            metas = [
                one._meta for one in links if getattr(getattr(one, "_meta", 0), "auto_created", 0)
            ]
            names += [one.db_table for one in (*metas, meta, *(p._meta for p in meta.parents))]
        elif isinstance(mapped, Mapper | Table):
            tables += getattr(mapped, "tables", [mapped])
        else:
            orm = "SQLAlchemy models or tables" if alias is None else "Django models"
            raise ConfigurationError(
                f"The projection {name} needs the list of {orm} that a rebuild empties, not "
                f'{given!r}. Write landed.projection("{name}", tables=[Balance]).'
            )
    found = {str(table.fullname): OwnTable(table) for table in reversed(sort_tables(tables))}
    return found | {one: OwnTable(one, alias or "") for one in names}


# --- From feed entries to calls


class _StopError(Exception):
    """The projection cannot pass its next entry.

    Args:
        reason: The description of the incident.
        may_pass: Whether the cause usually ends by itself, so that only a stall opens the incident.
        since_us: The time of the entry, if it is known.
    """

    def __init__(self, reason: str, *, may_pass: bool = False, since_us: int | None = None) -> None:
        super().__init__(reason)
        self.may_pass = may_pass
        self.since_us = since_us


class _Call(NamedTuple):
    function: FunctionSpec
    arguments: Iterator[object]
    """One for each attempt, because a function may change its event."""
    order: int = 0
    """See ``LoggedEvent.order``."""
    is_erasure: bool = False


@dataclass(slots=True)
class _Write:
    """What one command's entries mean for a projection. It is applied in a single transaction."""

    after: int = 0
    at_us: int | None = None
    tenant: str | None = None
    about: str = ""
    calls: list[_Call] = field(default_factory=list)
    versions: dict[bytes, Applied | None] = field(default_factory=dict)
    skipped: set[str] = field(default_factory=set)
    anchor: tuple[int, str] | None = None
    events: int = 0


def _request_of(entry: FeedEntry) -> object:
    """Return a value that is equal for the entries of one command."""
    return (entry.batch and entry.batch.events[0].event_id) or entry.position


def _identify(entry: FeedEntry) -> tuple[int, str]:
    time = entry.batch and entry.batch.server_ms
    return entry.position, f"{entry.key.packed.hex()}/{entry.kind.value}/{entry.version}@{time}"


class _Planner:
    """A converter of feed entries to calls, which raises ``_StopError`` instead of skipping any."""

    def __init__(
        self,
        definition: Definition,
        state: State,
        applied: dict[bytes, Applied],
        *,
        has_tenants: bool,
    ) -> None:
        self._has_tenants = has_tenants
        self._definition = definition
        self._foreign = {*state.handled, *state.handled.values()}
        self._applied = applied

    def plan(self, entries: Iterable[FeedEntry]) -> Iterator[_Write]:
        """Yield the writes in log order."""
        for _, parts in groupby(entries, _request_of):
            write = _Write()
            for entry in parts:
                part = self._plan_entry(entry)
                # A command may change a tenant's aggregate and a shared one.
                is_other_tenant = write.calls and part.calls and part.tenant != write.tenant
                # It writes each aggregate once, but a browser can reuse its event id.
                if is_other_tenant or entry.key.packed in write.versions:
                    yield write
                    write = _Write()
                write = _merge([write, part])
                write.calls.sort(key=lambda call: call.order)
            yield write

    def _plan_entry(self, entry: FeedEntry) -> _Write:
        write = _Write(entry.position, entry.batch and entry.batch.server_ms * 1000)
        type_id, definition = entry.key.type, self._definition
        if type_id not in definition.kinds:
            if not is_key_record(entry.key):
                self._subscribers(write, str(type_id))
            return write
        write.anchor, kind = _identify(entry), definition.kinds[type_id]
        if kind is None:
            write.about, write.events = str(entry.key), 1
            write.calls = [
                _Call(one.function, repeat(entry)) for one in self._subscribers(write, str(type_id))
            ]
        elif entry.kind is FeedKind.WRITTEN:
            self._plan_events(write, entry, kind)
        elif entry.kind is FeedKind.DELETED and entry.key.packed in self._applied:
            _, id, write.tenant = self._applied.pop(entry.key.packed)
            write.about, write.versions[entry.key.packed] = f"the erasure of a {kind._name}", None
            subscribers = self._subscribers(write, f"{kind._name}.{ERASED}")
            write.calls = [_Call(one.function, repeat(id), is_erasure=True) for one in subscribers]
            write.events = int(bool(subscribers))
            if self._has_tenants:
                write.versions |= projections.remember_tenant(write.tenant)
        return write

    def _plan_events(self, write: _Write, entry: FeedEntry, kind: type[Aggregate]) -> None:
        id = str(entry.key.id)
        for event in read_events(entry, kind._name):
            id, write.tenant = event.body.aggregate_id, event.body.tenant
            subscribers = self._subscribers(write, event.event_type)
            write.events += bool(subscribers)
            for one in subscribers:
                write.about = f"{event.event_type} of {event.subject}, version {entry.version}"
                decode = partial(event.decode, kind, one.event, one.check)
                try:
                    decoded = chain([decode()], iter(decode, None))
                except (UndecodableEventError, Invalid) as e:  # a newer release may be able to
                    reason = f"This release cannot decode {write.about}: {e}"
                    raise _StopError(reason, may_pass=True, since_us=write.at_us) from e
                write.calls.append(_Call(one.function, decoded, event.order))
        known = self._applied.get(entry.key.packed)
        expected = 1 if known is None else known.version + 1
        if entry.version < expected:
            raise _StopError(
                f"The log has version {entry.version} of {kind._name}/{id} a second time, so it has "
                f"lost events that the tables contain. {_rebuild_hint(self._definition)}"
            )
        if entry.version > expected and not self._definition.allow_trimmed:
            raise _StopError(
                f"Versions {expected} to {entry.version - 1} of {kind._name}/{id} were trimmed before "
                "they were applied. If the tables are right without them, pass allow_trimmed=True",
                since_us=write.at_us,
            )
        applied = Applied(entry.version, id, write.tenant)
        write.versions[entry.key.packed] = self._applied[entry.key.packed] = applied

    def _subscribers(self, write: _Write, event_type: str) -> Sequence[Subscriber]:
        """Return the functions for an event type, and record that it was skipped if there are none."""
        if found := self._definition.subscribers.get(event_type):
            return found
        if event_type in self._foreign:
            raise _StopError(
                f"Another release has a function for {event_type}, and this one has none. If you "
                f"removed it on purpose, the tables are out of date. {_rebuild_hint(self._definition)}",
                may_pass=True,
                since_us=write.at_us,
            )
        write.skipped.add(event_type)
        return ()


def _merge(writes: Iterable[_Write]) -> _Write:
    merged = _Write()
    for one in writes:
        merged.after, merged.at_us = one.after, one.at_us or merged.at_us
        merged.anchor = one.anchor or merged.anchor
        merged.events += one.events
        merged.versions |= one.versions
        merged.skipped |= one.skipped
        if one.calls:
            merged.tenant, merged.about = one.tenant, one.about
            merged.calls += one.calls
    return merged


def _count_same_tenant(writes: Sequence[_Write]) -> int:
    """Return how many of the first writes can share a transaction, which serves one tenant."""
    tenants = set()
    for count, write in enumerate(writes):
        if write.calls:
            tenants.add(write.tenant)
        if len(tenants) > 1:
            return count
    return len(writes)


def _rebuild_hint(definition: Definition) -> str:
    return f"Run `landed projection rebuild {definition.name} --app MODULE:APP`"


# --- The transaction

_Apply = Callable[[FunctionSpec, object], None]
_Work = Callable[[Session | None, _Apply], None]
"""Application work for one transaction. It receives a synchronous session, or None with Django."""


def _call_work(session: Any, work: _Work) -> Any:
    """Run ``work`` with any kind of session. With an ``AsyncSession``, return an awaitable."""
    if not isinstance(session, AsyncSession):
        return work(session, lambda function, event: check_finished(function.call(session, event)))

    def apply(function: FunctionSpec, event: object) -> None:
        check_finished(await_only(function.call(session, event)))

    return session.run_sync(work, apply)


def _begin(session: Session | None) -> AbstractContextManager[object]:
    """Return a transaction for Landed's own statements, in case the session has ``autobegin=False``."""
    return nullcontext() if session is None or session.in_transaction() else session.begin()


def _apply_calls(
    calls: Sequence[_Call],
    session: Session | None,
    apply: _Apply,
    *,
    tables: frozenset[str],
    is_isolated: bool,
) -> None:
    """Call the functions so that their result does not depend on which events share a session.

    Args:
        calls: The functions with their arguments.
        session: The session, or None with Django.
        apply: Calls one function.
        tables: The tables that they may write to. An erasure is not repeated, so it may write to any.
        is_isolated: Give each call its own savepoint. That is slower, but a function may then commit
            or roll back the session.
    """
    begun = None if session is None or is_isolated else session.get_transaction() or session.begin()
    for call in calls:
        with allow_only(None if call.is_erasure else tables):
            apply(call.function, next(call.arguments))
            if session is None:
                continue
            if is_isolated:
                if session.autobegin or session.in_transaction():
                    session.commit()
            elif session.get_transaction() is not begun:
                raise RuntimeError(
                    "A rollback may have discarded earlier events, so they are repeated."
                )
            else:
                session.flush()
            session.expunge_all()


class _CursorTransaction(CallTransaction):
    """The transaction of a projection, in which Landed's own statements run first."""

    def __init__(self, record: Callable[[AppConnection], bool], db: AppConnection) -> None:
        super().__init__(db)
        self._record = record

    def begin(self, timeout_s: float) -> bool:
        """Move the cursor, and return ``False`` if another process has moved it."""
        self.configure(timeout_s)
        return self._record(self._db)


class _FunctionError(Exception):
    """The application's part of a transaction failed. ``__cause__`` is its exception."""


# --- The loop


class Projector:
    """The worker loop of one projection.

    Attributes:
        failure: Why the projection has stopped, if the last iteration opened or found an incident.
    """

    def __init__(
        self,
        definition: Definition,
        runtime: Runtime,
        log: ApplicationLog,
        database: Database,
    ) -> None:
        self.name = projections.queue_of(definition.name)
        self.failure: str | None = None
        self._definition = definition
        self._runtime = runtime
        self._log = log
        self._database = database
        self._caller = HandlerCaller(database, on_event=runtime.on_event)
        functions = [one.function for some in definition.subscribers.values() for one in some]
        spec = replace(
            functions[0],
            name=f"The projection {definition.name}",
            limits=definition.limits,
            session_class=next((one.session_class for one in functions if one.session_class), None),
        )
        self._handler = Handler(name=self.name, function=runtime.wrap_handler(spec, _call_work))
        self._is_async = spec.is_async
        self._is_isolated = False
        self._writes_max = PAGE
        self._pause_ms = _PAUSE_FIRST_MS
        self._paused = (-1, 0.0)
        """The revision at which the projection stopped, and when to try it again."""

    def connections_needed(self) -> int:
        """Return the number of Landed's connections that the application's functions can hold."""
        return 0 if self._is_async else 1

    async def load_cursor(self) -> Cursor:
        """Return the projection's cursor. Create it if necessary."""
        name = self._definition.name
        found = await self._database.read(lambda db: projections.load_cursors(db, name))
        if found:
            return found[0]
        return await self._database.transact(lambda db: projections.lock_cursor(db, name))

    async def run_once(self) -> int:
        """Apply the next page of the feed, and return the number of entries, or 0 if there was none."""
        self._cursor = await self.load_cursor()
        revision, until_ms = self._paused
        if revision == self._cursor.revision and self._database.monotonic_ms() < until_ms:
            return 0
        self.failure = None
        try:
            count = await self._advance()
        except _StopError as stop:
            await self._report(stop)
            return 0
        except LandedError as error:
            await self._report(_StopError(f"It cannot continue: {error}", may_pass=True))
            raise
        self._pause_ms = _PAUSE_FIRST_MS
        return count

    async def _report(self, stop: _StopError) -> None:
        cursor = self._cursor
        if stop.may_pass and not cursor.is_stalled:
            return
        if not await self._database.transact(
            lambda db: projections.report_stop(db, cursor, str(stop), stop.since_us)
        ):
            return  # what was read after the cursor belongs to a later revision
        self.failure = str(stop)
        self._paused = cursor.revision, self._database.monotonic_ms() + self._pause_ms
        self._pause_ms = min(_PAUSE_MAX_MS, 2 * self._pause_ms)
        entry = FailureLogEntry("its next event", str(stop), stop.__cause__)
        self._runtime.on_event("handling.failed", {"handler": self.name, "error": entry})

    async def _advance(self) -> int:
        definition, state = self._definition, self._cursor.state
        if not definition.is_recorded_in(state):
            missed = await self._database.transact(
                lambda db: projections.add_definition(db, definition.name, *definition.summary())
            )
            if missed:
                raise _StopError(
                    f"This release has a function for {missed[0]}, but the projection has already "
                    f"passed such events. {_rebuild_hint(definition)}"
                )
            return 1
        info = await self._log.run_on_log(lambda log: log.info(timeout_s=_READ_S))
        if state.log is None:
            return await (self._clear() if state.is_clearing else self._start(info))
        if state.log != (info.log_id, info.restore_epoch):
            return await self._follow_restore(info)
        return await self._apply_page(info)

    # --- Before the first event

    async def _clear(self) -> int:
        """Empty the tables for each tenant in turn, because each may have its own schema."""
        definition, state = self._definition, self._cursor.state
        if unknown := state.tables - definition.tables.keys():
            raise _StopError(f"This release lacks the table {min(unknown)}", may_pass=True)

        def clear(session: Session | None, _apply: _Apply) -> None:
            with _begin(session):
                for table in self._find_visible(session).values():
                    table.clear(session)

        name = definition.name
        tenants = await self._database.read(lambda db: projections.find_tenants(db, name))
        tenants = tenants or {None: self._runtime.tenants is None}
        for left, (tenant, has_events) in reversed(list(enumerate(tenants.items()))):
            following = replace_state(state, is_clearing=left > 0)
            forget = partial(projections.delete_versions, name=name, tenant=tenant)
            try:
                is_first = await self._prepare_tables(following, clear, tenant, forget)
            except _StopError as e:
                # An erased tenant may be gone, and the application may forbid work without a tenant.
                if has_events or not (tenant is None or isinstance(e.__cause__, ActivationError)):
                    raise
                _LOG.warning("The rebuild of %s skipped the tenant %s: %s", name, tenant, e)
                is_first = await self._prepare_tables(following, None, tenant, forget)
            if not is_first:
                return 0
        return 1

    def _find_visible(self, session: Session | None) -> dict[str, OwnTable]:
        tables = self._definition.tables
        if self._runtime.tenants is None:
            return tables
        return {name: table for name, table in tables.items() if table.is_visible(session)}

    def _check_empty(self, session: Session | None, _apply: _Apply) -> None:
        with _begin(session):
            tables = self._find_visible(session).items()
            filled = [name for name, table in tables if table.has_rows(session)]
        if filled:
            hint = _rebuild_hint(self._definition)
            if self._runtime.tenants is not None:
                hint += ". With a schema per tenant, delete the rows yourself"
            raise ConfigurationError(
                f"The table {filled[0]} has rows that this projection did not write. To replace "
                f"them: {hint}."
            )

    async def _start(self, info: LogInfo) -> int:
        """Bind a new cursor to the log, after checking that no event would be applied a second time."""
        definition, state = self._definition, self._cursor.state
        for other in await self._database.read(projections.load_cursors):
            shared = other.state.tables & state.tables
            if shared and other.name != definition.name and other.state.log is not None:
                raise _StopError(
                    f"The table {min(shared)} belongs to the projection {other.name}. Keep that name, "
                    "or use new tables"
                )

        started = replace_state(state, log=(info.log_id, info.restore_epoch))
        # A tenant's tables can only be read as that tenant, so _apply checks them.
        work = self._check_empty if self._runtime.tenants is None else None
        return int(await self._prepare_tables(started, work))

    async def _prepare_tables(
        self,
        state: State,
        work: _Work | None,
        tenant: str | None = None,
        record: Callable[[AppConnection], None] = lambda _: None,
    ) -> bool:
        try:
            return await self._commit(state, self._cursor.behind_since, work, tenant, record)
        except _FunctionError as e:
            raise _StopError(str(e)) from e.__cause__

    async def _follow_restore(self, info: LogInfo) -> int:
        """Continue on a restored log if it still has the last entry that the tables reflect.

        That is the case after a failover, and if the tables were restored with the log.
        """
        state = self._cursor.state
        position = 0 if state.anchor is None else state.anchor[0]
        if state.anchor is not None:
            page = await self._read(position - 1, 1)
            if [_identify(one) for one in page.entries] != [state.anchor]:
                raise _StopError(
                    "The log was restored from a backup or replaced, and lacks events that the tables "
                    f"contain. {_rebuild_hint(self._definition)}",
                    may_pass=page.next_after < position <= info.position,  # it may only be hidden
                )
        resumed = replace_state(state, log=(info.log_id, info.restore_epoch), after=position)
        return int(await self._commit(resumed, self._cursor.behind_since))

    # --- Events

    async def _read(self, after: int, limit: int) -> FeedPage:
        read = FeedRead(after, limit)
        return await self._log.run_on_log(lambda log: log.feed(read, timeout_s=_READ_S))

    async def _read_commands(self) -> FeedPage:
        """Read a page of the feed that does not end in the middle of a command."""
        page = await self._read(self._cursor.state.after, PAGE)
        entries = page.entries
        while entries and not page.is_at_end:
            last = _request_of(entries[-1])
            complete = [at for at, one in enumerate(entries) if _request_of(one) != last]
            if complete:
                entries = entries[: complete[-1] + 1]
                return FeedPage(entries, entries[-1].position, False)
            page = await self._read(page.next_after, PAGE)
            entries += page.entries
        return page._replace(entries=entries)

    async def _apply_page(self, info: LogInfo) -> int:
        definition, cursor = self._definition, self._cursor
        page = await self._read_commands()
        if await is_restored(self._log, info):
            return 1
        is_current = page.is_at_end and page.next_after >= info.position
        if page.next_after == cursor.state.after:
            if not is_current:
                reason = "An open transaction on the PostgreSQL server hides new events. End it"
                raise _StopError(reason, may_pass=True)
            if cursor.behind_since or cursor.checked_at < cursor.read_us - projections.HEARTBEAT_US:
                await self._commit(cursor.state, None)
            return 0
        keys = {one.key.packed for one in page.entries if definition.kinds.get(one.key.type)}
        applied = await self._database.read(
            lambda db: projections.load_versions(db, definition.name, keys)
        )
        has_tenants = self._runtime.tenants is not None
        planner = _Planner(definition, cursor.state, applied, has_tenants=has_tenants)
        writes: list[_Write] = []
        stop = None
        try:
            writes.extend(planner.plan(page.entries))
        except _StopError as e:
            stop = e
        else:
            writes.append(_Write(page.next_after))
        if not await self._apply_writes(writes, is_current=is_current and stop is None):
            return 0
        if stop is not None:
            raise stop
        return max(1, len(page.entries))

    async def _apply_writes(self, writes: list[_Write], *, is_current: bool) -> bool:
        """Commit the writes in as few transactions as possible. Return False if another process did.

        After a failure, ever fewer writes share a transaction, until the failing one is alone.
        """
        while writes:
            count = _count_same_tenant(writes[: self._writes_max])
            write, state = _merge(writes[:count]), self._cursor.state
            following = replace_state(
                state,
                after=write.after,
                anchor=write.anchor or state.anchor,
                skipped=state.skipped | write.skipped,
                events=state.events + write.events,
            )
            is_last = is_current and count == len(writes)
            work = partial(self._apply, write.calls, is_first=not state.events)
            try:
                if not await self._commit(
                    following,
                    None if is_last else write.at_us or self._cursor.behind_since,
                    work if write.calls else None,
                    write.tenant,
                    partial(
                        projections.save_versions,
                        name=self._definition.name,
                        changed=write.versions,
                    ),
                ):
                    return False
            except _FunctionError as e:
                if self._is_isolated and count == 1:
                    reason = f"It failed at {write.about}: {e}"
                    raise _StopError(reason, since_us=write.at_us) from e.__cause__
                self._writes_max, self._is_isolated = max(1, count // 2), True
            else:
                self._writes_max = min(PAGE, 2 * self._writes_max)
                del writes[:count]
        return True

    def _apply(
        self, calls: Sequence[_Call], session: Session | None, apply: _Apply, *, is_first: bool
    ) -> None:
        if is_first and self._runtime.tenants is not None:
            self._check_empty(session, apply)
        tables = frozenset(map(bare_name, self._definition.tables))
        _apply_calls(calls, session, apply, tables=tables, is_isolated=self._is_isolated)

    async def _commit(
        self,
        state: State,
        behind_since: int | None,
        work: _Work | None = None,
        tenant: str | None = None,
        record: Callable[[AppConnection], None] = lambda _: None,
    ) -> bool:
        """Commit a new state with ``record`` and the application's ``work``.

        Return False, and commit nothing, if another process has changed the cursor.

        Raises:
            _FunctionError: ``work`` failed or took too long.
            LandedError: The database failed. The stored cursor shows whether the commit succeeded.
        """
        cursor = self._cursor

        def move(db: AppConnection) -> bool:
            if is_first := projections.advance(db, cursor, state, behind_since):
                record(db)
            return is_first

        if work is None:
            is_first = await self._database.transact(move)
        else:
            is_first = await self._call(work, tenant, move)
        revision = cursor.revision + (state != cursor.state)
        self._cursor = cursor._replace(
            revision=revision, state=state, behind_since=behind_since, checked_at=cursor.read_us
        )
        return is_first

    async def _call(
        self, work: _Work, tenant: str | None, move: Callable[[AppConnection], bool]
    ) -> bool:
        cause = Cause(kind="projection", id=self._definition.name, tenant=tenant)
        invocation = Invocation(
            self._handler,
            Call(argument=work, cause=cause, subject=self.name, span={}),
            partial(suppress_spans, is_suppressed=False),
            partial(_CursorTransaction, move),
            timeout_s := self._definition.limits.timeout_s or TIMEOUT_S,
        )
        error: BaseException
        try:
            with excused(), running_projection(self._definition.name):
                return await self._caller.run(invocation)
        except TimeoutError:
            error = TimeoutError(f"The function exceeded its timeout of {timeout_s:g} s.")
        except HandlerError as e:
            error = e.cause
        except RetryTransactionError:
            raise
        except StorageError as e:
            if not e.is_outcome_known or is_retryable(e.__cause__):
                raise
            error = e
        except (SQLAlchemyError, ConfigurationError) as e:
            error = e
        if is_outage(error) or (isinstance(error, TimeoutError) and not invocation.has_started):
            raise StorageError(f"the database failed: {error}") from error
        failure = describe_failure(error, self.name)
        where = f" ({failure.where})" if failure.where else ""
        raise _FunctionError(failure.error + where) from error
