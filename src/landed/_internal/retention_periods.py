"""Calculation of how long records must be retained to detect duplicates (rule H35).

Delays accumulate: a source retries, then an operator replays, then a backfill looks back. The
retention period is therefore the longest sum of delays, not the largest single one. If a delay is
unknown, the period is unlimited.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import NamedTuple

DAY_S = 24 * 3600.0


@dataclass(frozen=True, slots=True, kw_only=True)
class SourceDelays:
    """How late a webhook provider or message broker may deliver an event again.

    Values are durations in seconds, and ``None`` means unknown.
    """

    retry_s: float | None
    """How long the source retries one delivery."""
    transit_s: float | None = 3600.0
    """How long a delivery may be in transit."""
    replay_s: float | None = 0.0
    """How far back the source's own dashboard can replay events."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RecipientDelays:
    """The time limits of an external API, such as how long it remembers an idempotency key.

    These limits determine how long Landed must retain its records of calls to that API. Values are
    durations in seconds, and ``None`` means unknown.
    """

    series_s: float | None
    """How long the attempts and lookups for one effect may take."""
    key_retention_s: float | None
    control_retention_s: float | None = 0.0
    evidence_lag_s: float | None = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class InstallationDelays:
    """The application's own delays, such as how late an operator may still replay an event.

    They determine how long records must be retained to detect duplicates. Values are in seconds,
    and ``None`` means unknown.
    """

    backlog_s: float | None = DAY_S
    operator_s: float | None = 14 * DAY_S
    """How long afterwards an operator may still release, replay or requeue an item."""
    look_back_s: float | None = 30 * DAY_S
    audit_s: float | None = 0.0
    legal_s: float | None = 0.0
    clock_tolerance_s: float = 300.0
    erase_every_s: float = 3600.0

    @property
    def margin_s(self) -> float:
        """The seconds added to every retention period to allow for clock skew and cleanup timing."""
        return self.clock_tolerance_s + self.erase_every_s


@dataclass(frozen=True, slots=True, kw_only=True)
class RetentionLimits:
    """How many seconds to retain records of events, records of external calls, and payloads.

    ``None`` means that Landed calculates the period.
    """

    receipts_s: float | None = None
    effects_s: float | None = None
    payloads_s: float | None = None


class ArrivalPath(NamedTuple):
    """One way in which a duplicate event can arrive late, such as a retry by the provider.

    ``parts`` lists each delay by name. ``total_s`` is their sum in seconds, or ``None`` if
    unbounded.
    """

    name: str
    parts: tuple[tuple[str, float | None], ...]
    total_s: float | None


class RetentionPeriod(NamedTuple):
    """How long records must be retained: the longest delay of a duplicate, plus a safety margin.

    ``length_s`` is ``None`` if they must be retained indefinitely.
    """

    length_s: float | None
    binding: ArrivalPath
    paths: tuple[ArrivalPath, ...]

    @property
    def unknown_inputs(self) -> tuple[str, ...]:
        """The names of the settings that this retention period depends on but that are ``None``.

        While any is unknown, the period cannot be calculated, so records are never removed.
        """
        return tuple(
            sorted({name for path in self.paths for name, span in path.parts if span is None})
        )


def receipt_retention(source: SourceDelays, installation: InstallationDelays) -> RetentionPeriod:
    """Return how long the records of handled events must be retained to detect redeliveries.

    This is the longest time after which the source or an operator can send an event again, or the
    audit or legal period if that is longer, plus a safety margin.
    """
    return _longest(_receipt_paths(source, installation), installation)


def effect_retention(
    recipient: RecipientDelays,
    sources: Iterable[SourceDelays],
    installation: InstallationDelays,
) -> RetentionPeriod:
    """Return how long the record of a completed external call must be retained.

    The record prevents the call from being made twice. The period depends on the API that was
    called, and on how late the events that trigger the call can be redelivered.
    """
    control = _max(recipient.key_retention_s, recipient.control_retention_s)
    paths = [
        _path(
            "recipient memory",
            ("handling backlog", installation.backlog_s),
            ("attempts and lookups", recipient.series_s),
            ("recipient's key or control retention", control),
            ("evidence lag", recipient.evidence_lag_s),
        )
    ]
    for source in sources:
        paths.extend(_receipt_paths(source, installation))
    return _longest(tuple(paths), installation)


def _receipt_paths(
    source: SourceDelays, installation: InstallationDelays
) -> tuple[ArrivalPath, ...]:
    sent = (("source retry", source.retry_s), ("transit", source.transit_s))
    return (
        _path("redelivery", *sent),
        _path(
            "manual replay",
            *sent,
            ("source replay", source.replay_s),
            ("operator recovery", installation.operator_s),
        ),
        _path(
            "backfilled",
            ("backfill look-back", installation.look_back_s),
            ("operator recovery", installation.operator_s),
        ),
        _path("audit", ("audit", installation.audit_s)),
        _path("legal", ("legal", installation.legal_s)),
    )


def _path(name: str, *parts: tuple[str, float | None]) -> ArrivalPath:
    spans = [span for _, span in parts]
    total = None if None in spans else sum(span for span in spans if span is not None)
    return ArrivalPath(name, parts, total)


def _longest(paths: tuple[ArrivalPath, ...], installation: InstallationDelays) -> RetentionPeriod:
    binding = max(paths, key=lambda c: float("inf") if c.total_s is None else c.total_s)
    length = None if binding.total_s is None else binding.total_s + installation.margin_s
    return RetentionPeriod(length, binding, paths)


def _max(*spans: float | None) -> float | None:
    return None if None in spans else max(span for span in spans if span is not None)
