"""Events whose senders give them no id, or one that is not theirs alone."""

from __future__ import annotations

import json
from random import Random
from typing import Any

import pytest
from sqlalchemy.orm import Session

from landed import ReceivedEvent
from landed.inbox import Provider
from landed.providers import SendGrid, Shopify, Zendesk
from tests.support.databases import AppDb
from tests.support.sample_app import SECRET, SampleApp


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


@pytest.mark.slow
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


TOPIC = "inventory_levels/update"


class OldShopify(Shopify):
    """The provider of 0.5.0, for which every second body under an id is a conflict."""

    _shares_event_ids = False


async def update(app: App, *items: int | None, available: int = 5) -> None:
    """Deliver the changes that one action of a merchant has made."""
    for item in items:
        level = {"inventory_item_id": item, "location_id": 9, "available": available}
        await app.send(*app.source.provider.sign(TOPIC, level, "action"))


def items_of(app: App) -> list[int]:
    return [event.object["inventory_item_id"] for event in app.seen]


@pytest.mark.slow
@pytest.mark.parametrize("options", [{}, {"order_by": None}, {"order_by": "{location_id}"}])
async def test_each_object_of_one_shopify_action_is_handled_once(app_db, options):
    async with App(app_db, Shopify(SECRET), TOPIC, **options) as app:
        await update(app, 1, 2, 3, 3, 2, 1)
        assert await app.incidents() == []
    assert items_of(app) == [1, 2, 3]
    assert app.seen[0].id == "action"
    assert len({event.id for event in app.seen}) == 3


@pytest.mark.slow
@pytest.mark.parametrize("item", [1, 2, None], ids=["first", "second", "unknown"])
async def test_another_shopify_body_is_a_conflict_unless_its_object_is_new(app_db, item):
    async with App(app_db, Shopify(SECRET), TOPIC) as app:
        await update(app, 1, 2)
        await update(app, item, item, available=4)
        assert [incident["kind"] for incident in await app.incidents()] == ["conflict"]
    assert items_of(app) == [1, 2]


async def deliver(app: App, webhook_id: str, order: dict, prefix: str = "x-") -> None:
    """Deliver one action to one subscription."""
    headers, body = app.source.provider.sign(TOPIC, order, "action")
    headers["x-shopify-webhook-id"] = webhook_id
    await app.send({prefix + name.removeprefix("x-"): v for name, v in headers.items()}, body)


@pytest.mark.slow
@pytest.mark.parametrize("prefix", ["x-", ""])
@pytest.mark.parametrize("seed", range(3))
async def test_each_delivery_to_a_shopify_subscription_is_handled_once(app_db, prefix, seed):
    bodies = [{"id": 1, "total": 9}, {"id": 1}, {"id": 2, "total": 9}, {"total": 9}]
    sent = {f"{name}{n}": body for n, body in enumerate(bodies) for name in "ab"}
    async with App(app_db, Shopify(SECRET), TOPIC) as app:
        for id in Random(seed).sample([*sent] * 2, 2 * len(sent)):
            await deliver(app, id, sent[id], prefix)
        assert await app.incidents() == []
    handled = [(event.headers[f"{prefix}shopify-webhook-id"], event.object) for event in app.seen]
    assert sorted(handled) == sorted(sent.items())
    assert len({event.id for event in app.seen}) == len(sent)


@pytest.mark.slow
async def test_a_shopify_redelivery_is_a_duplicate_after_an_upgrade(app_db):
    async with App(app_db, OldShopify(SECRET), TOPIC) as old:
        await deliver(old, "a", {"id": 1})
        await deliver(old, "b", {"id": 2})
        (conflict,) = await old.incidents()
        assert await old.resolve(conflict, "release") == 200
    async with App(app_db, Shopify(SECRET), TOPIC) as new:
        for id, number in ("b", 2), ("a", 1), ("c", 3):
            await deliver(new, id, {"id": number})
        assert await new.incidents() == []
    assert [[event.object["id"] for event in app.seen] for app in (old, new)] == [[1, 2], [3]]


class OldZendesk(Zendesk):
    """The provider of 0.6.0, which stores no invocation's id."""

    stored_headers = ()
    _shares_event_ids = False


async def invoke(app: App, invocation: str, document: dict) -> None:
    body = json.dumps(document).encode()
    signature = app.source.provider.signature(body)
    await app.send(signature | {"x-zendesk-webhook-invocation-id": invocation}, body)


@pytest.mark.parametrize(
    ("document", "count"),
    [
        ({"type": "updated", "id": "35436/2027-01-05T09:30Z"}, 2),
        ({"type": "updated"}, 2),
        ({"type": "solved", "id": "35436/solved"}, 1),
        ({"type": "solved", "id": "rule7:35436"}, 1),
        ({"type": "zen:event-type:ticket.created", "id": "unique"}, 1),
    ],
)
async def test_each_invocation_of_a_zendesk_trigger_is_handled_once(app_db, document, count):
    async with App(app_db, Zendesk(SECRET), document["type"]) as app:
        for invocation in "1221":
            await invoke(app, invocation, document)
        assert (len(app.seen), await app.incidents()) == (count, [])


async def test_a_zendesk_redelivery_is_a_duplicate_after_an_upgrade(app_db):
    for provider, count in (OldZendesk, 1), (Zendesk, 0):
        async with App(app_db, provider(SECRET), "updated") as app:
            await invoke(app, "1", {"type": "updated", "id": "35436/2027-01-05T09:30Z"})
            assert (len(app.seen), await app.incidents()) == (count, [])
