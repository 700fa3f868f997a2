"""SQLite database files are private, and their removal is detected."""

import sqlite3
from pathlib import Path

import pytest
from sqlalchemy import text

from landed._internal.errors import StorageError
from landed.db import drivers as cancellable
from landed.db.engines import open_engine
from tests.support.transactions import transact


def test_a_commit_raises_with_an_unknown_outcome_if_the_sqlite_wal_file_was_removed(
    tmp_path: Path,
) -> None:
    """Guards against receipts and effects that are gone when the process ends."""
    engine = open_engine(f"sqlite:///{tmp_path / 'app.db'}")
    transact(engine, lambda conn: conn.execute(text("CREATE TABLE t (x)")))
    (tmp_path / "app.db-wal").unlink()
    with pytest.raises(StorageError, match="removed, renamed or replaced") as raised:
        transact(engine, lambda conn: conn.execute(text("INSERT INTO t VALUES (1)")))
    assert not raised.value.is_outcome_known
    engine.dispose()


def test_a_new_sqlite_databases_files_are_accessible_only_to_their_owner(tmp_path: Path) -> None:
    """Guards against payloads that every user of the machine can read."""
    engine = open_engine(f"sqlite:///{tmp_path / 'app.db'}")
    transact(engine, lambda conn: conn.execute(text("CREATE TABLE t (x)")))
    assert {each.stat().st_mode & 0o777 for each in tmp_path.iterdir()} == {0o600}
    assert len(list(tmp_path.iterdir())) == 3
    engine.dispose()


def test_a_sqlite_connection_leaves_the_open_file_registry_before_it_closes(tmp_path: Path) -> None:
    """Guards against commits that fail because another thread closed the last connection meanwhile."""
    known_while_closing = []

    class Closing(sqlite3.Connection):
        def close(self):
            known_while_closing.append(str(path) in cancellable._OPEN)
            super().close()

    class Connection(cancellable.CancellableConnection, Closing):
        """Its ``close`` calls the one above last."""

    path = tmp_path / "app.db"
    connection = sqlite3.connect(path, factory=Connection, check_same_thread=False)
    connection.execute("PRAGMA journal_mode = WAL")
    connection.watch_files()
    assert str(path) in cancellable._OPEN
    connection.close()
    assert known_while_closing == [False]
