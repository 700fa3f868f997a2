"""Events of devices and browsers reach the same ``evolve``, handlers and projections as commands."""

from __future__ import annotations

import asyncio
import sys
from datetime import UTC, datetime
from pathlib import Path
from uuid import uuid4

import httpx
import pytest
from fastapi import FastAPI
from sqlalchemy.orm import Session

from landed.aggregates import AggregateEvent, Event, Store, Value
from landed.log import AsyncQueue, UndecodableEventError
from tests.aggregates.handled_cards import Cards
from tests.aggregates.shop import Card, Issued, issue, started
from tests.support import forked
from tests.support.sample_app import note

SAVED_AT = datetime(2024, 5, 1, 12, tzinfo=UTC)
SAVED_MS = int(SAVED_AT.timestamp()) * 1000


@pytest.fixture(autouse=True)
def without_time_limit(monkeypatch) -> None:
    """Let one request commit all of its events, also on a busy machine."""
    monkeypatch.setattr("landed.aggregates.gateway.admission.STEP_S", float("inf"))


class Browser:
    """A page that sends its saved events as the JavaScript queue does."""

    def __init__(self, store: Store, aggregate, *names: str, **data: object) -> None:
        gateway = store.offline_gateway(
            events=[Issued, Added, Removed],
            key=lambda _user, name: aggregate[name],
            check=lambda *_: None,
        )
        self.app = FastAPI()
        self.app.include_router(gateway.fastapi_router())
        self.upload = {"user": "anonymous", "device": str(uuid4()), "name": "ours"}
        self.upload["events"] = [
            {"id": str(uuid4()), "type": name, "ms": SAVED_MS, "data": data} for name in names
        ]

    async def send(self) -> tuple[int, str | None]:
        """Return the number of committed events and the code of a deferral, and lose the cursor."""
        transport = httpx.ASGITransport(self.app)
        async with httpx.AsyncClient(transport=transport, base_url="http://tests") as http:
            result = (await http.post("/events", json=self.upload)).raise_for_status().json()
        return len(result["committed"]), result.get("deferred", {}).get("code")


async def send_from_device(store: Store, path, *encoded) -> None:
    async def send(log) -> None:
        async with await AsyncQueue.open(path) as queue:
            await queue.enqueue(*encoded, event_ms=SAVED_MS)
            await queue.sync(log, timeout=30)

    await store._log.run_on_log(send)


def projected(app_db) -> Cards:
    cards = Cards(app_db)
    cards.record(Issued, name="handled")
    cards.projection = cards.store.projection("notes", version=1, reset=lambda _db: None)

    @cards.projection.on(cards.cards)
    def project(event: AggregateEvent[Issued], db: Session) -> None:
        db.execute(note(f"projected {event.aggregate_id} {event.data.cents}"))

    return cards


@pytest.mark.slow
async def test_events_of_commands_devices_and_browsers_reach_evolve_handlers_and_projections(
    app_db, tmp_path
):
    async with projected(app_db) as cards:
        store, card = cards.store, cards.cards["ours"]
        await cards.do(issue, "ours", 1)
        await send_from_device(store, tmp_path / "queue", *store.encode(card, Issued(2)))
        assert await Browser(store, cards.cards, "issued", cents=4).send() == (1, None)
        await cards.do(issue, "ours", 8)
        assert (await store.load(card)).state == Card(15)
        assert [one.caller for one in await store.history(card)] == [None, None, "anonymous", None]
        assert sorted(await cards.work_until(8)) == [
            f"{by} ours {cents}" for by in ("handled", "projected") for cents in (1, 2, 4, 8)
        ]


@pytest.mark.slow
async def test_history_handlers_and_projections_show_when_a_queued_event_was_saved(
    app_db, tmp_path
):
    cards = Cards(app_db)
    projection = cards.store.projection("notes", version=1, reset=lambda _db: None)

    def record(event: AggregateEvent[Issued], db: Session) -> None:
        db.execute(note(f"{event.version} {event.saved_at}"))

    cards.store.on(cards.cards)(record)
    projection.on(cards.cards)(record)
    async with cards:
        store, card = cards.store, cards.cards["ours"]
        await cards.do(issue, "ours", 1)
        await send_from_device(store, tmp_path / "queue", *store.encode(card, Issued(2)))
        await Browser(store, cards.cards, "issued", cents=4).send()
        history = await store.history(card)
        assert [one.saved_at for one in history] == [None, SAVED_AT, SAVED_AT]
        assert all(one.occurred_at > SAVED_AT for one in history)
        expected = ["1 None", f"2 {SAVED_AT}", f"3 {SAVED_AT}"]
        assert sorted(await cards.work_until(6)) == sorted(expected * 2)


@pytest.mark.slow
async def test_a_devices_event_that_names_another_aggregate_is_not_applied(app_db, tmp_path):
    async with projected(app_db) as cards:
        store, (own, other) = cards.store, (cards.cards["own"], cards.cards["other"])
        forged = store.encode(other, Issued(9))._replace(key=store.encode(own, Issued(9)).key)
        await send_from_device(store, tmp_path / "queue", *forged)
        await cards.do(issue, "other", 1)
        assert await cards.work_until(1) == ["handled other 1"]
        assert (await store.load(other)).state == Card(1)
        with pytest.raises(UndecodableEventError, match="is not one of its events"):
            await store.load(own)


class Shopping(Value):
    items: tuple[str, ...] = ()


class Added(Event, name="added"):
    item: str


class Removed(Event, name="removed"):
    item: str


def evolve(shopping: Shopping, event: Added | Removed) -> Shopping:
    items = list(shopping.items)
    (items.append if isinstance(event, Added) else items.remove)(event.item)
    return Shopping(tuple(items))


async def test_a_browsers_event_is_deferred_if_evolve_raises():
    async with started("memory:", caller="anonymous") as shop:
        lists = shop.store.aggregate("list", Shopping(), evolve)
        browser = Browser(shop.store, lists, "added", "removed", "removed", item="milk")
        assert await browser.send() == (2, "event_not_applicable")
        assert await browser.send() == (2, None), "a retry after a lost response"
        assert (await shop.store.load(lists["ours"])).version == 2


async def test_only_one_of_several_concurrent_browser_events_removing_the_same_item_is_accepted(
    postgres_url,
):
    options = {"caller": "anonymous"}
    async with started(postgres_url, **options) as one, started(postgres_url, **options) as other:
        replicas = [(s.store, s.store.aggregate("list", Shopping(), evolve)) for s in (one, other)]
        for store, lists in replicas:
            await store.load(lists["ours"])
        await Browser(*replicas[0], "added", item="milk").send()
        browsers = [Browser(*replica, "removed", item="milk") for replica in replicas * 3]
        results = await asyncio.gather(*[browser.send() for browser in browsers])
        assert sorted(results) == [(0, "event_not_applicable")] * 5 + [(1, None)]
        assert (await store.load(lists["ours"])).state == Shopping()


@pytest.mark.slow
@pytest.mark.parametrize("framework", ["fastapi", "flask", "django"])
def test_a_device_syncs_through_each_framework_and_a_forged_form_does_not(framework, tmp_path):
    script = Path(__file__).with_name("framework_gateway.py")
    done = forked.run([sys.executable, str(script), framework, str(tmp_path)], timeout=120)
    assert done.stdout == "synced\n", done.stderr
