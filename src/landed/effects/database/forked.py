"""An engine in a forked child: its connections stay the parent's."""

from __future__ import annotations

from typing import Any

from sqlalchemy import Engine, NullPool, event

from landed.shared.forks import OwnedByProcess, keep_open


def refuse_in_child(engine: Engine) -> None:
    """Have an engine that has connected refuse to work in a forked child.

    One that has not connected yet may be used there: servers load the program first, and then fork.
    """
    owned = _Connected(engine, is_usable_in_child=False)
    event.listen(engine, "connect", lambda *_: owned.own())


def reconnect_in_child(engine: Engine) -> None:
    """Have an engine open new connections in a forked child. SQLite does not allow that."""
    owned = _Connected(engine, is_usable_in_child=True)
    event.listen(engine, "connect", lambda *_: owned.own())


class _Connected(OwnedByProcess):
    __slots__ = ("_engine", "_is_usable_in_child")

    def __init__(self, engine: Engine, *, is_usable_in_child: bool) -> None:
        self._engine = engine
        self._is_usable_in_child = is_usable_in_child

    def leave_to_parent(self) -> None:
        """Forget the connections without closing them."""
        keep_open(self._engine.pool)
        self._engine.dispose(close=False)
        if not self._is_usable_in_child:
            self._engine.pool = NullPool(self._refuse)

    def _refuse(self) -> Any:
        self.raise_if_inherited("this Landed application")
