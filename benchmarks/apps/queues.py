"""The same tasks on Landed, pgqueuer, procrastinate and DBOS, and without a queue.

A ``job`` or ``slow_job`` inserts one row through SQLAlchemy. An ``effect`` does nothing, so that
only the library's bookkeeping is measured. A ``call`` or ``slow_call`` posts to the provider. Each
task has a key that the library checks for duplicates, and takes ``ms`` additional milliseconds.

Every library runs with its defaults, except that procrastinate runs 8 tasks at once instead of 1.
Each is imported only in its own process.
"""

import asyncio
import json
import os
from abc import ABC, abstractmethod
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from typing import Any

import httpx
from benchmarks.apps.common import ASYNCPG_URL, DATABASE_URL, POOL, PROVIDER_URL, mark
from sqlalchemy import text
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine

CONCURRENCY = 8
"""Landed's default, for jobs and for the calls to one host."""
INSERT = text("INSERT INTO results VALUES (:key)")
sessions = async_sessionmaker(create_async_engine(ASYNCPG_URL, **POOL))


async def perform(kind: str, key: int, ms: int, db: AsyncSession | None = None) -> None:
    mark(f"{kind}.start", key)
    if db is not None:
        await db.execute(INSERT, {"key": key})
    if ms:
        await asyncio.sleep(ms / 1000)
    mark(f"{kind}.end", key)


class Queue(ABC):
    """The methods that the harness calls."""

    @abstractmethod
    async def open(self) -> None:
        """Register the tasks and create the tables."""

    @abstractmethod
    async def add(self, kind: str, keys: range, ms: int) -> None:
        """Enqueue tasks, in one transaction if the library allows it."""

    async def prepare(self) -> None:  # noqa: B027
        """Do the part of a worker's startup that must not be measured."""

    @abstractmethod
    async def start(self) -> None:
        """Start a worker in this process."""

    @abstractmethod
    async def stop(self) -> None:
        """Stop the worker after its running tasks have finished."""

    async def enqueue(self, kind: str, first: int, count: int, batch: int, **options: int) -> None:
        for start in range(first, first + count, batch):
            keys = range(start, min(start + batch, first + count))
            await self.add(kind, keys, **options)
            mark(f"{kind}.enqueued", keys[-1])


class LandedQueue(Queue):
    """Registers the functions in ``BENCH_FUNCTIONS``. A name may have a suffix, as in ``job_2``."""

    async def open(self) -> None:
        from landed import Landed

        self.landed = Landed("shop", sessions)
        names = os.environ["BENCH_FUNCTIONS"].split(",")
        self.functions = {name: self.register(name) for name in names}
        await self.landed.start()

    def register(self, name: str) -> Any:
        from landed import Api

        async def job(db: AsyncSession, key: int, ms: int) -> None:
            await perform(name, key, ms, db)

        async def effect(_api: object, key: int, ms: int) -> None:
            await perform(name, key, ms)

        async def call(api: httpx.AsyncClient, key: int, ms: int) -> httpx.Response:
            return await api.post(f"/{name}/{key}/{ms}")

        if name.endswith("call"):
            limit = 64 if name == "slow_call" else None
            api = Api(name, PROVIDER_URL, idempotency_ttl=timedelta(days=1), concurrency=limit)
            return self.landed.effect(api, name=name, key="{key}")(call)
        if name.startswith("effect"):
            return self.landed.effect(name=name, key="{key}", on_unknown="incident")(effect)
        return self.landed.job(name=name, key="{key}")(job)

    async def add(self, kind: str, keys: range, ms: int, after_s: int = 0) -> None:
        delay = {"after": timedelta(seconds=after_s)} if after_s else {}
        async with sessions.begin() as db:
            for key in keys:
                await self.functions[kind].options(**delay).later(db, key, ms=ms)

    async def add_many(self, kind: str, first: int, count: int) -> None:
        async with sessions.begin() as db:
            calls = [(key, 0) for key in range(first, first + count)]
            await self.functions[kind].later_many(db, calls)

    async def start(self) -> None:
        self.worker = self.landed.worker()
        self.running = asyncio.create_task(self.worker.run())

    async def stop(self) -> None:
        self.worker.stop()
        await self.running


class PeerQueue(Queue):
    """A library whose tasks open their own transaction and share one HTTP client."""

    def __init__(self) -> None:
        self.http = httpx.AsyncClient(base_url=PROVIDER_URL, timeout=60)

    async def run_task(self, kind: str, key: int, ms: int) -> None:
        if kind.endswith("call"):
            (await self.http.post(f"/{kind}/{key}/{ms}")).raise_for_status()
        elif kind == "effect":
            await perform(kind, key, ms)
        else:
            async with sessions.begin() as db:
                await perform(kind, key, ms, db)


