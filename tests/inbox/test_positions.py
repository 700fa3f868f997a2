"""Without ``order_by``, the webhooks about one object get their first attempts in order of receipt."""

from __future__ import annotations

import asyncio
import hmac
import json
import time
from base64 import b64encode
from random import Random
from typing import Any

import pytest
from sqlalchemy import update
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from landed import Batch, ReceivedEvent, current_attempt
from landed.db.schema.tables import order_heads, tasks
from landed.providers import CloudEvents, Stripe
from tests.support.databases import on_postgres
from tests.support.replay_shop import APPROVED, SINCE, ReplayShop, driver, shop, sync_and_async  # noqa: F401  # fixtures
from tests.support.sample_app import SECRET, SampleApp, note, notes

# ruff: noqa: F811  # the imported fixtures

KEY = b"k" * 32


def add_handlers(source: Any, *types: str, is_async: bool = False, **options: Any) -> None:
    """Register a handler for each type. It writes the event's id, or fails if the event says so."""

    def handle(event: ReceivedEvent, db: Session) -> None:
        if event.object.get("fails"):
            raise ValueError("a bug")
        db.execute(note(event.id))

    async def handle_async(event: ReceivedEvent, db: AsyncSession) -> None:
        await db.run_sync(lambda session: handle(event, session))

    for type in types:
        source.on(type, name=type, **options)(handle_async if is_async else handle)


async def pause(shop: ReplayShop, name: str) -> str:
    code, output = await shop.text("pause", "function", name, "--reason", "a test")
    assert code == 0
    return output


@pytest.mark.slow
@sync_and_async
async def test_a_backlog_and_its_replay_keep_the_order_of_each_object(shop: ReplayShop, driver):
    types = "created", "updated", "deleted"
    add_handlers(shop.stripe, *types, is_async=bool(driver))
    rng = Random(1)
    sent = [f"{rng.choice('abc')}{number}" for number in range(24)]
    async with shop:
        for id in sent:
            await shop.deliver(rng.choice(types), {"id": id[0]}, id)
        await shop.work()
        await shop.json("replay", "stripe", *SINCE, *APPROVED)
        await shop.work()
    for name in "abc":
        assert [id for id in shop.notes() if id[0] == name] == [
            id for id in sent if id[0] == name
        ] * 2
    assert shop.db.count(order_heads) == 0


