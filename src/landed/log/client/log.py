"""The ``Log`` interface shared by all clients."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import AsyncIterator
from types import TracebackType
from typing import TYPE_CHECKING, NamedTuple, Self, TypeVar, cast
from uuid import UUID

from landed.log.client.pages import aggregates_of, batches_of
from landed.log.client.validation import check_shape, from_the_start
from landed.log.protocol.messages import ListAggregates, ListedAggregates
from landed.log.rules import (
    Appended,
    Batch,
    Delete,
    Deleted,
    Details,
    FeedPage,
    FeedRead,
    GetDetails,
    Page,
    Read,
    Request,
    Trim,
    Trimmed,
    Write,
)
from landed.shared.ids import AggregateKey

if TYPE_CHECKING:
    from landed.log.client.follower import FeedFollower

T = TypeVar("T")
LogRequest = Request | ListAggregates


class LogInfo(NamedTuple):
    """A log's identity and current feed position."""

    log_id: UUID
    restore_epoch: int
    position: int
    """Position of the newest feed entry, or 0 if the log is empty."""


class Log(ABC):
    """An event log client. Failures raise a subclass of ``LandedError``.

    ``timeout_s`` limits the whole call, including queueing and connecting. ``None`` uses the
    default. A cancelled ``write``, ``trim`` or ``delete`` has an unknown outcome.
    """

    _follower: FeedFollower | None = None

    async def write(self, write: Write, *, timeout_s: float | None = None) -> Appended:
        """Append events atomically, and return once they are durable and readable.

        Raises:
            VersionConflictError: Catch up, run the command again and use a new client sequence.
            SequenceTakenError: Read the event with that sequence to see which request wrote it.
            SequenceInFlightError, OutcomeUnknownError: Catch up and retry with the same sequence.
            NotSentError, BusyError: Retry the request unchanged.
            AggregateMissingError, AggregateClosedError, InvalidWriteError, NotAllowedError: Do not
                retry.
        """
        check_shape(write)
        return await self.ask(write, Appended, timeout_s)

    async def read(self, read: Read, *, timeout_s: float | None = None) -> Page:
        """Return one page of an aggregate's batches.

        Raises:
            TrimmedError: The version was trimmed. Read again from ``first_version``.
            AggregateMissingError: The aggregate was never written or was deleted.
            ReadFailedError, NotSentError: Retry the read.
        """
        return await self.ask(from_the_start(read), Page, timeout_s)

    def read_all(self, read: Read) -> AsyncIterator[Batch]:
        """Iterate over all matching batches in version order, fetching pages as needed."""
        return batches_of(read, self.read)

    def watch(self, key: AggregateKey, *, after: int = 0) -> AsyncIterator[Batch]:
        """Yield each batch after version ``after`` once and in order, then wait for new batches.

        The iterator reconnects automatically, and waits if the aggregate does not exist yet. All
        watchers of a log share one feed reader.

        Raises:
            TrimmedError, AggregateMissingError: Unread versions were trimmed, or the aggregate was
                deleted. Rebuild your state.
            NotSentError, ReadFailedError, BusyError, NotLeaderError, NodeFailedError: The log was
                unreadable for 15 seconds. Watch again from the last version you received.
        """
        # Imported lazily, because asyncio is slow to import.
        from landed.log.client.follower import FeedFollower  # noqa: PLC0415
        from landed.log.client.watching import Watch  # noqa: PLC0415

        if self._follower is None:
            self._follower = FeedFollower(self._position, self.feed)
        return Watch(self.read_all, key, after).batches(self._follower)

    async def _position(self) -> int:
        return (await self.info()).position

    def aggregates(
        self, *, org: UUID | None = None, type: UUID | None = None
    ) -> AsyncIterator[tuple[AggregateKey, int]]:
        """Yield ``(key, version)`` for each existing aggregate, optionally filtered, in any order.

        The result is not a snapshot, so concurrent changes may or may not appear. Listing takes as
        long as reading the feed, and holds all keys in memory.
        """
        return aggregates_of(ListAggregates(0, org, type), self._listed)

    async def _listed(self, wanted: ListAggregates) -> ListedAggregates:
        return await self.ask(wanted, ListedAggregates, None)

    async def details(self, key: AggregateKey, *, timeout_s: float | None = None) -> Details:
        """Return an aggregate's metadata.

        Raises ``AggregateMissingError`` if it was never written.
        """
        return await self.ask(GetDetails(key), Details, timeout_s)

    async def trim(self, trim: Trim, *, timeout_s: float | None = None) -> None:
        """Make an aggregate's versions below ``keep_from`` unreadable. Safe to retry."""
        await self.ask(trim, Trimmed, timeout_s)

    async def delete(self, delete: Delete, *, timeout_s: float | None = None) -> None:
        """Delete aggregates atomically. Retries are not deduplicated (rule D13)."""
        check_shape(delete)
        await self.ask(delete, Deleted, timeout_s)

    async def feed(self, read: FeedRead, *, timeout_s: float | None = None) -> FeedPage:
        """Return one page of changes to all aggregates after a position, in a stable order.

        Raises:
            NoFeedError: The server does not support the feed extension.
        """
        return await self.ask(read, FeedPage, timeout_s)

    @abstractmethod
    async def ask(self, request: LogRequest, expected: type[T], timeout_s: float | None, /) -> T:
        """Execute a request. Return the response of type ``expected``, or raise an error."""

    @abstractmethod
    async def info(self, *, timeout_s: float | None = None) -> LogInfo:
        """Return the log's identity and current feed position."""

    @abstractmethod
    async def close(self) -> None:
        """Finish requests in progress and release all resources. Idempotent."""

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        await self.close()


def for_decisions(log: Log) -> Log:
    """Return a view of the log for running commands, sharing the same connections.

    Reads go only to the leader, so commands never see stale state. Busy errors are not retried,
    because the command loop counts its own attempts. An in-process log is returned unchanged.
    """
    narrow = getattr(log, "for_decisions", None)
    return log if narrow is None else cast("Log", narrow())
