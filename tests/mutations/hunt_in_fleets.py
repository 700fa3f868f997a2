"""Broken rules of the log: found in the runs of ``make explore``, and made short."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from random import Random
from typing import Any, Final

from landed.log.limits import Limits
from tests.mutations.mutation import Ground, ReportLine
from tests.simulation.fleet.bank.domain import Deposit, Transfer
from tests.simulation.fleet.explore import Finding, simulate
from tests.simulation.fleet.history import TimelineEntry
from tests.simulation.fleet.plan import RunPlan, draw, guaranteed
from tests.simulation.fleet.report.timeline import format_timeline, record_log
from tests.support.simulated.faults import CALM, FaultSettings

_SEEDS_TRIED: Final = 3
"""A run made smaller draws other accidents: so many of them are tried for each step."""
_RUNS_MAX: Final = 150
"""Runs spent on making one smaller."""
_LAST_PICK: Final = 20
"""The seeds of the smallest run, among which the shortest timeline is picked."""
_LINES_MAX: Final = 20
_OPERATIONS_MAX: Final = 6

Draw = Callable[[int], RunPlan]

_REPORTED: Final = frozenset(
    {
        "call.began",
        "call.ended",
        "log.write",
        "log.wrote",
        "log.asked_owner",
        "caller.unheard",
        "writer.trim",
        "writer.delete",
        "writer.answered",
        "replica.killed",
        "server.crashed",
        "server.started",
        "writer.flush_failed",
        "net.lost_before",
        "net.lost_after",
        "net.reset",
        "net.half_closed",
    }
)
"""The entries that a short timeline consists of, in addition to faults."""


def _look(draw: Draw, seed: int) -> tuple[ReportLine, ...]:
    """Simulate the run of a seed; what was wrong in it."""
    return _reported(simulate(draw(seed), is_reported=False))


def _shorten(draw: Draw, seed: int, invariant: str) -> list[str]:
    """Shrink the run of a seed while the invariant stays broken, and format its timeline."""
    small = _shrink(
        draw(seed), lambda plan: _is_broken(simulate(plan, is_reported=False), invariant)
    )
    best: list[str] | None = None
    for other in (small.seed, *range(_LAST_PICK)):
        finding = simulate(replace(small, seed=other), is_reported=False)
        if _is_broken(finding, invariant):
            lines = _timeline(finding, invariant)
            if best is None or len(lines) < len(best):
                best = lines
    assert best is not None, "the smallest run was broken a moment ago"
    return best


def _two_replicas(seed: int) -> RunPlan:
    """The fleet in which a rule is broken: what one of these cannot show needs another ground."""
    return draw(seed, replicas=2, engine="memory")


def _on_a_file(seed: int) -> RunPlan:
    """The same fleet, with its log in a file."""
    return draw(seed, replicas=2, engine="sqlite")


def _with_power_cuts(seed: int) -> RunPlan:
    """The log is in a file, and the only fault of its machine is a power cut during a flush."""
    return replace(
        _on_a_file(seed), disturbances=("crash_torn",), disturb_every_s=0.02, is_mortal=True
    )


def _beside_a_foreign_writer(seed: int) -> RunPlan:
    """Two callers with one request each on one account, lost responses, and a foreign writer.

    Its sequence and event id seldom equal a contested one of the fleet's; with so few requests they do.
    """
    plan = _two_replicas(seed)
    account = plan.accounts[0]
    requests = [
        replace(request, order=Deposit(account, request.order.amount_cents))
        if isinstance(request.order, Transfer) or request.guarantor
        else replace(request, order=replace(request.order, account=account))
        for callers in plan.callers
        for request in callers
    ]
    callers = tuple((request,) for request in requests[:2])
    faults = replace(plan.faults, lose_after=0.25, silence=0.0)
    return replace(
        plan,
        accounts=(account,),
        callers=callers,
        has_foreign_writer=True,
        faults=faults,
        tries_max=6,
    )


def _on_one_slow_aggregate(seed: int) -> RunPlan:
    """Both random writers at one aggregate, while flushes take long: their changes meet in flight."""
    plan = _two_replicas(seed)
    faults = replace(plan.faults, executor_s=(0.05, 0.2))
    return replace(
        plan, writer_keys=plan.writer_keys[:1], operations_max=30, pause_s=0.05, faults=faults
    )


def _with_guarantors(seed: int) -> RunPlan:
    """Callers that hardly pause, and whose withdrawals depend on each other's accounts."""
    plan = guaranteed(_two_replicas(seed), Random(seed))
    return replace(plan, pause_s=0.01, writer_keys=())


def _ground(name: str, draw: Draw) -> Ground:
    return Ground(name, partial(_look, draw), partial(_shorten, draw))


def _reported(finding: Finding) -> tuple[ReportLine, ...]:
    return tuple(
        ReportLine(one.invariant.replace(" ", "_"), one.sentence) for one in finding.violations
    )


def _is_broken(finding: Finding, invariant: str) -> bool:
    return any(reported.invariant == invariant for reported in _reported(finding))


