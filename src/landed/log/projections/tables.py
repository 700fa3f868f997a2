"""``TableProjection``, which applies the log's change feed to your own tables.

The cursor is stored in your database and updated in the same transaction as your rows. Each change
is therefore applied exactly once, even after a crash, and your function need not be idempotent.
Requires SQLAlchemy 2 and a transactional database. PostgreSQL and SQLite are tested.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final, Protocol
from uuid import UUID

from sqlalchemy import (
    BigInteger,
    Column,
    Connection,
    Engine,
    MetaData,
    String,
    Table,
    insert,
    select,
    update,
)
from sqlalchemy.exc import (
    DBAPIError,
    IntegrityError,
    InterfaceError,
    OperationalError,
    ProgrammingError,
)

from landed._internal.errors import IncompatibleStorageError, LandedError, StorageError
from landed._internal.instrumentation import EventCallback, ignore_event
from landed.log.model import FeedEntry, FeedPage, FeedRead

PAGE: Final = 200
"""The default number of changes per transaction."""
WAIT_S: Final = 2.0
"""How long one feed request waits for a change."""
PAUSE_S: Final = 0.5
"""The delay before retrying after a failure of the log or the database."""

Apply = Callable[[Connection, FeedEntry], None]


class LogIdentity(Protocol):
    """A log's unique id, and a counter that increases each time the log is restored from a backup."""

    @property
    def log_id(self) -> UUID:
        """The log's unique id."""

    @property
    def restore_epoch(self) -> int:
        """A number that changes when the log is restored from a backup."""


class FeedSource(Protocol):
    """The subset of ``Log`` that a ``TableProjection`` uses."""

    async def feed(self, read: FeedRead, *, timeout_s: float | None = None) -> FeedPage:
        """Return one page of the changes to all aggregates after log position ``read.after``."""

    async def info(self, *, timeout_s: float | None = None) -> LogIdentity:
        """Return the log's unique id, and a counter that increases with each restore from a backup."""


def cursor_table(metadata: MetaData) -> Table:
    """Define the table that stores each projection's feed position, for use in your migrations.

    Alternatively, call ``prepare`` to create it.
    """
    return Table(
        "landed_cursors",
        metadata,
        Column("name", String(200), primary_key=True),
        Column("log_id", String(36), nullable=False),
        Column("restore_epoch", BigInteger, nullable=False),
        Column("position", BigInteger, nullable=False),
    )


