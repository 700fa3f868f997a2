"""The options that all of an application's functions accept, such as ``retries`` and ``timeout``."""

from __future__ import annotations

import difflib
import random
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import timedelta
from typing import Final, TypedDict

from landed.base.backoff import doubled_delay_us
from landed.base.durations import POSITIVE, parse_duration
from landed.base.errors import ConfigurationError

# PostgreSQL stores its timeouts as 32-bit milliseconds, which is just under 25 days.
_DURATION_MAX: Final = timedelta(days=24)


class LimitOptions(TypedDict, total=False):
    """The options for retries, timeouts and concurrency. Omit one, or pass ``None``, for its default.

    Attributes:
        retries: Retries after the first failed attempt, 0 or more. When they are exhausted, Landed opens
            an incident and stops. Without this option, a job, handler or ``done`` function gets an
            incident after 9 retries, and is then retried with growing delays for three days. A run
            that has sent a mail is repeated only with this option. Without it, a deploy or a recovery of the
            function also shortens a waiting retry's delay, unless you chose that delay.
        backoff: Delay before the first retry, as a ``timedelta`` or seconds, 0 or more. The delay doubles
            with each retry, up to 10 minutes (or ``backoff``, if longer), plus up to 25% of jitter.
        timeout: Time limit of one attempt, as a ``timedelta`` or seconds, more than 0. A job, handler or
            ``done`` function has 30 seconds by default, or one hour with ``atomic=False``.
            A ``def`` with ``atomic=False`` cannot be stopped, so it opens an incident and continues.
        concurrency: Attempts of this function that may run at once across all workers, 1 or more.
    """

    retries: int | None
    backoff: timedelta | float | None
    timeout: timedelta | float | None
    concurrency: int | None


class TaskOptions(LimitOptions, total=False):
    """The keywords of a job, an event handler or a ``done`` function: the limits, and those below.

    Attributes:
        atomic: Required if the function takes no session. With ``False``, it runs at least once, outside
            any transaction, and its own commits are real. With ``retries=0`` as well, it starts at most once,
            and opens an incident if a crash or an outage interrupts it. With ``True``, it runs in Landed's transaction
            through Django's ORM or Flask-SQLAlchemy's ``db.session``, and must not commit.
        batch: The most tasks that share one call and one transaction, 1 to 1,000. The function then takes
            a ``Batch``, and the limits apply to each call. A batch has only tasks that are already
            waiting and have not failed. If it fails, nothing is committed, no attempt is counted, and the
            function is called again with each task alone. On SQLite, every batch has one task.
        retry_on: An exception class, or a tuple of them. It needs ``atomic=False``. Only these errors, their
            subclasses and ``Retry`` are retried, and a timeout counts as a ``TimeoutError``. Any other failure
            opens an incident at once, including an ``ExceptionGroup``, a crash, and a shutdown that interrupts the
            function. An effect's ``retry_on`` matches no subclasses, because it must prove that nothing was executed.
    """

    atomic: bool
    batch: int | None
    retry_on: type[Exception] | tuple[type[Exception], ...] | None


@dataclass(frozen=True, slots=True, kw_only=True)
class FunctionLimits:
    """The validated retry, backoff, timeout and concurrency settings of one function.

    ``None`` means that the worker's default applies.
    """

    retries: int | None = None
    backoff_s: float | None = None
    timeout_s: float | None = None
    concurrency: int | None = None
    batch: int | None = None
    """``None`` means that the function takes a single item."""
    retry_on: tuple[type[Exception], ...] | None = None
    """``None`` means that every failure is retried."""

    @classmethod
    def parse(cls, owner: str, options: Mapping[str, object]) -> FunctionLimits:
        """Validate the ``**limits`` of a decorator. ``owner`` names the function in error messages.

        Raises:
            ConfigurationError: A value has the wrong type or is out of range.
        """
        return cls(
            retries=parse_count(owner, "retries", options.get("retries"), minimum=0),
            backoff_s=parse_seconds(owner, "backoff", options.get("backoff"), allow_zero=True),
            timeout_s=parse_seconds(owner, "timeout", options.get("timeout"), allow_zero=False),
            concurrency=parse_count(owner, "concurrency", options.get("concurrency"), minimum=1),
        )

    def retry_delay_us(self, previous_retries: int, rng: random.Random) -> int | None:
        """Return the delay before the next retry in microseconds, or ``None`` if ``backoff`` is not set."""
        if self.backoff_s is None:
            return None
        return doubled_delay_us(self.backoff_s, previous_retries, rng)


def check_options(owner: str, options: Iterable[str], known: type, *named: str) -> None:
    """Reject a keyword that is neither a key of the ``TypedDict`` ``known`` nor one of ``named``.

    Raises:
        ConfigurationError: A keyword is unknown. The message lists all options.
    """
    accepted = sorted({*known.__annotations__, *named})
    for keyword in options:
        if keyword == "batch" and keyword not in accepted:
            raise ConfigurationError(
                f"{owner}: batch= applies only to jobs, handlers and done functions, whose work can share "
                "a transaction. Remove it."
            )
        if keyword not in accepted:
            similar = difflib.get_close_matches(keyword, accepted, n=1)
            hint = f" Did you mean {similar[0]}=?" if similar else ""
            raise ConfigurationError(
                f"{owner}: unknown option {keyword}=.{hint} The options are {', '.join(accepted)}."
            )


def parse_count(owner: str, keyword: str, value: object, *, minimum: int) -> int | None:
    """Validate an option that is an integer or ``None``, and return it."""
    if value is None:
        return None
    if isinstance(value, bool) or not isinstance(value, int) or value < minimum:
        raise ConfigurationError(
            f"{owner}: {keyword}={value!r} is invalid. Pass an integer of {minimum} or more."
        )
    return value


def parse_seconds(owner: str, keyword: str, value: object, *, allow_zero: bool) -> float | None:
    """Return a worker's time limit or delay in seconds, or raise ``ConfigurationError`` if it is invalid."""
    if value is None:
        return None
    minimum = timedelta(0) if allow_zero else POSITIVE
    duration = parse_duration(owner, keyword, value, minimum=minimum, maximum=_DURATION_MAX)
    return duration.total_seconds()
