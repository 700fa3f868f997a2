"""SQLite files for applications under test."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path


def wal_url(path: Path | str) -> str:
    """Put a new or existing file in WAL mode, as the guides advise, and return its URL."""
    with closing(sqlite3.connect(path)) as connection:
        connection.execute("PRAGMA journal_mode = WAL")
    return f"sqlite:///{path}"
