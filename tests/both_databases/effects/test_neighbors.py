"""One item's failure, or one transaction's order of keys, does not hold up the others."""

import asyncio
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

import pytest
from sqlalchemy import Engine, event, select, text, update
from sqlalchemy.orm import Session

from landed import ReceivedEvent, Tombstoned
from landed._internal.task_errors import ActionRejectedError, RetryTransactionError
from landed.db.tables import order_heads
from landed.db.tables import tasks as task_rows
from landed.effects import Contract, Fence
from landed.outbox import Delivered
from tests.both_databases.conftest import DIGEST_KEY
from tests.both_databases.effects.test_effect_options import enqueue, sqlite_only, work
from tests.both_databases.effects.test_next_step import Shop

postgres_only = pytest.mark.parametrize("app_db", ["postgres"], indirect=True)
IN_ORDER = {"key": "{order}/{revision}", "order_by": "{order}"}


@pytest.fixture(autouse=True)
def _key(monkeypatch):
    monkeypatch.setenv("LANDED_DIGEST_KEY", DIGEST_KEY.decode())


@asynccontextmanager
async def working(shop):
    worker = shop.landed.worker(grace_s=0.1)
    running = asyncio.create_task(worker.run())
    try:
        async with asyncio.timeout(15):
            yield
    finally:
        worker.stop()
        await running


class Sink:
    """A destination that never responds to the key ``slow``."""

    def __init__(self):
        self.received = asyncio.Queue()

    async def send(self, message):
        self.received.put_nowait(message)
        if message.order_key == "slow":
            await asyncio.Event().wait()
        return Delivered()


@pytest.mark.parametrize("app_db", ["postgres"], indirect=True)
@pytest.mark.parametrize("version", [None, "{revision}"])
async def test_transactions_that_use_order_keys_in_opposite_order_do_not_deadlock(app_db, version):
    shop, sink = Shop(app_db, contract=Contract(fence=Fence())), Sink()
    stock = shop.landed.outbox("stock", sink)
    reserve = shop.effect(key="{order}/{revision}", order_by="{order}", version=version)

    def use(db, sku, revision):
        db.execute(text("SET LOCAL lock_timeout = 1000"))  # one thread runs both transactions
        stock.publish(db, "reserved", revision, key=sku)
        reserve.later(db, sku, revision)

    async with shop:
        with shop.sessions() as first, shop.sessions() as second:
            for db, sku, revision in (second, 7, 2), (first, 8, 1), (second, 8, 2), (first, 7, 1):
                use(db, sku, revision)
            with first.begin_nested() as savepoint:
                use(first, 7, 9)
                savepoint.rollback()
            use(second, 7, 3)
            first.execute(text("SET CONSTRAINTS ALL IMMEDIATE"))
            locks = "SELECT count(*) FROM pg_locks WHERE pid = pg_backend_pid() AND objsubid = 2"
            assert first.scalar(text(locks)) > 1, "the commit locks its keys before it numbers them"
            first.commit()
            second.commit()
        await shop.work()
    with app_db.engine.connect() as conn:  # Python and SQL hash a key alike
        assert conn.scalar(select(order_heads.c.last_version).filter_by(order_key="order/7")) == 3
    sent = [sink.received.get_nowait() for _ in range(sink.received.qsize())]
    fences = [(one.url.path, one.headers["landed-fence"]) for one in shop.requested]
    for sku, revisions in (7, [1, 2, 3]), (8, [1, 2]):
        messages = [(int(one.data), one.order_seq) for one in sent if one.order_key == str(sku)]
        assert messages == [(n, n) for n in revisions]
        expected = [(f"/charge/{sku}/{n}", f"acme/order%2F{sku}/{n}") for n in revisions]
        assert [one for one in fences if f"/{sku}/" in one[0]] == expected


