"""SQL statements that are built once per dialect and then cached.

Building a statement costs several times more than executing it, which matters for the statements
that run for every event and effect.

``Prepared`` executes a statement with one set of values. ``BulkStatement`` executes one for many rows, each
with its own conditions. It passes all rows as one JSON document, which the statement reads as a
table. The PostgreSQL driver needs several times longer to encode the same rows as arrays, and with
one statement per row SQLite would rebuild its temporary tables for every ``IN`` and ``RETURNING``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cache
from itertools import count
from typing import Any, Final, Literal, NamedTuple
from uuid import UUID

import msgspec
from sqlalchemy import (
    CTE,
    JSON,
    BigInteger,
    Boolean,
    ColumnElement,
    Connection,
    CursorResult,
    Dialect,
    Executable,
    LargeBinary,
    Select,
    Text,
    and_,
    any_,
    bindparam,
    case,
    cast,
    column,
    exists,
    func,
    literal_column,
    select,
    text,
    true,
    tuple_,
)
from sqlalchemy.dialects import postgresql, sqlite
from sqlalchemy.sql.schema import Table
from sqlalchemy.types import TypeEngine, UserDefinedType

from landed.base.encryption_keys import get_encryption_keys
from landed.db.connections.connection import BY_KEY, DATABASE_CLOCK, AppConnection
from landed.db.connections.failures import is_postgres
from landed.db.schema.encoding import escape_missing
from landed.db.schema.types import PAYLOAD, PAYLOAD_TEXT, Id

ID: Final = Id()
TEXT: Final = Text()
NUMBER: Final = BigInteger()
BYTES: Final = LargeBinary()
FLAG: Final = Boolean()


class _Ids(UserDefinedType[str]):
    """A list of UUIDs in PostgreSQL's array syntax, converted to an array when it is bound.

    An ordinary cast from text would be evaluated again for each row of a sequential scan.
    """

    cache_ok = True
    render_bind_cast = True

    def get_col_spec(self, **_: Any) -> str:
        return "UUID[]"


_IDS: Final = _Ids()
Values = Mapping[str, Any]
"""Parameter values by name, for one row or one statement."""
Insert = postgresql.Insert | sqlite.Insert
_PAGE: Final = 500
_AT: Final = "at_us"
_ROWS: Final = "its_rows"
_BLOBS: Final = "its_blobs"
_EXPENSIVE: Final = literal_column(
    "(SELECT count(*) FROM pg_catalog.generate_series(1, 1000000)) = 0", Boolean
)
"""A condition that is never evaluated. It keeps PostgreSQL from caching a prepared statement's plan.

A plan that was cached while a table was small scans the whole table, until the next ANALYZE. A plan for given
parameters drops this branch, so it always looks cheaper than the generic one, and it uses the table's current size.

A transaction with ``by_key=True`` cannot scan a table, so its statements omit the condition and keep their plans. They
must differ in their text, because PostgreSQL does not plan a statement again when a planner setting changes.
"""


def _plan_again(parameter: ColumnElement[Any]) -> ColumnElement[bool]:
    return case((parameter.is_not(None), true()), else_=_EXPENSIVE)


def _is_by_key(conn: Connection) -> bool:
    return BY_KEY in conn.get_execution_options()


def sql_literals(*values: str) -> list[ColumnElement[str]]:
    """Return string constants as SQL literals, for use with ``IN``. The values are not escaped.

    The query planners do not use a partial index for bound parameters. SQLite also requires the
    values in the same order as in the index.
    """
    return [literal_column(f"'{value}'") for value in values]


def as_bound(now: ColumnElement[int]) -> ColumnElement[int]:
    """Return the clock as a subquery. PostgreSQL does not use a volatile function to limit an index scan."""
    return select(now).scalar_subquery()


def exists_by_index(*conditions: ColumnElement[bool]) -> ColumnElement[bool]:
    """Return an ``EXISTS`` condition. Its ``OFFSET 0`` keeps PostgreSQL from planning a table scan."""
    return select(1).where(*conditions).offset(literal_column("0")).exists()


def select_page(
    query: Select[*tuple[Any, ...]], after: Sequence[Any] | None, limit: int, *, key_length: int = 1
) -> Select[*tuple[Any, ...]]:
    """Select the ``limit`` rows that follow the row ``after``, or the first ones if it is ``None``.

    The query's first ``key_length`` columns are its order. They must be unique, and the first needs an index.
    """
    key = list(query.selected_columns)[:key_length]
    if after is not None:
        query = query.where(key[0] >= after[0], tuple_(*key) > tuple(after[:key_length]))
    return query.order_by(*key).limit(limit)


def read_in_pages(conn: Connection, query: Select[Any], *, key_length: int = 1) -> Iterator[Any]:
    """Yield all rows of a query like that of ``select_page``, with one statement for each page."""
    after = None
    while rows := conn.execute(select_page(query, after, _PAGE, key_length=key_length)).all():
        yield from rows
        after = rows[-1]


def distinct_values(column: ColumnElement[str], *conditions: ColumnElement[bool]) -> Select[Any]:
    """Build a query for the distinct values of an index's first column, with one probe for each."""
    lowest = select(column).where(*conditions).order_by(column).limit(1)
    names = select(lowest.scalar_subquery().label("name")).cte("names", recursive=True)
    following = lowest.where(column > names.c.name).scalar_subquery()
    names = names.union_all(select(following).where(names.c.name.is_not(None)))
    return select(names).where(names.c.name.is_not(None))


