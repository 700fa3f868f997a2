"""``Tenants``: the hook that carries a tenant from the code that enqueues work to the code that runs it."""

from __future__ import annotations

import inspect
import logging
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from contextvars import ContextVar
from typing import Any, Final, NamedTuple

from sqlalchemy.ext.asyncio import AsyncSession, async_scoped_session
from sqlalchemy.orm import scoped_session

from landed.base.annotations import signature_of
from landed.base.errors import ConfigurationError, TenantError
from landed.base.redaction import log_exception, prepare_error
from landed.base.tenants import parse_tenant

_LOG: Final = logging.getLogger("landed")
_NO_TENANT_ERRORS: Final = (LookupError, AttributeError, RuntimeError)
"""What a context variable, ``session.info`` and Flask's ``g`` raise if they hold no tenant."""


class _Scope(NamedTuple):
    running: str | None = None
    """The tenant of the function that is running."""
    chosen: str | None = None
    """The tenant of the innermost ``for_tenant`` block."""


class Tenants:
    """The two functions with which Landed reads and activates your application's tenant.

    Pass it as ``Landed(..., tenants=Tenants(...))``. See docs/guides/tenants.md.

    Args:
        current: Returns the current tenant as a str, int or UUID, or ``None`` if there is none.
            A name has 1 to 63 ASCII letters, digits and ``_.@-``. The function takes no arguments,
            or the synchronous ``Session`` through which the work is enqueued.
        activate: A synchronous generator function or context manager that takes the tenant as a str.
            It is entered around each handler, job, effect, lookup and ``done`` function. To select
            the tenant in the database, read it in an ``after_begin`` listener.

    Raises:
        ConfigurationError: A function is not callable, is async, or has other parameters.
    """

    def __init__(self, *, current: Callable[..., object], activate: Callable[..., object]) -> None:
        for option, function in (("current", current), ("activate", activate)):
            inner = inspect.unwrap(function)
            is_async = inspect.iscoroutinefunction(inner) or inspect.isasyncgenfunction(inner)
            if is_async or not callable(function):
                raise ConfigurationError(
                    f"Tenants({option}=...) must be a function defined with `def`, not {function!r}."
                )
        self._current = current
        self._current_takes_session = any(
            parameter.default is parameter.empty for parameter in _positional_parameters(current)
        )
        if (
            sum(
                parameter.default is parameter.empty
                for parameter in _positional_parameters(activate)
            )
            > 1
        ):
            raise ConfigurationError(
                "Tenants(activate=...) takes only the tenant. Write `def activate(tenant)`, and select "
                'the tenant\'s rows in a listener: @event.listens_for(Session, "after_begin").'
            )
        self._activate: Callable[..., object] = (
            contextmanager(activate) if inspect.isgeneratorfunction(activate) else activate
        )
        self._scope = ContextVar("landed_tenant", default=_Scope())  # noqa: B039  # immutable

    def _read(self, db: object) -> str | None:
        if isinstance(db, scoped_session | async_scoped_session):
            db = db()
        session = db.sync_session if isinstance(db, AsyncSession) else db
        if self._current_takes_session and session is None:
            return None
        try:
            value = self._current(session) if self._current_takes_session else self._current()
        except _NO_TENANT_ERRORS:
            return None
        return None if value is None else parse_tenant(value)


def _positional_parameters(function: Callable[..., object]) -> list[inspect.Parameter]:
    try:
        parameters = signature_of(function).parameters.values()
    except ValueError:  # a built-in, such as ContextVar.get
        return []
    return [
        parameter
        for parameter in parameters
        if parameter.kind in (parameter.POSITIONAL_ONLY, parameter.POSITIONAL_OR_KEYWORD)
    ]


def resolve_tenant(tenants: Tenants | None, call: str, db: object = None) -> str | None:
    """Return the tenant that a call belongs to, or ``None`` if the application has no tenants.

    Args:
        tenants: The application's hook.
        call: The call's name for the error message, such as ``charge.later``.
        db: The call's session, if it has one.

    Raises:
        TenantError: The tenant is missing or invalid.
    """
    if tenants is None:
        return None
    scope = tenants._scope.get()
    tenant = scope.chosen or tenants._read(db) or scope.running
    if tenant is None:
        raise TenantError(
            f"{call} needs a tenant, but Tenants(current=...) found none. Set the tenant first, or "
            "write `with landed.for_tenant(name):` around the call."
        )
    return tenant


def read_tenant(tenants: Tenants | None) -> str | None:
    """Return the tenant that the application has selected outside any session, or ``None``."""
    return None if tenants is None else tenants._read(None)


@contextmanager
def choose_tenant(tenants: Tenants, tenant: object) -> Iterator[None]:
    """Make ``resolve_tenant`` return ``tenant`` within the block."""
    token = tenants._scope.set(_Scope(chosen=parse_tenant(tenant)))
    try:
        yield
    finally:
        tenants._scope.reset(token)


class ActivationError(TenantError):
    """A task's tenant could not be activated, so its function was not called."""


@contextmanager
def activate_tenant(tenants: Tenants | None, tenant: str | None) -> Iterator[None]:
    """Run the block as a task of ``tenant``, inside the application's ``activate`` hook.

    The hook always ends as if the block had succeeded. Its cleanup therefore runs without a
    ``finally``, and it cannot suppress the task's exception.

    Raises:
        ActivationError: The hook failed, selected another tenant, or is missing in this release.
    """
    if tenants is None:
        if tenant is not None:
            raise ActivationError(
                f"The work belongs to the tenant {tenant}, but this version has no tenants. Pass "
                "tenants=Tenants(...) to Landed."
            )
        yield
        return
    token = tenants._scope.set(_Scope(running=tenant))
    hook = None
    try:
        if tenant is not None:
            hook = _enter_hook(tenants, tenant)
            current_tenant = tenants._read(None)
            if current_tenant not in (None, tenant):
                raise ActivationError(
                    f"After activate({tenant!r}), current() returns {current_tenant!r}. Make both functions "
                    "of Tenants use the same name for a tenant."
                )
        yield
    finally:
        try:
            if hook is not None:
                hook.__exit__(None, None, None)
        except Exception as e:  # noqa: BLE001  # it must not replace the task's outcome
            log_exception(_LOG, e, "The cleanup of Tenants(activate=...) failed for %s.", tenant)
        tenants._scope.reset(token)


@contextmanager
def activating(tenant: str | None) -> Iterator[None]:
    """Convert an exception of the block, which selects a tenant, to ``ActivationError``."""
    try:
        yield
    except Exception as e:
        if tenant is None:
            raise
        raise ActivationError(
            f"The tenant {tenant} could not be activated: {prepare_error(e)}"
        ) from e


def _enter_hook(tenants: Tenants, tenant: str) -> AbstractContextManager[Any]:
    with activating(tenant):
        hook = tenants._activate(tenant)
        if isinstance(hook, AbstractContextManager):
            hook.__enter__()
            return hook
    raise ActivationError(
        "Tenants(activate=...) must be a generator function or return a context manager. Select the "
        "tenant, then write `yield`, then undo whatever would outlast the transaction."
    )