@sqlite_only
@pytest.mark.real_loop
@pytest.mark.parametrize("fault", ["a bug", "one endpoint is down"])
async def test_one_failing_effect_function_does_not_block_other_effects_of_the_same_api(
    app_db, fault
):
    shop, calls = Shop(app_db, concurrency=1), asyncio.Queue()
    capture = shop.effect("capture")
    shop.statuses["/notes"] = 500

    @shop.landed.effect(shop.api, key="{customer}")
    async def note(api, customer: int):
        calls.put_nowait(customer)
        return await api.post({"one endpoint is down": "/notes"}[fault])

    async with shop:
        with shop.sessions.begin() as db:
            for customer in range(15):
                note.later(db, customer)
        async with working(shop):
            for _ in range(15 if fault == "a bug" else 5):
                await calls.get()
            assert (await capture.now(7)).succeeded


@sqlite_only
@pytest.mark.parametrize(("retries", "crashes", "runs"), [(0, 2, 1), (2, 3, 0), (3, 3, 1)])
async def test_a_task_that_kills_its_worker_stops_after_its_retries(app_db, retries, crashes, runs):
    shop, calls = Shop(app_db), []

    @shop.landed.job(retries=retries)
    def resize(db: Session, image: int):
        calls.append(image)

    async with shop:
        enqueue(shop, resize, 7)
        with app_db.engine.begin() as conn:  # what the killed workers have left
            conn.execute(update(task_rows).values(expired_leases=crashes))
            conn.execute(text("UPDATE landed_tasks SET attempts = :n"), {"n": crashes - 1})
        await shop.work()
        assert (len(calls), len(shop.incidents())) == (runs, 1 - runs)


@dataclass
class Payment:
    intent: str


@dataclass
class Subscription:
    plan: str


@sqlite_only
async def test_an_event_is_not_validated_against_the_model_of_a_handler_whose_filter_skips_it(
    app_db,
):
    shop, handled = Shop(app_db), []

    @shop.stripe.on("completed", when=lambda event: event.object["mode"] == "payment")
    def paid(event: ReceivedEvent[Payment], db: Session):
        handled.append(event.data)

    @shop.stripe.on("completed", when=lambda event: event.object["mode"] == "subscription")
    def subscribed(event: ReceivedEvent[Subscription], db: Session):
        handled.append(event.data)

    async with shop:
        await shop.deliver("completed", {"mode": "payment", "intent": "pi_1"}, "evt_1")
        await shop.deliver("completed", {"mode": "subscription", "intent": "pi_2"}, "evt_2")
        await shop.work()
        assert handled == [Payment("pi_1")]
        assert [one["kind"] for one in shop.incidents()] == ["quarantined"]


@postgres_only
@pytest.mark.real_loop
@pytest.mark.parametrize("kind", ["message", "effect"])
async def test_a_commit_that_waits_for_a_deferred_foreign_key_holds_no_order_key_lock(app_db, kind):
    shop = Shop(app_db)
    bus, charge = shop.landed.outbox("bus", Sink()), shop.effect(**IN_ORDER)

    def use(db, revision):
        return (
            bus.publish(db, "x", 1, key=7) if kind == "message" else charge.later(db, 7, revision)
        )

    async with shop:
        with shop.sessions() as first, shop.sessions() as second:
            line = "line (note int REFERENCES notes DEFERRABLE INITIALLY DEFERRED)"
            first.execute(text(f"CREATE TABLE {line}; INSERT INTO notes VALUES (7)"))
            first.commit()
            second.execute(text("SELECT FROM notes FOR UPDATE"))
            use(first, 1)
            first.execute(text("INSERT INTO line VALUES (7)"))
            is_waiting = text(
                f"SELECT pg_blocking_pids({first.scalar(text('SELECT pg_backend_pid()'))})"
            )
            committing = asyncio.create_task(asyncio.to_thread(first.commit))
            while not (second.scalar(is_waiting) or committing.done()):
                await asyncio.sleep(0.01)
            use(second, 2)
            second.commit()
            await committing
            first.execute(text("DROP TABLE line"))
            first.commit()


