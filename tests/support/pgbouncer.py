"""A real PgBouncer in front of a test's PostgreSQL. pooler.py has a stand-in."""

from __future__ import annotations

import os
import shutil
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import psycopg

from tests.support.logs_on_postgres import LogDatabase
from tests.support.postgres import NOBODY

PGBOUNCER = shutil.which("pgbouncer") or shutil.which("pgbouncer", path="/usr/sbin")
POOL_SIZE = 2
CHANGED_SETTINGS = """array(SELECT name FROM pg_settings WHERE source = 'session' AND setting <> reset_val
  AND name NOT IN ('TimeZone', 'DateStyle', 'application_name', 'client_encoding'))"""
"""An SQL expression for the settings that a session has changed, except those that PgBouncer tracks."""


def find_leaked_settings(conninfo: str) -> list[str]:
    """Return the changed settings that a new client finds on any of the pooler's connections."""
    with ExitStack() as stack:  # each open transaction holds another connection
        clients = [stack.enter_context(psycopg.connect(conninfo)) for _ in range(POOL_SIZE)]
        query = f"SELECT unnest({CHANGED_SETTINGS})"
        return [name for client in clients for (name,) in client.execute(query)]


@contextmanager
def pooler(place: LogDatabase, role: str, link: Path, database: str) -> Iterator[int]:
    """Run PgBouncer with two server connections, and yield its port.

    The directory ``link`` gets a symlink to its configuration file.
    """
    # Not below pytest's folder, which each new run of pytest closes to other users.
    folder = tempfile.TemporaryDirectory(prefix="pgbouncer-")
    path = Path(folder.name)
    (link / "pgbouncer.ini").unlink(missing_ok=True)
    (link / "pgbouncer.ini").symlink_to(path / "pgbouncer.ini")
    with socket.create_server(("127.0.0.1", 0)) as found:
        port = found.getsockname()[1]
    (path / "users").write_text(f'"{role}" ""\n')
    (path / "pgbouncer.ini").write_text(
        f"[databases]\n{database} = host={place.cluster.sockets} dbname={database} user={role}\n"
        f"[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {port}\nauth_type = trust\n"
        f"admin_users = {role}\n"
        f"auth_file = {path / 'users'}\npool_mode = transaction\ndefault_pool_size = {POOL_SIZE}\n"
        f"unix_socket_dir =\nlogfile = {path / 'log'}\nignore_startup_parameters = extra_float_digits\n",
    )
    path.chmod(0o777)
    user = {"user": NOBODY, "group": NOBODY} if os.geteuid() == 0 else {}
    assert PGBOUNCER is not None
    process = subprocess.Popen([PGBOUNCER, "-q", str(path / "pgbouncer.ini")], **user)  # type: ignore[call-overload]
    try:
        conninfo = f"host=127.0.0.1 port={port} user={role} dbname={database}"
        deadline = time.monotonic() + 60
        while True:
            try:
                psycopg.connect(conninfo).close()
            except psycopg.OperationalError:
                assert process.poll() is None, (path / "log").read_text()
                assert time.monotonic() < deadline, "pgbouncer accepts no connection"
                time.sleep(0.01)
            else:
                break
        yield port
    finally:
        process.terminate()
        process.wait(60)
        folder.cleanup()
