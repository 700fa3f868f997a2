"""``offline``: a whole program within one test's transaction: no worker, no network, no waiting."""

from __future__ import annotations

import secrets
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager
from datetime import timedelta
from typing import Any, Final, TypeVar

import httpx
from sqlalchemy import Connection, select, update
from sqlalchemy.ext.asyncio import AsyncConnection

from landed.app import Landed
from landed.effects.database import metadata, migrations
from landed.effects.database.session import LedgerContext
from landed.effects.database.tables import effects, outbox, schedule
from landed.effects.database.tables.sending import DIGEST_KEY
from landed.effects.declaring.effect_type import EffectType
from landed.effects.declaring.events import Settlement
from landed.effects.effect import Effect
from landed.effects.queue.outbox import mark_done
from landed.effects.queue.schedule import claim, finish
from landed.effects.records import beginning, contracts, ending
from landed.effects.records.effect_view import EffectView, view, view_by_key, views
from landed.effects.records.settle import Delays
from landed.effects.rules.answers import AttemptAnswer, Success
from landed.effects.rules.ordering import Order
from landed.effects.rules.states import EffectState
from landed.effects.sending.api import Smtp
from landed.effects.sending.attempts import call_of
from landed.effects.transactions.kept_open import KeptOpen
from landed.effects.transactions.tx import Tx
from landed.shared.instrumentation import forget
from landed.webhooks.deliveries.events import RejectedDelivery
from landed.webhooks.handling.events import settlement_of
from landed.webhooks.handling.in_session import HandlerError, InSession, run_in_session
from landed.webhooks.handling.jobs import Job, load
from landed.webhooks.receiving.in_transaction import receive_within
from landed.webhooks.records.receipts import HANDLE_QUEUE
from landed.webhooks.source import Source

R = TypeVar("R")
Answer = httpx.Response | Exception | Callable[[httpx.Request], httpx.Response]

_LIMIT_S: Final = 60.0
_TO_SEND: Final = (EffectState.PENDING, EffectState.RETRY, EffectState.UNKNOWN)


@asynccontextmanager
async def offline(landed: Landed, conn: AsyncConnection | Connection) -> AsyncIterator[World]:
    """Have a program do everything on one connection, whose transaction your test rolls back.

    Its own sessions are on that connection too, and their ``commit()`` ends a savepoint. Effects
    get an
    ``api`` that answers 200 unless you say otherwise; those without an API are not called, and
    count as done.

    Args:
        landed: the program.
        conn: in a transaction that you began; async if the program's sessions are.
    """
    world = World(landed, conn)
    sessions = landed.background.sessions
    before = dict(sessions.kw)
    sessions.configure(bind=conn, join_transaction_mode="create_savepoint")
    apis = {effect.api for effect in landed.background.effects.values() if effect.api}
    try:
        ledger = landed.background.ledger_on(str(before["bind"].url))
        ledger.ledger_context = await world.run(world.prepare)
        landed.background.world = world
        for api in apis:
            api.transport = httpx.MockTransport(world.respond)
        yield world
    finally:
        for api in apis:
            api.transport = None
        landed.background.world = None
        landed.background.forget_ledger()
        sessions.kw.clear()
        sessions.kw.update(before)


