"""An asyncio event loop with virtual time, whose time, network and threads come from one seed.

Production code is plain asyncio: it runs here unchanged. Disorder is drawn where the run has it
(delivery, threads, faults); the ready queue stays first in, first out, because asyncio promises
that order and breaking it finds bugs that cannot occur. Time jumps to the next timer when nothing
is ready, so no test waits.

A run that leaves a task behind, an exception that was never taken, or a coroutine that was never
awaited has failed, whatever its result.
"""

from __future__ import annotations

import asyncio
import contextvars
import functools
import socket
import sys
import warnings
import weakref
from asyncio import base_events
from collections import deque
from collections.abc import Callable, Coroutine, Iterator
from concurrent.futures import Executor
from contextlib import contextmanager
from contextvars import Context, copy_context
from functools import partial
from heapq import heapify, heappop, heappush
from random import Random
from typing import Any, Final, NamedTuple, TypeVar

from msgspec import Struct

from landed._internal.clock import MonotonicMs, WallMs
from landed._internal.instrumentation import EventCallback, ignore_event
from landed.log.testing.faults import CALM, FaultSettings
from landed.log.testing.network import (
    HERE,
    LOCALHOST,
    Network,
    SimServer,
    SimTransport,
    on_host,
    this_host,
)

__all__ = [
    "RunFailedError",
    "SimLoop",
    "SimulationStuckError",
    "on_host",
    "run",
    "sim_loop",
    "this_host",
]


# --- A host's clocks, driven by the loop's virtual time.

START_WALL_MS: Final = 1_700_000_000_000
"""What every wall clock says when a run begins: a plausible date, always the same."""


class HostClock:
    """The two clocks of one host. Its wall time can step; its monotonic time cannot."""

    __slots__ = ("_now", "_offset_ms")

    def __init__(self, now: Callable[[], float]) -> None:
        self._now = now
        self._offset_ms = 0

    def wall_ms(self) -> WallMs:
        """Milliseconds since 1970, by this host's idea of it."""
        return WallMs(START_WALL_MS + int(self._now() * 1000) + self._offset_ms)

    def monotonic_ms(self) -> MonotonicMs:
        """Milliseconds of virtual time."""
        return MonotonicMs(self._now() * 1000)

    def step_wall(self, by_ms: int) -> None:
        """Move the wall clock, forwards or back, as an operator or a time server would."""
        self._offset_ms += by_ms


# --- Tasks and handles of the simulated event loop: cheaper than asyncio's, and the same in every run.


class SimTask(asyncio.Task[Any]):
    """A task whose hash does not depend on where it lies in memory.

    ``TaskGroup`` keeps its tasks in a set and cancels them in the order of that set.
    """

    def __init__(self, coro: Any, *, number: int, **options: Any) -> None:
        self._number = number
        super().__init__(coro, **options)

    def __hash__(self) -> int:
        return self._number

    def __eq__(self, other: object) -> bool:
        return self is other


class SimHandle(Struct, eq=False):
    """A callback that waits for its turn. It is used like ``asyncio.TimerHandle``, and made in C."""

    callback: Callable[..., object] | None
    """None once it is cancelled."""
    args: tuple[Any, ...]
    context: Context
    due: float

    def when(self) -> float:
        return self.due

    def cancel(self) -> None:
        self.callback, self.args = None, ()

    def cancelled(self) -> bool:
        return self.callback is None

    def get_context(self) -> Context:
        return self.context


# --- Threads of a simulated run: calls run inline, at moments drawn from the seed.
#
# An executor keeps what it promises and nothing more: calls start in the order in which they were
# handed over, at most ``max_workers`` at once. Between a call and the news of it there is time, in
# which the rest of the run already sees what the call did; with several workers the news may arrive
# in another order.

DEFAULT_WORKERS: Final = 8
"""Width of the default executor, and of executors that do not tell theirs."""


class _Call(NamedTuple):
    function: Callable[[], Any]
    future: asyncio.Future[Any]


