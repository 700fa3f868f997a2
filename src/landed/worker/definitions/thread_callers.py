"""Finds the caller for which a thread works, if that thread has no copy of its context.

A pool does not record who has submitted a function, so these functions look for who waits for its result.
They only read the standard library's private attributes, and find nobody if those change.
"""

from __future__ import annotations

import asyncio
import inspect
import sys
import threading
from collections.abc import Iterator
from contextvars import Context
from types import FrameType
from typing import Final

POOL: Final = "concurrent.futures.thread"


def find_frame(module: str, function: str) -> FrameType | None:
    """Return the innermost call of a function in this thread's stack."""
    frame = inspect.currentframe()
    while frame is not None:
        if frame.f_globals.get("__name__") == module and frame.f_code.co_name == function:
            return frame
        frame = frame.f_back
    return None


def iter_awaiting_contexts(work: FrameType) -> Iterator[Context]:
    """Yield the contexts of the coroutines that await a pool's function, which the frame ``work`` runs."""
    future = getattr(work.f_locals.get("self"), "future", None)
    for callback in list(getattr(future, "_done_callbacks", ())):
        if getattr(callback, "__module__", None) == "asyncio.futures":
            for wrapper in filter(
                asyncio.isfuture, (c.cell_contents for c in callback.__closure__)
            ):
                yield from (context for _, context in getattr(wrapper, "_callbacks", None) or ())


def is_waiting_for_me(thread_id: int, *, is_in_pool: bool) -> bool:
    """Return whether another thread starts or joins this one, or waits for the pool to which this one may belong."""
    frame = sys._current_frames().get(thread_id)
    while frame is not None and frame.f_globals.get("__name__") == "threading":
        is_for_thread = frame.f_code.co_name in ("start", "join")
        if is_for_thread and frame.f_locals["self"] is threading.current_thread():
            return True
        frame = frame.f_back
    package = None if frame is None else frame.f_globals.get("__package__")
    return is_in_pool and package == "concurrent.futures"
