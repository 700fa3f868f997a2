"""A statement that commits by itself has a transaction's settings, and no other user of its connection does."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from sqlalchemy import create_engine, event, text
from sqlalchemy.ext.asyncio import create_async_engine

from landed.db.connections.database import Database
from landed.db.connections.engines import close_engine, derive_engine
from tests.support.async_drivers import async_url
from tests.support.counting_proxy import CountingProxy
from tests.support.pgbouncer import CHANGED_SETTINGS
from tests.support.sample_app import until

DATABASES = ["postgres"]
NAMES = ("synchronous_commit", "statement_timeout", "enable_seqscan", "transaction_isolation")
SETTINGS = text("SELECT " + ", ".join(f"current_setting('{name}')" for name in NAMES))
CHANGED = text(f"SELECT {CHANGED_SETTINGS}")
OWN_SETTINGS = "SET synchronous_commit = off; SET statement_timeout = '7min'"


@pytest.fixture(params=["psycopg", "psycopg2", "asyncpg", "psycopg_async"])
def open_database(request):
    engines = []

    def create(url, **listeners):
        is_async = "async" in request.param
        url = async_url(url, f"postgresql+{request.param}")
        source = create_async_engine(url).sync_engine if is_async else create_engine(url)
        for name, listener in {"connect": set_own_settings, **listeners}.items():
            event.listen(source, name, listener)
        engines.append(derive_engine(source))
        return Database(engines[-1])

    yield create
    for engine in engines:
        close_engine(engine)


def set_own_settings(connection, *_):
    for statement in OWN_SETTINGS.split(";"):
        connection.cursor().execute(statement)
    connection.commit()


def run_single(database, statement):
    return database.transact_sync(
        lambda db: db.conn.execute(statement).one(), by_key=True, needs_transaction=False
    )


def test_it_takes_one_round_trip_and_the_next_user_gets_the_applications_settings(
    app_db, open_database
):
    with CountingProxy(app_db.url) as proxy:
        database = open_database(proxy.url)
        for _ in range(2):
            run_single(database, SETTINGS)
            before = len(proxy.completed)
            assert run_single(database, SETTINGS) == ("on", "18s", "off", "read committed")
            assert proxy.completed[before:] == ["SELECT"]
            seen = database.read_sync(lambda db: db.conn.execute(SETTINGS).one())
            assert seen == ("off", "7min", "on", "read committed")
            names = database.read_sync(lambda db: db.conn.scalar(CHANGED))
            assert sorted(names) == ["statement_timeout", "synchronous_commit"]


@pytest.mark.parametrize("name", ["checkout", "checkin"])
def test_it_stays_durable_if_a_listener_resets_the_session(app_db, open_database, name):
    database = open_database(app_db.url, **{name: set_own_settings})
    assert {run_single(database, SETTINGS)[:3] for _ in range(3)} == {("on", "18s", "off")}


async def test_it_waits_for_a_lock_as_long_as_a_transaction_does(app_db, open_database):
    database = open_database(app_db.url)
    waits_long = text("""SELECT FROM pg_locks JOIN pg_stat_activity USING (pid)
      WHERE datname = current_database() AND waitstart < clock_timestamp() - interval '0.3 s'""")
    with ThreadPoolExecutor() as threads, app_db.engine.begin() as holder:
        holder.execute(text("SELECT pg_advisory_xact_lock(7)"))
        waiting = threads.submit(run_single, database, text("SELECT 1, pg_advisory_xact_lock(7)"))
        await until(
            lambda: waiting.done() or app_db.transact(lambda c: c.execute(waits_long).all())
        )
    assert waiting.result()[0] == 1
