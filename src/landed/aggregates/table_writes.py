"""Detection of a command that writes to the application's tables, and of a projection that writes to other tables.

Rows cannot commit with a command's events, and a rebuild would write a projection's other rows again.
"""

from __future__ import annotations

import functools
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass
from types import ModuleType
from typing import Any, Final

from sqlalchemy import Engine, event
from sqlalchemy.orm import InstanceState, Session

from landed._internal.errors import ConfigurationError
from landed._internal.json_values import is_model
from landed._internal.sql import find_target, is_write

_DEPTH_MAX: Final = 4
"""Reaches ``service.unit_of_work.repository.async_session.sync_session``."""


@dataclass(slots=True)
class _Command:
    name: str
    is_running: bool = True
    has_written: bool = False


_COMMAND: Final[ContextVar[_Command | None]] = ContextVar("landed_command", default=None)
_ALLOWED: Final[ContextVar[frozenset[str] | None]] = ContextVar("landed_tables", default=None)


class TableWriteError(ConfigurationError):
    """A command writes rows, or takes a session."""

    def __init__(self, name: str, problem: str = "writes to a table") -> None:
        super().__init__(
            f"{name} {problem}, but rows cannot commit atomically with the events of aggregates. "
            "Record an event, and update the table in a projection: landed.projection(...), see "
            "docs/guides/projections.md. Enqueue jobs and effects in a @landed.on handler."
        )


@contextmanager
def forbid_table_writes(
    name: str, arguments: Iterable[object], current_session: Callable[[], Session] | None
) -> Iterator[None]:
    """Raise ``TableWriteError`` if the block writes through SQLAlchemy or Django, even if it catches it.

    Args:
        name: The command's name.
        arguments: Its arguments. Changes that their sessions would flush later count as writes.
        current_session: Returns the request's session, if the application has a registry.
    """
    _watch_statements()
    sessions = _find_sessions(arguments)
    if current_session is not None:
        with suppress(RuntimeError):  # outside Flask's application context
            sessions.add(current_session())
    before = [(session, _list_changes(session)) for session in sessions]
    command = _Command(name)
    token = _COMMAND.set(command)
    try:
        yield
    finally:
        command.is_running = False
        _COMMAND.reset(token)
        for session, changes in before:
            if any(changes.get(key) != one for key, one in _list_changes(session).items()):
                session.expunge_all()  # the application's teardown may commit despite the error
                command.has_written = True
        if command.has_written:
            raise TableWriteError(name)


@contextmanager
def allow_only(tables: frozenset[str] | None) -> Iterator[None]:
    """Raise ``ConfigurationError`` if the block inserts, updates or deletes rows of other tables.

    ``tables`` has the ``bare_name`` of each. None allows all.
    """
    _watch_statements()
    token = _ALLOWED.set(tables)
    try:
        yield
    finally:
        _ALLOWED.reset(token)


def _find_sessions(values: Iterable[Any]) -> set[Session]:
    found: set[Session] = set()
    for _ in range(_DEPTH_MAX + 1):
        inner: dict[int, Any] = {}
        for value in values:
            kind = type(value)  # isinstance() would evaluate a lazy object
            if issubclass(kind, Session):
                found.add(value)
            elif kind in (list, tuple):
                inner.update((id(item), item) for item in value[:1])
            elif kind.__dictoffset__ and not issubclass(kind, type | ModuleType):
                attributes = object.__getattribute__(value, "__dict__")
                state = attributes.get("_sa_instance_state")
                if isinstance(state, InstanceState):
                    found.update([state.session] if state.session else [])
                elif not is_model(value):
                    inner.update((id(item), item) for item in list(attributes.values()))
        if not (values := list(inner.values())):
            break
    return found


def _list_changes(session: Session) -> dict[int, object]:
    """Return the changes that the session's next flush would write, by object."""
    changed = [*session.new, *filter(session.is_modified, session.dirty)]
    return {id(row): dict(vars(row)) for row in changed} | dict.fromkeys(
        map(id, session.deleted), "deleted"
    )


def _reject_write() -> None:
    if (command := _COMMAND.get()) is not None and command.is_running:
        command.has_written = True
        raise TableWriteError(command.name)


def _check_statement(statement: object) -> None:
    if _COMMAND.get() is not None and is_write(statement):
        _reject_write()
    allowed = _ALLOWED.get()
    if allowed is not None and (table := find_target(statement)) and table not in allowed:
        raise ConfigurationError(
            f"The projection writes to the table {table}, which a rebuild would not empty. Add it to "
            "tables=, or move the write to a @landed.on handler."
        )


def _watch_statements() -> None:
    _watch_sqlalchemy()
    if "django.db" in sys.modules:
        _watch_django()


@functools.cache
def _watch_sqlalchemy() -> None:
    event.listen(Engine, "before_cursor_execute", lambda _c, _k, sql, *_: _check_statement(sql))
    event.listen(Session, "before_attach", _check_attached)


def _check_attached(_session: Session, row: Any) -> None:
    if row._sa_instance_state.key is None:  # a new row, not one that is merged or read
        _reject_write()


def _watch_django() -> None:
    from django.conf import settings  # noqa: PLC0415  # optional
    from django.db import connections  # noqa: PLC0415

    if settings.configured:
        _watch_new_django_connections()
        _watch_django_commit_hooks()
        for connection in connections.all(initialized_only=True):
            _watch_django_connection(connection)


@functools.cache
def _watch_new_django_connections() -> None:
    from django.db.backends.signals import connection_created  # noqa: PLC0415  # optional

    connection_created.connect(_watch_django_connection)


@functools.cache
def _watch_django_commit_hooks() -> None:
    """Reject ``on_commit`` in a command, which would run the hook for each run and each retry."""
    from django.db.backends.base.base import BaseDatabaseWrapper  # noqa: PLC0415  # optional

    register = BaseDatabaseWrapper.on_commit

    @functools.wraps(register)
    def on_commit(*args: Any, **kwargs: Any) -> None:
        if (command := _COMMAND.get()) is not None and command.is_running:
            raise ConfigurationError(
                f"{command.name} calls on_commit, but its events do not commit in Django's "
                "transaction, so the function would run again for every retry. Record an event, and "
                "do the work in a @landed.on handler."
            )
        register(*args, **kwargs)

    BaseDatabaseWrapper.on_commit = on_commit


def _watch_django_connection(connection: Any, **_: object) -> None:
    if _execute_in_django not in connection.execute_wrappers:
        connection.execute_wrappers.insert(0, _execute_in_django)  # Django pops the last one


def _execute_in_django(execute: Callable[..., Any], statement: object, *rest: Any) -> Any:
    _check_statement(statement)
    return execute(statement, *rest)
