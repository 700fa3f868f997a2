"""What a database remembers about itself, and what is checked before it is used."""

from __future__ import annotations

import hmac
from typing import Final

from sqlalchemy import Connection, Engine, delete, select

from landed.effects.database.migrations import check_version, migrate
from landed.effects.database.session import (
    AppConnection,
    AppContext,
    check_durability,
    insert_into,
    transact,
)
from landed.effects.database.tables import meta
from landed.effects.database.tables.sending import DIGEST_KEY, INSTALLATION
from landed.shared.errors import ConfigurationError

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


def take_out_digest_key(conn: Connection) -> str | None:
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


def remember_once(conn: Connection, name: str, value: str) -> str:
    """Remember a value unless one is remembered already; returns what stands."""
    conn.execute(insert_into(conn, meta).values(name=name, value=value).on_conflict_do_nothing())
    stands = read(conn, name)
    assert stands is not None, "a row that hindered an insert can be read"
    return stands


def _check(db: AppConnection) -> None:
    check_durability(db.conn)
    check_version(db.conn)
    name = remember_once(db.conn, APP_NAME, db.context.name)
    if name != db.context.name:
        raise ConfigurationError(
            f"This database belongs to the application {name!r}, not {db.context.name!r}. "
            "Restore the name, or give this application its own database."
        )
    check = _digest_key_check(db)
    if not hmac.compare_digest(remember_once(db.conn, DIGEST_KEY_CHECK, check), check):
        raise ConfigurationError(
            "the digest key is not the one this database was begun with: no repeat would be "
            "recognised. Bring back the key (LANDED_DIGEST_KEY, or its file)"
        )
