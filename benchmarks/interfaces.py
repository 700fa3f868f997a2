"""Time the interfaces that the scenarios leave out, on an input and on ten times as much.

examples:
  python -m benchmarks.interfaces                  time all of them
  python -m benchmarks.interfaces harness_outage   time one

Each figure is the median of three calls after a first one. A first call of over ten seconds is not repeated.
"""

import argparse
import asyncio
import gc
import logging
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import timedelta
from functools import partial
from itertools import count, islice
from statistics import median
from timeit import timeit
from typing import Any, NamedTuple
from uuid import uuid4

import httpx
from benchmarks.harness import Bench, open_bench
from flask import Flask
from flask_sqlalchemy import SQLAlchemy
from sqlalchemy import create_engine, text
from sqlalchemy.orm import Session, sessionmaker

from landed import Api, Key, Landed, Operator
from landed.aggregates import AggregateEvent, Store
from landed.flask import init_app
from landed.testing import harness_sync
from tests.aggregates.shop import Card, Issued, evolve_card
from tests.support.logs_on_postgres import LogDatabase
from tests.support.pgbouncer import pooler
from tests.support.sqlite import wal_url

ROUNDS = 3
REPEATED_MAX_S = 10
CREATE_TABLE = text("CREATE TABLE IF NOT EXISTS notes (number integer)")
INSERT = text("INSERT INTO notes VALUES (:number)")

Timed = Iterator[Callable[[], object]]
"""Sets an input up, yields the call to time, and then cleans up."""


class Interface(NamedTuple):
    prepare: Callable[[Bench, int], Timed]
    title: str
    size: int


class Shop:
    """An application with a job that inserts a row, and an effect at a provider that responds at once."""

    def __init__(self, url: str, **options: Any) -> None:
        self.engine = create_engine(url, **options)
        self.sessions = sessionmaker(self.engine)
        self.landed = Landed("shop", self.sessions)
        self._numbers = count()
        bank = Api("bank", "https://bank.example", idempotency_ttl=timedelta(days=1))
        bank.transport = httpx.MockTransport(lambda _: httpx.Response(200))

        @self.landed.job(key="order/{number}", retries=0)
        def note(db: Session, number: int, *, fails: bool = False) -> None:
            if fails:
                raise ValueError(number)
            db.execute(INSERT, {"number": number})

        @self.landed.effect(bank, key="{number}")
        def charge(api: httpx.Client, number: int) -> None:
            api.post("/charges", json={"order": number})

        self.note, self.charge = note, charge
        with self.engine.begin() as conn:
            conn.execute(CREATE_TABLE)

    def enqueue(self, function: Any, size: int, **arguments: Any) -> list[int]:
        numbers = list(islice(self._numbers, size))
        with self.sessions.begin() as db:
            for number in numbers:
                function.later(db, number, **arguments)
        return numbers

    def run(self, function: Any, size: int, **arguments: Any) -> None:
        """Enqueue tasks, and run a worker until they have ended."""
        self.enqueue(function, size, **arguments)
        asyncio.run(self.landed.worker().run_until_idle())


@contextmanager
def open_shop(url: str, **options: Any) -> Iterator[Shop]:
    shop = Shop(url, **options)
    yield shop
    shop.landed.close_sync()
    shop.engine.dispose()


def on_sqlite(bench: Bench) -> str:
    return wal_url(bench.folder / f"{uuid4()}.db")


def on_postgres(bench: Bench) -> str:
    return bench.cluster.url(bench.cluster.create())


def tasks(create_url: Callable[[Bench], str], name: str, bench: Bench, size: int) -> Timed:
    with open_shop(create_url(bench)) as shop:
        yield partial(shop.run, getattr(shop, name), size)


def failing_jobs(bench: Bench, size: int) -> Timed:
    with open_shop(on_postgres(bench)) as shop:
        yield partial(shop.run, shop.note, size, fails=True)


