"""Classification of failed reads and writes, and their effect on the execution's state."""

from __future__ import annotations

from typing import TypeVar

from landed.aggregates.commands.catch_up import CannotFold
from landed.aggregates.commands.execution import Execution
from landed.aggregates.commands.moves import Saw, after_read, after_write, is_doubtful
from landed.aggregates.commands.outcomes import FaultKind
from landed.log.errors import BusyError, LogRejectedError, SequenceTakenError, VersionConflictError
from landed.shared.errors import LandedError

S = TypeVar("S")
R = TypeVar("R")


def read_failed(call: Execution[S, R], error: LandedError) -> Saw:
    """Record a failure of a read or of the projection, and return the step result."""
    saw = after_read(error)
    call.detail = str(error)
    call.known_log.is_known = False
    call.retry_after_s = _retry_after_s(error)
    if saw is Saw.BROKEN:
        code = error.code if isinstance(error, LogRejectedError) else 0
        call.broken = CannotFold(FaultKind.REFUSED, str(error), code)
    return saw


def write_failed(call: Execution[S, R], error: LandedError) -> Saw:
    """Record a write that failed or has an unknown outcome, and return the step result."""
    saw = after_write(error)
    call.detail = str(error)
    call.retry_after_s = _retry_after_s(error)
    code = error.code if isinstance(error, LogRejectedError) else 0
    match saw:
        case Saw.UNKNOWN:
            call.unknown = (*call.unknown, call.attempt)
            call.known_log.is_known = False
        case Saw.NOT_SENT | Saw.BUSY:
            call.known_log.is_known = False
        case Saw.TAKEN:
            call.taken = error if isinstance(error, SequenceTakenError) else None
        case Saw.CONFLICT:
            if isinstance(error, VersionConflictError) and is_doubtful(error, call.views):
                call.is_doubted = True
        case Saw.REGRESSED:
            call.known_log.is_known = False
            call.broken = CannotFold(FaultKind.REGRESSED, str(error), code)
        case Saw.MISSING:
            call.is_doubted = True
            if call.was_missing:
                call.broken = CannotFold(FaultKind.CLOSED, str(error), code)
                return Saw.CLOSED
            call.was_missing = True
        case Saw.REFUSED:
            call.broken = CannotFold(FaultKind.REFUSED, str(error), code)
        case _:
            pass
    return saw


def _retry_after_s(error: LandedError) -> float:
    return error.retry_after_s or 0.0 if isinstance(error, BusyError) else 0.0
