"""Reads of pages, aggregate details and the feed, always from the database."""

from __future__ import annotations

import asyncio
import math
import time
from collections import deque
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import lru_cache, partial
from typing import Any, Final, NamedTuple
from uuid import UUID

import psycopg

from landed._internal.errors import StorageDamagedError, StorageError
from landed._internal.instrumentation import EventCallback
from landed.log.ids import AggregateKey
from landed.log.limits import PAGE_EVENTS_MAX, Limits
from landed.log.model import (
    NEVER,
    AggregateMissing,
    BelowFirstVersion,
    Details,
    FeedEntry,
    FeedKind,
    FeedPage,
    FeedRead,
    GetDetails,
    Head,
    Lifecycle,
    LogResponse,
    Page,
    Read,
    Unknown,
)
from landed.log.model.requests import build_details, select
from landed.log.postgres.failures import (
    FailureKind,
    TransactionPhase,
    classify_error,
    storage_error,
)
from landed.log.postgres.settings import SET_LOCALLY
from landed.log.storage.interface import ResponseCallback
from landed.log.storage.postgres.schema import (
    ENTRY_COLUMNS,
    HALF,
    HEAD_COLUMNS,
    HEAD_WIDTH,
    ORDINAL_BITS,
    decode_entry,
    decode_head,
)
from landed.log.storage.postgres.sessions import (
    LOST_STATEMENT,
    SERVER,
    BoundStatement,
    Sessions,
    Statement,
    StatementPipeline,
)

# --- Queries for pages of an aggregate and of the feed. Each page is read in one statement.

VERSIONS_MAX: Final = 16_384
"""Maximum versions examined per page, so that a selective filter cannot make a request slow.

The page then ends with a cursor, even if it is empty.
"""

_HEADS: Final = ", ".join(f"h.{name}" for name in HEAD_COLUMNS)
_ENTRIES: Final = ", ".join(f"e.{name}" for name in ENTRY_COLUMNS)
_HEAD_OF: Final = Statement(
    f"SELECT {_HEADS} FROM landed.landed_log_heads AS h WHERE h.key = $1::bytea"
)
_PAGE: Final = (
    f"SELECT {_HEADS}, e.found, {_ENTRIES} FROM landed.landed_log_heads AS h LEFT JOIN LATERAL ("
    "SELECT *, sum(size) OVER w AS total, sum(event_count) OVER w AS events, "
    "row_number() OVER w AS nth, count(*) OVER () AS found FROM ("
    "SELECT * FROM landed.landed_log_entries WHERE kind = 1 AND number = h.number "
    "AND generation = h.generation AND h.lifecycle = 1 "
    "AND version >= greatest(h.first_version, $2::bigint) AND version <= least(h.version, $3::bigint)"
    f"{{conditions}} ORDER BY version LIMIT {PAGE_EVENTS_MAX}) AS chosen "
    "WINDOW w AS (ORDER BY version)) AS e "
    f"ON e.total <= $4::bigint AND e.events <= {PAGE_EVENTS_MAX} OR e.nth = 1 "
    "WHERE h.key = $1::bytea ORDER BY e.version"
)
"""Every row includes the head, because two statements would see different snapshots."""
BELOW: Final = (
    f"((pg_snapshot_xmin(pg_current_snapshot())::text::bigint + shift) << {ORDINAL_BITS})"
)
"""SQL expression for the position below which no new entry can appear.

Every transaction with a lower id has ended, and its commits are visible in the same snapshot.
"""
_FEED: Final = Statement(
    f"SELECT e.found, {_HEADS}, {_ENTRIES} FROM ("
    "SELECT *, sum(size) OVER w AS total, sum(greatest(event_count, 1)) OVER w AS events, "
    "row_number() OVER w AS nth, count(*) OVER () AS found FROM ("
    "SELECT * FROM landed.landed_log_entries WHERE position > $1::bigint "
    f"AND position < (SELECT {BELOW} FROM landed.landed_log WHERE only_row) "
    "ORDER BY position LIMIT $2::bigint + 1) AS chosen WINDOW w AS (ORDER BY position)) AS e "
    "JOIN landed.landed_log_heads AS h ON h.number = e.number "
    "WHERE e.total <= $3::bigint AND e.events <= $2::bigint OR e.nth = 1 ORDER BY e.position"
)
_HIGHEST: Final = Statement("SELECT coalesce(max(position), 0) FROM landed.landed_log_entries")
"""Includes entries that the feed does not show yet, so that a reader can tell that it is behind."""
NEWEST: Final = (
    "SELECT position, server_ms FROM landed.landed_log_entries "
    f"WHERE position < (SELECT {BELOW} FROM landed.landed_log WHERE only_row) ORDER BY position DESC LIMIT 1"
)

