"""Lets concurrent callers on an event loop share one write."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from dataclasses import dataclass
from typing import Any, Final

from landed.base.blocking import discard_outcome

_MEMBERS_MAX: Final = 64
_WAIT_S: Final = 0.02
"""The longest that a group waits for the write before it, which a lock or an outage may prolong."""


_TASKS: Final[set[asyncio.Task[Any]]] = set()
"""An event loop holds only weak references to its tasks."""


def start_write[R](write: Coroutine[Any, Any, R]) -> asyncio.Task[R]:
    """Start a task in the loop's next iteration, which continues if nobody awaits it."""
    # Not `create_task`, because a loop's task factory may start a task at once.
    task = asyncio.Task(write, name="landed write")
    _TASKS.add(task)
    task.add_done_callback(_TASKS.discard)
    task.add_done_callback(discard_outcome)
    return task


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
            if self._newest.get(task.get_loop()) is group:
                del self._newest[task.get_loop()]

        task = start_write(write(None if previous is None else previous.write))
        task.add_done_callback(on_done)
        group: _Group[T, R] = _Group([], task)
        return group
