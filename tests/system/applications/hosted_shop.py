"""A Flask application for tests of servers. DATABASE_URL names its database."""

import asyncio
import os

from flask import Flask, request
from sqlalchemy import create_engine
from sqlalchemy.orm import sessionmaker

from landed import Landed, Operator
from landed.aggregates import Event, Store, Value
from landed.flask import init_app

engine = create_engine(os.environ["DATABASE_URL"])
sessions = sessionmaker(engine)
landed = Landed("shop", sessions, caller="anonymous")
store = Store(landed)
app = Flask("shop")
init_app(landed, app, auth=lambda: Operator("ann"))


class Card(Value):
    cents: int = 0


class Added(Event, name="added"):
    cents: int


def evolve(card: Card, event: Added) -> Card:
    return Card(card.cents + event.cents)


def add(card: Card, cents: int) -> list[Added]:
    return [Added(cents)]


cards = store.aggregate("card", Card(), evolve)


@store.on(cards, Added, atomic=False)
def added(event) -> None:
    pass


@landed.effect(key="{order}", on_unknown="incident")
def charge(api, order: int) -> int:
    return order


@app.get("/plain")
def plain():
    """Respond like a Django view, whose queries fail if an event loop seems to run."""
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return {}
    return {}, 500


@app.post("/wait/<int:order>")
def wait(order: int):
    with sessions.begin() as db:
        charge.later(db, order)
    return {"value": charge.wait_sync(order, timeout=60).value}


@app.post("/now/<int:order>")
def now(order: int):
    return {"value": charge.options(wait=60).now_sync(order).value}


@app.route("/cards/<name>", methods=["POST", "DELETE"])
def change_card(name: str):
    if request.method == "DELETE":
        store.erase_sync(cards[name])
        return {}
    return {
        "cents": store.execute_sync(cards[name], add, 5, key=landed.idempotency_key()).state.cents
    }
