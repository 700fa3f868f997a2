"""(a) The SQLite engine against SQLite itself, which appends the very same rows and checks nothing.

Both commit the same number of rows at a time, flushed. The raw side is one ``executemany`` of rows
made beforehand into a table without an index. The engine judges every write by version and
sequence, and keeps heads, highest sequences and links besides.
"""

from __future__ import annotations

import asyncio
import gc
import os
import shutil
import sqlite3
import statistics
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, Final, NamedTuple

from benchmarks.report import Figure, Plan, Report, interleaved, micros, per_s, ratios
from benchmarks.workload import Aggregates, NewAggregates, calm_collector

from landed._internal.clock import SystemClock
from landed.log.limits import Limits
from landed.log.model import Appended, LogResponse
from landed.log.storage.group_commit.scheduling import CommitTiming
from landed.log.storage.group_commit.writer import GroupCommitWriter
from landed.log.storage.interface import submit_all, submit_request
from landed.log.storage.sqlite import SqliteStore, open_sqlite
from landed.log.storage.sqlite.file import WAL_PAGES
from landed.log.storage.sqlite.format import PAGE_BYTES, DecodedPack, newest_packs, whole_packs

AGGREGATES: Final = 100_000
COMMIT: Final = 1024
FRAME_BYTES: Final = PAGE_BYTES + 24
"""One page in the write-ahead log."""


class Stretch:
    """The wall and processor time of what happens since it was made."""

    def __init__(self) -> None:
        # The requests and rows that were made beforehand: to look through them is no part of either
        # side's work, and would be a tenth of a second in a measured commit.
        gc.collect()
        gc.freeze()
        self._wall = time.perf_counter()
        self._cpu = time.process_time()

    def rate(self, count: int, cpu_us: list[float]) -> float:
        """So many a second; adds the processor time of one, of all threads."""
        took = time.perf_counter() - self._wall
        cpu_us.append((time.process_time() - self._cpu) / count * 1e6)
        return count / took


class Shape(NamedTuple):
    in_flight: int
    commits: int
    """In one round: enough for a checkpoint or two where commits are large."""


SHAPES: Final = (Shape(1, 300), Shape(64, 60), Shape(512, 24), Shape(4096, 6))
COMMITS: Final = {1024: 104, 128: 416}
"""Rows of a commit, and how many of them make a round: enough to hold whole passes over the dirty heads."""
TAIL: Final = 65_536
"""Events that a kill leaves to be told anew."""


def steps(plan: Plan) -> int:
    """How far the bar moves."""
    return 2 + len(COMMITS) + plan.rounds * (len(SHAPES) + len(COMMITS) + 3)


def run(plan: Plan, report: Report) -> None:
    """Measure, and add to the report."""
    aggregates = Aggregates(8_192 if plan.is_quick else AGGREGATES)
    path = plan.folder / "engine.sqlite"
    with asyncio.Runner() as runner, calm_collector():
        report.doing("engine: warming aggregates")
        engine = Engine(runner.run(_warm(path, aggregates, Limits())), path, aggregates)
        report.step()
        raw = RawLog(plan.folder / "raw.sqlite", newest_rows(path))
        for shape in SHAPES:
            report.doing(f"engine: {shape.in_flight:,} in flight")
            subjects: dict[str, Callable[[], float]] = {
                "engine": lambda shape=shape: runner.run(engine.rate(shape)),
                "raw": partial(raw.rate, shape),
            }
            if shape.in_flight == 1:
                size = runner.run(engine.bytes_of_a_commit())
                flushed = Flushed(plan.folder / "flush.bin", size)
                subjects["flush"] = partial(flushed.rate, shape.commits)
                subjects["engine"] = lambda: runner.run(engine.lone_rate(300))
                subjects["raw"] = partial(raw.lone_rate, 300)
            found = interleaved(plan.rounds, subjects, after=report.step)
            _add(report, f"{shape.in_flight:,} writes in flight", found, engine, raw)
        runner.run(engine.writer.close())
        for rows, commits in COMMITS.items():
            report.doing(f"engine: commits of {rows:,}")
            limits = Limits(group_writes_max=rows)
            engine = Engine(runner.run(_warm(path, aggregates, limits)), path, aggregates)
            report.step()
            found = _busy(plan, report, runner, engine, raw, Shape(rows, commits))
            subject = f"commits of {rows:,} over {len(aggregates.keys):,} warm aggregates"
            _add(report, subject, found, engine, raw, target=0.45 if rows == COMMIT else 0.35)
            report.add(_longest(rows, engine))
            runner.run(engine.writer.close())
        _reopen(plan, report, runner, path, aggregates)
        for kind, some in (("uncached", aggregates), ("new", NewAggregates(0, seed=1))):
            report.doing(f"engine: {kind} aggregates")
            limits = Limits(group_writes_max=COMMIT, cached_heads_max=COMMIT)
            writer = runner.run(open_sqlite(path, limits=limits, clock=SystemClock()))
            engine = Engine(writer, path, some)
            found = _busy(
                plan, report, runner, engine, raw, Shape(COMMIT, 4 if plan.is_quick else 52)
            )
            _add(report, f"commits of {COMMIT:,} over {kind} aggregates", found, engine, raw)
            runner.run(writer.close())
        raw.close()


