"""``@store.on`` runs handlers once and in order for the events of each aggregate."""

from __future__ import annotations

from uuid import uuid4

import pytest

from landed import ConfigurationError, Rejected
from landed.log import AggregateKey, Event, FeedRead, Write
from tests.aggregates.handled_cards import Cards, Killed, recording, redeem
from tests.aggregates.shop import Card, Issued, Redeemed, back_up
from tests.support.databases import on_sqlite
from tests.support.internals import tasks as task_rows


async def append(cards: Cards, key: AggregateKey, type_major: int, value: bytes) -> None:
    """Write to the application's log as a device does."""
    event = Event.new(type_major, value, client_seq=1, event_id=uuid4())
    write = Write.to(key, [event], client_id=uuid4(), expected_version=0)
    await cards.store._log.run_on_log(lambda log: log.write(write))


@pytest.mark.slow
@on_sqlite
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


@on_sqlite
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


# --- Erasure


@pytest.mark.slow
async def test_the_last_events_of_an_erased_aggregate_reach_their_handlers(app_db):
    async with recording(app_db) as cards:
        for cents in (1, 2):
            await cards.do(redeem, "c", cents)
        await cards.store.erase(cards.cards["c"])
        assert await cards.work_until(2) == ["record c 1", "record c 2"]
        assert app_db.find_violations() == []


@pytest.mark.slow
async def test_an_erasure_survives_the_crash_of_the_worker_that_finishes_it(app_db):
    async with recording(app_db) as cards:
        await cards.do(redeem, "c", 1)
        await cards.store.erase(cards.cards["c"])
        with pytest.raises(Rejected, match="erased"):
            await cards.do(redeem, "c", 2)
        await cards.do(redeem, "d", 1)
        cards.kill_at("before_receipt_commit")
        with pytest.raises(Killed):
            await cards.work_until(1)
    async with recording(app_db) as cards:
        assert await cards.work_until(2) == ["record c 1", "record d 1"]
        feed = await cards.store._log.run_on_log(lambda log: log.feed(FeedRead(0)))
        assert '"id":"c"' not in repr(feed)
