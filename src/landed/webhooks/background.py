"""``Background``: what a program does without a request: events, effects and jobs, over one ledger."""

from __future__ import annotations

import asyncio
import logging
import os
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager
from datetime import timedelta
from functools import cached_property, partial
from threading import Lock
from typing import Any, Final, Protocol, TypeVar

import httpx
from sqlalchemy import Connection, Engine, event
from sqlalchemy.ext.asyncio import AsyncEngine
from sqlalchemy.orm import Session
from sqlalchemy.util.concurrency import await_only, in_greenlet

from landed.effects.database import metadata, stored_time
from landed.effects.database.engines import (
    check_worker_engine,
    derive_engine,
    sync_engine_of,
    use_running_loop,
    watch_errors,
)
from landed.effects.database.ledger_database import LedgerDatabase
from landed.effects.database.session import (
    LedgerConnection,
    read,
    transact,
)
from landed.effects.declaring.effect_type import EffectType
from landed.effects.declaring.events import Settlement
from landed.effects.declaring.functions import Taken
from landed.effects.effect import Effect
from landed.effects.job import Job
from landed.effects.publishing import LogSink
from landed.effects.queue import subscriptions
from landed.effects.queue.subscriptions import Subscription
from landed.effects.records import settle
from landed.effects.records.effects import EffectRef
from landed.effects.rules.ordering import Order
from landed.effects.rules.retention_periods import InstallationDelays
from landed.effects.sending.api import Api
from landed.effects.topic import Topic
from landed.effects.transactions.tx import Tx
from landed.effects.transactions.under_session import lent
from landed.shared.environment import environment_flag
from landed.shared.errors import ConfigurationError, StorageError
from landed.webhooks.declaring.registry import Handler, Registry
from landed.webhooks.handling.events import settlement_of
from landed.webhooks.handling.failures import FailedHandling
from landed.webhooks.ledger import Ledger
from landed.webhooks.receiving import Receiver, WebhookApp
from landed.webhooks.records import names
from landed.webhooks.source import Sessions, Source, in_transaction
from landed.webhooks.todo.hook import TodoHook
from landed.webhooks.vendors import Provider

R = TypeVar("R")

_LOG: Final = logging.getLogger("landed")


def _log(name: str, fields: Mapping[str, object]) -> None:
    """Put what a person should know into the program's own log."""
    if name == "handling.failed":
        failed = fields["error"]
        assert isinstance(failed, FailedHandling)
        failed.log(_LOG, fields["handler"])
    elif name == "intake.failed":
        _LOG.error(
            "A webhook was not stored, and its sender was asked to retry: %s", fields["error"]
        )
    elif name == "agent.failed":
        _LOG.warning("%s", fields)


class World(Protocol):
    """A test that does the work by itself."""

    async def settled(
        self,
        effect_type: EffectType[Any],
        key: str,
        arguments: Any,
        *,
        wait: float,
        order: Order | None,
    ) -> Settlement: ...

    async def query(self, work: Callable[[LedgerConnection], R]) -> R: ...

    def query_sync(self, work: Callable[[LedgerConnection], R]) -> R: ...


class Feed(Protocol):
    """The handlers of aggregates' events. This package cannot import the log that they follow."""

    def declare(self, registry: Registry) -> None: ...
    def subscriptions(self) -> list[Subscription]: ...
    def register(self, conn: Connection) -> None: ...
    async def start(self) -> None: ...
    async def start_in_test(self, database: LedgerDatabase) -> None: ...


