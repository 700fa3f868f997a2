"""What an exception in the application's ``key`` or ``check`` means for an upload."""

from __future__ import annotations

import logging
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from landed.aggregates.gateway.admission import defer_for_fault
from landed.base.errors import Problem, Rejected
from landed.base.redaction import log_exception
from landed.db.connections.failures import is_outage, sqlstate_of

_REQUEST_STATUSES: Final = (401, 429, 503)
"""The statuses that ask for a login or a retry, and say nothing about an event."""
_TRANSIENT_STATES: Final = ("40", "57014")
"""The SQLSTATEs of a deadlock, a serialization failure and a statement timeout."""
_LOG: Final = logging.getLogger("landed")


@contextmanager
def deferring_faults(option: str) -> Iterator[None]:
    """Defer the event if the application's ``key`` or ``check`` fails in the block.

    A ``Rejected`` passes, and so does an error that asks for a retry or a login. An outage becomes a 503.
    """
    try:
        yield
    except Exception as error:
        if _is_response(error):
            raise
        # The gateway is no view of Django REST framework, so Django would respond with 500.
        status = _find_status(error, "rest_framework.exceptions", "APIException", "status_code")
        if status == 401:
            raise Problem(
                "unauthenticated", "Sign in to send the queued events.", status=401
            ) from error
        if status in _REQUEST_STATUSES or _is_transient(error):
            log_exception(_LOG, error, "Queued events must be sent again", level=logging.WARNING)
            detail = "The server is busy or unavailable. Retry the request."
            raise Problem("temporarily_unavailable", detail, status=503, retryable=True) from error
        raise defer_for_fault(error, f"The server's {option} function has failed.") from error


def _is_response(error: Exception) -> bool:
    """Return whether the gateway or the framework must respond with an error as it is."""
    if isinstance(error, Problem):
        return isinstance(error, Rejected) or error.retryable or error.status in _REQUEST_STATUSES
    return (
        _find_status(error, "starlette.exceptions", "HTTPException", "status_code")
        or _find_status(error, "werkzeug.exceptions", "HTTPException", "code")
    ) in _REQUEST_STATUSES


def _find_status(error: Exception, module: str, name: str, attribute: str) -> int | None:
    """Return the status of a framework's HTTP error, without importing the framework.

    The class matters, because an SDK's error with status 401 is not about this request's user.
    """
    kind = getattr(sys.modules.get(module), name, ())
    return getattr(error, attribute) if isinstance(error, kind) else None


def _is_transient(error: BaseException) -> bool:
    """Return whether a database or a connection has failed in a way that needs no deploy."""
    if is_outage(error):
        return True
    causes = [error]
    while (cause := causes[-1].__cause__) is not None and cause not in causes:
        causes.append(cause)
    # SQLite also raises OperationalError for a missing table, so a driver's code comes first.
    for cause in causes:
        if isinstance(state := sqlstate_of(cause), str):
            return state.startswith(_TRANSIENT_STATES)
        if hasattr(cause, "sqlite_errorname"):
            return False
    # PEP 249 gives the class this name in every driver, and so do Django and SQLAlchemy.
    return any(
        isinstance(cause, ConnectionError | TimeoutError)
        or type(cause).__name__ == "OperationalError"
        for cause in causes
    )