@postgres_only
async def test_a_worker_starting_an_attempt_does_not_block_an_enqueue_with_the_same_order_key(
    app_db,
):
    shop, enqueued = Shop(app_db), []
    charge = shop.effect(**IN_ORDER)
    charge.tombstone(lambda api, order, revision=0: Tombstoned())

    def commit_meanwhile(_conn, _cursor, statement, *_):
        if "INSERT INTO landed.landed_attempts" in statement and not enqueued:
            with shop.sessions.begin() as db:
                db.execute(text("SET LOCAL lock_timeout = 500"))
                enqueued.append(charge.later(db, 7, 2))

    async with shop:
        enqueue(shop, charge, 7, 1)
        event.listen(Engine, "after_cursor_execute", commit_meanwhile)
        try:
            await shop.work()
        finally:
            event.remove(Engine, "after_cursor_execute", commit_meanwhile)
    assert [one.url.path for one in shop.requested] == ["/charge/7/1", "/charge/7/2"]


@sqlite_only
async def test_a_latest_wins_effect_unblocks_the_next_ordered_effect_after_a_release_removes_that_option(
    app_db,
):
    old, new = (Shop(app_db, contract=Contract(fence=Fence())) for _ in range(2))
    before, after = old.effect(**IN_ORDER, latest_wins=True), new.effect(**IN_ORDER)
    async with old, new:
        new.statuses["/charge/7/1"] = 429
        enqueue(old, before, 7, 1)
        enqueue(new, after, 7, 2)
        await new.work()
        new.statuses.clear()
        await work(new)
        assert (await after.get("7/2")).succeeded


@postgres_only
async def test_cancelling_in_a_repeatable_read_transaction_still_wakes_the_next_ordered_effect(
    app_db,
):
    shop = Shop(app_db)
    charge, shop.statuses["/charge/7/1"] = shop.effect(**IN_ORDER, retries=0), 401
    async with shop:
        enqueue(shop, charge, 7, 1)
        await shop.work()
        with shop.sessions() as db:
            db.execute(text("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SELECT"))
            enqueue(shop, charge, 7, 2)
            await shop.work()
            with pytest.raises(RetryTransactionError):
                charge.cancel(db, "7/1")
        with shop.sessions.begin() as db:
            assert charge.cancel(db, "7/1")
        await shop.work()
        assert (await charge.get("7/2")).succeeded


async def test_done_functions_run_in_order_when_a_later_effect_is_cancelled_before_an_earlier_one_ends(
    app_db,
):
    shop = Shop(app_db)
    charge, shop.statuses["/charge/7/1"] = shop.effect(**IN_ORDER, retries=0, has_done=True), 401
    async with shop:
        enqueue(shop, charge, 7, 1)
        enqueue(shop, charge.options(deadline=datetime(2000, 1, 1, tzinfo=UTC)), 7, 2)
        await shop.work()
        assert (await charge.get("7/2")).state == "cancelled"
        shop.resolve(*shop.incidents(), "discard")
        await shop.work()
    assert [result.key for result in shop.results] == ["7/1", "7/2"]


@postgres_only
async def test_a_running_task_does_not_block_resolving_its_incident(app_db):
    shop, counts = Shop(app_db), []

    @shop.landed.job
    def index(db: Session, product: int):
        if counts and product == 0:  # an operator acts during this attempt
            shop.resolve(*shop.incidents(), "discard")
            counts.append(shop.incidents()[0]["count"])
            with pytest.raises(ActionRejectedError, match="It is running"):
                shop.resolve(*shop.incidents(), "discard")
            return
        raise ConnectionError

    async with shop:
        jobs = [enqueue(shop, index, product) for product in range(3)]
        await work(shop, rounds=10)
        counts.append(shop.incidents()[0]["count"])
        with shop.sessions.begin() as db:
            index.reschedule(db, jobs[0], after=timedelta(0))
        await shop.work()
        assert [(await index.get(one)).state for one in jobs] == ["done", "cancelled", "cancelled"]
        assert (counts, shop.incidents()) == ([3, 1], [])
