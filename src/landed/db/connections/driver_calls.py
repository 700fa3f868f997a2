"""Runs a function that uses one of Landed's engines where that engine's driver needs it.

Landed's statements are synchronous code. With a blocking driver, it runs on a thread. With an async driver,
the whole function runs in a greenlet on the event loop that owns the connections.
"""

from __future__ import annotations

import asyncio
import contextvars
import os
import sys
import threading
from collections.abc import Callable, Coroutine, Hashable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from functools import cache
from typing import Any, Final
from weakref import WeakKeyDictionary

from sqlalchemy import Engine, event
from sqlalchemy.ext.asyncio import AsyncEngine
from sqlalchemy.util import await_only, greenlet_spawn

from landed.base import blocking
from landed.base.errors import StorageError
from landed.base.forks import PerProcess, detect_fork, is_loading_in_uwsgi
from landed.base.threads import running_loop
from landed.db.connections.deadlines import Deadline
from landed.db.connections.pools import ClosingPool, in_greenlet

Loop = asyncio.AbstractEventLoop

_THREADS_MAX: Final = 64
"""More than an allowance has connections, so that calls wait for the allowance, which has a timeout."""
_LOOP_CHECK_S: Final = 0.25
"""How often a waiting thread checks that the event loop still exists."""
_LOOP_THREAD: Final = "landed database loop"
_CLOSE_S: Final = 1.0
_STARTING: Final = PerProcess(threading.RLock)
_APPLICATION_LOOPS: Final[WeakKeyDictionary[Engine, Loop]] = WeakKeyDictionary()
_TASKS: Final[set[asyncio.Task[Any]]] = set()
"""An event loop holds only weak references to its tasks."""


def sync_engine_of(engine: Engine | AsyncEngine) -> Engine:
    """Return the engine itself, or the one inside an ``AsyncEngine``."""
    return engine.sync_engine if isinstance(engine, AsyncEngine) else engine


def use_running_loop(engine: Engine | AsyncEngine) -> None:
    """Associate the application's engine with the currently running event loop.

    Does nothing if the engine is already associated with a loop that is still running.
    """
    source = sync_engine_of(engine)
    loop = running_loop()
    recorded = _APPLICATION_LOOPS.get(source)
    if threading.current_thread().name == _LOOP_THREAD:
        return
    if loop is not None and (recorded is None or not recorded.is_running()):
        _APPLICATION_LOOPS[source] = loop


def close_pool(engine: Engine) -> None:
    """Close the idle connections now, and the others when they are returned."""
    pool = engine.pool
    with Deadline(engine, _CLOSE_S):  # asyncpg waits until the server has closed its end
        engine.dispose()  # replaces the pool, so the engine stays usable
        if not isinstance(pool, ClosingPool):  # which does this itself
            event.listen(pool, "checkin", lambda _, entry: entry.invalidate())
            pool.dispose()  # connections that were returned in between