def distinct_pairs(table: Table, first: str, second: str, *not_null: str) -> Select[Any, Any]:
    """Build a query for the distinct values of an index's first two columns, with one probe for each.

    ``not_null`` names the columns that a partial index requires.
    """
    row = table.alias("entry")
    outer = row.c[first]
    inner = row.c[second]

    def lowest(target: Any, *conditions: ColumnElement[bool]) -> Any:
        is_indexed = (row.c[name].is_not(None) for name in not_null)
        return (
            select(target)
            .where(*conditions, *is_indexed)
            .order_by(target)
            .limit(1)
            .scalar_subquery()
        )

    groups = select(lowest(outer).label(first)).cte("firsts", recursive=True)
    group = groups.c[first]
    groups = groups.union_all(select(lowest(outer, outer > group)).where(group.is_not(None)))
    group = groups.c[first]
    pairs = select(group, lowest(inner, outer == group).label(second)).cte("pairs", recursive=True)
    group, value = pairs.c
    next_pairs = select(group, lowest(inner, outer == group, inner > value))
    pairs = pairs.union_all(next_pairs.where(value.is_not(None)))
    return select(pairs).where(pairs.c[second].is_not(None))


class StatementParts:
    """The bound parameters and SQL helpers used to build a statement for PostgreSQL or SQLite."""

    def __init__(
        self,
        types: Mapping[str, TypeEngine[Any]],
        *,
        is_postgres: bool,
        is_each: bool,
        by_key: bool,
        suffix: str = "",
        insert_if: ColumnElement[bool] | None = None,
        written: CTE | None = None,
    ) -> None:
        self.is_postgres = is_postgres
        self._by_key = by_key
        self._suffix = suffix
        self._insert_if = insert_if
        self._written = written
        self.now: ColumnElement[int] = (
            DATABASE_CLOCK if is_postgres else bindparam(_AT, type_=NUMBER)
        )
        """The current time on the database clock (see ``AppConnection.now``)."""
        self._columns: dict[str, ColumnElement[Any]] = {
            name: bindparam(f"its_{name}{suffix}", type_=kind) for name, kind in types.items()
        }
        self._is_json = is_each and is_postgres
        if self._is_json:
            rows = func.json_to_recordset(cast(bindparam(_ROWS + suffix, type_=TEXT), JSON))
            columns = (column(name, kind) for name, kind in types.items())
            table = rows.table_valued(*columns, name="each").render_derived(with_types=True)
            self._columns = {name: table.c[name] for name in types}
        elif is_each:
            self._columns = _columns_on_sqlite(types)

    def __getitem__(self, name: str) -> Any:
        """Return the SQL expression for a named parameter."""
        return self._columns[name]

    def has_id(self, element: ColumnElement[UUID], name: str) -> ColumnElement[bool]:
        """Return the SQL condition ``element = <parameter name>`` for a UUID column.

        The condition is written so that PostgreSQL uses the column's index.
        """
        is_equal: ColumnElement[bool] = element == self[name]
        if not self._is_json:
            return is_equal
        # If the table was small when the plan was cached, it is the outer side of the join.
        document = bindparam(_ROWS + self._suffix, type_=TEXT)
        rows = func.json_to_recordset(cast(document, JSON))
        ids = rows.table_valued(column(name, ID)).render_derived(name="ids", with_types=True)
        condition = and_(is_equal, element == any_(func.array(select(ids).scalar_subquery())))
        return condition if self._by_key else and_(condition, _plan_again(document))

    def shared(self, name: str) -> ColumnElement[str]:
        """Return a text parameter that all rows have in common. See ``run_for_written``."""
        return bindparam(f"our_{name}", type_=TEXT)

    def if_written(self, element: ColumnElement[UUID]) -> list[ColumnElement[bool]]:
        """Return the condition that the first step of ``run_for_written`` has returned an id, or none elsewhere."""
        if self._written is None:
            return []
        return [element == any_(func.array(select(self._written.c[0]).scalar_subquery()))]

    def with_fresh_plan(self, name: str) -> ColumnElement[bool]:
        """Return a true condition that keeps PostgreSQL from caching the plan. ``name`` is a non-null parameter."""
        return _plan_again(self[name]) if self.is_postgres else true()

    def among(self, element: ColumnElement[UUID], name: str) -> ColumnElement[bool]:
        """Return a condition that ``element`` is in the list of ids passed as parameter ``name``."""
        if self.is_postgres:
            ids = bindparam(f"its_{name}{self._suffix}", type_=_IDS)
            if not self._by_key:
                return and_(element == any_(ids), _plan_again(ids))
            # The subquery hides the list's length. A plan for a short list would always look cheaper
            # than the cached one.
            return element == any_(cast(select(ids).scalar_subquery(), _IDS))
        # Not json_each: SQLite estimates 25 rows for it, and then scans a table that it considers
        # small.
        return element.in_(bindparam(f"its_{name}", type_=ID, expanding=True))

    def insert(self, table: Table, *conditions: ColumnElement[bool], **values: Any) -> Insert:
        """Return an INSERT that fills each column from the parameter of the same name.

        A row is inserted only if it meets ``conditions``. ``values`` adds or overrides columns.
        """
        table_columns = {name: value for name, value in self._columns.items() if name in table.c}
        columns = {**table_columns, **values}
        # Without a WHERE, SQLite parses the ON of ON CONFLICT as part of a join.
        source = select(*columns.values()).where(text("1 = 1"), *conditions)
        if self._insert_if is not None:
            source = source.where(self._insert_if)
        insert: Insert = postgresql.insert(table) if self.is_postgres else sqlite.insert(table)
        return insert.from_select(list(columns), source)


