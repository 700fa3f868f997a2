"""The shop without Landed."""

from typing import Annotated

import httpx
from fastapi import FastAPI, Header

from from_celery.common import BANK_URL, Order, RequestKey, Shipment, celery, sessions

app = FastAPI()


@app.post("/orders")
def place(item: str, idempotency_key: Annotated[str, Header()]) -> dict:
    with sessions.begin() as db:
        if stored := db.get(RequestKey, idempotency_key):
            return stored.response
        db.add(order := Order(item=item))
        db.flush()
        db.add(RequestKey(key=idempotency_key, response=(response := {"id": order.id})))
    ship.delay(response["id"])
    charge.delay(response["id"])
    return response


@celery.task(acks_late=True)
def ship(order: int) -> None:
    with sessions.begin() as db:
        db.add(Shipment(order=order))


@celery.task(acks_late=True, autoretry_for=(httpx.TransportError,), retry_backoff=True)
def charge(order: int) -> None:
    httpx.post(f"{BANK_URL}/charges", json={"order": order}).raise_for_status()
    with sessions.begin() as db:
        db.get_one(Order, order).paid = True
