"""What the list of incidents shows first, how much work waits behind an outage, and who owns an incident."""

import json
from dataclasses import dataclass
from types import SimpleNamespace

import httpx
import pytest
from sqlalchemy import update
from sqlalchemy.orm import Session

from landed import ReceivedEvent
from landed.db.schema.tables import effects
from landed.ops.triage.listing import IncidentList
from landed.outbox import NotDelivered
from tests.ops.operator_tools import cli  # noqa: F401
from tests.support.conflict_bank import Bank
from tests.support.databases import LONG_BACKOFF_S, on_sqlite
from tests.support.effect_shop import DAY, EffectShop
from tests.support.row_reads import rows_read

DATABASES = ["sqlite", "postgres"]


async def pause(shop, name):
    change = {"action": "pause", "kind": "function", "name": name, "reason": "a typo"}
    (await shop.http("POST", "/api/pauses", json=change)).raise_for_status()


@pytest.mark.slow
async def test_an_operators_pause_is_listed_last_but_a_pause_by_landed_is_not(app_db, cli):  # noqa: F811
    shop = EffectShop(app_db)
    shop.effect("remind"), shop.effect("greet")
    sink = SimpleNamespace(send=lambda _: NotDelivered("HTTP 410", kind="gone"))
    stock = shop.landed.outbox("stock", sink)

    @shop.landed.job(key="{order}", backoff=0)
    def pack(db: Session, order: int):
        raise KeyError

    async with shop:
        for name in "remind", "greet":
            await pause(shop, name)
        shop.enqueue(pack, 1)
        await shop.work()
        with shop.sessions.begin() as db:
            stock.publish(db, "sold", {})
        await shop.work()
        listed = await shop.incidents()
    assert [one["paused_by"] for one in listed] == [None, None, "ann", "ann"]
    subjects = ["publish:stock", "order/1", "function/remind", "function/greet"]
    assert [one["subject"] for one in listed] == subjects
    assert listed[-1]["actions"] == [{"action": "resume", "label": "Resume"}]
    printed = json.loads(await cli("incidents list --json"))["incidents"]
    assert [one["subject"] for one in printed] == subjects
    for limit in 1, 2, 3:
        paged, cursor = [], ""
        while cursor is not None and len(paged) <= len(subjects):
            page, cursor = app_db.call(lambda db: IncidentList(db).page(cursor, limit=limit))  # noqa: B023
            paged += [one["subject"] for one in page]
        assert paged == subjects


# --- The row "Waiting"


async def begin_outage(shop, charge, status):
    """Let one effect fail for four minutes."""
    shop.responses = lambda _: httpx.Response(status)
    shop.enqueue(charge, 1)
    await shop.work()
    earlier = update(effects).values(first_started_at=effects.c.first_started_at - 240_000_000)
    shop.db.transact(lambda conn: conn.execute(earlier))
    await shop.retry()


@pytest.mark.parametrize(
    ("status", "api", "retries", "kind", "waiting"),
    [
        (401, {}, 9, "outage", "4 effects in total"),
        (503, {"idempotency_ttl": DAY}, 9, "unknown_outcome", "4 effects in total"),
        (401, {}, 0, "not_executed", "3 other effects"),
        (503, {}, 9, "unknown_outcome", None),
    ],
    ids=["refused", "resent", "retries ended", "left to an operator"],
)
async def test_the_card_of_an_outage_counts_the_waiting_effects_of_its_function(
    app_db, status, api, retries, kind, waiting
):
    shop = EffectShop(app_db, **api)
    charge = shop.effect(backoff=LONG_BACKOFF_S, retries=retries, order_by="{revision}")
    refund = shop.effect("refund")
    async with shop:
        await begin_outage(shop, charge, status)
        shop.enqueue(charge, 2, 0)  # behind the failing one
        shop.enqueue(charge, 3, 3)
        shop.enqueue(charge, 4, 4)
        shop.enqueue(refund, 6)
        (incident,) = await shop.incidents()
    assert (incident["kind"], incident["count"]) == (kind, 1)
    assert dict(incident["details"]).get("Waiting") == waiting


@on_sqlite
async def test_the_list_and_the_page_of_a_group_also_say_how_much_waits(app_db, cli):  # noqa: F811
    shop, pages = EffectShop(app_db), []
    charge = shop.effect(backoff=LONG_BACKOFF_S)
    shop.landed.on_incident(pages.append)
    async with shop:
        shop.enqueue(charge, 2)
        await begin_outage(shop, charge, 401)
        shop.enqueue(charge, 3)
        await shop.deliver_pages()
    assert [name for name, _ in pages[0]["details"]] == ["Affected", "Waiting"]
    assert "  Waiting: 3 effects in total\n" in await cli("incidents list")


@pytest.mark.slow
@pytest.mark.parametrize("is_delayed", [False, True])
async def test_counting_the_waiting_effects_reads_a_bounded_number_of_rows(
    app_db, monkeypatch, is_delayed
):
    monkeypatch.setattr("landed.ops.triage.cards._WAITING_MAX", 50)
    shop, backlog = EffectShop(app_db), 2_000
    charge = shop.effect(backoff=LONG_BACKOFF_S)
    async with shop:
        await begin_outage(shop, charge, 401)
        with shop.sessions.begin() as db:
            for order in range(2, backlog):
                charge.options(after=30 * DAY if is_delayed else None).later(db, order)
        app_db.transact(lambda conn: conn.exec_driver_sql("ANALYZE"))
        (incident,) = (one for one in await shop.incidents() if one["kind"] == "outage")
    assert dict(incident["details"])["Waiting"] == f"{1 if is_delayed else 50}+ effects in total"
    assert 50 < rows_read(app_db, lambda db: IncidentList(db).get_open(incident["id"])) < backlog


# --- Owners


@dataclass
class Dispute:
    reason: str


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize("owner", ["team-billing", None])
@pytest.mark.parametrize("count", [1, 2])
async def test_a_quarantined_events_owner_is_on_its_card_in_the_list_and_in_the_page(
    app_db,
    cli,  # noqa: F811
    owner,
    count,
):
    bank, pages = Bank(app_db, owner=owner), []
    bank.landed.on_incident(pages.append)
    async with bank:
        for cents in range(count + 1):
            await bank.send("paid", cents)
        await bank.deliver_pages()
        (card,) = await bank.incidents()
        members = await bank.members(card)
    assert len(members) == (0 if count == 1 else count)
    for incident in card, pages[0], *members:
        assert (incident["owner"], dict(incident["details"]).get("Owner")) == (owner, owner)
    printed = [line for line in (await cli("incidents list")).splitlines() if "Owner" in line]
    assert printed == ([f"  Owner: {owner}"] if owner else [])


@on_sqlite
async def test_the_incidents_of_a_sources_handlers_name_its_owner(app_db):
    def release(model):
        bank = Bank(app_db, owner="team-billing")

        @bank.source.on("failed", retries=0)
        def fail(event: ReceivedEvent, db: Session):
            raise KeyError

        @bank.source.on("disputed")
        def dispute(event: ReceivedEvent[model], db: Session):
            pass

        return bank

    async with release(dict) as old:
        for type in "failed", "disputed":
            await old.send(type, 1, id=type)
    async with release(Dispute) as new:
        await new.retry(3)
        owners = {one["kind"]: one["owner"] for one in await new.incidents()}
    assert owners == {"failing": "team-billing", "unreadable": "team-billing"}
