"""Passes Django's persistent connections from one task to the next.

Django keeps a connection for ``CONN_MAX_AGE`` in its thread, but each task with ``atomic=False`` has a new
thread. Connecting takes several times as long as a small task.
"""

from __future__ import annotations

import threading
import time
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any, Final

from django.db import Error, connections

_IDLE_S: Final = 1.0
"""The seconds after which an unused connection is closed."""


class IdleConnections:
    """The connections to one database that no task is using. Thread-safe."""

    def __init__(self, alias: str) -> None:
        self._alias = alias
        self._lock = threading.Lock()
        self._idle: deque[tuple[float, Any]] = deque()
        self._has_closer = False

    @contextmanager
    def lend(self) -> Iterator[None]:
        """Give this thread an idle connection, and take its connection back unless the block raises."""
        # A hook, a tenant or a test may have prepared the thread's own connection.
        if self._find_own() is not None or connections.settings[self._alias]["CONN_MAX_AGE"] == 0:
            yield
            return
        with self._lock:
            wrapper = self._idle.pop()[1] if self._idle else None
        if wrapper is not None:
            connections[self._alias] = wrapper
        yield
        if (wrapper := self._find_own()) is not None:
            wrapper.close_if_unusable_or_obsolete()
            if wrapper.connection is not None:
                del connections[self._alias]
                self._keep(wrapper)

    def _find_own(self) -> Any:
        own = connections.all(initialized_only=True)
        return next((wrapper for wrapper in own if wrapper.alias == self._alias), None)

    def _keep(self, wrapper: Any) -> None:
        wrapper.queries_log.clear()
        if not wrapper.allow_thread_sharing:
            wrapper.inc_thread_sharing()
        with self._lock:
            self._idle.append((time.monotonic(), wrapper))
            if not self._has_closer:
                threading.Thread(
                    target=self._close_unused, name="landed idle connections", daemon=True
                ).start()
                self._has_closer = True

    def _close_unused(self) -> None:
        is_needed = True
        while is_needed:
            time.sleep(_IDLE_S / 2)
            unused = []
            with self._lock:
                while self._idle and self._idle[0][0] < time.monotonic() - _IDLE_S:
                    unused.append(self._idle.popleft()[1])
                is_needed = self._has_closer = bool(self._idle)
            for wrapper in unused:
                with suppress(Error):
                    wrapper.close()
