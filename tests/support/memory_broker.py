"""A broker in memory, and an application that reads from it."""

import asyncio
from typing import Any

from prometheus_client import CollectorRegistry
from sqlalchemy import select
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from landed import ReceivedEvent
from landed.inbox import Message, MessageBatch
from landed.outbox import Delivered, NotDelivered
from tests.support.broker_peers import STRUCTURED, cloudevent
from tests.support.internals import quarantine, receipts
from tests.support.sample_app import SampleApp, note


class Memory:
    """A queue that is both a reader and a sink."""

    def __init__(self, *messages: Message) -> None:
        self.messages = list(messages)
        self.acknowledged = self.connections = self.open = 0
        self.error: str | None = None
        self.lag: int | None = None

    async def read(self, group):
        self.connections += 1
        self.open += 1
        try:
            while self.error is None:
                batch = self.messages[self.acknowledged :][:100]
                async for one in self.deliver(batch):
                    yield one
                await asyncio.sleep(0.005)
            raise ConnectionError(self.error)
        finally:
            self.open -= 1

    async def deliver(self, batch):
        yield MessageBatch(batch, self.lag)
        self.acknowledged += len(batch)

    async def send(self, message):
        if self.error is not None:
            return NotDelivered(self.error, kind="unavailable")
        self.messages.append(Message(message.cloudevent()))
        return Delivered()


class Warehouse(SampleApp):
    """Writes one note for each event of the types ``placed`` and ``cancelled``."""

    def __init__(self, db, broker, driver=None, model: Any = Any, **options) -> None:
        super().__init__(db, driver)
        self.inbox = self.landed.inbox("orders", broker, **options)
        self.seen: list[ReceivedEvent] = []

        def handle(event: ReceivedEvent[model], db: Session) -> None:
            self.seen.append(event)
            db.execute(note(event.id))

        async def handle_async(event: ReceivedEvent[model], db: AsyncSession) -> None:
            await db.run_sync(lambda sync: handle(event, sync))

        for type in ("placed", "cancelled"):
            self.inbox.on(type, name=type)(handle_async if driver else handle)

    async def resolve_all(self, action: str) -> int:
        (incident,) = await self.incidents()
        return await self.resolve(incident, action)

    async def until_metric(self, name: str, value: int, **labels: str) -> None:
        registry = CollectorRegistry()
        registry.register(self.landed.metrics_collector())
        while registry.get_sample_value(name, {"application": "tests", **labels}) != value:
            await asyncio.sleep(0.02)

    def quarantined(self) -> list[bytes]:
        with self.db.engine.connect() as conn:
            return list(
                conn.scalars(
                    select(receipts.c.body).join(
                        quarantine, quarantine.c.receipt_id == receipts.c.receipt_id
                    )
                )
            )


def structured(id: str, data: Any = None, key: str | None = None, type="placed", **own) -> Message:
    return Message(cloudevent(id, type, data, key).body, {"content-type": STRUCTURED}, **own)


def own_id(message: Message) -> str | None:
    return message.id
