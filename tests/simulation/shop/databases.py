"""The database of a run. It is copied, restored and dumped as a whole, without knowing any table."""

from __future__ import annotations

import gc
import sqlite3
import tempfile
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any, Protocol

import psycopg

from landed.db.connections import sqlite_driver as drivers
from tests.support import postgres

JOURNAL = "CREATE TABLE journal (fact integer PRIMARY KEY)"
"""The application's only table. A row proves that the transaction that recorded a fact has committed."""


class Database(Protocol):
    url: str
    empty: Any
    """A backup from before the first run, once there is one."""

    def set_clock(self, now_s: float, statement: str) -> None: ...
    def query(self, statement: str) -> list[Any]: ...
    def back_up(self) -> Any: ...
    def restore(self, backup: Any) -> None: ...
    def restore_folder(self, backup: Any) -> bool: ...
    def reset(self) -> None: ...
    def dump(self) -> dict[str, str]: ...


class Sqlite:
    def __init__(self, folder: Path) -> None:
        self._path = folder / "shop.db"
        self.url = f"sqlite:///{self._path}"
        self.empty: Any = None
        self._connection = self._connect()
        self._connection.execute("PRAGMA journal_mode = WAL")
        self._connection.execute(JOURNAL)

    def _connect(self) -> sqlite3.Connection:
        return sqlite3.connect(self._path, isolation_level=None)

    def set_clock(self, now_s: float, statement: str) -> None:
        """Do nothing, because SQLite has no clock of its own."""

    def query(self, statement: str) -> list[Any]:
        return self._connection.execute(statement).fetchall()

    def back_up(self) -> tuple[bytes, dict[Path, bytes]]:
        self.query("PRAGMA wal_checkpoint(TRUNCATE)")
        others = {path: path.read_bytes() for path in self._path.parent.glob("*-landed")}
        return self._connection.serialize(), others

    def restore(self, backup: tuple[bytes, dict[Path, bytes]]) -> None:
        self.close()
        copy = self._path.with_suffix(".copy")  # beside the old file, so that its inode differs
        copy.write_bytes(backup[0])
        for name in ("-wal", "-shm"):
            Path(f"{self._path}{name}").unlink(missing_ok=True)
        copy.replace(self._path)
        self._connection = self._connect()

    def restore_folder(self, backup: tuple[bytes, dict[Path, bytes]]) -> bool:
        """Restore the files beside the database too. Return whether that is possible."""
        for path, content in backup[1].items():
            path.write_bytes(content)
        return True

    def reset(self) -> None:
        self.close()
        for path in self._path.parent.iterdir():
            path.unlink()
        self.restore(self.empty)

    def dump(self) -> dict[str, str]:
        names = self.query("SELECT name FROM sqlite_master WHERE type = 'table'")
        return {name: repr(self.query(f'SELECT * FROM "{name}"')) for (name,) in names}

    def close(self) -> None:
        if str(self._path) in drivers._OPEN:
            # A killed process has left a connection open, which an operating system would close.
            for leaked in gc.get_objects():
                if type(leaked) is drivers.CancellableConnection and leaked._path == str(
                    self._path
                ):
                    leaked.close()
        self._connection.close()


class Postgres:
    """A database whose ``clock_timestamp()`` is the simulated time."""

    def __init__(self, cluster: postgres.Cluster) -> None:
        name = cluster.create()
        self.url = cluster.url(name)
        self.empty: Any = None
        self._now_s = 0.0
        self._connection = psycopg.connect(cluster.conninfo(name), autocommit=True)
        self._connection.execute(
            f"""{JOURNAL};
            CREATE SEQUENCE public.clock;
            ALTER FUNCTION pg_catalog.clock_timestamp RENAME TO real_clock_timestamp;
            CREATE FUNCTION pg_catalog.clock_timestamp() RETURNS timestamptz LANGUAGE sql AS $$
                SELECT 'epoch'::timestamptz
                    + pg_sequence_last_value('public.clock') * interval '1 microsecond' $$;
            ALTER FUNCTION pg_catalog.transaction_timestamp RENAME TO real_transaction_timestamp;
            CREATE FUNCTION pg_catalog.transaction_timestamp() RETURNS timestamptz LANGUAGE sql
                AS 'SELECT pg_catalog.clock_timestamp()';
            SET session_replication_role = replica;
            SET synchronous_commit = off"""
        )

    def set_clock(self, now_s: float, statement: str) -> None:
        if now_s != self._now_s:
            self._now_s = now_s
            self._connection.pgconn.exec_(b"SELECT setval('public.clock', %d)" % (now_s * 1e6))
        elif "'first attempts'" in statement and "INSERT" in statement:
            # The clock orders the events that one transaction releases, and a real one never stands still.
            self._connection.pgconn.exec_(b"SELECT nextval('public.clock')")

    def query(self, statement: str) -> list[Any]:
        cursor = self._connection.execute(statement)
        return cursor.fetchall() if cursor.description else []

    def _tables(self) -> list[str]:
        found = self.query(
            "SELECT format('%I.%I', schemaname, tablename) FROM pg_tables"
            " WHERE schemaname NOT IN ('pg_catalog', 'information_schema')"
        )
        return [name for (name,) in found]

    def back_up(self) -> dict[str, bytes]:
        backup = {}
        for table in self._tables():
            with self._connection.cursor().copy(f"COPY {table} TO STDOUT") as copy:
                backup[table] = b"".join(copy)
        return backup

    def restore(self, backup: dict[str, bytes]) -> None:
        self._connection.execute(";".join(f"DELETE FROM {table}" for table in backup))
        for table, rows in backup.items():
            if rows:
                with self._connection.cursor().copy(f"COPY {table} FROM STDIN") as copy:
                    copy.write(rows)

    def restore_folder(self, backup: dict[str, bytes]) -> bool:
        """Return ``False``, because other runs share the server."""
        return False

    def reset(self) -> None:
        self.query(
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
            " WHERE datname = current_database() AND pid <> pg_backend_pid()"
        )
        self.restore(self.empty)

    def dump(self) -> dict[str, str]:
        return {table: repr(self.query(f"SELECT * FROM {table}")) for table in self._tables()}

    def close(self) -> None:
        self._connection.close()


@contextmanager
def open_database(kind: str, cluster: postgres.Cluster | None = None) -> Iterator[Database]:
    """Yield a ``"sqlite"`` or ``"postgres"`` database for any number of runs."""
    if kind == "sqlite":
        with (
            tempfile.TemporaryDirectory(prefix="landed-shop-", dir=postgres.in_memory()) as folder,
            closing(Sqlite(Path(folder))) as database,
        ):
            yield database
    elif cluster is None:
        with postgres.cluster() as started, open_database(kind, started) as database:
            yield database
    else:
        with closing(Postgres(cluster)) as database:
            yield database
