"""Follow a subscription's status, and remind a customer of an invoice until it is paid.

Stripe delivers events late and out of order. So an event only says what to look at, and these
functions fetch its current state.
"""

from datetime import UTC, datetime, timedelta

from sqlalchemy import select
from sqlalchemy.ext.asyncio import AsyncSession

from landed import ReceivedEvent
from landed.providers import Stripe
from subscriptions.core import landed, stripe_client
from subscriptions.database import Account
from subscriptions.notifications import notify, send_mail

stripe_events = landed.webhooks(Stripe())


@stripe_events.on(
    "customer.subscription.created",
    "customer.subscription.updated",
    "customer.subscription.deleted",
)
async def subscription_changed(event: ReceivedEvent, db: AsyncSession) -> None:
    # Lock before fetching, so that an older response cannot overwrite a newer one.
    query = select(Account).filter_by(stripe_customer=event.object["customer"]).with_for_update()
    account = (await db.scalars(query)).one()
    subscription = await stripe_client.v1.subscriptions.retrieve_async(event.object["id"])
    if account.billing_status != subscription.status:
        account.billing_status = subscription.status
        await notify(db, account, "billing.changed", {"status": subscription.status})


@stripe_events.on("invoice.payment_failed")
async def payment_failed(event: ReceivedEvent, db: AsyncSession) -> None:
    """Send one mail now, and another a day before Stripe tries the card again."""
    invoice = event.object["id"]
    attempt = event.object["attempt_count"]
    await remind.later(db, invoice, attempt, "payment_failed")
    if next_attempt := event.object["next_payment_attempt"]:
        day_before = datetime.fromtimestamp(next_attempt, UTC) - timedelta(days=1)
        await remind.options(after=day_before).later(db, invoice, attempt, "payment_reminder")


@landed.job
async def remind(db: AsyncSession, invoice: str, attempt: int, template: str) -> None:
    # Cancelling this job on invoice.paid would not be enough, because that event can be late.
    current = await stripe_client.v1.invoices.retrieve_async(invoice)
    if current.status == "open" and current.customer_email:
        await send_mail.later(db, template, about=f"{invoice}-{attempt}", to=current.customer_email)
