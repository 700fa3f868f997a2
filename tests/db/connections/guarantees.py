"""Checks the guarantees of a checkout for one driver. See test_database_guarantees.py.

Each order's name selects what its handler does. The oracles are the provider's own list of requests, and a
connection that bypasses Landed and the pooler.
"""

import asyncio
import sys
from contextlib import ExitStack, suppress
from datetime import timedelta
from pathlib import Path
from uuid import uuid4

import httpx
from sqlalchemy import create_engine, text
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session, sessionmaker

from landed import Api, Landed, ReceivedEvent, Result
from landed.providers import StandardWebhooks
from tests.db.connections.mutations import MUTATIONS
from tests.db.connections.outages import SECRET, until
from tests.support.logs_on_postgres import LogDatabase
from tests.support.pgbouncer import CHANGED_SETTINGS, find_leaked_settings
from tests.support.postgres import Cluster
from tests.support.standby import cancelled_waits

driver, sockets, database, host, port, *mutations = sys.argv[1:]
for name in mutations:
    MUTATIONS[name].apply()
is_pooled = host != sockets
place = LogDatabase(Cluster(Path(sockets), Path()))
observer = place.admin(database)
address = f"postgres@/{database}?host={host}&port={port}"

NOTE = f"INSERT INTO public.notes SELECT '{{}}', {CHANGED_SETTINGS}"
FUNCTION_SETTINGS = {"statement_timeout", "idle_in_transaction_session_timeout"}
"""What Landed sets for the transaction of a function."""
LAST_STATEMENTS = {"swallows": "SELECT 1 / 0", "path": "SET search_path = pg_temp"}
FAILING = ["raises", "rolls_back", "swallows"]
CONCURRENT = [f"n{number}" for number in range(12)]


def query(statement, *values):
    return [row[0] for row in observer.execute(statement, values or None)]


def create_landed():
    if driver == "asyncpg":
        unprepared = {
            "statement_cache_size": 0,
            "prepared_statement_cache_size": 0,
            "prepared_statement_name_func": lambda: f"s{uuid4().hex}",
        }
        engine = create_async_engine(
            f"postgresql+asyncpg://{address}", connect_args=unprepared if is_pooled else {}
        )
        return Landed("shop", async_sessionmaker(engine))
    if driver == "psycopg":
        unprepared = {"prepare_threshold": None} if is_pooled else {}
        engine = create_engine(f"postgresql+psycopg://{address}", connect_args=unprepared)
        return Landed("shop", sessionmaker(engine))
    import django
    from django.conf import settings
    from django.core.management import call_command

    login = {"HOST": host, "PORT": port, "USER": "postgres", "NAME": database}
    login["DISABLE_SERVER_SIDE_CURSORS"] = is_pooled
    settings.configure(
        INSTALLED_APPS=["django.contrib.contenttypes", "django.contrib.auth", "landed.django"],
        DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", **login}},
    )
    django.setup()
    call_command("migrate", verbosity=0)
    django.db.connection.close()
    return Landed("shop")


landed = create_landed()
hooks = landed.webhooks(StandardWebhooks(SECRET, name="bank"))
bank = Api("bank", "https://bank.example", idempotency_ttl=timedelta(days=1))
requests = []
"""The order of each request, with the number of open attempts that others could see at its arrival."""


def provide(request):
    order = request.url.path.removeprefix("/")
    attempts = """SELECT count(*) FROM landed.landed_effects JOIN landed.landed_attempts ON task_id = effect_id
      WHERE state = 'sending' AND ended_at IS NULL AND effect_key = %s"""
    requests.append((order, *query(attempts, order)))
    return httpx.Response(200, json={"n": 7})


bank.transport = httpx.MockTransport(provide)


@landed.effect(bank, key="{order}")
async def capture(api, order: str):
    return (await api.post(f"/{order}")).json()


def describe(result):
    return NOTE.format(f"done {result.key} {result.succeeded and result.value['n']}")


def declare_async():
    @hooks.on("paid", retries=0)
    async def paid(event: ReceivedEvent, db: AsyncSession):
        order = event.object["order"]
        await db.execute(text(NOTE.format(f"paid {order}")))
        savepoint = await db.begin_nested()
        await capture.later(db, order)
        await (savepoint.rollback() if order == "savepoint" else savepoint.commit())
        if order == "cancels":
            await capture.cancel(db, order, run_done=True)
        if order == "raises":
            raise ValueError
        if order == "rolls_back":
            raw = await (await db.connection()).get_raw_connection()
            await raw.driver_connection.execute("ROLLBACK")
        if order in LAST_STATEMENTS:
            with suppress(Exception):
                await db.execute(text(LAST_STATEMENTS[order]))

    @capture.done
    async def captured(result: Result, db: AsyncSession):
        await db.execute(text(describe(result)))


