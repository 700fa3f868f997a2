"""Measure the upgrade from schema version 3 to 4 with a million finished jobs, on both databases.

Usage: python -m benchmarks.migration. It prints the duration of the transaction, which holds its locks until it ends.
"""

import time
from functools import partial
from statistics import median

from benchmarks.harness import Bench, open_bench
from sqlalchemy import Engine, text

from landed.db.connections.engines import close_engine, open_engine
from landed.db.migrations import CORE, migrate, migrate_within, run_at_startup

JOBS = 1_000_000
ROUNDS = 3
CAUSED_PERCENTS = 0, 100
"""The share of jobs that other work has enqueued. The upgrade rewrites those."""
FILL = """
WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < :jobs)
INSERT INTO {table} (task_id, created_at, finished_at, kind, function, key, body, state, origin)
SELECT {id}, n, n, 'job', 'shop.ship', 'order/' || n, :body, 'done',
  CASE WHEN n % 100 < :percent THEN 'cause:' || {id} ELSE 'live' END
FROM numbers
"""
NAMES = {
    "postgresql": {"table": "landed.landed_finished_tasks", "id": "lpad(to_hex(n), 32, '0')::uuid"},
    "sqlite": {"table": "landed_finished_tasks", "id": "printf('%032x', n)"},
}


def fill(engine: Engine, percent: int) -> None:
    """Create schema version 3, with jobs whose arguments have 200 bytes."""
    run_at_startup(engine, partial(migrate_within, tables=CORE, version=3))
    insert = text(FILL.format(**NAMES[engine.name]))
    values = {"jobs": JOBS, "body": b"x" * 200, "percent": percent}
    run_at_startup(engine, lambda conn: conn.execute(insert, values))


def time_upgrade_s(bench: Bench, dialect: str, percent: int) -> float:
    """Return the seconds that the upgrade of a new database takes."""
    name = bench.cluster.create()
    file = bench.folder / f"{name}.db"
    engine = open_engine(f"sqlite:///{file}" if dialect == "sqlite" else bench.cluster.url(name))
    fill(engine, percent)
    bench.cluster.execute("CHECKPOINT")
    started_s = time.perf_counter()
    migrate(engine)
    duration_s = time.perf_counter() - started_s
    close_engine(engine)
    bench.cluster.drop(name)
    file.unlink(missing_ok=True)
    return duration_s


def main() -> None:
    """Print the report."""
    with open_bench(is_quick=False, rounds=ROUNDS) as bench:
        for dialect in NAMES:
            for percent in CAUSED_PERCENTS:
                seconds = median(time_upgrade_s(bench, dialect, percent) for _ in range(ROUNDS))
                print(f"{dialect}, {percent} % enqueued by other work: {seconds:.1f} s", flush=True)


if __name__ == "__main__":
    main()
