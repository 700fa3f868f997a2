"""The shop that docs/tutorial.md builds.    landed dev shop:app"""

import os
from datetime import timedelta

from fastapi import FastAPI
from pydantic import BaseModel
from sqlalchemy import create_engine
from sqlalchemy.event import listen
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, sessionmaker

from landed import Api, Key, Landed, ReceivedEvent, Result
from landed.fastapi import install
from landed.providers import Stripe


class Base(DeclarativeBase): ...


class Order(Base):
    __tablename__ = "orders"
    __table_args__ = {"sqlite_autoincrement": True}  # an id is a key, so SQLite must not reuse it
    id: Mapped[int] = mapped_column(primary_key=True)
    item: Mapped[str]
    state: Mapped[str] = mapped_column(default="new")


engine = create_engine("sqlite:///shop.sqlite")
listen(engine, "connect", lambda conn, _: conn.execute("PRAGMA journal_mode=WAL"))
Base.metadata.create_all(engine)
sessions = sessionmaker(engine)

app = FastAPI()
landed = Landed("shop", sessions, caller="anonymous")
install(landed, app)


class PlacedOrder(BaseModel):
    id: int


def create_order(db: Session, item: str) -> PlacedOrder:
    db.add(order := Order(item=item))
    db.flush()
    return PlacedOrder(id=order.id)


@app.post("/orders", status_code=201)
def place(item: str, key: Key = landed.idempotency_key()) -> PlacedOrder:
    with sessions() as db:
        return landed.run_sync(create_order, key, db, item)


@app.get("/orders")
def list_orders() -> dict:
    with sessions() as db:
        return {order.id: order.state for order in db.query(Order)}


stripe = landed.webhooks(Stripe())


@stripe.on("checkout.session.completed")
def paid(event: ReceivedEvent, db: Session) -> None:
    order = db.get_one(Order, int(event.object["client_reference_id"]))
    if order.state == "new":
        order.state = "paid"
    ship.later(db, order.id, item=order.item)
    print_label.later(db, order.id)


WAREHOUSE = os.environ.get("WAREHOUSE_URL", "http://127.0.0.1:8001")


@landed.effect(Api("warehouse", WAREHOUSE, idempotency_ttl=timedelta(days=1)), key="{order}")
def ship(api, order: int, item: str):
    return api.post("/shipments", json={"order": order, "item": item})


@ship.done(handles_given_up=True)
def shipped(result: Result, db: Session) -> None:
    order = db.get_one(Order, int(result.key))
    order.state = {True: "shipped", False: "rejected", None: "unknown"}[result.succeeded]


@landed.effect(Api("printer", WAREHOUSE), key="{order}")
def print_label(api, order: int):
    return api.post("/labels", json={"order": order})
