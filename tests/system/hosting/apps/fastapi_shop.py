"""The shop in FastAPI, with SQLAlchemy's async sessions."""

import os
from collections.abc import AsyncIterator
from typing import Annotated
from uuid import uuid4

from fastapi import Depends, FastAPI, Response
from sqlalchemy import NullPool, text
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

from landed import Key, Landed, Operator
from landed.aggregates import Store
from landed.fastapi import install
from tests.system.hosting.apps import common


def choose_engine_options() -> dict:
    """Return what SQLAlchemy's documentation prescribes for the driver, also without Landed."""
    if "+asyncpg:" not in common.DATABASE_URL:
        return {"connect_args": {"prepare_threshold": None}} if common.IS_BEHIND_POOLER else {}
    # The suite counts connections by this name, and only libpq reads the variable.
    arguments = {"server_settings": {"application_name": os.environ["PGAPPNAME"]}}
    if not common.IS_BEHIND_POOLER:
        return {"connect_args": arguments}
    arguments |= {
        "statement_cache_size": 0,
        "prepared_statement_cache_size": 0,
        "prepared_statement_name_func": lambda: uuid4().hex,
    }
    return {"connect_args": arguments, "poolclass": NullPool}


sessions = async_sessionmaker(create_async_engine(common.DATABASE_URL, **choose_engine_options()))
landed = Landed("shop", sessions, caller="anonymous")
github = landed.webhooks(common.GITHUB)
sms = landed.webhooks(common.SMS)
app = FastAPI()


class Base(DeclarativeBase):
    pass


class Mark(Base):
    __tablename__ = "marks"
    id: Mapped[int] = mapped_column(primary_key=True)
    kind: Mapped[str]
    number: Mapped[int]


async def open_session() -> AsyncIterator[AsyncSession]:
    async with sessions() as db:
        yield db


Db = Annotated[AsyncSession, Depends(open_session)]


async def mark(db: AsyncSession, kind: str, number: int) -> dict:
    row = Mark(kind=kind, number=number)
    db.add(row)
    await db.flush()
    return {"id": row.id}


async def log_in(db: Db) -> None:
    """Make a query, which leaves the request's transaction open."""
    await db.execute(text("SELECT 1"))


@sms.on("sent")
async def sent(event, db: AsyncSession):
    await mark(db, *common.describe_sms(event))


@github.on("push")
async def pushed(event, db: AsyncSession):
    await mark(db, "webhook", event.body["number"])


@landed.job(key="{number}")
async def pack(db: AsyncSession, number: int):
    await mark(db, "job", number)


@landed.effect(common.BANK, key="{number}")
async def charge(api, number: int):
    return await api.post("/charges", json={"number": number})


@charge.done
async def charged(result, db: AsyncSession):
    await mark(db, "paid" if result.succeeded else "unpaid", int(result.key))


async def place_order(db: AsyncSession, number: int) -> dict:
    await pack.later(db, number)
    return await mark(db, "run", number)


@app.post("/plain/{number}")
async def plain(number: int, db: Db):
    response = await mark(db, "plain", number)
    await db.commit()
    return response


@app.post("/process/{number}")
async def process(number: int):
    return common.identify_process()


@app.post("/once/{number}")
@landed.once
async def once(number: int, db: Db):
    response = await mark(db, "once", number)
    await db.commit()
    return response


@app.post("/run/{number}", dependencies=[Depends(log_in)])
async def run(number: int, db: Db, key: Key = landed.idempotency_key()):
    return await landed.run(place_order, key, db, number)


@app.post("/pay/{number}")
async def pay(number: int, db: Db, response: Response):
    await charge.later(db, number)
    await db.commit()
    succeeded = (await charge.wait(number, timeout=common.WAIT_S)).succeeded
    return {"succeeded": succeeded}


if common.HAS_CARDS:
    store = Store(landed)
    cards = store.aggregate("card", common.Card(), common.evolve)

    @store.on(cards, common.Added)
    async def added(event, db: AsyncSession):
        await mark(db, "card", event.data.cents)

    @app.post("/card/{number}")
    async def top_up(number: int, key: Key = landed.idempotency_key()):
        loaded = await store.execute(cards[common.choose_card(number)], common.add, number, key=key)
        return common.describe_card(loaded)


install(landed, app, auth=lambda request: Operator("ann"), worker=common.HAS_WORKER)
