"""Keeps a forked process from using its parent's connections."""

from __future__ import annotations

from typing import Any

from sqlalchemy import Engine, NullPool, QueuePool, event

from landed.base.errors import ConfigurationError
from landed.base.forks import OwnedByProcess, keep_open


def forbid_use_after_fork(engine: Engine) -> None:
    """Prevent a forked child from using a SQLite engine that had an open connection in the parent.

    SQLite would believe that the child holds the parent's file locks, which can damage the file. An engine
    without connections stays usable, because servers often load the application and then fork.
    """
    _ForkGuard(engine, is_usable_in_child=False)


def reconnect_after_fork(engine: Engine) -> None:
    """Make an engine open new connections in a forked child. This is not safe with SQLite."""
    _ForkGuard(engine, is_usable_in_child=True)


class _ForkGuard(OwnedByProcess):
    __slots__ = ("_engine", "_is_usable_in_child")

    def __init__(self, engine: Engine, *, is_usable_in_child: bool) -> None:
        self._engine = engine
        self._is_usable_in_child = is_usable_in_child
        self.own()  # the pool holds a lock while it prepares its first connection
        event.listen(engine, "connect", lambda *_: self.own())

    def leave_to_parent(self) -> None:
        """Drop the connections that a forked child inherited, without closing them for the parent."""
        pool = self._engine.pool
        keep_open(pool)
        self._engine.dispose(close=False)
        # The sum is the number of open connections. `checkedin()` would wait for an inherited lock.
        is_connected = isinstance(pool, QueuePool) and pool.size() + pool.overflow() > 0
        if is_connected and not self._is_usable_in_child:
            self._engine.pool = NullPool(_reject_inherited_file)


def _reject_inherited_file() -> Any:
    raise ConfigurationError(
        "Cannot use this Landed application in a forked child, because its SQLite file was open during "
        "the fork. Call landed.close_sync() before the server forks, or load the application in each "
        "process: remove gunicorn's --preload, or add uWSGI's --lazy-apps."
    )
