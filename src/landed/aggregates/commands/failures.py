"""Classification of failed reads and writes, and their effect on the execution's state."""

from __future__ import annotations

from typing import TypeVar

from landed.aggregates.commands.catch_up import CannotFold
from landed.aggregates.commands.execution import Execution
from landed.aggregates.commands.moves import StepResult, after_read, after_write, suggests_deletion
from landed.aggregates.commands.outcomes import FaultKind
from landed.log.errors import BusyError, LogRejectedError, SequenceTakenError, VersionConflictError
from landed.shared.errors import LandedError

S = TypeVar("S")
R = TypeVar("R")


def read_failed(call: Execution[S, R], error: LandedError) -> StepResult:
    """Record a failure of a read or of the projection, and return the step result."""
    result = after_read(error)
    call.detail = str(error)
    call.known_log.is_known = False
    call.retry_after_s = _retry_after_s(error)
    if result is StepResult.BROKEN:
        code = error.code if isinstance(error, LogRejectedError) else 0
        call.broken = CannotFold(FaultKind.REJECTED, str(error), code)
    return result


def write_failed(call: Execution[S, R], error: LandedError) -> StepResult:
    """Record a write that failed or has an unknown outcome, and return the step result."""
    result = after_write(error)
    call.detail = str(error)
    call.retry_after_s = _retry_after_s(error)
    code = error.code if isinstance(error, LogRejectedError) else 0
    match result:
        case StepResult.UNKNOWN:
            call.unknown = (*call.unknown, call.attempt)
            call.known_log.is_known = False
        case StepResult.NOT_SENT | StepResult.BUSY:
            call.known_log.is_known = False
        case StepResult.TAKEN:
            call.taken = error if isinstance(error, SequenceTakenError) else None
        case StepResult.CONFLICT:
            if isinstance(error, VersionConflictError) and suggests_deletion(error, call.views):
                call.verify_missing = True
        case StepResult.REGRESSED:
            call.known_log.is_known = False
            call.broken = CannotFold(FaultKind.REGRESSED, str(error), code)
        case StepResult.MISSING:
            call.verify_missing = True
            if call.was_missing:
                call.broken = CannotFold(FaultKind.CLOSED, str(error), code)
                return StepResult.CLOSED
            call.was_missing = True
        case StepResult.WRITE_REJECTED:
            call.broken = CannotFold(FaultKind.REJECTED, str(error), code)
        case _:
            pass
    return result


def _retry_after_s(error: LandedError) -> float:
    return error.retry_after_s or 0.0 if isinstance(error, BusyError) else 0.0
