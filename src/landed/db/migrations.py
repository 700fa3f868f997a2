"""Schema creation and upgrades, and the metadata that is checked at startup.

A database without them gets them as they are declared now. One that has them goes through the numbered
steps that it lacks: after a release, each change of a declared table needs such a step.
"""

from __future__ import annotations

import hmac
from collections.abc import Callable
from typing import Final, NamedTuple
from uuid import UUID

from sqlalchemy import (
    Column,
    Connection,
    DateTime,
    Engine,
    Integer,
    MetaData,
    Table,
    Text,
    delete,
    func,
    insert,
    inspect,
    select,
)
from sqlalchemy.schema import CreateTable

from landed._internal.errors import ConfigurationError, IncompatibleStorageError
from landed.db.connection import (
    AppConnection,
    AppContext,
    check_durability,
    insert_into,
    is_postgres,
    transact,
)
from landed.db.tables import (
    DIGEST_KEY,
    INSTALLATION,
    effects,
    ingest_clock,
    meta,
    metadata,
    outbox,
    receipts,
)
from landed.db.types import PREFIX, SCHEMA, begin_migration, schema_on

# --- How tables come to be, and are brought up to date.

applied: Final = Table(
    PREFIX + "migrations",
    MetaData(SCHEMA),
    Column("tables", Text, primary_key=True),
    Column("version", Integer, primary_key=True, autoincrement=False),
    Column("applied_at", DateTime(timezone=True), server_default=func.current_timestamp()),
)
"""Which versions a database had, by set of tables."""


class TableSet(NamedTuple):
    """Tables that are made and brought up to date together."""

    name: str
    metadata: MetaData
    steps: tuple[Callable[[Connection], None], ...] = ()
    """What was changed after a release: the first step leads from version 1 to version 2."""

    @property
    def newest(self) -> int:
        """The version that this release needs."""
        return 1 + len(self.steps)


CORE: Final = TableSet("core", metadata)


def migrate(engine: Engine, tables: TableSet = CORE) -> int:
    """Make the tables or bring them up to date, in one transaction; safe from many replicas at once.

    Returns the version that was found: 0 if there were none.

    Raises:
        StorageForeignError: a newer version wrote this database.
        StorageError: the database failed; nothing was applied.
    """
    return transact(engine, lambda conn: migrate_within(conn, tables))


def migrate_within(conn: Connection, tables: TableSet) -> int:
    """As ``migrate``, within a transaction that you commit."""
    if is_postgres(conn.dialect) and version(conn, tables) == tables.newest:
        return tables.newest  # this needs no right to create anything
    begin_migration(conn)
    conn.execute(CreateTable(applied, if_not_exists=True))
    # Removes nothing. On SQLite this transaction is the only one that writes from here on.
    conn.execute(delete(applied).where(applied.c.version < 0))
    found = version(conn, tables)
    if found == tables.newest:
        return found
    if found > tables.newest:
        check_version(conn, tables)
    if found == 0:
        tables.metadata.create_all(conn, checkfirst=False)
    else:
        for step in tables.steps[found - 1 :]:
            step(conn)
    conn.execute(insert(applied).values(tables=tables.name, version=tables.newest))
    return found


def version(conn: Connection, tables: TableSet = CORE) -> int:
    """Which version of these tables the database has; 0 if it has none."""
    if not inspect(conn).has_table(applied.name, schema_on(conn)):
        return 0
    newest = select(func.max(applied.c.version)).where(applied.c.tables == tables.name)
    return conn.execute(newest).scalar() or 0


def check_version(conn: Connection, tables: TableSet = CORE) -> None:
    """Refuse to work on tables of another version.

    Raises:
        StorageForeignError: saying what to do.
    """
    found, newest = version(conn, tables), tables.newest
    if found > newest:
        raise IncompatibleStorageError(
            f"the {tables.name} tables of this database have version {found}, made by a newer "
            f"release; this one knows {newest}. Upgrade it"
        )
    if found < newest:
        raise IncompatibleStorageError(
            f"the {tables.name} tables of this database have version {found}, this release needs "
            f"{newest}: run 'landed migrate --database URL'"
        )


# --- What a database remembers about itself, and what is checked before it is used.

APP_NAME: Final = "app_name"
DIGEST_KEY_CHECK: Final = "digest_key_check"


def prepare(engine: Engine, app_context: AppContext, *, auto_migrate: bool = True) -> None:
    """Check that the database is durable and belongs to this application. Safe to call concurrently.

    The first start stores the application's name and a check value of its digest key.

    Raises:
        ConfigurationError: The name or the digest key differs, or the database may lose commits.
        IncompatibleStorageError: The tables have another version.
        StorageError: The database failed.
    """
    if auto_migrate:
        migrate(engine)
    transact(engine, lambda conn: _check(app_context.on(conn)))


