"""How long what is declared must be remembered, and what follows.

Limits that would erase records too early are refused; what is old enough is erased after its retention period, or at the limit.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

from landed.effects.declaring.registry import Registry
from landed.effects.rules.contract import Contract
from landed.effects.rules.retention_periods import (
    DAY_S,
    InstallationDelays,
    ProducerDelays,
    RecipientDelays,
    RetentionLimits,
    RetentionPeriod,
    effect_retention,
    receipt_retention,
)
from landed.shared.errors import ConfigurationError
from landed.webhooks.deliveries.producers import Producer
from landed.webhooks.records.retention import RetentionPolicy


@dataclass(frozen=True, slots=True, kw_only=True)
class RetentionPeriods:
    """Return all of the application's retention periods."""

    receipts: Mapping[str, RetentionPeriod] = field(default_factory=dict)
    """By namespace."""
    effects: Mapping[str, RetentionPeriod] = field(default_factory=dict)
    """By recipient."""


def periods_of(registry: Registry, installation: InstallationDelays) -> RetentionPeriods:
    """Compute the retention periods of what is declared.

    Any producer may cause an effect at any recipient: handlers say which only when they run.
    """
    producers = {name: spans_of(producer) for name, producer in registry.producers.items()}
    return RetentionPeriods(
        receipts={
            name: receipt_retention(spans, installation) for name, spans in producers.items()
        },
        effects={
            name: effect_retention(memory_of(contract), producers.values(), installation)
            for name, contract in registry.recipients.items()
        },
    )


def spans_of(producer: Producer) -> ProducerDelays:
    """What a producer's declaration says of late deliveries."""
    return ProducerDelays(
        retry_s=producer.retry_s, transit_s=producer.transit_s, replay_s=producer.replay_s
    )


def memory_of(contract: Contract) -> RecipientDelays:
    """What a contract says of the recipient's memory; without keys there is none to outlast."""
    controls = [
        control.retention_s
        for control in (contract.fence, contract.tombstone)
        if control is not None
    ]
    known = [span for span in controls if span is not None]
    return RecipientDelays(
        series_s=contract.retry_window_s,
        key_retention_s=0.0 if contract.key is None else contract.key.retention_s,
        control_retention_s=max(known, default=0.0) if len(known) == len(controls) else None,
    )


def policy_of(registry: Registry) -> RetentionPolicy:
    """At which ages the housekeeper may erase: the declared limits, or the computed periods."""
    installation, limits = registry.installation, registry.limits
    periods = periods_of(registry, installation)
    return RetentionPolicy(
        payload_us=_us(limits.payloads_s, installation.operator_s),
        receipts_us={n: _us(limits.receipts_s, p.length_s) for n, p in periods.receipts.items()},
        effects_us={n: _us(limits.effects_s, p.length_s) for n, p in periods.effects.items()},
    )


def check_retention(registry: Registry) -> None:
    """Refuse to work under settings that forget what may still arrive (rule H36).

    Raises:
        ConfigurationError: one sentence with every limit that is too low, and the numbers.
    """
    refused = list(unsafe(registry, registry.installation, registry.limits))
    if refused:
        raise ConfigurationError(
            f"Landed would erase records too early: {'; '.join(refused)}. Change the limits or the "
            "declarations; 'landed retention explain' shows every path"
        )


def unsafe(
    registry: Registry, installation: InstallationDelays, limits: RetentionLimits
) -> Iterator[str]:
    """Say which limits would forget something that may still arrive; each line names the numbers."""
    periods = periods_of(registry, installation)
    for kind, limit, found in (
        ("receipts of", limits.receipts_s, periods.receipts),
        ("effects at", limits.effects_s, periods.effects),
    ):
        if limit is None:
            continue
        for name, period in sorted(found.items()):
            yield from _below(f"{kind} {name}", limit, period)
    for name, producer in sorted(registry.producers.items()):
        if None not in (limits.receipts_s, producer.retry_s) and (
            producer.retry_s > limits.receipts_s  # type: ignore[operator]  # neither is None here
        ):
            yield (
                f"{name} retries for {days(producer.retry_s)}, longer than the "
                f"{days(limits.receipts_s)} that its receipts would live"
            )
    operator_s = 0.0 if installation.operator_s is None else installation.operator_s
    if limits.payloads_s is not None and limits.payloads_s < operator_s:
        yield (
            f"payloads would go after {days(limits.payloads_s)}, but a person may need them for "
            f"{days(operator_s)}"
        )
    for name, contract in sorted(registry.recipients.items()):
        retention_s = None if contract.key is None else contract.key.retention_s
        if retention_s is not None and contract.retry_window_s > retention_s:
            yield (
                f"{name} forgets a key after {days(retention_s)}, but attempts go on for "
                f"{days(contract.retry_window_s)}"
            )


def days(seconds: float | None) -> str:
    """A span for people."""
    if seconds is None:
        return "an unknown time"
    return f"{seconds / DAY_S:.2f} days"


def _us(limit_s: float | None, computed_s: float | None) -> int | None:
    seconds = computed_s if limit_s is None else limit_s
    return None if seconds is None else int(seconds * 1_000_000)


def _below(what: str, limit: float, period: RetentionPeriod) -> Iterator[str]:
    if period.length_s is None:
        unknown = ", ".join(period.unknown_inputs)
        yield f"{what} may not be forgotten after {days(limit)}: nobody knows {unknown}"
    elif limit < period.length_s:
        yield (
            f"{what} would be forgotten after {days(limit)}, but the path "
            f"{period.binding.name!r} needs {days(period.length_s)}"
        )
