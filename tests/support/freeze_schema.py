"""Write the SQL of schema version 1 and its sample rows: ``python -m tests.support.freeze_schema``.

A released version must never be written again. A later version gets handwritten SQL files, and this
command then stores only the sample rows of the newest version.
"""

from __future__ import annotations

import asyncio
import re
import tempfile
import textwrap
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
    create_mock_engine,
    insert,
    inspect,
    select,
)
from sqlalchemy.schema import CreateIndex, CreateTable

from landed.cli.app import run
from landed.db import migrations, scripts
from landed.db.types import _LOCK, privileges_of, schema_on, use_main_schema
from landed.idempotency.tables import TABLES
from landed.log.projections.postgres import store
from landed.log.storage.postgres import schema
from landed.testing import deliver, settle
from tests.db.frozen.shop import Shop
from tests.support import postgres

SQL = Path(scripts.__file__).parent / "sql"
ROWS = Path(__file__).parents[1] / "db/frozen"
TABLE_SETS = (migrations.CORE, TABLES)
_BEGIN = (
    f"-- Wait for any other migration.\nSELECT pg_catalog.pg_advisory_xact_lock({_LOCK})",
    (
        "-- An existing schema needs no CREATE privilege on the database.\n"
        "DO $$ BEGIN IF to_regnamespace('landed') IS NULL THEN CREATE SCHEMA landed; END IF; END $$"
    ),
)


# --- The schema


def application_statements(dialect: str) -> list[str]:
    emitted: list[Any] = [CreateTable(migrations.applied_versions)]
    url = "sqlite://" if dialect == "sqlite" else "postgresql+psycopg://"
    engine = create_mock_engine(url, lambda sql, *_: emitted.append(sql), paramstyle="named")
    use_main_schema(engine.dialect)
    for tables in TABLE_SETS:
        tables.metadata.create_all(engine, checkfirst=False)
        row = {"tables": tables.name, "version": 1, "oldest_compatible": 1}
        emitted.append(insert(migrations.applied_versions).values(row).inline())
    options = {"dialect": engine.dialect, "compile_kwargs": {"literal_binds": True}}
    found: list[str] = []
    indexes: list[str] = []  # a table's indexes are a set
    for one in emitted:
        text = re.sub(r" +\n", "\n", str(one.compile(**options))).replace("\t", "    ").strip()
        if isinstance(one, CreateIndex):
            indexes.append(text)
        else:
            found += [*sorted(indexes), text]
            indexes.clear()
    return found if dialect == "sqlite" else [*_BEGIN, *found]


def log_statements() -> Iterator[str]:
    yield from _BEGIN
    yield (
        "CREATE TABLE IF NOT EXISTS landed.landed_schema (\n  part text NOT NULL,\n"
        "  number integer NOT NULL,\n  oldest_compatible integer NOT NULL,\n"
        "  applied_at timestamptz NOT NULL DEFAULT now(),\n"
        "  PRIMARY KEY (part, number)\n)"
    )
    for part in (schema, store):
        *statements, _ = textwrap.dedent(part.STEPS[0].sql).split(";\n")
        yield from map(str.strip, statements)
        yield f"INSERT INTO landed.landed_schema (part, number, oldest_compatible) VALUES ('{part.PART}', 1, 1)"


def grants(rights: dict[str, str]) -> Iterator[str]:
    yield f"GRANT USAGE ON SCHEMA landed TO {scripts.ROLE}"
    for privileges in sorted(set(rights.values())):
        names = ",\n".join(f"    {name}" for name in sorted(rights) if rights[name] == privileges)
        yield f"GRANT {privileges} ON\n{names}\nTO {scripts.ROLE}"


def write_schema() -> None:
    tables = [table for one in TABLE_SETS for table in one.metadata.tables.values()]
    rights = {
        one.fullname: ", ".join(privileges_of(one))
        for one in [migrations.applied_versions, *tables]
    }
    functions = ("claim", "begin", "begin_batch", "has_receipt", "has_effect", "has_task")
    calls = [f"GRANT EXECUTE ON FUNCTION landed.landed_{f} TO {scripts.ROLE}" for f in functions]
    _write(SQL / "1.application.grants.sql", [*grants(rights), *calls])
    rights = {"landed.landed_schema": "SELECT", **schema.RIGHTS, **store.RIGHTS}
    _write(SQL / "1.log.grants.sql", grants(rights))
    _write(SQL / "1.log.postgresql.sql", log_statements())
    for dialect in scripts.GROUPS:
        _write(SQL / f"1.application.{dialect}.sql", application_statements(dialect))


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
    if migrations.CORE.newest == 1:
        write_schema()
    with tempfile.TemporaryDirectory() as folder:
        write_rows(f"sqlite:///{folder}/shop.db")
    with postgres.cluster() as cluster:
        write_rows(cluster.url(cluster.create()))


if __name__ == "__main__":
    main()
