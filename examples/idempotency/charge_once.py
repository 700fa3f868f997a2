"""Place an order and charge a card once.    landed dev charge_once:app

Send this twice. ``landed dev`` fakes Stripe, so you need no account.

    curl -X POST 'localhost:8000/orders?card=pm_card_visa' -H 'Idempotency-Key: 8e03978e-40d5-43e8-bc93-6894a57f9324'
    curl localhost:8000/orders
"""

from typing import Annotated

from fastapi import FastAPI
from sqlalchemy import create_engine
from sqlalchemy.event import listen
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, sessionmaker

from landed import Key, Landed, Result
from landed.fastapi import install
from landed.providers import Stripe


class Base(DeclarativeBase): ...


class Order(Base):
    __tablename__ = "orders"
    __table_args__ = {"sqlite_autoincrement": True}  # the id identifies the charge
    id: Mapped[int] = mapped_column(primary_key=True)
    state: Mapped[str] = mapped_column(default="new")


engine = create_engine("sqlite:///shop.sqlite")
listen(engine, "connect", lambda conn, _: conn.execute("PRAGMA journal_mode=WAL"))
Base.metadata.create_all(engine)
sessions = sessionmaker(engine)

app = FastAPI()
landed = Landed("shop", sessions, caller="anonymous")  # or a dependency that identifies the user
install(landed, app)  # also runs a worker in this process


@app.post("/orders", status_code=201)
def place_order(card: str, key: Annotated[Key, landed.idempotency_key()]):
    with sessions() as db:  # a retry with the same key gets the first order's id
        return {"id": landed.run_sync(create_order, key, db, card)}


def create_order(db: Session, card: str) -> int:
    db.add(order := Order())
    db.flush()
    charge.later(db, order.id, card)  # commits together with the order
    return order.id


@landed.effect(Stripe.api(), key="{order}")  # a worker calls it after the commit
def charge(api, order: int, card: str):
    payment = {
        "amount": 4900,
        "currency": "usd",
        "payment_method": card,
        "confirm": "true",
        "allowed_payment_method_types[]": "card",
        "error_on_requires_action": "true",  # no 3-D Secure step
    }
    version = {"Stripe-Version": "2026-09-30.endive"}
    return api.post("/v1/payment_intents", data=payment, headers=version)


@charge.done
def record_payment(result: Result, db: Session) -> None:
    order = db.get_one(Order, result.arguments["order"])
    order.state = "paid" if result.succeeded else "declined"


@app.get("/orders")
def list_orders():
    with sessions() as db:
        return [{"id": order.id, "state": order.state} for order in db.query(Order)]
