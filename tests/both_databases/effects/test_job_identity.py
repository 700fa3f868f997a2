"""Jobs and effects without a key, the ids of what a handler enqueues, and the default retries."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from datetime import timedelta
from itertools import count
from types import SimpleNamespace
from typing import Any
from uuid import uuid4

import pytest
from sqlalchemy import delete
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from landed import ConfigurationError, ReceivedEvent
from landed.db import tables
from landed.ops import retention
from landed.ops.incidents import IncidentList
from landed.outbox import Delivered
from landed.testing import harness
from tests.both_databases.conftest import AppDb
from tests.both_databases.sample_app import SampleApp, note
from tests.both_databases.webhooks.test_dashboard import page_of
from tests.support.async_drivers import ASYNC_DRIVERS

pytestmark = pytest.mark.usefixtures("digest_key")
HOUR, DAY = timedelta(hours=1), timedelta(days=1)


async def test_each_enqueue_of_a_job_without_a_key_creates_a_new_job_with_its_own_handle(
    app_db: AppDb,
):
    app = SampleApp(app_db)

    @app.landed.job
    def reindex(db: Session, product: int = 0) -> None:
        db.execute(note(f"reindexed {product}"))

    async with app:
        with app.sessions.begin() as db:
            first, second, cancelled = (reindex.later(db, 7) for _ in range(3))
            moved = reindex.options(after=DAY).later(db)
            assert reindex.cancel(db, cancelled)
            assert reindex.reschedule(db, moved.key, after=timedelta(0))
            with pytest.raises(TypeError, match="has no key"):
                reindex.cancel(db, 7)
        await app.work()
        assert sorted(app.notes()) == ["reindexed 0", "reindexed 7", "reindexed 7"]
        states = [(await reindex.get(one)).state for one in (first, second, cancelled)]
        assert states == ["done", "done", "cancelled"]


async def test_each_enqueue_of_an_effect_without_a_key_creates_a_new_effect(app_db: AppDb):
    app = SampleApp(app_db)

    @app.landed.effect(app.api, key=None)
    def refresh(api, product: int = 0):
        return api.post(f"/products/{product}")

    async with app:
        with app.sessions.begin() as db:
            first, second, cancelled, replaced = (refresh.later(db, 7) for _ in range(4))
            refresh.options(replaces=replaced).later(db)
            assert refresh.cancel(db, cancelled.key)
            with pytest.raises(TypeError, match="has no key"):
                refresh.cancel(db, 7)
        immediate = await refresh.options(wait=0).now(7)
        await app.work()
        assert sorted(one.url.path[-1] for one in app.requested) == ["0", "7", "7", "7"]
        handles = (first, second, immediate.key, cancelled)
        assert [(await refresh.wait(one)).succeeded for one in handles] == [True, True, True, False]


@pytest.mark.parametrize("app_db", ["sqlite"], indirect=True)
def test_an_effect_must_state_its_key(app_db: AppDb):
    app = SampleApp(app_db)

    def refresh(api, product: int):
        return api.post("/")

    with pytest.raises(ConfigurationError, match=r'(?s)key="\{product\}".*key=None'):
        app.landed.effect(app.api)(refresh)
    with pytest.raises(ConfigurationError, match="needs arguments"):
        app.landed.effect(refresh)
    with pytest.raises(ConfigurationError, match="Remove stable_key"):
        app.landed.effect(app.api, key=None, stable_key=True)(refresh)
    for option in ("atomic", "debounce", "cron", "latest_wins"):
        with pytest.raises(ConfigurationError, match=f"{option}="):
            app.landed.effect(app.api, key=None, **{option: True})(refresh)


async def test_an_effects_function_cannot_enqueue_an_effect_without_a_key(app_db: AppDb):
    app = SampleApp(app_db)
    mail = app.landed.effect(app.api, name="mail", key=None)(lambda api: api.post("/mail"))

    @app.landed.effect(app.api, key="{order}")
    def charge(api, order: int):
        with app.sessions.begin() as db, pytest.raises(ConfigurationError, match="from an effect"):
            mail.later(db)
        return api.post("/charge")

    async with app:
        await charge.options(wait=0).now(1)
        await app.work()
    assert [one.url.path for one in app.requested] == ["/charge"]


class Shop(SampleApp):
    """An application whose handler enqueues a job and a message for each of ``items()``."""

    def __init__(self, db: AppDb, driver: str | None = None, **options: Any) -> None:
        super().__init__(db, driver)
        self.items: Callable[[], list[str]] = lambda: ["a", "a"]
        self.done: list[str] = []
        sink = SimpleNamespace(send=lambda message: self.done.append("message") or Delivered())
        bus = self.landed.outbox("bus", sink)

        def pack(db: Session, item: str) -> None:
            self.done.append(item)

        async def pack_async(db: AsyncSession, item: str) -> None:
            self.done.append(item)

        job = self.landed.job(name="pack")(pack_async if driver else pack)

        def paid(event: ReceivedEvent, db: Session) -> None:
            for item in self.items():
                job.later(db, item)
                bus.publish(db, "packed", item, key="all")

        async def paid_async(event: ReceivedEvent, db: AsyncSession) -> None:
            await db.run_sync(lambda sync: paid(event, sync))

        self.stripe.on("paid", **{"name": "paid", **options})(paid_async if driver else paid)

    async def handle(self, id: str = "evt_1") -> list[str]:
        await self.deliver("paid", {}, id)
        return await self.finish()

    async def finish(self) -> list[str]:
        self.done = []
        await self.work()
        return sorted(self.done)

    async def replay(self, reason: str = "a fix", id: str = "evt_1") -> Any:
        """Replay an event from the dashboard. Without a reason, this is a dry run."""
        page = page_of(self)
        (found,) = (await page.get("/api/find", params={"q": id})).json()["found"]
        url, key = f"/api/handled/{found['event']}", {"idempotency-key": str(uuid4())}
        response = await page.post(url, json={"reason": reason}, headers=key)
        assert response.status_code == 200, response.text
        return await self.finish() if reason else response.json()


@pytest.mark.parametrize(
    ("app_db", "driver"),
    ASYNC_DRIVERS[:2],
    indirect=["app_db"],
)
async def test_replaying_an_event_repeats_no_job_or_message(app_db: AppDb, driver: str | None):
    async with Shop(app_db, driver) as shop:
        assert await shop.handle() == ["a", "a", "message", "message"]
        assert await shop.replay() == []
        assert await shop.handle("evt_2") == ["a", "a", "message", "message"]
    async with Shop(app_db, driver, name="renamed", aliases=["paid"]) as shop:
        numbers = count()
        shop.items = lambda: [str(next(numbers)), "a"]
        assert "other arguments" in (await shop.replay(""))["tasks"][0]
        assert await shop.replay() == []

        shop.items = lambda: ["b", "a", "a"]
        assert "cannot determine which calls are new" in (await shop.replay(""))["failures"][0]

        shop.items = lambda: ["a", "a", "b"]
        assert (await shop.replay(""))["tasks"] == ["new job pack", "new message packed to bus"]
        assert await shop.replay() == ["b", "message"]


async def test_replaying_an_event_repeats_no_effect_without_a_key(app_db: AppDb):
    shop, products = Shop(app_db), [7, 7]
    shop.items = list

    @shop.landed.effect(shop.api, key=None)
    def refresh(api, product: int):
        return api.post(f"/products/{product}")

    @shop.stripe.on("paid")
    def index(event: ReceivedEvent, db: Session) -> None:
        for product in products:
            refresh.later(db, product)

    async with shop:
        await shop.handle()
        await shop.replay()
        assert len(shop.requested) == 2
        products.append(8)
        preview = await shop.replay("")
        assert (len(preview["effects"]), preview["tasks"]) == (1, [])
        await shop.replay()
        products[0] = 9
        await shop.replay()
        assert [one.url.path[-1] for one in shop.requested] == ["7", "7", "8"]
        await shop.handle("evt_2")
        assert len(shop.requested) == 6


async def test_replaying_an_event_repeats_no_job_or_message_after_retention_deleted_the_tasks(
    app_db: AppDb,
):
    async with Shop(app_db) as shop:
        await shop.handle()
        policy = retention.RetentionPolicy(age_us=0)
        # Two stages: the events finish, and their tasks are deleted. The events remain.
        app_db.transact(lambda c: retention.sweep(app_db.on(c), policy, retention.Position()))
        assert (
            app_db.transact(lambda conn: conn.execute(delete(tables.finished_tasks)).rowcount) == 0
        )
        assert await shop.replay() == []


@pytest.mark.parametrize(
    ("kind", "options", "outage", "has_run"),
    [
        ("done", {}, 4 * DAY, True),
        ("handler", {}, 7 * DAY, False),
        ("job", {"retries": 9}, 4 * DAY, False),
    ],
)
@pytest.mark.parametrize("app_db", ["sqlite"], indirect=True)
async def test_by_default_a_failing_task_is_retried_for_three_more_days_after_its_incident_opens(
    app_db: AppDb, kind: str, options: dict[str, Any], outage: timedelta, has_run: bool
):
    """With a backoff of 6 hours, the tenth failure comes after 54 to 68 hours."""
    app, is_down, runs = SampleApp(app_db), True, []

    def function(argument: Any, db: Session) -> None:
        if is_down:
            raise ConnectionError("the search index is down")
        runs.append(argument)

    task = app.landed.effect(name="notify", key="{order}", on_unknown="incident")(
        lambda api, order: None
    )
    register = {"job": app.landed.job, "done": task.done}.get(kind)
    limits = {"backoff": 6 * HOUR, **options}
    registered = (register(**limits) if register else app.stripe.on("x", **limits))(function)

    async def wait(duration: timedelta) -> list[str]:
        end = h.now + duration
        while h.now < end:
            with suppress(ConnectionError):
                await h.settle(after=end - h.now)
        listed, _ = await app.landed.runtime.database.read(lambda db: IncidentList(db).page())
        return [incident["description"] for incident in listed]

    with app_db.engine.connect() as conn, conn.begin():
        async with harness(app.landed, conn) as h:
            if kind == "handler":
                await h.receive(app.stripe, "x", {})
            else:
                with app.sessions.begin() as db:
                    (registered if kind == "job" else task).later(db, 7)
            assert await wait(2 * DAY) == []
            (text,) = await wait(outage - 2 * DAY)
            assert ("keeps retrying" in text, "have stopped" in text) == (has_run, not has_run)
            is_down = False
            assert await wait(DAY) == ([] if has_run else [text])
            assert len(runs) == has_run


@pytest.mark.parametrize("app_db", ["postgres"], indirect=True)
async def test_replaying_an_event_repeats_no_job_that_was_enqueued_in_another_transaction(
    app_db: AppDb,
):
    """Django's ``on_commit`` functions enqueue in this way."""
    shop = Shop(app_db)

    @shop.landed.job
    def thank(db: Session) -> None:
        shop.done.append("thanked")

    @shop.stripe.on("paid")
    def thank_later(event: ReceivedEvent, db: Session) -> None:
        with shop.sessions.begin() as other:
            thank.later(other)

    async with shop:
        assert "thanked" in await shop.handle()
        assert await shop.replay() == []