class TableProjection:
    """A consumer that applies an event log's changes to your own database tables.

    Changes are read in pages, and each page is applied in one transaction on a worker thread. If
    several processes use the same ``name``, exactly one of them applies each page.

    Args:
        log: An open log.
        engine: The SQLAlchemy engine of the database that holds your tables.
        apply: Called with a connection and a change, for every change in log order. It must write
            through that connection, or a ``Session(bind=connection)``, and must not commit or have
            external side effects. An exception rolls back the page and propagates, so no change is
            skipped.
        name: The name under which this consumer's position in the log is saved.
        page: The maximum number of changes per transaction.
        on_event: A callback for monitoring. For example, it receives ``tables.moved`` after each
            commit.
    """

    def __init__(
        self,
        log: FeedSource,
        engine: Engine,
        apply: Apply,
        *,
        name: str,
        page: int = PAGE,
        on_event: EventCallback = ignore_event,
    ) -> None:
        self._log = log
        self._engine = engine
        self._apply = apply
        self._name = name
        self._page = page
        self._on_event = on_event
        self._cursors = cursor_table(MetaData())

    def prepare(self) -> None:
        """Create the table that stores each projection's position in the log, if it is missing.

        Concurrent calls are safe.
        """
        try:
            self._cursors.create(self._engine, checkfirst=True)
        except (IntegrityError, ProgrammingError, OperationalError):
            # Another process may have just created it. If not, this query raises the real error.
            with self._engine.connect() as connection:
                connection.execute(select(self._cursors.c.name).limit(1))

    async def run(self) -> None:
        """Apply the log's changes to your tables continuously, until cancelled.

        Failures of the log or the database are retried.

        Raises:
            IncompatibleStorageError: The tables were built from another log, or the log was
                restored from a backup.
            Exception: Any exception from your ``apply`` function. The current transaction is
                rolled back.
        """
        while True:
            try:
                await self.run_once(wait_s=WAIT_S)
            except IncompatibleStorageError:
                raise
            except LandedError as e:
                self._on_event("tables.failed", {"name": self._name, "error": str(e)})
                await asyncio.sleep(PAUSE_S)

    async def catch_up(self) -> None:
        """Apply all of the log's pending changes to your tables, and then return.

        Raises:
            IncompatibleStorageError, Exception: See ``run``.
            LandedError: The log or the database failed. Retry the call.
        """
        while not await self.run_once():
            pass

    async def run_once(self, *, wait_s: float = 0.0) -> bool:
        """Read the log's next page of changes, and apply it to your tables in one transaction.

        Return True if no more changes are pending.

        Raises:
            IncompatibleStorageError, Exception: See ``run``.
            LandedError: The log or the database failed. The next call resumes from the stored
                cursor, so it is safe even if the outcome of a commit is unknown.
        """
        info = await self._log.info()
        after = await asyncio.to_thread(self._begin, info)
        page = await self._log.feed(
            FeedRead(after, self._page, int(wait_s * 1000)), timeout_s=wait_s + 10.0
        )
        if page.next_after != after:
            moved = await asyncio.to_thread(self._apply_page, page, after)
            if moved:
                self._on_event("tables.moved", {"name": self._name, "position": page.next_after})
            return moved and page.is_at_end
        return page.is_at_end

    def reset_cursor(self, connection: Connection) -> None:
        """Delete the stored feed position, so that the projection restarts from the beginning of the log.

        Call this in the transaction that empties your tables.
        """
        connection.execute(self._cursors.delete().where(self._cursors.c.name == self._name))

    def _begin(self, info: LogIdentity) -> int:
        """Return the log position up to which changes have been applied, or 0 on the first run.

        Raise ``IncompatibleStorageError`` if the tables were built from another log, or before this
        log was restored from a backup.
        """
        cursors, log_id = self._cursors, str(info.log_id)
        row = select(cursors).where(cursors.c.name == self._name)
        try:
            with self._engine.begin() as connection:
                found = connection.execute(row).one_or_none()
                if found is None:
                    connection.execute(
                        insert(cursors).values(
                            name=self._name,
                            log_id=log_id,
                            restore_epoch=info.restore_epoch,
                            position=0,
                        )
                    )
                    return 0
        except DBAPIError as e:
            raise _failed(e) from e
        if (found.log_id, found.restore_epoch) != (log_id, info.restore_epoch):
            raise IncompatibleStorageError(
                f"The tables of {self._name!r} were built from log {found.log_id} (restore "
                f"epoch {found.restore_epoch}), but this is log {log_id} (restore epoch "
                f"{info.restore_epoch}). They may contain changes that this log lacks. Empty "
                "them and call reset_cursor() in one transaction."
            )
        return int(found.position)

    def _apply_page(self, page: FeedPage, after: int) -> bool:
        """Apply one page of log changes to the tables, and save the new position in the log.

        Both happen in one transaction. Return False if another process already applied the page.
        """
        cursors = self._cursors
        move = (
            update(cursors)
            .where(cursors.c.name == self._name, cursors.c.position == after)
            .values(position=page.next_after)
        )
        try:
            with self._engine.begin() as connection:
                if connection.execute(move).rowcount == 0:
                    return False  # another process applied this page
                for entry in page.entries:
                    self._apply(connection, entry)
        except DBAPIError as e:
            if not _is_transient(e):
                raise  # a bug in ``apply``, which a retry would hide
            raise _failed(e) from e
        return True


def _is_transient(error: DBAPIError) -> bool:
    """Return True if retrying may fix a database error, such as a lost connection or a deadlock."""
    if error.connection_invalidated:
        return True
    state: str | None = getattr(error.orig, "sqlstate", "none")
    if state == "none":  # SQLite's driver has no SQLSTATE
        return isinstance(error, OperationalError) and "locked" in str(error.orig)
    if state is None:  # a client-side psycopg error
        return isinstance(error, OperationalError | InterfaceError)
    return state[:2] in {"08", "40", "53", "55", "57"}


def _failed(error: DBAPIError) -> StorageError:
    line = str(error.orig).strip().partition("\n")[0]
    return StorageError(f"The projection's database failed: {line}", is_outcome_known=False)