def _shrink(plan: RunPlan, is_caught: Callable[[RunPlan], bool]) -> RunPlan:
    """Take away, one after the other, whatever the counterexample can do without."""
    left = _RUNS_MAX
    is_smaller = True
    while is_smaller and left > 0:
        is_smaller = False
        for candidate in _smaller(plan):
            for seed in (plan.seed, *range(_SEEDS_TRIED)):
                left -= 1
                tried = replace(candidate, seed=seed)
                if is_caught(tried):
                    plan, is_smaller = tried, True
                    break
            if is_smaller or left <= 0:
                break
    return plan


def _smaller(plan: RunPlan) -> Iterator[RunPlan]:
    """Plans with one thing less, what matters most to a reader first."""
    for at in range(len(plan.callers)):
        if len(plan.callers) > 1:
            yield replace(plan, callers=plan.callers[:at] + plan.callers[at + 1 :])
    for at, requests in enumerate(plan.callers):
        for gone in range(len(requests)):
            if len(requests) > 1:
                fewer = requests[:gone] + requests[gone + 1 :]
                yield replace(plan, callers=(*plan.callers[:at], fewer, *plan.callers[at + 1 :]))
    if plan.disturb_every_s:
        yield replace(plan, disturb_every_s=0.0)
        for kind in plan.disturbances:
            if len(plan.disturbances) > 1:
                rest = tuple(other for other in plan.disturbances if other != kind)
                yield replace(plan, disturbances=rest)
    for name, none in _NOTHING.items():
        if getattr(plan, name) != none:
            without: dict[str, Any] = {name: none}
            yield replace(plan, **without)
    for name in FaultSettings.__dataclass_fields__:
        calm = getattr(CALM, name)
        if getattr(plan.faults, name) != calm:
            calmer: dict[str, Any] = {name: calm}
            yield replace(plan, faults=replace(plan.faults, **calmer))
    for count in range(len(plan.writer_keys)):
        yield replace(plan, writer_keys=plan.writer_keys[:count])
    if plan.writer_keys and plan.operations_max > 1:
        yield replace(plan, operations_max=plan.operations_max // 2)
        yield replace(plan, operations_max=plan.operations_max - 1)
    if plan.replicas > 1:
        yield replace(plan, replicas=plan.replicas - 1)
    if plan.tries_max > 1:
        yield replace(plan, tries_max=plan.tries_max - 1)


_NOTHING: Final[dict[str, object]] = {
    "is_mortal": False,
    "has_foreign_writer": False,
    "twice": 0.0,
    "cancel": 0.0,
    "cancel_at_max": 0,
    "resend": 0.0,
    "copy": 0.0,
    "replay": 0.0,
    "unheard": 0.0,
    "aggregates_max": 100,
    "busy_retries": 0,
    "pipeline_depth": 1,
    "limits": Limits(),
    "writer_keys": (),
    "views": "own",
}
"""Parts of a plan, and their value in a run that has nothing of it."""


def _timeline(finding: Finding, invariant: str) -> list[str]:
    """The smallest run in about a dozen lines: what happened, what the log held, what is wrong."""
    history, plan = finding.history, finding.plan
    numbers = {request.number for requests in plan.callers for request in requests}
    aside = {call.number for call in history.calls if call.request.number not in numbers}
    history.entries = [
        entry
        for entry in history.entries
        # The run's own final requests are not part of the timeline.
        if _is_reported(entry) and entry.fields.get("call") not in aside
    ]
    lines = format_timeline(history)
    if len(lines) > _LINES_MAX:
        half = _LINES_MAX // 2
        lines = [*lines[:half], f"{'…':>10}", *lines[-half:]]
    requests = sum(len(requests) for requests in plan.callers)
    wrong = next(
        reported.sentence for reported in _reported(finding) if reported.invariant == invariant
    )
    counts = ((plan.replicas, "replica"), (len(plan.callers), "caller"), (requests, "request"))
    return [
        ", ".join(f"{number} {thing}" + "s" * (number != 1) for number, thing in counts),
        *lines,
        "the log at the end",
        *(f"  {line}" for line in _log_of(finding) or ["nothing"]),
        f"wrong: {invariant.replace('_', ' ')}",
        f"  {wrong}",
    ]


def _log_of(finding: Finding) -> list[str]:
    """What the log held of the requests in the timeline."""
    requests = [request for callers in finding.plan.callers for request in callers]
    ids = {str(request.event_id)[:8] for request in requests}
    lines = [line for line in record_log(finding.history) if any(one in line for one in ids)]
    operations, names = finding.history.truth.operations, finding.history.names
    changes = [
        f"{names[operation.key]} {operation.kind.name.lower()} {operation.version}"
        for operation in operations
    ]
    return [*lines, *changes[-_OPERATIONS_MAX:]]


def _is_reported(entry: TimelineEntry) -> bool:
    return entry.what in _REPORTED or entry.what.startswith("disturb.")


FLEET: Final = _ground("fleet", _two_replicas)
FILE: Final = _ground("fleet on a file", _on_a_file)
POWER_CUTS: Final = _ground("fleet with power cuts", _with_power_cuts)
BESIDE: Final = _ground("beside a foreign writer", _beside_a_foreign_writer)
GUARANTEED: Final = _ground("with guarantors", _with_guarantors)
CROWDED: Final = _ground("two writers at one aggregate", _on_one_slow_aggregate)
