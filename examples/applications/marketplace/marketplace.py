"""A marketplace with 3-D Secure and nightly payouts. docs/guides/flows.md explains it.

landed dev marketplace:app
"""

import os
from datetime import timedelta
from typing import Annotated

from fastapi import Depends, FastAPI, Header, HTTPException
from sqlalchemy import ForeignKey, create_engine, select
from sqlalchemy.event import listen
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, sessionmaker

from landed import Api, Found, Key, Landed, NotFound, ReceivedEvent, Rejected, Result
from landed.fastapi import install
from landed.providers import Stripe

PRICE_CENTS = 4900
TIME_TO_PAY = timedelta(minutes=15)
SELLERS_PER_JOB = 100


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
    unfinished: Mapped[int]
    paid: Mapped[int] = mapped_column(default=0)
    failed: Mapped[int] = mapped_column(default=0)
    unknown: Mapped[int] = mapped_column(default=0)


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


# Wait for a webhook, with a timeout


def create_order(db: Session, buyer: str, seller: int, card: str) -> int:
    if db.get(Seller, seller) is None:
        raise Rejected("no_such_seller", status=404)
    db.add(order := Order(buyer=buyer, seller_id=seller))
    db.flush()
    charge.later(db, order.id, PRICE_CENTS, card)
    expire.options(after=TIME_TO_PAY).later(db, order.id)
    return order.id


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
    return Found(intent)  # `charged` and the webhook handle an unfinished payment


def lock_order(db: Session, order_id: int) -> Order:
    return db.get_one(Order, order_id, with_for_update=True, populate_existing=True)


@charge.done(handles_given_up=True)
def charged(result: Result, db: Session) -> None:
    order = lock_order(db, result.arguments["order"])
    if result.succeeded is False and order.state == "paying":
        order.state = "declined"
    if not result.succeeded or not result.value:
        return  # if it was paid after all, the webhook says so
    intent = result.value
    order.payment = intent["id"]
    if intent["status"] == "succeeded":
        record_payment(db, order, intent["id"])
    elif order.state == "paying":
        order.state = "authenticating"
        order.client_secret = intent["client_secret"]
    elif order.state == "expired":
        close_payment.later(db, order.id, intent["id"])


@stripe.on("payment_intent.succeeded", when=lambda event: "order" in event.object["metadata"])
def paid(event: ReceivedEvent, db: Session) -> None:
    order = lock_order(db, int(event.object["metadata"]["order"]))
    record_payment(db, order, event.object["id"])


@landed.job(key="{order_id}")
def expire(db: Session, order_id: int) -> None:
    order = lock_order(db, order_id)
    if order.state not in ("paying", "authenticating"):
        return
    order.state = "expired"
    if order.payment:
        close_payment.later(db, order.id, order.payment)


def record_payment(db: Session, order: Order, payment: str) -> None:
    order.payment = payment
    if order.state in ("paying", "authenticating"):
        order.state = "paid"
        buy_label.later(db, order.id)
    elif order.state in ("expired", "declined"):
        order.state = "refunding"
        refund.later(db, order.id, payment)


def has_ended(error: BaseException) -> bool:
    return getattr(error, "code", None) == "payment_intent_unexpected_state"


@landed.effect(stripe_api, key="{order}", fail_on=has_ended)
def close_payment(api, order: int, payment: str):
    return api.stripe.v1.payment_intents.cancel(payment)


@close_payment.lookup
def find_closed(api, order: int, payment: str):
    status = api.stripe.v1.payment_intents.retrieve(payment).status
    return Found() if status in ("canceled", "succeeded") else NotFound()


@close_payment.done(handles_given_up=True)
def payment_closed(result: Result, db: Session) -> None:
    """Accept a refusal. If the buyer has paid first, the webhook starts the refund."""


@landed.effect(stripe_api, key="{order}")
def refund(api, order: int, payment: str):
    return api.stripe.v1.refunds.create({"payment_intent": payment})


