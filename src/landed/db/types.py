"""Column types, triggers and the schema placeholder, for both SQLite and PostgreSQL.

The triggers keep what was recorded from being changed, also by SQL written by hand.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import lru_cache
from typing import Any, Final
from uuid import UUID

from msgspec import convert
from sqlalchemy import (
    DDL,
    BigInteger,
    Boolean,
    Column,
    ColumnElement,
    Connection,
    Dialect,
    LargeBinary,
    MetaData,
    Table,
    Text,
    Uuid,
    event,
    func,
    inspect,
    literal,
    text,
)
from sqlalchemy.dialects.sqlite.base import SQLiteIdentifierPreparer
from sqlalchemy.schema import CreateSchema
from sqlalchemy.types import TypeDecorator

from landed._internal.keys import MARK, TEXT_MARK, StoredPayload, get_encryption_keys

# --- The type of columns that hold ids.


class Id(Uuid[UUID]):
    """SQLAlchemy's ``Uuid``, read three times as fast where it is kept as text: every step of an effect reads several."""

    def result_processor(self, dialect: Dialect, _coltype: object) -> Callable[[Any], Any] | None:
        return None if dialect.supports_native_uuid else _id_of


@lru_cache(2048)  # the steps of one effect read the same ids, a few hundred effects at a time
def _id_of(text: str | None) -> UUID | None:
    return None if text is None else convert(text, UUID)


# --- Which texts both databases can hold, and what becomes of others.


def is_storable(text: str) -> bool:
    """Say whether both databases can hold a text: Unicode, without the null character."""
    return text == storable(text)


def storable(text: str) -> str:
    """The text, with a question mark for each character that a database cannot hold.

    For what others say (an error, a recipient's id): it must not be lost for such a character.
    """
    return text.encode(errors="replace").decode().replace("\0", "?")


# --- The type of columns that hold what others sent, or were sent: encrypted if the program has a key.


class Payload(TypeDecorator[StoredPayload]):
    """Bytes that only the program can read."""

    impl = LargeBinary
    cache_ok = True

    def process_bind_param(self, value: StoredPayload | None, dialect: Dialect) -> bytes | None:  # noqa: ARG002
        return None if value is None else get_encryption_keys().protect(value)

    def process_result_value(self, value: bytes | None, dialect: Dialect) -> StoredPayload | None:  # noqa: ARG002
        return None if value is None else get_encryption_keys().read(value)


class PayloadText(TypeDecorator[str]):
    """A text that may quote a payload, such as an error; one that cannot be read says so."""

    impl = Text
    cache_ok = True

    def process_bind_param(self, value: str | None, dialect: Dialect) -> str | None:  # noqa: ARG002
        return None if value is None else get_encryption_keys().protect_text(value)

    def process_result_value(self, value: str | None, dialect: Dialect) -> str | None:  # noqa: ARG002
        return None if value is None else get_encryption_keys().read_text(value)


PAYLOAD: Final = Payload()
PAYLOAD_TEXT: Final = PayloadText()


def is_protected(column: ColumnElement[StoredPayload | None]) -> ColumnElement[bool]:
    """Whether what a column holds can be looked through by nobody but the program."""
    return func.substr(column, 1, len(MARK), type_=LargeBinary) == literal(MARK, LargeBinary)


# --- Where the tables lie: on PostgreSQL in a schema of their own, which every statement names.
#
# So a search path cannot lead a statement to a table that another user of the database planted, and the
# service's own migrations do not meet ours. In a SQLite file there is one schema, which is called ``main``.

PREFIX: Final = "landed_"
SCHEMA: Final = "landed"

_LOCK: Final = 0x6C64_7363_6865_6D61
"""Key of the lock that migrations take; those of the log, which make the same schema, take it as well."""


def schema_on(conn: Connection) -> str | None:
    """The schema, for questions to this database about our tables."""
    return SCHEMA if conn.dialect.name == "postgresql" else None


def begin_migration(conn: Connection) -> None:
    """On PostgreSQL, one process migrates at a time, and the schema is made where it is missing."""
    if conn.dialect.name != "postgresql":
        return
    conn.execute(text(f"SELECT pg_catalog.pg_advisory_xact_lock({_LOCK})"))
    if not inspect(conn).has_schema(SCHEMA):
        conn.execute(CreateSchema(SCHEMA))


def _is_landed(named: Any) -> bool:
    return bool(named.schema == SCHEMA and named.name.startswith(PREFIX))


def _schema_on_sqlite(named: Any) -> Any:
    return "main" if _is_landed(named) else named.schema


def _with_schema_translate(preparer: Any, schemas: Any) -> Any:
    """Keep Landed's tables in ``main`` on a connection that has the application's schema_translate_map."""
    translating = _translate(preparer, schemas)
    translated = translating.schema_for_object
    translating.schema_for_object = lambda named: "main" if _is_landed(named) else translated(named)
    return translating


# SQLAlchemy asks this while it writes a statement's text, which it then keeps: a run costs nothing more.
# A schema_translate_map would cost each run, and would have to be set on connections that are the user's.
SQLiteIdentifierPreparer.schema_for_object = staticmethod(_schema_on_sqlite)
_translate: Final[Any] = SQLiteIdentifierPreparer._with_schema_translate
SQLiteIdentifierPreparer._with_schema_translate = _with_schema_translate  # type: ignore[method-assign]


# --- What is made with a table besides its columns: triggers, and how PostgreSQL stores its rows.

