"""Where a store's log is, when it is open, and what happens if it is restored or unreachable."""

from __future__ import annotations

import asyncio
import os
import sqlite3
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from sqlalchemy import StaticPool, create_engine, make_url
from sqlalchemy.orm import sessionmaker

from landed import ConfigurationError, Key, KeyProblem, Problem, Rejected
from landed.testing import harness_sync
from tests.aggregates.shop import Card, CardShop, issue, new_key, redeem, started
from tests.support import forked
from tests.support.logs_on_postgres import connect_directly
from tests.support.sqlite import wal_url


async def change(shop: CardShop, command, cents: int) -> int:
    return (await shop.store.execute(shop.cards["c"], command, cents, key=new_key())).state.cents


# --- Opening the log


@pytest.mark.parametrize("scheme", ["celeriant", "celeriant+tls"])
def test_a_store_rejects_celeriant_with_the_reason_and_the_alternative(scheme):
    with pytest.raises(ConfigurationError, match=r"spend a balance twice.*PostgreSQL") as raised:
        CardShop(f"{scheme}://log.example:10000?api_key=hunter2")
    assert "hunter2" not in str(raised.value)


async def test_a_store_works_before_during_and_after_the_lifespan(tmp_path):
    others = set(threading.enumerate())
    async with started(f"sqlite:///{tmp_path}/log.sqlite") as shop:
        assert await change(shop, issue, 5) == 5
        (own,) = [one for one in {*threading.enumerate()} - others if one.name == "landed log"]
        async with shop.landed.lifespan():
            assert await change(shop, issue, 5) == 10
            await asyncio.to_thread(own.join, 30)
            assert not own.is_alive()
            with pytest.raises(ConfigurationError, match=r"await store\.load"):
                shop.store.load_sync(shop.cards["c"])
            assert (await asyncio.to_thread(shop.store.load_sync, shop.cards["c"])).version == 2
        assert shop.store.load_sync(shop.cards["c"]).state == Card(10)


async def test_a_lifespan_nests_in_one_on_another_event_loop_unless_that_is_blocked(
    tmp_path, monkeypatch
):
    async with started(f"sqlite:///{tmp_path}/log.sqlite") as shop:

        async def view() -> int:
            async with shop.landed.lifespan():
                return await change(shop, issue, 5)

        async with shop.landed.lifespan():
            assert await view() == 5
            assert await asyncio.to_thread(asyncio.run, view()) == 10
            monkeypatch.setattr("landed.aggregates.shared_log._HOST_WAIT_S", 0.05)
            with ThreadPoolExecutor(1) as pool, pytest.raises(ConfigurationError, match="blocked"):
                pool.submit(asyncio.run, view()).result()
            assert await change(shop, issue, 5) == 15
        assert await asyncio.to_thread(asyncio.run, view()) == 20


@pytest.mark.parametrize(
    "form", ["{}/shop.db", "file://{}/shop.db?mode=rwc&uri=true", "file:./shop.db?uri=true"]
)
async def test_a_database_file_gets_a_log_file_beside_it(tmp_path, monkeypatch, form):
    (folder := tmp_path / "10:00" / "a:memory:game" / "mode=memory").mkdir(parents=True)
    monkeypatch.chdir(folder)
    engine = create_engine("sqlite:///" + form.format(folder))
    for cents in 5, 10:
        async with started(None, database=engine) as shop:
            assert await change(shop, issue, 5) == cents
    assert (folder / "shop.db-log").exists()
    engine.dispose()


@pytest.mark.parametrize(
    "name", ["", ":memory:", "file::memory:?uri=true", "file:shop?mode=memory&uri=true"]
)
async def test_a_database_in_memory_gets_no_log_file(tmp_path, monkeypatch, name):
    monkeypatch.chdir(tmp_path)
    engine = create_engine(f"sqlite:///{name}", poolclass=StaticPool)
    async with started(None, database=engine) as shop:
        assert await change(shop, issue, 5) == 5
    assert list(tmp_path.iterdir()) == []
    engine.dispose()


@pytest.mark.parametrize("mode", ["rwc", "memory"])
async def test_a_log_with_the_scheme_of_its_database_in_its_name_is_found(
    tmp_path, monkeypatch, mode
):
    monkeypatch.chdir(tmp_path)
    async with started("sqlite:///file%3Ashop.db-log") as shop:
        await change(shop, issue, 5)
    engine = create_engine(f"sqlite:///file:shop.db?mode={mode}&uri=true", poolclass=StaticPool)
    async with started(None, database=engine) as shop:
        assert await change(shop, issue, 5) == 10
    engine.dispose()


