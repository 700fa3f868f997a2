"""Tells the workers of this process that something was committed, so that they need not poll for it.

A lost wake-up costs latency and nothing else: every worker also looks by itself.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

Notify = Callable[[], None]
"""Say that there may be work. From any thread; does not wait, and does not fail."""


def silent() -> None:
    """Notifies no worker."""


class Wakeup:
    """Wakes an application's workers in this process, which may run on other event loops."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._hearing: tuple[tuple[asyncio.AbstractEventLoop, Notify], ...] = ()

    @contextmanager
    def heard(self, wake: Notify) -> Iterator[None]:
        """Have ``wake`` called on this event loop at every ``notify`` within the block."""
        mine = (asyncio.get_running_loop(), wake)
        with self._lock:
            self._hearing = (*self._hearing, mine)
        try:
            yield
        finally:
            with self._lock:
                self._hearing = tuple(one for one in self._hearing if one is not mine)

    def notify(self) -> None:
        """There may be work. To be called after the commit: before it, nothing is found."""
        for loop, wake in self._hearing:
            try:
                loop.call_soon_threadsafe(wake)
            except RuntimeError:  # that loop was closed with its worker still on it
                continue
