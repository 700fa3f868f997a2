"""Connections: flushed fully, never left inside a transaction, never upgraded by surprise."""

import multiprocessing
import sqlite3
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from landed._internal.clock import ServerTime, WallMs
from landed._internal.errors import StorageError
from landed.db.engines import open_engine
from landed.log.model import ANY, Mutation, Part, Write
from landed.log.storage.group_commit.uncommitted import Group
from landed.log.storage.sqlite import file as sqlite_file
from tests.support.manual_clock import ManualClock
from tests.unit.log.storage.sqlite.logfile import A, LogFile, event, key, opened, raw

FULL = 2


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "log.db"


def connections(log: LogFile) -> list[sqlite3.Connection]:
    return [log.store._file._writer, *log.store._file._idle]


def test_every_pooled_connection_uses_full_synchronous_mode(path: Path) -> None:
    with opened(path) as log:
        log.write(key(1), 1)
        together = threading.Barrier(4, timeout=30)

        def read(_: int) -> None:
            with log.store._file.reading():
                together.wait()

        with ThreadPoolExecutor(4) as pool:
            list(pool.map(read, range(4)))
        assert len(connections(log)) == 5
        for connection in connections(log):
            assert connection.execute("PRAGMA synchronous").fetchone()[0] >= FULL
            assert connection.execute("PRAGMA fullfsync").fetchone() == (1,)
            assert connection.execute("PRAGMA checkpoint_fullfsync").fetchone() == (1,)
            assert connection.execute("PRAGMA journal_mode").fetchone() == ("wal",)


def test_sqlite_connections_enable_secure_delete_even_if_it_is_off_by_default(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Guards against erased data that stands in the file on machines whose SQLite leaves it there."""
    connect = sqlite3.connect

    def careless(*arguments: Any, **options: Any) -> sqlite3.Connection:
        connection = connect(*arguments, **options)
        connection.execute("PRAGMA secure_delete = OFF")
        return connection

    monkeypatch.setattr(sqlite3, "connect", careless)
    monkeypatch.setattr(sqlite3.dbapi2, "connect", careless)
    app_engine = open_engine(f"sqlite:///{path.with_name('app.db')}")
    with opened(path) as log, app_engine.connect() as conn:
        assert connections(log)[0].execute("PRAGMA secure_delete").fetchone() == (1,)
        assert conn.exec_driver_sql("PRAGMA secure_delete").scalar() == 1
    app_engine.dispose()


def test_a_writer_waits_for_another_processs_lock_and_then_writes(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with opened(path) as log, raw(path) as foreign:
        validated, stage = threading.Event(), log.stage

        def staged(group: Group, change: Mutation) -> None:
            stage(group, change)
            validated.set()

        monkeypatch.setattr(log, "stage", staged)
        foreign.execute("BEGIN IMMEDIATE")
        with ThreadPoolExecutor(1) as pool:
            writing = pool.submit(log.write, key(1), 1)
            assert validated.wait(60), "its commit never began"
            with pytest.raises(TimeoutError):
                writing.result(0.1)
            foreign.execute("COMMIT")
            writing.result(60)
        assert [1] == log.versions(key(1))


def test_a_lock_timeout_writes_nothing_and_the_next_write_commits(path: Path, monkeypatch) -> None:
    with opened(path) as log, raw(path) as foreign:
        monkeypatch.setattr(sqlite_file, "BUSY_TIMEOUT_MS", 1)
        foreign.execute("BEGIN IMMEDIATE")
        with pytest.raises(StorageError, match="Nothing was written") as caught:
            log.write(key(1), 1)
        assert caught.value.is_outcome_known
        assert not connections(log)[0].in_transaction
        foreign.execute("COMMIT")
    with opened(path) as log:
        assert log.position == 0
        log.write(key(1), 1)


def test_a_commit_that_fails_halfway_stores_nothing_and_leaves_no_gap_in_log_positions(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with opened(path) as log:
        log.write(key(1), 1)
        parts = tuple(Part(key(at), (event(at),), ANY, True, False) for at in range(2, 7))
        group = Group()
        log.stage(group, Write(A, parts))
        with monkeypatch.context() as patch:
            patch.setattr("landed.log.storage.sqlite.store._RAISE_SEQUENCES", "not SQL")
            with pytest.raises(StorageError):
                log.store.commit(group.staged)
    with opened(path) as log:
        assert log.position == 1
        assert [1] == [entry.position for entry in log.feed()]
        log.commit(Write(A, parts))
        assert list(range(1, 7)) == [entry.position for entry in log.feed()]
        assert {staged.position for staged in group.staged} == set(range(2, 7))


def _write_through(path: str, first: int, count: int) -> None:
    connection = sqlite3.connect(path, isolation_level=None, timeout=30)
    for number in range(first, first + count):
        connection.execute("BEGIN IMMEDIATE")
        connection.execute("UPDATE heads SET version = ? WHERE aggregate = -1", (number,))
        connection.execute("COMMIT")
    connection.close()


def test_two_processes_that_write_concurrently_wait_for_each_other(path: Path) -> None:
    with opened(path) as log:
        other = multiprocessing.get_context("spawn").Process(
            target=_write_through, args=(str(path), 0, 100)
        )
        other.start()
        for seq in range(1, 101):
            log.write(key(seq % 7), seq)
            assert log.page(key(seq % 7)).batches[-1].events[0].client_seq == seq
        other.join(60)
        assert other.exitcode == 0


def test_the_wal_file_shrinks_after_a_long_read_transaction_ends(path: Path) -> None:
    wal = Path(f"{path}-wal")
    with opened(path) as log, closing(sqlite3.connect(path)) as reader:
        log.write(key(1), 1)
        reader.execute("BEGIN")
        reader.execute("SELECT count(*) FROM sqlite_schema").fetchall()
        for seq in range(2, 40):
            log.write(key(1), seq, value=b"x" * 600_000)
        assert wal.stat().st_size > 20 * 2**20
        reader.rollback()
        for seq in range(40, 44):
            log.write(key(1), seq)
        assert wal.stat().st_size <= 16 * 2**20


def test_server_timestamps_keep_advancing_when_the_clock_is_behind_the_last_stored_timestamp() -> (
    None
):
    clock = ManualClock(1_000)
    stored = WallMs(1_000 + 365 * 86_400_000)
    time = ServerTime(clock, not_below=stored)
    assert time.stamp() == stored
    clock.advance(5)
    assert time.stamp() == stored + 5_000
