"""Charge a card, and tell the customer whether it worked. See docs/guides/payments.md."""

from typing import Annotated

from fastapi import APIRouter, Depends
from pydantic import BaseModel
from sqlalchemy.orm import Session

from landed import Key, Rejected, Result
from landed.providers import Stripe
from store.auth import current_user
from store.core import landed
from store.database import Order, Payment, User, get_db

PRICE_CENTS = 500

router = APIRouter()


class Card(BaseModel):
    token: str


def is_invalid_card(error: BaseException) -> bool:
    return getattr(error, "param", None) == "payment_method"


@landed.effect(Stripe.api(), key="{payment}", fail_on=is_invalid_card)
def charge(api, payment: int, cents: int, card: str):
    return api.stripe.v1.payment_intents.create(
        {
            "amount": cents,
            "currency": "usd",
            "payment_method": card,
            "allowed_payment_method_types": ["card"],
            "confirm": True,
            "error_on_requires_action": True,
            "metadata": {"landed_key": api.key},
        }
    )


@charge.done(handles_given_up=True)
def charged(result: Result, db: Session) -> None:
    order = db.get_one(Order, db.get_one(Payment, int(result.key)).order_id)
    order.state = {True: "captured", False: "new", None: "unknown"}[result.succeeded]


def open_payment(db: Session, user_id: int, order_id: int, card: Card) -> int:
    order = db.get(Order, order_id, with_for_update=True, populate_existing=True)
    if order is None or order.user_id != user_id:
        raise Rejected("no_such_order", status=404)
    if order.state != "new":
        raise Rejected("not_payable", status=409)
    order.state = "paying"
    db.add(payment := Payment(order_id=order.id))
    db.flush()
    charge.later(db, payment.id, PRICE_CENTS, card.token)
    return payment.id


@router.post("/orders/{order_id}/payments", status_code=201)
def pay(
    order_id: int,
    card: Card,
    key: Annotated[Key, landed.idempotency_key()],
    user: Annotated[User, Depends(current_user)],
    db: Annotated[Session, Depends(get_db)],
):
    payment = landed.run_sync(open_payment, key, db, user.id, order_id, card)
    result = charge.wait_sync(payment)
    if not result.succeeded:
        raise Rejected("card_declined", status=402)
    return {"payment": payment}
