"""(k) With ``--big``: ten million events over a million aggregates, written as fast as they come.

Commits of 1,024, three of them under way; each write is judged by version and sequence. The writes are
made beforehand, a slice at a time, and that is not counted. What a kill leaves are the files, copied
while the log is open.
"""

from __future__ import annotations

import asyncio
import sqlite3
import statistics
import time
from contextlib import closing
from typing import Final

from benchmarks.bench_engine import COMMIT, check, open_as_killed, time_commits
from benchmarks.report import Figure, Plan, Report, interleaved
from benchmarks.workload import Aggregates, calm_collector

from landed._internal.clock import SystemClock
from landed.log.limits import Limits
from landed.log.model import LogResponse
from landed.log.storage.group_commit.writer import GroupCommitWriter
from landed.log.storage.interface import submit_all
from landed.log.storage.sqlite import open_sqlite

TENTHS: Final = 10
SLICE: Final = 64
"""Commits whose writes are made at once."""
HISTORY: Final = 10
"""Events of an aggregate in the end, about."""
LIMITS: Final = Limits(group_writes_max=COMMIT)


def steps(plan: Plan) -> int:
    """How far the bar moves."""
    return TENTHS + 1 if plan.is_big else 0


def run(plan: Plan, report: Report) -> None:
    """Measure, and add to the report."""
    if not plan.is_big:
        return
    slices = 1 if plan.is_quick else 15
    tenth = slices * SLICE * COMMIT
    events = TENTHS * tenth
    path = plan.folder / "growth.sqlite"
    with asyncio.Runner() as runner, calm_collector():
        growing, young = (
            Growing(
                runner.run(open_sqlite(one, limits=LIMITS, clock=SystemClock())),
                Aggregates(events // HISTORY),
            )
            for one in (path, path.with_name("young.sqlite"))
        )
        for number in range(TENTHS - 1):
            report.doing(f"growth: {number * tenth:,} events")
            for _ in range(slices):
                runner.run(growing.rate())
            report.step()
        # The first tenth once more, in turn with the last: minutes apart, the machine is another one.
        report.doing("growth: the last tenth")
        subjects = {
            "last": lambda: runner.run(growing.rate()),
            "first": lambda: runner.run(young.rate()),
        }
        found = interleaved(slices, subjects, after=lambda: None)
        last, first = (statistics.harmonic_mean(found[name]) for name in subjects)
        report.step()
        took_s, _ = open_as_killed(path, LIMITS)
        for one in (growing, young):
            runner.run(one.writer.close())
    report.step()
    commits = growing.commits_s
    with closing(sqlite3.connect(path)) as connection:
        (encoded,) = connection.execute("SELECT sum(length(bodies)) FROM packs").fetchone()
    size = path.stat().st_size
    of = f"of {events:,} events"
    for figure in (
        _figure(
            f"the last tenth {of}, against the first",
            last / first,
            0.9,
            f"{last:,.0f}/s",
            f"{first:,.0f}/s",
            is_more_better=True,
        ),
        _figure(
            f"the longest commit {of}, over the median",
            max(commits) / statistics.median(commits),
            30.0,
            f"{max(commits) * 1e3:.1f} ms",
            f"{statistics.median(commits) * 1e3:.1f} ms",
        ),
        _figure(
            f"bytes {of}, in encoded events",
            size / encoded,
            1.35,
            f"{size / events:.0f} bytes an event",
            f"{encoded / events:.0f} bytes",
        ),
        _figure(f"opening {of} after a kill", took_s, 1.0, f"{took_s:.2f} s", "", unit="s"),
    ):
        report.add(figure)


def _figure(
    subject: str,
    value: float,
    target: float,
    measured: str,
    against: str,
    *,
    unit: str = "x",
    is_more_better: bool = False,
) -> Figure:
    return Figure(
        bench="growth",
        subject=subject,
        rounds=(value,),
        unit=unit,
        measured=measured,
        against=against,
        target=target,
        is_more_better=is_more_better,
    )


class Growing:
    """A log that is written to without a pause."""

    def __init__(self, writer: GroupCommitWriter, aggregates: Aggregates) -> None:
        self.writer = writer
        self._aggregates = aggregates
        self.commits_s: list[float] = []
        time_commits(writer, self.commits_s)

    async def rate(self) -> float:
        """Writes a second over one slice, without the time to make them."""
        groups = [self._aggregates.some(COMMIT) for _ in range(SLICE)]
        began = time.perf_counter()
        pending: list[asyncio.Future[list[LogResponse]]] = []
        for group in groups:
            pending.append(submit_all(self.writer, group))
            if len(pending) == 3:
                check(await pending.pop(0))
        for rest in pending:
            check(await rest)
        return SLICE * COMMIT / (time.perf_counter() - began)
