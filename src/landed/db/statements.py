"""Statements that are built once for each database, and then only run.

Building a statement costs several times what running it costs, so the statements of every event and
effect are built here, at their first use, and kept.

``Prepared`` is one statement with values. ``Each`` is one statement for many rows, each with guards of
its own. The database is handed all rows at once, as one JSON document that the statement reads like a
table: PostgreSQL's driver takes several times as long to write the same as arrays, and SQLite would make
its temporary tables for every ``IN`` and ``RETURNING`` anew for each row.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import count
from typing import Any, Final
from uuid import UUID

import msgspec
from sqlalchemy import (
    JSON,
    BigInteger,
    Boolean,
    ColumnElement,
    Connection,
    CursorResult,
    Dialect,
    Executable,
    LargeBinary,
    Text,
    any_,
    bindparam,
    cast,
    column,
    func,
    literal_column,
    select,
    text,
)
from sqlalchemy.dialects import postgresql, sqlite
from sqlalchemy.sql.schema import Table
from sqlalchemy.types import TypeEngine, UserDefinedType

from landed._internal.keys import get_encryption_keys
from landed.db.connection import DATABASE_CLOCK, AppConnection, is_postgres
from landed.db.types import PAYLOAD, PAYLOAD_TEXT, Id

ID: Final = Id()
TEXT: Final = Text()
NUMBER: Final = BigInteger()
BYTES: Final = LargeBinary()
FLAG: Final = Boolean()


class _Ids(UserDefinedType[str]):
    """Ids as PostgreSQL's own text of an array, taken as an array when the statement is bound.

    A cast of a text would be made anew for each row that is looked at, where the table is walked through.
    """

    cache_ok = True
    render_bind_cast = True

    def get_col_spec(self, **_: Any) -> str:
        return "UUID[]"


_IDS: Final = _Ids()
Values = Mapping[str, Any]
"""One row, or the values of one statement, by name."""
Insert = postgresql.Insert | sqlite.Insert
_AT: Final = "at_us"
_ROWS: Final = "its_rows"
_BLOBS: Final = "its_blobs"


def sql_literals(*words: str) -> list[ColumnElement[str]]:
    """Constants for ``IN`` within the statement's text. No planner takes a partial index for parameters.

    SQLite needs them in the order in which the index has them, too.
    """
    return [literal_column(f"'{word}'") for word in words]


class StatementParts:
    """What a statement is built from, on one database."""

    def __init__(
        self, types: Mapping[str, TypeEngine[Any]], *, is_postgres: bool, is_each: bool
    ) -> None:
        self.is_postgres = is_postgres
        self.at: ColumnElement[int] = (
            DATABASE_CLOCK if is_postgres else bindparam(_AT, type_=NUMBER)
        )
        """Now, by the clock that orders leases and due times (see ``AppConnection.now``)."""
        self._columns: dict[str, ColumnElement[Any]] = {
            name: bindparam(f"its_{name}", type_=kind) for name, kind in types.items()
        }
        if is_each and is_postgres:
            rows = func.json_to_recordset(cast(bindparam(_ROWS, type_=TEXT), JSON))
            columns = (column(name, kind) for name, kind in types.items())
            table = rows.table_valued(*columns, name="each").render_derived(with_types=True)
            self._columns = {name: table.c[name] for name in types}
        elif is_each:
            self._columns = _columns_on_sqlite(types)

    def __getitem__(self, name: str) -> Any:
        """A value, or each row's value."""
        return self._columns[name]

    def among(self, element: ColumnElement[UUID], name: str) -> ColumnElement[bool]:
        """A column is one of the ids that are given as a list under this name."""
        if self.is_postgres:
            return element == any_(bindparam(f"its_{name}", type_=_IDS))
        # Not from JSON: SQLite takes that for 25 ids, and walks through a table that it believes to be small.
        return element.in_(bindparam(f"its_{name}", type_=ID, expanding=True))

    def insert(self, table: Table, **values: Any) -> Insert:
        """Insert the values that have the names of columns, and these; add what a conflict does."""
        own = {name: value for name, value in self._columns.items() if name in table.c}
        columns = {**own, **values}
        # SQLite takes the ON of a conflict for one of a join, unless a WHERE stands before it.
        source = select(*columns.values()).where(text("1 = 1"))
        insert: Insert = postgresql.insert(table) if self.is_postgres else sqlite.insert(table)
        return insert.from_select(list(columns), source)


def _columns_on_sqlite(types: Mapping[str, TypeEngine[Any]]) -> dict[str, ColumnElement[Any]]:
    """Read what ``_rows_for_sqlite`` writes."""
    rows = func.json_each(bindparam(_ROWS, type_=TEXT)).table_valued("value")
    # With an OFFSET SQLite cuts each row out of the document once, and not for each of its values.
    apart = literal_column("0", NUMBER)
    cut = select(rows.c.value).offset(apart).subquery()
    # Planned as for one row, each is looked up by its key. For more, SQLite would walk through a table
    # that was small when its statistics were taken.
    as_one = text("likelihood(value <> '', 0.04)")
    row = select(cut.c.value).where(as_one).offset(apart).subquery("each").c.value
    paths = (literal_column(f"'$[{place}]'", TEXT) for place in count())
    blobs = bindparam(_BLOBS, type_=BYTES)
    columns: dict[str, ColumnElement[Any]] = {}
    for name, kind in types.items():
        value = func.json_extract(row, next(paths), type_=kind)
        if kind is BYTES or kind is PAYLOAD:
            value = func.substr(blobs, value, func.json_extract(row, next(paths)), type_=kind)
        columns[name] = value
    return columns


