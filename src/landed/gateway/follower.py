"""A feed reader shared by all streams of a process, which ends them on server shutdown."""

from __future__ import annotations

import asyncio
import signal
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager, suppress
from typing import Any, Final, Protocol, TypeVar
from weakref import WeakSet

from landed.log.client.follower import FeedFollower, Reader
from landed.log.client.log import Log
from landed.log.rules import FeedPage, FeedRead
from landed.shared.ids import AggregateKey

T = TypeVar("T")

STOPPING_S: Final = 60.0
"""If the server is still running this long after a stop signal, streams are served again."""
READERS_MAX: Final = 256
"""Maximum concurrent streams per process."""


class RunOnLog(Protocol):
    """A callable that runs a function on the application's log."""

    async def __call__(self, work: Callable[[Log], Coroutine[Any, Any, T]], /) -> T:
        """Run ``work`` with the log and return its result."""


class Follower(FeedFollower):
    """A feed follower that runs while there are readers and the server is not shutting down."""

    def __init__(self, run_on_log: RunOnLog) -> None:
        async def position() -> int:
            return (await run_on_log(lambda log: log.info())).position

        async def feed(read: FeedRead) -> FeedPage:
            return await run_on_log(lambda log: log.feed(read))

        super().__init__(position, feed)
        self._loop: asyncio.AbstractEventLoop | None = None
        self._stopping_until = 0.0

    @property
    def is_full(self) -> bool:
        """Whether the process has reached its maximum number of readers."""
        return self._count >= READERS_MAX

    @property
    def is_stopping(self) -> bool:
        """Whether the server is shutting down, in which case current and new streams end."""
        return asyncio.get_running_loop().time() < self._stopping_until

    def end(self) -> None:
        """End all streams. Can be called from any thread."""
        loop = self._loop

        def end() -> None:
            assert loop is not None
            self._stopping_until = loop.time() + STOPPING_S
            self.miss()

        if loop is not None:
            with suppress(RuntimeError):  # the loop is closed, so its streams have already ended
                loop.call_soon_threadsafe(end)

    @contextmanager
    def reading(self, keys: set[AggregateKey]) -> Iterator[Reader]:
        """Yield a reader that receives future changes to these aggregates."""
        if self._task is None:
            self._loop = asyncio.get_running_loop()
            _end_before_stopping(self)
        with super().reading(keys) as reader:
            yield reader


_FOLLOWERS: Final[WeakSet[Follower]] = WeakSet()


def _end_before_stopping(follower: Follower) -> None:
    """End the follower's streams on SIGINT and SIGTERM.

    Servers wait for open connections before they notify the application, so an open stream would
    block shutdown.
    """
    _FOLLOWERS.add(follower)

    def wrap(before: Callable[..., object]) -> Callable[..., object]:
        def handle(number: int, frame: object) -> None:
            for one in tuple(_FOLLOWERS):
                one.end()
            before(number, frame)

        handle.is_wrapped = True  # type: ignore[attr-defined]
        return handle

    with suppress(ValueError):  # not the main thread, so the server does not use signals
        for number in (signal.SIGINT, signal.SIGTERM):
            before = signal.getsignal(number)
            if callable(before) and not hasattr(before, "is_wrapped"):
                signal.signal(number, wrap(before))