class NoQueue(PeerQueue):
    """The cost of the tasks' own code. They wait in a list, and nothing about them is stored."""

    async def open(self) -> None:
        self.waiting: list[tuple[str, int, int]] = []

    async def add(self, kind: str, keys: range, ms: int) -> None:
        self.waiting += [(kind, key, ms) for key in keys]

    async def start(self) -> None:
        self.running = asyncio.gather(*(self.work() for _ in range(CONCURRENCY)))

    async def work(self) -> None:
        while self.waiting:
            await self.run_task(*self.waiting.pop())

    async def stop(self) -> None:
        await self.running


class PgqueuerQueue(PeerQueue):
    async def open(self) -> None:
        import asyncpg
        import pgqueuer

        self.connection = await asyncpg.connect(DATABASE_URL)
        self.worker_connection = await asyncpg.connect(DATABASE_URL)
        self.queries = pgqueuer.Queries.from_asyncpg_connection(self.connection)
        if not await self.connection.fetchval("SELECT to_regclass('pgqueuer')"):
            await self.queries.install()

    async def add(self, kind: str, keys: range, ms: int) -> None:
        async with self.connection.transaction():
            for key in keys:
                payload = json.dumps([kind, key, ms]).encode()
                await self.queries.enqueue("task", payload, dedupe_key=f"{kind}{key}")

    async def prepare(self) -> None:
        import pgqueuer

        self.queue = pgqueuer.PgQueuer.from_asyncpg_connection(self.worker_connection)

        @self.queue.entrypoint("task")
        async def task(job: pgqueuer.Job) -> None:
            await self.run_task(*json.loads(job.payload))

    async def start(self) -> None:
        self.running = asyncio.create_task(self.queue.qm.run())

    async def stop(self) -> None:
        import asyncpg

        self.queue.shutdown.set()
        await self.running
        await self.worker_connection.close()  # removes the stopped worker's listeners
        self.worker_connection = await asyncpg.connect(DATABASE_URL)


class LimitedPgqueuerQueue(PgqueuerQueue):
    """Runs as many tasks at once as Landed does. With more, httpx's pool uses much of the CPU time."""

    slots = asyncio.Semaphore(CONCURRENCY)

    async def run_task(self, kind: str, key: int, ms: int) -> None:
        async with self.slots:
            await super().run_task(kind, key, ms)


class ProcrastinateQueue(PeerQueue):
    async def open(self) -> None:
        import procrastinate

        connector = procrastinate.PsycopgConnector(
            conninfo=DATABASE_URL, min_size=POOL["pool_size"]
        )
        self.app = procrastinate.App(connector=connector)

        @self.app.task(name="task")
        async def task(kind: str, key: int, ms: int) -> None:
            await self.run_task(kind, key, ms)

        self.task = task
        await self.app.open_async()
        if not await self.app.check_connection_async():
            await self.app.schema_manager.apply_schema_async()

    async def add(self, kind: str, keys: range, ms: int) -> None:
        for key in keys:
            task = self.task.configure(queueing_lock=f"{kind}{key}")
            await task.defer_async(kind=kind, key=key, ms=ms)

    async def start(self) -> None:
        self.running = asyncio.create_task(
            self.app.run_worker_async(concurrency=CONCURRENCY, install_signal_handlers=False)
        )

    async def stop(self) -> None:
        self.running.cancel()
        await asyncio.wait([self.running])


class DbosQueue(PeerQueue):
    """A workflow with one step, on a queue without limits."""

    async def open(self) -> None:
        from dbos import DBOS, DBOSClient

        @DBOS.step(name="step")
        async def step(kind: str, key: int, ms: int) -> None:
            await self.run_task(kind, key, ms)

        @DBOS.workflow(name="task")
        async def task(kind: str, key: int, ms: int) -> None:
            await step(kind, key, ms)

        await self.prepare()  # creates the tables
        await self.stop()
        self.client = DBOSClient(system_database_url=DATABASE_URL)

    async def add(self, kind: str, keys: range, ms: int) -> None:
        for key in keys:
            options = {"queue_name": "work", "workflow_name": "task", "workflow_id": f"{kind}{key}"}
            self.client.enqueue(options, kind, key, ms)

    async def prepare(self) -> None:
        from dbos import DBOS

        # DBOS.destroy() shuts down the loop's executor.
        asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor())
        DBOS(config={"name": "shop", "system_database_url": DATABASE_URL, "log_level": "ERROR"})
        DBOS.launch()

    async def start(self) -> None:
        from dbos import DBOS

        await DBOS.register_queue_async("work")

    async def stop(self) -> None:
        from dbos import DBOS

        await DBOS.delete_queue_async("work")  # or the next launch would start the worker
        DBOS.destroy()
