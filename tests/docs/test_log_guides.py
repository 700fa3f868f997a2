"""The guides about aggregates and the event log."""

import asyncio
import re
import sqlite3
import sys
from contextlib import aclosing, closing
from pathlib import Path
from uuid import UUID, uuid4

import httpx
import pytest
from fastapi import FastAPI

import landed
from landed import Aggregate, Landed, event
from landed.log import AggregateKey, Delete, DeletePart, Event, Read, Write, commands, offline
from landed.log.commands import NewEvent, RetryPolicy, fingerprint
from tests.docs.shop import IMPORTS, Redemption
from tests.support import forked
from tests.support.pages import ROOT, Page

pytestmark = pytest.mark.real_loop

AGGREGATE_IMPORTS = {"Existing": landed.Existing, "New": landed.New, "uuid4": uuid4}
CLIENT = UUID(int=9)
KEY = AggregateKey(UUID(int=1), UUID(int=2), UUID(int=3))


async def append(log, count: int) -> None:
    for version in range(count):
        events = [Event.new(1, b"tea", client_seq=version + 1, event_id=None)]
        await log.write(Write.to(KEY, events, client_id=CLIENT, expected_version=version))


async def stored_values(log) -> list[bytes]:
    return [one.value for batch in (await log.read(Read(KEY))).batches for one in batch.events]


async def test_the_aggregates_example_runs():
    page = Page("docs/guides/aggregates.md", **IMPORTS, app=FastAPI(), Cents=int)
    page.placeholders["cents: int = 0 "] = "cents: int = 20"  # the guide omits issuing a card
    await page.run("class Card")
    assert (page["card"].cents, len(page["changes"])) == (15, 1)
    assert [card.cents for card in page["cards"]] == [15, 20]
    assert (page["before"].cents, page["ids"]) == (20, ["gift-1"])
    await page["landed"].close()


async def test_the_examples_of_loading_and_creating_aggregates_run():
    import gift_cards

    cards = Landed("cards", "memory:", caller="anonymous")
    names = {"landed": cards, "Card": gift_cards.Card, "redeem": gift_cards.redeem}
    page = Page("docs/guides/aggregates.md", **IMPORTS | AGGREGATE_IMPORTS | names, app=FastAPI())
    await page.run("async def split")
    await cards.run(gift_cards.issue.__wrapped__, key=1, card="a", cents=20)
    gifts = [page["Gift"](card=card, cents=3) for card in "bc"]
    found = await cards.run(page["split"], key=2, card="a", gifts=gifts)
    stored = await cards.aggregates.get_many(gift_cards.Card, ["a", *[one.id for one in found]])
    assert [card.cents for card in stored] == [0, 3, 3, 14]
    await cards.close()
    await page.run("record_events")
    await page["test_redeeming"]()


async def test_the_unique_values_example_runs():
    accounts, app = Landed("accounts", "memory:", caller="anonymous"), FastAPI()
    accounts.install(app)
    names = IMPORTS | AGGREGATE_IMPORTS | {"landed": accounts, "app": app}
    page = Page("docs/guides/unique-values.md", **names)
    await page.run("class Account")
    await page.run("class Email")
    async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://x") as http:

        async def send(url: str, method: str = "POST", key: str = "") -> httpx.Response:
            return await http.request(method, url, headers={"Idempotency-Key": key or uuid4().hex})

        (first,) = {(await send("/accounts", key="1")).json()["id"] for _ in range(2)}
        assert [(await send("/accounts/b", "PUT")).status_code for _ in range(2)] == [200, 409]
        assert await accounts.aggregates.ids(page["Account"]) == sorted([first, "b"])
        claims = [f"/accounts/{first}/email?email=A@x", "/accounts/b/email?email=a@x"]
        statuses = [one.status_code for one in await asyncio.gather(*map(send, claims))]
        assert sorted(statuses) == [200, 409]
        await send(claims[statuses.index(200)] + ".org")
        assert (await send(claims[statuses.index(409)])).status_code == 200
        assert (await send("/accounts/c/email?email=c@x")).status_code == 404
    await accounts.close()


class Card(Aggregate):
    cents: int = 0

    @event
    def redeemed(self, cents: int) -> None:
        self.cents -= cents


def redeem(card: Card) -> None:
    card.redeemed(5)


