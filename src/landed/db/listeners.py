"""Delay a session's ``after_commit`` listeners while its commits are not real.

That is the case in idempotent functions, handlers and jobs, whose transaction Landed commits later.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from sqlalchemy import inspect
from sqlalchemy.exc import InvalidRequestError
from sqlalchemy.orm import Session
from sqlalchemy.orm.attributes import set_committed_value

from landed.db.sessions import Uncommitted

_LOGGER: Final = logging.getLogger("landed")
_OWN_ATTRIBUTES: Final = frozenset({*vars(Session()), "info"})

_Listener = Callable[[Session], None]
_Place = tuple[bool, Any]
"""Whether a queue is in ``session.info`` rather than an attribute of the session, and its name."""


class _Queue(NamedTuple):
    """A list, set or dict in which the application collects work for its listeners."""

    original: Any
    items: Any
    """A copy, because other listeners clear the original when a transaction ends."""


@dataclass
class _Round:
    """Consecutive commits for which each listener is called once."""

    listeners: dict[_Listener, None] = field(default_factory=dict)
    queues: dict[_Place, _Queue] = field(default_factory=dict)


class DeferredListeners:
    """A proxy that records a session's commits in place of its ``after_commit`` listeners.

    ``call`` runs the listeners later, with the attributes and queues that they would have seen.
    """

    def __init__(self, session: Session) -> None:
        self._session = session
        installed: object = session.dispatch.after_commit
        self._outer = installed if isinstance(installed, DeferredListeners) else None
        self._dispatcher = session.dispatch.after_commit.for_modify(session.dispatch)
        self.clear()
        session.dispatch.after_commit = self  # type: ignore[attr-defined]

    def __getattr__(self, name: str) -> Any:
        """Let ``event.listen`` and ``event.remove`` reach the session's own dispatcher."""
        return getattr(self._dispatcher, name)

    def __call__(self, session: Session) -> None:
        """Record a commit of the session."""
        if session.get_nested_transaction() is not None:
            return
        self.has_commit = True
        Uncommitted.of(session).on_commit(session)
        if self._dispatcher:
            self._add(_Round(dict.fromkeys(self._dispatcher), _find_queues(session)))
            # Listeners expect to read objects before the commit expires them.
            self._remember((each, vars(each)) for each in session)

    @property
    def is_due(self) -> bool:
        """Whether a listener is waiting for the real commit."""
        return bool(self._rounds)

    def clear(self) -> None:
        """Forget the recorded commits, because they were rolled back."""
        self.has_commit = False
        self._rounds: list[_Round] = []
        self._latest: dict[_Place, _Round] = {}
        self._loaded: dict[int, tuple[Any, dict[str, Any]]] = {}

    def uninstall(self) -> None:
        """Stop recording the session's commits."""
        self._session.dispatch.after_commit = self._outer or self._dispatcher  # type: ignore[attr-defined]

    def attach_objects(self) -> None:
        """Put the committed objects back into a session that was closed since."""
        for each, _ in self._loaded.values():
            with suppress(InvalidRequestError):  # it was deleted, or is in another session
                self._session.add(each)

    def call(self) -> None:
        """Call the listeners and log their errors, or pass them on to a surrounding handler."""
        session = self._session
        if self._outer is not None:
            self._outer._remember(self._loaded.values())
            for each in self._rounds:
                self._outer._add(each)
            return
        restore_loaded(self._loaded.values())
        for each in self._rounds:
            for (is_info, name), queue in each.queues.items():
                (session.info if is_info else vars(session))[name] = queue.items
            for listener in each.listeners:
                try:
                    listener(session)
                except Exception:
                    _LOGGER.exception(
                        "An after_commit listener failed. The transaction is committed."
                    )

    def _add(self, commit: _Round) -> None:
        """Add a commit to the last round, or begin another if the commit has replaced a queue."""
        earlier = {
            at: self._latest[at].queues[at] for at in commit.queues.keys() & self._latest.keys()
        }
        kept = {at for at in earlier if earlier[at].original is commit.queues[at].original}
        if not self._rounds or len(kept) < len(earlier):
            self._rounds.append(_Round())
        self._rounds[-1].listeners.update(commit.listeners)
        for at, queue in commit.queues.items():
            if at in kept:
                items = _merge(earlier[at].items, queue.items)
                self._latest[at].queues[at] = queue._replace(items=items)
            else:
                self._latest[at] = self._rounds[-1]
                self._latest[at].queues[at] = queue

    def _remember(self, objects: Iterable[tuple[Any, dict[str, Any]]]) -> None:
        for each, values in objects:  # an earlier commit may have expired some attributes
            self._loaded.setdefault(id(each), (each, {}))[1].update(values)


def _find_queues(session: Session) -> dict[_Place, _Queue]:
    found = {(True, name): value for name, value in session.info.items()}
    found |= {(False, name): vars(session)[name] for name in vars(session).keys() - _OWN_ATTRIBUTES}
    return {
        at: _Queue(value, value.copy())
        for at, value in found.items()
        if type(value) in (list, set, dict) and not str(at[1]).startswith("landed.")
    }


def _merge(earlier: Any, current: Any) -> Any:
    """Return the items of an earlier and a current copy of a queue.

    If the current list starts with the earlier list, those items appear only once.
    """
    if not isinstance(current, list):
        return earlier | current
    was_kept = len(current) >= len(earlier) and all(
        a is b for a, b in zip(earlier, current, strict=False)
    )
    return current if was_kept else earlier + current


def copy_loaded(sessions: Iterable[Session]) -> list[tuple[Any, dict[str, Any]]]:
    """Return each stored object of the sessions with its unchanged attributes, for ``restore_loaded``."""
    return [
        (each, {name: vars(each)[name] for name in inspect(each).unmodified & vars(each).keys()})
        for session in sessions
        for each in session.identity_map.values()
    ]


def restore_loaded(copies: Iterable[tuple[Any, dict[str, Any]]]) -> None:
    """Give objects their copied attributes again, if a commit or a rollback has expired them."""
    for instance, values in copies:
        state = inspect(instance)
        for name in state.unloaded & values.keys():
            # These collections are queries, so they have no loaded value.
            if getattr(state.mapper.attrs[name], "lazy", None) not in ("dynamic", "write_only"):
                set_committed_value(instance, name, values[name])