async def deliver_together(shop: ReplayShop, **types: str) -> None:
    """Deliver events about one object to the source ``acme`` in one request. The keywords are their ids."""
    events = [
        {"specversion": "1.0", "source": "s", "id": id, "type": type, "data": {"id": 7}}
        for id, type in types.items()
    ]
    body = json.dumps(events).encode()
    now_s = str(time.time_ns() // 10**9)
    signature = b64encode(hmac.digest(KEY, f"msg.{now_s}.".encode() + body, "sha256")).decode()
    headers = {
        "webhook-id": "msg",
        "webhook-timestamp": now_s,
        "webhook-signature": f"v1,{signature}",
        "content-type": "application/cloudevents-batch+json",
    }
    assert (await shop.http("POST", "/acme", content=body, headers=headers)).is_success


@pytest.mark.slow
@pytest.mark.parametrize("options", [{}, {"order_by": "{id}"}])
async def test_the_events_of_one_delivery_keep_their_order(shop: ReplayShop, options):
    provider = CloudEvents(f"whsec_{b64encode(KEY).decode()}", name="acme")
    add_handlers(shop.landed.webhooks(provider, **options), "created", "updated")
    async with shop:
        await pause(shop, "acme.created")
        await deliver_together(
            shop, e0="updated", e1="updated", e2="updated", e3="created", e4="updated"
        )
        await deliver_together(shop, e5="updated")
        await shop.work()
    assert shop.notes() == ["e0", "e1", "e2"]


@pytest.mark.slow
@sync_and_async
@pytest.mark.parametrize("options", [{}, {"order_by": "{id}"}])
async def test_a_replay_keeps_the_order_of_the_events_of_one_delivery(
    shop: ReplayShop, driver, options
):
    provider = CloudEvents(f"whsec_{b64encode(KEY).decode()}", name="acme")
    add_handlers(shop.landed.webhooks(provider, **options), "updated", is_async=bool(driver))
    sent = [f"e{number}" for number in range(20)]  # most are stored in the same millisecond
    async with shop:
        await deliver_together(shop, **dict.fromkeys(sent, "updated"))
        await shop.work()
        await shop.json("replay", "acme", *SINCE, *APPROVED)
        await shop.work()
    assert shop.notes() == sent * 2


@pytest.mark.parametrize("retries", [0, 3])
@pytest.mark.parametrize(("options", "handled"), [({}, ["second"]), ({"order_by": "{id}"}, [])])
async def test_a_failed_event_steps_aside_unless_the_order_is_strict(
    shop: ReplayShop, retries, options, handled
):
    source = shop.landed.webhooks(Stripe(SECRET, name="acme"), **options)
    add_handlers(source, "updated", retries=retries, backoff=600)
    async with shop:
        await source.receive(*source.provider.sign("updated", {"id": "a", "fails": True}, "first"))
        await source.receive(*source.provider.sign("updated", {"id": "a"}, "second"))
        await shop.work()
    assert shop.notes() == handled


@pytest.mark.slow
@pytest.mark.parametrize(
    ("failures", "order"), [(3, ["first", "second"]), (4, ["second", "first"])]
)
async def test_a_failed_event_keeps_its_place_for_three_retries(shop: ReplayShop, failures, order):
    @shop.stripe.on("updated", backoff=60)
    def updated(event: ReceivedEvent, db: Session) -> None:
        if event.id == "first" and current_attempt().number <= failures:
            raise TimeoutError
        db.execute(note(event.id))

    async with shop:
        await shop.deliver("updated", {"id": "a"}, "first")
        await shop.deliver("updated", {"id": "a"}, "second")
        await shop.retry(5)
    assert shop.notes() == order


@pytest.mark.slow
@pytest.mark.parametrize("retries", [1, 2, 3, None])
async def test_an_update_that_needs_a_later_creation_completes(shop: ReplayShop, retries):
    @shop.stripe.on("created", "updated", retries=retries, backoff=60)
    def changed(event: ReceivedEvent, db: Session) -> None:
        assert event.type == "created" or db.execute(notes.select()).first()
        db.execute(note(event.type))

    async with shop:
        await shop.deliver("updated", {"id": "a"}, "first")
        await shop.deliver("created", {"id": "a"}, "second")
        await shop.retry(5)
        assert (shop.notes(), await shop.incidents()) == (["created", "updated"], [])


@pytest.mark.slow
@on_postgres
@pytest.mark.parametrize("driver", ["postgresql+asyncpg"])
async def test_an_overdue_event_steps_aside(shop: ReplayShop):
    add_handlers(shop.stripe, "updated", is_async=True)

    @shop.stripe.on("created", timeout=0.3, backoff=600)
    async def hang(event: ReceivedEvent, db: AsyncSession) -> None:
        await asyncio.Event().wait()

    async with shop:
        await shop.deliver("created", {"id": "a"}, "first")
        await shop.deliver("updated", {"id": "a"}, "second")
        while not shop.notes() and not shop.db.count(tasks, tasks.c.attempts > 0):
            await shop.retry()  # a timeout before the handler has started is no attempt
    assert shop.notes() == ["second"]


@pytest.mark.slow
async def test_an_event_that_no_running_worker_can_handle_stops_blocking_later_events(app_db):
    old = SampleApp(app_db)
    add_handlers(old.stripe, "updated")
    withdrawn_release = SampleApp(app_db)
    add_handlers(withdrawn_release.stripe, "created", "updated")
    async with old, withdrawn_release:
        await old.deliver("created", {"id": "a"}, "first")
        await old.deliver("updated", {"id": "a"}, "second")
        await old.work()
        assert old.notes() == []
        await old.retry()
        assert old.notes() == ["second"]
        # Once its incident is open, no event waits for that handler again.
        await old.deliver("created", {"id": "b"}, "third")
        await old.deliver("updated", {"id": "b"}, "fourth")
        await old.work()
    assert old.notes() == ["second", "fourth"]


@on_postgres
async def test_an_event_keeps_its_place_after_its_worker_has_died(shop: ReplayShop):
    keys = []

    @shop.stripe.on("updated")
    def updated(event: ReceivedEvent, db: Session) -> None:
        keys.extend(row.order_key for row in shop.rows(tasks))

    async with shop:
        await shop.deliver("updated", {"id": "a"})
        (stored,) = shop.rows(tasks)
        lost = update(tasks).values(lease_token=stored.task_id, lease_until=1)
        shop.db.transact(lambda conn: conn.execute(lost))
        await shop.work()
    assert stored.order_key is not None
    assert keys == [stored.order_key]


@pytest.mark.slow
async def test_a_pause_holds_up_only_later_events_about_its_objects_and_says_so(shop: ReplayShop):
    add_handlers(shop.stripe, "created", "updated")
    other = shop.landed.webhooks(Stripe(SECRET, name="acme"))
    add_handlers(other, "updated")

    @shop.stripe.on("created")
    def sibling(event: ReceivedEvent, db: Session) -> None:
        db.execute(note("same event"))

    @shop.stripe.on("counted", batch=10)
    def counted(events: Batch[ReceivedEvent], db: Session) -> None:
        db.execute(note("batch"))

    async with shop:
        output = await pause(shop, "stripe.created")
        await shop.deliver("created", {"id": "a"}, "paused")
        await shop.deliver("updated", {"id": "a"}, "held")
        await shop.deliver("counted", {"id": "a"}, "batch")
        await shop.deliver("unsupported", {"id": "b"}, "quarantined")
        await shop.deliver("updated", {"id": "b"}, "other_object")
        await other.receive(*other.provider.sign("updated", {"id": "a"}, "other_source"))
        await shop.work()
        assert "holds up" not in await pause(shop, "stripe.counted")
    assert sorted(shop.notes()) == ["batch", "other_object", "other_source", "same event"]
    # The fixture registers stripe.paid.
    assert "for: stripe.paid, stripe.sibling, stripe.updated." in " ".join(output.split())


@pytest.mark.slow
@on_postgres
@pytest.mark.parametrize(
    ("options", "data"),
    [({"order_by": None}, {"id": "a"}), ({}, {"id": None}), ({}, {"id": {}}), ({}, {"id": ""})],
)
async def test_nothing_waits_without_an_order_or_a_usable_id(shop: ReplayShop, options, data):
    source = shop.landed.webhooks(Stripe(SECRET, name="acme"), **options)
    add_handlers(source, "created", "updated")
    async with shop:
        await pause(shop, "acme.created")
        await source.receive(*source.provider.sign("created", data, "first"))
        await source.receive(*source.provider.sign("updated", data, "second"))
        await shop.work()
    assert shop.notes() == ["second"]
