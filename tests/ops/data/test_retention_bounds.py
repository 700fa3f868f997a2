"""Retention bounds every table, and deduplication survives it."""

from __future__ import annotations

import json
import random
import re
from collections import Counter
from collections.abc import AsyncIterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager
from datetime import timedelta
from types import SimpleNamespace
from typing import Any

import httpx
import pytest
from sqlalchemy import create_engine, func, select, text, update
from sqlalchemy.orm import Session, sessionmaker

from landed import (
    Api,
    ConfigurationError,
    KeyEndedError,
    KeyProblem,
    Landed,
    NotReplaceableError,
    OutcomePendingError,
    PayloadMismatchError,
)
from landed.db.schema import scripts
from landed.effects.rules.states import Success
from landed.effects.rules.transitions import OrderPolicy
from landed.effects.store import ordering, records
from landed.idempotency import tables as key_tables
from landed.inbox import receipts
from landed.inbox.classification import TYPE_IGNORED
from landed.ops.data import retention
from landed.ops.history import timeline
from landed.ops.monitoring import invariants
from landed.providers import Stripe
from landed.queue.store import completion, tasks
from landed.testing import harness
from landed.testing.app_harness import Harness
from tests.support import work_records
from tests.support.databases import AppDb, on_postgres
from tests.support.expiry import DAY, POLICY, aged, event_ids, expire, handled_event, settle
from tests.support.internals import OrderConflictError, all_tasks, tables
from tests.support.keyed import run_keyed
from tests.support.pages import Page

pytestmark = pytest.mark.slow


def test_every_table_has_a_retention_policy():
    statements = [
        statement
        for version in range(1, scripts.VERSION + 1)
        for statement in scripts.read_changes("postgresql", "application", version)
    ]
    created = re.findall(r"CREATE TABLE [A-Z ]*landed\.landed_(\w+)", "\n".join(statements))
    assert set(created) == set(retention.POLICIES)


# --- A generated history, compared with a model and with the provider's records


class Resending(Stripe):
    """The harness dates each delivery, whereas a real redelivery keeps the time of its event."""

    volatile_paths = (("created",),)


class RetentionShop:
    """An application that records everything it executes."""

    def __init__(self, db: AppDb) -> None:
        self.sessions = sessionmaker(db.engine)
        self.landed = landed = Landed("tests", self.sessions)
        self.stripe = landed.webhooks(Resending())
        self.bus = landed.outbox("bus", "https://bus.test")
        self.executed: list[tuple[str, str]] = []
        self.harness: Harness

        @landed.effect(Api("bank", "https://bank.test"), key="{key}", fail_on=400)
        async def pay(api, key: str, amount: int = 0):
            return await api.post("/payments", json={"key": key})

        @pay.done(handles_given_up=True)
        def paid(result, db: Session) -> None:
            self.executed.append(("done", result.key))

        @landed.job(key="{key}")
        def export(db: Session, key: str, amount: int = 0) -> None:
            self.executed.append(("job", key))

        @self.stripe.on("paid")
        def handle(event, db: Session) -> None:
            self.executed.append(("event", event.id))
            pay.later(db, f"{event.id}-event", 0)
            self.bus.publish(db, "handled", event.id, key="all")

        self.pay, self.export = pay, export

    def bank(self, request: httpx.Request) -> httpx.Response:
        """Act as a provider without idempotency keys. An effect's key selects the response."""
        key = json.loads(request.content)["key"]
        self.executed.append(("effect", key))
        if key.startswith("lost"):
            raise httpx.ReadTimeout("the response was lost")
        return httpx.Response(400 if key.startswith("bad") else 200, json={"id": key})

    async def wait(self, days: float) -> None:
        """Let time pass while no worker runs, and then run one."""
        self.harness._clock.us += int(days * DAY)
        await self.harness.settle()

    def enqueue(self, function: Any, *args: Any, **options: Any) -> Any:
        with self.sessions.begin() as db:
            return function(db, *args, **options)

    def inspect(self, work: Any) -> Any:
        return self.harness._database.transact(work)


@asynccontextmanager
async def opened(db: AppDb) -> AsyncIterator[RetentionShop]:
    shop = RetentionShop(db)
    with db.engine.connect() as conn, conn.begin():
        async with harness(shop.landed, conn) as shop.harness:
            shop.harness.respond(shop.pay, shop.bank)
            yield shop