class World:
    """What a program did, and what its environment answers. Made by ``offline``."""

    def __init__(self, landed: Landed, conn: AsyncConnection | Connection) -> None:
        self._background = landed.background
        self._name = landed.name
        self._conn = conn
        self._sent: list[tuple[str, Mapping[str, Any]]] = []
        self._answers: dict[str, Answer] = {}
        self._sending = ""
        self.requests: list[httpx.Request] = []
        """What effects have sent to their APIs, oldest first."""

    def sent(self, effect: Effect[Any]) -> list[Mapping[str, Any]]:
        """The arguments of each attempt at an effect, oldest first."""
        return [arguments for name, arguments in self._sent if name == effect.name]

    def answer(self, effect: Effect[Any], answer: Answer) -> None:
        """Say what an effect's API answers from now on: a response, an error of httpx, or a function."""
        self._answers[effect.name] = answer

    async def receive(self, source: Source, type: str, data: Any, *, id: str | None = None) -> None:
        """Take an event, as if its vendor had delivered it; ``settle`` has it handled."""
        vendor = source.vendor
        vendor.load(vendor.made_up())
        headers, body = vendor.sign(type, data, id or f"evt_{secrets.token_hex(8)}")
        lines = {name.lower(): [value] for name, value in headers.items()}
        ledger = self._background.ledger
        taken = await self.run(
            lambda conn: receive_within(
                ledger.ledger_context.on(conn),
                ledger.registry,
                vendor.name,
                lines,
                body,
                note=forget,
            )
        )
        assert not isinstance(taken, RejectedDelivery), taken.detail

    async def settle(self, *, after: timedelta = timedelta(0)) -> None:
        """Do everything that is due, and what comes of it. What a handler raises is raised here.

        Args:
            after: as if so much time had passed.
        """
        tried: set[Any] = set()
        while True:
            await self.run(lambda conn: self._pass_time(conn, after))
            jobs = await self.run(self._claimed)
            for job in jobs:
                await self._handle(job)
            due = [e for e in await self.run(self._due) if e.effect_id not in tried]
            for effect in due:
                tried.add(effect.effect_id)
                await self._attempt(effect)
            if not jobs and not due:
                return

    # --- What the program calls -----------------------------------------------------------------

    async def settled(
        self,
        effect_type: EffectType[Any],
        key: str,
        arguments: Any,
        *,
        wait_s: float,
        order: Order | None,
    ) -> Settlement:
        """``effect.now``: asked for and attempted on the spot."""
        del wait_s  # nothing is waited for

        def ask(conn: Connection) -> EffectView:
            self._background.ledger.join(conn).request(effect_type, key, arguments, order=order)
            return self._found(conn, effect_type, key)

        effect = await self.run(ask)
        if effect.state in _TO_SEND:
            await self._attempt(effect)
        return settlement_of(await self.run(lambda conn: self._found(conn, effect_type, key)))

    def prepare(self, conn: Connection) -> LedgerContext:
        """Make the tables on the test's connection; they go with its transaction."""
        migrations.migrate_within(conn, migrations.LEDGER)
        key = metadata.read(conn, DIGEST_KEY)
        assert key is not None, "drawn with the table"
        context = LedgerContext(self._name, key.encode())
        for kind in self._background.ledger.registry.effect_types.values():
            contracts.register(context.on(conn), kind.recipient, kind.contract)
        return context

    def respond(self, request: httpx.Request) -> httpx.Response:
        """What an API answers."""
        self.requests.append(request)
        answer = self._answers.get(self._sending, httpx.Response(200, json={"id": "offline"}))
        if isinstance(answer, Exception):
            raise answer
        return answer if isinstance(answer, httpx.Response) else answer(request)

    async def run(self, work: Callable[[Connection], R]) -> R:
        """Run a function on the test's connection."""
        if isinstance(self._conn, Connection):
            return work(self._conn)
        return await self._conn.run_sync(work)

    # --- Steps ----------------------------------------------------------------------------------

    def _pass_time(self, conn: Connection, after: timedelta) -> None:
        now_us = conn.execute(
            select(self._background.ledger.ledger_context.on(conn).now)
        ).scalar_one()
        until_us = now_us + int(after.total_seconds() * 1_000_000)
        for table in (outbox, effects):
            due = update(table).where(table.c.not_before <= until_us)
            conn.execute(due.values(not_before=None))
        conn.execute(
            update(schedule)
            .where(schedule.c.ready_at <= until_us)
            .values(ready_at=1, lease_until=1)
        )

    def _claimed(self, conn: Connection) -> list[Job]:
        ledger = self._background.ledger
        claims = claim(ledger.ledger_context.on(conn), queue=HANDLE_QUEUE, owner="test", limit=100)
        return load(
            ledger.ledger_context.on(conn), ledger.registry, claims, claimed_ms=0.0, note=forget
        )

    async def _handle(self, job: Job) -> None:
        ledger = self._background.ledger
        try:
            if isinstance(job.handler.function, InSession):
                await run_in_session(
                    job, ledger.ledger_context, ledger.registry, timeout_s=_LIMIT_S, note=forget
                )
            else:
                await self.run(lambda conn: self._call(conn, job))
        except HandlerError as e:
            raise e.cause from None

    def _call(self, conn: Connection, job: Job) -> None:
        ledger = self._background.ledger
        with conn.begin_nested():
            mark_done(ledger.ledger_context.on(conn), [job.row.outbox_id])
            tx = Tx(
                ledger.ledger_context.on(conn), ledger.registry, cause=job.cause, event=job.event
            )
            with KeptOpen(conn):
                job.handler.function(tx, job.argument)
                tx.flush()
            finish(conn, [job.claim])

    def _due(self, conn: Connection) -> list[EffectView]:
        states = [state.value for state in _TO_SEND]
        rows = conn.execute(
            select(effects.c.effect_id)
            .where(effects.c.state.in_(states), effects.c.not_before.is_(None))
            .order_by(effects.c.created_at, effects.c.effect_id)
        )
        ids = list(rows.scalars())
        found = {one.effect_id: one for one in views(conn, ids)}
        return [found[id] for id in ids]

    async def _attempt(self, effect: EffectView) -> None:
        ledger = self._background.ledger
        declared = ledger.registry.effect_types[effect.recipient, effect.effect_type]
        context, contract = ledger.ledger_context, declared.contract
        begun = await self.run(
            lambda conn: beginning.begin(context.on(conn), effect, contract, worker="test")
        )
        if isinstance(begun, beginning.AttemptNotBegun):
            return
        answer = await self._answered(
            self._background.effects[effect.effect_type],
            call_of(begun, contract, declared, timeout_s=contract.timeout_s),
        )
        delays = Delays(settled_handlers=tuple(sorted(declared.settled_handlers)))

        def end(conn: Connection) -> None:
            now = view(conn, effect.effect_id)
            assert now is not None, "effects are never deleted"
            ending.end(context.on(conn), now, contract, answer, delays=delays)

        await self.run(end)

    async def _answered(self, effect: Effect[Any], call: Any) -> AttemptAnswer:
        self._sent.append((effect.name, effect.arguments(call.body)))
        if effect.api is None or isinstance(effect.api, Smtp):
            return Success(b"null")
        self._sending = effect.name
        return await effect.attempt(call)

    def _found(self, conn: Connection, effect_type: EffectType[Any], key: str) -> EffectView:
        context = self._background.ledger.ledger_context
        found = view_by_key(context.on(conn), effect_type.recipient, effect_type.name, key)
        assert found is not None, "asked for a moment ago"
        return found
