"""The application owns its SQLite file's journal mode, and Landed works in the one that it finds."""

import asyncio
import queue
import shutil
import sqlite3
from contextlib import closing

import pytest
from fastapi import Depends, FastAPI
from fastapi.testclient import TestClient
from sqlalchemy import create_engine, event, text
from sqlalchemy.ext.asyncio import create_async_engine
from sqlalchemy.orm import Session

from landed import ConfigurationError, Key, KeyProblem, Landed, StorageError
from landed.cli.app import run
from landed.db.connections import sqlite_settings
from landed.fastapi import install

ORDER = text("INSERT INTO orders DEFAULT VALUES")
ENABLE_WAL = "'PRAGMA journal_mode = WAL'"


class JournalShop:
    """An application with a route under ``once``, on a file in the given journal mode."""

    def __init__(self, path, mode, *, is_async=False):
        self.path = path
        self.query(f"PRAGMA journal_mode = {mode}")
        self.query("CREATE TABLE orders (id INTEGER PRIMARY KEY)")
        self.engine = create_engine(f"sqlite:///{path}", connect_args={"timeout": 0.05})
        given = create_async_engine(f"sqlite+aiosqlite:///{path}") if is_async else self.engine
        self.landed = Landed("shop", given, caller="anonymous")
        self.app = FastAPI()
        install(self.landed, self.app, worker=False)
        self.client = TestClient(self.app)

        @self.app.post("/orders")
        @self.landed.once
        def place() -> None:
            self.query(ORDER.text)

    def query(self, statement, path=None):
        with closing(sqlite3.connect(path or self.path, isolation_level=None)) as conn:
            return conn.execute(statement).fetchall()

    def post(self, key, path="/orders"):
        return self.client.post(path, headers={"Idempotency-Key": key}).status_code

    def run(self, key):
        with Session(self.engine) as db:
            return self.landed.run_sync(add_order, Key.shared(key), db)


def add_order(db: Session) -> None:
    db.execute(ORDER)


@pytest.fixture
def new_shop(tmp_path):
    shops = []

    def create(mode, **options):
        shops.append(JournalShop(tmp_path / "shop.sqlite", mode, **options))
        return shops[-1]

    yield create
    for shop in shops:
        shop.landed.close_sync()
        shop.engine.dispose()


@pytest.mark.parametrize("is_async", [False, True])
def test_a_copy_of_a_file_without_wal_has_every_committed_row(new_shop, tmp_path, is_async):
    shop = new_shop("delete", is_async=is_async)
    assert [shop.post(key) for key in "aab"] == [200, 200, 200]
    copy = shutil.copy(shop.path, tmp_path / "copy")
    assert shop.query("SELECT count(*) FROM orders", copy) == [(2,)]
    assert shop.query("PRAGMA journal_mode") == [("delete",)]


@pytest.mark.parametrize("mode", ["delete", "wal"])
async def test_a_job_commits_durably_in_either_mode(new_shop, mode):
    shop, levels = new_shop(mode), []

    @shop.landed.job
    def ship(db: Session) -> None:
        levels.append(db.scalar(text("PRAGMA synchronous")))
        add_order(db)

    await shop.landed.start()
    with Session(shop.engine) as db, db.begin():
        ship.later(db)
    await shop.landed.worker().run_until_idle()
    assert levels == [3], "EXTRA"
    assert shop.query("SELECT count(*) FROM orders") == [(1,)]
    assert shop.query("PRAGMA journal_mode") == [(mode,)]


@pytest.mark.parametrize("mode", ["delete", "wal"])
async def test_startup_and_doctor_warn_only_without_wal(new_shop, caplog, capsys, mode):
    shop = new_shop(mode)
    await shop.landed.start()
    at_startup = list(caplog.messages)
    shop.run("a")
    assert caplog.messages == at_startup
    assert run(["doctor", "--database", f"sqlite:///{shop.path}"]) == 0
    for lines in at_startup, capsys.readouterr().out.splitlines():
        warnings = [line for line in lines if f"sqlite3 {shop.path} {ENABLE_WAL}" in line]
        assert ["VACUUM INTO" in line for line in warnings] == ([] if mode == "wal" else [True])


def test_an_application_that_has_only_run_is_warned_at_its_first_call(tmp_path, caplog):
    engine = create_engine(f"sqlite:///{tmp_path}/shop.sqlite")
    with Session(engine) as db:
        db.execute(text("CREATE TABLE orders (id INTEGER PRIMARY KEY)"))
        Landed("shop", engine).run_sync(add_order, Key.shared("a"), db)
    engine.dispose()
    assert ENABLE_WAL in caplog.text