def declare_sync():
    @hooks.on("paid", retries=0)
    def paid(event: ReceivedEvent, db: Session):
        order = event.object["order"]
        db.execute(text(NOTE.format(f"paid {order}")))
        savepoint = db.begin_nested()
        capture.later(db, order)
        savepoint.rollback() if order == "savepoint" else savepoint.commit()
        if order == "cancels":
            capture.cancel(db, order, run_done=True)
        if order == "raises":
            raise ValueError
        if order == "rolls_back":
            db.connection().connection.driver_connection.execute("ROLLBACK")
        if order in LAST_STATEMENTS:
            with suppress(Exception):
                db.execute(text(LAST_STATEMENTS[order]))

    @capture.done
    def captured(result: Result, db: Session):
        db.execute(text(describe(result)))


def declare_django():
    from django.db import connection, transaction

    def execute(statement):
        with connection.cursor() as cursor:
            cursor.execute(statement)

    @hooks.on("paid", retries=0, atomic=True)
    def paid(event: ReceivedEvent):
        order = event.object["order"]
        execute(NOTE.format(f"paid {order}"))
        with transaction.atomic():
            capture.later(order)
            transaction.set_rollback(order == "savepoint")
        if order == "cancels":
            capture.cancel(order, run_done=True)
        if order == "raises":
            raise ValueError
        if order == "rolls_back":
            connection.connection.execute("ROLLBACK")
        if order in LAST_STATEMENTS:
            with suppress(Exception):
                execute(LAST_STATEMENTS[order])

    @capture.done(atomic=True)
    def captured(result: Result):
        execute(describe(result))


{"asyncpg": declare_async, "psycopg": declare_sync, "django": declare_django}[driver]()


async def receive(order):
    signed = hooks.provider.sign("paid", {"id": order, "order": order}, f"evt_{order}")
    return (await hooks.receive(*signed)).status_code


async def wait_for_worker():
    waiting = "SELECT 1 FROM landed.landed_tasks WHERE state IS DISTINCT FROM 'parked' AND kind <> 'alert'"
    await until(lambda: not query(waiting))


async def check_checkouts():
    """Only a committed effect is sent, once, after its attempt. Each function commits once or is parked."""
    for order in [
        "first",
        "savepoint",
        "cancels",
        "raises",
        "swallows",
        "path",
        "rolls_back",
        "last",
    ]:
        assert await receive(order) == 200
        await wait_for_worker()
    statuses = await asyncio.gather(*map(receive, [*CONCURRENT, "twice", "twice"]))
    assert {*statuses, await receive("twice")} == {200}
    await wait_for_worker()
    sent = ["first", "path", "last", "twice", *CONCURRENT]
    assert sorted(requests) == sorted((order, 1) for order in sent), requests
    notes = [f"paid {order}" for order in [*sent, "savepoint", "cancels"]]
    notes += [*(f"done {order} 7" for order in sent), "done cancels False"]
    written = query("SELECT note FROM notes")
    assert sorted(written) == sorted(notes), written
    parked = query("SELECT count(*) FROM landed.landed_tasks WHERE state = 'parked'")
    assert parked == [len(FAILING)], parked


def check_settings():
    """No setting of Landed's or of a function reaches another function, or another client of the pooler."""
    seen = set(query("SELECT unnest(settings) FROM notes"))
    assert seen == FUNCTION_SETTINGS, seen
    leaked = find_leaked_settings(f"host={host} port={port} user=postgres dbname={database}")
    assert leaked == [], leaked


async def check_standby():
    """An attempt whose wait for the standby was cancelled is not sent. A later one is, once."""
    requests.clear()
    observer.execute("SET synchronous_commit = local")
    reclaimed = "SELECT 1 FROM landed.landed_tasks WHERE kind = 'effect' AND claims > 1"
    # The lock holds the handler back, so that the webhook is acknowledged before the standby is gone.
    with ExitStack() as stack:
        with place.admin(database) as locker, locker.transaction():
            locker.execute("SET LOCAL synchronous_commit = local; LOCK notes")
            assert await receive("standby") == 200
            stack.enter_context(cancelled_waits(place))
        await until(lambda: query(reclaimed) or requests)
        assert requests == [], requests
    await wait_for_worker()
    assert requests == [("standby", 1)], requests


async def main():
    observer.execute("CREATE TABLE notes (note text, settings text[])")
    async with landed.lifespan():
        await check_checkouts()
        await asyncio.to_thread(check_settings)
        await check_standby()


asyncio.run(main())
