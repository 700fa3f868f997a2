"""A test helper that checks whether a worker's sequences are stable across crashes."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any, Final

from landed.log.client.embedded import EmbeddedLog
from landed.log.client.log import Log
from landed.log.limits import Limits
from landed.log.rules import Event, FeedRead
from landed.log.storage.memory import open_memory
from landed.shared.clock import SystemClock

WorkerFunction = Callable[[Log], Awaitable[None]]
"""One complete run of a worker. It sends all pending events, then returns."""

_STEPS_MAX: Final = 10_000
_FEED_LIMIT: Final = 1_000


class Killed(BaseException):
    """A simulated process crash."""


class _KillingLog:
    """A log wrapper that simulates a crash before a chosen request or before its response."""

    def __init__(self, log: Log, steps_left: int) -> None:
        self._log = log
        self._left = steps_left
        self.has_killed = False

    def _step(self) -> None:
        if self._left == 0:
            self.has_killed = True
            raise Killed
        self._left -= 1

    def __getattr__(self, name: str) -> Any:
        method = getattr(self._log, name)
        if name not in {"write", "read", "details", "feed"}:
            return method

        async def call(*arguments: Any, **options: Any) -> Any:
            self._step()
            response = await method(*arguments, **options)
            self._step()
            return response

        return call


async def assert_restart_stable(
    make_state: Callable[[], Callable[[], WorkerFunction]],
    *,
    identify: Callable[[Event], object] | None = None,
) -> int:
    """Check that a worker gives each event exactly one sequence, wherever it crashes.

    A crash is simulated before and after each call to the log, each time on fresh state. The worker
    is then restarted, and the log's events are compared with those of an uninterrupted run.

    Args:
        make_state: Creates fresh durable state with a few pending events. It returns a function
            that creates a new worker on that state, as a restart would.
        identify: Returns the logical identity of an event. Defaults to the payload.

    Returns:
        The number of crash points that were tested.

    Raises:
        AssertionError: An event was written twice or not at all.
    """
    identify = identify or (lambda event: event.value)
    expected = await _run_and_audit(make_state, identify, None)
    assert expected is not None
    assert expected, "The worker sent nothing. Add pending events to its initial state."
    for steps in range(_STEPS_MAX):
        found = await _run_and_audit(make_state, identify, steps)
        if found is None:
            return steps
        doubled = {name: numbers for name, numbers in found.items() if len(numbers) > 1}
        assert not doubled, (
            f"After a crash at step {steps}, events were written with several sequences: {doubled}"
        )
        missing = expected.keys() - found.keys()
        assert not missing, f"After a crash at step {steps}, events are missing: {missing}"
    raise AssertionError(f"The worker did not finish within {_STEPS_MAX} steps.")


async def _run_and_audit(
    make_state: Callable[[], Callable[[], WorkerFunction]],
    identify: Callable[[Event], object],
    steps: int | None,
) -> dict[object, list[int]] | None:
    """Return each event's sequences after a crash and restart, or None if no crash occurred."""
    log = EmbeddedLog(await open_memory(limits=Limits(), clock=SystemClock()))
    async with log:
        start = make_state()
        if steps is not None:
            killing: Any = _KillingLog(log, steps)
            with suppress(Killed):
                await start()(killing)
            if not killing.has_killed:
                return None
        await start()(log)
        found: dict[object, list[int]] = defaultdict(list)
        after = 0
        while True:
            page = await log.feed(FeedRead(after, _FEED_LIMIT))
            for entry in page.entries:
                for event in entry.batch.events if entry.batch else ():
                    found[identify(event)].append(event.client_seq)
            if page.is_at_end:
                return dict(found)
            after = page.next_after
