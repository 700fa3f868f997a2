"""The checks at startup that a database is durable, and that it belongs to this application."""

from __future__ import annotations

import hmac

from sqlalchemy import Engine

from landed.base.errors import ConfigurationError
from landed.base.settings import environment_flag
from landed.db import key_values
from landed.db.connections.connection import AppConnection, AppContext
from landed.db.connections.failures import is_postgres
from landed.db.connections.hazards import check_hazards
from landed.db.connections.safeguards import check_durability
from landed.db.migrations import check_version, migrate, run_at_startup
from landed.db.schema.encoding import read_encoding


def prepare_database(engine: Engine, app_context: AppContext, *, auto_migrate: bool = True) -> None:
    """Migrate the database if ``auto_migrate`` is true, and check that this application can use it.

    The first call stores the application's name and a checksum of its hashing secret (the digest
    key). Later calls compare both. It is safe to call this from several processes at once.

    Raises:
        ConfigurationError: The name or the secret differs, or the database may lose commits.
        IncompatibleStorageError: The schema version does not match this release.
        StorageError: The database failed.
    """
    if auto_migrate:
        migrate(engine)
    run_at_startup(engine, lambda conn: check_database(app_context.on(conn)))


def fetch_digest_key(engine: Engine) -> bytes:
    """Read the digest key, the secret that Landed uses to hash payloads, from the database.

    Raises:
        ConfigurationError: The key was moved out of the database with
            ``landed admin digest-key --export``.
        StorageError: Landed's tables do not exist, or the database failed.
    """
    return run_at_startup(engine, key_values.read_digest_key)


def check_database(db: AppConnection, *, may_write: bool = True) -> None:
    """Check that the database is durable, and that it fits this process. See ``check_application``."""
    if not environment_flag("LANDED_ACCEPT_DATA_LOSS"):
        check_durability(db.conn)
    check_hazards(db.conn)
    if is_postgres(db.conn.dialect):
        read_encoding(db.conn)
    check_application(db, may_write=may_write)


def check_application(db: AppConnection, *, may_write: bool = True) -> None:
    """Check that the stored schema version, application name and hashing secret match this process.

    The first call with ``may_write`` stores the name and a checksum of the secret, and locks their rows.
    """

    def read_or_store(name: str, own_value: str) -> str:
        if may_write:
            return key_values.write_if_absent(db.conn, name, own_value)
        return key_values.read(db.conn, name) or own_value

    check_version(db.conn)
    name = read_or_store(key_values.APP_NAME, db.context.name)
    if name != db.context.name:
        raise ConfigurationError(
            f"This database belongs to the application {name!r}, not {db.context.name!r}. "
            "Restore the name, or give this application its own database."
        )
    checksum = key_values.digest_key_check(db)
    if not hmac.compare_digest(read_or_store(key_values.DIGEST_KEY_CHECK, checksum), checksum):
        raise ConfigurationError(
            "The digest key differs from the one that this database was created with, so "
            "duplicates would not be detected. Restore the original key (LANDED_DIGEST_KEY, "
            "or its file)."
        )
