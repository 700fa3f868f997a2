"""Measure what each of Landed's fast paths gains, in the situation that it was built for.

examples:
  python -m benchmarks.fast_paths                  measure all of them
  python -m benchmarks.fast_paths hand_over        measure one

Landed has no switch for them, so the other side runs on a changed copy of the source.
A fast path that gains less than a tenth should be deleted.
"""

import argparse
import shutil
from collections.abc import Callable, Iterator
from functools import partial
from typing import NamedTuple

from benchmarks import scenarios, services
from benchmarks.harness import SRC, Bench, importing_from, open_bench
from benchmarks.report import CONTROL, Results, Row, Sample
from benchmarks.services import Service

Figures = dict[str, Sample]
"""The results of one slice, by their unit."""
Start = Callable[..., Callable[[], Figures]]


class FastPath(NamedTuple):
    """A situation, the function that deploys it, and the replacement that switches the fast path off."""

    situation: str
    start: Start
    file: str
    old: str
    new: str


def start_workload(title: str, bench: Bench, **environment: str) -> Callable[[], Figures]:
    start, count = scenarios.WORKLOADS[title]
    run = start(bench, **environment)
    return lambda: {"per s": run(count)}


def start_bursts(bench: Bench, **environment: str) -> Callable[[], Figures]:
    workers = scenarios.start_queue(
        bench, "Landed", "LandedJobs", BENCH_POOL="default", **environment
    )

    def run() -> Figures:
        figures = scenarios.run_bursts(workers, 100)
        return {"per s": figures["rate"], "logins": figures["logins"]}

    return run


def start_twelve_workers(bench: Bench, **environment: str) -> Callable[[], Figures]:
    service = Service(bench, services.LANDED.using(**environment))
    workers = service.start_workers(12)

    def run() -> Figures:
        with workers.resumed():
            service.run_arrivals("job", 15)  # each worker first polls, and then begins to rest
            return {"ms in PostgreSQL": Sample(service.run_arrivals("job", 30).database_cpu_ms)}

    return run


def in_workload(title: str) -> tuple[str, Start]:
    return title, partial(start_workload, title)


FAST_PATHS = {
    "outcome_groups": FastPath(
        *in_workload("Instant effects with aiohttp, 32 at once"),
        "effects/loops/completer.py",
        "        self._waiting.append(pending)\n        if self._writer_task is None:\n",
        "        await self._write_one(pending, is_retry=False)\n        if False:\n",
    ),
    "receipt_groups": FastPath(
        *in_workload("Webhook intake, 32 senders"),
        "inbox/group_commit.py",
        "        member = _GroupMember(",
        "        (outcome,) = await self._commit([admitted])\n        self._notify()\n"
        "        return outcome\n        member = _GroupMember(",
    ),
    "direct_calls": FastPath(
        *in_workload("`def` jobs"),
        "db/connections/direct.py",
        "    if not conn.in_transaction() or conn.invalidated:\n",
        "    if True:\n",
    ),
    "single_statements": FastPath(
        *in_workload("The same `@task`"),
        "db/connections/single_statements.py",
        "    if _IS_REFUSED in conn.info or not _can_keep_settings(conn):\n",
        "    if True:\n",
    ),
    "write_groups": FastPath(
        *in_workload("Requests with `@landed.once`"),
        "base/groups.py",
        "_MEMBERS_MAX: Final = 64\n",
        "_MEMBERS_MAX: Final = 1\n",
    ),
    "spare_connections": FastPath(
        "Async jobs with the default pool, in bursts of 10",
        start_bursts,
        "jobs/execution/spare_connections.py",
        "            if _is_pool_full(conn):\n",
        "            if False:\n",
    ),
    "resting": FastPath(
        "A job, with 12 workers and 50 jobs per s",
        start_twelve_workers,
        "queue/dispatch/dispatcher.py",
        "        if self._is_resting():\n",
        "        if False:\n",
    ),
    "hand_over": FastPath(
        *in_workload("`def` jobs"),
        "jobs/execution/slot_threads.py",
        "next_call = call.hand_over()",
        "next_call = None",
    ),
}


def measure(bench: Bench, name: str) -> Iterator[Row]:
    path = FAST_PATHS[name]
    copy = shutil.copytree(SRC / "landed", bench.folder / name / "landed")
    source = (copy / path.file).read_text("utf-8")
    assert source.count(path.old) == 1, f"{path.file} has changed, so update FAST_PATHS."
    (copy / path.file).write_text(source.replace(path.old, path.new), "utf-8")
    versions = {"Landed": {}, f"without {name}": importing_from(copy.parent), CONTROL: {}}
    with bench.watching_machine(), bench.cleanup:
        sides = {side: path.start(bench, **environment) for side, environment in versions.items()}
        slices = bench.interleave(sides)
    own = scenarios.group_figures(slices.pop("Landed"))
    for side, results in slices.items():
        for unit, other in scenarios.group_figures(results).items():
            if (side, unit) != (CONTROL, "logins"):  # most slices have none, so there is no ratio
                yield Row(path.situation, own[unit], side, other, unit)


def main() -> None:
    summary, _, examples = __doc__.partition("\n\n")
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.fast_paths",
        description=summary,
        epilog=f"fast paths: {', '.join(FAST_PATHS)}\n\n{examples}",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("names", nargs="*", metavar="FAST_PATH", help="default: all")
    parser.add_argument("--rounds", type=int, default=40, help="slices per side (default: 40)")
    options = parser.parse_args()
    if unknown := [name for name in options.names if name not in FAST_PATHS]:
        parser.error(f"unknown fast path {unknown[0]}. Choose from: {', '.join(FAST_PATHS)}")
    with open_bench(is_quick=False, rounds=options.rounds) as bench:
        rows = [row for name in options.names or FAST_PATHS for row in measure(bench, name)]
    print(Results(bench.conditions, rows).text())


if __name__ == "__main__":
    main()
