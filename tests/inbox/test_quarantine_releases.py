"""An event that reaches handlers late keeps its object's order, and never shares its id with another."""

import asyncio
import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from itertools import product
from types import SimpleNamespace
from typing import Any

import pytest
from pydantic import BaseModel
from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session
from sqlalchemy.pool import NullPool

from landed import Landed, ReceivedEvent, Tenants
from landed.inbox import handled_ids
from landed.providers import Webhook
from tests.support.conflict_bank import Bank, read
from tests.support.databases import AppDb, on_postgres
from tests.support.expiry import event_ids, expire
from tests.support.internals import run
from tests.support.lock_waits import HOLD_COMMITS, WAITING
from tests.support.replay_shop import APPROVED, SINCE, sync_and_async
from tests.support.sample_app import SampleApp, note, until
from tests.support.stored_values import stored

pytestmark = pytest.mark.slow

SUFFIXED = re.compile("p1~[0-9a-f]{12}")


class Payment(BaseModel):
    cents: int


class Till(SampleApp):
    """An application whose handler notes each event's id, and books the event with that id as the key."""

    send = Bank.send
    members = Bank.members

    def __init__(
        self, db: AppDb, driver: str | None = None, types: tuple = ("paid",), **options: Any
    ) -> None:
        super().__init__(db, driver)
        if tenants := options.pop("tenants", None):
            self.landed = Landed("tests", self.sessions, caller="anonymous", tenants=tenants)
        provider = Webhook("bank", verify=lambda *_: True, read=read, headers=["id", "type"])
        self.source = self.landed.webhooks(provider, **options)

        @self.landed.effect(self.api, key="booking/{id}")
        async def book(api: Any, id: str, cents: int) -> None:
            await api.post(f"/{cents}")

        def handle(event: ReceivedEvent[Payment], db: Session) -> None:
            db.execute(note(event.id))
            book.later(db, event.id, event.data.cents)

        async def handle_async(event: ReceivedEvent[Payment], db: AsyncSession) -> None:
            await db.run_sync(lambda session: handle(event, session))

        self.source.on(*types, name="handle")(handle_async if driver else handle)

    def booked(self) -> list[int]:
        return sorted(int(request.url.path[1:]) for request in self.requested)

    async def decide(self, action: str, kind: str = "conflict") -> None:
        (incident,) = [one for one in await self.incidents() if one["kind"] == kind]
        assert await self.resolve(incident, action) == 200

    async def command(self, *words: str) -> int:
        module = SimpleNamespace(landed=self.landed, __spec__=None, __name__="till")
        with pytest.MonkeyPatch.context() as patch:
            patch.setitem(sys.modules, "till", module)
            return await asyncio.to_thread(run, [*words, "--app", "till:landed"])

    async def replay(self) -> None:
        assert await self.command("replay", "bank", *SINCE, *APPROVED) == 0
        await self.work()

    async def count_found(self, text: str) -> int:
        page = (await self.http("GET", "/api/find", params={"q": text})).json()
        return len({item["event"] for item in page["found"]} - {None})


def shapes(till: Till) -> list[str]:
    """Return the ids that the handler got, with each suffix shortened to ``~``."""
    return [SUFFIXED.sub("p1~", id) for id in till.notes()]


# --- The order


@sync_and_async
@pytest.mark.parametrize("is_conflict", [True, False])
async def test_released_events_wait_for_the_earlier_ones_about_their_object(
    app_db, driver, is_conflict
):
    async def send(type: str, cents: int, object_id: int) -> None:
        headers = {"id": "p1" if is_conflict else f"p{cents}", "type": type}
        await till.http("POST", "/bank", json={"id": object_id, "cents": cents}, headers=headers)

    def held(event: ReceivedEvent) -> None:
        handled.append(event.object["cents"])

    handled: list[int] = []
    async with Till(app_db, driver) as till:
        await send("paid", 0, 7)
        for cents, object_id in (1, 7), (2, 8), (3, 7):
            await send("refunded", cents, object_id)
    till = Till(app_db, driver)
    till.source.on("refunded", atomic=False)(held)
    async with till:
        assert await till.command("pause", "function", "bank.handle", "--reason", "a test") == 0
        await till.decide("release", "conflict" if is_conflict else "quarantined")
        assert handled == [2]
        assert await till.command("resume", "function", "bank.handle", "--reason", "a test") == 0
        await till.work()
    assert handled == [2, 1, 3]


