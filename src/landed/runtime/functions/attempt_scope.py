"""What an application sees of each attempt: its ``around`` hooks, and one line in its log."""

from __future__ import annotations

import asyncio
import contextvars
import inspect
import logging
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext, suppress
from dataclasses import dataclass
from typing import Any, Final, Literal

from sqlalchemy.exc import DBAPIError

from landed.base.annotations import signature_of
from landed.base.errors import ConfigurationError, LandedError
from landed.base.redaction import log_exception, prepare_error, printable
from landed.runtime.functions.mail_watch import MailWatch
from landed.runtime.functions.sent_mail import SentMail

_LOG: Final = logging.getLogger("landed")
_HOOK_ERRORS: Final = (Exception, SystemExit, asyncio.CancelledError)
"""A hook awaits nothing, so a ``CancelledError`` from it is a failure of the hook."""

AttemptKind = Literal["job", "handler", "done", "effect"]


@dataclass(frozen=True, slots=True, kw_only=True)
class Attempt:
    """One call of a job, a handler, a ``done`` function or an effect, as ``@landed.around`` receives it.

    The function itself gets it from :func:`current_attempt`.

    Attributes:
        kind: ``job``, ``handler``, ``done`` or ``effect``.
        function: The name under which the work is stored. That of a handler ends in its event type,
            as in ``stripe.paid/invoice.paid``. A task of ``django.tasks`` has its import path.
        key: The key or id of the job or effect, or the sender's id of the event. A ``done`` function
            has the key of its effect. ``None`` for a batch of several tasks.
        number: The number of the attempt, from 1. An attempt that is not counted, such as one that a
            shutdown has rolled back or that has raised ``Snooze``, has the same number as the next. With
            the default retries, it restarts at 1 after a ``Snooze`` that comes at least an hour after the last
            failure, or after twice the ``backoff`` if that is longer. That also closes the task's incident.
        tenant: The tenant of the work, or ``None``.
        is_last: Whether its retries are used up, so that Landed stops if this attempt fails. ``Snooze``
            and a 429 use none. The default retries last three days. It is false for a batch of
            several tasks. Landed can also stop earlier, as at an effect's deadline or after an
            error that ``retry_on=`` does not name.
    """

    kind: AttemptKind
    function: str
    key: str | None
    number: int
    tenant: str | None
    is_last: bool = False

    def __str__(self) -> str:
        key = "(a batch)" if self.key is None else self.key
        tenant = "" if self.tenant is None else f" of {self.tenant}"
        return printable(prepare_error(f"{self.kind} {self.function} {key}{tenant}"))


_RUNNING: Final[contextvars.ContextVar[AttemptScope]] = contextvars.ContextVar(
    "landed.attempt_scope"
)


def current_attempt() -> Attempt:
    """Return the attempt of the job, handler, ``done`` function or effect that is running.

    Raises:
        LookupError: No worker or test harness has called the code, or it is on a thread that it started.
    """
    return current_scope().attempt


def is_in_attempt() -> bool:
    """Return whether a job, a handler, a ``done`` function or an effect is running."""
    return _RUNNING.get(None) is not None


def current_scope() -> AttemptScope:
    """Return the scope of the running attempt, or raise ``LookupError``."""
    if (scope := _RUNNING.get(None)) is None:
        raise LookupError(
            "No attempt is running here. Call current_attempt() in a job, a handler, a done function or "
            "an effect. In a test, run that function with the harness."
        )
    return scope


AroundHook = Callable[[Attempt], AbstractContextManager[object]]


class FunctionError(Exception):
    """A wrapper for any exception that an application's function raised."""

    def __init__(self, cause: BaseException) -> None:
        super().__init__(prepare_error(cause))
        self.cause = cause


def parse_hook(function: Callable[..., Any]) -> AroundHook:
    """Return the argument of ``@landed.around`` as a function that creates a context manager.

    Raises:
        ConfigurationError: It is async, or does not take one argument.
    """
    name = getattr(function, "__name__", "hook")
    fix = f"Write `def {name}(attempt):` with one `yield`, below @contextlib.contextmanager."
    inner = inspect.unwrap(function)
    if inspect.isasyncgenfunction(inner) or inspect.iscoroutinefunction(inner):
        raise ConfigurationError(
            f"The around hook {name} is async, so it could not surround a function on a thread. {fix}"
        )
    try:
        signature_of(function).bind("attempt")
    except TypeError:
        raise ConfigurationError(f"The around hook {name} must take one argument. {fix}") from None
    return contextmanager(function) if inspect.isgeneratorfunction(function) else function


