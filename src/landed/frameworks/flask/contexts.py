"""Keeps ``db.session`` in Landed's transaction, even if the application's code asks for a new session.

Flask-SQLAlchemy creates one for each application context, and after ``db.session.remove()``. Its commits
would be real, so they would repeat with every retry.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any, Final

import flask
from sqlalchemy.orm import Session

from landed.db.sessions import COMMITTED


@dataclass
class _SharedSession:
    session: Session
    registry: Any
    context: Any
    """The application context that owns the session."""
    thread: int | None
    """``None`` after the block, which a copy of the context variable may outlive."""


_SHARED: Final[ContextVar[_SharedSession | None]] = ContextVar(
    "landed_shared_session", default=None
)


@contextmanager
def sharing(session: Session) -> Iterator[None]:
    """Make ``db.session`` keep returning ``session`` on this thread, within the block.

    This holds even in a nested application context or after ``db.session.remove()``. Does nothing
    if ``session`` is not the current ``db.session``.
    """
    db = flask.current_app.extensions.get("sqlalchemy")
    registry: Any = getattr(getattr(db, "session", None), "registry", None)
    if registry is None or not registry.has() or registry() is not session:
        yield
        return
    if not isinstance(registry.createfunc, _SessionFactory):
        registry.createfunc = _SessionFactory(registry, registry.createfunc)
    shared = _SharedSession(session, registry, _current_context(), threading.get_ident())
    close = session.close
    patched_close = vars(session).get("close")

    def close_unless_nested() -> None:
        if _current_context() is shared.context:  # the teardown of a nested context also closes it
            close()

    vars(session)["close"] = close_unless_nested
    token = _SHARED.set(shared)
    try:
        yield
    finally:
        shared.thread = None
        _SHARED.reset(token)
        current_close = vars(session).pop("close", None)
        if current_close is close_unless_nested and patched_close is not None:
            vars(session)["close"] = patched_close
        registry.set(session)


def find_shared(registry: Any) -> Session | None:
    """Return the session that an enclosing ``sharing`` block provides as ``db.session``, if any."""
    shared = _SHARED.get()
    if shared is None or shared.registry is not registry or shared.thread != threading.get_ident():
        return None
    if COMMITTED in shared.session.info:
        return None  # the transaction is committed, and a listener needs another session to write
    is_same_app = getattr(_current_context(), "app", None) is shared.context.app
    return shared.session if is_same_app else None


@dataclass
class _SessionFactory:
    registry: Any
    create: Callable[[], Session]

    def __call__(self) -> Session:
        return find_shared(self.registry) or self.create()


def _current_context() -> Any:
    return flask.globals.app_ctx._get_current_object() if flask.has_app_context() else None