async def test_later_adds_nothing_after_retention_has_deleted_a_confirmed_effect(app_db):
    async with opened(app_db) as shop:
        assert shop.enqueue(shop.pay.later, "ok", 5).created
        await shop.wait(0)
        assert (await shop.pay.get("ok")).arguments == {"key": "ok", "amount": 5}
        await shop.wait(15)
        assert (await shop.pay.get("ok")).arguments == {}, "retention has deleted the effect"
        assert not shop.enqueue(shop.pay.later, "ok", 5).created
        await shop.wait(1)
        assert shop.executed == [("effect", "ok"), ("done", "ok")]


KEYS = ("ok1", "ok2", "ok3", "bad", "lost")


async def check_history(db: AppDb, seed: int) -> None:
    rng = random.Random(seed)
    first: dict[tuple[str, str], int] = {}
    conflicts: set[str] = set()
    async with opened(db) as shop:

        async def submit(kind: str, key: str, amount: int) -> None:
            is_new = (kind, key) not in first
            is_same = first.setdefault((kind, key), amount) == amount
            if kind == "event":
                await shop.harness.receive(shop.stripe, "paid", {"amount": amount}, id=key)
                conflicts.update([] if is_same else [key])
                return
            later = (shop.pay if kind == "effect" else shop.export).later
            try:
                created = shop.enqueue(later, key, amount).created
            except PayloadMismatchError:
                created = None
            except KeyEndedError:
                created = "ended"
            if kind == "effect" and key == "bad" and (kind, key) in shop.executed:
                assert created == "ended"  # a rejected key is refused, whatever its arguments are
            else:
                assert created == (is_new if is_same else None), (kind, key)

        shop.enqueue(shop.export.options(after=timedelta(days=3650)).later, "next year")
        for _ in range(50):
            if rng.random() < 0.25:
                await shop.wait(rng.choice([0, 1, 13, 15, 15]))
            else:
                kind = rng.choice(["event", "effect", "job"])
                await submit(kind, rng.choice(KEYS), rng.choice([1] * 6 + [2]))
        for days in (0, 1, 15, 15):
            await shop.wait(days)

        events = {key for kind, key in first if kind == "event"}
        paid = {key for kind, key in first if kind == "effect"} | {f"{id}-event" for id in events}
        unknown = {key for key in paid if key.startswith("lost")}
        await check_rows(shop, conflicts, events & {"lost"}, unknown)
        for (kind, key), amount in list(first.items()):
            await submit(kind, key, amount)
        await shop.wait(0)
        expected = {*first, *(("effect", k) for k in paid), *(("done", k) for k in paid - unknown)}
        assert Counter(shop.executed) == Counter(expected)
        assert sorted(message.data for message in shop.harness.published(shop.bus)) == sorted(
            events
        )
        for key in paid:
            try:
                result = await shop.pay.now(key, first.get(("effect", key), 0))
            except OutcomePendingError as error:
                result = error.result
            assert (result.key, result.succeeded) == (key, {"ok": True, "ba": False}.get(key[:2]))


async def check_rows(
    shop: RetentionShop, conflicts: set[str], open_events: set[str], open_effects: set[str]
) -> None:
    """Check that exactly the unfinished work is left, long after everything else has finished."""

    def check(db):
        def values(column, *conditions):
            return sorted(db.conn.scalars(select(column).where(*conditions)))

        assert values(tables.receipts.c.event_id) == sorted([*conflicts, *open_events])
        assert values(tables.effects.c.effect_key) == sorted(open_effects)
        assert values(all_tasks.c.key, all_tasks.c.kind == "job") == ["next year"]
        others = values(all_tasks.c.kind, all_tasks.c.kind.not_in(["job", "alert"]))
        assert others == (["handler", "message"] if "lost" in open_events else [])
        effect_ids = set(values(tables.effects.c.effect_id))
        assert set(values(tables.effect_causes.c.effect_id)) == effect_ids
        attempted = set(values(tables.attempts.c.task_id))
        assert effect_ids <= attempted <= effect_ids | set(values(all_tasks.c.task_id))
        ids = values(tables.receipts.c.receipt_id) + values(tables.effects.c.effect_id)
        assert set(values(tables.quarantine.c.receipt_id)) <= set(ids)
        assert set(timeline.load_timelines(db, ids)) == set(ids)
        assert invariants.check(db) == []

    await shop.inspect(check)