async def test_the_example_of_aggregate_event_handlers_runs(shop):
    @shop.landed.effect(on_unknown="incident")
    async def send_receipt(api, id: str, card: str): ...

    page = Page("docs/guides/aggregates.md", **shop.names, Card=Card, send_receipt=send_receipt)
    await page.run("async def record_redemption")
    async with shop.database():
        await shop.landed.start()
        await shop.landed.worker().run_until_idle()
        await shop.landed.run(redeem, key="1", card="gift-1")
        await shop.landed.worker().run_until_idle()
        assert await shop.column(Redemption.cents) == [5]
        await shop.landed.close()


async def test_the_evolving_events_examples_run():
    old = Landed("cards", "sqlite:///log.sqlite", caller="anonymous")
    await old.run(redeem, key="1", card="gift-1")
    await old.close()
    page = Page("docs/guides/evolving-events.md", **IMPORTS)
    await page.run("def cents_to_amount")
    new = Landed("cards", "sqlite:///log.sqlite", caller="anonymous")
    assert (await new.aggregates.get(page["GiftCard"], "gift-1")).cents == -5
    await new.close()


async def test_the_log_server_url_example_runs():
    """Nothing connects here. The server's own tests cover TLS and keys."""
    page = Page("docs/guides/network.md", **IMPORTS, current_user=lambda: "ann")
    await page.run("landed+tls://")
    await page["landed"].close()


async def test_the_example_of_watching_the_log_for_events_runs():
    page = Page("docs/guides/engines.md", key=KEY)
    page.placeholders["    ..."] = "    break"
    async with await landed.connect("memory:") as log:
        await append(log, 19)
        await page.run("log.watch(", log=log)
    assert page["batch"].version == 18


async def test_the_examples_of_changing_a_log_by_hand_and_following_its_feed_run(capsys):
    page = Page("docs/guides/engines.md", key=KEY)
    page.placeholders["after = changes.next_after"] = "break"
    async with await landed.connect("sqlite:///log.db") as log:
        await append(log, 3)
    await page.run("log.trim(")
    async with await landed.connect("sqlite:///log.db") as log:
        details = await log.details(KEY)
        await page.run("log.feed(", log=log)
    assert details.is_deleted
    assert capsys.readouterr().out.endswith(f"{KEY} DELETED\n")