class LoopEngine(Engine):
    """An engine whose connections belong to one event loop.

    That is normally a private loop, so that a busy application cannot delay a transaction, which holds
    locks and one of few connections. Custom connect code, such as a cloud connector, may depend on the
    application's loop. A second engine is then used while that loop runs.
    """

    source: Engine
    loop: Loop | None = None
    app_loop_engine: LoopEngine | None = None
    create_app_loop_engine: Callable[[], LoopEngine]
    needs_app_loop_engine = False

    def choose(self, *, is_blocking: bool) -> LoopEngine:
        """Return this engine, or the one for the application's loop."""
        loop = _APPLICATION_LOOPS.get(self.source)
        if not self.needs_app_loop_engine or loop is None or not loop.is_running():
            return self
        if is_blocking and loop is running_loop():
            return self
        return self.engine_for_loop(loop)

    def engine_for_loop(self, loop: Loop) -> LoopEngine:
        """Return the second engine, whose connections belong to ``loop``."""
        with _STARTING.get():
            if self.app_loop_engine is None or self.app_loop_engine.loop is not loop:
                if self.app_loop_engine is not None:
                    self.app_loop_engine.close(wait=False)
                self.app_loop_engine = self.create_app_loop_engine()
                self.app_loop_engine.loop = loop
            return self.app_loop_engine

    def submit[R](self, function: Callable[[Engine], R]) -> Future[R]:
        """Start a function on the engine's loop. Once it runs, it cannot be cancelled."""
        future: Future[R] = Future()

        async def run() -> None:
            if future.set_running_or_notify_cancel():
                try:
                    future.set_result(await greenlet_spawn(function, self))
                except asyncio.CancelledError:
                    future.set_exception(_loop_ended_error())
                except BaseException as e:  # noqa: BLE001  # raised in the caller
                    future.set_exception(e)

        def start() -> None:
            task = asyncio.create_task(run())
            _TASKS.add(task)
            task.add_done_callback(_TASKS.discard)

        loop = self.loop or _private_loop()
        loop.call_soon_threadsafe(start)
        return future

    def wait_for[R](self, future: Future[R]) -> R:
        """Return the result of ``submit``."""
        while not (future.done() or (self.loop is not None and not self.loop.is_running())):
            with suppress(TimeoutError):
                future.exception(_LOOP_CHECK_S)
        if future.done():
            return future.result()
        raise _loop_ended_error()

    def run_with_deadline(self, function: Callable[[], None]) -> None:
        """Call a function on the engine's loop, and block until it has returned."""

        def run(engine: Engine) -> None:
            with Deadline(engine, _CLOSE_S):  # asyncpg waits until the server has closed its end
                function()

        self.wait_for(self.submit(run))

    def close(self, *, wait: bool = True) -> None:
        """Close the pool. If its loop has ended, nothing can close the connections, so they are dropped."""
        if self.loop is not None and self.loop.is_closed():
            self.dispose(close=False)
            return
        future = self.submit(close_pool)
        if wait and (self.loop is None or self.loop is not running_loop()):
            self.wait_for(future)


def _loop_ended_error() -> StorageError:
    message = "The event loop of the database connection has shut down."
    return StorageError(message, is_outcome_known=False)


def start_in_background(coroutine: Coroutine[Any, Any, object]) -> None:
    """Start a coroutine on Landed's private event loop, without the caller's context variables."""
    contextvars.Context().run(asyncio.run_coroutine_threadsafe, coroutine, _private_loop())


def _private_loop() -> Loop:
    with _STARTING.get():
        return _start_loop(os.getpid())


@cache
def _start_loop(_pid: int) -> Loop:
    # Each transaction wakes this loop from another thread, which costs uvloop much less. It is not
    # imported here, because importing an old version patches `inspect`. Either loop behaves the same.
    uvloop = sys.modules.get("uvloop")
    loop: Loop = asyncio.SelectorEventLoop() if uvloop is None else uvloop.new_event_loop()
    threading.Thread(target=loop.run_forever, name=_LOOP_THREAD, daemon=True).start()
    return loop


@cache
def _start_threads(_pid: int, _group: Hashable) -> ThreadPoolExecutor:
    # Not the loop's default pool: the application's blocking calls and DNS lookups can fill that.
    return ThreadPoolExecutor(_THREADS_MAX, thread_name_prefix="landed database")


def run_sync[R](engine: Engine, function: Callable[[Engine], R]) -> R:
    """Call ``function`` with an engine that it can use, and block until it has returned."""
    detect_fork()
    if not isinstance(engine, LoopEngine):
        return function(engine)
    engine = engine.choose(is_blocking=True)
    return engine.wait_for(engine.submit(function))


async def run_async[R](
    engine: Engine, function: Callable[[Engine], R], group: Hashable = None
) -> R:
    """Call ``function`` like ``run_sync``, without blocking the caller's event loop.

    Each ``group`` has its own threads, so that calls that wait for a connection delay no other group.
    """
    detect_fork()
    if not isinstance(engine, LoopEngine):
        context = contextvars.copy_context()
        if is_loading_in_uwsgi():
            return context.run(function, engine)
        threads = _start_threads(os.getpid(), group)
        if blocking.is_blocking():
            return threads.submit(context.run, function, engine).result()
        loop = asyncio.get_running_loop()
        return await loop.run_in_executor(threads, context.run, function, engine)
    if blocking.is_blocking():
        return run_sync(engine, function)
    if engine.needs_app_loop_engine:
        use_running_loop(engine.source)
    return await asyncio.wrap_future(engine.choose(is_blocking=False).submit(function))


def call_blocking[R](function: Callable[[], R]) -> R:
    """Call application code from within a transaction, on a thread if that runs on an event loop."""
    return await_only(asyncio.to_thread(function)) if in_greenlet() else function()
