"""Cancelling a SQLite connection that another thread uses must not crash the process."""

from __future__ import annotations

import sqlite3
import sys
import threading
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from landed.db import drivers as cancellable
from landed.db.drivers import CancellableConnection
from tests.support import forked

_CHILD = """
import sqlite3, sys, threading, time
from landed.db import drivers as cancellable
from landed.db.drivers import CancellableConnection

path, seconds, way = sys.argv[1], float(sys.argv[2]), sys.argv[3]
factory = CancellableConnection if way == "cancelled" else sqlite3.Connection
with sqlite3.connect(path) as first:
    first.execute("CREATE TABLE t (a)")
    first.executemany("INSERT INTO t VALUES (?)", [(i,) for i in range(300)])
first.close()
ended, taken = time.monotonic() + seconds, 0
while time.monotonic() < ended:
    conn = sqlite3.connect(path, check_same_thread=False, isolation_level=None, factory=factory)
    conn.execute("BEGIN IMMEDIATE")
    begun = threading.Event()

    def work():
        try:
            while True:
                cursor = conn.cursor()
                begun.set()
                cursor.execute("SELECT count(*), sum(x.a) FROM t x, t y WHERE y.a < 20")
                cursor.fetchall()
                cursor.execute("UPDATE t SET a = a WHERE a < 50")
                cursor.close()
        except sqlite3.Error:
            pass

    thread = threading.Thread(target=work)
    thread.start()
    begun.wait(60)
    time.sleep(taken % 20 / 10_000)  # another place in the statement each time
    if way == "cancelled":
        conn.cancel()
    else:
        conn.interrupt()
        conn.close()
    thread.join(60)
    assert not thread.is_alive()
    taken += 1
print(taken)
"""


@pytest.fixture
def path(tmp_path: Path) -> Path:
    with closing(sqlite3.connect(tmp_path / "a.db", isolation_level=None)) as conn:
        conn.execute("PRAGMA journal_mode = WAL")
        conn.execute("CREATE TABLE t (a)")
        conn.execute("INSERT INTO t VALUES (1), (2), (3)")
    return tmp_path / "a.db"


@pytest.fixture
def conn(path: Path) -> Iterator[CancellableConnection]:
    made = sqlite3.connect(
        path, check_same_thread=False, isolation_level=None, factory=CancellableConnection
    )
    with closing(made):
        made.execute("BEGIN IMMEDIATE")
        made.execute("INSERT INTO t VALUES (4)")
        yield made


def can_be_written(path: Path) -> bool:
    """Whether the writer's place is free, and nothing of a cancelled transaction was kept."""
    with closing(sqlite3.connect(path, timeout=0, isolation_level=None)) as other:
        try:
            other.execute("BEGIN IMMEDIATE")
        except sqlite3.OperationalError:
            return False
        rows = other.execute("SELECT count(*) FROM t").fetchone()
        other.execute("ROLLBACK")
        return bool(rows == (3,))


def test_cancelling_a_sqlite_connection_in_use_by_another_thread_never_crashes_the_process(
    tmp_path: Path,
):
    """With ``plain`` in place of ``cancelled``, which is how it was done, the child dies of SIGSEGV."""
    command = [sys.executable, "-c", _CHILD, str(tmp_path / "a.db"), "0.6", "cancelled"]
    child = forked.run(command, timeout=120)
    assert child.returncode == 0, (child.returncode, child.stderr)
    assert int(child.stdout) > 5


def test_cancelling_an_idle_sqlite_connection_releases_its_write_lock_immediately(
    conn: CancellableConnection, path: Path
):
    assert not can_be_written(path)
    conn.cancel()
    assert can_be_written(path)


def test_cancelling_a_sqlite_connection_with_unfetched_rows_releases_its_write_lock(
    conn: CancellableConnection, path: Path
):
    cursor = conn.execute("SELECT a FROM t")
    assert cursor.fetchone() == (1,)
    conn.cancel()
    assert can_be_written(path)
    cursor.close()


def test_cancelling_a_sqlite_connection_interrupts_its_running_statement(
    conn: CancellableConnection, path: Path
):
    begun, failed = threading.Event(), []
    conn.create_function("begun", 0, begun.set)

    def work() -> None:
        endless = (
            "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) "
            "SELECT begun(), max(i) FROM n"
        )
        try:
            conn.execute("SELECT begun()").fetchall()
            conn.execute(endless).fetchall()
        except sqlite3.Error as error:
            failed.append(error)

    thread = threading.Thread(target=work, daemon=True)
    thread.start()
    assert begun.wait(60)
    conn.cancel()
    thread.join(60)
    assert not thread.is_alive()
    assert len(failed) == 1
    assert can_be_written(path)


def test_cancelling_during_an_uninterruptible_statement_rolls_back_when_the_statement_ends(
    conn: CancellableConnection, path: Path, monkeypatch: pytest.MonkeyPatch
):
    """A function of the user's within a statement can hang, and no interrupt reaches it."""
    monkeypatch.setattr(cancellable, "CANCEL_S", 0.1)
    begun, release = threading.Event(), threading.Event()

    def hang() -> None:
        begun.set()
        release.wait(60)

    conn.create_function("hang", 0, hang)
    failed: list[Exception] = []

    def work() -> None:
        try:
            conn.execute("SELECT hang() FROM t").fetchall()
        except sqlite3.Error as error:
            failed.append(error)

    thread = threading.Thread(target=work, daemon=True)
    thread.start()
    assert begun.wait(60)
    conn.cancel()
    assert not can_be_written(path), "it still runs"
    release.set()
    thread.join(60)
    assert not thread.is_alive()
    assert can_be_written(path)


@pytest.mark.parametrize(
    "call",
    [
        lambda conn, _cursor: conn.execute("INSERT INTO t VALUES (9)"),
        lambda conn, _cursor: conn.cursor().execute("INSERT INTO t VALUES (9)"),
        lambda _conn, cursor: cursor.execute("INSERT INTO t VALUES (9)"),
        lambda _conn, cursor: cursor.executemany("INSERT INTO t VALUES (?)", [(9,)]),
        lambda _conn, cursor: cursor.executescript("INSERT INTO t VALUES (9)"),
        lambda _conn, cursor: cursor.fetchone(),
        lambda _conn, cursor: cursor.fetchmany(2),
        lambda _conn, cursor: cursor.fetchall(),
        lambda _conn, cursor: next(cursor),
        lambda conn, _cursor: conn.commit(),
        lambda conn, _cursor: conn.rollback(),
    ],
)
def test_calls_on_a_cancelled_sqlite_connection_raise_and_store_nothing(
    conn: CancellableConnection, path: Path, call: Any
) -> None:
    cursor = conn.execute("SELECT a FROM t")
    conn.cancel()
    with pytest.raises(sqlite3.ProgrammingError):
        call(conn, cursor)
    cursor.close()
    conn.close()
    assert can_be_written(path)


def test_a_sql_function_can_query_its_own_cancellable_sqlite_connection_without_deadlock(
    conn: CancellableConnection,
):
    conn.create_function("other", 0, lambda: conn.execute("SELECT count(*) FROM t").fetchone()[0])
    assert conn.execute("SELECT other()").fetchall() == [(4,)]
