"""A synchronous standby that is away, and a script that cancels the commits that wait for it."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

import psycopg
from psycopg import sql

from tests.support.logs_on_postgres import LogDatabase


@contextmanager
def server_setting(place: LogDatabase, name: str, value: str) -> Iterator[None]:
    """Change a setting of the whole server for a while."""
    with place.admin() as admin:
        _change(admin, sql.SQL("ALTER SYSTEM SET {} = {}").format(sql.Identifier(name), value))
        try:
            yield
        finally:
            _change(admin, sql.SQL("ALTER SYSTEM RESET {}").format(sql.Identifier(name)))


def _change(admin: psycopg.Connection[Any], statement: sql.Composed) -> None:
    before = admin.execute("SELECT pg_conf_load_time()").fetchone()
    admin.execute(statement)
    admin.execute("SELECT pg_reload_conf()")
    end = time.monotonic() + 20
    while admin.execute("SELECT pg_conf_load_time()").fetchone() == before:
        assert time.monotonic() < end, "the server did not load its settings again"


@contextmanager
def absent_standby(place: LogDatabase) -> Iterator[None]:
    """Make every commit wait for a synchronous standby that does not exist.

    A background process applies the setting shortly after the reload, so this repeats a probe
    commit until one waits.
    """
    probe = "SELECT pg_logical_emit_message(true, 'probe', '')"
    is_waiting = "SELECT wait_event = 'SyncRep' FROM pg_stat_activity WHERE pid = %s"
    with (
        server_setting(place, "synchronous_standby_names", "ghost"),
        place.admin() as admin,
        place.admin() as committing,
        ThreadPoolExecutor(1) as thread,
    ):
        pid = committing.info.backend_pid
        is_active, end = False, time.monotonic() + 60
        for _ in range(1_000):
            commit = thread.submit(committing.execute, probe)
            while not commit.done() and not is_active:
                assert time.monotonic() < end, "the probe neither committed nor waited"
                row = admin.execute(is_waiting, (pid,)).fetchone()
                is_active = row is not None and bool(row[0])
            if is_active:
                admin.execute("SELECT pg_cancel_backend(%s)", (pid,))
            commit.result(timeout=60)
            if is_active:
                break
        assert is_active, "the server never waited for its standby"
        yield


@contextmanager
def cancelled_waits(place: LogDatabase) -> Iterator[None]:
    """Cancel each commit's wait for an absent standby, so that only the primary has it."""
    cancel = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
    is_over = threading.Event()

    def repeat() -> None:
        with place.admin() as admin:
            while not is_over.wait(0.02):
                admin.execute(cancel)

    with absent_standby(place), ThreadPoolExecutor(1) as thread:
        cancelling = thread.submit(repeat)
        try:
            yield
        finally:
            is_over.set()
        cancelling.result()
