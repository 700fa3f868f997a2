"""Webhooks and effects in the application's own sessions and event loop."""

from __future__ import annotations

import asyncio
import logging
import os
import subprocess
import sys
from pathlib import Path

import httpx
import pytest
from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import sessionmaker

from landed import Api, ConfigurationError, Landed
from landed.providers import GitHub, Slack, Stripe
from tests.support.async_drivers import ASYNC_DRIVERS
from tests.support.databases import AppDb
from tests.support.pending import pending
from tests.support.sample_app import SampleApp

DATABASES = ["postgres"]
on_each_driver = pytest.mark.parametrize(("app_db", "driver"), ASYNC_DRIVERS, indirect=["app_db"])


@pytest.mark.slow
@on_each_driver
async def test_an_effects_now_method_waits_for_its_result_and_raises_inside_a_transaction(
    app_db: AppDb, driver: str
) -> None:
    sample_app = SampleApp(app_db, driver)
    sample_app.responses = lambda request: httpx.Response(200, json={"url": str(request.url)})

    @sample_app.landed.effect(sample_app.api, key="{order}")
    async def open_page(api, order: int):
        return (await api.post(f"/pages/{order}")).json()["url"]

    @sample_app.landed.job(key="{order}")
    async def too_early(db: AsyncSession, order: int) -> None:
        with pytest.raises(ConfigurationError, match="transaction is open"):
            await open_page.now(order)

    async with sample_app:
        no_worker = await pending(open_page.options(wait=0.01).now(1))
        assert (no_worker.succeeded, no_worker.value) == (None, None)
        async with sample_app.landed.lifespan():
            for _ in range(2):
                page = await open_page.options(wait=20).now(1)
                assert (page.succeeded, page.value) == (True, "https://acme.example/pages/1")
        assert len(sample_app.requested) == 1
        async with sample_app.sessions.begin() as db:
            await too_early.later(db, 2)
        await sample_app.work()
        async with sample_app.sessions() as db:
            assert (await too_early.later(db, 2)).state == "done"


@pytest.mark.slow
async def test_an_exception_in_an_effect_before_any_request_is_sent_is_logged(
    app_db: AppDb, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setenv("BANK_KEY", "k")
    sample_app = SampleApp(app_db)
    bank = Api("bank", "http://127.0.0.1:9", headers=lambda: {"key": os.environ["BANK_KEY"]})

    @sample_app.landed.effect(sample_app.api, key="{order}")
    async def charge(api, order: int):
        await api.post("/pay", json={}["no such tariff"])

    @sample_app.landed.effect(bank, key="{order}")
    async def pay_out(api, order: int):
        await api.post("/payments")

    async with sample_app:
        monkeypatch.delenv("BANK_KEY")
        with sample_app.sessions.begin() as db:
            charge.later(db, 7)
            pay_out.later(db, 8)
        with caplog.at_level(logging.ERROR, "landed"):
            await sample_app.work()
        with sample_app.sessions() as db:
            assert (charge.later(db, 7).state, pay_out.later(db, 8).state) == ("unknown", "retry")
    assert "charge 7 raised an exception" in caplog.text
    assert "no such tariff" in caplog.text
    assert "pay_out 8 raised an exception" in caplog.text


@pytest.mark.slow
async def test_the_same_effect_gets_different_idempotency_keys_in_two_separate_databases(
    tmp_path: Path,
) -> None:
    """Otherwise a developer's first order could get the response of production's first order."""
    keys: list[str] = []

    def respond(request: httpx.Request) -> httpx.Response:
        keys.append(request.headers["idempotency-key"])
        return httpx.Response(200)

    for file in ("production", "staging", "production"):
        engine = create_engine(f"sqlite:///{tmp_path}/{file}.sqlite")
        landed, api = Landed("shop", sessionmaker(engine)), Api("acme", "https://acme.example")
        api.transport = httpx.MockTransport(respond)

        @landed.effect(api, key="{order}")
        async def charge(api, order: int):
            await api.post("/charges")

        async with landed.lifespan():
            assert (await charge.options(wait=60).now(1)).succeeded
        engine.dispose()
    assert len(keys) == len(set(keys)) == 2


def test_missing_secrets_do_not_fail_registration_and_are_all_listed_in_the_startup_error(
    app_db: AppDb, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Migrations and unit tests must run without production's secrets."""
    names = ("GITHUB_WEBHOOK_SECRET", "SLACK_WEBHOOK_SECRET", "STRIPE_API_KEY", "BANK_KEY")
    for name in names:
        monkeypatch.delenv(name, raising=False)
    sample_app = SampleApp(app_db)
    bank = Api("bank", "https://bank.example", headers=lambda: {"key": os.environ["BANK_KEY"]})
    sample_app.landed.webhooks(GitHub())
    sample_app.landed.webhooks(Slack())

    @sample_app.landed.effect(Stripe.api(), key="{order}")
    async def pay(api, order: int):
        await api.post("/pay")

    @sample_app.landed.effect(bank, key="{order}", on_unknown="incident")
    async def pay_out(api, order: int): ...

    with pytest.raises(ConfigurationError) as raised:
        asyncio.run(sample_app.landed.start())
    for name in (*names, "landed dev"):
        assert name in str(raised.value)


CLOSING_AT_EXIT = """
import atexit, logging, sys
from sqlalchemy import create_engine
from landed import Key, Landed
from landed.aggregates import Store
from tests.aggregates.shop import Card, evolve_card, issue

logging.basicConfig(format="%(name)s")
logging.getLogger("landed").setLevel(logging.DEBUG)
landed = Landed("tests", create_engine(sys.argv[1]), caller="anonymous")
atexit.register(landed.close_sync)
landed.key_status_sync("k", caller="anonymous")
store = Store(landed, sys.argv[2] or None)
store.execute_sync(store.aggregate("card", Card(), evolve_card)["1"], issue, 5, key=Key.shared("k"))
"""


@pytest.mark.slow
@pytest.mark.parametrize("app_db", ["sqlite", "postgres"], indirect=True)
def test_an_application_closes_quietly_at_exit(app_db: AppDb, tmp_path: Path) -> None:
    """Python starts no threads then. SQLAlchemy's pool must not write to Landed's logger either."""
    log = "" if app_db.is_postgres else f"sqlite:///{tmp_path}/log.sqlite"
    command = [sys.executable, "-c", CLOSING_AT_EXIT, app_db.url, log]
    ended = subprocess.run(command, capture_output=True, text=True, check=True, timeout=60)
    assert ended.stderr == ""


def test_a_misconfigured_webhook_source_or_handler_raises_at_registration() -> None:
    landed = Landed("shop", None)
    with pytest.raises(ConfigurationError, match="sessionmaker"):
        landed.webhooks(Stripe())
    landed = Landed("shop", sessionmaker(create_engine("sqlite:///shop.sqlite")))
    with pytest.raises(ConfigurationError, match=r"not the class: landed.webhooks\(Stripe\(\)\)"):
        landed.webhooks(Stripe)  # type: ignore[arg-type]
    with pytest.raises(ConfigurationError, match="at least one event type"):
        landed.webhooks(Stripe()).on(print)  # type: ignore[arg-type]