async def test_the_statements_that_query_check_and_back_up_a_sqlite_log_run(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    text = (ROOT / "docs/guides/engines.md").read_text("utf-8")
    query, check, back_up = re.findall(r"```sql\n(.*?)```", text, re.DOTALL)
    async with await landed.connect("sqlite:///log.db") as log:
        await append(log, 3)
        with closing(sqlite3.connect("log.db")) as db:
            assert [row[:2] for row in db.execute(query)] == [(KEY.id.hex.upper(), 3)]
            assert db.execute(check).fetchall() == [("ok",)]
            db.execute(back_up)
        original = await log.info()
    async with await landed.connect("sqlite:///backup.db") as backup:
        assert await backup.info() == original
        assert await stored_values(backup) == [b"tea"] * 3


async def stock_page(log) -> Page:
    def change_fingerprint(type_major, id, count):
        return fingerprint("change", ("type", type_major), ("item", id), ("count", count))

    names = {name: getattr(commands, name) for name in commands.__all__}
    page = Page("docs/guides/more-control.md", **names, SIGNS={1: 1}, log=log, key=KEY)
    await page.run(
        "class Stock", count_of=lambda one: int(one.value), change_fingerprint=change_fingerprint
    )
    for _ in range(2):
        await page.run(
            "loop.execute(",
            CLIENT_ID=str(CLIENT),
            idempotency_key="1",
            request_fingerprint=change_fingerprint(1, KEY.id, 3),
            decide=lambda left: NewEvent(1, b"3"),
            respond=lambda left, version: left,
        )
    return page


async def test_the_example_of_running_a_command_directly_on_the_event_log_stores_its_event():
    async with await landed.connect("memory:") as log:
        assert (await stock_page(log))["outcome"].result == 3
        assert await stored_values(log) == [b"3"]


async def test_the_example_of_a_log_and_a_projection_on_postgres_runs(postgres_url):
    page = Page("docs/guides/postgres.md")
    page.placeholders["postgresql://app@db1,db2/shop"] = postgres_url
    await page.run("await connect(")
    async with page["log"] as log:
        names = (await stock_page(log)).names
        page = Page("docs/guides/shared-state.md", **names, policy=RetryPolicy())
        page.placeholders["postgresql://app@db/shop"] = postgres_url
        page.placeholders["policy=policy)"] = "policy=policy); found = await loop.read_state(key)"
        await page.run("PostgresProjection(")
    assert page["found"].state == 3


def test_the_example_of_a_projection_into_application_tables_runs():
    page = Page("docs/guides/projections.md")
    Path("cards.py").write_text(page.source("landed.projection("))
    rebuild = "-m landed projection rebuild balances --app cards:landed --yes"
    for arguments, shown in (
        ("cards.py", "500"),
        (rebuild, "Rebuilt balances from 1 events"),
        ("cards.py", "500"),
    ):
        done = forked.run([sys.executable, *arguments.split()], timeout=60)
        assert done.stdout == f"{shown}\n", done.stderr


@pytest.mark.real_loop
async def test_the_examples_of_queuing_watching_and_trimming_an_aggregates_events_run(capsys):
    page = Page("docs/guides/aggregate-streams.md")
    page.placeholders["landed://log.example:10000"] = "sqlite:///log.sqlite"
    await page.run("class Meter(")
    await asyncio.to_thread(lambda: page.run_sync("DeviceQueue.open("))  # see Page
    page.placeholders["change.arguments)"] = "change.arguments); break"
    await page.run("aggregates.watch(")
    assert capsys.readouterr().out == "1 used {'kwh': 3}\n"
    await page.run("aggregates.trim(")
    await page["landed"].close()
    meter = await page["landed"].aggregates.get(page["Meter"], "m-7")
    assert (meter.kwh, meter.version) == (3, 2)
    assert len(await page["landed"].aggregates.history(page["Meter"], "m-7")) == 1
    await page["landed"].close()


def test_the_offline_queue_example_runs():
    page = Page("docs/guides/offline.md", landed=landed, key=KEY, text="a kingfisher")
    page.placeholders["landed://log.example:10000"] = "sqlite:///log.sqlite"
    page.run_sync("DeviceQueue.open(")
    with page["queue"] as queue:
        queue.save(lambda tx: tx.execute("CREATE TABLE notes (seq, text)"))
        page.run_sync("def save_note")
        assert len(queue.pending()) == 2
        page.run_sync("queue.sync(")
        assert not queue.pending()


def test_the_example_of_abandoning_a_rejected_event_unblocks_its_aggregate(capsys):
    async def open_log_with_deleted_aggregate():
        log = await landed.connect("memory:")
        await append(log, 1)
        await log.delete(Delete(CLIENT, (DeletePart(KEY, 1, False, False),)))
        return log

    page = Page("docs/guides/offline.md")
    with offline.DeviceQueue.open("field-notes.db") as queue:
        queue.enqueue(KEY, 1, b"a heron")
        queue.sync(open_log_with_deleted_aggregate, timeout_s=60)
        page.run_sync("queue.abandon(", queue=queue)
        assert (queue.status().abandoned, queue.status().blocked) == (1, ())
    assert capsys.readouterr().out.startswith(str(KEY))


async def test_the_example_of_syncing_an_offline_queue_continuously_delivers_a_queued_event():
    page = Page("docs/guides/offline.md", asyncio=asyncio)
    async with (
        await landed.connect("memory:") as log,
        await offline.AsyncQueue.open("q.db") as queue,
    ):
        await queue.enqueue(KEY, 1, b"a heron")
        await page.run("sync_forever", queue=queue, log=log)
        async with aclosing(log.watch(KEY, after=0)) as batches:
            assert (await anext(batches)).events[0].value == b"a heron"
        page["syncing"].cancel()
        await asyncio.wait([page["syncing"]])


async def test_the_offline_guides_examples_of_choosing_a_client_sequence_run():
    class Row(dict):
        id = 4

    names = {name: getattr(offline, name) for name in offline.__all__}
    page = Page("docs/guides/offline.md", **names, row=Row(client_seq=4), key=KEY)
    page.placeholders["await from_stream"] = "sequence = await from_stream"
    async with await landed.connect("memory:") as log:
        await append(log, 3)
        await page.run("from_upstream(", log=log, client_id=CLIENT, event_id=UUID(int=5))
    assert page["sequence"].number == 4