def test_each_harness_starts_with_an_empty_memory_log_and_unused_keys(tmp_path):
    engine = create_engine(wal_url(tmp_path / "shop.db"))
    shop = CardShop("memory:", database=sessionmaker(engine))
    for cents in 5, 7:
        with engine.connect() as conn, harness_sync(shop.landed, conn):
            card = shop.store.execute_sync(shop.cards["c"], issue, cents, key=Key.shared("k"))
            assert (card.version, card.state) == (1, Card(cents))
    shop.landed.close_sync()
    engine.dispose()


@pytest.mark.slow  # a read is retried until its deadline
async def test_a_damaged_event_is_never_applied_and_is_named_in_the_log(tmp_path, caplog):
    url = f"sqlite:///{tmp_path}/log.sqlite"
    async with started(url) as shop:
        await change(shop, issue, 250)
    with closing(sqlite3.connect(tmp_path / "log.sqlite")) as file, file:
        file.execute("UPDATE entries SET body = CAST(replace(body, ':250', ':950') AS BLOB)")
    async with started(url) as shop:
        card = shop.cards["c"]
        uses = shop.store.load(card), shop.store.history(card), change(shop, redeem, 900)
        for error in await asyncio.gather(*uses, return_exceptions=True):
            assert isinstance(error, Problem)
            assert (error.status, "The entry at position 3 of" in error.__notes__[0]) == (503, True)
    assert caplog.text.count("is corrupt") >= len(uses)


async def test_a_log_that_is_unreachable_at_first_use_is_a_retryable_problem(caplog):
    async with started("postgresql://nobody@127.0.0.1:1/shop") as shop:
        card = shop.cards["c"]
        for call, kind in (
            (change(shop, issue, 5), KeyProblem),
            (shop.store.load(card), Problem),
            (shop.store.history(card), Problem),
            (shop.store.erase(card), Problem),
        ):
            with pytest.raises(Problem, match="temporarily_unavailable") as raised:
                await call
            assert (type(raised.value), raised.value.retryable) == (kind, True)
    assert "127.0.0.1" in caplog.text


DJANGO_TEST = """
from django.test import TestCase
from landed import Key, Landed
from landed.aggregates import Store
from tests.aggregates.shop import Card, evolve_card, issue

store = Store(Landed("shop"))
cards = store.aggregate("card", Card(), evolve_card)

class Issuing(TestCase):
    def test_issue(self):
        assert store.execute_sync(cards["c"], issue, 5, key=Key.shared("1")).version == 1
"""


@pytest.mark.slow
def test_djangos_test_runner_can_drop_the_database_of_the_log(postgres_url, tmp_path, request):
    url = make_url(postgres_url)
    database = {"ENGINE": "django.db.backends.postgresql", "NAME": url.database}
    database |= {"USER": url.username, "HOST": url.host or "", "PORT": url.port or ""}
    database["OPTIONS"] = dict(url.query)
    settings = f"DATABASES = {{'default': {database!r}}}\nINSTALLED_APPS = ['landed.django']\n"
    (tmp_path / "shop_settings.py").write_text(settings)
    (tmp_path / "test_issuing.py").write_text(DJANGO_TEST)
    command = [sys.executable, "-m", "django", "test", "--noinput", "test_issuing"]
    environment = {
        "DJANGO_SETTINGS_MODULE": "shop_settings",
        "PYTHONPATH": str(request.config.rootpath),
    }
    done = forked.run(command, timeout=120, cwd=tmp_path, env=os.environ | environment)
    assert (done.returncode, "Ran 1 test" in done.stderr) == (0, True), done.stderr


# --- Restores


async def assert_lost_deposit_is_forgotten(survivor: CardShop, url: str, first_use: str) -> None:
    """The survivor cached 1,000 cents at version 2. The restored log reaches version 2 with 0 cents."""
    async with started(url) as other:
        await change(other, redeem, 100)
    if first_use == "read":
        assert (await survivor.store.load(survivor.cards["c"])).state == Card(0)
    with pytest.raises(Rejected, match="too_little"):
        await change(survivor, redeem, 1000)
    assert await change(survivor, issue, 7) == 7


@pytest.mark.parametrize("first_use", ["write", "read"])
async def test_a_running_replica_forgets_lost_events_after_postgres_is_restored_from_a_backup(
    postgres_cluster, postgres_url, first_use
):
    async with started(postgres_url) as shop:
        await change(shop, issue, 100)
    with connect_directly(postgres_url) as connection:
        name = connection.info.dbname
    backup = postgres_cluster.create(name)
    async with started(postgres_url) as survivor:
        await change(survivor, issue, 900)
        postgres_cluster.execute(f'DROP DATABASE "{name}" WITH (FORCE)')
        postgres_cluster.execute(f'ALTER DATABASE "{backup}" RENAME TO "{name}"')
        with connect_directly(postgres_url) as connection:
            connection.execute("UPDATE landed.landed_log SET restore_epoch = restore_epoch + 1")
        await assert_lost_deposit_is_forgotten(survivor, postgres_url, first_use)
