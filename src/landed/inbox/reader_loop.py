"""The worker loop that stores a broker's messages in an inbox."""

from __future__ import annotations

import asyncio
import logging
import math
import secrets
from collections import deque
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import aclosing, suppress
from functools import partial
from typing import Final

from sqlalchemy import func, select

from landed.base.blocking import discard_outcome
from landed.base.errors import ConfigurationError, StorageError
from landed.db.connections.connection import AppConnection
from landed.db.connections.pools import Priority
from landed.db.schema.tables import tasks
from landed.inbox.new_receipts import NewReceipt
from landed.inbox.reader import Message, Reader
from landed.inbox.receipts import store_receipts
from landed.incidents import broker_status
from landed.queue.dispatch.loops import report_failure
from landed.queue.dispatch.overdue import OverdueThreads
from landed.queue.store.tasks import HANDLE_QUEUE
from landed.runtime.worker_context import WorkerContext

SILENCE_S: Final = 30.0
"""A reader that yields nothing for this long is closed and started again."""
DECODE_S: Final = 30.0
"""A call of the decoder is abandoned, and repeated, if it decodes no message in such an interval."""
STALL_S: Final = 60.0
"""A reader counts as failing once it has reported a backlog for this long, without yielding a message."""
RETRY_S: Final = 1.0
BACKLOG_MAX: Final = 2000
"""Reading slows down while more tasks of the inbox than this wait in the database."""
THROTTLE_S: Final = 1.0
_THROTTLE_ROUNDS: Final = 10
_BACKLOG_COUNT_MAX: Final = 50_000
_EMPTY_BATCHES_MAX: Final = 5
_CHUNK_RECEIPTS: Final = 500
_CHUNK_BYTES: Final = 8 * 1024 * 1024
_STALLED: Final = (
    "The broker has a backlog of {} but delivers nothing. Check whether the consumer is paused, "
    "or whether another one holds the messages"
)
_LOG: Final = logging.getLogger("landed")


