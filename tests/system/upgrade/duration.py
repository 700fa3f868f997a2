"""Time the migration to schema version 3: ``python -m tests.system.upgrade.duration [ROWS]``.

It copies a finished task, an effect, its attempt and a receipt of 0.3.0, each a million times by default.
"""

import sys
import tempfile
import time
from pathlib import Path

from sqlalchemy import NullPool, create_engine, inspect

from tests.db.releases.test_version_3 import load_0_3_0
from tests.support import postgres
from tests.support.database_tools import Databases
from tests.support.internals import run

SAMPLES = {
    "finished_tasks": "kind = 'handler' AND state = 'done'",
    "effects": "state = 'confirmed' AND order_key IS NULL",
    "attempts": "outcome = 'success'",
    "receipts": "disposition = 'accepted'",
}
IDS = ("task_id", "effect_id", "receipt_id", "cause_id", "idempotency_key")
TEXTS = ("key", "effect_key", "event_id")


def fill(url: str, count: int) -> None:
    engine = create_engine(url, poolclass=NullPool)
    schema, text = "main", "printf('%032d', n)"
    id, digest = text, f"CAST({text} AS BLOB)"
    if engine.name == "postgresql":
        schema, text = "landed", "lpad(n::text, 32, '0')"
        id, digest = f"{text}::uuid", f"{text}::bytea"
    unique = dict.fromkeys(IDS, id) | dict.fromkeys(TEXTS, text) | {"identity_digest": digest}
    numbers = f"WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < {count})"
    with engine.begin() as conn:
        if engine.name == "postgresql":
            conn.exec_driver_sql("SET session_replication_role = replica")  # skips the triggers
        for name, condition in SAMPLES.items():
            columns = inspect(conn).get_columns(f"landed_{name}", schema)
            values = ", ".join(unique.get(c["name"], f'"{c["name"]}"') for c in columns)
            table = f"{schema}.landed_{name}"
            sample = f"(SELECT * FROM {table} WHERE {condition} LIMIT 1) sample"
            copy = f"INSERT INTO {table} {numbers} SELECT {values} FROM numbers, {sample}"
            assert conn.exec_driver_sql(copy).rowcount == count


def main() -> None:
    count = int(sys.argv[1]) if sys.argv[1:] else 1_000_000
    on_disk = postgres.cluster(Path(tempfile.gettempdir()), settings={"fsync": "on"})
    with tempfile.TemporaryDirectory() as folder, on_disk as cluster:
        for databases in (Databases(Path(folder), None), Databases(Path(folder), cluster)):
            url = load_0_3_0(databases)
            fill(url, count)
            began_s = time.monotonic()
            assert run(["migrate", "--database", url]) == 0
            print(f"{databases.dialect}: {time.monotonic() - began_s:.1f} s")


if __name__ == "__main__":
    main()
