"""The texts of a task's failure, for the log, for its row and for its incident. They decide nothing."""

from __future__ import annotations

import linecache
import logging
import re
import traceback
from dataclasses import dataclass
from pathlib import Path
from types import FrameType
from typing import Final, NamedTuple, assert_never

from landed.base.errors import OUTCOME_PENDING, KeyProblem, Problem, Rejected
from landed.base.redaction import format_without_source, log_exception, mask_urls, prepare_error
from landed.base.settings import read_setting
from landed.base.task_errors import Retry
from landed.incidents import store as incidents
from landed.incidents.kinds import IncidentKind
from landed.jobs.execution.decisions import FailureReport
from landed.jobs.execution.loaded_task import ClaimedTask
from landed.jobs.rules import endings
from landed.queue.store import tasks
from landed.queue.store.last_endings import WORKER_DIED_TEXT, LastEnding
from landed.queue.store.subscriptions import display_name
from landed.runtime.functions.source_digest import LIBRARY_FOLDERS

_TRACEBACK_CHARS: Final = 8_000
_PART_CHARS: Final = 2_000
"""The limit for one frame or message of a traceback."""
_SOURCE: Final = re.compile(r'^([ |]*)(File ".*\n)(?:\1  .*\n)+', re.MULTILINE)
"""A frame, and the source lines below it."""
_LOST_RUN: Final = (
    "The task's worker stopped or became unreachable while running it. "
    "Check what it has already done, and that it no longer runs, because a retry starts it from its "
    "beginning."
)
_HELD_BACK: Final = "Earlier calls are still running after their timeout"
NEVER_ENDED_TEXT: Final = (
    "Its thread was still running, long after its timeout, when its worker stopped."
)
_CUT_OFF_RUN: Final = "An outage of the database interrupted the task."
_CHECK_CUT_OFF_RUN: Final = (
    "Check what it has already done, because a retry starts it from its beginning."
)
_PARTLY_SAVED: Final = (
    "EarlyCommitError: The function committed on the driver's connection or in SQL, so its earlier writes "
    "are saved, and a retry repeats them. Remove that commit, or pass atomic=False. It then failed with "
)


class TaskFailure(NamedTuple):
    """A function's failure, as it is shown to operators."""

    error: str
    """The exception's type and message."""
    where: str | None
    """The last line of the application's own code, such as ``paid, in shop.py line 31``."""
    cause: str
    """Groups failures by function, exception type and line. The message is left out, since it often has an id."""


@dataclass(frozen=True, repr=False)
class FailureLogEntry:
    """A failure for the application's log. Its ``repr`` omits the message, which may contain a payload."""

    about: str
    error: str
    cause: BaseException | None

    def __repr__(self) -> str:
        return self.error if self.cause is None else type(self.cause).__name__

    def log(self, logger: logging.Logger, registration: object) -> None:
        """Log a function's failure at error level, with the exception's traceback."""
        log_exception(
            logger, self.cause, "%s failed for %s: %s", registration, self.about, self.error
        )


def describe_failure(error: BaseException, function: str) -> TaskFailure:
    """Return the message, code location and incident grouping key of a function's exception."""
    kind = type(error).__name__
    text = prepare_error(error)
    frames = [
        (frame, line_number)
        for frame, line_number in traceback.walk_tb(error.__traceback__)
        if is_application_frame(frame)
    ]
    if not frames:
        return TaskFailure(text, None, incidents.cause_digest(function, kind))
    frame, line_number = frames[-1]
    code = frame.f_code
    # The cause includes the line's text and not its number, which changes between releases.
    line = linecache.getline(code.co_filename, line_number).strip() or str(line_number)
    where = f"{code.co_name}, in {Path(code.co_filename).name} line {line_number}"
    return TaskFailure(text, where, incidents.cause_digest(function, kind, code.co_name, line))


def format_traceback(error: BaseException) -> str:
    """Return an exception's traceback from the application's first frame.

    It has no local variables, source lines or URL paths, which may hold secrets. A long one loses its
    beginning.
    """
    first_frame = error.__traceback__
    while first_frame is not None and not is_application_frame(first_frame.tb_frame):
        first_frame = first_frame.tb_next
    parts = format_without_source(error, first_frame or error.__traceback__)
    parts = [mask_urls(_SOURCE.sub(r"\1\2", part)) for part in parts]
    text = "".join(
        part if len(part) <= _PART_CHARS else f"{part[:_PART_CHARS]}…\n" for part in parts
    )
    return text if len(text) <= _TRACEBACK_CHARS else f"…{text[-_TRACEBACK_CHARS:]}"


def is_application_frame(frame: FrameType) -> bool:
    """Return whether a frame is outside Landed, the standard library and the installed packages."""
    return not frame.f_code.co_filename.startswith((*LIBRARY_FOLDERS, "<frozen"))


def _find_reason(error: BaseException) -> BaseException:
    """Return the exception that explains a failure. For a ``Retry``, that is the one it was raised from."""
    if not isinstance(error, Retry):
        return error
    reason = error.__cause__ if error.__suppress_context__ else error.__context__
    return error if reason is None else reason


