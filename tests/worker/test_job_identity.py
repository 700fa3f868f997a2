"""Work without a key, replays of what a handler enqueues, default retries, and keys that have ended."""

from __future__ import annotations

import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import timedelta
from itertools import count
from typing import Any

import httpx
import pytest
from sqlalchemy import func, select
from sqlalchemy.orm import Session

from landed import ConfigurationError, KeyEndedError, ReceivedEvent
from landed.ops.data import retention
from landed.ops.triage.incidents import IncidentList
from landed.testing import harness
from tests.support.async_drivers import ASYNC_DRIVERS
from tests.support.databases import AppDb, on_postgres, on_sqlite
from tests.support.internals import tables
from tests.support.sample_app import SampleApp, note
from tests.worker.enqueuing_shop import Shop

HOUR, DAY = timedelta(hours=1), timedelta(days=1)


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


@on_sqlite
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


@pytest.mark.slow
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


@on_sqlite
async def test_the_keys_of_a_handlers_jobs_match_their_pinned_values(app_db: AppDb):
    """If a release derived other keys, its replays would repeat the jobs of earlier events."""
    shop, keys = Shop(app_db), []
    shop.items = list

    @shop.landed.job
    def remind(db: Session) -> None: ...

    @shop.stripe.on("paid")
    def enqueue(event: ReceivedEvent, db: Session) -> None:
        keys.extend(remind.later(db).key for _ in range(2))

    async with shop:
        await shop.handle()
    assert keys == ["job_d2e90d41b4c0422e9812a1ef34ad0dd8", "job_8559a4408ef84695bf1d20ff01c3f8ef"]


@pytest.mark.slow
@on_postgres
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


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "options", "outage", "has_run"),
    [
        ("done", {}, 4 * DAY, True),
        ("handler", {}, 7 * DAY, False),
        ("job", {"retries": 9}, 4 * DAY, False),
    ],
)
@on_sqlite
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


@pytest.mark.slow
@on_sqlite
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
        listed = await shop.incidents()
        assert (len(jobs), len(listed)) == ((5, 0) if has_same_arguments else (4, 1))


@on_sqlite
async def test_a_dry_run_reports_the_job_that_would_replace_a_cancelled_one(app_db: AppDb):
    shop, jobs = Shop(app_db), []
    shop.items = list

    @shop.landed.job
    def remind(db: Session) -> None: ...

    @shop.stripe.on("paid")
    def postpone(event: ReceivedEvent, db: Session) -> None:
        if jobs:
            remind.cancel(db, jobs[0])
        jobs.append(remind.options(after=DAY).later(db))

    async with shop:
        await shop.handle()
        assert (await shop.replay(""))["tasks"] == [
            f"would cancel remind/{jobs[0].key}",
            "new remind, in place of one that is cancelled",
        ]


@pytest.mark.slow
@on_postgres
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


# --- Keys of work that ended without being executed


KINDS = pytest.mark.parametrize("kind", ["job", "effect"])


def register(app: SampleApp, kind: str) -> Any:
    def remind(db: Session, order: int) -> None:
        db.execute(note(f"reminded {order}"))

    if kind == "job":
        return app.landed.job(key="{order}")(remind)
    effect = app.landed.effect(app.api, name="remind", key="{order}")
    return effect(lambda api, order: api.post("/"))


def leave_only_markers(app_db: AppDb) -> None:
    policy = retention.RetentionPolicy(age_us=0)
    position = retention.SweepPosition()
    while position is not None:
        _, position = app_db.call(retention.sweep, policy, position)
    for table in (tables.finished_tasks, tables.effects):
        count = select(func.count()).where(table.c.function == "remind")
        assert app_db.transact(lambda conn, count=count: conn.scalar(count)) == 0