def _columns_on_sqlite(types: Mapping[str, TypeEngine[Any]]) -> dict[str, ColumnElement[Any]]:
    """Return one SQLite expression per column, to read rows passed as a single JSON parameter."""
    rows = func.json_each(bindparam(_ROWS, type_=TEXT)).table_valued("value")
    # OFFSET makes SQLite extract each row from the document once, instead of once per column.
    no_offset = literal_column("0", NUMBER)
    extracted = select(rows.c.value).offset(no_offset).subquery()
    # With an estimate of one row, SQLite looks up each row by its key. With more, it would scan a
    # table that was small when its statistics were collected.
    one_row_estimate = text("likelihood(value <> '', 0.04)")
    row = (
        select(extracted.c.value).where(one_row_estimate).offset(no_offset).subquery("each").c.value
    )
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
    """Encode rows as JSON arrays.

    Bytes go into a separate blob, referenced by offset and length.
    """
    blobs = bytearray(1)  # ``substr`` of an empty blob is NULL
    columns: list[Sequence[Any]] = []
    for name, kind in types.items():
        values = _encrypt_if_payload([row[name] for row in rows], kind)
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
    """An SQL statement that is built on first use and cached for each database dialect.

    Args:
        build: A function that takes a ``StatementParts`` and returns the statement.
        types: The SQLAlchemy type of each bound parameter, by name. Lists of ids that are used
            with ``StatementParts.among`` need no type.
    """

    def __init__(self, build: Build, **types: TypeEngine[Any]) -> None:
        self._build = build
        self._types = types
        self._built: dict[tuple[bool, bool, bool], Executable] = {}

    def execute(self, db: AppConnection | Connection, **values: Any) -> CursorResult[Any]:
        """Execute the statement with ``values`` as its parameters.

        ``db`` must be an ``AppConnection`` if the statement uses the current time
        (``StatementParts.now``).
        """
        conn = db.conn if isinstance(db, AppConnection) else db
        parameters = _bind_parameters(conn.dialect, values)
        if isinstance(db, AppConnection) and not is_postgres(conn.dialect):
            parameters[_AT] = db.context.now_us()
        return conn.execute(self._get_statement(conn), parameters)

    def _get_statement(self, conn: Connection, *, is_each: bool = False) -> Executable:
        on_postgres = is_postgres(conn.dialect)
        by_key = _is_by_key(conn)
        form = (on_postgres, is_each, by_key)
        if form not in self._built:
            parts = StatementParts(
                self._types, is_postgres=on_postgres, is_each=is_each, by_key=by_key
            )
            # Without this option, an INSERT does not report its row count.
            self._built[form] = self._build(parts).execution_options(preserve_rowcount=True)
        return self._built[form]


