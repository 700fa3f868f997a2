"""A transaction that effects, jobs and outbox messages are enqueued in. It is never committed here."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, TypeVar

from msgspec import Struct
from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm import Session

from landed.effects.database.session import AppConnection, as_retry
from landed.effects.declaring.events import ReceivedEvent

R = TypeVar("R")


class Cause(Struct, frozen=True, kw_only=True):
    """The origin of enqueued work, such as an event, a job, a local change or an operator."""

    kind: str
    id: str
    handler: str | None = None
    origin: str = "live"


class Tx:
    """A transaction in progress, with the cause of the work that is enqueued in it."""

    def __init__(
        self,
        db: AppConnection,
        *,
        cause: Cause,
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