@on_postgres
@pytest.mark.parametrize(("order_by", "early"), [(None, [2]), ("{id}", [])])
async def test_only_order_by_holds_up_an_event_that_arrives_during_a_release(
    app_db, order_by, early
):
    """The default order takes no lock, so a task has its place only once it is committed."""

    async def send(cents: int) -> None:
        headers = {"id": f"p{cents}", "type": "paid"}
        await till.http("POST", "/bank", json={"id": 7, "cents": cents}, headers=headers)

    async with Till(app_db, types=("other",), order_by=order_by) as till:
        await send(1)
    engine = create_engine(app_db.url, isolation_level="AUTOCOMMIT", poolclass=NullPool)
    async with Till(app_db, order_by=order_by) as till:
        with engine.connect() as conn:
            conn.exec_driver_sql(HOLD_COMMITS.replace("landed_incidents", "landed_audit_log"))
            release = asyncio.create_task(till.decide("release", "quarantined"))
            await until(lambda: conn.scalar(WAITING) == 1)
            delivery = asyncio.create_task(send(2))
            await until(lambda: conn.scalar(WAITING) == 2 or delivery.done())
            await till.work()
            assert till.booked() == early
        await asyncio.gather(release, delivery)
        await send(2)  # a delivery that has waited half a second got a 503
        await till.work()
        assert till.notes() == (["p2", "p1"] if early else ["p1", "p2"])


# --- The id


@sync_and_async
async def test_each_released_conflict_has_its_own_id_also_in_a_replay(app_db, driver, capsys):
    async with Till(app_db, driver) as till:
        for cents in (1, 2, 3):
            await till.send("paid", cents)
        await till.decide("release")
        await till.replay()
        assert till.booked() == [1, 2, 3]
        assert sorted(shapes(till)) == ["p1"] * 2 + ["p1~"] * 4
        suffixed = max(till.notes())
        assert [await till.count_found(id) for id in ("p1", suffixed, "p1~" + "0" * 12)] == [
            3,
            1,
            0,
        ]
        assert await till.incidents() == []
        assert await till.command("explain", suffixed) == 0
        assert f"which get the id {suffixed}" in " ".join(capsys.readouterr().out.split())


async def test_a_corrected_resend_keeps_the_senders_id_and_its_card_claims_nothing_else(app_db):
    async with Till(app_db) as till:
        await till.send("paid", "ten")
        await till.decide("reject", "quarantined")
        await till.send("paid", 10)
        (card,) = await till.incidents()
        assert "first payload" not in card["description"]
        await till.decide("release")
        await till.send("paid", 11)
        await till.decide("release")
        assert (shapes(till), till.booked()) == (["p1", "p1~"], [10, 11])


@pytest.mark.parametrize(
    ("way", "is_deleted"),
    [*product(("release", "resend", "ignored resend"), (False, True)), ("ignored replay", False)],
)
async def test_the_first_event_gets_the_suffix_if_its_conflict_was_handled_before_it(
    app_db, way, is_deleted
):
    async with Till(app_db, ignore=["refunded"] if "ignored" in way else []) as till:
        await till.send("refunded", 1)
        await till.send("paid", 2)
        await till.decide("release")
        if is_deleted:
            expire(app_db, days=400)
            assert event_ids(app_db) == ([] if "ignored" in way else ["p1"])
    async with Till(app_db, types=("paid", "refunded")) as till:
        if way == "release":
            await till.decide("release", "quarantined")
        elif "resend" in way:
            await till.send("refunded", 1)
            await till.work()
        else:
            await till.replay()
        assert (sorted(set(shapes(till))), till.booked()) == (["p1", "p1~"], [1])


@pytest.mark.parametrize(("cents", "expected"), [(1, ["p1", "p1~"]), ("ten", ["p1"])])
async def test_the_marker_of_a_deleted_event_decides_the_id_of_its_conflict(
    app_db, cents, expected
):
    async with Till(app_db) as till:
        await till.send("paid", cents)
        await (till.work() if cents == 1 else till.decide("reject", "quarantined"))
        expire(app_db, days=400)
        assert event_ids(app_db) == []
        await till.send("paid", 2)
        await till.decide("release")
        assert shapes(till) == expected