_CONDITIONS: Final = (
    # Each filter and its condition on a batch's columns.
    ("include_client", "client = {}::uuid"),
    ("exclude_client", "client <> {}::uuid"),
    ("include_user", "user_id = {}::uuid"),
    ("exclude_user", "user_id IS DISTINCT FROM {}::uuid"),
    ("min_server_ms", "server_ms >= {}::bigint"),
    ("max_server_ms", "server_ms <= {}::bigint"),
    ("min_client_seq", "max_seq >= {}::bigint"),
    ("max_client_seq", "min_seq <= {}::bigint"),
    ("min_event_seq", "event_seq >= {}::bigint"),
    ("max_event_seq", "event_seq - event_count < {}::bigint"),
)
_SHIFTED: Final = frozenset({"min_client_seq", "max_client_seq"})
_BIGINT_MAX: Final = 2**63 - 1


def page_call(read: Read, budget: int) -> BoundStatement:
    """Build the SQL query that reads one page of an aggregate's events.

    ``budget`` is the approximate maximum size of the page, in bytes.
    """
    filters = read.filters
    high = filters.from_version + VERSIONS_MAX - 1
    if filters.to_version is not None:
        high = min(high, filters.to_version)
    values = [read.key.packed, _int(filters.from_version), _int(high), _int(budget)]
    conditions = ""
    for name, condition in _CONDITIONS:
        value = getattr(filters, name)
        if value is None:
            continue
        if isinstance(value, UUID):
            values.append(value.bytes)
        else:
            values.append(_int(value - HALF if name in _SHIFTED else value))
        conditions += f" AND {condition.format(f'${len(values)}')}"
    return BoundStatement(_page_statement(conditions), values)


@lru_cache(maxsize=1_024)
def _page_statement(conditions: str) -> Statement:
    return Statement(_PAGE.replace("{conditions}", conditions))


def _int(number: int) -> bytes:
    """Encode a query parameter as a PostgreSQL ``bigint``, capped at that type's maximum."""
    return min(number, _BIGINT_MAX).to_bytes(8, signed=True)


def details_call(key: AggregateKey) -> BoundStatement:
    """Return the statement that reads an aggregate's current version and status."""
    return BoundStatement(_HEAD_OF, (key.packed,))


def decode_page(
    read: Read, rows: Sequence[Sequence[Any]]
) -> Page | BelowFirstVersion | AggregateMissing:
    """Convert the rows of a ``page_call`` query into a page of an aggregate's events.

    Return an error response instead if the aggregate does not exist, or if the requested versions
    were trimmed. Event filters are applied here, after the query has limited the page's size, so a
    page can be empty although more pages follow.

    Raises:
        StorageDamagedError: A row is corrupt or a version is missing.
    """
    filters = read.filters
    if not rows:
        return AggregateMissing(read.key)
    head = _decode_checked_head(read.key, rows[0])
    if head.lifecycle is not Lifecycle.LIVE:
        return AggregateMissing(read.key)
    if filters.from_version < head.first_version:
        return BelowFirstVersion(filters.from_version, head.first_version)
    end = head.version if filters.to_version is None else min(filters.to_version, head.version)
    window = filters.from_version + VERSIONS_MAX - 1
    next_version = window + 1 if window < end else None
    batches = []
    batch_count = 0
    for row in rows:
        if row[HEAD_WIDTH] is None:
            break
        entry = decode_entry(row[HEAD_WIDTH + 1 :])
        if entry.batch is None:
            raise StorageDamagedError(
                f"The log is corrupt: version {entry.version} of aggregate {read.key} has no "
                "events. Restore the log from a backup."
            )
        batch_count += 1
        may_have_more = row[HEAD_WIDTH] > batch_count or batch_count == PAGE_EVENTS_MAX
        if batch_count == len(rows) and may_have_more:
            next_version = entry.version + 1 if entry.version < end else None
        selected = select(filters, entry.batch)
        if selected is not None:
            batches.append(selected)
    if not any(bound is not None for bound in filters[3:]):
        _check_contiguous(read, min(end, window), batch_count, next_version)
    return Page(tuple(batches), next_version)