class ReaderLoop:
    """The worker loop that reads one inbox's messages from its broker and stores them.

    Args:
        name: The inbox's name.
        get_reader: Returns the reader, or ``None`` if a test or development mode stands in for the broker.
        to_receipts: Classifies a message. It raises only if a service that ``decode=`` needs is down.
        notify: Wakes the handlers.
        context: The worker's database and event callback.
    """

    def __init__(
        self,
        name: str,
        get_reader: Callable[[], Reader | None],
        to_receipts: Callable[[Message], Sequence[NewReceipt]],
        notify: Callable[[], None],
        context: WorkerContext,
    ) -> None:
        self.name = broker_status.inbox_queue(name)
        self._lease_database = context.database.with_priority(Priority.NORMAL)
        self._task_database = context.database.for_tasks()
        self._group = f"{context.database.context.name}.{name}"
        self._reader = get_reader()
        self._to_receipts = to_receipts
        self._threads = OverdueThreads()
        self._notify = notify
        self._context = context
        handlers = [
            handler for handler in context.registry.handlers.values() if handler.source == name
        ]
        self._functions = [name for handler in handlers for name in handler.names]
        self._owner = f"{context.worker}/{secrets.token_hex(4)}"
        self._supervisor: asyncio.Task[None] | None = None
        self._progress = asyncio.Event()
        self._is_idle = False
        self._stored_count = 0
        self._status: broker_status.BrokerStatus | None = None
        """``None`` while this loop does not read, and until its first attempt has a result."""

    async def run_once(self) -> int:
        """Start the background reader if necessary, and wait until it stores messages or is idle.

        Returns the number of messages stored since the last call. The reading continues until
        ``close``.
        """
        if self._reader is None:
            return 0
        if self._supervisor is None or self._supervisor.done():
            previous_supervisor = self._supervisor
            self._supervisor = asyncio.create_task(
                self._supervise(self._reader), name=f"landed {self.name}"
            )
            if previous_supervisor is not None and not previous_supervisor.cancelled():
                previous_supervisor.result()
        with suppress(TimeoutError):  # a broker that hangs must not fail the liveness probe
            async with asyncio.timeout(2 * self._context.database.server.timeout_s):
                while not self._stored_count and not self._is_idle:
                    self._progress.clear()
                    await self._progress.wait()
        count = self._stored_count
        self._stored_count = 0
        return count

    async def close(self) -> None:
        """Disconnect from the broker, and give up any exclusive right to read this inbox.

        Another worker can then take over at once.
        """
        supervisor = self._supervisor
        self._supervisor = None
        if supervisor is not None:
            await _cancel(supervisor)
            with suppress(StorageError):  # the lease then expires
                await self._context.database.transact(
                    partial(broker_status.release, self.name, self._owner), needs_transaction=False
                )

    async def _supervise(self, reader: Reader) -> None:
        """Keep the task that reads from the broker running, and record its connection status.

        Some brokers allow only one reader at a time. For those, this method acquires and renews a
        lease in the database, and reads only while it holds the lease.
        """
        read_task: asyncio.Task[None] | None = None

        def heartbeat(db: AppConnection) -> bool:
            if (status := self._status) is not None:
                broker_status.record(db, self.name, status)
            is_exclusive = getattr(reader, "exclusive", False)
            return not is_exclusive or broker_status.acquire(self.name, self._owner, db)

        self._is_idle = False
        try:
            while True:
                try:
                    may_read = await self._lease_database.transact(
                        heartbeat, needs_transaction=False
                    )
                except Exception as e:  # noqa: BLE001  # the next heartbeat follows
                    report_failure(self._context.on_event, self.name, e)
                    # Keep reading, so that a batch is not returned to the broker.
                    may_read = read_task is not None
                if may_read and read_task is None:
                    read_task = asyncio.create_task(self._read_forever(reader))
                elif not may_read:
                    await _cancel(read_task)
                    read_task = None
                    self._report(None, is_idle=True)
                await asyncio.sleep(broker_status.LEASE_S / 4)
        finally:
            await _cancel(read_task)
            self._report(None, is_idle=True)

    async def _read_forever(self, reader: Reader) -> None:
        task = asyncio.current_task()
        assert task is not None
        while True:
            try:
                await self._read(reader)
            except (Exception, asyncio.CancelledError) as e:  # clients cancel their own futures
                if task.cancelling():
                    raise asyncio.CancelledError from e
                self._fail(
                    broker_status.format_error(e),
                    is_misconfigured=isinstance(e, ConfigurationError),
                )
            await asyncio.sleep(RETRY_S)

    async def _read(self, reader: Reader) -> None:
        empty_batches = 0
        loop = asyncio.get_running_loop()
        moved_at = loop.time()
        async with aclosing(reader.read(self._group)) as batches:
            while True:
                async with asyncio.timeout(SILENCE_S):
                    batch = await anext(batches)  # acknowledges the previous batch
                messages = batch.messages
                if messages:
                    await self._store(messages)
                    self._stored_count += len(messages)
                # Despite a lag, a batch is empty if the reader is starting or another worker has the messages.
                empty_batches = 0 if messages else empty_batches + 1
                is_idle = empty_batches >= (_EMPTY_BATCHES_MAX if batch.lag else 1)
                if messages or not batch.lag:
                    moved_at = loop.time()
                is_stalled = loop.time() - moved_at >= STALL_S
                error = _STALLED.format(batch.lag) if is_stalled else None
                status = broker_status.BrokerStatus(error, batch.lag, is_stalled=is_stalled)
                self._report(status, is_idle=is_idle)
                if messages and batch.lag != 0:
                    await self._wait_for_handlers()

    async def _wait_for_handlers(self) -> None:
        """Pause reading from the broker briefly while too many stored messages are unhandled.

        The pause ends as soon as that backlog stops shrinking. Otherwise messages that cannot be
        handled yet would keep new, unrelated messages from being read.
        """
        previous_count = math.inf
        with suppress(StorageError):
            for _ in range(_THROTTLE_ROUNDS):
                count = await self._context.database.read(self._count_backlog)
                if not BACKLOG_MAX < count < previous_count:
                    return
                previous_count = count
                await asyncio.sleep(THROTTLE_S)

    def _count_backlog(self, db: AppConnection) -> int:
        is_inbox_task = tasks.c.queue == HANDLE_QUEUE, tasks.c.function.in_(self._functions)
        rows = (
            select(tasks.c.function)
            .where(*is_inbox_task, tasks.c.ready_at.is_not(None))
            .limit(_BACKLOG_COUNT_MAX)
            .subquery()
        )
        return db.conn.execute(select(func.count()).select_from(rows)).scalar_one()

    async def _decode(self, waiting: deque[Message], receipts: list[NewReceipt]) -> None:
        """Move messages from ``waiting`` to ``receipts``, until one of them fails.

        They are classified on a thread, because that calls the application's ``decode=`` and validators.
        """
        function = f"The decoder of {self.name}"
        self._threads.check_limit(function, None)
        undecoded = waiting.copy()
        decoded: list[Sequence[NewReceipt]] = []

        def decode() -> None:
            while undecoded:
                decoded.append(self._to_receipts(undecoded.popleft()))

        work = asyncio.ensure_future(asyncio.to_thread(decode))
        work.add_done_callback(discard_outcome)
        try:
            while True:
                count = len(decoded)
                await asyncio.wait([work], timeout=DECODE_S)
                if work.done():
                    return work.result()
                if len(decoded) == count:
                    self._threads.add(function, None, work)
                    raise TimeoutError(f"{function} did not return within {DECODE_S:g} s")
        finally:
            undecoded.clear()  # an abandoned thread takes no further message
            for message_receipts in decoded.copy():
                waiting.popleft()
                receipts += message_receipts

    async def _store(self, messages: Sequence[Message]) -> None:
        """Decode a batch of broker messages, store it and commit."""
        receipts: list[NewReceipt] = []
        decode = partial(self._decode, deque(messages), receipts)
        await self._retry_in_place(decode, broker_status.format_error)
        self._context.crash_point("before_receipt_insert")
        for chunk in _split(receipts):
            store = partial(self._task_database.transact, partial(store_receipts, arrivals=chunk))
            await self._retry_in_place(store, _format_storage_error)
        self._context.crash_point("after_receipt_commit")
        self._notify()

    async def _retry_in_place(
        self, step: Callable[[], Awaitable[object]], format_error: Callable[[Exception], str]
    ) -> None:
        """Repeat a step until it succeeds, and hold the batch meanwhile.

        A reconnection would return the batch to the broker, which may drop a message that is returned often.
        """
        while True:
            try:
                await step()
            except Exception as e:  # noqa: BLE001  # see above
                self._fail(format_error(e))
                await asyncio.sleep(RETRY_S)
            else:
                return

    def _fail(self, error: str, *, is_misconfigured: bool = False) -> None:
        if self._status is None or self._status.error is None:
            _LOG.warning("%s is not being read, and will be retried: %s", self.name, error)
        self._report(
            broker_status.BrokerStatus(error=error, is_misconfigured=is_misconfigured), is_idle=True
        )

    def _report(self, status: broker_status.BrokerStatus | None, *, is_idle: bool) -> None:
        self._status = status
        self._is_idle = is_idle
        self._progress.set()


def _format_storage_error(error: Exception) -> str:
    detail = str(error) if isinstance(error, StorageError) else type(error).__name__
    return f"The database did not store a batch: {detail}"


def _split(receipts: Sequence[NewReceipt]) -> Iterator[list[NewReceipt]]:
    """Split events into chunks that are small enough to be inserted in one statement."""
    chunk: list[NewReceipt] = []
    size = 0
    for receipt in receipts:
        chunk.append(receipt)
        size += len(receipt.event.data)
        if len(chunk) == _CHUNK_RECEIPTS or size >= _CHUNK_BYTES:
            yield chunk
            chunk = []
            size = 0
    if chunk:
        yield chunk


async def _cancel(task: asyncio.Task[None] | None) -> None:
    # Repeated, because some clients swallow a cancellation.
    while task is not None and task.cancel():
        await asyncio.wait([task], timeout=broker_status.LEASE_S)