def _bind_parameters(dialect: Dialect, values: Values, suffix: str = "") -> dict[str, Any]:
    return {
        f"its_{name}{suffix}": _ids_for(dialect, value) if isinstance(value, list) else value
        for name, value in values.items()
    }


def _ids_for(dialect: Dialect, ids: list[UUID]) -> str | list[UUID]:
    """Encode a list of UUIDs as one bound parameter, in the form that the database driver needs."""
    if not is_postgres(dialect) or dialect.driver == "asyncpg":  # asyncpg requires a list
        return ids
    return f"{{{_ENCODER.encode(ids).decode()[1:-1]}}}"


def encode_rows(rows: Sequence[Values], types: Mapping[str, TypeEngine[Any]]) -> str:
    """Encode rows for ``json_to_recordset``, with bytes in PostgreSQL's hex format."""
    encoded_rows = [dict(row) for row in rows]
    for name, kind in types.items():
        if kind is PAYLOAD or kind is PAYLOAD_TEXT or isinstance(kind, LargeBinary):
            for row, value in zip(
                encoded_rows, _encrypt_if_payload([row[name] for row in rows], kind), strict=True
            ):
                row[name] = value if value is None or kind is PAYLOAD_TEXT else f"\\x{value.hex()}"
    return _ENCODER.encode(encoded_rows).decode()


def _encrypt_if_payload(values: list[Any], kind: TypeEngine[Any]) -> list[Any]:
    """Encrypt ``values`` if ``kind`` is an encrypted column type, or else return them unchanged.

    Bulk writes send their rows as JSON, which bypasses the column type's own encryption.
    """
    if kind is not PAYLOAD and kind is not PAYLOAD_TEXT:
        return values
    keys = get_encryption_keys()
    if kind is PAYLOAD:
        return [None if value is None else keys.protect(value) for value in values]
    return [None if value is None else escape_missing(keys.protect_text(value)) for value in values]


def _to_base_type(value: object) -> object:
    """Convert a subclass of ``str`` or ``int`` to its base type."""
    match value:
        case str():
            return str.__str__(value)
        case int():
            return int(value)
        case _:
            raise TypeError(
                f"A value of type {type(value).__name__} cannot be used as an SQL parameter."
            )


_ENCODER: Final = msgspec.json.Encoder(enc_hook=_to_base_type)
# SQLite stores UUIDs as hexadecimal digits, without dashes.
_FOR_SQLITE: Final = msgspec.json.Encoder(enc_hook=_to_base_type, uuid_format="hex")


