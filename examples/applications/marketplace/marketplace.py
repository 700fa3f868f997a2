"""A marketplace with flows for 3-D Secure and nightly payouts. docs/guides/flow-waits.md explains it.

landed dev marketplace:app
"""

import os
from collections import Counter
from contextlib import suppress
from datetime import timedelta
from typing import Annotated

from fastapi import Depends, FastAPI, Header, HTTPException
from sqlalchemy import ForeignKey, create_engine, select
from sqlalchemy.event import listen
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, sessionmaker

from landed import Api, Cancelled, Flow, Found, Key, Landed, NotFound, ReceivedEvent, Rejected
from landed.fastapi import install
from landed.providers import Stripe

PRICE_CENTS = 4900
TIME_TO_PAY = timedelta(minutes=15)
SELLERS_PER_BATCH = 1000


class Base(DeclarativeBase): ...


class Seller(Base):
    __tablename__ = "sellers"
    id: Mapped[int] = mapped_column(primary_key=True)
    cents: Mapped[int] = mapped_column(default=0)  # not paid out yet


class Order(Base):
    __tablename__ = "orders"
    __table_args__ = {"sqlite_autoincrement": True}
    id: Mapped[int] = mapped_column(primary_key=True)
    buyer: Mapped[str]
    seller_id: Mapped[int] = mapped_column(ForeignKey("sellers.id"))
    state: Mapped[str] = mapped_column(default="paying")
    payment: Mapped[str | None]
    client_secret: Mapped[str | None]  # with which the buyer's browser shows 3-D Secure


class PayoutRun(Base):
    __tablename__ = "payout_runs"
    __table_args__ = {"sqlite_autoincrement": True}
    id: Mapped[int] = mapped_column(primary_key=True)


class Payout(Base):
    __tablename__ = "payouts"
    __table_args__ = {"sqlite_autoincrement": True}
    id: Mapped[int] = mapped_column(primary_key=True)
    run_id: Mapped[int] = mapped_column(ForeignKey("payout_runs.id"))
    seller_id: Mapped[int] = mapped_column(ForeignKey("sellers.id"))
    cents: Mapped[int]


engine = create_engine(os.environ.get("DATABASE_URL", "sqlite:///marketplace.sqlite"))
if engine.name == "sqlite":
    listen(engine, "connect", lambda conn, _: conn.execute("PRAGMA journal_mode=WAL"))
Base.metadata.create_all(engine)  # or your migrations
sessions = sessionmaker(engine)


def current_user(x_user: Annotated[str, Header()]) -> str:  # your own authentication
    return x_user


landed = Landed("marketplace", sessions, caller=current_user)
stripe = landed.webhooks(
    Stripe(subject="order/{metadata.order}"), ignore=["charge.*", "payment_intent.*", "refund.*"]
)
stripe_api = Stripe.api()
carrier = Api(
    "carrier", "https://carrier.example", idempotency_ttl=timedelta(days=1), checks_key_first=True
)
bank = Api("bank", "https://bank.example", idempotency_ttl=timedelta(days=1), checks_key_first=True)
chat = Api("chat", "https://chat.example")


# An order


def create_order(db: Session, buyer: str, seller: int, card: str) -> int:
    if db.get(Seller, seller) is None:
        raise Rejected("no_such_seller", status=404)
    db.add(order := Order(buyer=buyer, seller_id=seller))
    db.flush()
    sell.later(db, order.id, PRICE_CENTS, card)
    return order.id


@landed.flow(key="{order}")
def sell(flow: Flow, order: int, cents: int, card: str) -> None:
    payment = collect(flow, order, cents, card)
    flow.run(set_state, order, "paid")
    try:
        flow.call(buy_label, order)
    except Rejected:
        flow.call(pay_back, order, payment)
        raise
    flow.run(credit_seller, order, cents)
    flow.call(notify_seller, order)


def collect(flow: Flow, order: int, cents: int, card: str) -> str:
    try:
        intent = flow.call(charge, order, cents, card)
    except Rejected:
        flow.run(set_state, order, "declined")
        raise
    flow.run(record_intent, order, intent)
    try:
        payment = flow.wait_for(paid, timeout=TIME_TO_PAY)
    except Cancelled:
        close_order(flow, order, intent["id"], "cancelled")
        raise
    if payment is None:
        close_order(flow, order, intent["id"], "expired")
        raise Rejected("expired")
    return payment


def close_order(flow: Flow, order: int, payment: str, state: str) -> None:
    flow.run(set_state, order, state)
    with suppress(Rejected):  # the buyer has paid after all, so `refund_late` follows
        flow.call(close_payment, order, payment)


def refund_late(db: Session, payment: str, order: int, cents: int, card: str) -> None:
    pay_back.later(db, order, payment)


paid = sell.signal("paid", str, late=refund_late)


@stripe.on("payment_intent.succeeded", when=lambda event: "order" in event.object["metadata"])
def payment_succeeded(event: ReceivedEvent, db: Session) -> None:
    paid.send(db, event.object["metadata"]["order"], event.object["id"])


def record_intent(db: Session, order: int, intent: dict) -> None:
    row = db.get_one(Order, order)
    row.payment = intent["id"]
    if intent["status"] == "succeeded":  # the card needed no authentication
        paid.send(db, order, intent["id"])
    else:
        row.state, row.client_secret = "authenticating", intent["client_secret"]


@landed.flow(key="{order}")
def pay_back(flow: Flow, order: int, payment: str) -> None:
    flow.run(set_state, order, "refunding")
    flow.call(refund, order, payment)
    flow.run(set_state, order, "refunded")


