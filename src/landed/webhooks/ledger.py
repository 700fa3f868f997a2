"""``Ledger``: what a program declares about its events and effects, and how it joins them.

Nothing is opened before ``start`` (or the first transaction); nothing can be declared after it.
What works in the background is imported when it is asked for.
"""

# ruff: noqa: PLC0415  # a program that only joins transactions needs no server and no workers

from __future__ import annotations

import asyncio
import os
import random
import socket
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, TypeVar
from uuid import UUID

from sqlalchemy import Connection, Engine
from sqlalchemy.orm import Session

from landed.effects.database import stored_time
from landed.effects.database.engines import derive_engine
from landed.effects.database.metadata import digest_key, prepare
from landed.effects.database.migrations import migrate
from landed.effects.database.session import LedgerContext, close_engine, open_engine, transact
from landed.effects.declaring.effect_type import EffectType
from landed.effects.queue.wakeup import Wakeup
from landed.effects.records import contracts, effect_view, effects
from landed.effects.records.effects import EffectRef
from landed.effects.rules.states import TERMINAL
from landed.effects.transactions.joined import joined
from landed.effects.transactions.tx import Tx
from landed.shared.clock import Clock, SystemClock
from landed.shared.digest_key import load_digest_key
from landed.shared.errors import ConfigurationError
from landed.shared.instrumentation import EventCallback, ignore_event
from landed.shared.payload_keys import hold
from landed.webhooks.declaring.declarations import Declarations
from landed.webhooks.deliveries.producers import Producer
from landed.webhooks.operations.explain import Story, explain

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncEngine

    from landed.effects.queue.agent import Agent
    from landed.webhooks.receiving import WebhookApp
    from landed.webhooks.receiving.receive import DeliveryAnswer, Receiver
    from landed.webhooks.worker import Worker

R = TypeVar("R")

Given = Mapping[str, str] | Iterable[tuple[str, str]]
"""Headers as web frameworks have them: a mapping, or every line by itself."""

_WAIT_S = 0.05
CLOCK_BEHIND_US: Final = 5_000_000
"""What several processes on one host may differ by, and more: beyond it the clock was put back."""
_BEHIND: Final = (
    "the host's clock is %.0f s behind the newest record: the ledger goes on from there, so its times "
    "are ahead of the clock"
)


