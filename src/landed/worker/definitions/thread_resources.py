"""The sessions and connections that a ``def`` can open by itself, as far as Landed knows them."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from sqlalchemy import Engine
from sqlalchemy.orm import scoped_session
from sqlalchemy.util import ThreadLocalRegistry


class ThreadResources:
    """The application's session factory, and its ``scoped_session`` if Landed was given one."""

    def __init__(self, sessions: Any = None, scoped: scoped_session[Any] | None = None) -> None:
        self._sessions = sessions
        self._scoped = scoped

    def list_engines(self) -> list[Engine]:
        """Return the application's engines of which a thread may hold a connection."""
        bind = None if self._sessions is None else self._sessions.kw.get("bind")
        return [bind] if isinstance(bind, Engine) else []

    def is_thread_clean(self) -> bool:
        """Return whether a task has left nothing on this thread, so that it may run another."""
        try:
            return self._scoped is None or not self._scoped.registry.has()
        except Exception:  # noqa: BLE001  # its `scopefunc` may need a request
            return False

    def release(self) -> None:
        """Close the session of a thread that ends, which would otherwise wait for the garbage collector.

        This may block. A session with a ``scopefunc`` stays open, because other threads may share it.
        """
        if self._scoped is not None and isinstance(self._scoped.registry, ThreadLocalRegistry):
            with suppress(Exception):  # its connection may be lost
                self._scoped.remove()