def set_state(db: Session, order: int, state: str) -> None:
    db.get_one(Order, order).state = state


def credit_seller(db: Session, order: int, cents: int) -> None:
    row = db.get_one(Order, order)
    row.state = "shipped"
    db.get_one(Seller, row.seller_id).cents = Seller.cents + cents


def is_invalid_card(error: BaseException) -> bool:
    return getattr(error, "param", None) == "payment_method"


@landed.effect(stripe_api, key="{order}", fail_on=is_invalid_card)
def charge(api, order: int, cents: int, card: str):
    intent = api.stripe.v1.payment_intents.create(
        {
            "amount": cents,
            "currency": "eur",
            "payment_method": card,
            "allowed_payment_method_types": ["card"],
            "confirm": True,
            "metadata": {"order": str(order)},
        }
    )
    return Found(intent)  # the flow handles an unfinished payment


def has_ended(error: BaseException) -> bool:
    return getattr(error, "code", None) == "payment_intent_unexpected_state"


@landed.effect(stripe_api, key="{order}", fail_on=has_ended)
def close_payment(api, order: int, payment: str):
    return api.stripe.v1.payment_intents.cancel(payment)


@close_payment.lookup
def find_closed(api, order: int, payment: str):
    status = api.stripe.v1.payment_intents.retrieve(payment).status
    return Found() if status in ("canceled", "succeeded") else NotFound()


@landed.effect(stripe_api, key="{order}")
def refund(api, order: int, payment: str):
    return api.stripe.v1.refunds.create({"payment_intent": payment})


@landed.effect(carrier, key="{order}")
def buy_label(api, order: int):
    response = api.post("/labels", json={"order": order})
    if response.status_code == 422 and response.json()["code"] == "undeliverable":
        raise Rejected("undeliverable")
    return response


@landed.effect(chat, key="{order}", on_unknown="retry")
def notify_seller(api, order: int):
    return api.post("/sales", json={"order": order})


# Nightly payouts


@landed.job(cron="0 2 * * *")
def start_payouts(db: Session) -> None:
    db.add(run := PayoutRun())
    db.flush()
    pay_sellers.later(db, run.id)


@landed.flow(key="{run}")
def pay_sellers(flow: Flow, run: int) -> None:
    outcomes: Counter[bool | None] = Counter()
    last_seller = 0
    while batch := flow.run(add_payouts, run, last_seller):
        results = flow.call_all(pay_out, batch, handles_given_up=True)
        outcomes.update(result.succeeded for result in results)
        if failed := [one.arguments["payout"] for one in results if one.succeeded is False]:
            flow.run(credit_again, failed)
        last_seller = batch[-1]["seller"]
    summary = f"{outcomes[True]} paid, {outcomes[False]} failed, {outcomes[None]} unknown"
    flow.call(send_summary, run, summary)


def add_payouts(db: Session, run: int, last_seller: int) -> list[dict[str, int]]:
    owed = select(Seller).where(Seller.id > last_seller, Seller.cents > 0).order_by(Seller.id)
    payouts = []
    for seller in db.scalars(owed.limit(SELLERS_PER_BATCH).with_for_update(key_share=True)):
        payouts.append(Payout(run_id=run, seller_id=seller.id, cents=seller.cents))
        seller.cents = 0
    db.add_all(payouts)
    db.flush()
    return [{"payout": one.id, "seller": one.seller_id, "cents": one.cents} for one in payouts]


def credit_again(db: Session, payouts: list[int]) -> None:
    for id in payouts:
        payout = db.get_one(Payout, id)
        db.get_one(Seller, payout.seller_id).cents = Seller.cents + payout.cents


@landed.effect(bank, key="{payout}", fail_on=410)  # this bank's status for a closed account
def pay_out(api, payout: int, seller: int, cents: int):
    return api.post("/payouts", json={"reference": payout, "seller": seller, "cents": cents})


@landed.effect(chat, key="{run}", on_unknown="retry")
def send_summary(api, run: int, text: str):
    return api.post("/summaries", json={"run": run, "text": text})


# Routes

app = FastAPI()
install(landed, app)
User = Annotated[str, Depends(current_user)]
IdempotencyKey = Annotated[Key, landed.idempotency_key()]


def create_seller(db: Session) -> int:
    db.add(seller := Seller())
    db.flush()
    return seller.id


@app.post("/sellers", status_code=201)
def register_seller(key: IdempotencyKey) -> dict:
    with sessions() as db:
        return {"id": landed.run_sync(create_seller, key, db)}


@app.post("/orders", status_code=202)
def place_order(seller: int, card: str, user: User, key: IdempotencyKey) -> dict:
    with sessions() as db:
        return {"id": landed.run_sync(create_order, key, db, user, seller, card)}


def find_order(db: Session, order_id: int, user: str) -> Order:
    order = db.get(Order, order_id)
    if order is None or order.buyer != user:
        raise HTTPException(404)
    return order


@app.post("/orders/{order_id}/cancel", status_code=202)
def cancel_order(order_id: int, user: User) -> None:
    with sessions.begin() as db:
        sell.cancel(db, find_order(db, order_id, user).id)


@app.get("/orders/{order_id}")
def show_order(order_id: int, user: User) -> dict:
    with sessions() as db:
        order = find_order(db, order_id, user)
        secret = order.client_secret if order.state == "authenticating" else None
        return {"state": order.state, "client_secret": secret}
