"""A sign-up in two calls to Stripe: create a customer, and then subscribe it.

An effect makes one write. Its `done` function stores the result and enqueues the next effect in one
transaction, so a sign-up continues from wherever it was interrupted.
"""

import secrets
from typing import Annotated

from fastapi import APIRouter
from pydantic import BaseModel, Field, HttpUrl
from sqlalchemy.ext.asyncio import AsyncSession

from landed import ApiClient, Key, Result
from subscriptions import settings
from subscriptions.auth import CurrentAccount, hash_token
from subscriptions.core import landed, stripe_api
from subscriptions.database import Account, Database
from subscriptions.notifications import generate_webhook_secret
from subscriptions.provisioning import provision

router = APIRouter()


class SignUp(BaseModel):
    email: str = Field(pattern=r"^[^@\s]+@[^@\s]+$")
    region: str
    payment_method: str
    webhook_url: HttpUrl | None = None


class Credentials(BaseModel):
    id: int
    token: str
    webhook_secret: str


@router.post("/accounts", status_code=202)
async def sign_up(
    form: SignUp,
    db: Database,
    key: Annotated[Key, landed.idempotency_key(caller="anonymous")],
) -> Credentials:
    return await landed.run(create_account, key, db, form)


@router.get("/account")
async def show_account(account: CurrentAccount) -> dict:
    return {"state": account.state, "billing_status": account.billing_status}


async def create_account(db: AsyncSession, form: SignUp) -> Credentials:
    token = secrets.token_urlsafe()
    account = Account(
        email=form.email,
        region=form.region,
        token_hash=hash_token(token),
        webhook_url=str(form.webhook_url) if form.webhook_url else None,
        webhook_secret=generate_webhook_secret(),
    )
    db.add(account)
    await db.flush()
    await create_customer.later(db, account.id, form.email, form.payment_method)
    return Credentials(id=account.id, token=token, webhook_secret=account.webhook_secret)


def is_invalid_input(error: BaseException) -> bool:
    """Recognize a visitor's mistake. Any other invalid request is our bug, and opens an incident."""
    return getattr(error, "param", None) in ("email", "payment_method")


@landed.effect(stripe_api, key="{account}", fail_on=is_invalid_input)
async def create_customer(api: ApiClient, account: int, email: str, payment_method: str):
    return await api.stripe.v1.customers.create_async(
        {
            "email": email,
            "payment_method": payment_method,
            "invoice_settings": {"default_payment_method": payment_method},
        }
    )


@create_customer.done(handles_given_up=True)
async def customer_created(result: Result, db: AsyncSession) -> None:
    account = await db.get_one(Account, result.arguments["account"])
    if result.succeeded and result.value:  # an operator's decision may have no value
        account.stripe_customer = customer = result.value["id"]
        await subscribe.later(db, account.id, customer, settings.STRIPE_PRICE)
    else:
        account.state = "declined"  # nothing was charged, even if the outcome is unknown


@landed.effect(stripe_api, key="{account}")
async def subscribe(api: ApiClient, account: int, customer: str, price: str):
    return await api.stripe.v1.subscriptions.create_async(
        {
            "customer": customer,
            "items": [{"price": price}],
            "payment_behavior": "error_if_incomplete",  # a declined card is a 402
            "expand": ["latest_invoice.payments"],
        }
    )


@subscribe.done(handles_given_up=True)
async def subscribed(result: Result, db: AsyncSession) -> None:
    account = await db.get_one(Account, result.arguments["account"])
    # An operator gave up, or confirmed it without a value. The customer may have paid.
    if result.succeeded is None or (result.succeeded and not result.value):
        account.state = "needs_review"
    elif result.succeeded:
        payments = result.value["latest_invoice"]["payments"]["data"]
        account.first_payment = payments[0]["payment"]["payment_intent"]
        account.stripe_subscription = result.value["id"]
        account.state = "provisioning"
        await provision.later(db, account.id, account.region)
    else:
        account.state = "declined"