@pytest.mark.parametrize("app_db", ["sqlite"], indirect=True)
@pytest.mark.parametrize("has_same_arguments", [True, False])
@pytest.mark.parametrize("kind", ["job", "effect"])
async def test_replaying_an_event_keeps_work_that_the_handler_cancels_and_enqueues_again(
    app_db, has_same_arguments, kind
):
    shop, jobs = Shop(app_db), []
    shop.items = list

    def job(db: Session, cart: str) -> None: ...

    if kind == "job":
        remind = shop.landed.job(job)
    else:
        remind = shop.landed.effect(shop.api, name="mail", key=None)(
            lambda api, cart: api.post("/")
        )

    @shop.stripe.on("paid")
    def postpone(event: ReceivedEvent, db: Session) -> None:
        if jobs:
            remind.cancel(db, jobs[-1])
        jobs.append(remind.options(after=DAY).later(db, "7" if has_same_arguments else event.id))

    async with shop:
        for step in (
            shop.handle,
            shop.replay,
            shop.replay,
            lambda: shop.handle("evt_2"),
            shop.replay,
        ):
            await step()
            states = [(await remind.get(one)).state for one in jobs]
            assert states == ["cancelled"] * (len(jobs) - 1) + ["pending"]
        listed = (await page_of(shop).get("/api/incidents")).json()["incidents"]
        assert (len(jobs), len(listed)) == ((5, 0) if has_same_arguments else (4, 1))


