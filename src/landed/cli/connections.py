"""The part of ``landed doctor`` that compares each process's connections with the server's limit."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from landed.db.connections.driver_calls import sync_engine_of
from landed.db.connections.engines import allowance_of, pool_limit
from landed.resources import engine_of
from landed.worker.worker import count_worker_connections

if TYPE_CHECKING:
    from landed.cli.database import OpenedDatabase

# A superuser ignores the limits of roles and databases, and may use the reserved connections.
_LIMITS: Final = """
SELECT name, most FROM pg_catalog.pg_roles r, pg_catalog.pg_database d, LATERAL (VALUES
    ('max_connections', pg_catalog.current_setting('max_connections')::int - CASE WHEN r.rolsuper THEN 0
        ELSE pg_catalog.current_setting('superuser_reserved_connections')::int
            + coalesce(pg_catalog.current_setting('reserved_connections', true)::int, 0) END),
    ('the role ' || r.rolname, CASE WHEN NOT r.rolsuper THEN r.rolconnlimit END),
    ('the database ' || d.datname, CASE WHEN NOT r.rolsuper THEN d.datconnlimit END)
) AS limits (name, most)
WHERE r.rolname = session_user AND d.datname = pg_catalog.current_database() AND most >= 0
ORDER BY most LIMIT 1
"""


@dataclass(frozen=True, slots=True)
class ProcessConnections:
    """The most connections of one kind of process. ``None`` means that there is no limit."""

    landed: int | None
    log: int
    application: int | None
    """Those of the application's own pool. Django has none, and opens one for each thread."""

    def multiply(self, count: int) -> ProcessConnections:
        """Return the connections of ``count`` such processes."""
        return ProcessConnections(
            self.landed and self.landed * count,
            self.log * count,
            self.application and self.application * count,
        )

    def describe(self) -> str:
        """Return a phrase such as ``at most 17 (2 for Landed, 15 in your pool)``."""
        if self.landed is None:
            return "any number, because the pool of worker_engine has no limit"
        parts = [f"{self.landed} for Landed"]
        if self.log:
            parts.append(f"{self.log} for the event log")
        if self.application is None:
            return f"at most {self.landed + self.log} ({', '.join(parts)}), plus your own"
        parts.append(f"{self.application} in your pool")
        return f"at most {self.landed + self.log + self.application} ({', '.join(parts)})"


@dataclass(frozen=True, slots=True)
class ConnectionBudget:
    """The server's limit, and what each kind of process can open."""

    limit: int
    limited_by: str
    web: ProcessConnections | None = None
    worker: ProcessConnections | None = None
    """With default options. A web process that runs a worker has the same number."""
    processes: int | None = None
    all_processes: ProcessConnections | None = None
    """Those of a worker with ``--processes``, including one more process that is being replaced."""

    def describe(self) -> list[str]:
        """Return the lines of the report."""
        lines = [f"connections: the server allows {self.limit} (the limit of {self.limited_by})"]
        if self.web is None or self.worker is None:
            return [f"{lines[0]}; pass --app to see what each process needs"]
        lines += [
            f"connections of a web process: {self.web.describe()}",
            f"connections of a worker, or of a web process that runs one: {self.worker.describe()}",
        ]
        if self.all_processes is not None:
            lines.append(
                f"connections of a worker with --processes {self.processes}, and one process that is "
                f"being replaced: {self.all_processes.describe()}"
            )
        return lines


def count_connections(db: OpenedDatabase, processes: int | None) -> ConnectionBudget:
    """Return the limit of a PostgreSQL server, and the needs of the application if it is loaded."""
    limited_by, limit = db.read_sync(lambda tx: tx.conn.exec_driver_sql(_LIMITS).one())
    if db.app is None:
        return ConnectionBudget(limit, limited_by)
    resources = db.app._resources
    engine = engine_of(resources.keys.sessions)
    application = None if engine is None else pool_limit(sync_engine_of(engine))
    allowance = allowance_of(db.engine)
    web = None if allowance is None else allowance.limit
    worker = web
    if worker is not None and resources.settings.worker_engine is not None:
        worker += 1  # LISTEN is outside the pool
    elif worker is not None:
        worker += count_worker_connections(db, db.registry)
    log = 0 if resources.store is None else resources.store.count_connections()
    per_worker = ProcessConnections(worker, log, application)
    return ConnectionBudget(
        limit,
        limited_by,
        web=ProcessConnections(web, log, application),
        worker=per_worker,
        processes=processes,
        all_processes=None if processes is None else per_worker.multiply(processes + 1),
    )