class Ledger(Declarations):
    """One ledger: its name is part of every key that recipients see.

    Args:
        name: for ever; another name would do every effect again.
        database: a URL (``sqlite:///app.db``, ``postgresql://…``), or an engine, whose
            connection settings are used for a separate pool.
        digest_key: the secret that identities are digested with, at least 16 bytes. None: from
            ``LANDED_DIGEST_KEY`` or ``LANDED_DIGEST_KEY_FILE``, else one that is kept in the database.
        encryption_keys: what payloads are encrypted with at rest; the first one protects, all of them read.
            None: from ``LANDED_ENCRYPTION_KEYS`` or ``LANDED_ENCRYPTION_KEYS_FILE``, else they are kept as they come.
        clock: for tests.
        note: takes the facts that logs and metrics are made from.
        is_relaxed: start even on a database that may lose acknowledged commits.
    """

    def __init__(
        self,
        name: str,
        database: str | Path | Engine | AsyncEngine,
        *,
        digest_key: bytes | None = None,
        encryption_keys: Sequence[str] | None = None,
        clock: Clock | None = None,
        note: EventCallback = ignore_event,
        is_relaxed: bool = False,
    ) -> None:
        if not name or len(name) > 200:
            raise ConfigurationError("a ledger's name has 1 to 200 characters")
        super().__init__()
        hold(encryption_keys)
        self.name = name
        self.note = note
        self._database = database
        self._digest_key = digest_key
        self._clock = SystemClock() if clock is None else clock
        self._is_relaxed = is_relaxed
        self._is_started = False
        self._wake_up = Wakeup()

    # --- Start ----------------------------------------------------------------------------------

    def use_database(self, database: str | Path) -> None:
        """Take another database than the one declared, before the start (``--database``)."""
        if self._is_started or "engine" in self.__dict__:
            raise ConfigurationError("the ledger has started; its database cannot be changed now")
        self._database = database

    @cached_property
    def engine(self) -> Engine:
        """The ledger's own connections. On SQLite every transaction of it begins as a writer."""
        database = self._database
        if isinstance(database, Path):
            database = f"sqlite:///{database}"
        return open_engine(database) if isinstance(database, str) else derive_engine(database)

    @cached_property
    def ledger_context(self) -> LedgerContext:
        """The ledger's name, digest key and clock, as the records take them."""
        key = load_digest_key(self._digest_key) or digest_key(self.engine)
        return LedgerContext(self.name, key, self._clock)

    @cached_property
    def chance(self) -> random.Random:
        """Where jitter comes from."""
        return random.Random()  # noqa: S311  # delays, no secrets

    async def start(self, *, auto_migrate: bool = True) -> Ledger:
        """Check everything, make the database ready, and refuse later declarations.

        Args:
            auto_migrate: apply missing migrations; False where ``landed migrate`` runs apart.

        Raises:
            ConfigurationError: something declared cannot work, or the database belongs to another
                ledger, another digest key, or would lose acknowledged commits.
            StorageError: the database failed.
        """
        await asyncio.to_thread(self.prepare, auto_migrate=auto_migrate)
        return self

    def prepare(self, *, auto_migrate: bool = True) -> None:
        """``start`` for a program without an event loop."""
        if self._is_started:
            return
        if not self.registry.is_frozen:
            self.registry.freeze()
        try:
            if auto_migrate:
                migrate(self.engine)
            prepare(
                self.engine, self.ledger_context, auto_migrate=False, is_relaxed=self._is_relaxed
            )
            transact(self.engine, self._register)
            behind_us = transact(
                self.engine, lambda conn: stored_time.resume(self.ledger_context.on(conn))
            )
        except BaseException:
            self.close()
            raise
        for warning in self.registry.warnings:
            self.note("ledger.warned", {"message": warning})
        if behind_us > CLOCK_BEHIND_US:
            seconds = behind_us / 1_000_000
            self.note("ledger.clock_behind", {"seconds": seconds, "message": _BEHIND % seconds})
        self._is_started = True

    def close(self) -> None:
        """Let go of the connections that the ledger opened; of one in use, when that is over."""
        if "engine" in self.__dict__:
            close_engine(self.engine)

    def notify(self) -> None:
        """Tell the workers of this process that something was committed."""
        self._wake_up.notify()

    # --- Transactions ---------------------------------------------------------------------------

    def join(self, target: Connection | Session) -> Tx:
        """Write effects and publications into a transaction that you began and will commit.

        In async code: ``await session.run_sync(lambda session: ledger.join(session).request(…))``. Nothing is
        committed, rolled back or nested here. Workers find what you committed at their next look, within a
        second; what the ledger commits itself wakes those of this process.

        Raises:
            NotInTransactionError: no transaction was begun, or it is in autocommit.
        """
        conn, session = joined(target)
        return self._tx(conn, session)

    def transact(self, work: Callable[[Tx], R], *, cause: str = "local") -> R:
        """Run a function in a transaction of the ledger's own; again if the database asks for it.

        Args:
            work: the function.
            cause: ``call`` where the answer is waited for, so that a refusal needs nobody else.

        Raises:
            StorageError: the database failed.
            RetryTransactionError: it asked too often.
        """
        result = transact(self.engine, lambda conn: work(self._tx(conn, cause=cause)))
        self._wake_up.notify()
        return result

    # --- Questions ------------------------------------------------------------------------------

    async def effect(self, effect_type: EffectType[Any], key: str) -> effect_view.EffectView | None:
        """The one effect of a type and key, as it stands; None if it was never requested."""
        return await asyncio.to_thread(
            transact,
            self.engine,
            lambda conn: self._effect(conn, effect_type, key),
            is_durable=False,
        )

    async def wait(
        self,
        effect: EffectRef | UUID | EffectType[Any],
        key: str | None = None,
        *,
        timeout_s: float = 5.0,
    ) -> effect_view.EffectView:
        """Wait until an effect is settled. A convenience: the durable way is ``@effect.settled``.

        Args:
            effect: the effect, or its type; then also its key. It need not be requested yet.
            key: the effect's key, with a type.
            timeout_s: on the monotonic clock.

        Raises:
            TimeoutError: it is not settled yet; it goes on all the same.
        """

        def _look(conn: Connection) -> effect_view.EffectView | None:
            if isinstance(effect, EffectType):
                return self._effect(conn, effect, key or "")
            return effect_view.view(conn, effect if isinstance(effect, UUID) else effect.effect_id)

        async with asyncio.timeout(timeout_s):
            while True:
                view = await asyncio.to_thread(transact, self.engine, _look, is_durable=False)
                if view is not None and view.state in TERMINAL:
                    return view
                await asyncio.sleep(_WAIT_S)

    def _effect(
        self, conn: Connection, effect_type: EffectType[Any], key: str
    ) -> effect_view.EffectView | None:
        return effect_view.view_by_key(
            self.ledger_context.on(conn), effect_type.recipient, effect_type.name, key
        )

    async def explain(self, id: EffectRef | UUID) -> Story | None:
        """The story of a receipt or an effect: what happened, in order, and how we know."""
        wanted = id.effect_id if isinstance(id, EffectRef) else id
        return await asyncio.to_thread(
            transact,
            self.engine,
            lambda conn: explain(self.ledger_context.on(conn), wanted),
            is_durable=False,
        )

    # --- What works for it ----------------------------------------------------------------------

    @cached_property
    def intake(self) -> Receiver:
        """The boundary of this ledger in this process; one endpoint for each producer."""
        from landed.webhooks.receiving.receive import Receiver

        return Receiver(
            self.engine,
            self.ledger_context,
            self.registry,
            note=self.note,
            notify=self._wake_up.notify,
        )

    def asgi(self, *, endpoints: Mapping[str, Sequence[str]] | None = None) -> WebhookApp:
        """The boundary as an ASGI application: ``app.mount("/webhooks", ledger.asgi())``.

        Args:
            endpoints: by path name, the producers that may deliver there; None: one for each.
        """
        from landed.webhooks.receiving import Receiver, WebhookApp

        return WebhookApp(
            Receiver(
                self.engine,
                self.ledger_context,
                self.registry,
                endpoints=endpoints,
                note=self.note,
                notify=self._wake_up.notify,
            )
        )

    async def receive(self, producer: Producer, *, headers: Given, body: bytes) -> DeliveryAnswer:
        """Take one delivery that some route of your own got, and say what to answer.

        Args:
            producer: who may have sent it; its signature decides.
            headers: as the route has them.
            body: the raw bytes.
        """
        return await self.intake.receive(producer.namespace, _lines(headers), body)

    def receive_within(
        self, tx: Tx, producer: Producer, *, headers: Given, body: bytes
    ) -> DeliveryAnswer:
        """Take one delivery in a transaction of your own, together with your own change.

        What it returns is provisional: answer the sender only after your commit.
        """
        from landed.webhooks.receiving.in_transaction import receive_within

        return receive_within(
            self.ledger_context.on(tx.conn),
            self.registry,
            producer.namespace,
            _lines(headers),
            body,
            note=self.note,
        )

    def worker(
        self,
        *,
        queues: Iterable[str] | None = None,
        concurrency: int | None = None,
        others: Iterable[Agent] = (),
    ) -> Worker:
        """A worker of this ledger in this process, to be run and stopped; after the start.

        Args:
            queues: which ones; None: all.
            concurrency: attempts at one recipient at once, at most.
            others: agents to run along.
        """
        from landed.effects.sending.context import WorkerContext
        from landed.webhooks.worker import Worker, agents_of

        worker_context = WorkerContext(
            engine=self.engine,
            ledger_context=self.ledger_context,
            registry=self.registry,
            worker=f"{socket.gethostname()}/{os.getpid()}",
            note=self.note,
            chance=self.chance,
        )
        agents = [*agents_of(worker_context, queues=queues, slots=concurrency), *others]
        return Worker(agents, note=self.note, wake_up=self._wake_up)

    async def work(
        self, *, queues: Iterable[str] | None = None, concurrency: int | None = None
    ) -> None:
        """Work until cancelled. ``landed worker MODULE:APP`` does so in a process of its own."""
        await self.worker(queues=queues, concurrency=concurrency).run()

    async def aclose(self) -> None:
        """Answer what the boundary took, and let go of everything."""
        if "intake" in self.__dict__:
            await self.intake.close()
        self.close()

    # --- Inside ---------------------------------------------------------------------------------

    def _tx(self, conn: Connection, session: Session | None = None, *, cause: str = "local") -> Tx:
        by = effects.Cause(kind=cause, id=str(self.ledger_context.new_id()))
        return Tx(self.ledger_context.on(conn), self.registry, cause=by, session=session)

    def _register(self, conn: Connection) -> None:
        for recipient in self.registry.recipients.values():
            contracts.register(self.ledger_context.on(conn), recipient.name, recipient.contract)
        for kind in self.registry.effect_types.values():
            if kind.contract is not self.registry.recipients[kind.recipient].contract:
                contracts.register(self.ledger_context.on(conn), kind.recipient, kind.contract)
        try:
            self.registry.contracts.update(contracts.load_all(conn))
        except ValueError as e:
            raise ConfigurationError(
                f"a contract on record was written by a newer version of landed: {e}"
            ) from None


def _lines(headers: Given) -> dict[str, list[str]]:
    pairs = headers.items() if isinstance(headers, Mapping) else headers
    lines: dict[str, list[str]] = {}
    for name, value in pairs:
        lines.setdefault(name.lower(), []).append(value)
    return lines
