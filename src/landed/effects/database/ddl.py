"""What is made with a table besides its columns: triggers, and how PostgreSQL stores its rows.

The triggers keep what was recorded from being changed, also by SQL written by hand.
"""

from __future__ import annotations

from collections.abc import Sequence

from sqlalchemy import DDL, MetaData, Table, event

from landed.effects.database.payload_type import Payload, PayloadText
from landed.effects.database.schema import SCHEMA
from landed.shared.payload_keys import MARK, TEXT_MARK

_REFUSE = f"""CREATE OR REPLACE FUNCTION {SCHEMA}.landed_reject() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN RAISE EXCEPTION '%%', TG_ARGV[0] USING ERRCODE = 'integrity_constraint_violation'; END
$$"""


def prepare_refusals(metadata: MetaData) -> None:
    """See that the function which PostgreSQL's triggers call is made before the tables are."""
    _with(metadata, "before_create", "postgresql", _REFUSE)


def store(table: Table, settings: str) -> None:
    """How PostgreSQL stores and cleans a table that is often changed."""
    _with(table, "after_create", "postgresql", f"ALTER TABLE %(fullname)s SET ({settings})")


def keep_rows(table: Table) -> None:
    """Never delete a row."""
    _refuse(table, "no_delete", "DELETE", "", "rows are never deleted")


def keep_columns(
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


def keep_whole_rows(table: Table) -> None:
    """Never change or delete a row."""
    keep_rows(table)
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
