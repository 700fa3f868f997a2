"""Write the sample rows of the newest schema version: ``python -m tests.support.freeze_schema``.

The rows of a released version must never be written again.
"""

from __future__ import annotations

import asyncio
import re
import tempfile
import uuid
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from sqlalchemy import (
    CheckConstraint,
    Connection,
    Engine,
    Table,
    create_engine,
    insert,
    inspect,
    select,
)

from landed.cli.app import run
from landed.db import migrations
from landed.db.schema import scripts
from landed.db.schema.namespace import schema_on, use_main_schema
from landed.idempotency.tables import TABLES
from landed.testing import deliver, settle
from tests.db.frozen.shop import Shop
from tests.support import postgres

SQL = Path(scripts.__file__).parent / "sql"
ROWS = Path(__file__).parents[1] / "db/frozen"
TABLE_SETS = (migrations.CORE, TABLES)


def _write(path: Path, statements: Iterable[str]) -> None:
    statements = list(statements)
    assert not any(scripts.SEPARATOR in one for one in statements)
    text = scripts.SEPARATOR.join(statements) + ";\n"
    root = str(Path(__file__).parents[2])  # stored errors name the file that raised them
    path.write_text(text.replace(root, "/app"), encoding="utf-8")


# --- The sample rows


async def use(shop: Shop) -> None:
    """Leave finished, failed and unfinished work of each kind."""
    for order in ("paid", "declined", "lost"):
        shop.order(order)
    await deliver(shop.landed, "hooks", "order.shipped", {"order": "paid"}, id="handled")
    await deliver(shop.landed, "hooks", "order.viewed", {}, id="ignored")
    await deliver(shop.landed, "hooks", "order.unheard_of", {}, id="quarantined")
    await settle(shop.landed)
    shop.order("waiting")
    await deliver(shop.landed, "hooks", "order.shipped", {"order": "waiting"}, id="waiting")
    if shop.has_log:
        await shop.top_up("gift", 500)
    await shop.close()


def states_of(table: Table) -> Iterator[tuple[str, str]]:
    """Yield ``(column, value)`` for each value that a CHECK constraint of the table allows."""
    checks = [*table.constraints, *(one for column in table.c for one in column.constraints)]
    for text in sorted(str(one.sqltext) for one in checks if isinstance(one, CheckConstraint)):
        if found := re.fullmatch(r"(\w+) IN \((.*)\)", text):
            yield from ((found[1], value) for value in re.findall(r"'(\w+)'", found[2]))


def synthetic_rows(conn: Connection) -> Iterator[tuple[Table, dict[str, Any]]]:
    """Yield a row for each table and each state that the application did not reach."""
    number = 0
    for table in [table for one in TABLE_SETS for table in one.metadata.tables.values()]:
        stored = conn.execute(select(table)).mappings().all()
        states = list(states_of(table))
        missing = [
            {name: value} for name, value in states if value not in {r[name] for r in stored}
        ]
        for state in missing or ([] if stored else [{}]):
            number += 1
            row = {column.name: _sample(column.type, number) for column in table.c}
            yield table, row | dict(states) | state


def _sample(kind: Any, number: int) -> Any:

    samples = {str: f"sample {number}", bytes: b"sample %d" % number, int: number, bool: False}
    return (samples | {uuid.UUID: uuid.UUID(int=number)})[
        getattr(kind, "impl_instance", kind).python_type
    ]


def dump(conn: Connection) -> dict[str, list[str]]:
    """Return an INSERT statement for each stored row, by table."""
    is_sqlite = conn.dialect.name == "sqlite"
    inspector, found = inspect(conn), {}
    for name in sorted(inspector.get_table_names(schema_on(conn))):
        if name.startswith("landed_") and name not in ("landed_migrations", "landed_schema"):
            names = [f'"{one["name"]}"' for one in inspector.get_columns(name, schema_on(conn))]
            table, quote = (name, "quote") if is_sqlite else (f"landed.{name}", "quote_nullable")
            values = ", ".join(f"{quote}({column})" for column in names)
            rows = conn.exec_driver_sql(f"SELECT {values} FROM {table}")
            start = f"INSERT INTO {table} ({', '.join(names)}) VALUES"
            found[table] = sorted(f"{start} ({', '.join(row)})" for row in rows)
    return found


def write_rows(url: str) -> None:
    assert run(["migrate", "--database", url]) == 0
    asyncio.run(use(Shop(url)))
    engine: Engine = create_engine(url)
    use_main_schema(engine.dialect)
    with engine.begin() as conn:
        real = dump(conn)
        for table, row in list(synthetic_rows(conn)):
            conn.execute(insert(table).values(row))
        added = [one for name, rows in dump(conn).items() for one in rows if one not in real[name]]
    engine.dispose()
    name = f"{migrations.CORE.newest}.{engine.dialect.name}"
    replaced = [f"DELETE FROM {table}" for table in real if table.endswith("landed_meta")]
    _write(ROWS / f"{name}.sql", [*replaced, *(one for rows in real.values() for one in rows)])
    _write(ROWS / f"{name}.synthetic.sql", added)


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        write_rows(f"sqlite:///{folder}/shop.db")
    with postgres.cluster() as cluster:
        write_rows(cluster.url(cluster.create()))


if __name__ == "__main__":
    main()