class Background:
    """Everything of one program that works in the background.

    Importing the program opens nothing and needs no secret. The ledger is made, and its tables, when
    something is first asked for, or at ``start``.

    Args:
        name: the program's.
        sessions: where its own sessions come from.
        auto_migrate: make missing tables.
        worker_engine: Opens Landed's own connections instead of the engine of ``sessions``.
        retention: How long payloads are stored after their work has finished.
    """

    def __init__(
        self,
        name: str,
        sessions: Sessions,
        *,
        auto_migrate: bool = True,
        worker_engine: Engine | AsyncEngine | None = None,
        retention: timedelta | None = None,
    ) -> None:
        self._name = name
        self._worker_engine = worker_engine
        self._retention = retention
        self._auto_migrate = auto_migrate
        self.sessions = sessions
        self.sources: dict[str, Source] = {}
        self.effects: dict[str, Effect[Any]] = {}
        self.is_dev = environment_flag("LANDED_DEV")
        """On the machine of its developer: nothing needs a secret, and the page is open there."""
        self._made_up: dict[str, dict[str, str]] = {}
        """In development, the environments of vendors without secrets: the same at each start."""
        self._is_prepared = False
        self._is_started = False
        self._preparing = Lock()
        self.world: World | None = None
        """What stands for the database, the workers and the network in a test: see ``landed.testing``."""
        self.jobs: dict[str, Job[Any]] = {}
        self.topics: dict[str, Topic] = {}
        self.feed: Feed | None = None
        self.incident_hooks: list[Callable[[dict[str, Any]], Any]] = []
        self._receiving: WebhookApp | None = None

    # --- Declaring ------------------------------------------------------------------------------

    def add_source(self, source: Source) -> None:
        """Register a source of events."""
        self.check_open(source.name)
        if source.name in self.sources:
            raise ConfigurationError(
                f"There is already a source named {source.name!r}. Give the second one another name: "
                f'landed.webhooks(…, name="{source.name}_2").'
            )
        self.sources[source.name] = source

    def add(self, function: Effect[Any] | Job[Any]) -> None:
        """Take an effect or a job."""
        name = function.name
        self.check_open(name)
        if name in self.effects or name in self.jobs:
            raise ConfigurationError(f"two functions are called {name}; give one another name=")
        if isinstance(function, Effect):
            self.effects[name] = function
        else:
            self.jobs[name] = function

    def add_topic(self, topic: Topic) -> Topic:
        """Register an outbox."""
        self.check_open(topic.name)
        if self.topics.setdefault(topic.name, topic) is not topic:
            raise ConfigurationError(f"Outbox {topic.name} is declared twice. Rename one of them.")
        return topic

    def check_open(self, name: str) -> None:
        """Reject a registration after the application has started."""
        if "ledger" in self.__dict__:
            raise ConfigurationError(
                f"{name} is declared after the program began to work: declare it where it is imported"
            )

    # --- Working --------------------------------------------------------------------------------

    @cached_property
    def ledger(self) -> Ledger:
        """The ledger underneath, with everything declared; the database is not opened yet."""
        ledger = self._declared(self._database())
        if self._worker_engine is not None:
            ledger.engine = derive_engine(self._worker_engine, is_dedicated=True)
        return ledger

    def ledger_on(self, url: str) -> Ledger:
        """Make ``ledger`` anew for a test, which hands it a connection and opens nothing."""
        ledger = self.ledger = self._declared(url)
        ledger.registry.freeze()
        return ledger

    def forget_ledger(self) -> None:
        """The next use makes another one."""
        self._is_prepared = False
        self.__dict__.pop("ledger", None)

    def _database(self) -> Any:
        bind = self.sessions.kw.get("bind")
        if bind is None or not hasattr(bind, "url"):
            raise ConfigurationError(
                "give Landed a sessionmaker that has its engine: sessionmaker(engine)"
            )
        if bind.url.get_backend_name() == "sqlite" and bind.url.database in (None, "", ":memory:"):
            raise ConfigurationError(
                "events and effects outlive a process, so a database in memory cannot hold them: write "
                "sqlite+aiosqlite:///app.sqlite"
            )
        watch_errors(sync_engine_of(bind))  # the bind may have been configured late
        if self._worker_engine is None:
            return bind
        check_worker_engine(self._worker_engine, bind)
        return self._worker_engine

    async def off_loop(self, function: Callable[[], R]) -> R:
        """Run blocking database work on a thread. Its connections may use this event loop."""
        if isinstance(engine := self._worker_engine or self.sessions.kw.get("bind"), AsyncEngine):
            use_running_loop(engine)
        return await asyncio.to_thread(function)

    def _declared(self, database: Any) -> Ledger:
        ledger = Ledger(self._name, database, note=_log)
        if self._retention is not None:
            seconds = self._retention.total_seconds()
            ledger.retention(installation=InstallationDelays(operator_s=seconds))
        for source in self.sources.values():
            source.declare(ledger, self.sessions)
        if self.feed is not None:
            self.feed.declare(ledger.registry)
        for effect in self.effects.values():
            declared = effect.declare(ledger.registry)
            for function in effect.handlers:
                call = partial(_call_done, effect, function)
                handler = in_transaction(function, self.sessions, call)
                declared.settled_handlers[f"{effect.name}.{function.name}"] = handler
        for job in self.jobs.values():
            run = in_transaction(job.function, self.sessions, job.run)
            ledger.registry.jobs[job.name] = Handler(
                name=job.name, function=run, mismatch=job.mismatch
            )
            if job.schedule is not None:
                ledger.registry.schedules[job.name] = job.schedule
        for topic in self.topics.values():
            ledger.registry.add_destination(topic.destination())
        for hook in self.incident_hooks:
            ledger.alerts(TodoHook(ledger, hook))
        return ledger

    def tx(self, session: Session) -> Tx:
        """The transaction of a session, for what is to be done after its commit."""
        found = lent(session)
        if found is not None:
            session.connection()  # else its rollback would know of nothing to undo
            return found
        try:
            self.prepare()
        except StorageError as e:
            if not session.in_transaction():
                raise
            raise ConfigurationError(
                f"Landed's tables cannot be made while this session is in a transaction ({e}): start "
                "first, with `landed.lifespan` or `await landed.start()`"
            ) from e
        session.connection()  # begins the transaction, if nothing did yet
        event.listen(session, "after_commit", lambda _: self.ledger.notify(), once=True)
        return self.ledger.join(session)

    @property
    def is_prepared(self) -> bool:
        """Whether ``prepare`` has nothing left to do."""
        return self._is_prepared or self.world is not None

    def prepare(self, *, auto_migrate: bool = True) -> None:
        """Check the names of all functions, and make the tables unless the program must not.

        Raises:
            ConfigurationError: a function seems to have another name than before.
        """
        if self.is_prepared:
            return
        if in_greenlet():
            # Called from an AsyncSession. Blocking here would stop the loop that the connections need.
            await_only(self.off_loop(partial(self.prepare, auto_migrate=auto_migrate)))
            return
        with self._preparing:
            if self._is_prepared:
                return
            self.ledger.prepare(auto_migrate=self._auto_migrate and auto_migrate)
            try:
                transact(self.ledger.engine, self._check_names)
            except BaseException:
                self.ledger.close()
                raise
            self._is_prepared = True

    def _check_names(self, conn: Connection) -> None:
        registry = self.ledger.registry
        handlers = (*registry.handlers, *registry.settled_handlers())
        declared = {
            *(f"effect {name}" for name in self.effects),
            *(f"job {name}" for name in self.jobs),
            *(f"outbox {name}" for name in self.topics),
            # Without its type: a function that handles another type now was not renamed.
            *(f"handler {name.partition('/')[0]}" for name in handlers),
        }
        subscribed = self._subscriptions()
        if self.feed is not None:
            self.feed.register(conn)
            subscribed += self.feed.subscriptions()
        aliases = {f"handler {name}" for one in subscribed for name in one.former_names}
        names.retire_aliases(conn, aliases - declared)
        gone, new = names.compare(conn, declared)
        if gone and new and not self.is_dev:  # where functions are renamed all day
            raise ConfigurationError(
                f"this program no longer has {', '.join(gone)}, and has for the first time "
                f"{', '.join(new)}. If one is the other under a new name, everything would be done again: "
                f'keep its name, with name="{_last_word(gone[0])}". If it was removed: landed admin '
                f'remove-handler "{gone[0]}" --app MODULE:APP'
            )
        if gone:
            # Perhaps the release before, which must be able to start: it does nothing twice.
            _LOG.warning("nothing does what was asked for of %s: it waits", ", ".join(gone))
        names.remember(conn, declared)
        if self.is_dev:  # no other release runs beside it
            subscriptions.remove(conn)
        subscriptions.register(conn, subscribed)
        abouts = {name: effect.about for name, effect in self.effects.items()}
        abouts |= {name: job.about for name, job in self.jobs.items()}
        names.remember_abouts(conn, abouts)
        if declared and not self._is_started and metadata.read(conn, stored_time.NEWEST) is None:
            _LOG.warning(
                "what is asked for here waits, since no worker has ever run: write "
                "landed.install(app), or start `landed worker MODULE:APP` beside this process"
            )

    def _subscriptions(self) -> list[Subscription]:
        done = [
            Subscription(subscriptions.effect_topic(effect_type.name), name, name)
            for effect_type in self.ledger.registry.effect_types.values()
            for name in effect_type.settled_handlers
        ]
        return [*(one for source in self.sources.values() for one in source.subscriptions()), *done]

    async def settled(
        self,
        effect_type: EffectType[Any],
        key: str,
        arguments: Any,
        *,
        wait: float,
        order: Order | None,
    ) -> Settlement:
        """Ask for an effect in a transaction of its own; how it stands once it is settled, or in time."""
        if self.world is not None:
            return await self.world.settled(effect_type, key, arguments, wait=wait, order=order)
        ledger = self.ledger

        def ask() -> EffectRef:
            self.prepare()
            return ledger.transact(
                lambda tx: tx.request(effect_type, key, arguments, order=order), cause=settle.CALL
            )

        asked = await self.off_loop(ask)
        try:
            found = await ledger.wait(asked, timeout_s=wait)
        except TimeoutError:
            now = await ledger.effect(effect_type, key)
            assert now is not None, "it was kept"
            found = now
        return settlement_of(found)

    async def query(self, work: Callable[[LedgerConnection], R]) -> R:
        """Read committed data in a transaction of its own."""
        if self.world is not None:
            return await self.world.query(work)
        return await self.off_loop(partial(self.query_sync, work))

    def query_sync(self, work: Callable[[LedgerConnection], R]) -> R:
        """Run ``query`` without an event loop."""
        if self.world is not None:
            return self.world.query_sync(work)
        self.prepare()
        return read(self.ledger.engine, lambda conn: work(self.ledger.ledger_context.on(conn)))

    def load(self, environ: Mapping[str, str], *, calls_apis: bool = True) -> None:
        """Load the secrets of all sources, and those of all APIs if this process calls them.

        Raises:
            ConfigurationError: some are missing; the text names them all.
        """
        self._is_started = True
        missing = []
        apis = {id(effect.api): effect.api for effect in self.effects.values() if effect.api}
        vendors = [source.vendor for source in self.sources.values()]
        needing: list[Provider | Api | Topic] = [*vendors]
        if calls_apis:
            needing += [*apis.values(), *self.topics.values()]
        for one in needing:
            try:
                one.load(environ)
            except ConfigurationError as e:
                if not self.is_dev:
                    missing.append(str(e))
                elif isinstance(one, Provider):
                    one.load(self._made_up.setdefault(one.name, one.made_up()))
                elif isinstance(one, Topic):
                    one.sink = LogSink()
                else:
                    one.transport = httpx.MockTransport(_pretended)
        if missing:
            without = "on your own machine `landed dev MODULE:APP` runs it without any of these"
            raise ConfigurationError("\n".join([*missing, without]))

    async def start(self) -> Ledger:
        """Check everything, and make the tables."""
        self.load(os.environ)
        await self.off_loop(self.prepare)
        if self.feed is not None:
            await self.feed.start()
        return self.ledger

    @asynccontextmanager
    async def working(self) -> AsyncIterator[None]:
        """Work on this event loop within the block."""
        if self.world is not None:
            yield
            return
        ledger = await self.start()
        worker = ledger.worker()
        task = asyncio.create_task(worker.run(), name="landed worker")
        try:
            yield
        finally:
            worker.stop()
            await task
            await self.close()

    async def close(self) -> None:
        """Answer what was taken, and let go of the connections."""
        if self._receiving is not None:
            await self._receiving.intake.close()
            self._receiving = None
        for api in {effect.api for effect in self.effects.values() if effect.api}:
            await api.pools.aclose()
        if "ledger" in self.__dict__:
            await asyncio.to_thread(self.ledger.close)

    async def receiving(self) -> WebhookApp:
        """What takes deliveries: an ASGI application with one path for each vendor."""
        if self._receiving is not None:
            return self._receiving
        return await asyncio.to_thread(self._open_receiving)

    def receiver(self) -> Receiver:
        """Return the receiver of deliveries. Starts the application if necessary."""
        return (self._receiving or self._open_receiving()).intake

    async def receiver_async(self) -> Receiver:
        """Return the receiver without blocking the event loop."""
        return (await self.receiving()).intake

    def _open_receiving(self) -> WebhookApp:
        self.load(os.environ)
        self.prepare()
        with self._preparing:
            self._receiving = self._receiving or self.ledger.asgi()
            return self._receiving


def _call_done(effect: Effect[Any], function: Taken, session: object, ended: Settlement) -> Any:
    return function.call(session, effect.result(ended))


def _last_word(name: str) -> str:
    """The function's own name: of ``handler stripe.paid/charge.refunded`` it is ``paid``."""
    return name.partition(" ")[2].partition("/")[0].rpartition(".")[2]


def _pretended(request: httpx.Request) -> httpx.Response:
    """What an API answers whose key a developer does not have."""
    told = f"{request.method} {request.url} {request.content.decode(errors='replace')}"
    print(f"pretended: {told}", flush=True)  # noqa: T201  # what `landed dev` promises
    # A browser that is sent to the vendor's page comes to the one where its events are made.
    return httpx.Response(200, json={"id": "pretended", "url": "/landed/dev"})
