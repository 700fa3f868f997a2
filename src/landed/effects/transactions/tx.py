"""What a handler writes besides its own rows: effects and publications, in the same transaction.

Nothing here commits, rolls back, opens a savepoint or keeps state that outlives a rollback.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, TypeVar

from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm import Session

from landed.effects.database.session import LedgerConnection, as_retry
from landed.effects.declaring.events import ReceivedEvent
from landed.effects.records import effects

R = TypeVar("R")


class Tx:
    """A transaction in progress. ``conn`` is SQLAlchemy's connection, for your own statements."""

    def __init__(
        self,
        db: LedgerConnection,
        *,
        cause: effects.Cause,
        event: ReceivedEvent[Any] | None = None,
        session: Session | None = None,
    ) -> None:
        self.conn = db.conn
        self._session = session
        self.db = db
        self.cause = cause
        self.event = event

    def run(self, work: Callable[[], R]) -> R:
        """Run statements of Landed's. A deadlock or serialization failure raises ``RetryTransactionError``."""
        try:
            if self._session is not None and self._session.in_nested_transaction():
                self._session.connection()  # only now it sets the savepoint that is to undo this
            return work()
        except DBAPIError as e:
            raise (as_retry(e) or e) from e.__cause__
