"""Delay a session's ``after_commit`` listeners while its commits are not real.

That is the case in idempotent functions, handlers and jobs, whose transaction Landed commits later.
"""

from __future__ import annotations

import logging
from collections import OrderedDict, defaultdict, deque
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import chain, islice
from typing import Any, Final, NamedTuple

from sqlalchemy import inspect
from sqlalchemy.exc import InvalidRequestError
from sqlalchemy.orm import RelationshipProperty, Session
from sqlalchemy.orm.attributes import set_committed_value

from landed.db.sessions import Uncommitted

_LOGGER: Final = logging.getLogger("landed")
_OWN_ATTRIBUTES: Final = frozenset({*vars(Session()), "info"})
_QUEUE_TYPES: Final = (list, deque, set, dict, defaultdict, OrderedDict)
CALLING_LISTENERS: Final = "landed.calling_listeners"
"""The key that is in ``session.info`` while the deferred listeners run."""

_Listener = Callable[[Session], None]
_Place = tuple[bool, Any]
"""Whether a queue is in ``session.info`` rather than an attribute of the session, and its name."""


class _Queue(NamedTuple):
    """A list, set or dict in which the application collects work for its listeners."""

    original: Any
    items: Any
    """A copy, because other listeners clear the original when a transaction ends."""
    latest: Any
    """The copy from the latest commit, whereas ``items`` may be merged from several."""

    def restore(self) -> Any:
        """Return the original if it still has these items, since other code may share it."""
        now, items = _flatten(self.original.copy()), _flatten(self.items)
        is_set = isinstance(self.items, set)
        is_same = self.original == self.items if is_set else _starts_with(now, items)
        return self.original if is_same and len(now) == len(items) else self.items


@dataclass
class _Round:
    """Consecutive commits for which each listener is called once."""

    listeners: dict[_Listener, None] = field(default_factory=dict)
    queues: dict[_Place, _Queue] = field(default_factory=dict)

    def call(self, session: Session) -> None:
        for (is_info, name), queue in self.queues.items():
            (session.info if is_info else vars(session))[name] = queue.restore()
        for listener in self.listeners:
            try:
                listener(session)
            except Exception:
                _LOGGER.exception("An after_commit listener failed. The transaction is committed.")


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
        restored = restore_loaded(self._loaded.values())
        session.info[CALLING_LISTENERS] = True
        try:
            for each in self._rounds:
                each.call(session)
        finally:
            session.info.pop(CALLING_LISTENERS, None)
            for instance, names in restored:  # the values may be older than the last commit
                if inspect(instance).persistent and instance in session:
                    session.expire(instance, names)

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
                items = _merge(earlier[at], queue.items)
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
        at: _Queue(value, value.copy(), value.copy())
        for at, value in found.items()
        if type(value) in _QUEUE_TYPES and not str(at[1]).startswith("landed.")
    }


def _merge(earlier: _Queue, current: Any) -> Any:
    """Return the items of a queue's earlier commits and those of its current copy.

    If a list still starts with the items of the latest commit, those appear only once.
    """
    if isinstance(current, set | dict):
        return earlier.items | current
    known = len(earlier.latest) if _starts_with(current, earlier.latest) else 0
    merged = earlier.items.copy()
    merged.extend(islice(current, known, None))
    return merged


def _starts_with(items: Any, start: Any) -> bool:
    return len(items) >= len(start) and all(a is b for a, b in zip(start, items, strict=False))


def _flatten(queue: Any) -> list[Any]:
    return list(chain.from_iterable(queue.items()) if isinstance(queue, dict) else queue)


def copy_loaded(sessions: Iterable[Session]) -> list[tuple[Any, dict[str, Any]]]:
    """Return each stored object of the sessions with its unchanged attributes, for ``restore_loaded``."""
    return [
        (each, {name: vars(each)[name] for name in inspect(each).unmodified & vars(each).keys()})
        for session in sessions
        for each in session.identity_map.values()
    ]


def restore_loaded(copies: Iterable[tuple[Any, dict[str, Any]]]) -> list[tuple[Any, list[str]]]:
    """Give objects their copied attributes again, if a commit or a rollback has expired them.

    Return each changed object with the names of those attributes.
    """
    restored = []
    for instance, values in copies:
        state, names = inspect(instance), []
        for name in state.unloaded & values.keys():
            attribute, value = state.mapper.attrs[name], values[name]
            if isinstance(attribute, RelationshipProperty):
                if attribute.lazy in ("dynamic", "write_only"):
                    continue  # these collections are queries, so they have no loaded value
                if attribute.uselist and isinstance(value, dict):
                    value = list(value.values())
            set_committed_value(instance, name, value)
            names.append(name)
        if names:
            restored.append((instance, names))
    return restored
