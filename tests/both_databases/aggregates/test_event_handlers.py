"""``@store.on`` runs handlers once and in order for the events of each aggregate."""

from __future__ import annotations

import asyncio
import json
import os
import shutil
import sys
from contextlib import asynccontextmanager
from datetime import timedelta
from pathlib import Path
from types import SimpleNamespace
from uuid import uuid4

import httpx
import pytest
from sqlalchemy import create_engine, delete, select, text, update
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session
from sqlalchemy.pool import NullPool

from landed import ConfigurationError, Key, Rejected
from landed.aggregates import AggregateEvent, Store
from landed.aggregates import handlers as aggregate_events
from landed.db.tables import FEED_CURSOR, effects, meta, receipts
from landed.db.tables import tasks as task_rows
from landed.log import AggregateKey, Event, FeedRead, Write
from landed.ops import invariants
from landed.testing import crash_test
from tests.both_databases.aggregates.shop import Card, Issued, Redeemed, back_up, evolve_card, issue
from tests.both_databases.sample_app import SampleApp, note
from tests.support.async_drivers import ASYNC_DRIVERS

pytestmark = pytest.mark.usefixtures("digest_key")


def redeem(_card: Card, cents: int) -> list[Redeemed]:
    return [Redeemed(cents)]


class Killed(BaseException):
    """The end of a worker process."""


class Cards(SampleApp):
    """An application whose log is in its database, or beside it."""

    def __init__(self, db, driver: str | None = None, log: str | None = None) -> None:
        super().__init__(db, driver)
        self.store = Store(self.landed, log)
        self.cards = self.store.aggregate("card", Card(), evolve_card)

    def record(self, *events, name: str = "record", **options) -> None:
        @self.store.on(self.cards, *events, name=name, **options)
        def record(event: AggregateEvent, db: Session) -> None:
            db.execute(note(f"{name} {event.aggregate_id} {event.data.cents}"))

    async def do(self, function, card: str, cents: int) -> None:
        await self.store.execute(self.cards[card], function, cents, key=Key.shared(str(uuid4())))

    async def work_until(self, count: int) -> list[str]:
        """Work until there are that many rows. PostgreSQL's feed waits for other tests' transactions."""
        await self.work()
        async with asyncio.timeout(30):
            while len(self.notes()) < count:
                await self.work()
        return self.notes()

    def rows(self, table) -> list:
        with self.db.engine.connect() as conn:
            return list(conn.execute(select(table)))

    def assert_consistent(self) -> None:
        with self.db.engine.connect() as conn:
            assert invariants.check(self.landed.runtime.app_context.on(conn)) == []

    def kill_at(self, point: str | None) -> None:
        def on_event(name, fields) -> None:
            if name == "crash_point" and fields["point"] == point:
                raise Killed

        self.landed.runtime.on_event = on_event


async def append(cards: Cards, key: AggregateKey, type_major: int, value: bytes) -> None:
    """Write to the application's log as a device does."""
    event = Event.new(type_major, value, client_seq=1, event_id=uuid4())
    write = Write.to(key, [event], client_id=uuid4(), expected_version=0)
    await cards.store._log.run_on_log(lambda log: log.write(write))


@asynccontextmanager
async def recording(db, *events, **options):
    cards = Cards(db)
    cards.record(*(events or [Redeemed]), **options)
    async with cards:
        yield cards


def with_receipt_effect(db) -> Cards:
    cards = Cards(db)
    cards.api = type(cards.api)("acme", "https://acme.example", idempotency_ttl=timedelta(days=1))
    cards.api.transport = httpx.MockTransport(cards._record_and_respond)

    @cards.landed.effect(cards.api, key="{id}")
    async def send_receipt(api, id: str, card: str):
        return await api.post("/receipts", json={"card": card})

    @send_receipt.done
    def sent(result, db: Session) -> None:
        db.execute(note("sent"))

    @cards.store.on(cards.cards, Redeemed)
    def enqueue(event: AggregateEvent, db: Session) -> None:
        send_receipt.later(db, event.id, event.aggregate_id)

    return cards