class _Worker:
    """One thread. News of its calls comes in the order in which it ran them."""

    __slots__ = ("news_at",)

    def __init__(self) -> None:
        self.news_at = 0.0


class Threads:
    """The worker threads of one executor."""

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        executor: Executor | None,
        rng: Random,
        faults: FaultSettings,
    ) -> None:
        self._loop = loop
        self._rng = rng
        self.faults = faults
        workers: int = getattr(executor, "_max_workers", DEFAULT_WORKERS)
        self._idle = [_Worker() for _ in range(workers)]
        self._waiting: deque[_Call] = deque()

    def submit(self, function: Callable[..., Any], *args: Any) -> asyncio.Future[Any]:
        """Hand over a call. The future is done some time after the call has run."""
        future: asyncio.Future[Any] = self._loop.create_future()
        if args:
            function = functools.partial(function, *args)
        call = _Call(function, future)
        if self._idle:
            self._start(self._idle.pop(), call)
        else:
            self._waiting.append(call)
        return future

    def _start(self, worker: _Worker, call: _Call) -> None:
        self._loop.call_later(self._delay(), self._run, worker, call, context=contextvars.Context())

    def _run(self, worker: _Worker, call: _Call) -> None:
        if not call.future.cancelled():  # a call that has begun is not stopped by a cancellation
            error: BaseException | None = None
            result = None
            try:
                result = call.function()
            except BaseException as raised:  # noqa: BLE001  # raised where it is awaited, as by real executors
                error = raised
            worker.news_at = max(worker.news_at, self._loop.time() + self._delay())
            self._loop.call_at(worker.news_at, _report, call.future, result, error)
        if self._waiting:
            self._start(worker, self._waiting.popleft())
        else:
            self._idle.append(worker)

    def _delay(self) -> float:
        faults, rng = self.faults, self._rng
        low, high = faults.executor_s
        delay = low + (high - low) * rng.random()
        if faults.executor_stall and rng.random() < faults.executor_stall:
            low, high = faults.executor_stall_s
            delay += low + (high - low) * rng.random()
        return delay


def _report(future: asyncio.Future[Any], result: object, error: BaseException | None) -> None:
    if future.cancelled():
        return
    if error is None:
        future.set_result(result)
    else:
        future.set_exception(error)


# --- An asyncio event loop with virtual time, whose time, network and threads come from one seed.

T = TypeVar("T")

START_S: Final = 1000.0
"""Where virtual time begins; not 0, so that no instant reads as False."""
HORIZON_S: Final = 7 * 86_400.0
"""A run that has not ended after so much virtual time never will."""
_TURNS_MAX: Final = 200_000
"""Turns of the loop in one instant; more is a loop that never waits."""
_TIMERS_MIN: Final = 128
"""Below so many timers the cancelled ones are left where they are."""


class SimulationStuckError(RuntimeError):
    """Nothing can ever happen again, or it happens for ever, and the run is not over."""


class RunFailedError(AssertionError):
    """The run ended with a task left behind, an exception that was never taken, or the like."""