def _rows_for_sqlite(
    rows: Sequence[Values], types: Mapping[str, TypeEngine[Any]]
) -> dict[str, Any]:
    """Rows as JSON arrays. JSON has no bytes: they lie beside it, and a row says where and how many."""
    blobs = bytearray(1)  # of an empty one, ``substr`` is NULL
    columns: list[Sequence[Any]] = []
    for name, kind in types.items():
        values = _stored([row[name] for row in rows], kind)
        if kind is BYTES or kind is PAYLOAD:
            starts = []
            for value in values:
                starts.append(len(blobs) + 1)
                blobs += value or b""
            columns += starts, [None if value is None else len(value) for value in values]
        else:
            columns.append(values)
    return {_ROWS: _FOR_SQLITE.encode(list(zip(*columns, strict=True))).decode(), _BLOBS: blobs}


Build = Callable[[StatementParts], Executable]


class Prepared:
    """One statement.

    Args:
        types: its values by name, apart from lists that ``among`` takes.
    """

    def __init__(self, build: Build, **types: TypeEngine[Any]) -> None:
        self._build = build
        self._types = types
        self._built: dict[tuple[bool, bool], Executable] = {}

    def execute(self, db: AppConnection | Connection, **values: Any) -> CursorResult[Any]:
        """Run it. A connection alone will do where it does not ask for the time."""
        conn, context = (db.conn, db.context) if isinstance(db, AppConnection) else (db, None)
        given = {
            f"its_{name}": _ids_for(conn.dialect, value) if isinstance(value, list) else value
            for name, value in values.items()
        }
        if context is not None and not is_postgres(conn.dialect):
            given[_AT] = context.now_us()
        return conn.execute(self._statement(conn), given)

    def _statement(self, conn: Connection, *, is_each: bool = False) -> Executable:
        form = is_postgres(conn.dialect), is_each
        if form not in self._built:
            shape = StatementParts(self._types, is_postgres=form[0], is_each=is_each)
            # Without the option, an INSERT does not say how many rows it wrote.
            self._built[form] = self._build(shape).execution_options(preserve_rowcount=True)
        return self._built[form]


def _ids_for(dialect: Dialect, ids: list[UUID]) -> str | list[UUID]:
    """Ids as ``among`` takes them: for psycopg as PostgreSQL writes an array."""
    if not is_postgres(dialect) or dialect.driver == "asyncpg":  # which takes no text for one
        return ids
    return f"{{{_ENCODER.encode(ids).decode()[1:-1]}}}"


def _rows_for_postgres(
    rows: Sequence[Values], types: Mapping[str, TypeEngine[Any]]
) -> dict[str, Any]:
    """Rows as a JSON document that ``json_to_recordset`` reads; bytes as PostgreSQL writes them."""
    written = [dict(row) for row in rows]
    for name, kind in types.items():
        if kind is BYTES or kind is PAYLOAD or kind is PAYLOAD_TEXT:
            for row, value in zip(written, _stored([row[name] for row in rows], kind), strict=True):
                row[name] = value if value is None or kind is PAYLOAD_TEXT else f"\\x{value.hex()}"
    return {_ROWS: _ENCODER.encode(written).decode()}


def _stored(values: list[Any], kind: TypeEngine[Any]) -> list[Any]:
    """What the type of a column does where SQLAlchemy binds each value by itself."""
    if kind is not PAYLOAD and kind is not PAYLOAD_TEXT:
        return values
    protect = (
        get_encryption_keys().protect if kind is PAYLOAD else get_encryption_keys().protect_text
    )
    return [None if value is None else protect(value) for value in values]


def _plain(value: object) -> object:
    """A user's own kind of text or number, as the database sees it."""
    match value:
        case str():
            return str.__str__(value)
        case int():
            return int(value)
        case _:
            raise TypeError(f"{type(value).__name__} cannot be given to the database")


_ENCODER: Final = msgspec.json.Encoder(enc_hook=_plain)
_FOR_SQLITE: Final = msgspec.json.Encoder(enc_hook=_plain, uuid_format="hex")  # as it keeps ids


class Each(Prepared):
    """One statement for many rows.

    Args:
        types: what every row brings along, by name.
    """

    def run(self, db: AppConnection, rows: Sequence[Values]) -> int:
        """Run it for all rows; returns how many were written."""
        return sum(result.rowcount for result in self._results(db, rows))

    def returned(self, db: AppConnection, rows: Sequence[Values]) -> list[Any]:
        """Run it for all rows; returns what it returned of those it wrote, in no order."""
        return [row for result in self._results(db, rows) for row in result.all()]

    def _results(self, db: AppConnection, rows: Sequence[Values]) -> Iterator[CursorResult[Any]]:
        if not rows:
            return
        if is_postgres(db.conn.dialect):
            given = _rows_for_postgres(rows, self._types)
        else:
            given = {} if len(rows) == 1 else _rows_for_sqlite(rows, self._types)
            # One row is quicker without JSON; and SQLite would cut a text in it short at a NUL.
            if not given or "\\u0000" in given[_ROWS]:
                yield from (self.execute(db, **row) for row in rows)
                return
            given[_AT] = db.context.now_us()
        yield db.conn.execute(self._statement(db.conn, is_each=True), given)
