"""The servers, and the combinations in which the suite runs them."""

from __future__ import annotations

import signal
from dataclasses import dataclass, replace
from typing import Literal


@dataclass(frozen=True)
class Server:
    name: str
    command: str
    """Its command line, with the fields ``app``, ``socket`` and ``processes``."""
    interface: Literal["wsgi", "asgi"] = "wsgi"
    enqueues_at_startup: bool = False
    """Whether the application enqueues a job before the server forks. On SQLite, it also writes an event."""
    recycle_signal: signal.Signals = signal.SIGTERM
    is_recycled_by_master: bool = False
    """Whether the master gets ``recycle_signal``. Otherwise each of its processes does."""
    module: str | None = None
    """A module in ``apps`` that wraps the framework's application."""
    ends_wsgi_input: bool = True
    """Whether it sets ``wsgi.input_terminated``, without which Flask reads no chunked body."""
    reports_broken_chunks: bool = True
    """Otherwise a chunked body that is cut off looks whole, to any application."""


_GUNICORN = (
    "gunicorn {app} --bind unix:{socket} --workers {processes} --no-control-socket"
    " --timeout 600 --graceful-timeout 600"  # so that it kills no process that hangs, or is only slow
)

THREADS = Server("gunicorn threads", f"{_GUNICORN} --threads 4")
PRELOAD = Server("gunicorn preload", f"{THREADS.command} --preload", enqueues_at_startup=True)
GEVENT = Server("gunicorn gevent", f"{_GUNICORN} --worker-class gevent")
GUNICORN_UVICORN = Server(
    "gunicorn uvicorn", f"{_GUNICORN} --worker-class uvicorn_worker.UvicornWorker", "asgi"
)
UWSGI = Server(
    "uwsgi prefork",
    "pyuwsgi --module {app} --http-socket {socket} --processes {processes}"
    " --master --enable-threads --die-on-term --need-app --disable-logging",
    recycle_signal=signal.SIGHUP,
    enqueues_at_startup=True,
    ends_wsgi_input=False,
)
UVICORN = Server(
    "uvicorn",
    # On a busy machine, a process can need more than the default of 5 seconds for its imports.
    "uvicorn {app} --uds {socket} --workers {processes} --no-access-log"
    " --timeout-worker-healthcheck 60",
    "asgi",
    recycle_signal=signal.SIGHUP,
    is_recycled_by_master=True,
)
_GRANIAN = "granian {app} --uds {socket} --workers {processes}"
GRANIAN_ASGI = replace(UVICORN, name="granian asgi", command=f"{_GRANIAN} --interface asgi")
GRANIAN_WSGI = replace(
    GRANIAN_ASGI,
    name="granian wsgi",
    command=f"{_GRANIAN} --interface wsgi --blocking-threads 4",
    interface="wsgi",
    reports_broken_chunks=False,
)
MANGUM = Server("mangum", _GUNICORN, module="lambda_shop")


@dataclass(frozen=True)
class Row:
    framework: Literal["django", "flask", "fastapi"]
    server: Server
    driver: Literal["psycopg", "psycopg2", "asyncpg", "sqlite", "sqlite-wal"]
    processes: int = 2
    has_pooler: bool = False
    connection_limit: int | None = None
    """Of the application's role."""
    is_worker_embedded: bool = False
    concurrency: int | None = None
    """Of the separate worker."""
    has_aggregates: bool = True

    @property
    def is_sqlite(self) -> bool:
        return self.driver.startswith("sqlite")

    @property
    def name(self) -> str:
        words = [
            self.framework,
            self.server.name,
            f"x{self.processes}",
            self.driver,
            self.has_pooler and "pgbouncer",
            self.connection_limit and f"limit-{self.connection_limit}",
            self.is_worker_embedded and "embedded",
            not self.has_aggregates and "no-log",
        ]
        return " ".join(filter(None, words))


_SMALL_PLAN = {"concurrency": 1, "has_aggregates": False}

ROWS = [
    Row("django", THREADS, "psycopg", processes=3, connection_limit=25, **_SMALL_PLAN),
    Row("django", THREADS, "psycopg2", connection_limit=20, **_SMALL_PLAN),
    Row("django", THREADS, "psycopg", has_pooler=True),
    Row("django", GEVENT, "psycopg"),
    Row("django", UWSGI, "psycopg", processes=4),
    Row("django", UVICORN, "psycopg"),
    Row("django", PRELOAD, "sqlite-wal"),
    Row("django", UWSGI, "sqlite-wal"),
    Row("flask", PRELOAD, "psycopg2", has_pooler=True),
    Row("flask", GEVENT, "psycopg"),
    Row("flask", UWSGI, "psycopg2", processes=4),
    Row("flask", GRANIAN_WSGI, "psycopg"),
    Row("flask", THREADS, "sqlite"),
    Row("flask", UWSGI, "sqlite-wal"),
    Row("fastapi", UVICORN, "asyncpg", has_pooler=True, is_worker_embedded=True),
    Row("fastapi", GRANIAN_ASGI, "asyncpg", is_worker_embedded=True),
    Row("fastapi", MANGUM, "psycopg", has_pooler=True),
    Row("fastapi", UVICORN, "sqlite-wal"),
    Row("fastapi", GUNICORN_UVICORN, "sqlite-wal", processes=1, is_worker_embedded=True),
]

_EIGHT_THREADS = Server("gunicorn 8 threads", f"{_GUNICORN} --threads 8")

SINGLE_PROCESSES = [
    Row(
        framework,
        server,
        "psycopg",
        processes=1,
        is_worker_embedded=is_worker_embedded,
        has_aggregates=has_aggregates,
    )
    for framework, server, is_worker_embedded in (
        ("django", _EIGHT_THREADS, False),
        ("flask", _EIGHT_THREADS, False),
        ("fastapi", GUNICORN_UVICORN, False),
        ("fastapi", GUNICORN_UVICORN, True),
    )
    for has_aggregates in (False, True)
]
"""One row for each kind of process, to count its connections."""
