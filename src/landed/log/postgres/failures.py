"""Classification of PostgreSQL errors as rolled back or unknown outcome."""

from __future__ import annotations

from enum import Enum
from typing import Final, NamedTuple

import psycopg

from landed._internal.config import connection_fix
from landed._internal.errors import StorageError, StorageRejectedError

# A response with severity ERROR proves that the transaction was rolled back, even in response to
# COMMIT. Once COMMIT has been sent, a lost connection or a server shutdown leaves the outcome
# unknown.


class TransactionPhase(Enum):
    """How far a database transaction had progressed when an error occurred."""

    CONNECTING = "connecting"
    WORKING = "working"
    """In a transaction, before COMMIT was sent."""
    COMMITTING = "committing"
    """COMMIT or an autocommit statement may have reached the server."""


class FailureKind(Enum):
    """What a database error implies about whether the operation took effect."""

    NOT_SENT = "not sent"
    """The connection failed before COMMIT. Nothing was stored, and a retry is safe."""
    BUSY = "busy"
    """A transient error. Nothing was stored, and a retry may succeed."""
    REJECTED = "rejected"
    """A permanent error. Nothing was stored, and retries fail until the database is changed."""
    UNKNOWN = "unknown"
    """The transaction may have committed. Only a query can determine the outcome."""


class ClassifiedError(NamedTuple):
    """A classified database error: whether it is safe to retry, its cause and how to fix it."""

    kind: FailureKind
    reason: str
    remedy: str = ""
    """How to fix the error, if known."""


BY_STATE: Final = {
    "40001": ClassifiedError(FailureKind.BUSY, "serialization conflict with another transaction"),
    "40P01": ClassifiedError(FailureKind.BUSY, "deadlock between two transactions"),
    "55P03": ClassifiedError(FailureKind.BUSY, "a lock timed out"),
    "55006": ClassifiedError(FailureKind.BUSY, "a required object is in use"),
    "57014": ClassifiedError(FailureKind.BUSY, "a statement timed out (statement_timeout)"),
    "25P03": ClassifiedError(
        FailureKind.NOT_SENT, "the session was closed after idling in a transaction"
    ),
    "57P03": ClassifiedError(FailureKind.NOT_SENT, "the server is starting or stopping"),
    "57P05": ClassifiedError(FailureKind.NOT_SENT, "the session was closed after idling"),
    "26000": ClassifiedError(FailureKind.BUSY, "the pooler does not support prepared statements"),
    "42P05": ClassifiedError(FailureKind.BUSY, "the pooler does not support prepared statements"),
    "53300": ClassifiedError(FailureKind.BUSY, "the server has too many connections"),
    "53100": ClassifiedError(
        FailureKind.REJECTED, "the server's disk is full", "free some disk space"
    ),
    "25006": ClassifiedError(FailureKind.NOT_SENT, "the server is read-only, probably a standby"),
    "0A000": ClassifiedError(
        FailureKind.NOT_SENT, "the server does not support the operation and may be a standby"
    ),
    "42501": ClassifiedError(
        FailureKind.REJECTED,
        "the role lacks a privilege",
        "it needs CREATE on the database for the first start, or have the owner run "
        "`landed migrate --database URL --role ROLE`",
    ),
    "28P01": ClassifiedError(FailureKind.REJECTED, "the password is wrong"),
    "28000": ClassifiedError(
        FailureKind.REJECTED, "the role is not allowed to connect from this host"
    ),
    "3D000": ClassifiedError(FailureKind.REJECTED, "the database or role does not exist"),
    "42P01": ClassifiedError(FailureKind.REJECTED, "a table is missing"),
}
"""Classification by SQLSTATE. 25006 and 0A000 are retryable, because after a failover the next
connection reaches the new primary.
"""

