"""Events whose senders give them no id, or one that is not theirs alone."""

from __future__ import annotations

import json
from typing import Any

from sqlalchemy.orm import Session

from landed import ReceivedEvent
from landed.inbox import Provider
from landed.providers import SendGrid
from tests.support.databases import AppDb
from tests.support.sample_app import SampleApp


class App(SampleApp):
    """An application that records the events of one more provider."""

    def __init__(self, db: AppDb, provider: Provider, *types: str, **options: Any) -> None:
        super().__init__(db)
        self.source = self.landed.webhooks(provider, **options)
        self.seen: list[ReceivedEvent] = []

        @self.source.on(*types)
        def handle(event: ReceivedEvent, db: Session) -> None:
            self.seen.append(event)

    async def send(self, headers: dict[str, str], body: bytes) -> None:
        assert (await self.source.receive(headers, body)).status_code == 200
        await self.work()


async def test_a_sendgrid_event_without_an_id_is_handled_once(app_db):
    # Sources: github.com/sendgrid/docs/issues/2862, and the Event Webhook's reference.
    events = [
        {"event": "unsubscribe", "email": "ann@example.com", "timestamp": 1513299569},
        {"event": "unsubscribe", "email": "bob@example.com", "timestamp": 1513299569},
        {"event": "unsubscribe", "email": "eve@example.com", "sg_event_id": ""},
        {"event": "account_status_change", "type": "compliance_suspend", "sg_event_id": "MjEz"},
    ]
    provider = SendGrid(SendGrid().with_test_secret()["SENDGRID_WEBHOOK_SECRET"])
    async with App(app_db, provider, "unsubscribe", "account_status_change") as app:
        for batch in events, events[::-1], events[1:2]:
            body = json.dumps(batch).encode()
            await app.send(provider.signature(body), body)
        assert await app.incidents() == []
    assert sorted((event.object for event in app.seen), key=events.index) == events
