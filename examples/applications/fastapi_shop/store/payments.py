from sqlalchemy.orm import Session

from landed import ReceivedEvent, Result
from landed.providers import Stripe
from store.core import landed
from store.database import Order

stripe = landed.webhooks(Stripe())


@stripe.on("checkout.session.completed")
def paid(event: ReceivedEvent, db: Session) -> None:
    order = db.get_one(Order, int(event.object["client_reference_id"]))
    order.state = "paid"
    capture.later(db, order.id, payment=event.object["payment_intent"])


@landed.effect(Stripe.api(), key="{order}")
def capture(api, order: int, payment: str):
    return api.stripe.v1.payment_intents.capture(payment)


@capture.done(handles_given_up=True)
def captured(result: Result, db: Session) -> None:
    order = db.get_one(Order, int(result.key))
    order.state = {True: "captured", False: "rejected", None: "unknown"}[result.succeeded]
