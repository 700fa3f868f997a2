"""Reserve stock for each order from a broker, and publish the change.    landed dev warehouse:app"""

import os
from contextlib import asynccontextmanager

from fastapi import FastAPI
from pydantic import BaseModel, Field
from sqlalchemy import BigInteger
from sqlalchemy.event import listen
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

from landed import Landed, ReceivedEvent
from landed.fastapi import install

engine = create_async_engine(os.environ.get("DATABASE_URL", "sqlite+aiosqlite:///stock.sqlite"))
if engine.name == "sqlite":
    listen(engine.pool, "connect", lambda conn, _: conn.cursor().execute("PRAGMA journal_mode=WAL"))


class Base(DeclarativeBase): ...


class Item(Base):
    __tablename__ = "items"
    sku: Mapped[str] = mapped_column(primary_key=True)
    reserved: Mapped[int] = mapped_column(BigInteger)


class Line(BaseModel):
    sku: str
    count: int = Field(ge=1, le=10_000)


landed = Landed("warehouse", async_sessionmaker(engine))
orders = landed.inbox("orders", key="{sku}")  # ORDERS_URL=kafka://localhost:9092/orders
stock = landed.outbox("stock")  # STOCK_URL=amqp://localhost/stock


@orders.on("order.placed")  # once for each message, and in order for each SKU
async def reserve(event: ReceivedEvent[Line], db: AsyncSession) -> None:
    item = await db.get(Item, event.data.sku) or Item(sku=event.data.sku, reserved=0)
    item.reserved += event.data.count
    db.add(item)
    change = {"sku": item.sku, "reserved": item.reserved}
    await stock.publish(db, "stock.reserved", change, key=item.sku)


@asynccontextmanager
async def lifespan(app: FastAPI):
    async with engine.begin() as conn:  # or use your migrations
        await conn.run_sync(Base.metadata.create_all)
    yield


app = FastAPI(lifespan=lifespan)
install(landed, app)