@pytest.mark.parametrize(
    "seed", [0, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(1, 20))]
)
async def test_random_histories_with_retention_run_all_work_once_and_keep_only_unfinished_work(
    app_db, seed
):
    await check_history(app_db, seed)


# --- Jobs and effects that have only a marker


async def test_a_rejected_effect_deleted_by_retention_accepts_only_one_replacement_effect(app_db):
    async with opened(app_db) as shop:
        later = shop.pay.later
        for key in ("bad", "ok1"):
            shop.enqueue(later, key)
        for is_first in (True, False):
            for days in (0, 15):
                await shop.wait(days)
            assert await shop.inspect(lambda db: count(db.conn, tables.effects)) == 0
            assert shop.enqueue(shop.pay.options(replaces="bad").later, "ok2").created is is_first
            for old, why in (("bad", "already has a replacement"), ("ok1", "executed")):
                with pytest.raises(NotReplaceableError, match=why):
                    shop.enqueue(shop.pay.options(replaces=old).later, "ok3")
        assert not shop.enqueue(shop.pay.cancel, "ok1", run_done=False)
        assert not shop.enqueue(shop.pay.reschedule, "ok1", after=timedelta(days=1))
        assert sorted(key for kind, key in shop.executed if kind == "effect") == [
            "bad",
            "ok1",
            "ok2",
        ]


def count(conn, table) -> int:
    return conn.scalar(select(func.count()).select_from(table))


def request(db, key, **options):
    return records.request(db, work_records.effect_request(key, **options))


def test_an_effect_version_deleted_by_retention_still_supersedes_older_ones_and_cannot_be_reused(
    app_db,
):
    def enqueue(conn, key, version):
        order = records.OrderedEffect(
            domain="d", key="k", version=version, policy=OrderPolicy.STRICT
        )
        return request(app_db.on(conn), key, order=order).effect_id

    app_db.transact(
        lambda conn: work_records.run_attempt(
            app_db.on(conn), enqueue(conn, "v5", 5), Success(b"ok")
        )
    )
    expire(app_db, days=2)
    with app_db.engine.begin() as conn:
        assert count(conn, tables.effects) == 0
        enqueue(conn, "v5", 5)
        enqueue(conn, "v5", None)
        assert count(conn, tables.effects) == 0
        with pytest.raises(OrderConflictError):
            enqueue(conn, "another v5", 5)
        contract = SimpleNamespace(tombstone=True, fence=None)
        for version, is_old in ((4, True), (6, False)):
            effect = work_records.read_effect(conn, enqueue(conn, f"v{version}", version))
            assert ordering.is_overtaken(conn, effect, contract) is is_old
            assert (ordering.newer_confirmed_us(conn, effect) is not None) is is_old


# --- Events that are evidence, unhandled, or part of a replay


def store(db, id="e", **options):
    arrival = work_records.new_receipt(id, **options)
    return db.transact(lambda conn: receipts.store_receipts(db.on(conn), [arrival]))[0]


def test_an_ignored_event_deleted_by_retention_is_accepted_on_redelivery_once_it_has_a_handler(
    app_db,
):
    store(app_db, disposition=TYPE_IGNORED)
    expire(app_db, days=2)
    assert event_ids(app_db) == []
    results = [store(app_db, disposition=TYPE_IGNORED), store(app_db), store(app_db)]
    assert [(type(result), result.disposition) for result in results] == [
        (receipts.DuplicateReceipt, "ignored"),
        (receipts.StoredReceipt, "accepted"),
        (receipts.DuplicateReceipt, "accepted"),
    ]
    with app_db.engine.connect() as conn:
        assert (count(conn, all_tasks), count(conn, tables.receipts)) == (1, 1)


# --- A duplicate that arrives while its row is being deleted

JOB = tasks.NewTask(kind="job", function="export", key="7", body=b"{}", arguments_digest=b"0")


