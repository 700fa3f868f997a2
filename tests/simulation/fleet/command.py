"""``make explore``: simulate one run for each seed, and check the invariants."""

from __future__ import annotations

import json
import os
import time
from collections.abc import Iterator
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, Annotated, Final

import typer

from tests.simulation.fleet.tally import Tally, show_progress
from tests.simulation.fleet.tally import as_json as json_report

if TYPE_CHECKING:
    from tests.simulation.fleet.explore import RunReport, RunResult
    from tests.simulation.fleet.plan import EngineName

REPLICAS_MAX: Final = 5
_LAST_STEPS: Final = 60
"""Lines of the timeline shown with a failure; ``--seed`` shows all of it."""


class EngineChoice(StrEnum):
    RANDOM = "random"
    MEMORY = "memory"
    SQLITE = "sqlite"


@dataclass(frozen=True, slots=True)
class RunOptions:
    replicas: int = 0
    """With 0, the seed chooses."""
    engine: EngineChoice = EngineChoice.RANDOM

    @property
    def arguments(self) -> str:
        """These options as command-line arguments."""
        return f"--replicas {self.replicas} --engine {self.engine.value}"

    def __str__(self) -> str:
        replicas = f"{self.replicas} replicas" if self.replicas else "2 to 5 replicas"
        where = "memory or SQLite" if self.engine is EngineChoice.RANDOM else self.engine.value
        return f"{replicas} on {where}"

    def run(self, seeds: range, jobs: int) -> Iterator[RunReport]:
        from tests.simulation.fleet.parallel import explore_in_parallel

        jobs = jobs or os.cpu_count() or 1
        return explore_in_parallel(
            seeds, jobs=jobs, replicas=self.replicas or None, engine=self._engine
        )

    def run_one(self, seed: int) -> RunResult:
        """Simulate one run, and return its full history."""
        from tests.simulation.fleet.explore import simulate
        from tests.simulation.fleet.plan import draw

        replicas = self.replicas or None
        return simulate(draw(seed, replicas=replicas, engine=self._engine))

    @property
    def _engine(self) -> EngineName | None:
        match self.engine:
            case EngineChoice.RANDOM:
                return None
            case EngineChoice.MEMORY:
                return "memory"
            case EngineChoice.SQLITE:
                return "sqlite"


def explore(
    *,
    seeds: Annotated[int, typer.Option("--seeds", min=1, help="How many runs.")] = 200,
    start: Annotated[int, typer.Option("--start", min=0, help="The first seed.")] = 0,
    seed: Annotated[
        int | None, typer.Option("--seed", min=0, help="Replay one run and print its timeline.")
    ] = None,
    replicas: Annotated[
        int,
        typer.Option(
            "--replicas", min=0, max=REPLICAS_MAX, help="Replicas; 0 for a random 2 to 5."
        ),
    ] = 0,
    engine: Annotated[
        EngineChoice, typer.Option("--engine", help="The log's storage.")
    ] = EngineChoice.RANDOM,
    jobs: Annotated[int, typer.Option("--jobs", min=0, help="Processes; 0 for one per core.")] = 0,
    as_json: Annotated[bool, typer.Option("--json", help="Print JSON.")] = False,
) -> None:
    """Run the production pool, command loop and engine under simulated faults, and check the invariants.

    Each seed generates a fleet of replicas, callers that retry, and faults of the network, the disk and
    the clocks. At the first violation, the command prints the timeline and how to replay it, and exits
    with 1.

    Example: python -m tests.simulation.fleet --seeds 1000
    """
    options = RunOptions(replicas, engine)
    if seed is not None:
        result = options.run_one(seed)
        _print_run(result, as_json=as_json)
        raise typer.Exit(1 if result.violations else 0)
    from tests.simulation.fleet.checks.coverage import ALL_MARKS

    tally = Tally()
    began = time.perf_counter()
    for report in show_progress(
        options.run(range(start, start + seeds), jobs), seeds, len(ALL_MARKS)
    ):
        tally.add(report)
        if tally.failure is not None:
            break
    tally.took_s = time.perf_counter() - began
    failed = None if tally.failure is None else options.run_one(tally.failure.seed)
    if as_json:
        replay = "" if failed is None else _replay_command(failed.plan.seed, options)
        typer.echo(json.dumps(json_report(tally, start, replay, ALL_MARKS)))
    else:
        _print_table(tally, start, options)
        if failed is not None:
            typer.echo("")
            _print_timeline(failed, last=_LAST_STEPS)
            typer.echo(f"\nreplay with: {_replay_command(failed.plan.seed, options)}")
    raise typer.Exit(0 if failed is None else 1)


def _print_run(result: RunResult, *, as_json: bool) -> None:
    from tests.simulation.fleet.timeline import format_timeline

    if as_json:
        violations = [violation._asdict() for violation in result.violations]
        reported = {
            "seed": result.plan.seed,
            "violations": violations,
            "timeline": format_timeline(result.history),
        }
        typer.echo(json.dumps(reported))
    else:
        _print_timeline(result, last=None)


def _print_timeline(result: RunResult, *, last: int | None) -> None:
    for line in _timeline(result, last=last):
        typer.echo(line)


def _timeline(result: RunResult, *, last: int | None) -> Iterator[str]:
    from tests.simulation.fleet.timeline import format_final_log, format_timeline

    lines = format_timeline(result.history, last=last)
    yield f"seed {result.plan.seed}" + (f", its last {len(lines)} steps" if last else "")
    yield from lines
    yield "the log at the end"
    for line in format_final_log(result.history) or ["nothing"]:
        yield f"  {line}"
    yield "violations:" if result.violations else "no violations"
    for violation in result.violations:
        yield f"  {violation.invariant.replace('_', ' ')}: {violation.message}"


def _print_table(tally: Tally, start: int, options: RunOptions) -> None:
    from tests.simulation.fleet.checks.coverage import ALL_MARKS

    verdict = "clean" if tally.failure is None else f"a violation at seed {tally.failure.seed}"
    typer.echo(f"{tally.runs} runs from seed {start}, {options}: {verdict}")
    typer.echo(
        f"{tally.runs / tally.took_s:.0f} runs/s, {tally.calls} calls, "
        f"{tally.virtual_s / 3600:.1f} h of virtual time in {tally.took_s:.1f} s"
    )
    typer.echo("runs that reached each coverage mark:")
    for mark in sorted(ALL_MARKS, key=lambda mark: -tally.marks[mark]):
        typer.echo(f"  {tally.marks[mark]:>7}  {mark}")


def _replay_command(seed: int, options: RunOptions) -> str:
    return f"python -m tests.simulation.fleet --seed {seed} {options.arguments}"
