"""Place an order once. A retry recovers from any failure.    uvicorn route_run:app"""

import os
from contextlib import asynccontextmanager
from typing import Annotated

from fastapi import Depends, FastAPI, Header
from pydantic import BaseModel
from sqlalchemy.event import listen
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

from landed import Key, Landed
from landed.fastapi import install

engine = create_async_engine(os.environ.get("DATABASE_URL", "sqlite+aiosqlite:///shop.sqlite"))
if engine.name == "sqlite":
    listen(engine.pool, "connect", lambda conn, _: conn.cursor().execute("PRAGMA journal_mode=WAL"))
sessions = async_sessionmaker(engine)


class Base(DeclarativeBase): ...


class Order(Base):
    __tablename__ = "orders"
    id: Mapped[int] = mapped_column(primary_key=True)
    user: Mapped[str]
    item: Mapped[str]


class NewOrder(BaseModel):
    item: str


class PlacedOrder(NewOrder):
    id: int


def current_user_id(x_user: Annotated[str, Header()]) -> str:  # your own authentication
    return x_user


async def get_db():
    async with sessions() as db:
        yield db


landed = Landed("shop", sessions, caller=current_user_id)


@asynccontextmanager
async def lifespan(_app: FastAPI):
    async with engine.begin() as conn:  # or your migrations
        await conn.run_sync(Base.metadata.create_all)
    yield


app = FastAPI(lifespan=lifespan)
install(landed, app)


async def create_order(db: AsyncSession, user: str, new: NewOrder) -> PlacedOrder:
    db.add(order := Order(user=user, item=new.item))
    await db.flush()
    return PlacedOrder(id=order.id, item=order.item)


@app.post("/orders", status_code=201)
async def place(
    new: NewOrder,
    key: Annotated[Key, landed.idempotency_key()],
    user: Annotated[str, Depends(current_user_id)],
    db: Annotated[AsyncSession, Depends(get_db)],
) -> PlacedOrder:
    return await landed.run(create_order, key, db, user, new)