async def test_a_conflict_gets_the_suffix_after_the_first_events_names_were_erased(app_db):
    async with Till(app_db) as till:
        await till.send("paid", 1, customer="ann")
        await till.send("paid", 2, customer="bob")
        await till.work()
        assert await till.command("erase", "ann", "--names", "--yes") == 0
        assert await till.count_found("p1") == 1
        await till.decide("release")
        assert shapes(till) == ["p1", "p1~"]


@pytest.mark.parametrize("cents", [1, "ten"])
async def test_an_event_that_0_3_0_has_released_keeps_its_id_and_counts_as_handled(app_db, cents):
    async with Till(app_db, types=("other",)) as till:
        await till.send("other", cents)
        if cents == "ten":
            await till.decide("reject", "quarantined")
    till = Till(app_db, types=("other",))
    ids = []

    @till.source.on("paid", atomic=False)
    def paid(event: ReceivedEvent) -> None:
        ids.append(event.id)

    async with till:
        await till.send("paid", 2)
        with pytest.MonkeyPatch.context() as patch:  # 0.3.0 stored no decision
            patch.setattr(handled_ids, "assign_id", lambda db, receipt_id: None)
            await till.decide("release")
        ids.clear()
        await till.replay()
        await till.send("paid", 3)
        await till.decide("release")
    assert [SUFFIXED.sub("p1~", id) for id in ids] == ["p1", "p1~"]


async def test_the_same_id_of_another_tenant_causes_no_suffix(app_db):
    tenant = ContextVar[str | None]("tenant", default=None)

    @contextmanager
    def activate(name: str) -> Iterator[None]:
        token = tenant.set(name)
        yield
        tenant.reset(token)

    tenants = Tenants(current=tenant.get, activate=activate)
    async with Till(app_db, tenants=tenants, tenant="{shop}") as till:
        await till.send("paid", 1, shop="acme")
        await till.send("paid", "ten", shop="globex")
        await till.decide("reject", "quarantined")
        for cents, shop in (2, "globex"), (3, "acme"):
            await till.send("paid", cents, shop=shop)
            await till.decide("release")
        assert (shapes(till), till.booked()) == (["p1", "p1", "p1~"], [1, 2, 3])


@on_postgres
async def test_of_concurrent_releases_only_one_keeps_the_senders_id(app_db):
    async with Till(app_db) as till:
        await till.send("paid", "ten")
        await till.decide("reject", "quarantined")
        for cents in range(6):
            await till.send("paid", cents)
        members = await till.members(*await till.incidents())
        await asyncio.gather(*(till.resolve(member, "release") for member in members))
        await till.work()
        assert (sorted(shapes(till)), till.booked()) == (["p1"] + ["p1~"] * 5, [*range(6)])


# --- Ignored types


@sync_and_async
async def test_a_conflict_of_an_ignored_type_is_ignored_until_it_is_resent_to_a_handler(
    app_db, driver
):
    async with Till(app_db, driver, ignore=["refunded"]) as till:
        for cents in (1, 2, 3, 3):
            await till.send("refunded", cents)
        assert (await till.incidents(), event_ids(app_db)) == ([], ["p1"] * 3)
    async with Till(app_db, driver, types=("paid", "refunded")) as till:
        await till.replay()
        assert till.booked() == [1]
        await till.send("refunded", 2)
        await till.decide("release")
        assert (shapes(till), till.booked()) == (["p1", "p1~"], [1, 2])


async def test_an_event_that_is_released_while_its_type_is_ignored_takes_no_id(app_db, capsys):
    async with Till(app_db) as till:
        await till.send("refunded", 1)
    async with Till(app_db, ignore=["refunded"]) as till:
        await till.decide("release", "quarantined")
        assert await till.command("explain", "p1") == 0
        assert "released but not handled" in capsys.readouterr().out
        await till.send("paid", 2)
        await till.decide("release")
        assert till.notes() == ["p1"]


async def test_an_erasure_covers_ignored_conflicts_and_a_later_one_opens_no_incident(app_db):
    async with Till(app_db, ignore=["refunded"]) as till:
        await till.send("paid", 1, customer="ann")
        await till.send("refunded", 2, street="Elm Street")
        await till.work()
        assert await till.command("erase", "ann", "--names", "--yes") == 0
        await till.send("refunded", 3, street="Elm Street")
        assert await till.incidents() == []
    assert not any(b"Elm Street" in value for values in stored(app_db).values() for value in values)
