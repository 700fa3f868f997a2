"""Lets concurrent callers on an event loop share one write."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from typing import Final

from landed.base.blocking import discard_outcome

_MEMBERS_MAX: Final = 64
_WAIT_S: Final = 0.02
"""The longest that a group waits for the write before it, which a lock or an outage may prolong."""


@dataclass(slots=True)
class _Group[T, R]:
    items: list[T]
    write: asyncio.Task[R]
    is_open: bool = True


class Groups[T, R]:
    """Passes the items that arrive during one call of ``write`` to its next call.

    The busier the loop is, the larger the groups are. An item that arrives at an idle time waits for no other.
    ``python -m benchmarks.fast_paths write_groups`` measures the gain.
    """

    def __init__(self, write: Callable[[Sequence[T]], Awaitable[R]]) -> None:
        self._write = write
        self._newest: dict[asyncio.AbstractEventLoop, _Group[T, R]] = {}
        self._writes: set[asyncio.Task[R]] = set()
        """An event loop holds only weak references to its tasks."""

    async def join(self, item: T) -> R:
        """Add an item to a group, and return the result of its write. A cancellation does not stop that write."""
        loop = asyncio.get_running_loop()
        group = self._newest.get(loop)
        if group is None or not group.is_open or len(group.items) >= _MEMBERS_MAX:
            group = self._newest[loop] = self._open(group)
        group.items.append(item)
        return await asyncio.shield(group.write)

    def _open(self, previous: _Group[T, R] | None) -> _Group[T, R]:
        async def write(earlier: asyncio.Task[R] | None) -> R:
            if earlier is not None:
                await asyncio.wait([earlier], timeout=_WAIT_S)
            group.is_open = False
            return await self._write(group.items)

        def on_done(task: asyncio.Task[R]) -> None:
            self._writes.discard(task)
            discard_outcome(task)
            if self._newest.get(task.get_loop()) is group:
                del self._newest[task.get_loop()]

        # Not `create_task`, because a loop's task factory may start a task at once.
        task = asyncio.Task(
            write(None if previous is None else previous.write), name="landed group"
        )
        task.add_done_callback(on_done)
        self._writes.add(task)
        group: _Group[T, R] = _Group([], task)
        return group
