"""``landed retention``: how long receipts and effects must be kept, and whether given limits are safe."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Annotated, Any

import typer

from landed.cli.loading import AppArgument, load_app
from landed.cli.operator import Answer, command

if TYPE_CHECKING:
    from landed.effects.rules.retention_periods import InstallationDelays, RetentionPeriod

DAY_S = 24 * 3600.0

retention = typer.Typer()
BacklogOption = Annotated[
    float | None, typer.Option("--backlog-days", min=0, help="How far handlers may lag behind.")
]
OperatorOption = Annotated[
    float | None, typer.Option("--operator-days", min=0, help="How long a person may still decide.")
]
LookBackOption = Annotated[
    float | None, typer.Option("--look-back-days", min=0, help="How far back a backfill may reach.")
]
AuditOption = Annotated[
    float | None, typer.Option("--audit-days", min=0, help="Required by an audit.")
]
LegalOption = Annotated[float | None, typer.Option("--legal-days", min=0, help="Required by law.")]


@command(retention)
def explain(
    target: AppArgument,
    backlog: BacklogOption = None,
    operator: OperatorOption = None,
    look_back: LookBackOption = None,
    audit: AuditOption = None,
    legal: LegalOption = None,
) -> Answer:
    """Show how long each thing is kept, and what decides it.

    Example: landed retention explain shop:landed --operator-days 30
    """
    from landed.webhooks.declaring.retention import periods_of

    registry = load_app(target).runtime.registry
    delays = _delays(registry.installation, backlog, operator, look_back, audit, legal)
    periods = periods_of(registry, delays)
    lines: list[str] = []
    for kind, found in (("receipts of", periods.receipts), ("effects at", periods.effects)):
        for name, period in sorted(found.items()):
            lines += _lines(f"{kind} {name}", period, delays)
    return Answer(
        {
            "margin_s": delays.margin_s,
            "receipts": {name: _told(period) for name, period in periods.receipts.items()},
            "effects": {name: _told(period) for name, period in periods.effects.items()},
        },
        lines or ["nothing is declared"],
    )


@command(retention)
def check(
    target: AppArgument,
    receipts: Annotated[
        float | None, typer.Option("--receipts-days", min=0, help="Forget receipts after this.")
    ] = None,
    effects: Annotated[
        float | None, typer.Option("--effects-days", min=0, help="Forget effects after this.")
    ] = None,
    payloads: Annotated[
        float | None, typer.Option("--payloads-days", min=0, help="Forget payloads after this.")
    ] = None,
    backlog: BacklogOption = None,
    operator: OperatorOption = None,
    look_back: LookBackOption = None,
    audit: AuditOption = None,
    legal: LegalOption = None,
) -> Answer:
    """Check limits of your own; exits with 1 if one is too short.

    Example: landed retention check shop:landed --receipts-days 60 --effects-days 90
    """
    from landed.webhooks.declaring.retention import unsafe

    registry = load_app(target).runtime.registry
    limits = replace(
        registry.limits,
        **_given(receipts_s=receipts, effects_s=effects, payloads_s=payloads),
    )
    delays = _delays(registry.installation, backlog, operator, look_back, audit, legal)
    refused = list(unsafe(registry, delays, limits))
    return Answer(
        {"is_safe": not refused, "errors": refused},
        [f"refused: {reason}" for reason in refused] or ["safe"],
        is_good=not refused,
    )


def _delays(
    declared: InstallationDelays,
    backlog: float | None,
    operator: float | None,
    look_back: float | None,
    audit: float | None,
    legal: float | None,
) -> InstallationDelays:
    """The application's delays, replaced by those that were given here."""
    return replace(
        declared,
        **_given(
            backlog_s=backlog,
            operator_s=operator,
            look_back_s=look_back,
            audit_s=audit,
            legal_s=legal,
        ),
    )


def _given(**days: float | None) -> dict[str, float]:
    return {name: span * DAY_S for name, span in days.items() if span is not None}


def _lines(what: str, period: RetentionPeriod, delays: InstallationDelays) -> list[str]:
    from landed.webhooks.declaring.retention import days

    length = "for ever" if period.length_s is None else f"for {days(period.length_s)}"
    lines = [f"{what}: remembered {length}"]
    for path in period.paths:
        if path.total_s == 0:
            continue
        parts = " + ".join(f"{name} {days(span)}" for name, span in path.parts)
        star = "*" if path == period.binding else " "
        total = "endless" if path.total_s is None else days(path.total_s)
        lines.append(f"  {star} {path.name}: {total} = {parts}")
    lines.append(f"    margin: {days(delays.margin_s)}")
    lines += [f"  find out: {name}" for name in period.unknown_inputs]
    return lines


def _told(period: RetentionPeriod) -> dict[str, Any]:
    return {
        "length_s": period.length_s,
        "binding": period.binding.name,
        "paths": [
            {"name": path.name, "total_s": path.total_s, "parts": dict(path.parts)}
            for path in period.paths
        ],
        "find_out": list(period.unknown_inputs),
    }
