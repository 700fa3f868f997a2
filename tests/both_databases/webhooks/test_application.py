"""Webhooks and effects in the application's own sessions and event loop."""

from __future__ import annotations

import asyncio
import logging
import os
import sys
from datetime import timedelta
from pathlib import Path
from typing import Any, cast

import httpx
import pytest
from sqlalchemy import create_engine, update
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session, sessionmaker

from landed import Api, ConfigurationError, KeyEndedError, Landed, PayloadMismatchError
from landed.cli.app import app
from landed.providers import GitHub, Slack, Stripe
from tests.both_databases.conftest import AppDb
from tests.both_databases.internals import run
from tests.both_databases.internals import tasks as task_rows
from tests.both_databases.sample_app import SampleApp, note
from tests.support.async_drivers import ASYNC_DRIVERS

DATABASES = ["postgres"]
on_each_driver = pytest.mark.parametrize(("app_db", "driver"), ASYNC_DRIVERS, indirect=["app_db"])


@on_each_driver
async def test_an_effects_now_method_waits_for_its_result_and_raises_inside_a_transaction(
    app_db: AppDb, driver: str
) -> None:
    """Guards against a browser that waits for a URL that never comes, and locks that are held meanwhile."""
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
        no_worker = await open_page.options(wait=0.01).now(1)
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


async def test_an_exception_in_an_effect_before_any_request_is_sent_is_logged(
    app_db: AppDb, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    """Guards against a bug in an effect that looks like an unresponsive API."""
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


@pytest.mark.parametrize("by", ["the program", "landed worker"])
def test_a_renamed_function_fails_at_startup_and_the_error_suggests_an_alias_or_removal(
    app_db: AppDb, monkeypatch: pytest.MonkeyPatch, by: str
) -> None:
    """Guards against a refund that is paid again because its function has a better name now."""

    def start(*names: str, **options: str) -> None:
        sample_app = SampleApp(app_db)
        for name in names:

            async def refund(api, order: int): ...

            refund.__name__ = name
            sample_app.landed.effect(
                sample_app.api, key="{order}", on_unknown="incident", **options
            )(refund)
        monkeypatch.setitem(sys.modules, "renamed_shop", cast("Any", sample_app))
        try:
            if by == "landed worker":
                app.main(["worker", "renamed_shop:landed", "--once"], standalone_mode=False)
            else:
                sample_app.landed.runtime.prepare()
        finally:
            sample_app.landed.runtime.close()
            sample_app.sessions.kw["bind"].dispose()

    start("refund")
    with pytest.raises(ConfigurationError, match=r"refund.*give_back.*aliases=.*remove-handler"):
        start("give_back")
    start("give_back", name="refund")
    start("refund", "remind")
    start("refund")  # the release before comes back
    assert run(["admin", "remove-handler", "effect refund", "--database", app_db.url]) == 0
    start("remind", "give_back")


async def test_the_same_effect_gets_different_idempotency_keys_in_two_separate_databases(
    tmp_path: Path,
) -> None:
    """Guards against a developer whose first order gets the response of production's first order."""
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
    """Guards against migrations and unit tests that need production's secrets."""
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


def test_a_misconfigured_webhook_source_or_handler_raises_at_registration() -> None:
    """Guards against mistakes that only show at a customer's request."""
    landed = Landed("shop", None)
    with pytest.raises(ConfigurationError, match="sessionmaker"):
        landed.webhooks(Stripe())
    landed = Landed("shop", sessionmaker(create_engine("sqlite:///shop.sqlite")))
    with pytest.raises(ConfigurationError, match=r"not the class: landed.webhooks\(Stripe\(\)\)"):
        landed.webhooks(Stripe)  # type: ignore[arg-type]
    with pytest.raises(ConfigurationError, match="at least one event type"):
        landed.webhooks(Stripe()).on(print)  # type: ignore[arg-type]


async def test_a_job_runs_once_per_key_and_a_cancelled_job_cannot_be_enqueued_again(
    app_db: AppDb,
) -> None:
    """Guards against a second "cancel" or a late "later" that brings back what was decided."""
    sample_app = SampleApp(app_db)

    @sample_app.landed.job(key="{order}")
    def expire(db: Session, order: int, why: str = "late") -> None:
        db.execute(note(f"{order} {why}"))

    async with sample_app:
        with sample_app.sessions.begin() as db:
            assert expire.later(db, 1).created
            assert not expire.later(db, 1).created
            expire.options(after=timedelta(hours=1)).later(db, 2, why="sold")
            expire.options(after=timedelta(hours=1)).later(db, 3)
            with pytest.raises(PayloadMismatchError, match="expire '1' was already enqueued"):
                expire.later(db, 1, "sold")
            with pytest.raises(TypeError, match="timedelta"):
                expire.options(after=600).later(db, 5)  # type: ignore[call-overload]
        with sample_app.sessions.begin() as db:
            assert expire.cancel(db, 3)
            assert expire.cancel(db, 3)
            assert not expire.cancel(db, 4), "there is none"
            with pytest.raises(KeyEndedError):
                expire.options(after=timedelta(hours=1)).later(db, 3)
        await sample_app.work()
        assert sample_app.notes() == ["1 late"]
        app_db.transact(lambda conn: conn.execute(update(task_rows).values(not_before=1)))
        app_db.transact(lambda conn: conn.execute(update(task_rows).values(ready_at=1)))
        await sample_app.work()
        assert sample_app.notes() == ["1 late", "2 sold"]
        with sample_app.sessions.begin() as db:
            assert not expire.cancel(db, 2), "it is done"
