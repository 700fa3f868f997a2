"""An application that uses every core feature, with only Landed's required dependencies."""

import os

from sqlalchemy import text
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.pool import NullPool

from landed import Api, Landed, ReceivedEvent
from landed.providers import StandardWebhooks

engine = create_async_engine(os.environ["DATABASE_URL"], poolclass=NullPool)
landed = Landed("shop", async_sessionmaker(engine), caller="anonymous")
payments = landed.webhooks(StandardWebhooks(name="payments"))
stock = landed.outbox("stock")


async def place(db: AsyncSession, item: str) -> str:
    await db.execute(text("CREATE TABLE orders (item text)"))  # fails if it runs twice
    await stock.publish(db, "order.placed", {"item": item})
    await pack.later(db, item)
    return item


@landed.job(key="{item}")
async def pack(db: AsyncSession, item: str) -> None:
    async with engine.connect() as conn:  # the application's own pool, on the worker's event loop
        await conn.execute(text("SELECT 1"))
    await db.execute(text("INSERT INTO orders VALUES (:item)"), {"item": item})


@landed.job(cron="30 9 * * MON", timezone="Europe/Berlin")
async def report(db: AsyncSession) -> None: ...


@payments.on("order.paid")
async def paid(event: ReceivedEvent, db: AsyncSession) -> None:
    await ship.later(db, event.object["item"])


@landed.effect(Api("carrier", os.environ["CARRIER_URL"]), key="{item}")
async def ship(api, item: str):
    return await api.post("/parcels", json={"item": item})
