"""The recipe that imports events from a provider's API."""

import asyncio
import json
import re
import sys
from types import SimpleNamespace

import pytest
from sqlalchemy import NullPool, create_engine

from landed import Landed
from landed.providers import Stripe
from tests.support.internals import run
from tests.support.pages import Page
from tests.support.sdk_clients import serve

pytestmark = pytest.mark.real_loop


async def test_the_import_recipe_handles_each_missed_event_once(monkeypatch, capsys):
    from stripe import StripeClient

    monkeypatch.setenv("CONNECT_WEBHOOK_SECRET", "whsec_" + "1" * 32)
    invoice = {"object": "event", "type": "invoice.paid", "data": {"object": {"id": "in_é"}}}
    events, handled = [invoice | {"id": id} for id in "abc"], []

    def create():
        landed = Landed("shop", create_engine("sqlite:///shop.sqlite", poolclass=NullPool))
        source = landed.webhooks(Stripe(name="connect"))
        source.on("invoice.paid", name="paid", atomic=False)(
            lambda event: handled.append(event.body)
        )
        return landed, source

    def list_events(request):
        assert request.headers["stripe-account"] == "acct_1"
        has_more = "starting_after" not in request.path
        data = events[:0:-1] if has_more else events[:1]
        return 200, {"object": "list", "url": "/v1/events", "data": data, "has_more": has_more}

    page = Page("docs/guides/webhooks.md", ACCOUNT="acct_1", SINCE=0)
    with serve(list_events) as (url, _):
        page.run_sync("missed.jsonl", stripe_client=StripeClient("sk", base_addresses={"api": url}))
    webhooks = [event | {"account": "acct_1"} for event in events]
    landed, source = create()
    body = json.dumps(webhooks[0]).encode()
    await source.receive(source.provider.signature(body), body)
    monkeypatch.setitem(sys.modules, "shop", SimpleNamespace(landed=create()[0]))
    (command,) = re.findall(r"^landed (backfill .*)", page.path.read_text("utf-8"), re.MULTILINE)
    assert await asyncio.to_thread(run, command.split()) == 0
    await landed.worker().run_until_idle()
    await landed.close()
    assert handled == webhooks
    assert "1 duplicate" in capsys.readouterr().out