BY_TEXT: Final = {
    "password authentication failed": BY_STATE["28P01"],
    "no password supplied": BY_STATE["28P01"],
    "no pg_hba.conf entry": BY_STATE["28000"],
    "is not permitted to log in": BY_STATE["28000"],
    "permission denied for database": BY_STATE["28000"],
    "does not exist": BY_STATE["3D000"],
}
"""Classification of connection errors, which have no SQLSTATE.

Messages in languages other than English are treated as a generic connection failure.
"""

BY_CLASS: Final = {
    "53": ClassifiedError(FailureKind.BUSY, "the server has insufficient resources"),
    "55": ClassifiedError(FailureKind.BUSY, "a required object is not in the right state"),
    "40": ClassifiedError(FailureKind.BUSY, "the transaction was rolled back"),
}
"""Classification by SQLSTATE class, for codes that are not in ``BY_STATE``."""

_LEFT_OPEN: Final = frozenset({"08007", "40003"})
"""Codes with which the server reports that the outcome is unknown."""
_IDLE: Final = frozenset({"25P03", "57P05"})
"""Codes that end an idle session, which cannot have started to commit."""


def classify_error(error: BaseException, phase: TransactionPhase) -> ClassifiedError:
    """Classify a database error as not sent, transient, permanent or of unknown outcome.

    ``phase`` is how far the transaction had got. For example, a lost connection is safe to retry
    before COMMIT was sent, but leaves the outcome unknown after that.
    """
    state = getattr(error, "sqlstate", None)
    if state is not None and not _may_have_committed(error, state, phase):
        classified = BY_STATE.get(state) or BY_CLASS.get(state[:2])
        if classified is not None:
            return classified
        if state.startswith(("08", "57P")):
            return ClassifiedError(FailureKind.NOT_SENT, "the connection was closed")
        return ClassifiedError(FailureKind.REJECTED, "the server rejected the statement")
    if phase is TransactionPhase.COMMITTING and not _is_local(error):
        return ClassifiedError(
            FailureKind.UNKNOWN,
            "the connection was lost, and the transaction may have been committed",
        )
    if phase is TransactionPhase.CONNECTING:
        for text, text_error in BY_TEXT.items():
            if text in str(error):
                return text_error
        return ClassifiedError(FailureKind.NOT_SENT, "could not connect")
    if _is_local(error):
        return ClassifiedError(FailureKind.REJECTED, "the driver rejected the statement")
    return ClassifiedError(FailureKind.NOT_SENT, "the connection was lost before the commit")


def storage_error(
    error: BaseException, phase: TransactionPhase, *, operation: str = ""
) -> StorageError:
    """Convert a psycopg error to a ``StorageError`` with a one-line message.

    Its ``is_outcome_known`` is ``False`` if the transaction may have committed.
    """
    classified = classify_error(error, phase)
    text = str(error).strip().partition("\n")[0]
    message = ": ".join(filter(None, (operation, classified.reason, text)))
    if classified.remedy:
        message += f"; {classified.remedy}"
    elif phase is TransactionPhase.CONNECTING:
        message += f". {connection_fix(text)}"
    if classified.kind is FailureKind.REJECTED:
        return StorageRejectedError(message)
    return StorageError(message, is_outcome_known=classified.kind is not FailureKind.UNKNOWN)


def _may_have_committed(error: BaseException, state: str, phase: TransactionPhase) -> bool:
    """Return whether a server error leaves the outcome of a COMMIT unknown.

    FATAL and PANIC can end the session at any point in a commit. Examples are 57P01 (backend
    terminated) and 53100 (no space for the write-ahead log).
    """
    if phase is not TransactionPhase.COMMITTING:
        return False
    severity = getattr(getattr(error, "diag", None), "severity_nonlocalized", None)
    if severity in {"FATAL", "PANIC"}:
        return state not in _IDLE
    return state in _LEFT_OPEN


def _is_local(error: BaseException) -> bool:
    """Return whether the driver raised the error before sending anything."""
    return isinstance(
        error, psycopg.ProgrammingError | psycopg.DataError | psycopg.NotSupportedError
    ) and (getattr(error, "sqlstate", None) is None)