class SimLoop(base_events.BaseEventLoop):
    """A loop that is a function of its seed.

    Args:
        seed: everything drawn comes from it. The same seed and the same program give the same run.
        faults: delays and faults; calm unless said otherwise.
        note: takes facts about the network (``net.landed``, ``net.lost_after`` and so on).
        horizon_s: virtual seconds after which a run is given up.
    """

    _ready: deque[SimHandle]
    _stopping: bool
    _closed: bool
    get_debug = bool  # asked for every future: this says False without a frame of its own, as
    # does the partial by which futures are made

    def __init__(
        self,
        seed: int | str = 0,
        *,
        faults: FaultSettings = CALM,
        note: EventCallback = ignore_event,
        horizon_s: float = HORIZON_S,
    ) -> None:
        super().__init__()
        self.seed = seed
        self.faults = faults
        self.network = Network(self, self.stream("network"), faults, note)
        self.unhandled: list[str] = []
        """Exceptions that were never taken, as text."""
        self._now = START_S
        self._end = START_S + horizon_s
        self._timers: list[tuple[float, int, SimHandle]] = []
        self._timers_made = 0
        self._timers_max = _TIMERS_MIN
        self._turns = 0
        self._threads_rng = self.stream("threads")
        self._threads: dict[Executor | None, Threads] = {}
        self._clocks: dict[str, HostClock] = {}
        self._paused: dict[str, list[SimHandle]] = {}
        self._tasks_made = 0
        self._tasks: list[weakref.ref[asyncio.Task[Any]]] = []
        self.create_future = partial(asyncio.Future, loop=self)  # type: ignore[method-assign]
        self.set_task_factory(_make_task)  # type: ignore[arg-type]  # typeshed has another shape a version
        self.slow_callback_duration = float("inf")  # virtual time does not pass while code runs

    # --- time ---------------------------------------------------------------------------------

    def time(self) -> float:
        """Virtual seconds. They pass only while everything waits."""
        return self._now

    def stream(self, name: str) -> Random:
        """A generator of this run's seed, of its own for each name."""
        return Random(f"{self.seed}/{name}")  # noqa: S311  # repeatable on purpose

    def clock(self, host: str | None = None) -> HostClock:
        """The clocks of a host; of the caller's own if None."""
        return self._clocks.setdefault(host or this_host(), HostClock(self.time))

    def calm(self) -> None:
        """End all faults. What is late stays late."""
        self.faults = self.network.faults = CALM
        for host in list(self._paused):
            self.resume(host)
        for threads in self._threads.values():
            threads.faults = CALM

    def pause(self, host: str) -> None:
        """Stop a host as SIGSTOP would: nothing of it runs until ``resume``, and time goes on."""
        self._paused.setdefault(host, [])

    def resume(self, host: str) -> None:
        """Let a host go on where it stopped. What came due meanwhile runs now, in its order."""
        self._ready.extend(self._paused.pop(host, ()))

    def call_at(  # type: ignore[override]
        self,
        when: float,
        callback: Callable[..., object],
        *args: Any,
        context: Context | None = None,
    ) -> SimHandle:
        """Call at a moment; what is due at the same moment keeps its order."""
        if when is None:
            raise TypeError("when cannot be None")
        if self._closed:
            raise RuntimeError("Event loop is closed")
        timer = SimHandle(callback, args, copy_context() if context is None else context, when)
        self._timers_made = number = self._timers_made + 1
        heappush(self._timers, (when, number, timer))
        return timer

    def call_soon(  # type: ignore[override]
        self, callback: Callable[..., object], *args: Any, context: Context | None = None
    ) -> SimHandle:
        """Call in the next turn, after what is ready already."""
        if self._closed:
            raise RuntimeError("Event loop is closed")
        handle = SimHandle(callback, args, copy_context() if context is None else context, 0.0)
        self._ready.append(handle)
        return handle

    def call_later(  # type: ignore[override]
        self,
        delay: float,
        callback: Callable[..., object],
        *args: Any,
        context: Context | None = None,
    ) -> SimHandle:
        """Call after virtual seconds."""
        if self._closed:
            raise RuntimeError("Event loop is closed")
        when = self._now + delay
        timer = SimHandle(callback, args, copy_context() if context is None else context, when)
        self._timers_made = number = self._timers_made + 1
        heappush(self._timers, (when, number, timer))
        return timer

    call_soon_threadsafe = call_soon  # type: ignore[assignment]  # no thread sleeps in a selector

    def _run_once(self) -> None:
        """Turn after turn until it is stopped: move time if nothing is ready, run what is."""
        ready, paused, timers = self._ready, self._paused, self._timers
        while True:
            if ready or self._stopping:
                self._turns += 1
                if self._turns > _TURNS_MAX:
                    raise SimulationStuckError(f"{_TURNS_MAX} turns without any time passing")
            else:
                self._advance()
            while timers and timers[0][0] <= self._now:
                ready.append(heappop(timers)[2])
            for _ in range(len(ready)):
                handle = ready.popleft()
                if handle.callback is None or (paused and self._holds_back(handle)):
                    continue
                try:
                    handle.context.run(handle.callback, *handle.args)
                except (SystemExit, KeyboardInterrupt):
                    raise
                except BaseException as error:  # noqa: BLE001  # as in asyncio
                    self._report(handle, error)
            if self._stopping:
                return

    def _holds_back(self, handle: SimHandle) -> bool:
        host = handle.context.get(HERE, LOCALHOST)
        held = self._paused.get(host)
        if held is None:
            return False
        held.append(handle)
        return True

    def _report(self, handle: SimHandle, error: BaseException) -> None:
        name = getattr(handle.callback, "__qualname__", handle.callback)
        self.call_exception_handler(
            {"message": f"Exception in callback {name}", "exception": error, "handle": handle}
        )

    def _advance(self) -> None:
        timers = self._timers
        if len(timers) > self._timers_max:
            timers[:] = [entry for entry in timers if not entry[2].cancelled()]
            heapify(timers)
            self._timers_max = max(_TIMERS_MIN, 2 * len(timers))
        while timers and timers[0][2].callback is None:
            heappop(timers)
        if not timers:
            raise SimulationStuckError(
                "everything waits and nothing is to come: " + _list_tasks(self._pending())
            )
        self._turns = 0
        self._now = max(self._now, timers[0][0])
        if self._now > self._end:
            raise SimulationStuckError(
                f"not over after {self._now - START_S:.0f} virtual seconds: "
                + _list_tasks(self._pending())
            )

    # --- network ------------------------------------------------------------------------------

    async def create_server(  # type: ignore[override]
        self,
        protocol_factory: Callable[[], asyncio.BaseProtocol],
        host: str | None = None,
        port: int | None = None,
        *,
        ssl: object = None,
        sock: object = None,
        start_serving: bool = True,
        **_options: object,
    ) -> SimServer:
        """Listen on a port of the caller's host."""
        _refuse_unknown(ssl, sock)
        server = self.network.listen(protocol_factory, host, port)
        if start_serving:
            await server.start_serving()
        return server

    async def create_connection(  # type: ignore[override]
        self,
        protocol_factory: Callable[[], asyncio.BaseProtocol],
        host: str | None = None,
        port: int | None = None,
        *,
        ssl: object = None,
        sock: object = None,
        **_options: object,
    ) -> tuple[SimTransport, asyncio.BaseProtocol]:
        """Dial a host and port of the simulated network."""
        _refuse_unknown(ssl, sock)
        if host is None or port is None:
            raise ValueError("host and port must be said")
        return await self.network.connect(protocol_factory, host, port)

    async def getaddrinfo(  # type: ignore[override]
        self, host: str | None, port: int | str | None, **_options: object
    ) -> list[tuple[int, int, int, str, tuple[str, int]]]:
        """Every name is its own address."""
        address = (host or "127.0.0.1", int(port or 0))
        return [(socket.AF_INET, socket.SOCK_STREAM, socket.IPPROTO_TCP, "", address)]

    # --- threads and signals --------------------------------------------------------------------

    def run_in_executor(  # type: ignore[override]
        self, executor: Executor | None, func: Callable[..., Any], *args: Any
    ) -> asyncio.Future[Any]:
        """Run a call inline, at a moment drawn from the seed.

        Raises:
            RuntimeError: the executor is shut down.
        """
        if getattr(executor, "_shutdown", False):
            raise RuntimeError("cannot schedule new futures after shutdown")
        threads = self._threads.get(executor)
        if threads is None:
            threads = Threads(self, executor, self._threads_rng, self.faults)
            self._threads[executor] = threads
        return threads.submit(func, *args)

    def add_signal_handler(  # type: ignore[override]
        self, sig: int, callback: Callable[..., object], *args: Any
    ) -> None:
        """No signal ever comes."""

    def remove_signal_handler(self, _sig: int) -> bool:
        """No signal ever comes."""
        return False

    # --- the end of a run -----------------------------------------------------------------------

    def default_exception_handler(self, context: dict[str, Any]) -> None:
        """Remember an exception that was never taken; the run has failed."""
        error = context.get("exception")
        self.unhandled.append(f"{context.get('message')}: {error!r}")

    def run(self, main: Coroutine[Any, Any, T]) -> T:
        """Run a coroutine to its end, then see that nothing of it is left.

        Raises:
            RunFailedError: a task is still pending, an exception or a coroutine was dropped.
            SimulationStuckError: it can never end.
        """
        with _unawaited(self.unhandled):
            is_clean = False
            try:
                result = self.run_until_complete(main)
                is_clean = True
            finally:
                pending = self._pending()
                left = _list_tasks(pending)
                self._sweep(pending)
                if is_clean and pending:
                    raise RunFailedError(f"tasks left behind: {left}")
        for reference in self._tasks:
            task = reference()
            if task is not None and task._log_traceback:
                self.unhandled.append(f"the exception of {task!r} was never taken")
                task.exception()
        if self.unhandled:
            raise RunFailedError("; ".join(self.unhandled))
        return result

    def _pending(self) -> list[asyncio.Task[Any]]:
        tasks = (reference() for reference in self._tasks)
        return [task for task in tasks if task is not None and not task.done()]

    def _sweep(self, pending: list[asyncio.Task[Any]]) -> None:
        for task in pending:
            task.cancel()
        self._end = self._now + HORIZON_S
        if pending:
            self.run_until_complete(asyncio.gather(*pending, return_exceptions=True))
        self.run_until_complete(self.shutdown_asyncgens())


