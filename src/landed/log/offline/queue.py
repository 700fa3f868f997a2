"""``DeviceQueue`` for synchronous code, and ``AsyncQueue`` for asyncio."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from random import Random
from typing import Any, Self, TypeVar

from landed._internal.clock import Clock, SystemClock
from landed._internal.instrumentation import EventCallback, ignore_event
from landed._internal.process import run_coroutine
from landed.log.client.base import Log, for_decisions
from landed.log.ids import AggregateKey, ClientId
from landed.log.offline.models import QueuedEvent, QueueLimits, Saved, Status
from landed.log.offline.sender import Sender, Synced
from landed.log.offline.store import QueueStore, QueueTransaction

T = TypeVar("T")


class AsyncQueue:
    """A durable local queue that holds events until they can be sent to the log, for asyncio.

    Experimental: this may change in any release.

    The queue is a SQLite file, accessed in a dedicated thread. One task can save events while
    another sends them. Only one ``save`` and one ``sync`` run at a time.
    """

    def __init__(
        self,
        store: QueueStore,
        *,
        rng: Random | None = None,
        on_event: EventCallback = ignore_event,
    ) -> None:
        """Initialize the queue with an open ``QueueStore``.

        Most callers use ``AsyncQueue.open``.
        """
        self._store = store
        self._rng = rng or Random()  # noqa: S311  # jitter is not security-sensitive
        self._on_event = on_event
        self._thread = ThreadPoolExecutor(1, thread_name_prefix="landed-queue")
        self._is_closed = False
        self._one_sender = asyncio.Lock()
        self._connected = asyncio.Event()
        self._has_work = asyncio.Event()

    @classmethod
    async def open(
        cls,
        path: str | Path,
        *,
        clock: Clock | None = None,
        rng: Random | None = None,
        on_event: EventCallback = ignore_event,
        **limits: Any,
    ) -> AsyncQueue:
        """Open or create a queue file, and lock it until ``close``.

        ``limits`` are the fields of :class:`QueueLimits`, such as ``disk_bytes_max``.

        Raises:
            StorageInUseError: Another process has the queue open.
            IncompatibleStorageError: The file is not a queue.
            ConfigurationError: The file cannot be created.
        """
        clock = clock or SystemClock()
        store = await asyncio.get_running_loop().run_in_executor(
            None, lambda: QueueStore.open(path, clock=clock, limits=QueueLimits(**limits))
        )
        return cls(store, rng=rng, on_event=on_event)

    @property
    def client_id(self) -> ClientId:
        """The id under which this device writes to the log.

        The queue gets a new id if it detects that its file was copied or restored from a backup.
        """
        return self._store.client_id

    async def enqueue(
        self, key: AggregateKey, type_major: int, value: bytes, **options: Any
    ) -> Saved:
        """Durably add one event to the queue, to be sent later. See ``DeviceQueue.enqueue``."""
        return await self.save(lambda tx: tx.enqueue(key, type_major, value, **options))

    async def save(self, work: Callable[[QueueTransaction], T]) -> T:
        """Call ``work`` with a transaction in which it can queue events, and return its result.

        See ``DeviceQueue.save``.
        """
        result = await self._in_thread(lambda: self._store.save(work))
        self._has_work.set()
        return result

    async def sync(self, log: Log, *, timeout_s: float | None = None) -> Synced:
        """Send the queued events to the log, and return how many were sent and how many remain.

        If the log permanently rejects an event, that event and the later events of its aggregate
        stay in the queue. This call is safe to cancel. Without ``timeout_s``, network failures are
        retried indefinitely.

        If the queue file was copied or restored from a backup, it is repaired automatically. The
        result's ``recovered`` attribute describes the repairs.

        Raises:
            SendingFaultError: The log's response violates the protocol.
            PoolClosedError: ``log`` was closed.
        """
        timeout = asyncio.timeout(timeout_s)
        drain = self._sender(log)
        try:
            async with timeout, self._one_sender:
                await drain.run()
        except TimeoutError:
            if not timeout.expired():
                raise
        status = await self.status()
        return Synced(
            landed=drain.landed,
            left=status.queued,
            blocked=status.blocked,
            is_in_time=not timeout.expired(),
            last_error=drain.last_error,
            recovered=drain.recovered,
        )

    async def sync_forever(self, log: Log) -> None:
        """Send the queued events to the log now, and again whenever new ones are queued.

        This runs until it is cancelled, or until ``sync`` raises an error.
        """
        while True:
            self._has_work.clear()
            await self.sync(log)
            await self._has_work.wait()

    def connected(self) -> None:
        """Tell the offline queue that the network is back, so that it retries sending at once."""
        self._connected.set()
        self._has_work.set()

    async def pending(
        self, key: AggregateKey | None = None
    ) -> tuple[tuple[AggregateKey, QueuedEvent], ...]:
        """Return the events that are waiting to be synced, oldest first, with their aggregate keys.

        Pass ``key`` to get only the events of one aggregate.
        """
        return await self._in_thread(lambda: self._store.pending(key))

    async def status(self) -> Status:
        """Return the counts of queued, synced and abandoned events, and the blocked aggregates."""
        return await self._in_thread(self._store.status)

    async def abandon(self, client_seq: int, reason: str) -> None:
        """Give up on the queued event numbered ``client_seq``, so that later events can be sent.

        See ``DeviceQueue.abandon``.
        """
        await self._in_thread(lambda: self._store.abandon(client_seq, reason))
        self._has_work.set()

    async def unblock(self, key: AggregateKey) -> bool:
        """Resume sending an aggregate's events after the log rejected one of them.

        The rejected event is sent again. Return False if the aggregate was not blocked.
        """
        is_free = await self._in_thread(lambda: self._store.unblock(key))
        self._has_work.set()
        return is_free

    async def prune(self) -> int:
        """Delete the queued events that the log has already stored, and return the count."""
        return await self._in_thread(self._store.prune)

    async def close(self) -> None:
        """Close the offline queue's file. Does nothing if the file is already closed."""
        if not self._is_closed and not self._store.is_inherited:
            self._is_closed = True
            await self._in_thread(self._store.close)
            self.stop_thread()

    def stop_thread(self) -> None:
        """Stop the thread that accesses the queue file, but leave the file open."""
        self._thread.shutdown(wait=False)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def _in_thread(self, work: Callable[[], T]) -> Awaitable[T]:
        self._store.raise_if_inherited("this queue")  # the thread does not survive a fork
        return asyncio.get_running_loop().run_in_executor(self._thread, work)

    def _sender(self, log: Log) -> Sender:
        return Sender(
            self._store,
            for_decisions(log),
            in_thread=self._in_thread,
            limits=self._store.limits,
            rng=self._rng,
            on_event=self._on_event,
            connected=self._connected,
        )