_REFUSE = f"""CREATE OR REPLACE FUNCTION {SCHEMA}.landed_reject() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN RAISE EXCEPTION '%%', TG_ARGV[0] USING ERRCODE = 'integrity_constraint_violation'; END
$$"""


def register_trigger_function(metadata: MetaData) -> None:
    """See that the function which PostgreSQL's triggers call is made before the tables are."""
    _with(metadata, "before_create", "postgresql", _REFUSE)


def store(table: Table, settings: str) -> None:
    """How PostgreSQL stores and cleans a table that is often changed."""
    _with(table, "after_create", "postgresql", f"ALTER TABLE %(fullname)s SET ({settings})")


def forbid_deletes(table: Table) -> None:
    """Never delete a row."""
    _refuse(table, "no_delete", "DELETE", "", "rows are never deleted")


def forbid_column_updates(
    table: Table, columns: Sequence[str], *, erasable: Sequence[str], blankable: Sequence[str] = ()
) -> None:
    """Never change these columns of a row.

    Args:
        table: theirs.
        columns: never change at all.
        erasable: may become NULL, because a payload may be erased; and a payload may be protected, also
            under another key.
        blankable: may become an empty text: they can quote a payload.
    """
    # "{differs}" is how the two databases compare values of which one may be NULL.
    changed = [f"NEW.{name} {{differs}} OLD.{name}" for name in columns]
    changed += [
        f"(NEW.{name} {{differs}} OLD.{name} AND NEW.{name} IS NOT NULL{_unless_protected(table, name)})"
        for name in erasable
    ]
    changed += [
        f"(NEW.{name} {{differs}} OLD.{name} AND NEW.{name} <> ''{_unless_protected(table, name)})"
        for name in blankable
    ]
    _refuse(
        table,
        "immutable",
        f"UPDATE OF {', '.join([*columns, *erasable, *blankable])}",
        f"WHEN ({' OR '.join(changed)})",
        "what was recorded stands; a payload may only be erased",
    )


def _unless_protected(table: Table, name: str) -> str:
    match table.c[name].type:
        case Payload():
            return f" AND substr(NEW.{name}, 1, {len(MARK)}) <> {{mark}}"
        case PayloadText():
            return f" AND substr(NEW.{name}, 1, {len(TEXT_MARK)}) <> '{TEXT_MARK}'"
        case _:
            return ""


def forbid_changes(table: Table) -> None:
    """Never change or delete a row."""
    forbid_deletes(table)
    _refuse(table, "immutable", "UPDATE", "", "what was recorded stands")


def _refuse(table: Table, name: str, act: str, condition: str, reason: str) -> None:
    begin = f"CREATE TRIGGER {table.name}_{name} BEFORE {act} ON %(fullname)s FOR EACH ROW"
    message = f"'{table.name}: {reason}'"
    on_sqlite = f"{begin} {condition} BEGIN SELECT RAISE(ABORT, {message}); END"
    on_postgres = f"{begin} {condition} EXECUTE FUNCTION {SCHEMA}.landed_reject({message})"
    _with(table, "after_create", "sqlite", _spelled(on_sqlite, "IS NOT", f"x'{MARK.hex()}'"))
    on_postgres = _spelled(on_postgres, "IS DISTINCT FROM", f"'\\x{MARK.hex()}'::bytea")
    _with(table, "after_create", "postgresql", on_postgres)


def _spelled(statement: str, differs: str, mark: str) -> str:
    return statement.replace("{differs}", differs).replace("{mark}", mark)


def _with(made: MetaData | Table, when: str, dialect: str, statement: str) -> None:
    ddl = DDL(statement).execute_if(dialect=dialect)  # type: ignore[no-untyped-call]  # SQLAlchemy's
    event.listen(made, when, ddl)


# --- Kinds of columns, the same on both databases, and what holds all tables together.

metadata: Final = MetaData(SCHEMA)
register_trigger_function(metadata)


def only(where: str) -> dict[str, Any]:
    """The rows that a partial index holds, on both databases."""
    return {"sqlite_where": text(where), "postgresql_where": text(where)}


def uuid(name: str, *, nullable: bool = False, primary_key: bool = False) -> Column[object]:
    """An id."""
    return Column(name, Id, nullable=nullable, primary_key=primary_key)


def string(name: str, *, nullable: bool = False, default: str | None = None) -> Column[object]:
    """A text of any length."""
    return Column(name, Text, nullable=nullable, server_default=default)


def time(name: str, *, nullable: bool = False) -> Column[object]:
    """Microseconds since 1970."""
    return Column(name, BigInteger, nullable=nullable)


def number(name: str, *, nullable: bool = False, default: int | None = None) -> Column[object]:
    """A whole number of 64 bits."""
    return Column(
        name,
        BigInteger,
        nullable=nullable,
        server_default=None if default is None else text(str(default)),
    )


def blob(name: str, *, nullable: bool = False) -> Column[object]:
    """Bytes."""
    return Column(name, LargeBinary, nullable=nullable)


def payload(name: str) -> Column[object]:
    """Bytes that others sent, or were sent: see ``Payload``."""
    return Column(name, PAYLOAD, nullable=True)


def payload_text(name: str, *, nullable: bool = False) -> Column[object]:
    """A text that may quote a payload: see ``PayloadText``."""
    return Column(name, PAYLOAD_TEXT, nullable=nullable)


def flag(name: str) -> Column[object]:
    """True or false."""
    return Column(name, Boolean, nullable=False)
