"""An application with one source, one API and one outbox, whose handlers a test runs by hand."""

from __future__ import annotations

import random
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any
from uuid import UUID

from sqlalchemy import Column, Engine, Integer, MetaData, Table, Text, create_engine, insert, select
from sqlalchemy.orm import Session, sessionmaker

from landed import Api, Landed, ReceivedEvent
from landed._internal.instrumentation import EventCallback, ignore_event
from landed.db.connection import AppContext
from landed.db.database import Database
from landed.db.tables import effects
from landed.effects.completion import Delays
from landed.effects.contracts import (
    Contract,
    Fence,
    KeySupport,
    Lookup,
    StatusMap,
)
from landed.effects.models import Success
from landed.inbox import receipts
from landed.ops.worker import LOADERS
from landed.outbox.sinks import LogSink
from landed.providers import StandardWebhooks
from landed.worker.failures import HandlingSettings
from landed.worker.runner import HandlerRunner
from landed.worker.tasks import all_tasks
from tests.both_databases.conftest import APP_NAME, AppDb
from tests.both_databases.delivering import TYPE, prepare, whsec
from tests.both_databases.worker_lives import arrival, attempted

ACME = Contract(
    source="tests",
    key=KeySupport(
        same_key="replays_first_result", payload_equality="rejects_difference", retention_s=86_400.0
    ),
    statuses=StatusMap(success=("200",), is_success_durable=True, rejections=("402",)),
    lookup=Lookup(lag_s=0.0),
    fence=Fence(is_key_consulted_first=True),
    retry_window_s=3600.0,
)
QUICK = HandlingSettings(backoff_us=0, backoff_max_us=0, tries_max=3, patience_us=0, limit_s=20.0)
"""Retries at once, so that no test waits."""

user_tables = MetaData()
bills = Table(
    "user_bills", user_tables, Column("id", Text, primary_key=True), Column("cents", Integer)
)


@dataclass(frozen=True)
class Invoice:
    id: str
    cents: int


@dataclass(frozen=True)
class Charge:
    invoice: str
    cents: int


@dataclass
class Shop:
    """The application, its registrations, and the events that its handler has seen."""

    db: AppDb
    landed: Landed
    sessions: sessionmaker[Session]
    source: Any
    collect: Any
    ordered: Any
    bus: Any
    seen: list[Any] = field(default_factory=list)

    @property
    def engine(self) -> Engine:
        return self.db.engine

    @property
    def runtime(self) -> Any:
        return self.landed.runtime

    @property
    def app_context(self) -> AppContext:
        return self.runtime.app_context

    def confirm(self, key: str, result: bytes) -> None:
        """Record a successful attempt of an effect, which enqueues its ``done`` functions."""
        delays = Delays(done_handlers=tuple(self.collect.done_handlers))
        effect_id, outcome = self.effect_id(key), Success(result, "ch_1", "200")
        self.db.transact(
            lambda conn: attempted(self.app_context.on(conn), effect_id, outcome, ACME, delays)
        )

    def effect_id(self, key: str) -> UUID:
        with self.engine.connect() as conn:
            return conn.scalars(
                select(effects.c.effect_id).where(effects.c.effect_key == key)
            ).one()

    def receive(self, id: str, data: bytes | None = None, **more: Any) -> Any:
        """Store one event as the receiver would."""
        body = b'{"id":"%b","cents":1200}' % id.encode() if data is None else data
        names = tuple(h.name for h in self.runtime.registry.handlers_of("shop", TYPE))
        taken = self.db.transact(
            lambda conn: receipts.store_receipts(
                self.app_context.on(conn), [arrival(id, body, handlers=names, **more)]
            )
        )
        return taken[0]

    def loop(
        self,
        *,
        on_event: EventCallback = ignore_event,
        settings: HandlingSettings = QUICK,
        owner: str = "w1",
    ) -> HandlerRunner:
        return HandlerRunner(
            Database(self.runtime.engine, self.app_context),
            self.runtime.registry,
            LOADERS,
            owner=owner,
            on_event=on_event,
            rng=random.Random(1),
            settings=settings,
        )

    def billed(self) -> dict[str, int]:
        """The user's own rows."""
        with self.engine.connect() as conn:
            return {row.id: row.cents for row in conn.execute(select(bills))}

    def outbox(self) -> list[Any]:
        """All tasks, oldest first."""
        with self.engine.connect() as conn:
            return list(conn.execute(select(all_tasks).order_by(all_tasks.c.created_at)))


@contextmanager
def shop(
    db: AppDb,
    handler: Callable[[Any, Session], object] | None = None,
    *,
    declare: Callable[[Shop], object] | None = None,
    engine: Engine | None = None,
) -> Iterator[Shop]:
    """Start an application whose handler ``bill`` records its event and then calls ``handler``."""
    engine = engine or create_engine(db.url)
    sessions = sessionmaker(engine)
    landed = Landed(APP_NAME, sessions)
    source = landed.webhooks(StandardWebhooks(whsec(), name="shop"), owner="team-billing")
    acme = Api("acme", "https://acme.example", contract=ACME)

    @landed.effect(acme, key="{key}")
    async def collect(api, key: str, charge: Charge):
        await api.post("/charges", json={"cents": charge.cents})

    @landed.effect(acme, key="{key}", order_by="{invoice}", version="{version}")
    async def remind(api, key: str, invoice: str, version: int):
        await api.post("/reminders")

    @collect.lookup
    async def find_charge(api, key: str, charge: Charge): ...

    @remind.lookup
    async def find_reminder(api, key: str, invoice: str, version: int): ...

    made = Shop(db, landed, sessions, source, collect, remind, landed.outbox("bus", LogSink()))

    @source.on(TYPE)
    def bill(event: ReceivedEvent[Invoice], db: Session) -> Any:
        made.seen.append(event)
        return None if handler is None else handler(event, db)

    if declare is not None:
        declare(made)
    with db.engine.begin() as conn:
        user_tables.create_all(conn)
    try:
        prepare(landed)
        yield made
    finally:
        made.runtime.close()
        engine.dispose()


def bill_row(event: Any, db: Session) -> None:
    """Write the application's row for an event."""
    db.execute(insert(bills).values(id=event.data.id, cents=event.data.cents))
