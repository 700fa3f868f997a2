"""Charge a card, and tell the customer whether it worked. See docs/guides/payments.md."""

from flask import Blueprint, request
from flask_login import current_user, login_required
from sqlalchemy.orm import Session

from landed import Rejected
from landed.providers import Stripe
from shop.extensions import db, landed
from shop.models import Order, Payment

PRICE_CENTS = 500

charges = Blueprint("charges", __name__)


@landed.effect(Stripe.api(), key="{payment}")
def charge(api, payment: int, cents: int, card: str):
    intent = {"amount": cents, "currency": "usd", "payment_method": card, "confirm": "true"}
    only_cards = {"allowed_payment_method_types[]": "card", "error_on_requires_action": "true"}
    version = {"Stripe-Version": "2026-09-30.endive"}  # the parameters depend on it
    response = api.post("/v1/payment_intents", data=intent | only_cards, headers=version)
    if response.status_code == 400 and response.json()["error"].get("param") == "payment_method":
        raise Rejected("invalid_card")  # the client's mistake, which needs no operator
    return response


@charge.done(atomic=True, handles_given_up=True)
def charged(result):
    order = db.session.get_one(Order, db.session.get_one(Payment, int(result.key)).order_id)
    order.state = {True: "paid", False: "new", None: "unknown"}[result.succeeded]


def open_payment(session: Session, user: int, order: int, card: str) -> int:
    found = session.get(Order, order, with_for_update=True, populate_existing=True)
    if found is None or found.user_id != user:
        raise Rejected("no_such_order", status=404)
    if found.state != "new":
        raise Rejected("not_payable", status=409)
    found.state = "paying"
    session.add(payment := Payment(order_id=order))
    session.flush()
    charge.later(session, payment.id, PRICE_CENTS, card)
    return payment.id


@charges.post("/api/orders/<int:order>/payments")
@login_required
def pay(order):
    key, card = landed.idempotency_key(), request.json["card"]
    payment = landed.run_sync(open_payment, key, db.session, current_user.id, order, card)
    result = charge.wait_sync(payment)
    if not result.succeeded:
        raise Rejected("card_declined", status=402)
    return {"payment": payment}, 201
