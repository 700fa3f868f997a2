"""A byte order mark changes nothing, and bytes that cannot be decoded are quarantined."""

import json
from codecs import BOM_UTF8
from dataclasses import replace

import pytest
from sqlalchemy.orm import Session

from landed import ReceivedEvent
from landed.base import fingerprint
from landed.inbox import Message
from landed.providers import CloudEvents, Paystack, Slack, Stripe
from tests.support.memory_broker import Memory, Warehouse, structured
from tests.support.sample_app import SampleApp

DATABASES = ["sqlite"]
SECRET = "whsec_" + "s3cr" * 8
EVENT = {"specversion": "1.0", "source": "/", "id": "1", "type": "paid", "event": "paid", "n": 1}


def listen(app_db, provider, **options):
    app, seen = SampleApp(app_db), []
    source = app.landed.webhooks(provider(SECRET, name="hook"), **options)

    @source.on("paid", "/deploy")
    def handle(event: ReceivedEvent, db: Session):
        seen.append(event.body)

    async def send(body):
        response = await source.receive(source.provider.signature(body, "msg_1"), body)
        await app.work()
        return response.headers["landed-disposition"]

    return app, send, seen


@pytest.mark.slow_after_first
@pytest.mark.parametrize("provider", [CloudEvents, Paystack, Stripe])
@pytest.mark.parametrize("document", [EVENT, [EVENT]], ids=["event", "batch"])
async def test_a_webhook_with_a_byte_order_mark_is_handled(app_db, provider, document):
    app, send, seen = listen(app_db, provider)
    async with app:
        await send(BOM_UTF8 + json.dumps(document).encode())
    assert seen == [EVENT]


async def test_volatile_applies_behind_a_byte_order_mark(app_db):
    app, send, _ = listen(app_db, Stripe, volatile=["n"])
    async with app:
        bodies = [BOM_UTF8 + json.dumps(EVENT | {"n": n}).encode() for n in (1, 2)]
        assert [await send(body) for body in bodies] == ["accepted", "duplicate"]


async def test_an_event_that_was_compared_byte_for_byte_stays_a_duplicate(app_db, monkeypatch):
    app, send, _ = listen(app_db, Stripe)
    body = BOM_UTF8 + json.dumps(EVENT).encode()
    async with app:
        with monkeypatch.context() as earlier_release:
            earlier_release.setattr(fingerprint, "decode_text", bytes.decode)
            assert await send(body) == "accepted"
        assert await send(body) == "duplicate"


async def test_a_form_loses_its_byte_order_mark_and_is_quarantined_if_it_is_not_utf_8(app_db):
    app, send, seen = listen(app_db, Slack)
    async with app:
        assert await send(BOM_UTF8 + b"command=%2Fdeploy&text=%C3%A9") == "accepted"
        assert await send(b"command=%2Fdeploy&text=%E9") == "quarantined"
    assert seen == [{"command": "/deploy", "text": "é"}]


async def test_a_brokers_message_with_a_byte_order_mark_is_handled(app_db):
    messages = [
        structured("1"),
        Message(structured("2").body),
        Message(b'{"id": 3}', {"content-type": "application/json"}),
        Message(b'{"id": 4}', {"content-type": "text/plain"}),
    ]
    broker = Memory(*(replace(one, body=BOM_UTF8 + one.body) for one in messages))
    async with Warehouse(app_db, broker, id="{id}", type="placed", key=lambda _: "all") as shop:
        await shop.work()
        assert (shop.notes(), await shop.incidents()) == (["1", "2", "3", "4"], [])
    assert shop.seen[-1].data == {"id": 4}
