"""The raw values in Landed's tables, and personal data to search them for."""

from __future__ import annotations

from sqlalchemy import text

from tests.support.databases import AppDb

PERSON = "ann.smith@example.org"


def stored(db: AppDb) -> dict[str, set[bytes]]:
    """Return the raw values in Landed's tables, by table and column."""
    found: dict[str, set[bytes]] = {}
    with db.engine.connect() as conn:
        listed = (
            "SELECT table_name FROM information_schema.tables WHERE table_schema = 'landed'"
            if db.is_postgres
            else "SELECT name FROM sqlite_master WHERE type = 'table' AND name LIKE 'landed%'"
        )
        schema = "landed." if db.is_postgres else ""
        for table in conn.execute(text(listed)).scalars().all():
            for row in conn.execute(text(f"SELECT * FROM {schema}{table}")).mappings():
                for column, value in row.items():
                    is_bytes = isinstance(value, bytes | memoryview)
                    plain = bytes(value) if is_bytes else str(value).encode()
                    found.setdefault(f"{table}.{column}", set()).add(plain)
    return found
