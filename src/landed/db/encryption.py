"""Payloads that are stored already: counted by the key that they need, and written anew under the newest."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Any, Final

from sqlalchemy import (
    Column,
    ColumnElement,
    Connection,
    Engine,
    LargeBinary,
    MetaData,
    Table,
    Text,
    and_,
    bindparam,
    case,
    func,
    literal,
    or_,
    select,
    tuple_,
    type_coerce,
    update,
)

from landed._internal.keys import (
    MARK,
    NAME_BYTES,
    TEXT_MARK,
    get_encryption_keys,
    key_named,
    text_beginning,
)
from landed.db.connection import transact
from landed.db.types import Payload, PayloadText

PLAIN: Final = "no key"
"""What is counted of payloads that anybody can read."""
BATCH: Final = 200
"""Rows in one transaction: few enough for others not to wait."""


def count_by_key(conn: Connection, metadata: MetaData) -> Counter[str]:
    """How many payloads, and texts that quote one, need which key. Looks at every row."""
    found: Counter[str] = Counter()
    for table, columns in _columns(metadata):
        for column in columns:
            part, _ = _beginning(column)
            mark = TEXT_MARK if isinstance(column.type, PayloadText) else MARK
            is_protected = func.substr(part, 1, len(mark), type_=part.type) == literal(
                mark, part.type
            )
            name = case((is_protected, part)).label("name")
            query = select(name, func.count()).select_from(table).where(_is_there(column))
            for beginning, count in conn.execute(query.group_by(name)):
                found[PLAIN if beginning is None else key_named(beginning)] += count
    return found


def reencrypt_stored(engine: Engine, metadata: MetaData, tell: Callable[[int], None]) -> None:
    """Write everything anew that is not under the newest key; what cannot be read is left as it is.

    May be stopped at any time, and run again: what is done is passed over.

    Args:
        engine: of the records.
        metadata: the tables.
        tell: is given how many rows were written, after each transaction.

    Raises:
        StorageError: the database failed; run it again.
    """
    for table, columns in _columns(metadata):
        last: Sequence[Any] | None = ()
        while last is not None:
            work = partial(_rewrite, table=table, columns=columns, last=last)
            written, last = transact(engine, work)
            tell(written)


def _rewrite(
    conn: Connection, table: Table, columns: Sequence[Column[Any]], last: Sequence[Any]
) -> tuple[int, Sequence[Any] | None]:
    """One batch behind a row; returns how many there were, and the last one, or None at the end."""
    ids = list(table.primary_key.columns)
    # Locked, so that nothing comes back that is erased meanwhile.
    query = select(*ids, *columns).order_by(*ids).limit(BATCH).with_for_update()
    if last:
        after = [literal(value, id.type) for value, id in zip(last, ids, strict=True)]
        query = query.where(tuple_(*ids) > tuple_(*after))
    rows = conn.execute(query.where(or_(*map(_is_old, columns)))).all()
    if not rows:
        return 0, None
    given = [
        *(bindparam(f"its_{id.name}", type_=id.type) for id in ids),
        *(bindparam(f"new_{column.name}", type_=column.type) for column in columns),
    ]
    its, new = given[: len(ids)], given[len(ids) :]
    change = update(table).where(*(id == value for id, value in zip(ids, its, strict=True)))
    change = change.values(dict(zip((column.name for column in columns), new, strict=True)))
    names = [value.key for value in given]
    conn.execute(change, [dict(zip(names, row, strict=True)) for row in rows])
    return len(rows), rows[-1][: len(ids)]


def _columns(metadata: MetaData) -> Iterator[tuple[Table, Sequence[Column[Any]]]]:
    for table in metadata.sorted_tables:
        found = [column for column in table.c if isinstance(column.type, Payload | PayloadText)]
        if found:
            yield table, found


def _beginning(column: Column[Any]) -> tuple[ColumnElement[Any], Any]:
    """The part of a stored value that says which key it needs, and what stands there for the newest."""
    newest = get_encryption_keys().newest or b""
    if isinstance(column.type, PayloadText):
        part = func.substr(type_coerce(column, Text), 1, len(text_beginning(newest)), type_=Text)
        return part, literal(text_beginning(newest), Text)
    part = func.substr(
        type_coerce(column, LargeBinary), 1, len(MARK) + NAME_BYTES, type_=LargeBinary
    )
    return part, literal(MARK + newest, LargeBinary)


def _is_there(column: Column[Any]) -> ColumnElement[bool]:
    """An empty text is stored as it is."""
    if isinstance(column.type, PayloadText):
        return type_coerce(column, Text) != ""
    return column.is_not(None)


def _is_old(column: Column[Any]) -> ColumnElement[bool]:
    part, newest = _beginning(column)
    return and_(_is_there(column), part != newest)
