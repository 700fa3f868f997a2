"""What a failure of the database means for what was asked of it: the third answer, told straight.

Two things decide: in which phase it came, and what the server said. An answer of severity ERROR
proves that the transaction was rolled back, whichever statement it came to, the COMMIT included. No
answer, or a server that is going down, proves nothing once a COMMIT was on its way.
"""

from __future__ import annotations

from enum import Enum
from typing import Final, NamedTuple

import psycopg

from landed.shared.errors import StorageError, StorageRejectedError


class TransactionPhase(Enum):
    """How far it had got when it failed."""

    CONNECTING = "connecting"
    WORKING = "working"
    """In a transaction whose COMMIT was not sent yet."""
    COMMITTING = "committing"
    """The COMMIT, or a statement that commits itself, may have reached the server."""


class FailureKind(Enum):
    """What became of it."""

    NOT_SENT = "not sent"
    """No server took it, or the connection broke before the COMMIT: nothing was kept. Try again."""
    BUSY = "busy"
    """Rejected for now: nothing was kept, and the same again may pass."""
    REFUSED = "refused"
    """Rejected: nothing was kept, and the same again will fail until the database is changed."""
    UNKNOWN = "unknown"
    """It may have been committed. Only a look tells."""


class Why(NamedTuple):
    """A row of the table: what a code means."""

    kind: FailureKind
    reason: str
    remedy: str = ""
    """What to change at the database."""


BY_STATE: Final = {
    "40001": Why(FailureKind.BUSY, "another transaction was in the way"),
    "40P01": Why(FailureKind.BUSY, "two transactions waited for each other"),
    "55P03": Why(FailureKind.BUSY, "a lock was not to be had in time"),
    "55006": Why(FailureKind.BUSY, "something it needs is in use"),
    "57014": Why(FailureKind.BUSY, "a statement ran longer than it may (statement_timeout)"),
    "25P03": Why(
        FailureKind.NOT_SENT, "the session was idle in its transaction too long and was ended"
    ),
    "57P03": Why(FailureKind.NOT_SENT, "the server is starting or stopping"),
    "57P05": Why(FailureKind.NOT_SENT, "the session was idle too long and was ended"),
    "26000": Why(FailureKind.BUSY, "a pooler does not keep prepared statements"),
    "42P05": Why(FailureKind.BUSY, "a pooler does not keep prepared statements"),
    "53300": Why(FailureKind.BUSY, "the server has no connection left"),
    "53100": Why(FailureKind.REFUSED, "the server's disk is full", "make room on it"),
    "25006": Why(FailureKind.NOT_SENT, "this server is read-only, a standby perhaps"),
    "0A000": Why(FailureKind.NOT_SENT, "this server cannot do that, it is a standby perhaps"),
    "42501": Why(
        FailureKind.REFUSED,
        "the role lacks a right",
        "it needs CREATE on the database for the first start, then USAGE on schema landed and "
        "SELECT, INSERT, UPDATE, DELETE on its tables",
    ),
    "28P01": Why(FailureKind.REFUSED, "the password is wrong"),
    "28000": Why(FailureKind.REFUSED, "this role may not connect from here"),
    "3D000": Why(FailureKind.REFUSED, "there is no such database or role"),
    "42P01": Why(FailureKind.REFUSED, "a table is missing"),
}
"""What each code means that we know more of than its class. 25006 and 0A000 pass after a failover,
when the next connection finds the new primary."""

BY_TEXT: Final = {
    "password authentication failed": BY_STATE["28P01"],
    "no password supplied": BY_STATE["28P01"],
    "no pg_hba.conf entry": BY_STATE["28000"],
    "is not permitted to log in": BY_STATE["28000"],
    "permission denied for database": BY_STATE["28000"],
    "does not exist": BY_STATE["3D000"],
}
"""Who is not let in gets no code from the driver, only the server's words. In another language than
English they count as a connection that was not to be had."""

BY_CLASS: Final = {
    "53": Why(FailureKind.BUSY, "the server is short of something"),
    "55": Why(FailureKind.BUSY, "something it needs is in no state for it"),
    "40": Why(FailureKind.BUSY, "the transaction was rolled back"),
}
"""What a code's first two characters mean, where ``BY_STATE`` has no row."""

_LEFT_OPEN: Final = frozenset({"08007", "40003"})
"""The server itself says that it does not know."""
_IDLE: Final = frozenset({"25P03", "57P05"})
"""They end a session that waits for its client, so it has not begun to commit."""


def explain(error: BaseException, phase: TransactionPhase) -> Why:
    """Say what became of what failed with ``error``."""
    state = getattr(error, "sqlstate", None)
    if state is not None and not _may_have_committed(error, state, phase):
        listed = BY_STATE.get(state) or BY_CLASS.get(state[:2])
        if listed is not None:
            return listed
        if state.startswith(("08", "57P")):
            return Why(FailureKind.NOT_SENT, "the connection was ended")
        return Why(FailureKind.REFUSED, "the server refused it")
    if phase is TransactionPhase.COMMITTING and not _is_local(error):
        return Why(FailureKind.UNKNOWN, "the connection was lost when it may have been committed")
    if phase is TransactionPhase.CONNECTING:
        for text, known in BY_TEXT.items():
            if text in str(error):
                return known
        return Why(FailureKind.NOT_SENT, "no connection was to be had")
    if _is_local(error):
        return Why(FailureKind.REFUSED, "the driver refused it")
    return Why(FailureKind.NOT_SENT, "the connection was lost before the commit")


def storage_error(
    error: BaseException, phase: TransactionPhase, *, doing: str = ""
) -> StorageError:
    """Make the error that callers see: one line, and whether the outcome is known."""
    why = explain(error, phase)
    text = str(error).strip().partition("\n")[0]
    message = ": ".join(filter(None, (doing, why.reason, text)))
    if why.remedy:
        message += f"; {why.remedy}"
    if why.kind is FailureKind.REFUSED:
        return StorageRejectedError(message)
    return StorageError(message, is_outcome_known=why.kind is not FailureKind.UNKNOWN)


def _may_have_committed(error: BaseException, state: str, phase: TransactionPhase) -> bool:
    """Whether an answer of the server leaves open what became of a COMMIT.

    FATAL and PANIC end the session at any point of a commit: 57P01 comes when a backend is told to
    go, and 53100 as a PANIC when the write-ahead log finds no room.
    """
    if phase is not TransactionPhase.COMMITTING:
        return False
    severity = getattr(getattr(error, "diag", None), "severity_nonlocalized", None)
    if severity in {"FATAL", "PANIC"}:
        return state not in _IDLE
    return state in _LEFT_OPEN


def _is_local(error: BaseException) -> bool:
    """The driver itself refused, before a byte was sent: wrong types, wrong use."""
    return isinstance(
        error, psycopg.ProgrammingError | psycopg.DataError | psycopg.NotSupportedError
    ) and (getattr(error, "sqlstate", None) is None)
