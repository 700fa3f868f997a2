"""Outcomes that are waiting to be stored."""

from __future__ import annotations

import asyncio
from typing import Any

from landed.effects.sending import AttemptCompleter


async def test_a_closing_event_loop_does_not_wait_for_unstored_outcomes():
    """Guards against a process that hangs at its end: the loop cancels what writes, and what waits for it."""
    began = asyncio.Event()

    async def write(*_: Any) -> Any:
        began.set()
        await asyncio.Event().wait()

    completer = AttemptCompleter(write, write)
    answered: Any = object()
    waiting = [asyncio.create_task(completer.end(answered, is_resend=False)) for _ in "ab"]
    await began.wait()
    waiting.append(asyncio.create_task(completer.end(answered, is_resend=False)))
    await asyncio.sleep(0)
    for task in asyncio.all_tasks() - {asyncio.current_task()}:
        task.cancel()
    async with asyncio.timeout(60):
        await asyncio.gather(*waiting, return_exceptions=True)
    assert all(task.cancelled() for task in waiting)
