"""Mails and webhooks to customers. A duplicate is harmless, so both are sent at least once."""

import base64
import json
import secrets
from datetime import UTC, datetime, timedelta
from uuid import uuid4

from sqlalchemy.ext.asyncio import AsyncSession
from standardwebhooks import Webhook

from landed import Api, ApiClient, Rejected, Result
from landed.effects import Contract, StatusMap
from subscriptions import settings
from subscriptions.core import landed
from subscriptions.database import Account, sessions

GONE = 410
OTHER_ERRORS = tuple(status for status in range(300, 600) if status != GONE)

mail = Api("mail", settings.MAIL_URL, headers=settings.MAIL_HEADERS)
customers = Api(
    "customers",
    public_only=not settings.ALLOW_PRIVATE_WEBHOOK_URLS,
    max_response_bytes=65_536,
    contract=Contract(statuses=StatusMap(not_executed=OTHER_ERRORS)),
)


@landed.effect(mail, key="{template}/{about}", on_unknown="retry")
async def send_mail(api: ApiClient, template: str, about: str, to: str):
    return await api.post("/messages", json={"template": template, "about": about, "to": to})


def generate_webhook_secret() -> str:
    return "whsec_" + base64.b64encode(secrets.token_bytes(32)).decode()


async def notify(db: AsyncSession, account: Account, type: str, data: dict) -> None:
    """Enqueue a webhook in the transaction that makes the change."""
    if account.webhook_url is None:
        return
    event = f"evt_{uuid4().hex}"
    body = json.dumps({"type": type, "account": account.id, "data": data})
    await send_webhook.options(deadline=timedelta(hours=12)).later(db, event, account.id, body)


# With a deadline and a `done` function, a failing endpoint pages nobody.
@landed.effect(customers, key="{event}", on_unknown="retry", fail_on=GONE, timeout=15)
async def send_webhook(api: ApiClient, event: str, account: int, body: str) -> None:
    async with sessions() as db:
        recipient = await db.get_one(Account, account)
    if recipient.webhook_url is None:
        raise Rejected("endpoint_removed")
    now = datetime.now(UTC)
    headers = {
        "content-type": "application/json",
        "webhook-id": event,
        "webhook-timestamp": str(int(now.timestamp())),
        "webhook-signature": Webhook(recipient.webhook_secret).sign(event, now, body),
    }
    await api.post(recipient.webhook_url, content=body, headers=headers)


@send_webhook.done(handles_given_up=True)
async def webhook_ended(result: Result, db: AsyncSession) -> None:
    if result.state == "rejected":
        account = await db.get_one(Account, result.arguments["account"])
        account.webhook_url = None
