"""``ApplicationLog``, which runs an application's log on a dedicated event loop.

A log is bound to one event loop, but an application may have many (one per test) or none (Flask).
All callers therefore submit their work to one loop in a background thread. A server's loop lasts as
long as the application, so it can host the log instead and avoid the thread switches.
"""

from __future__ import annotations

import asyncio
import os
import threading
from collections.abc import AsyncIterator, Callable, Coroutine
from concurrent.futures import Future
from contextlib import asynccontextmanager
from contextvars import ContextVar
from typing import Any, Final, TypeVar

from landed.aggregates.deciding import AggregateStore
from landed.log.client.log import Log
from landed.log.connect import connect
from landed.shared.errors import ConfigurationError
from landed.shared.extras import import_optional
from landed.shared.postgres.dsn import require_driver

T = TypeVar("T")

Work = Callable[[AggregateStore], Coroutine[Any, Any, T]]

_LOOPS: Final = import_optional("uvloop") or asyncio
"""Cross-thread wakeups are half the cost of a request, and uvloop needs fewer system calls for
them.
"""

_IS_INSIDE_LOG: Final = ContextVar("_IS_INSIDE_LOG", default=False)
"""True while running inside an operation on the log, for example in a function that takes an
aggregate.
"""


class ApplicationLog:
    """An application's aggregate store, usable from any thread or event loop.

    The log is opened on first use.

    Args:
        application: Application name. It is part of every key, so it must not change.
        url: A URL accepted by ``landed.connect``, or a function that returns one.
        auto_migrate: Whether to create missing tables on PostgreSQL.

    Raises:
        ConfigurationError: The URL is for PostgreSQL, and the driver is not installed.
    """

    def __init__(
        self, application: str, url: str | Callable[[], str], *, auto_migrate: bool = True
    ) -> None:
        if isinstance(url, str) and url.startswith("postgres"):
            require_driver()  # fail at startup instead of on the first request
        self._application = application
        self._url = url
        self._auto_migrate = auto_migrate
        self._starting = threading.Lock()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._thread: threading.Thread | None = None
        self._pid = 0
        self._is_hosted = False
        """True if the log runs on a server's event loop instead of its own."""
        self.on_first_use: Callable[[Log], Coroutine[Any, Any, None]] | None = None
        """Runs before any work, until it has succeeded once."""
        self._tasks: set[asyncio.Future[Any]] = set()

    @asynccontextmanager
    async def host_on_current_loop(self) -> AsyncIterator[None]:
        """Host the log on the running event loop during the block, to avoid thread switches.

        An in-memory log is not moved, because its contents would be lost when the block ends.
        """
        if self._is_hosted or self._resolve_url().startswith("memory"):
            yield
            return
        await self.close()
        with self._starting:
            self._begin(asyncio.get_running_loop(), threading.current_thread())
            self._is_hosted = True
        try:
            yield
        finally:
            await self.close()

    async def run(self, work: Work[T]) -> T:
        """Run ``work`` with the store and return its result.

        Cancelling the caller does not cancel the work.

        Raises:
            LandedError: The log cannot be opened.
            Exception: Any exception that ``work`` raises.
        """
        running: asyncio.Future[T]
        if self._is_hosted and asyncio.get_running_loop() is self._loop:
            _reject_nested_call()
            running = asyncio.ensure_future(self._with_store(work))
            self._tasks.add(running)  # the event loop holds only weak references to tasks
            running.add_done_callback(self._tasks.discard)
        else:
            running = asyncio.wrap_future(self._submit(work))
        running.add_done_callback(_retrieve_exception)  # the caller may have been cancelled
        return await asyncio.shield(running)

    async def run_on_log(self, work: Callable[[Log], Coroutine[Any, Any, T]]) -> T:
        """Run ``work`` with the log and return its result."""
        return await self.run(lambda store: work(store.log))

    def run_sync(self, work: Work[T]) -> T:
        """Run ``work`` with the store from synchronous code and return its result."""
        return self._submit(work).result()

    async def close(self) -> None:
        """Close the log. The next operation reopens it."""
        with self._starting:
            loop, self._loop = self._loop, None
            was_hosted, self._is_hosted = self._is_hosted, False
        if loop is None or loop.is_closed() or self._pid != os.getpid():
            return
        if loop is asyncio.get_running_loop():
            await self._close_log()
        else:
            await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(self._close_log(), loop))
        if not was_hosted:
            loop.call_soon_threadsafe(loop.stop)

    def _submit(self, work: Work[T]) -> Future[T]:
        _reject_nested_call()
        if self._is_hosted and threading.current_thread() is self._thread:
            raise ConfigurationError(
                "A synchronous call would block the event loop that the log runs on. Use "
                "`await landed.run(...)` or `await landed.get(...)` here."
            )
        with self._starting:
            # The thread does not survive a fork, and a server's loop may close without notice.
            is_there = self._loop is not None and not self._loop.is_closed()
            if not is_there or self._pid != os.getpid():
                loop, self._is_hosted = _LOOPS.new_event_loop(), False
                thread = threading.Thread(
                    target=_run_event_loop,
                    args=(loop,),
                    name=f"landed {self._application}",
                    daemon=True,
                )
                self._begin(loop, thread)
                thread.start()
            assert self._loop is not None
            return asyncio.run_coroutine_threadsafe(self._with_store(work), self._loop)

    def _begin(self, loop: asyncio.AbstractEventLoop, thread: threading.Thread) -> None:
        self._loop, self._thread, self._pid = loop, thread, os.getpid()
        self._log: Log | None = None
        self._opening = asyncio.Lock()

    async def _with_store(self, work: Work[T]) -> T:
        _IS_INSIDE_LOG.set(True)  # in this task only
        if self._log is None:
            async with self._opening:
                if self._log is None:
                    log = await self._connect()
                    self._store = AggregateStore(self._application, log)
                    self._log = log
        if self.on_first_use is not None:
            await self.on_first_use(self._store.log)
            self.on_first_use = None
        return await work(self._store)

    def _resolve_url(self) -> str:
        return self._url if isinstance(self._url, str) else self._url()

    async def _connect(self) -> Log:
        url = self._resolve_url()
        if url.startswith("postgres") and not self._auto_migrate:
            return await connect(url, migrate="off")
        return await connect(url)

    async def _close_log(self) -> None:
        async with self._opening:
            if self._log is not None:
                await self._log.close()


def _reject_nested_call() -> None:
    if _IS_INSIDE_LOG.get():
        raise ConfigurationError(
            "A function that takes an aggregate cannot access the log itself. Take the "
            "other aggregate as a parameter instead."
        )


def _retrieve_exception(ended: asyncio.Future[Any]) -> None:
    if not ended.cancelled():
        ended.exception()


def _run_event_loop(loop: asyncio.AbstractEventLoop) -> None:
    try:
        loop.run_forever()
    finally:
        loop.close()
