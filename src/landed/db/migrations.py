"""Schema creation and upgrades, and the checks of a database at startup.

A new database gets the tables as they are currently defined. An existing one runs the numbered
steps that it lacks. After a release, every change to a table needs such a step, and the same change
as SQL (``landed.db.scripts``).
"""

from __future__ import annotations

import hmac
import math
from collections.abc import Callable
from typing import Final, NamedTuple, TypeVar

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
    text,
)
from sqlalchemy.exc import DBAPIError
from sqlalchemy.schema import CreateTable

from landed._internal.config import environment_flag
from landed._internal.errors import ConfigurationError, IncompatibleStorageError
from landed._internal.schema_versions import StoredSchema, prerelease_error
from landed.db import key_values
from landed.db.connection import (
    NO_PRIVILEGE,
    AppConnection,
    AppContext,
    check_durability,
    is_postgres,
    sqlstate_of,
)
from landed.db.database import Database
from landed.db.tables import (
    metadata,
)
from landed.db.types import (
    PREFIX,
    SCHEMA,
    begin_migration,
    privileges_of,
    schema_on,
    use_main_schema,
    withhold_privileges,
)

# --- Migrations

T = TypeVar("T")

applied_versions: Final = Table(
    PREFIX + "migrations",
    MetaData(SCHEMA),
    Column("tables", Text, primary_key=True),
    Column("version", Integer, primary_key=True, autoincrement=False),
    Column("oldest_compatible", Integer, nullable=False),
    Column("applied_at", DateTime(timezone=True), server_default=func.current_timestamp()),
)
"""The versions that were applied to this database, for each set of tables."""
withhold_privileges(applied_versions, "INSERT", "UPDATE", "DELETE")

MIGRATE_COMMAND: Final = "landed_migrate_command"
"""The execution option with which a framework names its own command for migrations."""


class TableSet(NamedTuple):
    """A set of tables that are created and upgraded together."""

    name: str
    metadata: MetaData
    steps: tuple[Callable[[Connection], None], ...] = ()
    """The upgrade steps. The first one upgrades version 1 to version 2."""
    oldest_compatible: int = 1
    """The oldest version whose release can still use the tables after the last step."""

    @property
    def newest(self) -> int:
        """The schema version that this release of Landed requires."""
        return 1 + len(self.steps)


CORE: Final = TableSet("core", metadata)


def migrate(engine: Engine, tables: TableSet = CORE) -> int:
    """Create or upgrade Landed's database tables in one transaction.

    Return the previous schema version, or 0 if the tables did not exist. It is safe to call this
    from several processes at once.

    Raises:
        ConfigurationError: The database role lacks a privilege on existing tables.
        IncompatibleStorageError: An incompatible release created the tables, or the role may not
            create them.
        StorageError: The database failed.
    """
    return run_at_startup(engine, lambda conn: migrate_within(conn, tables))


def run_at_startup(engine: Engine, work: Callable[[Connection], T]) -> T:
    """Run a transaction that migrates, or that may have to wait while another process does."""
    database = Database(engine, is_patient=True)
    return database.transact_sync(
        lambda db: work(db.conn), lock_wait_s=math.inf, is_read_committed=True
    )


def migrate_within(conn: Connection, tables: TableSet) -> int:
    """Create or upgrade Landed's database tables in the caller's transaction.

    Return the previous schema version, or 0 if the tables did not exist.
    """
    if not is_postgres(conn.dialect):
        return _apply_missing(conn, tables)
    check_privileges(conn, tables)
    stored = read_usable_schema(conn, tables)
    if stored.version >= tables.newest:
        return stored.version  # this path needs no CREATE privilege
    role = conn.execute(text("SELECT current_user")).scalar_one()
    try:
        return _apply_missing(conn, tables)
    except DBAPIError as e:
        if sqlstate_of(e.orig) != NO_PRIVILEGE:
            raise
        raise IncompatibleStorageError(
            f"Landed's {tables.name} tables are missing or outdated, and the database role "
            f"{role!r} may not create or alter them. Run `{_migrate_command(conn)}` as the owner of "
            f"the database, or have the owner apply the output of `landed migrate --sql --role {role}`."
        ) from e


def _apply_missing(conn: Connection, tables: TableSet) -> int:
    use_main_schema(conn.dialect)
    begin_migration(conn)
    conn.execute(CreateTable(applied_versions, if_not_exists=True))
    # Deletes nothing, but acquires SQLite's write lock.
    conn.execute(delete(applied_versions).where(applied_versions.c.version < 0))
    stored_version = read_usable_schema(conn, tables).version
    if stored_version >= tables.newest:
        return stored_version
    if stored_version == 0:
        tables.metadata.create_all(conn, checkfirst=False)
        _prefer_unique_indexes(conn, tables)
    else:
        for step in tables.steps[stored_version - 1 :]:
            step(conn)
    conn.execute(
        insert(applied_versions).values(
            tables=tables.name, version=tables.newest, oldest_compatible=tables.oldest_compatible
        )
    )
    return stored_version


def _prefer_unique_indexes(conn: Connection, tables: TableSet) -> None:
    """Create the unique indexes last, as the SQL script does. SQLAlchemy creates indexes in any order.

    On an empty table, all indexes look equally cheap to PostgreSQL, and it takes the newest. A cached
    plan that looks up a key through another index would read the whole backlog for each key.
    """
    if not is_postgres(conn.dialect):
        return
    for table in tables.metadata.sorted_tables:
        for index in table.indexes:
            if index.unique:
                index.drop(conn, checkfirst=False)
                index.create(conn, checkfirst=False)


