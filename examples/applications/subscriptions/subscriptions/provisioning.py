"""Create a paying customer's workspace, which takes 15 seconds, or refund them if it is refused."""

from datetime import timedelta

from sqlalchemy.ext.asyncio import AsyncSession

from landed import Api, ApiClient, Found, NotFound, Result
from subscriptions import settings
from subscriptions.core import landed, stripe_api
from subscriptions.database import Account
from subscriptions.notifications import notify, send_mail

hosting = Api("hosting", settings.HOSTING_URL, headers=settings.HOSTING_HEADERS)


# A 422 means that the region is full. A 404 or a 400 would be our bug, and must refund nobody.
@landed.effect(hosting, key="{account}", fail_on=422)
async def provision(api: ApiClient, account: int, region: str):
    return await api.post("/workspaces", json={"account": account, "region": region})


# The provider has no idempotency keys, so Landed asks before it sends again. `final_after` is the
# provider's promise that a workspace is listed within that time, or never.
@provision.lookup(final_after=timedelta(seconds=20))
async def find_workspace(api: ApiClient, account: int, region: str):
    response = await api.get("/workspaces", params={"account": account})
    workspaces = response.raise_for_status().json()  # it lists no failed attempts
    return Found(workspaces[0]) if workspaces else NotFound()


@provision.done(handles_given_up=True)
async def provisioned(result: Result, db: AsyncSession) -> None:
    account = await db.get_one(Account, result.arguments["account"])
    if result.succeeded is None:  # an operator gave up, and the workspace may exist
        account.state = "needs_review"
    elif result.succeeded:
        account.state = "ready"
        await send_mail.later(db, "welcome", about=str(account.id), to=account.email)
        await notify(db, account, "workspace.ready", {"region": account.region})
    else:
        account.state = "refused"
        assert account.first_payment is not None  # provisioning starts after the first payment
        assert account.stripe_subscription is not None
        await refund.later(db, account.id, account.first_payment)
        await unsubscribe.later(db, account.id, account.stripe_subscription)
        await send_mail.later(db, "refused", about=str(account.id), to=account.email)


# The two compensations have no `done` function, so any rejection opens an incident.
@landed.effect(stripe_api, key="{account}")
async def refund(api: ApiClient, account: int, payment: str):
    return await api.stripe.v1.refunds.create_async({"payment_intent": payment})


@landed.effect(stripe_api, key="{account}")
async def unsubscribe(api: ApiClient, account: int, subscription: str):
    # An update is a POST. Cancelling at once is a DELETE, for which Stripe ignores idempotency keys.
    return await api.stripe.v1.subscriptions.update_async(
        subscription, {"cancel_at_period_end": True}
    )
