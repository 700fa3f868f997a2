"""Fill one of Landed's tables with copies of a real job."""

import psycopg
from psycopg import sql

FINISHED_KEY, WAITING_KEY = 7_100_000_000, 7_200_000_000
"""The keys of the jobs to copy. Copy number N has the job's key plus N, with as many digits."""

COLUMNS = """
    SELECT column_name, data_type FROM information_schema.columns
    WHERE table_schema = 'landed' AND table_name = %s
"""
# The value of a column in copy number n, by name or type. A bigint above 10^15 is a time in
# microseconds; the copies precede the original, in order.
COPIES = {
    "task_id": "(left(task_id::text, 28) || lpad(to_hex(n), 8, '0'))::uuid",
    "key": "({key} + n)::text",
    "body": "decode(replace(encode(body, 'escape'), {key}::text, ({key} + n)::text), 'escape')",
    "bigint": "CASE WHEN {column} > 1e15 THEN {column} - {count} + n ELSE {column} END",
}


def copy_job(db: psycopg.Connection, table: str, key: int, count: int) -> None:
    """Insert ``count`` copies of the job with this key."""
    columns = db.execute(COLUMNS, [table]).fetchall()
    values = [
        sql.SQL(COPIES.get(name) or COPIES.get(type, "{column}")).format(
            column=sql.Identifier(name), key=key, count=count
        )
        for name, type in columns
    ]
    query = sql.SQL(
        "INSERT INTO {table} ({names}) SELECT {values}"
        " FROM (SELECT * FROM {table} WHERE key = {key}::text LIMIT 1) job,"
        " generate_series(1, {count}) n"
    ).format(
        table=sql.Identifier("landed", table),
        names=sql.SQL(", ").join(sql.Identifier(name) for name, _ in columns),
        values=sql.SQL(", ").join(values),
        key=key,
        count=count,
    )
    if db.execute(query).rowcount != count:
        raise LookupError(f"{table} has no job with the key {key}.")
