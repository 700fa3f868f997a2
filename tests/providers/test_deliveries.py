"""Providers' real deliveries over HTTP: URL verification, forms and batches."""

from __future__ import annotations

import json
from collections.abc import Mapping

import httpx
import pytest
from sqlalchemy.orm import Session

from landed import ReceivedEvent
from landed.inbox import Provider
from landed.providers import SendGrid, Slack
from tests.support.databases import AppDb
from tests.support.sample_app import SampleApp, note

DATABASES = ["postgres"]


async def deliver(
    app: SampleApp, provider: Provider, body: bytes, headers: Mapping[str, str] | None = None
) -> httpx.Response:
    headers = provider.signature(body) if headers is None else headers
    transport = httpx.ASGITransport(app.landed.asgi())  # type: ignore[arg-type]
    async with httpx.AsyncClient(transport=transport, base_url="http://tests") as client:
        return await client.post(f"/{provider.name}", content=body, headers=headers)


@pytest.mark.slow
async def test_the_slack_challenge_is_echoed_only_if_it_is_signed(app_db: AppDb) -> None:
    app = SampleApp(app_db)
    slack = Slack("8f742231b10e8888abcd99yyyzzz85a5")
    app.landed.webhooks(slack)
    challenge = b'{"token":"Jhj5","challenge":"3eZbrw1aB","type":"url_verification"}'
    async with app:
        signed = await deliver(app, slack, challenge)
        assert (signed.status_code, signed.text) == (200, "3eZbrw1aB")
        forged = await deliver(app, slack, challenge, {"x-slack-signature": "v0=00"})
        assert forged.status_code in (400, 401)
        assert "3eZbrw1aB" not in forged.text


@pytest.mark.slow
async def test_a_malformed_event_in_a_sendgrid_batch_does_not_affect_the_other_events(
    app_db: AppDb,
) -> None:
    app = SampleApp(app_db)
    sendgrid = SendGrid(SendGrid().with_test_secret()["SENDGRID_WEBHOOK_SECRET"])
    source = app.landed.webhooks(sendgrid)

    @source.on("open", "click")
    def opened(event: ReceivedEvent, db: Session) -> None:
        db.execute(note(f"{event.type} {event.id} {event.object['email']}"))

    def batch(*events: tuple[str, str]) -> bytes:
        return json.dumps(
            [{"email": "ann@example.org", "event": type, "sg_event_id": id} for type, id in events]
        ).encode()

    async with app:
        bad = await deliver(app, sendgrid, batch(("open", "a"), ("", "x")))
        await app.work()
        assert (bad.status_code, app.notes()) == (200, ["open a ann@example.org"])
        for _ in range(2):
            good = await deliver(app, sendgrid, batch(("open", "a"), ("click", "b")))
            assert (good.status_code, good.content) == (200, b"")
        more = await deliver(app, sendgrid, batch(("open", "a"), ("bounce", "c"), ("open", "d")))
        assert more.status_code == 200
        await app.work()
        reported = ["click b ann@example.org", "open a ann@example.org", "open d ann@example.org"]
        assert sorted(app.notes()) == reported
        # SendGrid collects events up to 768 kB.
        full = batch(*(("delivered", f"{number:0300}") for number in range(20)))
        assert (await deliver(app, sendgrid, full.ljust(768_000))).status_code == 200