class DeviceQueue:
    """A durable local queue that holds events until they can be sent to the log.

    Experimental: this may change in any release.

    This class is thread-safe and meant for synchronous code. In async code, use ``AsyncQueue``.
    """

    def __init__(
        self,
        store: QueueStore,
        *,
        on_event: EventCallback = ignore_event,
    ) -> None:
        """Initialize the queue with an open ``QueueStore``.

        Most callers use ``DeviceQueue.open``.
        """
        self._store = store
        self._on_event = on_event
        self._one_sender = threading.Lock()

    @classmethod
    def open(
        cls,
        path: str | Path,
        *,
        clock: Clock | None = None,
        on_event: EventCallback = ignore_event,
        **limits: Any,
    ) -> DeviceQueue:
        """Open or create a queue file, and lock it until ``close``. See ``AsyncQueue.open``."""
        store = QueueStore.open(path, clock=clock or SystemClock(), limits=QueueLimits(**limits))
        return cls(store, on_event=on_event)

    @property
    def client_id(self) -> ClientId:
        """The id under which this device writes to the log.

        The queue gets a new id if it detects that its file was copied or restored from a backup.
        """
        return self._store.client_id

    def enqueue(self, key: AggregateKey, type_major: int, value: bytes, **options: Any) -> Saved:
        """Durably add one event to the queue, and return its sequence number and event id.

        Args:
            key: The aggregate that the event belongs to.
            type_major: The event's numeric type.
            value: The event's payload.
            **options: The event's ``event_id``, ``type_minor``, ``event_ms`` and ``iv`` fields.
                ``event_id`` defaults to a random UUID, and queuing the same event again has no
                effect. ``event_ms`` is a Unix time in milliseconds, and defaults to now.

        Raises:
            QueueFullError: The queue is at its size limit, or the disk is full. Nothing was saved.
            EventIdReusedError: The event id is already queued with different content.
            RequestTooLargeError, MalformedWriteError: The event is invalid. Nothing was saved.
            StorageError: The queue file could not be written.
        """
        return self.save(lambda tx: tx.enqueue(key, type_major, value, **options))

    def save(self, work: Callable[[QueueTransaction], T]) -> T:
        """Call ``work`` with a transaction in which it can queue events, and return its result.

        Use it to save several events, or to update your own tables with them. ``work`` must be
        synchronous. If it raises, the transaction is rolled back.

        Raises:
            QueueFullError, StorageError: See ``enqueue``.
        """
        return self._store.save(work)

    def sync(
        self, open_log: Callable[[], Awaitable[Log]], *, timeout_s: float | None = None
    ) -> Synced:
        """Open a log, send the queued events, and close the log. See ``AsyncQueue.sync``.

        Example: ``queue.sync(lambda: landed.log.connect("landed://log.example:10000"), timeout_s=60)``
        """

        async def run(queue: AsyncQueue, log: Log) -> Synced:
            return await queue.sync(log, timeout_s=timeout_s)

        return self._with_log(open_log, run)

    def _with_log(
        self,
        open_log: Callable[[], Awaitable[Log]],
        run: Callable[[AsyncQueue, Log], Awaitable[T]],
    ) -> T:
        async def opened() -> T:
            queue = AsyncQueue(self._store, on_event=self._on_event)
            try:
                async with await open_log() as log:
                    return await run(queue, log)
            finally:
                queue.stop_thread()

        self._store.raise_if_inherited("this queue")
        with self._one_sender:
            return run_coroutine(opened())

    def pending(
        self, key: AggregateKey | None = None
    ) -> tuple[tuple[AggregateKey, QueuedEvent], ...]:
        """Return the events that are waiting to be synced, oldest first, with their aggregate keys.

        Pass ``key`` to get only the events of one aggregate.
        """
        return self._store.pending(key)

    def status(self) -> Status:
        """Return the counts of queued, synced and abandoned events, and the blocked aggregates."""
        return self._store.status()

    def abandon(self, client_seq: int, reason: str) -> None:
        """Give up on the queued event numbered ``client_seq``, so that later events can be sent.

        The event is not sent again, and its number is not reused.

        Raises:
            QueueError: No queued event has this sequence number.
        """
        self._store.abandon(client_seq, reason)

    def unblock(self, key: AggregateKey) -> bool:
        """Resume sending an aggregate's events after the log rejected one of them.

        The rejected event is sent again. Return False if the aggregate was not blocked.
        """
        return self._store.unblock(key)

    def prune(self) -> int:
        """Delete the queued events that the log has already stored, and return the count."""
        return self._store.prune()

    def close(self) -> None:
        """Close the offline queue's file. Does nothing if the file is already closed."""
        self._store.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