class BulkStatement(Prepared):
    """A cached statement that is executed for many rows at once.

    Args:
        build: Builds the statement.
        types: The type of each value in a row.
    """

    def run(self, db: AppConnection, rows: Sequence[Values]) -> int:
        """Execute this bulk statement with ``rows`` as parameters.

        Return the affected row count.
        """
        return sum(result.rowcount for result in self._execute_all(db, rows))

    def run_returning(self, db: AppConnection, rows: Sequence[Values]) -> list[Any]:
        """Execute the statement for all rows, and return its RETURNING rows in no particular order."""
        return [row for result in self._execute_all(db, rows) for row in result.all()]

    def _execute_all(
        self, db: AppConnection, rows: Sequence[Values]
    ) -> Iterator[CursorResult[Any]]:
        if not rows:
            return
        parameters: dict[str, Any]
        if is_postgres(db.conn.dialect):
            parameters = {_ROWS: encode_rows(rows, self._types)}
        else:
            parameters = {} if len(rows) == 1 else _rows_for_sqlite(rows, self._types)
            # A single row is faster without JSON. SQLite would also truncate a JSON string at a
            # NUL.
            if not parameters or "\\u0000" in parameters[_ROWS]:
                yield from (self.execute(db, **row) for row in rows)
                return
            parameters[_AT] = db.context.now_us()
        yield db.conn.execute(self._get_statement(db.conn, is_each=True), parameters)


class WriteStep(NamedTuple):
    """An SQL write statement and its parameters, one set per row, to pass to ``run_steps``.

    The statement is skipped if ``rows`` is empty. Only bulk statements (class ``BulkStatement``) accept more
    than one row.
    """

    statement: Prepared
    rows: Sequence[Values]


def run_steps(db: AppConnection, *steps: WriteStep) -> None:
    """Execute several independent SQL writes. On PostgreSQL, combine them into one statement."""
    steps = tuple(step for step in steps if step.rows)
    if len(steps) > 1 and is_postgres(db.conn.dialect):
        _execute_combined(db, steps, "independent")
        return
    for statement, rows in steps:
        if isinstance(statement, BulkStatement):
            statement.run(db, rows)
        else:
            statement.execute(db, **rows[0])


def insert_and_run(db: AppConnection, first: WriteStep, *inserts: WriteStep) -> bool:
    """Execute the INSERT ``first``, and then ``inserts`` only if ``first`` inserted a row.

    Return whether a row was inserted. ``first`` must have a RETURNING clause.
    """
    if is_postgres(db.conn.dialect):
        return _execute_combined(db, (first, *inserts), "if_any").first() is not None
    is_inserted = first.statement.execute(db, **first.rows[0]).first() is not None
    if is_inserted:
        run_steps(db, *inserts)
    return is_inserted


def run_for_written(
    db: AppConnection, first: WriteStep, *others: WriteStep, **shared: str
) -> set[UUID]:
    """Execute writes as one statement on PostgreSQL, and return the ids that ``first`` returns.

    The others see the tables as they were before ``first``. They select its rows with ``if_written``.
    """
    steps = first, *(step for step in others if step.rows)
    return set(_execute_combined(db, steps, "if_written", **shared).scalars())


type _Link = Literal["independent", "if_any", "if_written"]
"""How the later writes of one statement depend on the first."""


def _execute_combined(
    db: AppConnection, steps: Sequence[WriteStep], link: _Link, **shared: str
) -> CursorResult[Any]:
    parameters: dict[str, Any] = {f"our_{name}": value for name, value in shared.items()}
    for index, (statement, rows) in enumerate(steps):
        if isinstance(statement, BulkStatement):
            parameters[f"{_ROWS}_{index}"] = encode_rows(rows, statement._types)
        else:
            parameters |= _bind_parameters(db.conn.dialect, rows[0], f"_{index}")
    statements = tuple(step.statement for step in steps)
    combined = _combine(statements, link, by_key=_is_by_key(db.conn))
    return db.conn.execute(combined, parameters)


@cache
def _combine(statements: tuple[Prepared, ...], link: _Link, *, by_key: bool) -> Executable:
    ctes: list[Any] = []
    for index, statement in enumerate(statements):
        parts = StatementParts(
            statement._types,
            is_postgres=True,
            is_each=isinstance(statement, BulkStatement),
            by_key=by_key,
            suffix=f"_{index}",
            insert_if=exists().select_from(ctes[0]) if link == "if_any" and ctes else None,
            written=ctes[0] if link == "if_written" and ctes else None,
        )
        write: Any = statement._build(parts)
        ctes.append(write.cte(f"step_{index}"))
    query = select(literal_column("1", NUMBER)) if link == "independent" else select(ctes[0])
    return query.add_cte(*ctes)
