"""Many simulated runs, each from a seed, and the command that shows them."""

from __future__ import annotations

import json
import os
import time
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Annotated, Final

import typer

from tests.simulation.fleet.explore import RunReport, Violation
from tests.simulation.fleet.parallel import share
from tests.simulation.fleet.tally import Tally, as_json, watched
from tests.simulation.shop.run import run
from tests.simulation.shop.scenario import INVOICE, PAUSE_S, POINTS, Scenario, draw

_SEEDS_AT_ONCE: Final = 2
"""Seeds that a process is given at once: a run takes half a second."""
_STEPS: Final = {
    "arrive": "a request arrives after it was given up",
    "rebuild": "the schedule rebuilt from its rows",
    "cancel": "a person cancels what is open",
}
_FAULTS: Final = {
    "lose": "an answer is lost",
    "drop": "a request is lost",
    "late": "a request is late",
    "slow": "an answer comes after the attempt was given up",
    "held": "a worker is paused before it sends, and another takes over",
    "busy": "a recipient does not act now",
}
_LOOKUP_FAULTS: Final = {
    "lose": "the answer to a question is lost",
    "slow": "the answer to a question takes long",
    "slow-question": "a question takes long",
}
_CLOCK: Final = "the clock steps"
_PAUSE: Final = "a long pause"
_FORGETS: Final = "time in which the bank forgets its keys"
_AGAIN: Final = "an event delivered again"
_FORGED: Final = "a forged delivery"
_DEADLY: Final = "an event ends its worker"
_ASYNC: Final = "async handlers"
_SYNC: Final = "sync handlers"
MARKS: Final = (
    *_FAULTS.values(),
    *_LOOKUP_FAULTS.values(),
    *_STEPS.values(),
    *(_CLOCK, _PAUSE, _FORGETS, _AGAIN, _FORGED, _DEADLY, _ASYNC, _SYNC),
    *sorted({f"a crash at {point}" for point in POINTS}),
)
"""Everything that may be drawn for a run."""


def explore(seeds: Iterable[int]) -> Iterator[RunReport]:
    """Run one scenario a seed, in order, and report on each; ``calls`` counts its steps."""
    for seed in seeds:
        scenario = draw(seed)
        _, wrong = run(scenario)
        violations = tuple(Violation(name, sentence) for name, sentence in wrong)
        yield RunReport(seed, violations, frozenset(_marks(scenario)), len(scenario.steps), 0.0)


def tell(seed: int) -> tuple[list[str], list[Violation]]:
    """Run one scenario again; its story, a line each, and what was wrong in the end."""
    seen, wrong = run(draw(seed))
    return seen.told, [Violation(name, sentence) for name, sentence in wrong]


def _marks(scenario: Scenario) -> Iterator[str]:
    """What was drawn. A fault happens only if a request is sent in its step."""
    steps = scenario.steps
    yield _ASYNC if scenario.is_async else _SYNC
    delivered = Counter((step.producer, step.event) for step in steps if step.kind == "deliver")
    if any(count > 1 for count in delivered.values()):
        yield _AGAIN
    for step in steps:
        if step.is_forged:
            yield _FORGED
        elif scenario.deadly and step.event == scenario.deadly and step.type == INVOICE:
            yield _DEADLY
        if step.crash:
            yield f"a crash at {step.crash}"
        if step.kind in _STEPS:
            yield _STEPS[step.kind]
        if step.kind == "set-clock" and step.seconds:
            yield _CLOCK
        if step.kind == "wait" and step.seconds >= PAUSE_S:
            yield _PAUSE
        yield from (_FAULTS[fault] for fault in step.faults if fault)
        yield from (_LOOKUP_FAULTS[fault] for fault in step.lookup_faults if fault)
    if sum(step.seconds for step in steps if step.kind == "wait") > scenario.terms.retention_s:
        yield _FORGETS


def main(
    *,
    seeds: Annotated[int, typer.Option(min=1, help="How many runs.")] = 200,
    start: Annotated[int, typer.Option(min=0, help="The first seed.")] = 0,
    seed: Annotated[
        int | None, typer.Option(min=0, help="Run one seed and tell its story.")
    ] = None,
    jobs: Annotated[int, typer.Option(min=0, help="Processes; 0 for one a core.")] = 0,
    is_json: Annotated[bool, typer.Option("--json", help="Print JSON.")] = False,
) -> None:
    """Run webhooks and effects under faults, and check what must hold. Exit code 1: it did not."""
    if seed is not None:
        raise typer.Exit(_print_run(seed, is_json=is_json))
    tally = Tally()
    began = time.perf_counter()
    reports = share(
        range(start, start + seeds), explore, jobs=jobs or os.cpu_count() or 1, size=_SEEDS_AT_ONCE
    )
    for report in watched(reports, seeds, len(MARKS)):
        tally.add(report)
        if tally.failure is not None:
            break
    tally.took_s = time.perf_counter() - began
    _print_tally(tally, start, is_json=is_json)
    raise typer.Exit(0 if tally.failure is None else 1)


def _print_tally(tally: Tally, start: int, *, is_json: bool) -> None:
    failure = tally.failure
    replay = "" if failure is None else f"python -m tests.simulation.shop --seed {failure.seed}"
    if is_json:
        typer.echo(json.dumps(as_json(tally, start, replay, MARKS)))
        return
    verdict = "clean" if failure is None else f"wrong in the run of seed {failure.seed}"
    typer.echo(f"{tally.runs} runs of the shop from seed {start}: {verdict}")
    typer.echo(
        f"{tally.runs / tally.took_s:.1f} runs/s, {tally.calls} steps in {tally.took_s:.1f} s"
    )
    typer.echo("runs with")
    for mark in sorted(MARKS, key=lambda mark: -tally.marks[mark]):
        typer.echo(f"  {tally.marks[mark]:>7}  {mark}")
    if failure is not None:
        typer.echo("")
        _print_run(failure.seed, is_json=False)
        typer.echo(f"\nreplay it: {replay}")


def _print_run(seed: int, *, is_json: bool) -> int:
    lines, wrong = tell(seed)
    if is_json:
        violations = [violation._asdict() for violation in wrong]
        typer.echo(json.dumps({"seed": seed, "violations": violations, "timeline": lines}))
        return 1 if wrong else 0
    typer.echo(f"seed {seed}")
    for line in lines:
        typer.echo(line)
    typer.echo("what is wrong" if wrong else "nothing is wrong")
    for violation in wrong:
        typer.echo(f"  {violation.invariant.replace('_', ' ')}: {violation.sentence}")
    return 1 if wrong else 0