def test_a_commit_that_a_reader_blocks_fails_with_the_fix_and_releases_its_lock(
    new_shop, monkeypatch, caplog
):
    monkeypatch.setattr(sqlite_settings, "BUSY_TIMEOUT_MS", 50)
    shop = new_shop("delete")
    assert shop.post("first") == 200
    with closing(sqlite3.connect(shop.path, isolation_level=None)) as report:
        report.executescript("BEGIN; SELECT * FROM orders;")
        caplog.clear()
        assert shop.post("a") == 503
        assert ENABLE_WAL in caplog.text
        caplog.clear()
        with pytest.raises(KeyProblem):
            shop.run("b")
        assert ENABLE_WAL in caplog.text
        with pytest.raises(StorageError, match=f"database is locked.*{ENABLE_WAL}"):
            shop.landed.tombstone_sync("c", caller="anonymous")
        assert shop.query("SELECT count(*) FROM orders") == [(1,)], "others can still read"
    assert shop.post("a") == 200
    shop.run("b")
    assert shop.query("SELECT count(*) FROM orders") == [(3,)]


@pytest.mark.parametrize("mode", ["off", "memory"])
async def test_startup_rejects_a_journal_mode_that_a_crash_can_corrupt(new_shop, mode):
    shop = new_shop("delete")
    pragma = f"PRAGMA journal_mode = {mode}"
    event.listen(shop.engine, "connect", lambda conn, _: conn.execute(pragma))
    with pytest.raises(ConfigurationError, match=f"journal_mode={mode}"):
        await shop.landed.start()


def test_a_persistent_journal_retains_no_data_after_landeds_commit(new_shop):
    shop = new_shop("delete")
    pragma = "PRAGMA journal_mode = PERSIST"
    event.listen(shop.engine, "connect", lambda conn, _: conn.execute(pragma))
    shop.landed.tombstone_sync("a", caller="anonymous")
    assert shop.path.with_name("shop.sqlite-journal").read_bytes() == b""


@pytest.mark.slow
@pytest.mark.parametrize("is_started", [False, True])
@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize("mode", ["delete", "wal"])
def test_once_waits_one_busy_timeout_for_the_uncommitted_write_of_a_dependency(
    new_shop, monkeypatch, caplog, mode, is_async, is_started
):
    monkeypatch.setattr(sqlite_settings, "BUSY_TIMEOUT_MS", 50)
    shop, statements = new_shop(mode), []
    event.listen(shop.engine, "connect", lambda conn, _: conn.set_trace_callback(statements.append))

    def record_login():
        with Session(shop.engine) as db:
            db.execute(ORDER)
            yield

    def pay() -> None: ...
    async def pay_async() -> None: ...

    route = shop.landed.once(pay_async if is_async else pay)
    shop.app.post("/pay", dependencies=[Depends(record_login)])(route)
    if is_started:
        assert shop.post("first") == 200
    statements.clear()
    assert shop.post("a", "/pay") == 503
    assert statements.count("BEGIN IMMEDIATE") == 1
    assert "commit an earlier write first" in caplog.text


def test_once_waits_for_the_lock_as_long_as_the_application_does(tmp_path, monkeypatch):
    monkeypatch.setattr(sqlite_settings, "BUSY_TIMEOUT_MS", 50)
    path = tmp_path / "shop.sqlite"
    engine = create_engine(f"sqlite:///{path}", connect_args={"timeout": 60})
    landed, app, tries = Landed("shop", engine, caller="anonymous"), FastAPI(), []
    app.post("/orders")(landed.once(lambda: None))
    install(landed, app)
    importing = sqlite3.connect(path, isolation_level=None, check_same_thread=False)

    def end_import_at_third_try(statement: str) -> None:
        if statement == "BEGIN IMMEDIATE" and importing.in_transaction:
            tries.append(statement)
            if len(tries) == 3:
                importing.rollback()

    event.listen(
        engine, "connect", lambda conn, _: conn.set_trace_callback(end_import_at_third_try)
    )
    with closing(importing), TestClient(app) as client:
        assert client.post("/orders", headers={"Idempotency-Key": "a"}).status_code == 200
        importing.execute("BEGIN IMMEDIATE")
        assert client.post("/orders", headers={"Idempotency-Key": "b"}).status_code == 200
    engine.dispose()


@pytest.mark.slow
async def test_an_idle_worker_lets_others_read_during_a_long_read_without_wal(new_shop):
    shop, commits = new_shop("delete"), queue.SimpleQueue()
    shop.landed.job(name="idle", atomic=False)(lambda: None)
    event.listen(shop.engine, "connect", lambda conn, _: conn.set_trace_callback(commits.put))
    shop.engine.dispose()

    def read_beside_blocked_commits() -> None:
        for _ in range(4):
            while commits.get(timeout=60) != "COMMIT":
                pass
            with closing(sqlite3.connect(shop.path, timeout=4)) as other:
                other.execute("SELECT * FROM orders").fetchall()

    await shop.landed.start()
    worker = shop.landed.worker()
    with closing(sqlite3.connect(shop.path, isolation_level=None)) as export:
        export.executescript("BEGIN; SELECT * FROM orders;")
        while not commits.empty():
            commits.get()
        running = asyncio.create_task(worker.run())
        try:
            await asyncio.to_thread(read_beside_blocked_commits)
        finally:
            export.rollback()
            worker.stop()
            await running
