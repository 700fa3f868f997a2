"""Silent and announced failures of PostgreSQL stall nothing, and cost no task an attempt.

Every job has ``retries=0``, so it would be parked if an outage counted against it.
"""

from __future__ import annotations

import asyncio
import inspect
import threading
import time
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager
from datetime import timedelta
from typing import Any

import httpx
import psycopg
import pytest
from fastapi import FastAPI
from sqlalchemy import create_engine, text
from sqlalchemy.exc import DBAPIError
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session, sessionmaker

from landed import Api, ConfigurationError, Landed, ReceivedEvent
from landed.fastapi import Capabilities, install, key_router
from landed.providers import StandardWebhooks
from landed.queue.dispatch.leases import Leases
from tests.db.connections.outages import SECRET, until
from tests.support import postgres
from tests.support.faulty_proxy import FaultyProxy, Link
from tests.support.sqlite import wal_url

pytestmark = pytest.mark.slow

TIMEOUT_S = 2
NOTE = text("INSERT INTO notes VALUES (:note)")
SLEEPING = (
    "SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'PgSleep'"
)
DRIVERS = ["psycopg", "psycopg_async", "asyncpg"]


class ProxiedShop:
    """An application behind a proxy. Its table ``notes`` has no constraint that would hide a duplicate."""

    def __init__(self, cluster: postgres.Cluster, name: str, proxy: FaultyProxy, driver: str):
        self.cluster, self.name, self.proxy = cluster, name, proxy
        self.is_async = driver != "psycopg"
        url = f"postgresql+{driver}://{name}@127.0.0.1:{proxy.port}/{name}"
        # The proxy recognizes a statement only by its text.
        unprepared = {"prepared_statement_cache_size": 0, "statement_cache_size": 0}
        options = {
            "connect_args": unprepared if driver == "asyncpg" else {"prepare_threshold": None}
        }
        create = create_async_engine if self.is_async else create_engine
        self.engine: Any = create(url, pool_pre_ping=True, **options)
        self.sessions: Any = (async_sessionmaker if self.is_async else sessionmaker)(self.engine)
        self.landed = landed = Landed("shop", self.sessions, caller="anonymous")
        self.hooks = landed.webhooks(StandardWebhooks(SECRET, name="bank"))
        self.app, self.letters = FastAPI(), []
        post = Api("post", "https://post.example")
        post.transport = httpx.MockTransport(
            lambda _: self.letters.append(1) or httpx.Response(200)
        )

        self.may_send = asyncio.Event()

        @landed.effect(post, key="{note}")
        async def mail(api, note: str, waits: bool = False):
            if waits:
                await self.may_send.wait()
            return await api.post("/letters")

        async def run_async(db: AsyncSession, note: str, seconds: float = 0) -> None:
            await db.execute(text("SELECT pg_sleep(:s)"), {"s": seconds})
            await db.execute(NOTE, {"note": note})

        def run(db: Session, note: str, seconds: float = 0) -> None:
            db.execute(text("SELECT pg_sleep(:s)"), {"s": seconds})
            db.execute(NOTE, {"note": note})

        async def paid_async(event: ReceivedEvent, db: AsyncSession) -> None:
            await db.execute(NOTE, event.object)

        def paid(event: ReceivedEvent, db: Session) -> None:
            db.execute(NOTE, event.object)

        run_, paid_ = (run_async, paid_async) if self.is_async else (run, paid)
        self.mail, self.job = mail, landed.job(name="job", retries=0, timeout=3600)(run_)
        self.brief = landed.job(name="brief", retries=0, timeout=2)(run_)
        self.debounced = landed.job(name="debounced", debounce=True)(run_)
        self.hooks.on("paid", retries=0, timeout=5)(paid_)

        def place(note: str, key=landed.idempotency_key()):
            with Session(self.engine) as db:
                landed.run_sync(run, key, db, note)

        async def place_async(note: str, key=landed.idempotency_key()):
            async with AsyncSession(self.engine) as db:
                await landed.run(run_async, key, db, note)

        self.app.post("/orders")(place_async if self.is_async else place)
        self.app.post("/pings")(landed.once(lambda: None))
        self.app.include_router(key_router(landed, Capabilities(key_retention=60)))
        install(landed, self.app)
        self.http = httpx.AsyncClient(transport=httpx.ASGITransport(self.app), base_url="http://x")

    def query(self, statement: str) -> list[Any]:
        with psycopg.connect(self.cluster.conninfo(self.name), autocommit=True) as conn:
            cursor = conn.execute(statement.encode())
            return [row[0] for row in cursor] if cursor.description else []

    def end_sessions(self) -> None:
        self.query(
            f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '{self.name}'"
        )

    @contextmanager
    def session(self) -> Iterator[Session]:
        """Yield a session whose connection does not pass the proxy."""
        engine = create_engine(self.cluster.url(self.name))
        try:
            with Session(engine) as db:
                yield db
        finally:
            engine.dispose()

    async def enqueue(self, task: Any, *args: Any, **kwargs: Any) -> Any:
        with self.session() as db, db.begin():
            return task.later(db, *args, **kwargs)

    async def order(self, note: str) -> httpx.Response:
        return await self.http.post(
            f"/orders?note={note}", headers={"idempotency-key": f'"{note}"'}
        )

    async def deliver(self, note: str) -> httpx.Response:
        headers, body = self.hooks.provider.sign("paid", {"note": note}, note)
        return await self.http.post("/landed/bank", content=body, headers=headers)

    async def retry(self, send: Callable[[str], Any], note: str) -> None:
        """Repeat a request as its sender would, until it is acknowledged."""
        while not (response := await send(note)).is_success:
            assert response.status_code in (409, 503)
            assert "retry-after" in response.headers

    async def wait_for_notes(self, *notes: str) -> None:
        def is_done() -> bool:
            assert self.query("SELECT kind FROM landed.landed_incidents") == []
            return set(notes) <= set(self.query("SELECT note FROM notes"))

        await until(is_done)
        assert self.query("SELECT note FROM notes GROUP BY 1 HAVING count(*) > 1") == []

    def cut_next_commit(self, table: str, *, is_applied: bool = False) -> threading.Event:
        """Make a connection silent at its next commit of a write to ``table``."""
        is_cut = threading.Event()

        def cut(link: Link) -> None:
            if table in link.written and not is_cut.is_set():
                link.drops_responses, link.is_silent = True, not is_applied
                is_cut.set()

        self.proxy.before_commit = cut
        return is_cut