def read_version(conn: Connection, tables: TableSet = CORE) -> int:
    """Return the schema version of Landed's tables, or 0 if they do not exist."""
    use_main_schema(conn.dialect)
    if not inspect(conn).has_table(applied_versions.name, schema_on(conn)):
        return 0
    newest = select(func.max(applied_versions.c.version)).where(
        applied_versions.c.tables == tables.name
    )
    return conn.execute(newest).scalar() or 0


_HAS_COMPATIBILITY: Final = {
    "postgresql": "SELECT 1 FROM pg_catalog.pg_attribute"
    " WHERE attrelid = pg_catalog.to_regclass('landed.landed_migrations') AND attname = 'oldest_compatible'",
    "sqlite": "SELECT 1 FROM pragma_table_info('landed_migrations') WHERE name = 'oldest_compatible'",
}


def read_usable_schema(conn: Connection, tables: TableSet) -> StoredSchema:
    """Return the version of tables that this release can use, create or upgrade.

    Raises:
        IncompatibleStorageError: They are from a pre-release, or from an incompatible newer release.
    """
    use_main_schema(conn.dialect)
    if not inspect(conn).has_table(applied_versions.name, schema_on(conn)):
        return StoredSchema()
    if conn.exec_driver_sql(_HAS_COMPATIBILITY[conn.dialect.name]).first() is None:
        raise prerelease_error()
    latest = conn.execute(
        select(applied_versions.c.version, applied_versions.c.oldest_compatible)
        .where(applied_versions.c.tables == tables.name)
        .order_by(applied_versions.c.version.desc())
    ).first()
    stored = StoredSchema() if latest is None else StoredSchema(*latest)
    stored.check_not_too_new(tables.name, tables.newest)
    return stored


def check_version(conn: Connection, tables: TableSet = CORE, *, is_writing: bool = True) -> None:
    """Check that this release and the role can use the tables as they are.

    With ``is_writing=False``, the privilege to read them is enough.

    Raises:
        ConfigurationError: The database role lacks a privilege.
        IncompatibleStorageError: The tables are missing, older or incompatible.
    """
    check_privileges(conn, tables, is_writing=is_writing)
    stored = read_usable_schema(conn, tables)
    stored.check_not_too_old(tables.name, tables.newest, _migrate_command(conn))


def _migrate_command(conn: Connection) -> str:
    return str(conn.get_execution_options().get(MIGRATE_COMMAND, "landed migrate --database URL"))


# By oid, because a role without USAGE on the schema cannot resolve the names.
_MISSING_PRIVILEGES: Final = text(f"""
SELECT pg_catalog.quote_ident(current_user), 'USAGE', 'SCHEMA {SCHEMA}'
FROM pg_catalog.pg_namespace n JOIN pg_catalog.pg_class c ON c.relnamespace = n.oid
WHERE n.nspname = '{SCHEMA}' AND c.relname = '{applied_versions.name}'
  AND NOT pg_catalog.has_schema_privilege(n.oid, 'USAGE')
UNION ALL
SELECT pg_catalog.quote_ident(current_user), needed.privilege, '{SCHEMA}.' || c.relname
FROM pg_catalog.pg_namespace n JOIN pg_catalog.pg_class c ON c.relnamespace = n.oid
JOIN (
  SELECT pg_catalog.split_part(pair, ' ', 1) AS name, pg_catalog.split_part(pair, ' ', 2) AS privilege
  FROM pg_catalog.unnest(pg_catalog.string_to_array(:needed, ',')) AS pair
) needed ON needed.name = c.relname
WHERE n.nspname = '{SCHEMA}' AND NOT pg_catalog.has_table_privilege(c.oid, needed.privilege)
UNION ALL
SELECT pg_catalog.quote_ident(current_user), 'EXECUTE', 'FUNCTION {SCHEMA}.' || p.proname
FROM pg_catalog.pg_namespace n JOIN pg_catalog.pg_proc p ON p.pronamespace = n.oid
WHERE n.nspname = '{SCHEMA}' AND p.proname ~ ('^' || :function || '$')
  AND NOT pg_catalog.has_function_privilege(p.oid, 'EXECUTE')
""")  # noqa: S608  # Landed's own names
_GRANTS_SHOWN: Final = 3


def check_privileges(conn: Connection, tables: TableSet, *, is_writing: bool = True) -> None:
    """Check the role's privileges on those of the tables that exist. Do nothing on SQLite.

    Raises:
        ConfigurationError: A privilege is missing. The message shows how to grant it.
    """
    if not is_postgres(conn.dialect):
        return
    needed = ",".join(
        f"{table.name} {privilege}"
        for table in (applied_versions, *tables.metadata.tables.values())
        for privilege in (privileges_of(table) if is_writing else ["SELECT"])
    )
    function = "landed_(claim|begin.*|has_.*)" if is_writing and tables is CORE else ""
    missing = conn.execute(_MISSING_PRIVILEGES, {"needed": needed, "function": function}).all()
    if not missing:
        return
    role = missing[0][0]
    grants = [f"GRANT {privilege} ON {name} TO {role};" for _, privilege, name in missing]
    fix = " ".join(grants)
    if len(grants) > _GRANTS_SHOWN:
        fix = f"`landed migrate --database URL --role {role}`"
    raise ConfigurationError(
        f"The database role {role} lacks privileges on Landed's tables. As their owner, run: {fix}"
    )


# --- The checks at startup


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
