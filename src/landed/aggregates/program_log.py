"""``ProgramLog``: a program's aggregates, on an event loop and thread of their own.

A log belongs to one event loop, and programs have many: each test brings another, and Flask has none. So
all of them ask this one. It opens the log when it is first needed. A server's own loop lives as long as
the program, and can take the log in: then no request has to change threads.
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
"""To be woken by another thread is half of what a request costs here, and uvloop does it with fewer system calls."""

_IS_ASKING: Final = ContextVar("_IS_ASKING", default=False)
"""Whether this code is called by a request to the log already, as a function that decides is."""


class ProgramLog:
    """Where the aggregates of one program live.

    Args:
        program: its name, for ever.
        url: of the log, as ``landed.connect`` takes it; or what finds it when the log is opened.
        auto_migrate: make missing tables on PostgreSQL.

    Raises:
        ConfigurationError: the log is on PostgreSQL, and its driver is not installed.
    """

    def __init__(
        self, program: str, url: str | Callable[[], str], *, auto_migrate: bool = True
    ) -> None:
        if isinstance(url, str) and url.startswith("postgres"):
            require_driver()  # now, and not at the first request
        self._program = program
        self._url = url
        self._auto_migrate = auto_migrate
        self._starting = threading.Lock()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._thread: threading.Thread | None = None
        self._pid = 0
        self._is_guest = False
        """On a server's loop, and not on one of its own."""
        self.on_first_use: Callable[[Log], Coroutine[Any, Any, None]] | None = None
        """Runs before any work, until it has succeeded once."""
        self._at_work: set[asyncio.Future[Any]] = set()

    @asynccontextmanager
    async def on_this_loop(self) -> AsyncIterator[None]:
        """Have the log on the running event loop while the block runs: a request costs half as much.

        A log in memory stays where it is, as it would end with the block.
        """
        if self._is_guest or self._found().startswith("memory"):
            yield
            return
        await self.close()
        with self._starting:
            self._begin(asyncio.get_running_loop(), threading.current_thread())
            self._is_guest = True
        try:
            yield
        finally:
            await self.close()

    async def run(self, work: Work[T]) -> T:
        """Let ``work`` use the store; it goes on to its end if the caller is cancelled.

        Raises:
            LandedError: the log cannot be opened.
            Exception: what ``work`` raises.
        """
        running: asyncio.Future[T]
        if self._is_guest and asyncio.get_running_loop() is self._loop:
            _refuse_within()
            running = asyncio.ensure_future(self._with_store(work))
            self._at_work.add(running)  # a loop alone does not keep its tasks alive
            running.add_done_callback(self._at_work.discard)
        else:
            running = asyncio.wrap_future(self._submit(work))
        running.add_done_callback(_seen)  # its caller may be gone by then
        return await asyncio.shield(running)

    async def ask(self, work: Callable[[Log], Coroutine[Any, Any, T]]) -> T:
        """``run`` for what needs the log itself."""
        return await self.run(lambda store: work(store.log))

    def run_sync(self, work: Work[T]) -> T:
        """``run`` for code without an event loop."""
        return self._submit(work).result()

    async def close(self) -> None:
        """Finish and let go of the log. The next call opens it again."""
        with self._starting:
            loop, self._loop = self._loop, None
            was_guest, self._is_guest = self._is_guest, False
        if loop is None or loop.is_closed() or self._pid != os.getpid():
            return
        if loop is asyncio.get_running_loop():
            await self._let_go()
        else:
            await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(self._let_go(), loop))
        if not was_guest:
            loop.call_soon_threadsafe(loop.stop)

    def _submit(self, work: Work[T]) -> Future[T]:
        _refuse_within()
        if self._is_guest and threading.current_thread() is self._thread:
            raise ConfigurationError(
                "this thread runs the event loop that has to answer: write `await landed.run(...)` or "
                "`await landed.get(...)` here"
            )
        with self._starting:
            # A forked child has no threads, and a server may be gone without a farewell.
            is_there = self._loop is not None and not self._loop.is_closed()
            if not is_there or self._pid != os.getpid():
                loop, self._is_guest = _LOOPS.new_event_loop(), False
                thread = threading.Thread(
                    target=_run, args=(loop,), name=f"landed {self._program}", daemon=True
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
        _IS_ASKING.set(True)  # in this task only
        if self._log is None:
            async with self._opening:
                if self._log is None:
                    log = await self._opened()
                    self._store = AggregateStore(self._program, log)
                    self._log = log
        if self.on_first_use is not None:
            await self.on_first_use(self._store.log)
            self.on_first_use = None
        return await work(self._store)

    def _found(self) -> str:
        return self._url if isinstance(self._url, str) else self._url()

    async def _opened(self) -> Log:
        url = self._found()
        if url.startswith("postgres") and not self._auto_migrate:
            return await connect(url, migrate="off")
        return await connect(url)

    async def _let_go(self) -> None:
        async with self._opening:
            if self._log is not None:
                await self._log.close()


def _refuse_within() -> None:
    if _IS_ASKING.get():
        raise ConfigurationError(
            "a function that decides asks for nothing else: take the other aggregate as a parameter"
        )


def _seen(ended: asyncio.Future[Any]) -> None:
    if not ended.cancelled():
        ended.exception()


def _run(loop: asyncio.AbstractEventLoop) -> None:
    try:
        loop.run_forever()
    finally:
        loop.close()