def read(conn: Connection, name: str) -> str | None:
    """A value the database remembers under a name."""
    return conn.execute(select(meta.c.value).where(meta.c.name == name)).scalar()


def installation(db: AppConnection) -> str:
    """Return the id by which recipients distinguish this database from others. It is read once."""
    if not db.context.remembered:
        db.context.remembered.append(_drawn(db.conn, INSTALLATION))
    return db.context.remembered[0]


def digest_key(engine: Engine) -> bytes:
    """The secret that was drawn with the tables.

    Raises:
        ConfigurationError: it was taken out.
        StorageError: the tables are not there, or the database failed.
    """
    found = transact(engine, lambda conn: read(conn, DIGEST_KEY), is_durable=False)
    if found is None:
        raise ConfigurationError(
            "the digest key of this database was taken out of it: set LANDED_DIGEST_KEY, as the program has it"
        )
    return found.encode()


def export_digest_key(conn: Connection) -> str | None:
    """Keep the secret here no longer, and return it: from now on the program must bring it. None: it is gone."""
    found = read(conn, DIGEST_KEY)
    conn.execute(delete(meta).where(meta.c.name == DIGEST_KEY))
    return found


def _drawn(conn: Connection, name: str) -> str:
    found = read(conn, name)
    assert found is not None, "drawn with the table"
    return found


def has_digest_key(db: AppConnection) -> bool:
    """Whether this process digests contents and identities as the program does."""
    return read(db.conn, DIGEST_KEY_CHECK) in (None, _digest_key_check(db))


def _digest_key_check(db: AppConnection) -> str:
    return db.context.identity_digest("landed digest key check").hex()


def write(conn: Connection, name: str, value: str) -> None:
    """Remember a value under a name, in place of the one before."""
    conn.execute(
        insert_into(conn, meta)
        .values(name=name, value=value)
        .on_conflict_do_update(index_elements=["name"], set_={"value": value})
    )


def write_if_absent(conn: Connection, name: str, value: str) -> str:
    """Remember a value unless one is remembered already; returns what stands."""
    conn.execute(insert_into(conn, meta).values(name=name, value=value).on_conflict_do_nothing())
    stands = read(conn, name)
    assert stands is not None, "a row that hindered an insert can be read"
    return stands


def _check(db: AppConnection) -> None:
    check_durability(db.conn)
    check_version(db.conn)
    name = write_if_absent(db.conn, APP_NAME, db.context.name)
    if name != db.context.name:
        raise ConfigurationError(
            f"This database belongs to the application {name!r}, not {db.context.name!r}. "
            "Restore the name, or give this application its own database."
        )
    check = _digest_key_check(db)
    if not hmac.compare_digest(write_if_absent(db.conn, DIGEST_KEY_CHECK, check), check):
        raise ConfigurationError(
            "the digest key is not the one this database was begun with: no repeat would be "
            "recognised. Bring back the key (LANDED_DIGEST_KEY, or its file)"
        )


# --- The time of the newest record, from which a new process continues.
#
# A host whose clock was put back would else date new records before old ones: a key that its recipient
# has long forgotten would seem fresh enough to send again, a worker that was killed would seem to hold
# its claims for hours. On PostgreSQL the server's clock decides, and is its operator's to keep.

NEWEST: Final = "newest_us"


def keep(db: AppConnection) -> None:
    """Write down what time it is; called every few seconds by each worker, which so gives a sign of life.

    Attempts carry no id that tells their time, and reading all of them at a start would take too long:
    after a kill, as much may be missing as passes between two calls.
    """
    now_us = db.now_us()
    write(db.conn, NEWEST, str(max(now_us, _marked(db.conn))))


def resume(db: AppConnection) -> int:
    """Go on from the newest time on record; returns by how much the clock is behind it, microseconds."""
    if is_postgres(db.conn.dialect):
        return 0
    # Ids are of version 7: the highest one is the newest, and an index knows it.
    newest = [
        db.conn.execute(select(func.max(column))).scalar()
        for column in (receipts.c.receipt_id, outbox.c.outbox_id, effects.c.effect_id)
    ]
    beat_us = db.conn.execute(select(func.max(ingest_clock.c.heartbeat_at))).scalar() or 0
    stored_us = max([_marked(db.conn), beat_us, *(_us_of(id) for id in newest if id is not None)])
    return db.context.not_below(stored_us)


def _marked(conn: Connection) -> int:
    return int(read(conn, NEWEST) or 0)


def _us_of(id: UUID) -> int:
    return (id.int >> 80) * 1000