def pooled_tasks(name: str, bench: Bench, size: int) -> Timed:
    database = bench.cluster.create()
    with pooler(LogDatabase(bench.cluster), "postgres", bench.folder, database) as port:
        url = f"postgresql+psycopg://postgres@127.0.0.1:{port}/{database}"
        with open_shop(url, connect_args={"prepare_threshold": None}) as shop:
            yield partial(shop.run, getattr(shop, name), size)


def flask_requests(path: str, bench: Bench, size: int) -> Timed:
    app = Flask(__name__)
    app.config["SQLALCHEMY_DATABASE_URI"] = on_postgres(bench)
    db = SQLAlchemy(app)
    landed = Landed("shop", db, caller=lambda: "ann")

    def insert() -> int:
        return db.session.execute(INSERT, {"number": 1}).rowcount

    def plain() -> dict[str, int]:
        rows = insert()
        db.session.commit()
        return {"rows": rows}

    app.post("/plain")(plain)
    app.post("/once", endpoint="once")(landed.once(plain))
    app.post("/run")(lambda: {"rows": landed.run_sync(insert, landed.idempotency_key())})
    init_app(landed, app)
    with app.app_context(), db.engine.begin() as conn:
        conn.execute(CREATE_TABLE)
    client = app.test_client()

    def post_all() -> None:
        for _ in range(size):
            with client.post(path, headers={"idempotency-key": str(uuid4())}) as response:
                assert response.status_code == 200, response.text

    yield post_all
    landed.close_sync()


def waits(bench: Bench, size: int) -> Timed:
    async def wait_for_all() -> None:
        numbers = shop.enqueue(shop.charge, size)
        working = asyncio.create_task((worker := shop.landed.worker()).run())
        results = await asyncio.gather(*(shop.charge.wait(n, timeout=100) for n in numbers))
        assert all(result.succeeded for result in results)
        worker.stop()
        await working

    with open_shop(on_postgres(bench)) as shop:
        yield lambda: asyncio.run(wait_for_all())


def issue_ten(_card: Card) -> list[Issued]:
    return [Issued(cents) for cents in range(10)]