@KINDS
@pytest.mark.parametrize("is_deleted", [False, True])
async def test_a_cancelled_key_raises_and_the_transaction_stays_usable(app_db, kind, is_deleted):
    app = SampleApp(app_db)
    remind = register(app, kind)
    async with app:
        with app.sessions.begin() as db:
            remind.options(after=DAY).later(db, 1)
            assert remind.cancel(db, 1)
        if is_deleted:
            leave_only_markers(app_db)
        with app.sessions.begin() as db:
            with pytest.raises(KeyEndedError, match="key=None") as raised:
                remind.options(after=DAY).later(db, 1)
            db.execute(note("committed"))
    assert (raised.value.states, app.notes()) == ({"1": "cancelled"}, ["committed"])


@pytest.mark.parametrize(("app_db", "driver"), ASYNC_DRIVERS[:2], indirect=["app_db"])
async def test_a_rejected_key_raises_in_later_and_now_returns_its_result(app_db, driver):
    app = SampleApp(app_db, driver)
    app.responses = lambda _: httpx.Response(402)
    capture = register(app, "effect")
    async with app:
        await capture.options(wait=0).now(1)
        await app.work()
        async with app.sessions.begin() as db:
            with pytest.raises(KeyEndedError, match="ended as rejected"):
                await capture.later(db, 1)
            await db.execute(note("committed"))
        assert (await capture.now(1)).succeeded is False
    assert (len(app.requested), app.notes()) == (1, ["committed"])


@pytest.mark.slow
@on_postgres
async def test_concurrent_calls_of_later_many_with_keys_in_opposite_orders_both_commit(app_db):
    app = SampleApp(app_db)
    remind, barrier = register(app, "job"), threading.Barrier(2)

    def enqueue(orders: range) -> int:
        with app.sessions.begin() as db:
            db.connection()
            barrier.wait()
            return sum(one.created for one in remind.later_many(db, [(n,) for n in orders]))

    async with app:
        with ThreadPoolExecutor() as pool:
            assert sum(pool.map(enqueue, [range(1100), range(1100)[::-1]])) == 1100


async def test_later_many_enqueues_the_other_keys_and_names_the_cancelled_ones(app_db):
    app = SampleApp(app_db)
    remind = register(app, "job")
    async with app:
        with app.sessions.begin() as db:
            assert [one.key for one in remind.later_many(db, [(3,), (1,)])] == ["3", "1"]
            assert remind.cancel(db, 1)
            assert remind.cancel(db, 3)
        with app.sessions.begin() as db, pytest.raises(KeyEndedError) as raised:
            remind.later_many(db, [(order,) for order in (4, 3, 2, 1)])
        await app.work()
    assert sorted(raised.value.states) == ["1", "3"]
    assert sorted(app.notes()) == ["reminded 2", "reminded 4"]


@pytest.mark.slow
@KINDS
@pytest.mark.parametrize("is_deleted", [False, True])
@pytest.mark.parametrize("first", ["evt_1", "evt_0"])
@on_postgres
async def test_a_replay_repeats_a_cancelled_key_silently_and_a_new_event_is_parked(
    app_db, kind, is_deleted, first
):
    shop = Shop(app_db)
    shop.items, remind = list, register(shop, kind)

    @shop.stripe.on("paid")
    def start_timer(event: ReceivedEvent, db: Session) -> None:
        db.execute(note(event.id))
        remind.options(after=DAY).later(db, 1)

    @shop.stripe.on("paid", retries=0)
    def retain_event(event: ReceivedEvent, db: Session) -> None:
        if is_failing:
            raise LookupError

    async with shop:
        is_failing = False
        if first != "evt_1":
            await shop.handle(first)
        is_failing = True
        await shop.handle()
        with shop.sessions.begin() as db:
            assert remind.cancel(db, 1)
        if is_deleted:
            leave_only_markers(app_db)
        assert not any("start_timer" in one for one in (await shop.replay(""))["failures"])
        is_failing = False
        await shop.handle("evt_2")
        assert "evt_2" not in shop.notes()
        assert "KeyEndedError" in str(await shop.incidents())


