"""The shop without Celery and without its key table."""

from typing import Annotated

from fastapi import FastAPI
from sqlalchemy.orm import Session

from from_celery.common import BANK_URL, Order, Shipment, sessions
from landed import Api, Key, Landed, Result
from landed.fastapi import install

landed = Landed("shop", sessions, caller="anonymous")
install(landed, app := FastAPI())


def create_order(db: Session, item: str) -> dict:
    db.add(order := Order(item=item))
    db.flush()
    ship.later(db, order.id)
    charge.later(db, order.id)
    return {"id": order.id}


@app.post("/orders")
def place(item: str, key: Annotated[Key, landed.idempotency_key()]) -> dict:
    with sessions() as db:
        return landed.run_sync(create_order, key, db, item)


@landed.job
def ship(db: Session, order: int) -> None:
    db.add(Shipment(order=order))


@landed.effect(Api("bank", BANK_URL), key="{order}")
def charge(api, order: int):
    return api.post("/charges", json={"order": order})


@charge.done
def charged(result: Result, db: Session) -> None:
    if result.succeeded:
        db.get_one(Order, int(result.key)).paid = True
