"""Reads of pages, aggregate details and the feed, always from the database."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any, Final, NamedTuple

import psycopg

from landed.log.limits import Limits
from landed.log.rules import FeedPage, FeedRead, GetDetails, LogResponse, Read, Unknown
from landed.log.storage.interface import ResponseCallback
from landed.log.storage.postgres.pages import (
    decode_details,
    decode_feed_page,
    decode_page,
    details_call,
    feed_call,
    page_call,
)
from landed.log.storage.postgres.pipeline import (
    LOST_STATEMENT,
    BoundStatement,
    Statement,
    StatementPipeline,
)
from landed.log.storage.postgres.sessions import Sessions
from landed.shared.errors import StorageError
from landed.shared.instrumentation import EventCallback
from landed.shared.postgres.failures import (
    FailureKind,
    TransactionPhase,
    classify_error,
    storage_error,
)
from landed.shared.postgres.settings import SET_LOCALLY

_BEGIN: Final = Statement(f"SELECT {SET_LOCALLY}")
"""Statements in one pipeline share an implicit transaction, so these settings apply to all."""

ReadRequest = Read | GetDetails | FeedRead


class _Waiter(NamedTuple):
    """A long-polling feed read."""

    read: FeedRead
    done: ResponseCallback
    timer: asyncio.TimerHandle


class Readers:
    """Handler for reads. Reads from one loop iteration share threads and round trips."""

    def __init__(
        self,
        sessions: Sessions,
        *,
        limits: Limits,
        on_event: EventCallback,
        on_finished: Callable[[], None],
        on_position: Callable[[int], None],
    ) -> None:
        """Create the reader pool.

        ``on_finished`` is called after reads complete. ``on_position`` receives the last position
        of each feed page.
        """
        self._sessions = sessions
        self._limits = limits
        self._on_event = on_event
        self._on_finished = on_finished
        self._on_position = on_position
        self._loop = asyncio.get_running_loop()
        self._executor = ThreadPoolExecutor(limits.readers_max, "landed-read")
        # deque.pop and deque.append are atomic, so threads can share the pool.
        self._idle: deque[StatementPipeline] = deque()
        self._busy: set[StatementPipeline] = set()
        self._queued: list[tuple[ReadRequest, ResponseCallback]] = []
        self._running = 0
        self._waiters: dict[int, _Waiter] = {}
        self._waiter_id = 0
        self._poll: asyncio.TimerHandle | None = None
        self._is_ending = False

    @property
    def is_idle(self) -> bool:
        """Whether no reads are in progress. Long-polling feed reads do not count."""
        return not (self._queued or self._running)

    def submit(self, request: ReadRequest, done: ResponseCallback) -> None:
        """Submit a read. It sees every change that has already been acknowledged."""
        if isinstance(request, FeedRead):
            request = request._replace(limit=max(request.limit, 1))
            wait_s = min(request.wait_ms / 1000, self._limits.feed_wait_max_s)
            if wait_s > 0 and not self._is_ending:
                done = partial(self._on_feed_response, request, done, self._loop.time() + wait_s)
        self._enqueue(request, done)

    def published(self) -> None:
        """Poll the feed for waiting reads after a commit."""
        if self._waiters:
            self._poll_feed()

    def end_waiting(self) -> None:
        """Complete all long-polling feed reads with an empty page."""
        self._is_ending = True
        if self._poll is not None:
            self._poll.cancel()
        for waiter_id in list(self._waiters):
            self._expire(waiter_id)

    def interrupt(self) -> None:
        """Interrupt all running reads, in case the server is unresponsive."""
        self._is_ending = True
        for exchange in list(self._busy):
            exchange.interrupt()

    def shut_down(self) -> None:
        """Stop the threads and close the connections."""
        self._executor.shutdown(wait=True)
        self._close_idle()

    # --- batching

    def _enqueue(self, request: ReadRequest, done: ResponseCallback) -> None:
        if not self._queued:
            self._loop.call_soon(self._dispatch)
        self._queued.append((request, done))

    def _dispatch(self) -> None:
        queued, self._queued = self._queued, []
        share = -(-len(queued) // self._limits.readers_max)
        for at in range(0, len(queued), share):
            part = queued[at : at + share]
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

    def _read(self, request: Sequence[ReadRequest]) -> list[LogResponse]:
        """Run reads in one round trip, retrying once if the connection is dead."""
        budget = self._limits.max_response_size
        calls = [_call(each, budget) for each in request]
        for is_last in (False, True):
            exchange = self._borrow()
            self._busy.add(exchange)
            try:
                found = exchange.run([BoundStatement(_BEGIN), *calls])[1:]
            except psycopg.Error as error:
                exchange.close()
                if isinstance(error, LOST_STATEMENT):
                    self._sessions.stop_preparing()
                elif (
                    is_last
                    or classify_error(error, TransactionPhase.WORKING).kind
                    is not FailureKind.NOT_SENT
                ):
                    raise storage_error(error, TransactionPhase.WORKING, doing="reading") from error
                self._close_idle()
            else:
                self._idle.append(exchange)
                return [_respond(each, rows) for each, rows in zip(request, found, strict=True)]
            finally:
                self._busy.discard(exchange)
        raise StorageError(
            "Reading failed because the connection pooler does not support prepared statements. "
            "Add ?prepare=off to the URL."
        )

    def _borrow(self) -> StatementPipeline:
        try:
            return self._idle.pop()
        except IndexError:
            return StatementPipeline(self._sessions.open_reader(), prepares=self._sessions.prepares)

    def _close_idle(self) -> None:
        while self._idle:
            self._idle.pop().close()

    # --- waiting for the feed

    def _on_feed_response(
        self, read: FeedRead, done: ResponseCallback, until: float, response: LogResponse
    ) -> None:
        """Deliver a feed response, or keep waiting if it is empty and the wait has not expired."""
        left = until - self._loop.time()
        if self._is_ending or not _is_nothing(read, response) or left <= 0:
            done(response)
            return
        self._waiter_id += 1
        timer = self._loop.call_later(left, self._expire, self._waiter_id)
        self._waiters[self._waiter_id] = _Waiter(read, done, timer)
        if self._poll is None:
            self._poll = self._loop.call_later(self._limits.feed_poll_s, self._poll_feed)

    def _poll_feed(self) -> None:
        """Query the feed once for each distinct waiting request."""
        if self._poll is not None:
            self._poll.cancel()
            self._poll = None
        together: dict[FeedRead, list[_Waiter]] = {}
        for waiter in self._waiters.values():
            waiter.timer.cancel()
            together.setdefault(waiter.read, []).append(waiter)
        self._waiters.clear()
        for read, waiters in together.items():
            self._enqueue(read, partial(self._on_polled, waiters))

    def _on_polled(self, waiters: Sequence[_Waiter], response: LogResponse) -> None:
        for read, done, timer in waiters:
            self._on_feed_response(read, done, timer.when(), response)

    def _expire(self, waiter_id: int) -> None:
        read, done, timer = self._waiters.pop(waiter_id)
        timer.cancel()
        done(FeedPage((), read.after, True))


def _call(request: ReadRequest, budget: int) -> BoundStatement:
    if isinstance(request, Read):
        return page_call(request, budget)
    if isinstance(request, GetDetails):
        return details_call(request.key)
    return feed_call(request, budget)


def _respond(request: ReadRequest, rows: Sequence[Sequence[Any]]) -> LogResponse:
    try:
        if isinstance(request, Read):
            return decode_page(request, rows)
        if isinstance(request, GetDetails):
            return decode_details(request.key, rows)
        return decode_feed_page(request, rows)
    except StorageError as error:
        return Unknown(f"the log could not be read: {error}")


def _is_nothing(read: FeedRead, response: LogResponse) -> bool:
    return (
        isinstance(response, FeedPage)
        and not response.entries
        and response.next_after == read.after
    )
