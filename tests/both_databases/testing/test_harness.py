"""The harness: an application tested in one rolled back transaction, without a network."""

from __future__ import annotations

import socket
import urllib.request
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from select import select as wait_readable

import httpx
import pytest
from sqlalchemy import create_engine, inspect, select
from sqlalchemy.orm import Session, sessionmaker

from landed import Key, Landed, ReceivedEvent
from landed.aggregates import AggregateEvent, Store
from landed.testing import harness
from tests.both_databases.aggregates.shop import Card, evolve_card, issue
from tests.both_databases.conftest import AppDb, on_sqlite
from tests.both_databases.sample_app import SampleApp, note, notes

DATABASES = ["postgres"]


async def test_the_harness_runs_a_sync_application_and_raises_handler_errors_in_the_test(
    app_db: AppDb,
) -> None:
    """Guards against a failing handler that a test takes for one that was not called."""
    sample_app = SampleApp(app_db)

    @sample_app.stripe.on("charge.refunded")
    def refunded(event: ReceivedEvent, db: Session) -> None:
        db.execute(note("refunded"))
        if event.object["order"] == 2:
            raise ValueError("no order 2")

    engine = create_engine(app_db.url)
    with engine.connect() as conn, conn.begin() as transaction:
        async with harness(sample_app.landed, conn) as world:
            await world.receive(sample_app.stripe, "charge.refunded", {"order": 1})
            await world.settle()
            assert conn.execute(select(notes.c.text)).scalars().all() == ["refunded"]
            await world.receive(sample_app.stripe, "charge.refunded", {"order": 2})
            with pytest.raises(ValueError, match="no order 2"):
                await world.settle()
        transaction.rollback()
    assert sample_app.notes() == []
    engine.dispose()
    sample_app.sessions.kw["bind"].dispose()
    assert inspect(app_db.engine).has_table("notes")


async def test_advancing_the_harness_clock_runs_cron_ticks_delayed_jobs_and_publications_in_order(
    app_db: AppDb,
):
    sample_app = SampleApp(app_db)
    reports = sample_app.landed.outbox("reports")  # without a URL or a secret

    @sample_app.landed.job(cron="30 2 * * *", timezone="Europe/Berlin")
    def nightly(db: Session, tick: datetime) -> None:
        reports.publish(db, "closed", tick, key="k")
        archive.options(after=timedelta(hours=30)).later(db, tick.day)

    @sample_app.landed.job(key="{day}")
    def archive(db: Session, day: int) -> None:
        reports.publish(db, "archived", day, key="k")

    with sample_app.sessions.kw["bind"].connect() as conn, conn.begin() as transaction:
        async with harness(sample_app.landed, conn, now=datetime(2027, 3, 27, tzinfo=UTC)) as world:
            await world.settle()
            assert world.published(reports) == []
            for _ in range(2):
                await world.settle(after=timedelta(days=1))
            assert world.published(reports) == [
                ("closed", "2027-03-27T02:30:00+01:00", "k"),
                ("closed", "2027-03-28T03:00:00+02:00", "k"),
                ("archived", 27, "k"),
            ]
            states = (await archive.get(27)).state, archive.get_sync(28).state
            assert states == ("done", "pending")
        transaction.rollback()
    sample_app.sessions.kw["bind"].dispose()


@on_sqlite
@pytest.mark.parametrize("client", ["urllib", "httpx", "open connection", "allowed"])
async def test_the_test_harness_blocks_an_effects_network_access_and_fails_the_test(app_db, client):
    """The effect swallows the error, as an SDK with its own retries might."""
    sample_app = SampleApp(app_db)
    with socket.create_server(("127.0.0.1", 0)) as server, socket.socket() as pooled:
        url = f"http://127.0.0.1:{server.getsockname()[1]}"
        pooled.connect(server.getsockname())
        peer = server.accept()[0]

        def call_sync(api, order: int) -> None:
            with suppress(Exception):
                urllib.request.urlopen(url, timeout=1) if client == "urllib" else pooled.sendall(
                    b"x"
                )

        async def call_async(api, order: int) -> None:
            async with httpx.AsyncClient(verify=False) as own:
                with suppress(Exception):
                    await own.get(url, timeout=1)

        refund = sample_app.landed.effect(sample_app.api, key="{order}", on_unknown="incident")(
            call_async if client == "httpx" else call_sync
        )
        allowed = ["localhost"] if client == "allowed" else []
        with peer, sample_app.sessions.kw["bind"].connect() as conn, conn.begin():
            async with harness(sample_app.landed, conn, allow_hosts=allowed) as world:
                with sample_app.sessions.begin() as db:
                    refund.later(db, 1)
                if allowed:
                    await world.settle()
                    assert peer.recv(1) == b"x"
                else:
                    with pytest.raises(AssertionError, match=r"tried to reach 127\.0\.0\.1"):
                        await world.settle()
            assert wait_readable([server, peer], [], [], 0)[0] == []
    sample_app.sessions.kw["bind"].dispose()


async def test_the_harness_does_not_handle_aggregate_events_left_by_an_earlier_test(app_db):
    engine, seen = create_engine(app_db.url), []
    landed = Landed("tests", sessionmaker(engine), caller="anonymous")
    store = Store(landed, "memory:")
    cards = store.aggregate("card", Card(), evolve_card)

    @store.on(cards)
    def record(event: AggregateEvent, db: Session) -> None:
        seen.append(event)

    for count in (1, 2):
        with engine.connect() as conn, conn.begin() as transaction:
            async with harness(landed, conn) as world:
                await store.execute(cards["a"], issue, 1, key=Key.shared(str(count)))
                await world.settle()
            transaction.rollback()
        assert len(seen) == count
    await landed.close()
    engine.dispose()