@pytest.mark.slow
@KINDS
@on_postgres
async def test_a_replay_that_cancels_a_key_and_enqueues_it_again_does_not_lose_it(app_db, kind):
    shop = Shop(app_db)
    shop.items, remind = list, register(shop, kind)

    @shop.stripe.on("paid")
    def restart_timer(event: ReceivedEvent, db: Session) -> None:
        remind.cancel(db, 1)
        remind.options(after=DAY).later(db, 1)

    async with shop:
        await shop.handle()
        await shop.replay()
        assert (await remind.get(1)).state == "pending"
        assert "KeyEndedError" in str(await shop.incidents())


@pytest.mark.slow
@KINDS
@pytest.mark.parametrize("key", [None, "{event}"])
@on_postgres
async def test_a_replay_opens_an_incident_if_an_older_event_has_cancelled_its_timer(
    app_db, kind, key
):
    shop, timers = Shop(app_db), []
    shop.items = list

    def job(db: Session, event: str) -> None: ...

    if kind == "job":
        suspend = shop.landed.job(key=key)(job)
    else:
        effect = shop.landed.effect(shop.api, name="suspend", key=key)
        suspend = effect(lambda api, event: api.post("/"))

    @shop.stripe.on("paid")
    def start_or_stop(event: ReceivedEvent, db: Session) -> None:
        if event.id == "evt_2":
            suspend.cancel(db, timers[-1])
        else:
            timers.append(suspend.options(after=DAY).later(db, f"after {event.id}"))

    async with shop:
        for id in ("evt_1", "evt_2", "evt_3"):
            await shop.handle(id)
        await shop.replay()  # its timer was cancelled by a live event
        assert "KeyEndedError" not in str(await shop.incidents())
        await shop.replay(id="evt_3")
        await shop.replay(id="evt_2")
        assert "a replay has cancelled it" in (await shop.replay("", "evt_3"))["failures"][0]
        await shop.replay(id="evt_3")
        assert "KeyEndedError" in str(await shop.incidents())


@pytest.mark.slow
@KINDS
@on_postgres
async def test_a_replay_keeps_a_timer_that_its_handler_starts_before_it_cancels_the_old_one(
    app_db, kind
):
    shop, timers = Shop(app_db), []
    shop.items = list

    def job(db: Session) -> None: ...

    effect = shop.landed.effect(shop.api, name="suspend", key=None)
    suspend = shop.landed.job(job) if kind == "job" else effect(lambda api: api.post("/"))

    @shop.stripe.on("paid")
    def postpone(event: ReceivedEvent, db: Session) -> None:
        new = suspend.options(after=DAY).later(db)
        if timers:
            suspend.cancel(db, timers[-1])
        timers.append(new)

    async with shop:
        for id in ("evt_1", "evt_2"):
            await shop.handle(id)
        for id in ("evt_1", "evt_2"):
            await shop.replay(id=id)
            assert (await suspend.get(timers[1])).state == "pending"
        assert "call cancel first" in str(await shop.incidents())


@pytest.mark.slow
@KINDS
@on_postgres
async def test_a_replay_does_not_report_a_timer_that_an_earlier_replay_has_replaced(app_db, kind):
    shop, timers = Shop(app_db), []
    shop.items = list

    def job(db: Session) -> None: ...

    effect = shop.landed.effect(shop.api, name="suspend", key=None)
    suspend = shop.landed.job(job) if kind == "job" else effect(lambda api: api.post("/"))

    @shop.stripe.on("paid")
    def postpone(event: ReceivedEvent, db: Session) -> None:
        if timers:
            suspend.cancel(db, timers[-1])
        timers.append(suspend.options(after=DAY).later(db))

    async with shop:
        await shop.handle()
        await shop.replay()
        with shop.sessions.begin() as db:
            assert suspend.cancel(db, timers[-1])
        await shop.replay()
        assert (len(timers), timers[-1].created) == (3, False)
