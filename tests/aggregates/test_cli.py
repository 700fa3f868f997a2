"""The operator's commands on an application that has a ``Store``."""

from __future__ import annotations

import asyncio
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest
from sqlalchemy import create_engine

from landed import Landed, Rejected, Tenants
from landed.aggregates import Store
from landed.log import connect
from tests.aggregates.command_line import SECRET, cli, fill
from tests.aggregates.handled_cards import recording, redeem
from tests.aggregates.shop import Card, CardShop, evolve_card
from tests.support.databases import on_postgres, on_sqlite
from tests.support.internals import receipts

__all__ = ["cli"]  # a fixture


def stored_bytes(folder: Path) -> bytes:
    return b"".join(file.read_bytes() for file in folder.glob("log.sqlite*"))


@pytest.mark.parametrize("has_unused_database", [False, True])
def test_erase_previews_and_deletes_an_aggregate_whose_events_cannot_be_decoded(
    cli, tmp_path, has_unused_database
):
    shop = CardShop(url := f"sqlite:///{tmp_path}/log.sqlite")
    fill(shop, "ann")
    fill(shop, "bob", "another product")
    shop.landed.close_sync()

    def release() -> Landed:
        engine = create_engine(f"sqlite:///{tmp_path}/db") if has_unused_database else None
        Store(landed := Landed("shop", engine), url).aggregate("cart", Card(), evolve_card)
        return landed

    code, output = cli(release(), "erase cart/ann --aggregate")
    assert (code, "aggregate cart/ann with 1 event\n" in output) == (0, True), output
    assert SECRET.encode() in stored_bytes(tmp_path)
    assert cli(release(), "erase cart/ann --aggregate --yes")[0] == 0
    assert SECRET.encode() not in stored_bytes(tmp_path)
    for subject in ("cart/ann", "cart/typo"):
        code, output = cli(release(), f"erase {subject} --aggregate --yes")
        assert (code, "Nothing matches" in output) == (1, True)
    assert [shop.store.load_sync(shop.carts[id]).version for id in ("bob", "typo")] == [1, 0]
    shop.landed.close_sync()


@pytest.mark.slow
@on_postgres
async def test_erase_finishes_an_erasure_without_a_worker_and_erases_the_copies_of_handlers(
    app_db, cli
):
    async def erase() -> tuple[int, str]:
        async with recording(app_db) as cards:
            return await asyncio.to_thread(cli, cards.landed, "erase card/7 --aggregate --yes")

    async with recording(app_db) as cards:
        await cards.do(redeem, "7", 1)
        await cards.work_until(1)
        await cards.do(redeem, "7", 2)
        await cards.store.erase(cards.cards["7"])
    code, output = await erase()
    assert (code, "card/7 with 2 events" in output, "Unfinished: 1" in output) == (1, True, True)
    async with recording(app_db) as cards:
        assert await cards.work_until(2) == ["record 7 1", "record 7 2"]
    assert "redeemed" in repr([row.body for row in cards.rows(receipts)])
    assert (await erase())[0] == 0
    assert "redeemed" not in repr([row.body for row in cards.rows(receipts)])


def test_erase_deletes_only_the_aggregate_of_the_given_tenant(cli, tmp_path):
    tenants = Tenants(current=lambda: None, activate=lambda _tenant: (yield))
    shop = CardShop(f"sqlite:///{tmp_path}/log.sqlite", tenants=tenants)
    for tenant in "ab":
        with shop.landed.for_tenant(tenant):
            fill(shop, "ann", tenant)
    assert "Pass --tenant" in cli(shop.landed, "erase cart/ann --aggregate --yes")[1]
    assert cli(shop.landed, "erase cart/ann --aggregate --tenant a --yes")[0] == 0
    with shop.landed.for_tenant("a"), pytest.raises(Rejected, match="erased"):
        shop.store.load_sync(shop.carts["ann"])
    with shop.landed.for_tenant("b"):
        assert shop.store.load_sync(shop.carts["ann"]).version == 1
    shop.landed.close_sync()


@pytest.mark.parametrize(
    ("command", "advice"),
    [
        ("erase ann --aggregate", "The names are: card, cart, stock"),
        ("erase cart/ann", "pass --aggregate"),
        ("migrate", "landed migrate --database URL"),
        ("projection list", "has an event log, but no database"),
    ],
)
def test_a_command_that_does_not_fit_an_application_without_a_database_shows_the_fix(
    cli, command, advice
):
    code, output = cli(CardShop("memory:").landed, command)
    assert (code != 0, advice in output) == (True, True), output


@pytest.mark.slow
@on_sqlite
async def test_an_erasure_under_a_replicator_reports_the_old_bytes_and_does_the_rest(
    app_db, cli, caplog
):
    async def erase() -> tuple[int, str]:
        async with recording(app_db) as cards:
            return await asyncio.to_thread(cli, cards.landed, "erase card/7 --aggregate --yes")

    async with recording(app_db) as cards:
        await cards.do(redeem, "7", 1)
        await cards.work_until(1)
    with closing(sqlite3.connect(f"{app_db.engine.url.database}-log")) as replicator:
        replicator.executescript("BEGIN; SELECT * FROM log")
        code, output = await erase()
        assert (code, "Erased the data" in output, "Litestream" in output) == (1, True, True)
        assert "redeemed" not in repr([row.body for row in cards.rows(receipts)])
        async with recording(app_db) as cards:
            await cards.store.erase(cards.cards["8"])
            await cards.do(redeem, "9", 2)
            assert await cards.work_until(2) == ["record 7 1", "record 9 2"]
            caplog.clear()
            assert await asyncio.to_thread(cards.store.erase_sync, cards.cards["8"]) is False
            assert "Litestream" in caplog.text
    async with recording(app_db) as cards:
        assert await cards.store.erase(cards.cards["7"]) is True


@pytest.mark.slow
@on_postgres
@pytest.mark.parametrize(("options", "epoch"), [("--yes", 1), ("", 0), ("--nothing-lost --yes", 0)])
async def test_restore_tells_the_log_of_a_restored_snapshot(app_db, cli, options, epoch):
    async with recording(app_db) as cards:
        await cards.do(redeem, "7", 1)
        await cards.work_until(1)
    async with recording(app_db) as cards:
        command = f"restore --reason snapshot {options}"
        assert (await asyncio.to_thread(cli, cards.landed, command))[0] == 0
    async with await connect(app_db.url.replace("+psycopg", "")) as log:
        assert (await log.info()).restore_epoch == epoch
