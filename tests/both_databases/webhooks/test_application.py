"""Webhooks and effects in the application's own sessions and event loop."""

from __future__ import annotations

import asyncio
import json
import logging
import os
import sys
from datetime import date, timedelta
from pathlib import Path
from typing import Any, cast

import httpx
import pytest
from sqlalchemy import create_engine, select, update
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session, sessionmaker

from landed import ConfigurationError, KeyEndedError, Landed
from landed._internal.task_errors import PayloadMismatchError
from landed.cli.app import app, run
from landed.db.tables import effects
from landed.db.tables import tasks as task_rows
from landed.effects.api import Api
from landed.effects.effect import Result
from landed.providers.services import GitHub, Slack, Stripe
from landed.worker.registry import ReceivedEvent
from tests.both_databases.conftest import DIGEST_KEY, AppDb
from tests.both_databases.sample_app import SampleApp, note
from tests.support.async_drivers import ASYNC_DRIVERS
from tests.support.keyed import run_keyed

on_each_driver = pytest.mark.parametrize(("app_db", "driver"), ASYNC_DRIVERS, indirect=["app_db"])


@pytest.fixture(autouse=True)
def _key(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("LANDED_DIGEST_KEY", DIGEST_KEY.decode())


@on_each_driver
async def test_an_async_handler_runs_on_the_apps_event_loop_and_raising_undoes_its_writes(
    app_db: AppDb, driver: str, caplog: pytest.LogCaptureFixture
) -> None:
    """Guards against an event loop or a transaction that the application's own sessions do not share."""
    sample_app = SampleApp(app_db, driver)
    loops = []

    @sample_app.stripe.on("charge.refunded")
    async def refunded(event: ReceivedEvent, db: AsyncSession) -> None:
        loops.append(asyncio.get_running_loop())
        await db.execute(note(event.object["id"]))
        async with sample_app.sessions() as another:  # as any application code may
            await another.execute(select(1))
        if len(loops) == 1:
            raise ValueError("not yet")

    async with sample_app:
        assert [await sample_app.deliver("charge.refunded", {"id": "ch_1"}) for _ in range(2)] == [
            200
        ] * 2
        assert (
            await sample_app.deliver("charge.updated", {"id": "ch_1"}, "evt_2") == 200
        )  # kept, ignored
        with caplog.at_level(logging.ERROR, "landed"):
            while len(loops) < 2:
                await sample_app.work()
                assert len(loops) != 1 or sample_app.notes() == []
        await sample_app.work()
        assert sample_app.notes() == ["ch_1"]
        assert set(loops) == {asyncio.get_running_loop()}
        assert "refunded/charge.refunded failed for evt_1: ValueError: not yet" in caplog.text
        assert "test_application.py" in caplog.text


async def test_a_sync_application_runs_sync_handlers_effects_and_done_functions(
    app_db: AppDb,
) -> None:
    """Guards against an entry point that only async applications can use."""
    sample_app = SampleApp(app_db)
    mails = []

    @sample_app.stripe.on("charge.refunded")
    def refunded(event: ReceivedEvent, db: Session) -> None:
        db.execute(note("refunded"))
        assert tell.later(db, event.object["id"], on=date(2026, 1, 2)).created
        assert not tell.later(db, event.object["id"], on=date(2026, 1, 2)).created

    @sample_app.landed.effect(key="{charge}", on_unknown="incident")
    def tell(api: object, charge: str, on: date) -> str:
        mails.append((charge, on))
        return "sent"

    @tell.done
    def told(result: Result, db: Session) -> None:
        arguments = {"charge": "ch_1", "on": date(2026, 1, 2)}
        assert result.arguments == arguments, "as the function has them"
        db.execute(note(f"{result.key} {result.succeeded} {result.value}"))

    async with sample_app:
        assert await sample_app.deliver("charge.refunded", {"id": "ch_1"}) == 200
        await sample_app.work()
        assert mails == [("ch_1", date(2026, 1, 2))]
        assert sample_app.notes() == ["refunded", "ch_1 True sent"]


@on_each_driver
async def test_effect_is_enqueued_once_per_key_from_any_session(app_db: AppDb, driver: str) -> None:
    """Guards against effects that a plain route or a script cannot ask for."""
    sample_app = SampleApp(app_db, driver)

    @sample_app.landed.effect(sample_app.api, key="{order}")
    async def charge(api, order: int, cents: int):
        await api.post("/charges", json={"cents": cents})

    async with sample_app:
        async with sample_app.sessions() as db:
            await charge.later(db, 7, cents=5)
            await db.rollback()
            assert (await charge.later(db, 7, cents=5)).created
            with pytest.raises(PayloadMismatchError, match="charge '7' was already enqueued"):
                await charge.later(db, 7, cents=6)
            with pytest.raises(TypeError, match="cents"):
                await charge.later(db, 8, cents="many")  # type: ignore[arg-type]
            await db.commit()
        await sample_app.work()
        assert [json.loads(one.content) for one in sample_app.requested] == [{"cents": 5}]
        async with sample_app.sessions() as db:
            again = await charge.later(db, 7, cents=5)
        assert (again.created, again.state) == (False, "confirmed")


@on_each_driver
async def test_a_job_enqueued_without_await_commits_and_rolls_back_with_the_async_session(
    app_db: AppDb, driver: str
) -> None:
    """Guards against a job that is lost because of one forgotten word."""
    sample_app = SampleApp(app_db, driver)

    @sample_app.landed.job(key="{order}")
    async def expire(db: AsyncSession, order: int) -> None:
        await db.execute(note(str(order)))
        if order == 1:
            expire.later(db, 10)

    @sample_app.stripe.on("charge.refunded")
    async def refunded(event: ReceivedEvent, db: AsyncSession) -> None:
        expire.later(db, 20)

    async def place(order: int, db: AsyncSession) -> None:
        expire.later(db, order)

    async with sample_app:
        async with sample_app.sessions() as db:
            expire.later(db, 1)
            async with db.begin_nested():
                expire.later(db, 2)
            nested = await db.begin_nested()
            expire.later(db, 3)
            await nested.rollback()
            await db.commit()
            expire.later(db, 4)
            await db.rollback()
            expire.cancel(db, 2)
            await db.commit()
        await run_keyed(sample_app.landed, place, "k", order=30)
        assert await sample_app.deliver("charge.refunded", {}) == 200
        await sample_app.work()
        assert sorted(sample_app.notes()) == ["1", "10", "20", "30"]


async def test_a_delayed_effect_is_sent_only_after_its_delay_has_passed(
    app_db: AppDb,
) -> None:
    """Guards against delays that live only in the one table that may be lost."""
    sample_app = SampleApp(app_db)

    @sample_app.landed.effect(sample_app.api, key="{order}")
    async def remind(api, order: int):
        await api.post("/reminders")

    async with sample_app:
        with sample_app.sessions.begin() as db:
            remind.options(after=timedelta(hours=1)).later(db, 7)
        await sample_app.work()
        assert not sample_app.requested
        app_db.transact(lambda conn: conn.execute(update(effects).values(not_before=1)))
        app_db.transact(lambda conn: conn.execute(update(task_rows).values(ready_at=1)))
        await sample_app.work()
        assert len(sample_app.requested) == 1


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


async def test_an_effect_that_has_not_started_can_be_cancelled(app_db: AppDb) -> None:
    """Guards against a charge for an order that was withdrawn in time."""
    sample_app = SampleApp(app_db)

    @sample_app.landed.effect(sample_app.api, key="{order}")
    async def charge(api, order: int):
        await api.post("/charges")

    async with sample_app:
        with sample_app.sessions.begin() as db:
            charge.later(db, 1)
            charge.later(db, 2)
            assert charge.cancel(db, 1)
        await sample_app.work()
        assert len(sample_app.requested) == 1
        with sample_app.sessions.begin() as db:
            assert not charge.cancel(db, 2)
        assert (await charge.get(1)).state == "cancelled"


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


@on_each_driver
async def test_an_idempotent_function_can_enqueue_a_job_before_the_application_is_started(
    app_db: AppDb, driver: str, caplog: pytest.LogCaptureFixture
) -> None:
    """Guards against tables that are made while the function's own transaction holds the database."""
    sample_app = SampleApp(app_db, driver)

    @sample_app.landed.job(key="{order}")
    async def expire(db: AsyncSession, order: int) -> None: ...

    async def place(order: int, db: AsyncSession) -> str:
        await db.execute(note("placed"))
        return (await expire.later(db, order)).state

    placing = [run_keyed(sample_app.landed, place, f"k{n}", order=n) for n in range(5)]
    assert set(await asyncio.gather(*placing)) == {"pending"}
    assert caplog.text.count("no worker has ever run") == 1, "or a forgotten lifespan shows nowhere"
    await sample_app.landed.close()
    await sample_app.sessions.kw["bind"].dispose()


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


def test_changing_a_handlers_event_type_is_not_treated_as_a_rename_at_startup(
    app_db: AppDb, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Guards against a release that is blocked by an unchanged name."""

    def start(type: str, name: str) -> None:
        sample_app = SampleApp(app_db)

        @sample_app.stripe.on(type, name=name)
        def handle(event: ReceivedEvent, db: Session) -> None: ...

        try:
            sample_app.landed.runtime.prepare()
        finally:
            sample_app.landed.runtime.close()
            sample_app.sessions.kw["bind"].dispose()

    start("charge.refunded", "paid_back")
    start("refund.updated", "paid_back")
    with pytest.raises(ConfigurationError, match=r"paid_back.*returned"):
        start("refund.updated", "returned")
    monkeypatch.setenv("LANDED_DEV", "1")
    start("refund.updated", "returned")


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


def test_an_effect_can_be_registered_without_an_api() -> None:
    """Guards against a decorator that takes the function for its setting, and declares nothing."""
    landed = Landed("shop", sessionmaker(create_engine("sqlite:///shop.sqlite")))

    @landed.effect(key="{order}", on_unknown="incident")
    def mail(api: object, order: int) -> None: ...

    assert (mail.name, mail.api) == ("mail", None)
    assert landed._resources.effects == {"mail": mail}
