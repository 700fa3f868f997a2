"""The shop on FastAPI, with asynchronous sessions."""

from typing import Annotated

from common import DATABASE_URL, ENGINE_OPTIONS, RELEASE, TIMEOUT_S, bank, post
from fastapi import Body, FastAPI
from sqlalchemy import text
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine

from landed import Key, Landed, ReceivedEvent, Result
from landed.fastapi import install
from landed.providers import StandardWebhooks

engine = create_async_engine(DATABASE_URL, **ENGINE_OPTIONS)
landed = Landed("shop", async_sessionmaker(engine), caller="anonymous", auto_migrate=False)
carrier = landed.webhooks(StandardWebhooks(name="carrier"))
app = FastAPI()


async def create_order(db: AsyncSession, ref: str) -> dict:
    order = await db.scalar(text("INSERT INTO orders (ref) VALUES (:r) RETURNING id"), {"r": ref})
    await charge.later(db, order, ref=ref)
    return {"id": order, "release": RELEASE}


@app.post("/orders", status_code=201)
async def place(ref: Annotated[str, Body(embed=True)], key: Key = landed.idempotency_key()) -> dict:
    async with AsyncSession(engine) as db:
        return await landed.run(create_order, key, db, ref)


@landed.effect(bank, key="{order}", timeout=TIMEOUT_S)
async def charge(api, order: int, ref: str):
    return await api.post("/charges", json={"ref": ref})


@charge.done
async def charged(result: Result, db: AsyncSession) -> None:
    if not result.succeeded:
        return
    row = {"o": int(result.key), "r": (result.value or {}).get("ref", "manual")}
    await db.execute(text("INSERT INTO receipts (order_id, ref) VALUES (:o, :r)"), row)


@carrier.on("parcel.shipped")
async def shipped(event: ReceivedEvent, db: AsyncSession) -> None:
    await db.execute(text("INSERT INTO parcels (ref) VALUES (:ref)"), event.object)
    await notify.later(db, event.object["ref"])


@landed.effect(post, key="{ref}", timeout=TIMEOUT_S)
async def notify(api, ref: str):
    return await api.post("/letters", json={"ref": ref})


if RELEASE >= 2:

    @carrier.on("parcel.shipped")
    async def survey(event: ReceivedEvent, db: AsyncSession) -> None:
        await db.execute(text("INSERT INTO surveys (ref) VALUES (:ref)"), event.object)


install(landed, app, worker=False)