async def test_a_handled_aggregate_event_creates_one_receipt_and_one_effect(app_db):
    async with with_receipt_effect(app_db) as cards:
        await cards.do(issue, "gift-1", 100)
        vouchers = cards.store.aggregate("voucher", Card(), evolve_card)
        await cards.store.execute(vouchers["gift-1"], redeem, 1, key=Key.shared("voucher"))
        await cards.do(redeem, "gift-1", 5)
        assert await cards.work_until(1) == ["sent"]
        (receipt,) = cards.rows(receipts)
        assert (receipt.source, receipt.type) == ("aggregates", "card.redeemed")
        assert (receipt.auth_method, receipt.transport) == ("log", "log")
        assert receipt.subject == "card/gift-1"
        assert [effect.state for effect in cards.rows(effects)] == ["confirmed"]
        assert [json.loads(one.content) for one in cards.requested] == [{"card": "gift-1"}]
        assert await cards.landed.worker().run_until_idle() == 0


@pytest.mark.parametrize(
    "app_db", ["sqlite", pytest.param("postgres", marks=pytest.mark.long)], indirect=True
)
@pytest.mark.parametrize("point", [1, 7, 8, 13, 14, 15, 16, 18, 19, 20])
async def test_an_aggregate_event_causes_one_effect_and_one_done_call_although_the_worker_crashes(
    app_db, point
):
    async with with_receipt_effect(app_db) as cards:
        await cards.do(redeem, "c", 5)
        cards.kill_at(f"crash-{point}")
        with pytest.raises(Killed):
            await cards.work_until(1)
        cards.kill_at(None)
        for _ in range(4):
            with app_db.engine.begin() as conn:
                conn.execute(update(task_rows).values(lease_until=1, ready_at=1))
                conn.execute(
                    update(effects).where(effects.c.state == "sending").values(send_deadline=1)
                )
            await cards.work()
        assert cards.notes() == ["sent"]
        assert [effect.state for effect in cards.rows(effects)] == ["confirmed"]
        assert len({request.headers["idempotency-key"] for request in cards.requested}) == 1
        assert len(cards.rows(receipts)) == 1
        cards.assert_consistent()


async def test_a_handler_renamed_with_an_alias_takes_over_pending_events_and_repeats_none(app_db):
    async with recording(app_db, name="old") as old:
        await old.do(redeem, "c", 1)
        await old.work_until(1)
        await old.do(redeem, "c", 2)
        old.kill_at("crash-7")
        with pytest.raises(Killed):
            await old.work_until(2)
    with app_db.engine.begin() as conn:
        conn.execute(update(task_rows).values(lease_until=1))
    async with recording(app_db, name="new", aliases=["old"]) as new:
        await new.do(redeem, "c", 3)
        assert await new.work_until(3) == ["old c 1", "new c 2", "new c 3"]
        new.assert_consistent()


@pytest.mark.real_loop
@pytest.mark.parametrize("dialect", ["sqlite", pytest.param("postgres", marks=pytest.mark.long)])
async def test_the_crash_test_helper_injects_crashes_into_both_the_log_feed_and_the_event_handler(
    request, tmp_path: Path, dialect: str
):
    urls: dict[int, str] = {}

    def make_app(number: int) -> Cards:
        if number not in urls and dialect == "sqlite":
            template = request.getfixturevalue("sqlite_template")
            urls[number] = f"sqlite:///{shutil.copy(template, tmp_path / f'{number}.db')}"
        elif number not in urls:
            cluster = request.getfixturevalue("postgres_cluster")
            urls[number] = cluster.url(cluster.create(request.getfixturevalue("postgres_template")))
        engine = create_engine(urls[number], poolclass=NullPool)
        cards = Cards(SimpleNamespace(url=urls[number], engine=engine))
        cards.record(Redeemed)
        return cards

    async def scenario(cards: Cards) -> None:
        await cards.store.execute(cards.cards["c"], redeem, 5, key=Key.shared("k"))

    def check(cards: Cards) -> None:
        assert cards.notes() == ["record c 5"]

    survived = [boundary.description for boundary in await crash_test(make_app, scenario, check)]
    for moment in ("before", "after"):
        for table in ("meta", "notes"):
            assert any(what.startswith(moment) and table in what for what in survived), survived


