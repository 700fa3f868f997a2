"""A purchase that charges a card inside the request, and that clients retry.

Many existing routes look like this one. It depends on the client's retry to finish after a crash.
For a new route, prefer `landed.run` with an effect, as in signup.py, which finishes by itself.
"""

from typing import Annotated

from fastapi import APIRouter, Header, HTTPException
from pydantic import BaseModel, Field
from sqlalchemy import func, select
from stripe import CardError

from subscriptions.auth import CurrentAccount
from subscriptions.core import landed, stripe_client
from subscriptions.database import Database, Purchase
from subscriptions.notifications import notify

CENTS_PER_CREDIT = 10

router = APIRouter()


class Order(BaseModel):
    credits: int = Field(ge=10, le=10_000)
    payment_method: str


# Both writes are safe to repeat. Stripe deduplicates the charge for 24 hours, and the payment's id
# is the primary key of the purchase.
@router.post("/credits", status_code=201)
@landed.once(on_unknown="retry")
async def buy_credits(
    order: Order,
    account: CurrentAccount,
    db: Database,
    idempotency_key: Annotated[str, Header(max_length=200)],
) -> dict:
    if account.state != "ready" or account.stripe_customer is None:
        raise HTTPException(403, "The account has no workspace.")
    try:
        payment = await stripe_client.v1.payment_intents.create_async(
            {
                "amount": order.credits * CENTS_PER_CREDIT,
                "currency": "usd",
                "customer": account.stripe_customer,
                "payment_method": order.payment_method,
                "allowed_payment_method_types": ["card"],
                "confirm": True,
                "error_on_requires_action": True,
            },
            {"idempotency_key": f"credits/{account.id}/{idempotency_key}"},
        )
    except CardError as error:
        raise HTTPException(402, "The card was declined.") from error
    if await db.get(Purchase, payment.id) is None:
        db.add(Purchase(payment=payment.id, account_id=account.id, credits=order.credits))
        await notify(db, account, "credits.purchased", {"credits": order.credits})
        await db.commit()
    return {"payment": payment.id}


@router.get("/credits")
async def show_credits(account: CurrentAccount, db: Database) -> dict:
    total = await db.scalar(select(func.sum(Purchase.credits)).filter_by(account_id=account.id))
    return {"credits": total or 0}