@on_postgres
@pytest.mark.parametrize("is_broken", [False, True])
@pytest.mark.parametrize("first", ["receipts", "effects", "tasks"])
def test_a_duplicate_that_races_with_retention_deleting_the_original_is_not_stored(
    app_db, first, is_broken
):
    """With ``is_broken``, the insert checks only the marker, and relies on the unique index."""
    submit = {
        "receipts": lambda db: receipts.store_receipts(db, [work_records.new_receipt("e")]),
        "effects": lambda db: request(db, "invoice/1"),
        "tasks": lambda db: tasks.add_once(db, JOB),
    }[first]
    handled_event(app_db)
    with app_db.engine.begin() as conn:
        tasks.add_once(app_db.on(conn), JOB)
        completion.cancel(
            app_db.on(conn), conn.scalars(select(tables.tasks.c.task_id)).all(), why=""
        )
        for function in scripts.read_changes("postgresql", "application", 1):
            if is_broken and "FUNCTION landed.landed_has_" in function:
                conn.exec_driver_sql(function.replace(" t WHERE ", " t WHERE false AND "))
    settle(app_db)
    aged(app_db, days=2)
    is_waiting = text(
        "SELECT count(*) FROM pg_locks WHERE pg_backend_pid() = ANY (pg_blocking_pids(pid))"
    )
    with ThreadPoolExecutor(1) as pool, app_db.engine.connect() as conn:
        position: retention.SweepPosition | None = retention.SweepPosition()
        while position is not None:
            _, position = retention.sweep(app_db.on(conn), POLICY, position)
        duplicate = pool.submit(app_db.transact, lambda other: submit(app_db.on(other)))
        while not (duplicate.done() or conn.scalar(is_waiting)):
            pass
        conn.commit()
        duplicate.result()
        left = (tables.receipts, tables.effects, tables.effect_causes, all_tasks)
        assert any(count(conn, table) for table in left) is is_broken


# --- Stored responses, and the setting


@pytest.mark.parametrize(("options", "erased"), [({}, 1), ({"response_ttl": timedelta.max}, 0)])
def test_idempotent_requests_erase_expired_stored_responses_when_no_worker_runs(
    app_db, monkeypatch, options, erased
):
    monkeypatch.setattr("landed.idempotency.key_store._ERASE_EVERY", 3)
    level = {"isolation_level": "REPEATABLE READ"} if app_db.is_postgres and erased else {}
    landed, orders = Landed("tests", app_db.engine.execution_options(**level), **options), []

    def order(db: Session, item: str) -> str:
        orders.append(item)
        return item

    for key, days in (("old", 2), ("recent", 13), ("third", 0)):
        run_keyed(landed, order, key, item=key)
        with app_db.engine.begin() as conn:
            conn.execute(
                update(key_tables.keys).values(
                    recorded_at=key_tables.keys.c.recorded_at - days * DAY
                )
            )
    with app_db.engine.connect() as conn:
        assert conn.scalar(select(func.count(key_tables.keys.c.erased_at))) == erased
    assert run_keyed(landed, order, "recent", item="recent") == "recent"
    with pytest.raises(KeyProblem, match="different request"):
        run_keyed(landed, order, "old", item="another")
    if erased:
        with pytest.raises(KeyProblem, match="completed, but its result is not stored"):
            run_keyed(landed, order, "old", item="old")
    assert orders == ["old", "recent", "third"]


def with_providers(key_days: int, **options: Any) -> Landed:
    landed = Landed("shop", create_engine("sqlite://"), **options)
    landed.webhooks(Stripe(secret="whsec_" + "t" * 32))
    bank = Api(
        "bank",
        "https://bank.test",
        idempotency_ttl=timedelta(days=key_days),
    )
    landed.effect(bank, name="pay", key="{key}")(lambda api, key: api.post("/"))
    return landed


@pytest.mark.parametrize(
    ("key_days", "message"),
    [
        (1, r"stripe retries a delivery for 3 days.*retention=timedelta\(days=3\)"),
        (30, r"bank remembers an idempotency key for 30 days.*retention=timedelta\(days=30\)"),
    ],
)
async def test_a_retention_that_is_too_short_for_a_provider_fails_at_startup(key_days, message):
    with pytest.raises(ConfigurationError, match=message):
        await with_providers(key_days, retention=timedelta(days=2)).start()
    default = retention.policy_of(with_providers(key_days).runtime.registry)
    assert default.age_us == max(14, key_days) * DAY


def test_the_retention_guides_example_sets_one_period_for_work_and_stored_responses():
    sessions = sessionmaker(create_engine("sqlite://"))
    page = Page("docs/operations/data.md", Landed=Landed, sessions=sessions, timedelta=timedelta)
    page.run_sync("retention=timedelta")
    assert retention.policy_of(page["landed"].runtime.registry).age_us == 30 * DAY
    assert page["landed"]._resources.keys.response_ttl == timedelta(days=30)
