"""Lets concurrent callers on an event loop share one write."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from typing import Final

from landed.base.blocking import discard_outcome

_MEMBERS_MAX: Final = 64


class Groups[T, R]:
    """Passes the items that arrive in one iteration of an event loop to one call of ``write``.

    No item waits for another, or for an earlier group. The busier the loop is, the larger the groups are.
    """

    def __init__(self, write: Callable[[Sequence[T]], Awaitable[R]]) -> None:
        self._write = write
        self._open: dict[asyncio.AbstractEventLoop, tuple[list[T], asyncio.Task[R]]] = {}
        self._tasks: set[asyncio.Task[R]] = set()
        """An event loop holds only weak references to its tasks."""

    def join(self, item: T) -> asyncio.Task[R]:
        """Add an item to a group, and return that group's write. Await it through ``asyncio.shield``."""
        loop = asyncio.get_running_loop()
        group = self._open.get(loop)
        if group is None or len(group[0]) >= _MEMBERS_MAX or group[1].done():
            items: list[T] = []
            # Not `loop.create_task`, whose factory may start a task at once.
            task = asyncio.Task(self._close_and_write(loop, items), loop=loop, name="landed group")
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)
            task.add_done_callback(discard_outcome)
            group = self._open[loop] = items, task
        group[0].append(item)
        return group[1]

    async def _close_and_write(self, loop: asyncio.AbstractEventLoop, items: list[T]) -> R:
        if (group := self._open.get(loop)) is not None and group[0] is items:
            del self._open[loop]
        return await self._write(items)
