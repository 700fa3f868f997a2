"""The totals of many runs: counted, shown as progress, and reported as JSON."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from tests.simulation.fleet.explore import RunReport


@dataclass(slots=True)
class Tally:
    runs: int = 0
    calls: int = 0
    virtual_s: float = 0.0
    took_s: float = 0.0
    marks: Counter[str] = field(default_factory=Counter)
    failure: RunReport | None = None
    """The first run with a violation."""

    def add(self, report: RunReport) -> None:
        self.runs += 1
        self.calls += report.calls
        self.virtual_s += report.virtual_s
        self.marks.update(report.marks)
        if report.violations:
            self.failure = report


def show_progress(reports: Iterable[RunReport], total: int, marks: int) -> Iterator[RunReport]:
    """Show a progress bar if standard error is a terminal. ``marks`` is the number of coverage marks."""
    from rich.console import Console
    from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn

    console = Console(stderr=True)
    if not console.is_terminal:
        yield from reports
        return
    columns = (BarColumn(), MofNCompleteColumn(), TextColumn("{task.fields[pace]}"))
    with Progress(*columns, console=console, transient=True) as progress:
        bar = progress.add_task("runs", total=total, pace="")
        began = time.perf_counter()
        reached: set[str] = set()
        for count, report in enumerate(reports, start=1):
            reached |= report.marks
            pace = f"{count / (time.perf_counter() - began):.0f} runs/s"
            pace += f", {len(reached)} of {marks} marks reached"
            progress.update(bar, advance=1, pace=pace)
            yield report


def as_json(tally: Tally, start: int, replay: str, marks: Sequence[str]) -> dict[str, object]:
    failure = tally.failure
    return {
        "start": start,
        "runs": tally.runs,
        "clean": failure is None,
        "failure": None
        if failure is None
        else {
            "seed": failure.seed,
            "violations": [violation._asdict() for violation in failure.violations],
            "replay": replay,
        },
        "calls": tally.calls,
        "virtual_s": round(tally.virtual_s, 3),
        "took_s": round(tally.took_s, 3),
        "marks": {mark: tally.marks[mark] for mark in marks},
    }