async def test_a_replay_runs_a_debounced_job_again_and_only_a_key_protects_its_effects(app_db):
    shop = Shop(app_db)
    shop.items = list
    index = shop.landed.effect(shop.api, name="index", key=None)(lambda api: api.post("/index"))
    mail = shop.landed.effect(shop.api, name="mail", key="{n}")(lambda api, n: api.post("/mail"))

    @shop.landed.job(debounce=True)
    def refresh(db: Session) -> None:
        index.later(db)
        mail.later(db, 1)

    @shop.stripe.on("paid")
    def changed(event: ReceivedEvent, db: Session) -> None:
        refresh.later(db)

    async with shop:
        await shop.handle()
        await shop.replay()
        assert sorted(one.url.path for one in shop.requested) == ["/index", "/index", "/mail"]


@pytest.mark.parametrize("kind", ["job", "effect"])
async def test_a_key_from_before_a_switch_to_no_key_is_cancelled_through_the_old_function(
    app_db, kind
):
    def register(app: SampleApp, name: str, key: str | None) -> Any:
        def job(db: Session, order: int) -> None: ...

        if kind == "job":
            return app.landed.job(name=name, key=key)(job)
        return app.landed.effect(app.api, name=name, key=key)(lambda api, order: api.post("/"))

    old, new = SampleApp(app_db), SampleApp(app_db)
    remind = register(old, "remind", "{order}")
    async with old:
        with old.sessions.begin() as db:
            key = remind.options(after=DAY).later(db, 1).key
    kept, renamed = register(new, "remind", "{order}"), register(new, "remind_again", None)
    async with new:
        with new.sessions.begin() as db:
            with pytest.raises(TypeError, match="keep the old function"):
                renamed.cancel(db, key)
            assert kept.cancel(db, key)
