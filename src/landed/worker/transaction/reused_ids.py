"""The check for a key that is used only because SQLite has given a new row the id of a deleted one.

Such a call would add nothing, and its caller would get the result of the deleted row's work.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Any, Final
from weakref import WeakKeyDictionary

from sqlalchemy import Table
from sqlalchemy.orm import InstanceState, Session, SessionTransaction

from landed._internal.task_errors import MisuseError
from landed.db.connection import is_postgres
from landed.worker.transaction.sessions import Tx

_PARAMETER: Final = re.compile(r"\{(\w+)")
_CREATED_KEYS: Final[WeakKeyDictionary[SessionTransaction, set[tuple[str, str]]]] = (
    WeakKeyDictionary()
)
"""The functions and keys that each open transaction on SQLite has used first."""


def check_reused_id(
    tx: Tx, function: str, template: str, key: str, arguments: bytes, *, is_new: bool
) -> None:
    """Raise ``MisuseError`` if a used key has the id of a row that this transaction has inserted.

    The row's model must have the name of the key's parameter, as ``Order`` for ``order`` or ``order_id``.
    """
    session = tx.session
    if session is None or is_postgres(tx.conn.dialect):
        return
    if (transaction := session.get_transaction()) is None:
        return
    created_keys = _CREATED_KEYS.setdefault(transaction, set())
    if is_new:
        created_keys.add((function, key))
    if (function, key) in created_keys:
        return
    values = json.loads(arguments)
    for parameter in _PARAMETER.findall(template):
        for row in _list_inserted(session):
            if (table := _find_table(row, parameter, values.get(parameter))) is not None:
                raise MisuseError(
                    f"{function}: the key {key!r} is already used, but its {row.class_.__name__} is new. "
                    "SQLite has given it the id of a deleted row. Declare "
                    f'__table_args__ = {{"sqlite_autoincrement": True}}, recreate the table {table.name}, and '
                    "raise its row in sqlite_sequence above every id that it has had. If you assign "
                    "the ids yourself, declare the column with autoincrement=False instead."
                )


def _list_inserted(session: Session) -> Iterator[InstanceState[Any]]:
    transaction = session.get_nested_transaction() or session.get_transaction()
    while transaction is not None:
        yield from list(transaction._new)  # SQLAlchemy has no public list of flushed inserts
        transaction = transaction.parent


def _find_table(row: InstanceState[Any], parameter: str, value: object) -> Table | None:
    """Return a row's table if the parameter is named after its model, and has the id that SQLite assigned."""
    table = row.mapper.base_mapper.local_table
    if not isinstance(table, Table) or table.autoincrement_column is None:
        return None
    if row.identity is None or [*map(str, row.identity)] != [str(value)]:
        return None
    name = re.sub("_(id|pk)$", "", parameter).replace("_", "").lower()
    names = {mapper.class_.__name__.lower() for mapper in row.mapper.iterate_to_root()}
    names |= {model.removesuffix("model") for model in names}
    names.add(table.name.replace("_", "").lower().removesuffix("s"))
    return table if name in names else None