def _busy(
    plan: Plan, report: Report, runner: asyncio.Runner, engine: Engine, raw: RawLog, shape: Shape
) -> dict[str, list[float]]:
    subjects = {
        "engine": lambda: runner.run(engine.busy_rate(shape)),
        "raw": partial(raw.rate, shape),
    }
    return interleaved(plan.rounds, subjects, after=report.step)


def _add(
    report: Report,
    subject: str,
    found: dict[str, list[float]],
    engine: Engine,
    raw: RawLog,
    *,
    target: float | None = None,
) -> None:
    report.add(
        Figure(
            bench="engine",
            subject=subject,
            rounds=ratios(found["engine"], found["raw"]),
            unit="x",
            measured=f"{per_s(found['engine'])}, {_taken(engine.cpu_us)}",
            against=f"{per_s(found['raw'])}, {_taken(raw.cpu_us)}",
            target=target,
        )
    )
    if "flush" in found:
        report.add(
            Figure(
                bench="engine",
                subject="a lone write, in flushes of the same bytes",
                rounds=ratios(found["flush"], found["engine"]),
                unit="flushes",
                measured=micros([1 / rate for rate in found["engine"]]),
                against=micros([1 / rate for rate in found["flush"]]),
                target=1.5,
                is_more_better=False,
            )
        )


def _longest(rows: int, engine: Engine) -> Figure:
    longest, median = max(engine.commits_s), statistics.median(engine.commits_s)
    return Figure(
        bench="engine",
        subject=f"the longest commit of {rows:,}, in medians",
        rounds=(longest / median,),
        unit="x",
        measured=micros([longest]),
        against=micros([median]),
        target=30,
        is_more_better=False,
    )


