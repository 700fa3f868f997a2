"""A cron expression in a time zone."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, tzinfo
from typing import Final
from zoneinfo import ZoneInfo

from landed.shared.errors import ConfigurationError
from landed.shared.extras import missing_extra_error

_FIELDS: Final = 5


@dataclass(frozen=True, slots=True)
class CronSchedule:
    """The ticks of a job. Daylight saving time is handled as in Debian's cron."""

    expression: str
    timezone: tzinfo
    catch_up: bool
    """Run every tick that was missed while no worker ran, instead of only the latest."""

    @classmethod
    def parse(
        cls, job: str, expression: str | None, timezone: str | tzinfo | None, *, catch_up: bool
    ) -> CronSchedule | None:
        """Validate the options of ``@landed.job``. Return ``None`` for a job without a schedule.

        Raises:
            ConfigurationError: The expression or the time zone is invalid.
        """
        if expression is None:
            if timezone is not None or catch_up:
                raise ConfigurationError(f"{job}: timezone= and catch_up= require cron=.")
            return None
        try:
            from cronsim import CronSim, CronSimError  # noqa: PLC0415  # optional dependency
        except ModuleNotFoundError as e:
            raise missing_extra_error(e) from None
        try:
            # Parsers disagree on whether a sixth field is the first or the last.
            if not isinstance(expression, str) or len(expression.split()) != _FIELDS:  # type: ignore[redundant-expr]
                raise CronSimError("Wrong number of fields")  # noqa: TRY301
            next(CronSim(expression, datetime(2000, 1, 1, tzinfo=UTC)))
        except (CronSimError, StopIteration) as e:
            raise ConfigurationError(
                f"{job}: cron={expression!r} is invalid ({str(e).lower() or 'it never matches'}). Pass "
                'minute, hour, day of month, month and day of week, as in "30 9 * * MON-FRI".'
            ) from None
        return cls(expression, _parse_timezone(job, timezone), catch_up)

    def ticks_after(self, moment: datetime) -> Iterator[datetime]:
        """Yield the ticks after an aware datetime, in UTC and strictly increasing."""
        from cronsim import CronSim  # noqa: PLC0415  # optional dependency

        for local in CronSim(self.expression, moment.astimezone(self.timezone)):
            # From within a repeated hour, the parser also yields the first occurrence of a time.
            if (tick := local.astimezone(UTC)) > moment:
                yield tick
                moment = tick


def _parse_timezone(job: str, timezone: str | tzinfo | None) -> tzinfo:
    if timezone is None or isinstance(timezone, tzinfo):
        return timezone or UTC
    try:
        return ZoneInfo(timezone)
    except (KeyError, ValueError, TypeError, OSError):
        raise ConfigurationError(
            f'{job}: timezone={timezone!r} is unknown. Pass an IANA name such as "Europe/Berlin". On a '
            "system without time zone data, install tzdata."
        ) from None
