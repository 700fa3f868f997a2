"""Fill Landed's tables with copies of a real task, whatever tables and columns it has."""

import re
from collections.abc import Mapping

import psycopg
from psycopg import sql

TEMPLATE_KEYS = range(7_100_000_000, 8_000_000_000, 10_000_000)
"""Keys for tasks to copy. Copy number N has the template's key plus N, with as many digits."""

UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
COLUMNS = """
    SELECT column_name, data_type FROM information_schema.columns
    WHERE table_schema = 'landed' AND table_name = %s AND is_identity = 'NO'
      AND is_generated = 'NEVER' AND coalesce(column_default, '') NOT LIKE 'nextval%%'
"""
# The value of a column in copy number n, by name or type. Equal IDs stay equal, so references hold.
# A bigint above 10^15 is a time in microseconds; the copies precede the template, in order.
COPIES = {
    "uuid": "(left({column}::text, 28) || lpad(to_hex(n), 8, '0'))::uuid",
    "text": "replace({column}, {key}::text, ({key} + n)::text)",
    "bytea": "decode(replace(encode({column}, 'escape'), {key}::text, ({key} + n)::text), 'escape')",
    "bigint": "CASE WHEN {column} > 1e15 THEN {column} - {count} + n ELSE {column} END",
    # The key of a handler's task is its event's ID.
    "key": "CASE WHEN length({column}) = 36 THEN left({column}, 28) || lpad(to_hex(n), 8, '0')"
    " ELSE replace({column}, {key}::text, ({key} + n)::text) END",
    # These must be unique, but an event's do not contain its key.
    "identity_digest": "sha256({column} || int8send(n))",
    "message_id": "CASE WHEN {column} = {key}::text THEN ({key} + n)::text ELSE n || {column} END",
}


def copy_tasks(db: psycopg.Connection, counts: Mapping[int, int]) -> None:
    """Insert copies of every row that belongs to a task. ``counts`` maps keys to numbers of copies."""
    # Searching is slow, so all templates are found before the tables grow.
    templates = [(key, *row) for key in counts for row in _find_task(db, key)]
    for key, table, position in templates:
        columns = db.execute(COLUMNS, [table]).fetchall()
        values = [
            sql.SQL(COPIES.get(name) or COPIES.get(type, "{column}")).format(
                column=sql.Identifier(name), key=key, count=counts[key]
            )
            for name, type in columns
        ]
        db.execute(
            sql.SQL(
                "INSERT INTO {table} ({names}) SELECT {values} FROM {table},"
                " generate_series(1, {count}) n WHERE ctid = {position}::tid"
            ).format(
                table=sql.Identifier("landed", table),
                names=sql.SQL(", ").join(sql.Identifier(name) for name, _ in columns),
                values=sql.SQL(", ").join(values),
                count=counts[key],
                position=position,
            )
        )


def _find_task(db: psycopg.Connection, key: int) -> list[tuple[str, str]]:
    """Return the table and the ``ctid`` of each row that belongs to the task with this key."""
    tables = [
        name
        for (name,) in db.execute("SELECT tablename FROM pg_tables WHERE schemaname = 'landed'")
        if name != "landed_queues"  # one row for all tasks of a queue
    ]
    rows = [row for table in tables for row in _find_rows(db, table, rf"\m{key}\M").values()]
    ids = {id for row in rows for id in UUID.findall(row)}
    if not ids:
        raise LookupError(f"No row in the schema 'landed' has the key {key} and a UUID.")
    return [(table, ctid) for table in tables for ctid in _find_rows(db, table, "|".join(ids))]


def _find_rows(db: psycopg.Connection, table: str, pattern: str) -> dict[str, str]:
    """Return the text of each row that matches a regular expression, by its ``ctid``."""
    query = sql.SQL("SELECT ctid::text, t::text FROM {} t WHERE t::text ~ %s")
    return dict(db.execute(query.format(sql.Identifier("landed", table)), [pattern]).fetchall())