def _reopen(
    plan: Plan, report: Report, runner: asyncio.Runner, path: Path, aggregates: Aggregates
) -> None:
    """Time the opening of what a kill leaves: the files, copied while the log is open."""
    report.doing("engine: opening after a kill")
    uncommitted = TAIL // 16 if plan.is_quick else TAIL
    limits = Limits(group_writes_max=COMMIT, replayed_max=4 * TAIL)
    writer = runner.run(open_sqlite(path, limits=limits, clock=SystemClock()))
    runner.run(Engine(writer, path, aggregates).busy_rate(Shape(COMMIT, uncommitted // COMMIT)))
    times, cpu = [], []
    for _ in range(plan.rounds):
        took_s, cpu_s = open_as_killed(path, limits)
        times.append(took_s)
        cpu.append(cpu_s)
        report.step()
    runner.run(writer.close())
    report.add(
        Figure(
            bench="engine",
            subject=f"opening after a kill, {uncommitted:,} events to tell anew",
            rounds=tuple(times),
            unit="s",
            measured=f"{statistics.median(cpu):.2f} s cpu",
            target=1,
            is_more_better=False,
        )
    )


def open_as_killed(path: Path, limits: Limits) -> tuple[float, float]:
    """Open a copy of what a kill would leave now; returns the seconds, and those of the processor."""
    killed = path.with_name(f"killed-{path.name}")
    for end in ("", "-wal"):
        # Flushed, as the log's own files are: else opening would wait for the copy to reach the disk.
        with Path(shutil.copy(f"{path}{end}", f"{killed}{end}")).open("rb") as copy:
            os.fsync(copy.fileno())
    store = SqliteStore(killed, limits=limits)
    began, spent = time.perf_counter(), time.thread_time()
    store.open()
    took = time.perf_counter() - began, time.thread_time() - spent
    store.close()
    killed.unlink()
    return took


def _taken(cpu_us: list[float]) -> str:
    """The median, to be read; and begin anew."""
    median = statistics.median(cpu_us)
    cpu_us.clear()
    return f"{median:.1f} us cpu"


async def _warm(path: Path, aggregates: Aggregates, limits: Limits) -> GroupCommitWriter:
    """Open the engine and write to every aggregate once."""
    writer = await open_sqlite(path, limits=limits, clock=SystemClock())
    for at in range(0, len(aggregates.keys), 4096):
        ends = range(at, min(at + 4096, len(aggregates.keys)))
        check(await submit_all(writer, [aggregates.write(one) for one in ends]))
    return writer


def check(answers: list[LogResponse]) -> None:
    """Stop where a write did not land: it would be too fast."""
    for answer in answers:
        if not isinstance(answer, Appended):
            raise SystemExit(f"refused: {answer!r}")


def time_commits(writer: GroupCommitWriter, into: list[float]) -> None:
    """Add the seconds of each commit from now on, as the writer measures them: on both threads."""
    timing = writer._committer.timing

    def took(ms: float) -> None:
        into.append(ms / 1000)
        CommitTiming.record(timing, ms)

    timing.record = took  # type: ignore[method-assign]


class Engine:
    """An engine on a file, and the aggregates that are written to."""

    def __init__(self, writer: GroupCommitWriter, path: Path, aggregates: Aggregates) -> None:
        self.writer = writer
        self._path = path
        self._aggregates = aggregates
        self.cpu_us: list[float] = []
        self.commits_s: list[float] = []
        """How long each commit of ``busy_rate`` took, on whatever thread."""

    async def rate(self, shape: Shape) -> float:
        """Writes a second, so many in flight: each of a batch is sent at once, then awaited."""
        batches = [self._aggregates.some(shape.in_flight) for _ in range(shape.commits)]
        stretch = Stretch()
        for batch in batches:
            check(await submit_all(self.writer, batch))
        return stretch.rate(shape.in_flight * shape.commits, self.cpu_us)

    async def lone_rate(self, writes: int) -> float:
        """One over the median time of a write that is alone."""
        lone = self._aggregates.some(writes)
        times, stretch = [], Stretch()
        for write in lone:
            began = time.perf_counter()
            answer = await submit_request(self.writer, write)
            times.append(time.perf_counter() - began)
            check([answer])
        stretch.rate(writes, self.cpu_us)
        return 1 / statistics.median(times)

    async def busy_rate(self, shape: Shape) -> float:
        """Writes a second while there is always a commit's worth waiting: a few in flight."""
        batches = [self._aggregates.some(shape.in_flight) for _ in range(shape.commits)]
        time_commits(self.writer, self.commits_s)
        stretch = Stretch()
        pending: list[asyncio.Future[list[LogResponse]]] = []
        for batch in batches:
            pending.append(submit_all(self.writer, batch))
            if len(pending) == 3:
                check(await pending.pop(0))
        for rest in pending:
            check(await rest)
        return stretch.rate(shape.in_flight * shape.commits, self.cpu_us)

    async def bytes_of_a_commit(self) -> int:
        """What a lone write adds to the write-ahead log."""
        sizes = []
        shared = self._path.with_name(self._path.name + "-shm")
        for write in self._aggregates.some(32):
            before = _frames(shared)
            check([await submit_request(self.writer, write)])
            sizes.append(_frames(shared) - before)
        return int(statistics.median(sizes)) * FRAME_BYTES


def _frames(shared: Path) -> int:
    """How many frames the write-ahead log holds, from its index (SQLite's file format, 4.5)."""
    return int.from_bytes(shared.read_bytes()[16:20], "little")


def newest_rows(path: Path) -> list[tuple[Any, ...]]:
    """What the engine appended last, a row for each write and a column for each field of it."""
    connection = sqlite3.connect(path)
    try:
        first = next(newest_packs(connection)).first - 4096
        found = [
            one for row in whole_packs(connection, first) for one in DecodedPack(row).after(first)
        ]
        return [(*entry[1:], body) for entry, body in found]
    finally:
        connection.close()


_RAW_TABLE: Final = """
    CREATE TABLE entries (
      position INTEGER PRIMARY KEY,
      aggregate INTEGER NOT NULL,
      kind INTEGER NOT NULL,
      flags INTEGER NOT NULL,
      generation INTEGER NOT NULL,
      version INTEGER NOT NULL,
      event_seq INTEGER NOT NULL,
      event_count INTEGER NOT NULL,
      previous INTEGER NOT NULL,
      client BLOB NOT NULL,
      user BLOB,
      server_ms INTEGER NOT NULL,
      min_seq INTEGER NOT NULL,
      max_seq INTEGER NOT NULL,
      size INTEGER NOT NULL,
      body_check INTEGER NOT NULL,
      body BLOB
    )
"""
_RAW_INSERT: Final = f"INSERT INTO entries VALUES ({', '.join('?' * 17)})"


class RawLog:
    """A log-only table with a row for each write, appended to by ``executemany``."""

    def __init__(self, path: Path, rows: list[tuple[Any, ...]]) -> None:
        self._rows = rows
        self._position = 0
        self.cpu_us: list[float] = []
        self._connection = sqlite3.connect(path, isolation_level=None, check_same_thread=False)
        for pragma in (
            f"page_size = {PAGE_BYTES}",
            "journal_mode = WAL",
            "synchronous = FULL",
            "fullfsync = ON",
            "checkpoint_fullfsync = ON",
            f"wal_autocheckpoint = {WAL_PAGES}",
        ):
            self._connection.execute(f"PRAGMA {pragma}")
        self._connection.execute(_RAW_TABLE)

    def rate(self, shape: Shape) -> float:
        """Rows a second."""
        commits = []
        for _ in range(shape.commits):
            position, rows = self._position, self._rows
            commits.append(
                [(position + n, *rows[n % len(rows)]) for n in range(1, shape.in_flight + 1)]
            )
            self._position += shape.in_flight
        execute, write = self._connection.execute, self._connection.executemany
        stretch = Stretch()
        for commit in commits:
            execute("BEGIN IMMEDIATE")
            write(_RAW_INSERT, commit)
            execute("COMMIT")
        return stretch.rate(shape.in_flight * shape.commits, self.cpu_us)

    def lone_rate(self, commits: int) -> float:
        """One over the median time of a row that is alone."""
        lone = Shape(1, 1)
        return statistics.median(self.rate(lone) for _ in range(commits))

    def close(self) -> None:
        self._connection.close()


class Flushed:
    """A file that so many bytes are appended to and flushed."""

    def __init__(self, path: Path, size: int) -> None:
        self._descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        self._data = os.urandom(size)

    def rate(self, flushes: int) -> float:
        """One over the median time of a flush."""
        times = []
        for _ in range(flushes):
            began = time.perf_counter()
            os.write(self._descriptor, self._data)
            os.fdatasync(self._descriptor)
            times.append(time.perf_counter() - began)
        return 1 / statistics.median(times)