async def test_the_feed_cursor_commits_with_the_receipts_and_deleting_the_cursor_repeats_no_event(
    app_db, monkeypatch
):
    monkeypatch.setattr(aggregate_events, "PAGE", 3)
    is_cursor = meta.c.name.startswith(FEED_CURSOR)

    def cursors():
        return app_db.transact(lambda conn: conn.execute(meta.select().where(is_cursor)).all())

    async with recording(app_db) as cards:
        for cents in range(8):
            await cards.do(redeem, "c", cents)
        before = cursors()
        cards.kill_at("crash-1")
        with pytest.raises(Killed):
            await cards.work_until(1)
        assert (cards.rows(receipts), cursors()) == ([], before)
        cards.kill_at(None)
        expected = [f"record c {cents}" for cents in range(8)]
        assert await cards.work_until(8) == expected
        with app_db.engine.begin() as conn:
            conn.execute(delete(meta).where(is_cursor))
        assert await cards.work_until(8) == expected
        assert len(cards.rows(receipts)) == 8
        cards.assert_consistent()


async def test_async_handlers_get_an_aggregates_events_typed_and_in_order_even_if_one_handler_fails_once(
    app_db,
):
    cards = Cards(app_db, "postgresql+psycopg" if app_db.is_postgres else "sqlite+aiosqlite")
    failures, done = [RuntimeError("once")], asyncio.Event()

    @cards.store.on(cards.cards, Issued, backoff=timedelta(milliseconds=20))
    async def issued(event: AggregateEvent, db: AsyncSession) -> None:
        await db.execute(note(f"{event.aggregate_id} {event.version} {event.data!r}"))
        if failures:
            raise failures.pop()

    @cards.store.on(cards.cards, Redeemed)
    async def redeemed(event: AggregateEvent[Redeemed], db: AsyncSession) -> None:
        await db.execute(note(f"{event.aggregate_id} {event.version} {event.data!r}"))
        done.set()

    id = str(uuid4())
    async with cards, cards.landed.lifespan():
        await cards.do(issue, id, 100)
        await cards.do(redeem, id, 5)
        await done.wait()
    assert cards.notes() == [f"{id} 1 Issued(cents=100)", f"{id} 2 Redeemed(cents=5)"]


@pytest.mark.parametrize("app_db", ["postgres"], indirect=True)
async def test_workers_of_an_old_and_a_new_release_handle_each_aggregate_event_once_in_order(
    app_db, monkeypatch
):
    monkeypatch.setattr(aggregate_events, "PAGE", 4)
    new = Cards(app_db)
    new.record(Redeemed)
    new.record(Issued, name="added")
    async with recording(app_db) as old, new:
        for cents in range(12):
            await old.do(redeem if cents % 3 else issue, "c", cents)
        await old.work()  # it enqueues work for the handler that it does not have
        await asyncio.gather(old.work_until(12), new.work_until(12), new.work_until(12))
        assert new.notes() == [f"{'record' if n % 3 else 'added'} c {n}" for n in range(12)]


@pytest.mark.parametrize("app_db", ["postgres"], indirect=True)
async def test_a_worker_process_handles_events_that_were_written_before_the_worker_started(
    app_db, tmp_path
):
    web = Cards(app_db)
    web.record(Redeemed)
    await web.do(redeem, "c", 5)
    await web.landed.close()
    (tmp_path / "cards.py").write_text(
        f"from types import SimpleNamespace\nfrom sqlalchemy import create_engine\n"
        f"from tests.both_databases.aggregates.test_event_handlers import Cards, Redeemed\n"
        f"cards = Cards(SimpleNamespace(url={app_db.url!r}, engine=create_engine({app_db.url!r})))\n"
        "cards.record(Redeemed)\nlanded = cards.landed\n"
    )
    environment = {
        **os.environ,
        "PYTHONPATH": f"{Path(__file__).parents[3]}:{os.environ.get('PYTHONPATH', '')}",
    }
    while not web.notes():
        worker = await asyncio.create_subprocess_exec(
            sys.executable,
            "-m",
            "landed",
            "worker",
            "cards:landed",
            "--once",
            cwd=tmp_path,
            env=environment,
        )
        assert await worker.wait() == 0
    assert web.notes() == ["record c 5"]
    web.sessions.kw["bind"].dispose()