@pytest.fixture
def start(postgres_cluster: postgres.Cluster, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setenv("LANDED_DATABASE_TIMEOUT", str(TIMEOUT_S))
    name = postgres_cluster.create()
    postgres_cluster.execute(f"CREATE ROLE {name} LOGIN")  # no limit applies to a superuser
    postgres_cluster.execute(f"ALTER DATABASE {name} OWNER TO {name}")

    @asynccontextmanager
    async def running(driver: str) -> AsyncIterator[ProxiedShop]:
        with FaultyProxy(f"{postgres_cluster.sockets}/.s.PGSQL.{postgres_cluster.port}") as proxy:
            shop = ProxiedShop(postgres_cluster, name, proxy, driver)
            shop.query(f"SET ROLE {name}; CREATE TABLE notes (note text)")
            try:
                async with shop.http, shop.app.router.lifespan_context(shop.app):
                    await shop.retry(shop.order, "first order")
                    await shop.retry(shop.deliver, "first event")
                    await shop.wait_for_notes("first event")
                    yield shop
                    proxy.before_commit = lambda _: None
            finally:
                await shop.landed.close()
                proxy.close()  # otherwise asyncpg waits for its silent connections
                if inspect.isawaitable(disposing := shop.engine.dispose()):
                    await disposing

    yield running
    postgres_cluster.drop(name)


@pytest.mark.parametrize("driver", DRIVERS)
async def test_jobs_and_requests_resume_after_a_database_failover_that_leaves_connections_hanging(
    start, driver, caplog
):
    async with start(driver) as shop:
        await shop.enqueue(shop.job, "long", seconds=1)
        await until(lambda: shop.query(SLEEPING))
        shop.proxy.is_stalled = True
        shop.proxy.silence()
        shop.end_sessions()
        await shop.enqueue(shop.job, "job")
        rejected = await shop.deliver("event")
        assert (rejected.status_code, "retry-after" in rejected.headers) == (503, True)
        assert (await shop.http.get("/landed/readyz")).status_code == 503
        assert (await shop.http.get("/landed/healthz")).status_code == 200
        shop.proxy.is_stalled = False
        await shop.retry(shop.deliver, "event")
        await shop.retry(shop.order, "order")
        await shop.wait_for_notes("long", "job", "event", "order")
    assert f"{shop.name} at 127.0.0.1:{shop.proxy.port} did not respond within 2 s" in caplog.text


@pytest.mark.parametrize(("driver", "is_applied"), [("psycopg", True), ("asyncpg", False)])
async def test_a_request_whose_commit_hangs_is_executed_only_once(start, driver, is_applied):
    async with start(driver) as shop:
        for send, table in ((shop.order, "notes"), (shop.deliver, "landed_receipts")):
            is_cut = shop.cut_next_commit(table, is_applied=is_applied)
            assert (await send(table)).status_code == 503
            assert is_cut.is_set()
            await shop.retry(send, table)  # the lost transaction's locks must end
            await shop.wait_for_notes(table)


@pytest.mark.parametrize("is_applied", [False, True])
async def test_an_effect_is_sent_once_without_an_incident_if_the_commit_of_its_attempt_hangs(
    start, is_applied
):
    async with start("asyncpg") as shop:
        is_cut = shop.cut_next_commit("landed_attempts", is_applied=is_applied)
        await shop.enqueue(shop.mail, "letter")
        await until(
            lambda: shop.query("SELECT 1 FROM landed.landed_effects WHERE state = 'confirmed'")
        )
        await shop.wait_for_notes()
        assert (is_cut.is_set(), shop.letters) == (True, [1])


async def test_an_attempts_start_that_arrives_after_its_worker_has_given_up_starts_nothing(start):
    async with start("psycopg") as shop:
        delayed, may_arrive = [], threading.Event()
        leased = "SELECT 1 FROM landed.landed_tasks WHERE lease_token IS NOT NULL"

        def delay(link: Link) -> None:
            if "landed_attempts" in link.written and not delayed:
                link.is_in_transaction = link.drops_responses = True  # until the server responds
                delayed.append(link)
                may_arrive.wait()

        shop.proxy.before_commit = delay
        await shop.enqueue(shop.mail, "letter")
        await until(lambda: delayed)
        shop.query("UPDATE landed.landed_tasks SET ready_at = ready_at + 3600000000")
        await until(lambda: not shop.query(leased))
        may_arrive.set()
        await until(lambda: not delayed[0].is_in_transaction)
        assert shop.query("SELECT 1 FROM landed.landed_attempts") == []
        shop.query("UPDATE landed.landed_tasks SET ready_at = 0")
        await until(lambda: shop.letters == [1])


@pytest.mark.parametrize("driver", DRIVERS)
async def test_reaching_the_database_connection_limit_does_not_use_up_a_jobs_retries(
    start, driver, caplog
):
    async with start(driver) as shop:
        await asyncio.to_thread(shop.query, f"ALTER ROLE {shop.name} CONNECTION LIMIT 0")
        for n in range(12):  # more than the pools have connections
            await shop.enqueue(shop.job, f"job {n}", seconds=0.5)
        await until(lambda: "is retried later" in caplog.text)
        shop.end_sessions()
        assert (await shop.order("order")).status_code == 503
        shop.query(f"ALTER ROLE {shop.name} CONNECTION LIMIT -1")
        await shop.wait_for_notes(*(f"job {n}" for n in range(12)))


@pytest.mark.parametrize("driver", ["psycopg", "asyncpg"])
async def test_requests_get_503_while_the_database_is_read_only(start, driver):
    async with start(driver) as shop:
        shop.cluster.execute(f"ALTER ROLE {shop.name} SET default_transaction_read_only = on")
        shop.end_sessions()
        for send in (shop.order, shop.order, shop.deliver):
            assert (await send("note")).status_code == 503
        shop.cluster.execute(f"ALTER ROLE {shop.name} RESET default_transaction_read_only")
        await shop.retry(shop.order, "order")
        await shop.retry(shop.deliver, "event")
        await shop.wait_for_notes("order", "event")


@pytest.mark.parametrize("driver", ["psycopg", "asyncpg"])
async def test_a_job_that_times_out_during_an_undetected_database_outage_does_not_use_up_a_retry(
    start, driver, monkeypatch
):
    monkeypatch.setenv("LANDED_DATABASE_TIMEOUT", "5")
    async with start(driver) as shop:
        database = shop.landed.worker()._database
        # With idle connections, the worker does not need a new one to record the timeout.
        sleep = text("SELECT pg_sleep(0.2)")
        await asyncio.gather(*(database.read(lambda db: db.conn.scalar(sleep)) for _ in range(5)))
        await shop.enqueue(shop.brief, "brief", seconds=1)
        await until(lambda: shop.query(SLEEPING))
        shop.proxy.silence()
        await shop.wait_for_notes("brief")


async def test_an_abandoned_task_locked_by_an_application_transaction_does_not_delay_other_tasks(
    start, monkeypatch
):
    abandoned, abandon = [], Leases.abandon
    monkeypatch.setattr(Leases, "abandon", lambda *args: abandoned.append(abandon(*args)))
    async with start("psycopg") as shop:
        job = await shop.enqueue(shop.job, "locked", seconds=1)
        await until(lambda: shop.query(SLEEPING))
        with shop.session() as db:
            waiting = asyncio.create_task(
                asyncio.to_thread(shop.job.reschedule, db, job, after=timedelta(0))
            )
            await until(lambda: shop.query(SLEEPING.replace("PgSleep", "transactionid")))
            shop.query(SLEEPING.replace("1", "pg_terminate_backend(pid)"))
            assert await waiting
            await until(lambda: abandoned)
            await shop.enqueue(shop.job, "other")
            await shop.wait_for_notes("other")
            db.rollback()
        await shop.wait_for_notes("locked")
        assert shop.query("SELECT sum(attempts) FROM landed.landed_finished_tasks") == [0]


@pytest.mark.parametrize("count", [1, 2])
async def test_an_effect_locked_by_an_application_transaction_does_not_delay_storing_other_outcomes(
    start, count
):
    async with start("asyncpg") as shop:

        def has(state: str, count: int) -> bool:
            return shop.query("SELECT state FROM landed.landed_effects").count(state) == count

        effects = [await shop.enqueue(shop.mail, str(n), waits=True) for n in range(count)]
        await until(lambda: has("sending", count))
        with shop.session() as db:
            assert not shop.mail.cancel(db, effects[0])
            shop.may_send.set()
            await until(lambda: len(shop.letters) == count)
            await shop.enqueue(shop.mail, "other")
            await until(lambda: has("confirmed", count))
        await until(lambda: has("confirmed", count + 1))
        await shop.wait_for_notes()


async def test_a_webhook_is_handled_even_if_the_database_connection_goes_silent_mid_statement(
    start, caplog
):
    """PostgreSQL's own timeouts do not apply there, and no other connection notices an outage."""
    async with start("asyncpg") as shop:
        is_cut = threading.Event()

        def cut(link: Link) -> None:
            if "notes" in link.written and not is_cut.is_set():
                link.drops_responses = True
                is_cut.set()

        shop.proxy.before_flush = cut
        assert (await shop.deliver("event")).status_code == 200
        await shop.wait_for_notes("event")
        assert is_cut.is_set()
        assert "exceeded its timeout" not in caplog.text


async def test_a_hanging_worker_loop_fails_the_liveness_probe(start, monkeypatch):
    async with start("asyncpg") as shop:
        may_continue = asyncio.Event()

        async def hang(_self: object) -> float:
            await may_continue.wait()
            return 1.0

        async def has_status(status: int) -> bool:
            return (await shop.http.get("/landed/healthz")).status_code == status

        monkeypatch.setattr("landed.queue.dispatch.dispatcher.Dispatcher._dispatch", hang)
        await until(lambda: has_status(503))
        may_continue.set()
        await until(lambda: has_status(200))


@pytest.mark.parametrize("driver", ["psycopg", "asyncpg"])
async def test_idempotency_key_lookups_and_response_purges_time_out_if_the_database_hangs(
    start, driver
):
    async with start(driver) as shop, asyncio.timeout(90):
        await shop.landed.purge_responses(timedelta(days=1))  # leaves a connection in the pool
        shop.cut_next_commit("landed_idempotency_keys")
        with pytest.raises(DBAPIError):
            await shop.landed.purge_responses(timedelta(0))
        shop.proxy.before_commit = lambda link: setattr(link, "is_silent", True)
        assert (await shop.http.get("/idempotency-keys/order")).status_code == 503
        shop.proxy.before_commit = lambda _: None
        await shop.retry(shop.order, "order")  # the lookup's lock must end
        await asyncio.to_thread(shop.proxy.close)
        for _ in range(2):
            assert (await shop.http.post("/idempotency-keys/new/tombstone")).status_code == 503


async def test_a_repeated_tombstone_request_gets_503_while_the_synchronous_standby_is_absent(start):
    async with start("asyncpg") as shop:

        async def block() -> int:
            return (await shop.http.post("/idempotency-keys/new/tombstone")).status_code

        assert await block() == 200
        shop.cluster.execute("ALTER SYSTEM SET synchronous_standby_names = 'absent'")
        try:
            shop.cluster.execute("SELECT pg_reload_conf()")
            async with asyncio.timeout(30):
                while await block() != 503:  # the server applies the setting a moment later
                    await asyncio.sleep(0.1)
        finally:
            shop.cluster.execute("ALTER SYSTEM RESET synchronous_standby_names")
            shop.cluster.execute("SELECT pg_reload_conf()")


@pytest.mark.parametrize(
    ("fault", "runs_max"),
    [("own_cause", 1), ("overdue", 1), ("late_statement", 1), ("second_session", 11 * 5)],
)
async def test_a_job_that_fails_by_its_own_timeout_or_sql_error_rather_than_an_outage_opens_an_incident(
    postgres_cluster, tmp_path, monkeypatch, fault, runs_max
):
    monkeypatch.setenv("LANDED_DATABASE_TIMEOUT", str(TIMEOUT_S))
    name = postgres_cluster.create()
    if fault == "second_session":
        engine = create_engine(wal_url(tmp_path / "db"), connect_args={"timeout": 0})
    else:
        engine = create_engine(postgres_cluster.url(name))
    landed, runs = Landed("shop", engine), []
    prefix = "landed." * (engine.dialect.name == "postgresql")

    @landed.job(retries=0, timeout={"overdue": 1, "late_statement": 3}.get(fault, 30))
    def job(db: Session) -> None:
        runs.append(1)
        if fault == "overdue":  # after the server's idle timeout, and before the worker's own
            time.sleep(1.3)
            return
        if fault == "late_statement":  # the server continues the second one after the timeout
            db.execute(text("SELECT pg_sleep(2.5)"))
            db.execute(text("SELECT pg_sleep(60)"))
        try:
            with engine.begin() as other:
                other.execute(text("CREATE TABLE notes AS SELECT 1 / 0"))
        except DBAPIError as e:
            if fault == "own_cause":
                raise e from e
            raise

    def has_incident() -> bool:
        with engine.connect() as conn:
            return bool(conn.scalar(text(f"SELECT count(*) FROM {prefix}landed_incidents")))

    await landed.start()
    with Session(engine) as db, db.begin():
        job.later(db)
    async with landed.lifespan():
        await until(has_incident)
    assert 1 <= len(runs) <= runs_max
    engine.dispose()
    postgres_cluster.drop(name)


@pytest.mark.parametrize("value", ["0", "soon", "nan"])
async def test_an_invalid_database_timeout_is_rejected_at_startup(tmp_path, monkeypatch, value):
    monkeypatch.setenv("LANDED_DATABASE_TIMEOUT", value)
    with pytest.raises(ConfigurationError, match="LANDED_DATABASE_TIMEOUT must be a number"):
        await Landed("shop", create_engine(f"sqlite:///{tmp_path}/db")).start()
