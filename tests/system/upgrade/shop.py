"""The application that both releases run. Its journal shows what has committed, and on which code."""

import json
import os
import sys
from inspect import getfile
from pathlib import Path
from typing import Annotated
from uuid import uuid4

from fastapi import FastAPI
from sqlalchemy import create_engine, text
from sqlalchemy.orm import Session, sessionmaker

from landed import Api, Key, Landed, Operator, ReceivedEvent, Result
from landed.aggregates import AggregateEvent, Event, Store, Value
from landed.fastapi import install
from landed.providers import Webhook

CODE = str(Path(getfile(Landed)).parents[1])
print(f"Landed is imported from {CODE}.", file=sys.stderr)
PROVIDER = os.environ["PROVIDER_URL"]

engine = create_engine(os.environ["DATABASE_URL"])
sessions = sessionmaker(engine)
app = FastAPI()
landed = Landed("shop", sessions, caller="anonymous")
RequestKey = Annotated[Key, landed.idempotency_key()]
stock = landed.outbox("stock", f"{PROVIDER}/message", secret="whsec_" + "c2FtcGxl" * 4)
sender = Webhook(
    "hooks", verify=lambda *_: True, read=lambda _, body: (json.loads(body)["id"], "paid")
)
hooks = landed.webhooks(sender, order_by="{customer}")
bank = Api("bank", PROVIDER, headers={"x-code": CODE}, idempotency_ttl=3600)


def record(db: Session, step: str, customer: str, number: int) -> str:
    """Add a row to the journal. Return a random receipt, which only a stored response can repeat."""
    if number == 0 and Path(f"{step}.{customer}.fault").exists():
        Path(f"{step}.{customer}.met").touch()
        raise RuntimeError("injected fault")
    insert = "INSERT INTO journal (step, customer, number, code) VALUES (:step, :customer, :number, :code)"
    db.execute(text(insert), {"step": step, "customer": customer, "number": number, "code": CODE})
    return str(uuid4())


def place_order(db: Session, customer: str, number: int) -> str:
    pack.later(db, customer, number)
    charge.later(db, customer, number)
    stock.publish(db, "placed", {"customer": customer, "number": number}, key=customer)
    return record(db, "run", customer, number)


@app.post("/run")
def post_order(customer: str, number: int, key: RequestKey) -> str:
    with sessions() as db:
        return landed.run_sync(place_order, key, db, customer, number)


@app.post("/once")
@landed.once
def post_note(customer: str, number: int) -> str:
    with sessions.begin() as db:
        return record(db, "once", customer, number)


@landed.job
def follow_up(db: Session, cause: str, customer: str, number: int) -> None:
    record(db, f"after-{cause}", customer, number)


def record_and_follow_up(db: Session, step: str, customer: str, number: int) -> None:
    follow_up.later(db, step, customer, number)
    record(db, step, customer, number)


@landed.job
def pack(db: Session, customer: str, number: int) -> None:
    record_and_follow_up(db, "job", customer, number)


@hooks.on("paid")
def handle(event: ReceivedEvent, db: Session) -> None:
    record_and_follow_up(db, "handler", event.object["customer"], event.object["number"])
    if "~" in event.id:
        record(db, "suffixed", event.object["customer"], event.object["number"])


@landed.effect(bank, key="{customer}/{number}", order_by="{customer}", timeout=10)
def charge(api, customer: str, number: int):
    return api.post("/effect", json={"customer": customer, "number": number})


@charge.done
def charged(result: Result, db: Session) -> None:
    record_and_follow_up(db, "done" if result.succeeded else "failed", **result.arguments)


class Card(Value):
    stamps: int = 0


class Stamped(Event, name="stamped"):
    number: int


def stamp(card: Card, number: int) -> list[Stamped]:
    return [Stamped(number)]


def evolve(card: Card, event: Stamped) -> Card:
    return Card(card.stamps + 1)


store = Store(landed)
cards = store.aggregate("card", Card(), evolve)
# The reset deletes nothing, so a needless rebuild shows as duplicates.
stamps = store.projection("stamps", version=1, reset=lambda db: None)


@stamps.on(cards, Stamped)
def project(event: AggregateEvent[Stamped], db: Session) -> None:
    record(db, "projection", event.aggregate_id, event.data.number)


@app.post("/command")
async def post_stamp(customer: str, number: int, key: RequestKey) -> int:
    return (await store.execute(cards[customer], stamp, number, key=key)).state.stamps


install(landed, app, worker=False, auth=lambda request: Operator("ann"))