async def test_a_new_handler_receives_no_older_events(app_db):
    async with Cards(app_db) as cards:
        await cards.do(redeem, "c", 1)
    async with recording(app_db) as cards:
        await cards.do(redeem, "c", 2)
        assert await cards.work_until(1) == ["record c 2"]


@pytest.mark.parametrize("app_db", ["sqlite"], indirect=True)
async def test_a_restarted_process_loads_an_aggregate_while_a_database_write_transaction_is_open(
    app_db,
):
    async with recording(app_db) as cards:
        await cards.do(issue, "a", 5)
    restarted = Cards(app_db)
    restarted.record(Redeemed)
    restarted.landed.runtime.prepare()
    with app_db.engine.begin() as conn:
        conn.execute(note("holds the write lock"))
        assert (await restarted.store.load(restarted.cards["a"])).state.cents == 5
    await restarted.__aexit__()


@pytest.mark.parametrize("app_db", ["sqlite"], indirect=True)
async def test_events_written_after_restoring_the_log_from_a_backup_are_handled(app_db, tmp_path):
    log, backup = f"{app_db.url}-log", f"sqlite:///{tmp_path}/backup"
    async with Cards(app_db) as cards:
        await cards.do(redeem, "c", 0)
    async with recording(app_db) as cards:
        await cards.do(redeem, "c", 1)
    back_up(log, backup)
    async with recording(app_db) as cards:
        await cards.do(redeem, "c", 2)
        await cards.work_until(2)
    restored = Cards(app_db, log=backup)
    restored.record(Redeemed)
    async with restored:
        await restored.do(redeem, "c", 3)
        assert await restored.work_until(3) == [f"record c {n}" for n in (1, 2, 3)]


async def test_startup_with_event_handlers_fails_if_the_event_log_was_replaced_by_another(app_db):
    async with recording(app_db) as cards:
        await cards.do(redeem, "c", 1)
    cards = Cards(app_db, log="memory:")
    cards.record(Redeemed)
    with pytest.raises(ConfigurationError, match="this is another log"):
        await cards.landed.start()
    await cards.__aexit__()


async def test_an_undecodable_event_waits_for_a_release_that_can_read_it_and_others_continue(
    app_db,
):
    async with recording(app_db, Issued) as cards:
        ours, other = cards.store.encode(cards.cards["invalid"], Issued(1)), Issued(2)
        await append(cards, ours.key, ours.type_major, ours.value.replace(b"cents", b"euros"))
        await append(cards, *cards.store.encode(cards.cards["valid"], other))
        assert await cards.work_until(1) == ["record valid 2"]
        (waiting,) = cards.rows(task_rows)
        assert "does not fit" in repr(waiting)


async def test_posting_an_aggregate_event_to_the_webhook_endpoint_is_rejected(app_db):
    async with recording(app_db) as cards:
        headers = {"webhook-id": "1", "webhook-timestamp": "1", "webhook-signature": "v1,AAAA"}
        transport = httpx.ASGITransport(cards.landed.asgi())
        async with httpx.AsyncClient(transport=transport, base_url="http://tests") as http:
            assert (await http.post("/aggregates", headers=headers, json={})).is_client_error
        assert cards.rows(receipts) == []


@pytest.mark.parametrize("app_db", ["sqlite"], indirect=True)
def test_an_invalid_event_handler_is_rejected_at_registration(app_db):
    cards = Cards(app_db)
    with pytest.raises(ConfigurationError, match=r"on\(cards, Redeemed\)"):
        cards.store.on(Redeemed)
    with pytest.raises(ConfigurationError, match="Card is not an event of card"):
        cards.store.on(cards.cards, Card)
    with pytest.raises(ConfigurationError, match="event: AggregateEvent"):
        cards.store.on(cards.cards, atomic=False)(lambda: None)
    with pytest.raises(ConfigurationError, match="retries"):
        cards.record(Issued, retries=-1)