def decode_details(key: AggregateKey, rows: Sequence[Sequence[Any]]) -> Details | AggregateMissing:
    """Decode an aggregate's metadata row, or return ``AggregateMissing`` if there is none.

    Raises:
        StorageDamagedError: The row is corrupt.
    """
    return build_details(key, _decode_checked_head(key, rows[0]) if rows else NEVER)


def feed_call(read: FeedRead, budget: int) -> BoundStatement:
    """Build the SQL query for one page of the changes to all aggregates, in log order.

    It counts one extra row to detect whether another page follows.
    """
    limit = min(max(read.limit, 1), PAGE_EVENTS_MAX)
    return BoundStatement(_FEED, (_int(read.after), _int(limit), _int(budget)))


def decode_feed_page(read: FeedRead, rows: Sequence[Sequence[Any]]) -> FeedPage:
    """Convert the rows of a ``feed_call`` query into a page of changes to all aggregates.

    Trimmed and deleted events are omitted. If a row fails its checksum, the page ends before it.

    Raises:
        StorageDamagedError: The first entry is corrupt.
    """
    entries: list[FeedEntry] = []
    next_after = read.after
    for index, row in enumerate(rows):
        try:
            head = decode_head(row[1 : 1 + HEAD_WIDTH])
            entry = decode_entry(row[1 + HEAD_WIDTH :])
        except StorageDamagedError:
            if index == 0:
                raise
            return FeedPage(tuple(entries), next_after, False)
        next_after = entry.position
        generation = row[1 + HEAD_WIDTH + 4]
        if entry.kind is not FeedKind.WRITTEN or _is_readable(head.head, generation, entry.version):
            entries.append(
                FeedEntry(entry.position, head.key, entry.kind, entry.batch, entry.version)
            )
    is_whole = not rows or len(rows) == rows[0][0]
    return FeedPage(tuple(entries), next_after, is_whole)


def _decode_checked_head(key: AggregateKey, row: Sequence[Any]) -> Head:
    head_row = decode_head(row[:HEAD_WIDTH])
    if head_row.key != key:
        raise StorageDamagedError(
            f"The log is corrupt: the index entry of aggregate {key} points to another aggregate. "
            "Restore the log from a backup."
        )
    return head_row.head


def _is_readable(head: Head, generation: int, version: int) -> bool:
    return (
        head.lifecycle is Lifecycle.LIVE
        and generation == head.generation
        and version >= head.first_version
    )


def _check_contiguous(read: Read, end: int, batch_count: int, next_version: int | None) -> None:
    """Raise ``StorageDamagedError`` if a version is missing from a page of events."""
    low = read.filters.from_version
    if next_version is not None and batch_count:
        end = min(end, next_version - 1)
    if batch_count != max(end - low + 1, 0):
        raise StorageDamagedError(
            f"Versions of aggregate {read.key} are missing: found {batch_count} in the range {low} "
            f"to {end}. The log is corrupt, so restore it from a backup."
        )


# --- Reads

_BEGIN: Final = Statement(f"SELECT (SELECT {SERVER} FROM landed.landed_log), {SET_LOCALLY}")
"""Statements in one pipeline share an implicit transaction, so the server and settings apply to all."""

ReadRequest = Read | GetDetails | FeedRead


class _PollingWaiter(NamedTuple):
    """A long-poll request that is waiting for new log entries, with its callback and timeout."""

    read: FeedRead
    done: ResponseCallback
    timer: asyncio.TimerHandle


