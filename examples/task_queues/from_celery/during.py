"""The shop after the first step: Landed runs the route's transaction, and Celery still runs the tasks."""

from typing import Annotated

from fastapi import FastAPI, Header
from sqlalchemy.orm import Session

from from_celery import before
from from_celery.common import Order, RequestKey, sessions
from landed import Key, Landed
from landed.fastapi import install

landed = Landed("shop", sessions, caller="anonymous")
install(landed, app := FastAPI())


def create_order(db: Session, item: str, old_key: str) -> dict:
    if stored := db.get(RequestKey, old_key):  # the previous release has handled it
        return stored.response
    db.add(order := Order(item=item))
    db.flush()
    db.add(RequestKey(key=old_key, response={"id": order.id}))
    ship.later(db, order.id)
    charge.later(db, order.id)
    return {"id": order.id}


@app.post("/orders")
def place(
    item: str,
    idempotency_key: Annotated[str, Header()],
    key: Annotated[Key, landed.idempotency_key()],
) -> dict:
    with sessions() as db:
        return landed.run_sync(create_order, key, db, item, idempotency_key)


@landed.job(atomic=False, name="forward_ship")
def ship(order: int) -> None:
    before.ship.delay(order)


@landed.job(atomic=False, name="forward_charge")
def charge(order: int) -> None:
    before.charge.delay(order)