def run(
    main: Coroutine[Any, Any, T],
    *,
    seed: int | str = 0,
    faults: FaultSettings = CALM,
    note: EventCallback = ignore_event,
    horizon_s: float = HORIZON_S,
) -> T:
    """Run a coroutine on a fresh loop: ``asyncio.run``, as a function of a seed.

    Raises:
        RunFailedError: it left something behind.
        SimulationStuckError: it can never end.
    """
    loop = SimLoop(seed, faults=faults, note=note, horizon_s=horizon_s)
    try:
        return loop.run(main)
    finally:
        loop.close()


def sim_loop() -> SimLoop:
    """The simulated loop the caller runs on."""
    loop = asyncio.get_running_loop()
    assert isinstance(loop, SimLoop)
    return loop


def _make_task(loop: SimLoop, coro: Coroutine[Any, Any, Any], **options: Any) -> SimTask:
    loop._tasks_made += 1
    task = SimTask(coro, number=loop._tasks_made, loop=loop, **options)
    loop._tasks.append(weakref.ref(task))
    return task


def _list_tasks(tasks: list[asyncio.Task[Any]]) -> str:
    return ", ".join(f"{task.get_name()} {task.get_coro()!r}" for task in tasks) or "no task"


def _refuse_unknown(ssl: object, sock: object) -> None:
    if ssl or sock:
        raise NotImplementedError("the simulated network knows neither TLS nor ready-made sockets")


@contextmanager
def _unawaited(found: list[str]) -> Iterator[None]:
    """Collect what only a finaliser can report: coroutines that were never awaited."""

    def collect(unraisable: sys.UnraisableHookArgs) -> None:
        found.append(f"{unraisable.exc_value!r} in {unraisable.object!r}")

    before = sys.unraisablehook
    with warnings.catch_warnings():
        warnings.filterwarnings("error", "coroutine .* was never awaited", RuntimeWarning)
        sys.unraisablehook = collect
        try:
            yield
        finally:
            sys.unraisablehook = before
