"""Functions that query the application's database while it restarts, without ``pool_pre_ping``."""

import asyncio
import inspect

import httpx
import pytest
from sqlalchemy import create_engine, text, update
from sqlalchemy.ext.asyncio import create_async_engine
from sqlalchemy.orm import Session

from landed import Api, Landed, NotFound
from tests.effects.test_incident_timing import age_checks
from tests.effects.test_next_step import DAY, Shop
from tests.support.databases import LONG_BACKOFF_S, on_sqlite
from tests.support.internals import effects

pytestmark = pytest.mark.slow

END_SESSIONS = (
    "SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity "
    "WHERE datname = current_database() AND pid <> pg_backend_pid()"
)


@pytest.mark.parametrize("kind", ["effect", "job"])
@pytest.mark.parametrize("driver", ["psycopg", "psycopg_async", "asyncpg"])
async def test_a_task_gets_no_connection_that_a_restart_has_closed(postgres_cluster, driver, kind):
    name = postgres_cluster.create()
    other = create_engine(postgres_cluster.url(name))
    create = create_engine if driver == "psycopg" else create_async_engine
    engine = create(other.url.set(drivername=f"postgresql+{driver}"))
    landed, steps = Landed("shop", engine), []
    post = Api("post", "https://post.example")
    post.transport = httpx.MockTransport(lambda _: httpx.Response(200))

    def read():
        steps.append("began")
        with engine.connect() as conn:
            steps.append(conn.scalar(text("SELECT 'read'")))

    async def read_async():
        steps.append("began")
        async with engine.connect() as conn:
            steps.append(await conn.scalar(text("SELECT 'read'")))

    def ship(api):
        read()
        api.post("/parcels")

    async def ship_async(api):
        await read_async()
        await api.post("/parcels")

    if kind == "effect":
        task = landed.effect(post, key=None)(ship if driver == "psycopg" else ship_async)
    else:
        task = landed.job(atomic=False)(read if driver == "psycopg" else read_async)
    await landed.start()
    try:
        for _ in range(2):  # the first round leaves a connection in the pool
            with Session(other) as db:
                task.later(db)
                db.commit()
                await asyncio.to_thread(db.execute, text(END_SESSIONS))
            await landed.worker().run_until_idle()
        assert steps == ["began", "read"] * 2
    finally:
        await landed.close()
        other.dispose()
        if inspect.isawaitable(disposing := engine.dispose()):
            await disposing
        postgres_cluster.drop(name)


def define_charge(shop, *, driver="psycopg", writes_first=False, **options):
    """Return an effect whose query is refused for the orders in ``shop.failing``."""
    shop.failing = {1}
    unreachable = create_async_engine(f"postgresql+{driver}://shop@127.0.0.1:1/shop")

    @shop.landed.effect(shop.api, key="{order}", backoff=LONG_BACKOFF_S, **options)
    async def charge(api, order: int):
        if writes_first:
            await api.post("/charges")
        if order in shop.failing:
            await unreachable.connect()
        if not writes_first:
            await api.post("/charges")

    return charge


@on_sqlite
@pytest.mark.parametrize("writes_first", [False, True])
@pytest.mark.parametrize("driver", ["psycopg", "asyncpg"])
async def test_a_deduplicated_effect_is_resent_and_alerts_only_if_the_outage_lasts(
    app_db, driver, writes_first
):
    shop = Shop(app_db, idempotency_ttl=DAY)
    charge = define_charge(shop, driver=driver, writes_first=writes_first)
    async with shop:
        shop.enqueue(charge, 1)
        await shop.retry(3)
        assert ((await charge.get(1)).state, app_db.incidents()) == ("unknown", [])
        age_checks(app_db)
        await shop.retry()
        assert len(app_db.incidents()) == 1
        shop.failing.clear()
        await shop.retry()
        assert ((await charge.get(1)).succeeded, app_db.incidents()) == (True, [])
    assert len({sent.headers["idempotency-key"] for sent in shop.requested}) == 1


@on_sqlite
@pytest.mark.parametrize("has_proof", [False, True])
async def test_without_deduplication_only_a_final_lookup_allows_a_resend(app_db, has_proof):
    shop = Shop(app_db)
    charge = define_charge(shop)
    charge.lookup(final_after=30 if has_proof else None)(lambda api, order: NotFound())
    async with shop:
        shop.enqueue(charge, 1)
        await shop.work()
        shop.failing.clear()
        await shop.retry(2)
        assert (shop.requested, bool(app_db.incidents())) == ([], not has_proof)
        app_db.transact(lambda conn: conn.execute(update(effects).values(send_deadline=1)))
        await shop.retry(2)
        assert len(shop.requested) == has_proof


@on_sqlite
@pytest.mark.parametrize("driver", ["psycopg", "asyncpg"])
async def test_an_outage_of_the_database_does_not_pause_the_provider(app_db, driver):
    shop = Shop(app_db)
    charge = define_charge(shop, driver=driver, on_unknown="retry", concurrency=1)
    shop.failing = range(10)
    async with shop:
        for order in shop.failing:
            shop.enqueue(charge, order)
        await shop.work()
        assert {(await charge.get(order)).state for order in shop.failing} == {"unknown"}
