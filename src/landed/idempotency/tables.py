"""The recipient's own tables. They lie in the service's database, and share nothing with a sender's."""

from __future__ import annotations

from typing import Final

from sqlalchemy import (
    BigInteger,
    CheckConstraint,
    Column,
    Connection,
    Integer,
    LargeBinary,
    MetaData,
    Table,
    Text,
)

from landed.effects.database.migrations import TableSet, check_version, migrate_within
from landed.effects.database.payload_type import PAYLOAD
from landed.effects.database.schema import SCHEMA
from landed.shared.fingerprint import digest_parts
from landed.shared.payload_keys import get_encryption_keys

metadata: Final = MetaData(SCHEMA)

keys: Final = Table(
    "landed_idempotency_keys",
    metadata,
    Column("key_digest", LargeBinary, primary_key=True),  # of scope and key; outlives an erasure
    Column("scope_digest", LargeBinary, nullable=False),  # whose it is
    Column("state", Text, CheckConstraint("state IN ('completed', 'tombstoned')"), nullable=False),
    Column("fingerprint", LargeBinary),  # of the request, under the key that only its sender knows
    Column("status", Integer),
    Column("content_type", Text),
    Column("headers", PAYLOAD),  # the answer's, as JSON; emptied by an erasure
    Column("body", PAYLOAD),  # emptied by an erasure
    Column("recorded_at", BigInteger, nullable=False, index=True),
    Column("erased_at", BigInteger),
)
"""Key records and tombstones: one row says for ever which of the two a key became."""

fences: Final = Table(
    "landed_fences",
    metadata,
    Column("scope_digest", LargeBinary, primary_key=True),  # a caller may be a secret
    Column("domain", Text, primary_key=True),
    Column("fence_key", Text, primary_key=True),
    Column("version", BigInteger, nullable=False),
    Column("updated_by", LargeBinary, nullable=False),  # the key digest of what took it
    Column("updated_at", BigInteger, nullable=False),
)
"""The newest version taken, per order key."""

TABLES: Final = TableSet("idempotency", metadata)


def create_tables(conn: Connection) -> None:
    """Make the tables, or bring them up to date, in your transaction; safe from every replica at once.

    In an Alembic migration: ``create_tables(op.get_bind())``.

    Raises:
        StorageForeignError: a newer version made them.
    """
    get_encryption_keys()  # a key that is none, or needs an extra, is told of now and not at a request
    migrate_within(conn, TABLES)


def check_tables(conn: Connection) -> None:
    """Make nothing.

    Raises:
        StorageForeignError: the tables are not there, or of another version.
    """
    get_encryption_keys()
    check_version(conn, TABLES)


def key_digest(scope: str, key: str) -> bytes:
    """What a key is remembered by: SHA-256 over its parts, 32 bytes."""
    return digest_parts(scope.encode(), key.encode())


def scope_digest(scope: str) -> bytes:
    """What a caller is remembered by: SHA-256, 32 bytes."""
    return digest_parts(scope.encode())
