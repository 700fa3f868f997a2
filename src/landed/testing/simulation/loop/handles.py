"""Tasks and handles of the simulated event loop: cheaper than asyncio's, and the same in every run."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextvars import Context
from typing import Any

from msgspec import Struct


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