@refund.done(handles_given_up=True)
def refunded(result: Result, db: Session) -> None:
    order = lock_order(db, result.arguments["order"])
    order.state = "refunded" if result.succeeded else "review"


@landed.effect(carrier, key="{order}")
def buy_label(api, order: int):
    response = api.post("/labels", json={"order": order})
    if response.status_code == 422 and response.json()["code"] == "undeliverable":
        raise Rejected("undeliverable")
    return response


@buy_label.done(handles_given_up=True)
def label_bought(result: Result, db: Session) -> None:
    order = lock_order(db, result.arguments["order"])
    order.state = {True: "shipped", False: "refunding", None: "review"}[result.succeeded]
    if result.succeeded:
        db.get_one(Seller, order.seller_id).cents = Seller.cents + PRICE_CENTS
        notify_seller.later(db, order.id)
    elif result.succeeded is False and order.payment:
        refund.later(db, order.id, order.payment)


# Add a step: one release adds this function, and the next one calls it


@landed.effect(chat, key="{order}", on_unknown="retry")
def notify_seller(api, order: int):
    return api.post("/sales", json={"order": order})


# Act after the last of many


@landed.job(cron="0 2 * * *")
def start_payouts(db: Session) -> None:
    db.add(run := PayoutRun(unfinished=1))  # adding the payouts counts as one part
    db.flush()
    add_payouts.later(db, run.id, 0)


def lock_run(db: Session, run_id: int) -> PayoutRun:
    return db.get_one(PayoutRun, run_id, with_for_update=True, populate_existing=True)


@landed.job(key="{run_id}/{last_seller}")
def add_payouts(db: Session, run_id: int, last_seller: int) -> None:
    run = lock_run(db, run_id)
    page = select(Seller).where(Seller.id > last_seller).order_by(Seller.id).limit(SELLERS_PER_JOB)
    sellers = db.scalars(page.with_for_update(key_share=True)).all()
    payouts = []
    for seller in sellers:
        if seller.cents > 0:
            payouts.append(Payout(run_id=run.id, seller_id=seller.id, cents=seller.cents))
            seller.cents = 0
    run.unfinished += len(payouts)
    db.add_all(payouts)
    db.flush()
    for payout in payouts:
        pay_out.later(db, payout.id, payout.seller_id, payout.cents)
    if len(sellers) == SELLERS_PER_JOB:
        add_payouts.later(db, run.id, sellers[-1].id)
    else:
        finish_part(db, run)


@landed.effect(bank, key="{payout}", fail_on=410)  # this bank's status for a closed account
def pay_out(api, payout: int, seller: int, cents: int):
    return api.post("/payouts", json={"reference": payout, "seller": seller, "cents": cents})


@pay_out.done(handles_given_up=True)
def paid_out(result: Result, db: Session) -> None:
    payout = db.get_one(Payout, result.arguments["payout"])
    run = lock_run(db, payout.run_id)
    if result.succeeded:
        run.paid += 1
    elif result.succeeded is False:
        run.failed += 1
        db.get_one(Seller, payout.seller_id).cents = Seller.cents + payout.cents
    else:  # it may have been paid, so the next run must not pay it again
        run.unknown += 1
    finish_part(db, run)


def finish_part(db: Session, run: PayoutRun) -> None:
    run.unfinished -= 1
    if run.unfinished == 0:
        send_summary.later(
            db, run.id, f"{run.paid} paid, {run.failed} failed, {run.unknown} unknown"
        )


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


@app.get("/orders/{order_id}")
def show_order(order_id: int, user: User) -> dict:
    with sessions() as db:
        order = db.get(Order, order_id)
        if order is None or order.buyer != user:
            raise HTTPException(404)
        secret = order.client_secret if order.state == "authenticating" else None
        return {"state": order.state, "client_secret": secret}
