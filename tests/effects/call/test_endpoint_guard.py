"""The addresses that an effect reaches by default, and what is logged of its URL."""

import logging

import httpx
import pytest
import requests

from landed import Api
from tests.effects.effect_runs import SYNC_AND_ASYNC, register, run
from tests.support.databases import on_sqlite
from tests.support.fake_api import serve_fake_api

pytestmark = on_sqlite
WEBHOOK_SECRET = "whsec_MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="


@pytest.fixture
def remote():
    with serve_fake_api() as served:
        yield served


@pytest.mark.slow_after_first
@SYNC_AND_ASYNC
@pytest.mark.parametrize(
    ("option", "state", "has_incident"),
    [
        (None, "parked", True),
        ("proxy", "parked", True),
        ("public", "retry", False),
        ("private", "confirmed", False),
        ("url", "confirmed", False),
    ],
)
async def test_an_api_without_a_url_reaches_a_private_address_only_if_it_says_so(
    app, remote, is_async, option, state, has_incident
):
    options = {
        "proxy": {"proxy": remote.url},
        "public": {"public_only": True},
        "private": {"public_only": False},
        "url": {"url": remote.url},
    }
    api = Api("customers", **options.get(option, {}))
    effect = register(
        app,
        api,
        lambda api, _: api.post(remote.url, json={}),
        is_async=is_async,
        on_unknown="retry",
    )
    async with app:
        assert await run(app, effect, 1) == [state]
        errors = [incident["error"]["text"] for incident in await app.incidents()]
    assert ["public_only=False" in error for error in errors] == [True] * has_incident
    assert len(remote.requests) == (state == "confirmed")


@pytest.mark.slow_after_first
@pytest.mark.parametrize("client", ["api", "async api", "own httpx", "own requests", "outbox"])
async def test_no_log_line_has_the_secret_of_a_url(app, remote, caplog, client):
    caplog.set_level(logging.DEBUG)
    url = f"{remote.url.rstrip('/')}/botS3CR3T?token=S3CR3T"
    library = {"own httpx": httpx, "own requests": requests}.get(client)
    effect = register(
        app,
        Api("chat", remote.url),
        lambda api, _: (library or api).post(url, json={}, timeout=10),
        is_async=client == "async api",
        on_unknown="retry",
    )
    outbox = app.landed.outbox("chat", url, secret=WEBHOOK_SECRET)
    async with app:
        with app.sessions.begin() as db:
            outbox.publish(db, "placed", {}) if client == "outbox" else effect.later(db, 1)
        await app.work()
        await outbox.sink.close()
    async with httpx.AsyncClient() as own:
        await own.post(f"{remote.url.rstrip('/')}/of-the-application", json={})
    lines = [one.getMessage() for one in caplog.records if "sqlite" not in one.name]
    assert len(remote.requests) == 2
    assert not [line for line in lines if "S3CR3T" in line]
    assert any("/of-the-application" in line for line in lines)
