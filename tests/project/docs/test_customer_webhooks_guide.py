"""The guide about webhooks to customers."""

import base64
from collections import Counter
from datetime import timedelta

import httpx
import pytest
from sqlalchemy import text
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column
from standardwebhooks import Webhook

from tests.support.pages import Page

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]

LOST = "lost"


async def test_the_outgoing_webhooks_example_signs_requests_and_deactivates_an_endpoint_only_on_410(
    shop,
):
    class Own(DeclarativeBase):
        pass

    names = {"Base": Own, "Mapped": Mapped, "mapped_column": mapped_column}
    page = Page("docs/guides/customer-webhooks.md", **shop.names, **names)
    page.placeholders["hours=12"] = "minutes=10"
    await page.run("class Endpoint")
    await page.run("async def send_webhook")
    responses = {
        "healthy": [200],
        "flaky": [503, LOST, 404, 200],
        "gone": [410],
        "broken": [500],
        "moved": [301],
        "silent": [LOST],
    }
    secrets = {name: f"whsec_{base64.b64encode(name.encode() * 8).decode()}" for name in responses}
    received, ids = Counter(), set()

    def customer(request):
        name = request.url.host.partition(".")[0]
        event = Webhook(secrets[name]).verify(request.content, dict(request.headers))
        assert event == {"type": "order.paid", "data": {"order": 7}}
        received[name] += 1
        ids.add(request.headers["webhook-id"])
        status = responses[name].pop(0) if len(responses[name]) > 1 else responses[name][0]
        if status == LOST:
            raise httpx.ReadError("reset")
        return httpx.Response(status, headers={"location": "https://elsewhere.example"})

    async with shop.engine.begin() as conn:
        await conn.run_sync(Own.metadata.create_all)
    endpoints = [
        page["Endpoint"](customer=1, url=f"https://{name}.example/hook", secret=secret)
        for name, secret in secrets.items()
    ]
    other = page["Endpoint"](customer=2, url="https://other.example/hook", secret="")
    async with shop.harness(*endpoints, other) as running:
        running.respond(page["send_webhook"], customer)
        async with shop.sessions.begin() as db:
            await page["notify"](db, 1, "order.paid", {"order": 7})
        await running.settle()
        assert received["healthy"] == 1, "the other endpoints do not delay it"
        async with shop.sessions.begin() as db:  # as in a replay, with the id of its cause
            body, later = running.sent(page["send_webhook"])[0]["body"], timedelta(hours=1)
            await (
                page["send_webhook"]
                .options(deadline=running.now + later)
                .later(db, *ids, endpoint=1, body=body)
            )
        await running.settle(after=timedelta(minutes=30))
        async with shop.sessions.begin() as db:  # no worker runs until its deadline has passed
            deadline = running.now - timedelta(seconds=1)
            await (
                page["send_webhook"]
                .options(deadline=deadline)
                .later(db, "late", endpoint=1, body=body)
            )
        await running.settle(after=timedelta(minutes=1))
        active = dict(zip(responses, await shop.column(page["Endpoint"].is_active), strict=False))
        async with shop.sessions() as db:
            query = text("SELECT kind FROM landed_incidents WHERE state <> 'closed'")
            incidents = list(await db.scalars(query))
    assert [name for name in active if not active[name]] == ["gone"]
    assert [received[name] for name in ("healthy", "flaky", "gone")] == [1, 4, 1]
    assert min(received["broken"], received["moved"], received["silent"]) > 3
    assert (len(ids), incidents) == (1, [])