def describe_ending(task: ClaimedTask, ending: endings.Ending, worker: str) -> FailureReport:
    """Return what is stored about an ending. ``worker`` is this worker's name."""
    return _write_texts(task, ending, worker)._replace(ending=_code_of(ending))


def _code_of(ending: endings.Ending) -> LastEnding:
    match ending:
        case endings.Raised(error) | endings.AfterMail(error):
            reason = _find_reason(error)
            # A KeyProblem with this code is about another call's wait, and a Rejected is the application's.
            is_own_wait = not isinstance(reason, KeyProblem | Rejected)
            is_pending = (
                is_own_wait and isinstance(reason, Problem) and reason.code == OUTCOME_PENDING
            )
            return LastEnding.PENDING_OUTCOME if is_pending else LastEnding.FAILED
        case endings.Outage(has_started=True):
            return LastEnding.CUT_OFF_RUN
        case endings.LostRun():
            return LastEnding.LOST_RUN
        case endings.KeepsCrashing() | endings.LeaseExpired():
            return LastEnding.WORKER_DIED
        case endings.NeverEnded():
            return LastEnding.NEVER_ENDED
        case endings.HeldBack():
            return LastEnding.HELD_BACK
        case _:
            return LastEnding.FAILED


def _write_texts(task: ClaimedTask, ending: endings.Ending, worker: str) -> FailureReport:
    function = task.function_name
    match ending:
        case endings.Raised(error):
            text, where, cause = describe_failure(_find_reason(error), function)
            return _build_report(task, text, cause, where)
        case endings.PartlySaved(error):
            text, where, cause = describe_failure(error, function)
            cause = incidents.cause_digest(_PARTLY_SAVED, cause)
            return _build_report(task, _PARTLY_SAVED + text, cause, where)
        case endings.AfterMail(error):
            text, where, cause = describe_failure(_find_reason(error), function)
            cause = incidents.cause_digest(IncidentKind.SENT_MAIL, cause)
            return _build_report(task, text, cause, where)
        case endings.Outage(error, has_started=False):
            text = f"It cannot start without a connection: {prepare_error(error)}"
            return _build_report(task, text, function)
        case endings.Outage(error):  # stored only if it parks the task
            text, where, _ = describe_failure(error, function)
            text = f"{_CUT_OFF_RUN} {_CHECK_CUT_OFF_RUN} It failed with {text}"
            cause = incidents.cause_digest(function, _CUT_OFF_RUN)
            return _build_report(task, text, cause, where)
        case endings.TimedOut(timeout_s):
            return _group_by_text(task, f"The handler exceeded its timeout of {timeout_s:g} s.")
        case endings.Overdue(timeout_s):
            text = f"It has exceeded its timeout of {timeout_s:g} s in the worker {worker}."
            advice = "No retry follows until that run ends. If it hangs, restart that worker."
            return _build_report(task, text, function)._replace(error=f"{text} {advice}")
        case endings.LostRun():
            return _group_by_text(task, _LOST_RUN)
        case endings.KeepsCrashing():
            return _group_by_text(task, WORKER_DIED_TEXT)
        case endings.NeverEnded():
            return _group_by_text(task, NEVER_ENDED_TEXT)
        case endings.Snoozed():
            return _build_report(task, "", function)
        case endings.Conflict(error):
            text = f"The database requested a retry of the transaction: {error}"
            return _build_report(task, text, function)
        case endings.CutOff():
            return _build_report(task, "A shutdown of its worker has cut it off again.", function)
        case endings.NotStarted(error, is_missing=True):
            text = prepare_error(str(error))
            return FailureReport(text, text, display_name(task.name))
        case endings.NotStarted(error):
            return _build_report(task, prepare_error(str(error)), function)
        case endings.HeldBack():
            report = _build_report(task, f"{_HELD_BACK} in the worker {worker}.", function)
            return report._replace(error=_HELD_BACK)
        case endings.Unreadable(text):
            release = read_setting("LANDED_RELEASE")
            description = f"release {release}: {text}" if release else f"the application: {text}"
            return FailureReport(text, description, task.claim.function, task.registration.owner)
        case endings.KeyMissing(text):  # it shares its cause with the messages that lack this key
            return FailureReport(text, text, f"{tasks.TASK}\n{text}")
        case endings.LeaseExpired():
            name = task.row.task_path or task.claim.function
            text = WORKER_DIED_TEXT
            description = f"handler {name}: {text}"
            return FailureReport(text, description, display_name(name), task.registration.owner)
        case _:
            assert_never(ending)


def _build_report(
    task: ClaimedTask, error: str, cause: str, where: str | None = None
) -> FailureReport:
    """Return a report whose incident names the task's function and its error."""
    return FailureReport(
        error, f"handler {task.name}: {error}", cause, task.registration.owner, where
    )


def _group_by_text(task: ClaimedTask, error: str) -> FailureReport:
    return _build_report(task, error, incidents.cause_digest(task.function_name, error))
