"""The ``retries``, ``backoff``, ``timeout`` and ``concurrency`` options of handlers, jobs and effects."""

from __future__ import annotations

import random
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import timedelta
from typing import Final, TypeAlias, TypedDict

from landed.shared.errors import ConfigurationError

Duration: TypeAlias = timedelta | float
"""A ``timedelta``, or a number of seconds."""

BACKOFF_MAX_S: Final = 600.0
_JITTER: Final = 0.25
# PostgreSQL stores its timeouts as 32-bit milliseconds, which is just under 25 days.
_DURATION_MAX: Final = timedelta(days=24)


class LimitOptions(TypedDict, total=False):
    """The keywords accepted as ``**limits``. Omit one, or pass ``None``, for its default.

    Attributes:
        retries: Retries after the first failed attempt, 0 or more. When they are exhausted, Landed opens
            an incident.
        backoff: Delay before the first retry, as a ``timedelta`` or seconds, 0 or more. The delay doubles
            with each retry, up to 10 minutes (or ``backoff``, if longer), plus up to 25% of jitter.
        timeout: Time limit of one attempt, as a ``timedelta`` or seconds, more than 0.
        concurrency: Attempts of this function that may run at once in one worker process, 1 or more.
            Three worker processes may run three times as many.
    """

    retries: int | None
    backoff: Duration | None
    timeout: Duration | None
    concurrency: int | None


@dataclass(frozen=True, slots=True, kw_only=True)
class Limits:
    """Validated :class:`LimitOptions`. ``None`` means that the worker's default applies."""

    retries: int | None = None
    backoff_s: float | None = None
    timeout_s: float | None = None
    concurrency: int | None = None

    @classmethod
    def parse(cls, owner: str, options: Mapping[str, object]) -> Limits:
        """Validate the ``**limits`` of a decorator. ``owner`` names the function in error messages.

        Raises:
            ConfigurationError: A keyword is unknown, or a value has the wrong type or is out of range.
        """
        for keyword in options:
            if keyword not in LimitOptions.__optional_keys__:
                raise ConfigurationError(
                    f"{owner}: unknown option {keyword}=. The limits are retries, backoff, timeout "
                    "and concurrency."
                )
        return cls(
            retries=_parse_count(owner, "retries", options.get("retries"), minimum=0),
            backoff_s=_parse_seconds(owner, "backoff", options.get("backoff"), allow_zero=True),
            timeout_s=_parse_seconds(owner, "timeout", options.get("timeout"), allow_zero=False),
            concurrency=_parse_count(owner, "concurrency", options.get("concurrency"), minimum=1),
        )

    def retry_delay_us(self, previous_retries: int, rng: random.Random) -> int | None:
        """Return the delay before the next retry in microseconds, or ``None`` if ``backoff`` is not set."""
        if self.backoff_s is None:
            return None
        step_s = min(
            self.backoff_s * (1 << min(previous_retries, 32)), max(self.backoff_s, BACKOFF_MAX_S)
        )
        return int(step_s * (1 + _JITTER * rng.random()) * 1_000_000)


def _parse_count(owner: str, keyword: str, value: object, *, minimum: int) -> int | None:
    if value is None:
        return None
    if isinstance(value, bool) or not isinstance(value, int) or value < minimum:
        raise ConfigurationError(
            f"{owner}: {keyword}={value!r} is invalid. Pass an integer of {minimum} or more."
        )
    return value


def _parse_seconds(owner: str, keyword: str, value: object, *, allow_zero: bool) -> float | None:
    if value is None:
        return None
    seconds = value.total_seconds() if isinstance(value, timedelta) else value
    if (
        isinstance(seconds, bool)
        or not isinstance(seconds, int | float)
        or not 0 <= seconds <= _DURATION_MAX.total_seconds()
        or (seconds == 0 and not allow_zero)
    ):
        raise ConfigurationError(
            f"{owner}: {keyword}={value!r} is invalid. Pass a timedelta or a number of seconds, "
            f"{'0 or more' if allow_zero else 'more than 0'} and at most {_DURATION_MAX.days} days."
        )
    return float(seconds)
