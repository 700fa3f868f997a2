"""The service of the cluster rehearsal, with Landed's default settings."""

import logging
import os
import time
from datetime import timedelta

import httpx
from fastapi import FastAPI, Response
from sqlalchemy import text
from sqlalchemy.exc import DBAPIError
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine

from landed import Api, Key, Landed, ReceivedEvent, Result
from landed.aggregates import AggregateEvent, Event, Store, Value
from landed.fastapi import install
from landed.providers import StandardWebhooks

logging.basicConfig(format="%(asctime)s %(process)d %(name)s %(levelname)s %(message)s")
PROVIDER = os.environ["PROVIDER_URL"]
sessions = async_sessionmaker(create_async_engine(os.environ["DATABASE_URL"], pool_pre_ping=True))
landed = Landed("shop", sessions, caller="anonymous", auto_migrate=False)
app = FastAPI()
install(landed, app, worker=False)
payments = Api("payments", PROVIDER, idempotency_ttl=timedelta(days=1))
carrier = Api("carrier", PROVIDER)
bank = landed.webhooks(StandardWebhooks(name="bank"))
feed = landed.outbox("feed")


async def record(db: AsyncSession, kind: str, ref: str, value: int = 0) -> int:
    insert = text(
        "INSERT INTO results (kind, ref, value) VALUES (:kind, :ref, :value) RETURNING id"
    )
    return await db.scalar(insert, {"kind": kind, "ref": ref, "value": value})


class OwnStatementError(Exception):
    """The application's own statement has failed. Any status 500 is therefore Landed's."""


app.add_exception_handler(OwnStatementError, lambda *_: Response(status_code=502))


async def place(db: AsyncSession, ref: str) -> int:
    try:
        order = await record(db, "order", ref)
        await charge.later(db, order, ref)
        await ship.later(db, order, ref)
        await invoice.later(db, order, ref)
        await feed.publish(db, "order.placed", {"ref": ref}, key="all")
    except (DBAPIError, OSError) as e:
        raise OwnStatementError from e
    return order


@app.post("/order")
async def post_order(ref: str, key: Key = landed.idempotency_key()) -> int:
    async with sessions() as db:
        return await landed.run(place, key, db, ref)


@landed.job(key="{order}")
async def invoice(db: AsyncSession, order: int, ref: str) -> None:
    await record(db, "job", ref)


@bank.on("settled")
async def settled(event: ReceivedEvent, db: AsyncSession) -> None:
    await record(db, "webhook", event.object["ref"])
    await payout.later(db, event.object["ref"])


@landed.effect(payments, key="{order}")
async def charge(api, order: int, ref: str):
    return await api.post("/charge", json={"ref": ref})


@landed.effect(carrier, key="{order}")
async def ship(api, order: int, ref: str):
    return await api.post("/ship", json={"ref": ref})


@landed.effect(payments, key="{ref}")
async def payout(api, ref: str):
    return await api.post("/payout", json={"ref": ref})


@charge.done
async def charged(result: Result, db: AsyncSession) -> None:
    await record(db, "charge", result.arguments["ref"], int(result.succeeded is True))


@ship.done
async def shipped(result: Result, db: AsyncSession) -> None:
    await record(db, "ship", result.arguments["ref"], int(result.succeeded is True))


@payout.done(handles_given_up=True)
async def paid_out(result: Result, db: AsyncSession) -> None:
    await record(db, "payout", result.arguments["ref"], int(result.succeeded is True))


def export(ref: str, seconds: int) -> None:
    httpx.post(f"{PROVIDER}/export-start", json={"ref": ref}).raise_for_status()
    time.sleep(seconds)
    httpx.post(f"{PROVIDER}/export-end", json={"ref": ref}).raise_for_status()


EXPORTS = [
    landed.job(name="export", atomic=False)(export),
    landed.job(name="export_once", atomic=False, retries=0)(export),
]


@app.post("/export")
async def post_export(number: int, ref: str, seconds: int) -> None:
    async with sessions.begin() as db:
        await EXPORTS[number % 2].later(db, ref, seconds)


@landed.on_incident
def page(incident: dict) -> None:
    summary = f"{incident['subject']} {incident['summary']}"
    httpx.post(f"{PROVIDER}/page", json={"ref": summary}).raise_for_status()


class Wallet(Value):
    deposits: int = 0


class Deposited(Event, name="deposited"):
    ref: str


def evolve(wallet: Wallet, event: Deposited) -> Wallet:
    return Wallet(wallet.deposits + 1)


def deposit(wallet: Wallet, ref: str) -> list[Deposited]:
    return [Deposited(ref)]


store = Store(landed)
wallets = store.aggregate("wallet", Wallet(), evolve)


@app.post("/deposit")
async def post_deposit(ref: str, key: Key = landed.idempotency_key()) -> int:
    return (await store.execute(wallets["shared"], deposit, ref, key=key)).version


async def reset(db: AsyncSession) -> None:
    await db.execute(text("DELETE FROM results WHERE kind = 'projection'"))


@store.projection("deposits", version=1, reset=reset).on(wallets)
async def project(event: AggregateEvent[Deposited], db: AsyncSession) -> None:
    await record(db, "projection", event.data.ref, event.version)


@store.on(wallets, Deposited)
async def deposited(event: AggregateEvent[Deposited], db: AsyncSession) -> None:
    await record(db, "handler", event.data.ref, event.version)
