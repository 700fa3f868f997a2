"""An application with handlers for the events of gift cards."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager, suppress
from uuid import uuid4

import pytest
from sqlalchemy import select
from sqlalchemy.orm import Session

from landed import Key, StorageError
from landed.aggregates import AggregateEvent, Store
from landed.log.errors import ReadTimeoutError
from tests.aggregates.shop import Card, Redeemed, evolve_card
from tests.support.sample_app import SampleApp, note


def redeem(_card: Card, cents: int) -> list[Redeemed]:
    return [Redeemed(cents)]


class Killed(BaseException):
    """The end of a worker process."""


class Cards(SampleApp):
    """An application whose log is in its database, or beside it."""

    def __init__(self, db, driver: str | None = None, log: str | None = None) -> None:
        super().__init__(db, driver)
        self.store = Store(self.landed, log)
        self.cards = self.store.aggregate("card", Card(), evolve_card)

    def record(self, *events, name: str = "record", **options) -> None:
        @self.store.on(self.cards, *events, name=name, **options)
        def record(event: AggregateEvent, db: Session) -> None:
            db.execute(note(f"{name} {event.aggregate_id} {event.data.cents}"))

    async def do(self, function, card: str, cents: int) -> None:
        await self.store.execute(self.cards[card], function, cents, key=Key.shared(str(uuid4())))

    async def work_until(self, count: int) -> list[str]:
        """Work until there are that many rows. PostgreSQL's feed waits for other tests' transactions."""
        await self.work()
        async with asyncio.timeout(30):
            while len(self.notes()) < count:
                await self.work()
        return self.notes()

    def rows(self, table) -> list:
        with self.db.engine.connect() as conn:
            return list(conn.execute(select(table)))

    def kill_at(self, point: str | None) -> None:
        def on_event(name, fields) -> None:
            if name == "crash_point" and fields["point"] == point:
                raise Killed

        self.landed.runtime.on_event = on_event


@asynccontextmanager
async def recording(db, *events, **options):
    cards = Cards(db)
    cards.record(*(events or [Redeemed]), **options)
    async with cards:
        yield cards


async def run_loop(cards: Cards, name: str) -> None:
    """Run one loop of a worker to the end of the log, without its pauses after a failure."""
    (loop,) = [loop for loop in cards.landed.worker().loops if loop.name.endswith(name)]
    for _ in range(100):
        with suppress(StorageError, ReadTimeoutError):
            if not await loop.run_once():
                return
    pytest.fail("The loop makes no progress.")