@pytest.mark.real_loop
@pytest.mark.parametrize("app_db", ["postgres"], indirect=True)
async def test_a_handler_retried_after_a_deadlock_does_not_see_its_earlier_changes_to_the_event(
    app_db,
):
    cards, seen = Cards(app_db), []

    @cards.store.on(cards.cards, Issued)
    def record(event: AggregateEvent, db: Session) -> None:
        seen.append(event.object.pop("cents", None))
        if len(seen) == 1:
            db.execute(text("DO $$ BEGIN RAISE EXCEPTION USING ERRCODE = '40P01'; END $$"))
        db.execute(note("handled"))

    async with cards:
        await cards.do(issue, "a", 5)
        await cards.work_until(1)
    assert seen == [5, 5]


# --- Erasure


async def test_the_last_events_of_an_erased_aggregate_reach_their_handlers(app_db):
    async with recording(app_db) as cards:
        for cents in (1, 2):
            await cards.do(redeem, "c", cents)
        await cards.store.erase(cards.cards["c"])
        assert await cards.work_until(2) == ["record c 1", "record c 2"]
        cards.assert_consistent()


@pytest.mark.parametrize(
    ("app_db", "driver"),
    [("sqlite", None), ("postgres", None), *ASYNC_DRIVERS],
    indirect=["app_db"],
)
async def test_a_handler_can_erase_its_own_aggregate(app_db, driver):
    cards = Cards(app_db, driver)

    def forget(event: AggregateEvent, db: Session) -> None:
        db.execute(note("forgotten"))
        cards.store.erase_sync(cards.cards[event.aggregate_id])

    async def forget_async(event: AggregateEvent, db: AsyncSession) -> None:
        await db.execute(note("forgotten"))
        await cards.store.erase(cards.cards[event.aggregate_id])

    cards.store.on(cards.cards, Redeemed)(forget if driver is None else forget_async)
    async with cards:
        await cards.do(redeem, "c", 1)
        assert await cards.work_until(1) == ["forgotten"]
        with pytest.raises(Rejected, match="erased"):
            await cards.store.load(cards.cards["c"])


@pytest.mark.real_loop
@pytest.mark.parametrize("is_older_than_the_handler", [False, True])
async def test_a_worker_finishes_an_erasure_that_was_called_in_an_open_transaction(
    app_db, is_older_than_the_handler
):
    async with Cards(app_db) if is_older_than_the_handler else recording(app_db) as cards:
        await cards.do(redeem, "c", 1)
    async with recording(app_db) as cards:
        await cards.do(redeem, "other", 2)
        with app_db.engine.begin() as conn:
            conn.execute(note("request"))
            await cards.do(issue, "c", 2)
            assert not await cards.store.erase(cards.cards["c"])
            await cards.do(redeem, "other", 3)
        handled = ["record other 2", "record other 3", "request"]
        handled[:0] = [] if is_older_than_the_handler else ["record c 1"]
        assert sorted(await cards.work_until(len(handled))) == handled
        feed = await cards.store._log.run_on_log(lambda log: log.feed(FeedRead(0)))
        assert '"id":"c"' not in repr(feed)
        assert '"id":"other"' in repr(feed)
        assert await cards.store.erase(cards.cards["c"])


async def test_an_erasure_survives_the_crash_of_the_worker_that_finishes_it(app_db):
    async with recording(app_db) as cards:
        await cards.do(redeem, "c", 1)
        await cards.store.erase(cards.cards["c"])
        with pytest.raises(Rejected, match="erased"):
            await cards.do(redeem, "c", 2)
        await cards.do(redeem, "d", 1)
        cards.kill_at("crash-1")
        with pytest.raises(Killed):
            await cards.work_until(1)
    async with recording(app_db) as cards:
        assert await cards.work_until(2) == ["record c 1", "record d 1"]
        feed = await cards.store._log.run_on_log(lambda log: log.feed(FeedRead(0)))
        assert '"id":"c"' not in repr(feed)
