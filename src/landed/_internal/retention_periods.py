"""How long something must be remembered: as long as it may still arrive (rule H35).

Delays add up (a producer retries, then a person replays, then a backfill looks back), so the retention
period is that of the longest path and never the largest single delay. An unknown delay makes its path
endless.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import NamedTuple

DAY_S = 24 * 3600.0


@dataclass(frozen=True, slots=True, kw_only=True)
class SourceDelays:
    """Seconds; None: not known."""

    retry_s: float | None
    """How long the producer retries one delivery."""
    transit_s: float | None = 3600.0
    """How long a delivery may be under way after it was sent."""
    replay_s: float | None = 0.0
    """How far back the producer's own console lets a person replay."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RecipientDelays:
    """Seconds; None: not known."""

    series_s: float | None
    """Attempts and questions about one effect."""
    key_retention_s: float | None
    control_retention_s: float | None = 0.0
    evidence_lag_s: float | None = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class InstallationDelays:
    """The installation's own, seconds; None: not known."""

    backlog_s: float | None = DAY_S
    operator_s: float | None = 14 * DAY_S
    """How long afterwards a person may still release, replay or requeue."""
    look_back_s: float | None = 30 * DAY_S
    audit_s: float | None = 0.0
    legal_s: float | None = 0.0
    clock_tolerance_s: float = 300.0
    erase_every_s: float = 3600.0

    @property
    def margin_s(self) -> float:
        return self.clock_tolerance_s + self.erase_every_s


@dataclass(frozen=True, slots=True, kw_only=True)
class RetentionLimits:
    """Ages at which things shall be forgotten, seconds; None: the computed ones."""

    receipts_s: float | None = None
    effects_s: float | None = None
    payloads_s: float | None = None


class ArrivalPath(NamedTuple):
    """One way by which something may still arrive. ``total_s`` None: endless."""

    name: str
    parts: tuple[tuple[str, float | None], ...]
    total_s: float | None


class RetentionPeriod(NamedTuple):
    """The binding path and its length with margin. ``length_s`` None: nothing ever ages."""

    length_s: float | None
    binding: ArrivalPath
    paths: tuple[ArrivalPath, ...]

    @property
    def unknown_inputs(self) -> tuple[str, ...]:
        """What to find out before anything may age."""
        return tuple(
            sorted({name for path in self.paths for name, span in path.parts if span is None})
        )


def receipt_retention(producer: SourceDelays, installation: InstallationDelays) -> RetentionPeriod:
    """How long a settled receipt of a producer must recognise its repeats."""
    return _longest(_receipt_paths(producer, installation), installation)


def effect_retention(
    recipient: RecipientDelays,
    sources: Iterable[SourceDelays],
    installation: InstallationDelays,
) -> RetentionPeriod:
    """How long a settled effect must be recognised: its recipient's memory, or any cause's."""
    control = _max(recipient.key_retention_s, recipient.control_retention_s)
    paths = [
        _path(
            "recipient memory",
            ("handling backlog", installation.backlog_s),
            ("attempts and questions", recipient.series_s),
            ("recipient's key or control retention", control),
            ("evidence lag", recipient.evidence_lag_s),
        )
    ]
    for producer in sources:
        paths.extend(_receipt_paths(producer, installation))
    return _longest(tuple(paths), installation)


def _receipt_paths(
    producer: SourceDelays, installation: InstallationDelays
) -> tuple[ArrivalPath, ...]:
    sent = (("producer retry", producer.retry_s), ("transit", producer.transit_s))
    return (
        _path("redelivery", *sent),
        _path(
            "replayed by people",
            *sent,
            ("producer's own replay", producer.replay_s),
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
