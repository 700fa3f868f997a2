"""A service between two NATS subjects. Each message writes a row and publishes a message, in order per key."""

import asyncio
import json
import os
from collections import defaultdict
from contextlib import suppress
from typing import Any

import nats
from benchmarks.apps.common import BATCH, mark
from benchmarks.apps.database import sessions
from sqlalchemy import text
from sqlalchemy.ext.asyncio import AsyncSession

from landed import Batch, Landed, ReceivedEvent

SERVER, _, SUBJECT = os.environ["BENCH_BROKER_URL"].rpartition("/")
WRITE_ROW = text("INSERT INTO results VALUES (:n)")


class LandedSingle:
    async def open(self) -> None:
        self.landed = Landed("warehouse", sessions)
        self.stock = self.landed.outbox("stock", f"{SERVER}/{SUBJECT}out")
        self.register(self.landed.inbox("orders", f"{SERVER}/{SUBJECT}?start=earliest"))
        await self.landed.start()

    def register(self, orders: Any) -> None:
        @orders.on("order.placed")
        async def reserve(event: ReceivedEvent, db: AsyncSession) -> None:
            await self.reserve(event, db)

    async def reserve(self, event: ReceivedEvent, db: AsyncSession) -> None:
        await db.execute(WRITE_ROW, {"n": event.data["n"]})
        await self.stock.publish(db, "stock.changed", event.data, key=event.data["sku"])
        mark("end", event.data["n"])

    async def prepare(self) -> None:
        self.worker = self.landed.worker()

    async def start(self) -> None:
        self.running = asyncio.create_task(self.worker.run())

    async def stop(self) -> None:
        self.worker.stop()
        await self.running


class LandedBatches(LandedSingle):
    def register(self, orders: Any) -> None:
        @orders.on("order.placed", batch=BATCH)
        async def reserve(events: Batch[ReceivedEvent], db: AsyncSession) -> None:
            messages = []
            for event in events:
                await db.execute(WRITE_ROW, {"n": event.data["n"]})
                message = {"type": "stock.changed", "data": event.data, "key": event.data["sku"]}
                messages.append({**message, "cause": events.cause(event)})
                mark("end", event.data["n"])
            await self.stock.publish_many(db, messages)


STORE_ID = text("INSERT INTO events VALUES (:id, :body) ON CONFLICT DO NOTHING RETURNING 1")
ENQUEUE = text("INSERT INTO outbox (kind, order_id, response) VALUES ('stock', :n, :body)")
UNSENT = text(
    "SELECT id, response FROM outbox WHERE due IS NOT NULL ORDER BY id LIMIT 100 FOR UPDATE"
)
COMPLETE = text("UPDATE outbox SET due = NULL WHERE id = ANY (:ids)")


class HandWritten:
    """Handles a message before it acknowledges it, 8 keys at a time. It has no retries and no quarantine."""

    async def open(self) -> None:
        self.js = (await nats.connect(SERVER)).jetstream()
        self.subscription = await self.js.pull_subscribe(SUBJECT, durable="warehouse")
        self.wakeup, self.slots = asyncio.Event(), asyncio.Semaphore(8)

    async def prepare(self) -> None:
        self.is_stopping = False

    async def start(self) -> None:
        self.running = asyncio.gather(self.consume(), self.relay())

    async def stop(self) -> None:
        self.is_stopping = True
        await self.running

    async def consume(self) -> None:
        while not self.is_stopping:
            by_key = defaultdict(list)
            with suppress(TimeoutError):
                for message in await self.subscription.fetch(200, timeout=1):
                    event = json.loads(message.data)
                    by_key[event["partitionkey"]].append((event, message))
            await self.handle_all(list(by_key.values()))

    async def handle_all(self, by_key: list[list]) -> None:
        async def handle_in_order(messages: list) -> None:
            for one in messages:
                await self.handle([one])

        await asyncio.gather(*map(handle_in_order, by_key))

    async def handle(self, messages: list) -> None:
        async with self.slots, sessions.begin() as db:
            for event, message in messages:
                if await db.scalar(STORE_ID, {"id": event["id"], "body": message.data}):
                    n, changed = event["data"]["n"], {**event, "type": "stock.changed"}
                    await db.execute(WRITE_ROW, {"n": n})
                    await db.execute(ENQUEUE, {"n": n, "body": json.dumps(changed)})
                    mark("end", n)
        for _, message in messages:
            await message.ack()
        self.wakeup.set()

    async def relay(self) -> None:
        while not self.is_stopping:
            self.wakeup.clear()
            async with sessions.begin() as db:
                if rows := (await db.execute(UNSENT)).all():
                    await asyncio.gather(*(self.publish(*row) for row in rows))
                    await db.execute(COMPLETE, {"ids": [row.id for row in rows]})
            if not rows:
                with suppress(TimeoutError):
                    await asyncio.wait_for(self.wakeup.wait(), 1)

    async def publish(self, id: int, body: str) -> None:
        await self.js.publish(f"{SUBJECT}out", body.encode(), headers={"Nats-Msg-Id": str(id)})


class HandWrittenBatches(HandWritten):
    """Runs the same statements in a loop, with one transaction for each batch."""

    async def handle_all(self, by_key: list[list]) -> None:
        batches: list[list] = []
        for messages in by_key:  # a key stays in one batch, and so in order
            if not batches or len(batches[-1]) >= BATCH:
                batches.append([])
            batches[-1] += messages
        await asyncio.gather(*map(self.handle, batches))