def rebuilds(create_url: Callable[[Bench], str], bench: Bench, size: int) -> Timed:
    with open_shop(create_url(bench)) as shop, asyncio.Runner() as runner:
        store = Store(shop.landed)
        cards = store.aggregate("card", Card(), evolve_card)

        def delete_notes(db: Session) -> None:
            db.execute(text("DELETE FROM notes"))

        notes = store.projection("notes", version=1, reset=delete_notes)

        @notes.on(cards, Issued)
        def add_note(event: AggregateEvent[Issued], db: Session) -> None:
            db.execute(INSERT, {"number": event.data.cents})

        for name in map(str, range(size // 10)):
            runner.run(store.execute(cards[name], issue_ten, key=Key.shared(name)))
        yield lambda: runner.run(notes.rebuild())
        runner.run(shop.landed.close())


def pages(urls_by_size: dict[int, str], path: str, bench: Bench, size: int) -> Timed:
    """A tenth of the jobs has failed. All pages share that database."""
    if size not in urls_by_size:
        with open_shop(urls_by_size.setdefault(size, on_postgres(bench))) as shop:
            shop.run(shop.note, size - size // 10)
            shop.run(shop.note, size // 10, fails=True)
    with open_shop(urls_by_size[size]) as shop, asyncio.Runner() as runner:
        transport = httpx.ASGITransport(shop.landed.asgi(auth=lambda _: Operator("ann")))
        client = httpx.AsyncClient(transport=transport, base_url="http://shop")
        yield lambda: runner.run(client.get(path)).raise_for_status()


def commands(arguments: str, bench: Bench, size: int) -> Timed:
    module = f"shop_{uuid4().hex}"
    lines = [
        "from sqlalchemy import create_engine, orm",
        "from landed import Landed",
        f"landed = Landed('shop', create_engine({on_postgres(bench)!r}))",
        *(f"@landed.job\ndef job_{n}(db: orm.Session, order: int): ..." for n in range(size)),
    ]
    (bench.folder / f"{module}.py").write_text("\n".join(lines))

    def run(arguments: str) -> None:
        command = [sys.executable, "-m", "landed", *arguments.format(f"{module}:landed").split()]
        subprocess.run(command, cwd=bench.folder, check=True, capture_output=True)

    run("worker --once {}")
    yield partial(run, arguments)


def harness_runs(status: int, after: timedelta, bench: Bench, size: int) -> Timed:
    def run() -> None:
        with shop.engine.connect() as conn, conn.begin() as transaction:
            with harness_sync(shop.landed, conn) as harness:
                harness.respond(shop.charge, httpx.Response(status))
                shop.enqueue(shop.charge, size)
                harness.settle(after=after)
            transaction.rollback()

    with open_shop(on_sqlite(bench)) as shop:
        yield run


page = partial(pages, {})
INTERFACES = {
    name: Interface(partial(*call), title, size)
    for name, call, title, size in [
        ("jobs", (tasks, on_postgres, "note"), "Enqueue and run jobs", 100),
        ("sqlite_jobs", (tasks, on_sqlite, "note"), "The same on SQLite", 100),
        ("pooled_jobs", (pooled_tasks, "note"), "The same behind PgBouncer", 100),
        ("failing_jobs", (failing_jobs,), "Jobs that fail and open an incident", 20),
        ("effects", (tasks, on_postgres, "charge"), "Enqueue and send effects", 50),
        ("sqlite_effects", (tasks, on_sqlite, "charge"), "The same on SQLite", 50),
        ("pooled_effects", (pooled_tasks, "charge"), "The same behind PgBouncer", 50),
        ("wait", (waits,), "The same, each with a `wait`", 50),
        ("flask", (flask_requests, "/plain"), "Flask's requests without Landed", 50),
        ("flask_run", (flask_requests, "/run"), "The same with `run_sync`", 50),
        ("flask_once", (flask_requests, "/once"), "The same with `once`", 50),
        ("projection", (rebuilds, on_postgres), "Rebuild a projection of events", 500),
        ("sqlite_projection", (rebuilds, on_sqlite), "The same on SQLite", 500),
        ("incidents", (page, "/api/incidents"), "The data of *Incidents*, after so many jobs", 100),
        ("activity", (page, "/api/activity"), "*Activity*", 100),
        ("workers", (page, "/api/workers"), "*Workers*", 100),
        ("search", (page, "/api/find?q=order/7"), "A search", 100),
        ("help", (commands, "--help"), "`landed --help`, beside so many functions", 20),
        ("list", (commands, "incidents list --app {}"), "`landed incidents list`", 20),
        ("worker", (commands, "worker --once {}"), "`landed worker --once`", 20),
        ("harness", (harness_runs, 200, timedelta(0)), "A harness that sends effects", 5),
        ("harness_outage", (harness_runs, 503, timedelta(days=4)), "The same in an outage of four days", 1),
    ]
}  # fmt: skip


def measure_ms(interface: Interface, bench: Bench, size: int) -> float:
    with contextmanager(interface.prepare)(bench, size) as call:
        time_s = partial(timeit, call, setup=gc.enable, number=1)
        first_s = time_s()
        if first_s > REPEATED_MAX_S:
            return 1000 * first_s
        return 1000 * median(time_s() for _ in range(ROUNDS))


def main() -> None:
    summary, _, examples = __doc__.partition("\n\n")
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.interfaces",
        description=summary,
        epilog=examples,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("names", nargs="*", choices=INTERFACES, help="default: all")
    names = parser.parse_args().names or INTERFACES
    logging.disable()
    print("| Interface | Input | Time | Ten times the input | Growth |\n" + "| --- " * 5 + "|")
    with open_bench(is_quick=False, rounds=ROUNDS) as bench:
        for interface in map(INTERFACES.get, names):
            small, large = (measure_ms(interface, bench, interface.size * n) for n in (1, 10))
            times = f"{small:,.0f} ms | {large:,.0f} ms | {large / small:.1f}"
            print(f"| {interface.title} | {interface.size} | {times} |", flush=True)


if __name__ == "__main__":
    main()