class Readers:
    """A pool of threads and PostgreSQL connections that executes the log's read requests.

    Reads that arrive together are batched to save round trips.
    """

    def __init__(
        self,
        sessions: Sessions,
        *,
        limits: Limits,
        on_event: EventCallback,
        on_finished: Callable[[], None],
        on_position: Callable[[int], None],
    ) -> None:
        """Create the pool of read connections, without connecting yet.

        Args:
            on_finished: Called after each batch of reads.
            on_position: Called after a read that continues from earlier ones, with the highest log
                position that was seen.
        """
        self._sessions = sessions
        self._limits = limits
        self._on_event = on_event
        self._on_finished = on_finished
        self._on_position = on_position
        self._loop = asyncio.get_running_loop()
        self._executor = ThreadPoolExecutor(limits.readers_max, "landed-read")
        # deque.pop and deque.append are atomic, so threads can share the pool.
        self._idle: deque[tuple[StatementPipeline, float]] = deque()
        """The unused connections, each with the monotonic time of its last use. The oldest is first."""
        self._busy: set[StatementPipeline] = set()
        self._queued: list[tuple[ReadRequest, ResponseCallback]] = []
        self._running = 0
        self._waiters: dict[int, _PollingWaiter] = {}
        self._waiter_id = 0
        self._poll: asyncio.TimerHandle | None = None
        self._is_ending = False

    @property
    def is_idle(self) -> bool:
        """Whether no reads are queued or running. Long polls that are just waiting do not count."""
        return not (self._queued or self._running)

    def submit(self, request: ReadRequest, done: ResponseCallback) -> None:
        """Queue a read request, and call ``done`` with its response.

        The read sees every write that has already been acknowledged.
        """
        if isinstance(request, FeedRead):
            request = request._replace(limit=max(request.limit, 1))
            wait_s = min(request.wait_ms / 1000, self._limits.feed_wait_max_s)
            if wait_s > 0 and not self._is_ending:
                done = partial(self._on_feed_response, request, done, self._loop.time() + wait_s)
        self._enqueue(request, done)

    def on_published(self) -> None:
        """Query the log again for all waiting long polls, because a commit has just finished."""
        if self._waiters:
            self._poll_feed()

    def end_waiting(self) -> None:
        """Send an empty page to every long poll that is waiting for new entries, at shutdown."""
        self._is_ending = True
        if self._poll is not None:
            self._poll.cancel()
        for waiter_id in list(self._waiters):
            self._expire(waiter_id)

    def interrupt(self) -> None:
        """Abort the running read queries by shutting down their PostgreSQL sockets."""
        self._is_ending = True
        for exchange in list(self._busy):
            exchange.interrupt()

    def close_unused(self, before_s: float) -> None:
        """Close the connections that were last used before a monotonic time, unless a read is running."""
        while not self._running and self._idle and self._idle[0][1] < before_s:
            self._idle.popleft()[0].close()

    def shut_down(self) -> None:
        """Stop the reader threads and close their PostgreSQL connections."""
        self._executor.shutdown(wait=True)
        self._close_idle()

    # --- batching

    def _enqueue(self, request: ReadRequest, done: ResponseCallback) -> None:
        if not self._queued:
            self._loop.call_soon(self._dispatch)
        self._queued.append((request, done))

    def _dispatch(self) -> None:
        queued = self._queued
        self._queued = []
        share = math.ceil(len(queued) / self._limits.readers_max)
        for start in range(0, len(queued), share):
            part = queued[start : start + share]
            self._running += 1
            future = self._loop.run_in_executor(
                self._executor, self._read, [request for request, _ in part]
            )
            future.add_done_callback(partial(self._finish, part))

    def _finish(
        self,
        part: list[tuple[ReadRequest, ResponseCallback]],
        future: asyncio.Future[list[LogResponse]],
    ) -> None:
        self._running -= 1
        error = future.exception()
        responses: Sequence[LogResponse]
        if error is None:
            responses = future.result()
        else:
            responses = [Unknown(f"the log could not be read: {error}")] * len(part)
            self._on_event("writer.read_failed", {"error": repr(error), "reads": len(part)})
        for (_, done), response in zip(part, responses, strict=True):
            if isinstance(response, FeedPage) and response.entries:
                self._on_position(response.entries[-1].position)
            done(response)
        self._on_finished()

    # --- on a thread

    def _read(self, requests: Sequence[ReadRequest]) -> list[LogResponse]:
        """Run read requests in one round trip to PostgreSQL, and return their responses in order.

        The queries are retried once if the connection was lost, once if a pooler has lost their
        prepared statements, and once if the server has changed.
        """
        budget = self._limits.max_response_size
        within_s = 4 * self._limits.commit_wait_s
        calls = [_build_query(request, budget) for request in requests]
        needs_position = any(map(_needs_position, requests))
        if needs_position:
            calls.append(BoundStatement(_HIGHEST))
        has_reconnected = False
        for _ in range(4):
            exchange = self._borrow()
            self._busy.add(exchange)
            try:
                begun, *results = exchange.run([BoundStatement(_BEGIN), *calls], within_s=within_s)
            except psycopg.Error as error:
                exchange.close()
                if isinstance(error, LOST_STATEMENT):
                    self._sessions.stop_preparing()
                elif (
                    has_reconnected
                    or classify_error(error, TransactionPhase.WORKING).kind
                    is not FailureKind.NOT_SENT
                ):
                    raise storage_error(
                        error, TransactionPhase.WORKING, operation="reading"
                    ) from error
                else:
                    has_reconnected = True
                self._close_idle()
            else:
                checked = self._sessions.checked
                if checked is None or begun[0][0] != checked.token:
                    # A process that never writes must notice too, or its feed would stay empty.
                    exchange.close()
                    with closing(self._sessions.open_reader()) as connection:
                        self._sessions.check_identity(connection)
                    continue
                self._idle.append((exchange, time.monotonic()))
                if needs_position:
                    ((position,),) = results.pop()
                    self._loop.call_soon_threadsafe(self._on_position, position)
                return [
                    _decode_response(request, rows)
                    for request, rows in zip(requests, results, strict=True)
                ]
            finally:
                self._busy.discard(exchange)
        raise StorageError(
            "Reading failed, because the database server changed during every attempt, or the "
            "connection pooler does not support prepared statements. For such a pooler, add "
            "?prepare=off to the URL."
        )

    def _borrow(self) -> StatementPipeline:
        try:
            return self._idle.pop()[0]
        except IndexError:
            return StatementPipeline(self._sessions.open_reader(), prepares=self._sessions.prepares)

    def _close_idle(self) -> None:
        while self._idle:
            self._idle.pop()[0].close()

    # --- waiting for the feed

    def _on_feed_response(
        self, read: FeedRead, done: ResponseCallback, until: float, response: LogResponse
    ) -> None:
        """Handle the query result of a long-poll request for new log entries.

        The result goes to the callback ``done``, unless it is empty. In that case the request keeps
        waiting until shutdown or the deadline ``until``, a ``loop.time()`` value.
        """
        left_s = until - self._loop.time()
        if self._is_ending or not _is_empty_page(read, response) or left_s <= 0:
            done(response)
            return
        self._waiter_id += 1
        timer = self._loop.call_later(left_s, self._expire, self._waiter_id)
        self._waiters[self._waiter_id] = _PollingWaiter(read, done, timer)
        if self._poll is None:
            self._poll = self._loop.call_later(self._limits.feed_poll_s, self._poll_feed)

    def _poll_feed(self) -> None:
        """Query the log for new entries for every waiting long-poll request.

        Identical requests share one query.
        """
        if self._poll is not None:
            self._poll.cancel()
            self._poll = None
        waiters_by_read: dict[FeedRead, list[_PollingWaiter]] = {}
        for waiter in self._waiters.values():
            waiter.timer.cancel()
            waiters_by_read.setdefault(waiter.read, []).append(waiter)
        self._waiters.clear()
        for read, waiters in waiters_by_read.items():
            self._enqueue(read, partial(self._on_polled, waiters))

    def _on_polled(self, waiters: Sequence[_PollingWaiter], response: LogResponse) -> None:
        for read, done, timer in waiters:
            self._on_feed_response(read, done, timer.when(), response)

    def _expire(self, waiter_id: int) -> None:
        read, done, timer = self._waiters.pop(waiter_id)
        timer.cancel()
        done(FeedPage((), read.after, True))


def _needs_position(request: ReadRequest) -> bool:
    """Return whether a read continues from earlier ones, so that its caller may be behind."""
    if isinstance(request, Read):
        return request.filters.from_version > 1
    return isinstance(request, FeedRead) and not request.wait_ms


def _build_query(request: ReadRequest, budget: int) -> BoundStatement:
    if isinstance(request, Read):
        return page_call(request, budget)
    if isinstance(request, GetDetails):
        return details_call(request.key)
    return feed_call(request, budget)


def _decode_response(request: ReadRequest, rows: Sequence[Sequence[Any]]) -> LogResponse:
    try:
        if isinstance(request, Read):
            return decode_page(request, rows)
        if isinstance(request, GetDetails):
            return decode_details(request.key, rows)
        return decode_feed_page(request, rows)
    except StorageError as error:
        return Unknown(f"the log could not be read: {error}")


def _is_empty_page(read: FeedRead, response: LogResponse) -> bool:
    return (
        isinstance(response, FeedPage)
        and not response.entries
        and response.next_after == read.after
    )