class AttemptScope:
    """Runs the hooks around one attempt, and logs the attempt's outcome in their context.

    The outcome is known only after the hooks have ended, and often in another thread. Sentry and
    structlog keep their scopes in context variables, so the outcome is logged in a copy of the
    hooks' context.
    """

    __slots__ = ("_context", "_hooks", "attempt", "enqueued_us", "mail")

    def __init__(
        self,
        attempt: Attempt,
        hooks: Sequence[AroundHook],
        enqueued_us: int,
        mail: SentMail | None = None,
    ) -> None:
        self.attempt = attempt
        self.mail = mail
        """Records the function's mails, if what follows its failure depends on them. Those of hooks do not count."""
        self.enqueued_us = enqueued_us
        self._hooks = hooks
        self._context: contextvars.Context | None = None

    def enter(
        self, outer: Callable[[], AbstractContextManager[object]] = nullcontext
    ) -> AbstractContextManager[object]:
        """Return a context manager that sets the current attempt, and runs any hooks inside ``outer()``."""
        return self._enter_hooks(outer) if self._hooks else self._as_current(self.mail)

    @contextmanager
    def _as_current(self, mail: SentMail | None = None) -> Iterator[None]:
        token = _RUNNING.set(self)
        try:
            with MailWatch(mail):
                yield
        finally:
            _RUNNING.reset(token)

    @contextmanager
    def _enter_hooks(self, outer: Callable[[], AbstractContextManager[object]]) -> Iterator[None]:
        with outer(), self._as_current(), ExitStack() as stack:
            for hook in self._hooks:
                stack.enter_context(_IsolatedHook(hook, self.attempt))
            # Copied now too, because a thread that outlasts its timeout is logged before it ends.
            self._context = contextvars.copy_context()
            try:
                with MailWatch(self.mail):
                    yield
            finally:
                self._context = contextvars.copy_context()

    def report(self, log: Callable[[], object]) -> None:
        """Call a function that logs, with the context variables that the attempt had."""
        if self._context is None:
            log()
        else:
            self._context.run(log)


class _IsolatedHook:
    """A context manager that runs a hook, and lets it neither raise nor suppress an exception."""

    def __init__(self, hook: AroundHook, attempt: Attempt) -> None:
        self._hook = hook
        self._attempt = attempt
        self._entered = ExitStack()

    def __enter__(self) -> None:
        try:
            self._entered.enter_context(self._hook(self._attempt))
        except _HOOK_ERRORS as hook_error:
            self._log(hook_error)

    def __exit__(self, _type: object, error: BaseException | None, _traceback: object) -> None:
        if isinstance(error, FunctionError):
            error = error.cause
        elif isinstance(error, LandedError) and isinstance(error.__cause__, DBAPIError):
            error = error.__cause__  # a statement of the function has failed
        traceback = None if error is None else error.__traceback__
        try:
            self._entered.__exit__(None if error is None else type(error), error, traceback)
        except _HOOK_ERRORS as hook_error:
            if hook_error is not error:
                self._log(hook_error)
        if error is not None:
            error.__traceback__ = traceback  # an incident must not point at the hook

    def _log(self, error: BaseException) -> None:
        name = getattr(self._hook, "__name__", type(self._hook).__name__)
        message = "The around hook %s failed for %s. The attempt is not affected."
        log_exception(_LOG, error, message, name, self._attempt)


def log_attempt(attempt: Attempt, outcome: str, seconds: float) -> None:
    """Log the end of an attempt at the level INFO, with its values as attributes of the record."""
    if not _LOG.isEnabledFor(logging.INFO):
        return
    fields = {
        "kind": attempt.kind,
        "function": attempt.function,
        "key": attempt.key and prepare_error(attempt.key),
        "tenant": attempt.tenant,
        "attempt": attempt.number,
        "duration": seconds,
        "outcome": outcome,
    }
    message = "%s: attempt=%d outcome=%s duration=%.3fs"
    # The fields share one attribute, because `extra` raises for a name that a record factory has
    # set. A log filter's error is suppressed, so that the outcome is still stored.
    with suppress(Exception):
        _LOG.info(message, str(attempt), attempt.number, outcome, seconds, extra={"landed": fields})
