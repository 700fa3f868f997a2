"""A transaction of ours stays open while the program's code runs in it.

An early commit would keep a function's rows without its answer, or mark events as handled that were not.
"""

from __future__ import annotations

import re
from typing import Any, Final, NoReturn, Self

from sqlalchemy import Connection, RootTransaction, event
from sqlalchemy.exc import SQLAlchemyError

from landed.shared.errors import ConfigurationError, StorageError

_START: Final = r"(?>\s|--[^\n]*|/\*.*?\*/)*"
ENDS_TRANSACTION: Final = re.compile(
    rf"{_START}(?:commit|end|abort|rollback)\b(?!\s+(?:\w+\s+)?to\b)", re.DOTALL
)


class KeptOpen:
    """Within the block, refuse what ends a connection's transaction.

    It sees how each statement begins: not what a stored function does, nor the driver's own connection.

    Raises:
        ConfigurationError: at the attempt, and at the end of the block if that one was swallowed.
        StorageError: SQLite has rolled it back by itself, and the code went on.
    """

    def __init__(self, conn: Connection) -> None:
        self._conn = conn
        self._has_refused = False
        self._seen_open: RootTransaction | None = None

    def __enter__(self) -> Self:
        self._check_open()
        event.listen(self._conn, "before_cursor_execute", self._look)
        event.listen(self._conn, "commit", self._undo)
        # Ahead of their events, after which the transaction cannot go on.
        vars(self._conn).update(commit=self._refuse, rollback=self._refuse)
        return self

    def __exit__(self, kind: type[BaseException] | None, *_rest: object) -> None:
        event.remove(self._conn, "before_cursor_execute", self._look)
        event.remove(self._conn, "commit", self._undo)
        for name in ("commit", "rollback"):
            vars(self._conn).pop(name, None)
        if self._has_refused and (kind is None or issubclass(kind, SQLAlchemyError)):
            self._refuse()
        if kind is None:
            self._check_open()

    def _undo(self, conn: Connection) -> None:
        conn.connection.rollback()  # after a commit that raises, SQLAlchemy does not
        self._refuse()

    def _check_open(self) -> None:
        """Some errors end SQLite's transaction; from then on each statement would commit itself."""
        conn = self._conn
        begun = conn.get_transaction()
        if conn.dialect.name != "sqlite" or begun is None or conn.invalidated:
            return
        if getattr(conn.connection.driver_connection, "in_transaction", True):
            self._seen_open = begun
        elif begun is self._seen_open:
            raise StorageError("SQLite rolled the whole transaction back at an error before this")

    def _look(self, _conn: Connection, _cursor: Any, statement: str, *_rest: Any) -> None:
        self._check_open()
        statement = statement.lower()
        if ENDS_TRANSACTION.match(statement):
            self._refuse()

    def _refuse(self) -> NoReturn:
        self._has_refused = True
        raise ConfigurationError(
            "Landed ends this transaction when the function has returned: do not commit or roll back "
            "its connection. Write db.commit() or db.rollback() on the session, or raise to undo it all"
        )
