"""Meters that record each statement of a database, with the rows that it reads."""

from __future__ import annotations

import os
import re
import sqlite3
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from tests.support.postgres import Cluster
from tests.support.sqlite import wal_url

STEPS_PER_ROW = 10
"""SQLite counts the steps of its virtual machine. Reading and filtering a row takes about this many."""
JIT_ABOVE_COST = 100_000
"""PostgreSQL's default. Estimates are compared with it, because the tests' server is built without JIT."""

_ENTRY = re.compile(r"LOG:  duration: [\d.]+ ms  plan:\n")
_NODE = re.compile(
    r"^\t([^\n(]+)  \(cost=[\d.]+\.\.([\d.]+) [^)]+\) \(actual rows=([\d.]+) loops=(\d+)\)"
    r"((?:\n\t +(?!->)\S.*)*)",
    re.MULTILINE,
)
_HAS_PLAN = re.compile(r"\s*(SELECT|WITH|INSERT|REPLACE|UPDATE|DELETE|--)", re.IGNORECASE)
_REMOVED = re.compile(r"Rows Removed by (?:Filter|Index Recheck): (\d+)")


@dataclass
class Statement:
    text: str
    """On PostgreSQL, it includes the plan."""
    rows: int = 0
    is_compiled: bool = False


class SqliteMeter:
    """A meter of every SQLite connection that this process opens, through its progress handler."""

    def __init__(self, folder: Path, patch: pytest.MonkeyPatch) -> None:
        self.url = wal_url(folder / "shop.db")
        self.log_url = f"sqlite:///{folder}/log.db"
        self._statements: list[Statement] = []
        self._connect_unmetered = sqlite3.connect
        for module in sqlite3, sqlite3.dbapi2:
            patch.setattr(module, "connect", self._connect)

    def _connect(self, *arguments: Any, **options: Any) -> sqlite3.Connection:
        current = Statement("")

        def start(text: str) -> None:
            nonlocal current
            if text != current.text or text.startswith("SELECT"):  # a trigger repeats its statement
                current = Statement(text)
                self._statements.append(current)

        def count() -> None:
            current.rows += 1

        connection = self._connect_unmetered(*arguments, **options)
        connection.set_trace_callback(start)
        connection.set_progress_handler(count, STEPS_PER_ROW)
        return connection

    def take(self) -> list[Statement]:
        """Return the statements since ``reset``."""
        # As on PostgreSQL, only statements with a plan count.
        return [statement for statement in self._statements if _HAS_PLAN.match(statement.text)]

    def reset(self) -> None:
        self._statements = []

    def close(self) -> None:
        self.reset()


class PostgresMeter:
    """A meter of a new database. It reads the executor's statistics, which ``auto_explain`` logs.

    Unlike the cumulative statistics, they are complete when a statement ends, and they name it.
    """

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._name = cluster.create()
        self.url = cluster.url(self._name)
        self.log_url = cluster.landed_url(self._name)
        for setting in (
            "session_preload_libraries = auto_explain",
            "log_min_messages = log",
            "auto_explain.log_min_duration = 0",
            "auto_explain.log_analyze = on",
            "auto_explain.log_timing = off",
            "auto_explain.log_nested_statements = on",
            "auto_explain.log_settings = on",
        ):
            cluster.execute(f"ALTER DATABASE {self._name} SET {setting}")
        self._log = (cluster.sockets / "log").open("rb")

    def reset(self) -> None:
        self._log.seek(0, os.SEEK_END)

    def take(self) -> list[Statement]:
        """Return the statements since ``reset``, including those of functions and triggers."""
        return list(map(_parse_plan, _ENTRY.split(self._log.read().decode(errors="replace"))[1:]))

    def close(self) -> None:
        self._cluster.drop(self._name)
        end = self._log.seek(0, os.SEEK_END)
        self._log.close()
        for size in 0, end:  # frees the space, and keeps the server's position in the file
            os.truncate(self._log.name, size)


def _parse_plan(text: str) -> Statement:
    nodes = _NODE.findall(text)
    rows_read = sum(
        (float(rows) + sum(map(int, _REMOVED.findall(details)))) * int(loops)
        for name, _, rows, loops, details in nodes
        if re.search("(Seq|Index|Only|Heap) Scan.* on landed_", name)
    )
    is_expensive = bool(nodes) and float(nodes[0][1]) > JIT_ABOVE_COST
    is_expensive |= "Disabled: true" in text  # before version 18, such a node cost 10 billion
    is_without_jit = "jit = 'off'" in text or "jit_above_cost = '-1'" in text
    return Statement(text, round(rows_read), is_expensive and not is_without_jit)
