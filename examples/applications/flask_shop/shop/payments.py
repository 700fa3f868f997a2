"""Background work. A worker runs each function in an application context."""

from landed.providers import Stripe
from shop.extensions import db, landed
from shop.models import Order

stripe = landed.webhooks(Stripe())


# This shop accepts only cards. For delayed payment methods, see docs/guides/webhooks.md.
@stripe.on("checkout.session.completed", atomic=True)
def paid(event):
    order = db.session.get_one(
        Order, int(event.object["client_reference_id"]), with_for_update=True
    )
    if order.state == "new":
        order.state = "paid"
    elif order.state == "expired":
        refund.later(db.session, order.id, payment=event.object["payment_intent"])


@landed.job(key="{order}", atomic=True)
def expire(order: int):
    found = db.session.get_one(Order, order, with_for_update=True)
    if found.state == "new":
        found.state = "expired"


@landed.effect(Stripe.api(), key="{order}")
def refund(api, order: int, payment: str):
    return api.post("/v1/refunds", data={"payment_intent": payment})


@refund.done(atomic=True, handles_given_up=True)
def refunded(result):
    order = db.session.get_one(Order, int(result.key))
    order.state = {True: "refunded", False: "refund failed", None: "unknown"}[result.succeeded]
