"""Run a small shop in each framework on real servers. It starts under a burst, is recycled, and stops."""

from __future__ import annotations

import argparse
import sys
import traceback
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from importlib.util import find_spec
from pathlib import Path

from tests.system.deployment.servers import BINARIES, PGBOUNCER
from tests.system.hosting.rows import ROWS, SINGLE_PROCESSES
from tests.system.hosting.scenario import IDLE_S, LOGS, Report, run_row

EXAMPLES = """
examples:
  make test-hosting ARGS="django pgbouncer"    the rows whose name has both words
  make test-hosting ARGS=--connections         the connections of each kind of process
  PYTHONPATH=../old/src make test-hosting      another version of Landed
"""


def print_line(name: str, *cells: object) -> None:
    print(f"{name:<55}" + "".join(f"{cell:>9}" for cell in cells), flush=True)


def format_connections(report: Report, name: str) -> str:
    if name not in report.peak:
        return "-"
    return f"{report.peak[name]}/{'?' if report.idle is None else report.idle[name]}"


def print_report(report: Report) -> None:
    print_line(
        report.row.name,
        report.requests,
        report.busy,
        report.dropped,
        report.chunked,
        format_connections(report, "web"),
        format_connections(report, "worker"),
        "-" if report.stop_s is None else f"{report.stop_s:.1f} s",
        "FAILED" if report.failures else "ok",
    )


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="python -m tests.system.hosting",
        description=__doc__,
        epilog=EXAMPLES,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("words", nargs="*", help="run only the rows whose name has all these words")
    parser.add_argument(
        "--connections",
        action="store_true",
        help="instead, count the connections of one web process and one worker of each kind",
    )
    parser.add_argument("--parallel", type=int, default=4, help="rows at once (default: 4)")
    options = parser.parse_args()
    if PGBOUNCER is None or not (BINARIES / "initdb").exists():
        parser.error("The suite needs real servers: apt-get install postgresql pgbouncer")
    candidates = SINGLE_PROCESSES if options.connections else ROWS
    rows = [row for row in candidates if set(options.words) <= set(row.name.split())]
    if not rows:
        names = "\n".join(row.name for row in candidates)
        parser.error(f"No row has all of these words. The rows are:\n{names}")
    LOGS.mkdir(parents=True, exist_ok=True)

    print(f"Landed is {Path(find_spec('landed').origin).parent}. The logs are saved in {LOGS}.")
    print("web and worker are the connections of those processes, including the application's own:")
    print(f"the peak during the first burst / after {IDLE_S} idle seconds.\n")
    print_line("row", "requests", "503", "dropped", "chunked", "web", "worker", "stop")
    failures = Counter()
    with ProcessPoolExecutor(options.parallel) as pool:
        runs = {row: pool.submit(run_row, row, only_count=options.connections) for row in rows}
        for row, run in runs.items():
            if error := run.exception():
                traceback.print_exception(error)
                failures[f"{row.name}: the row did not finish"] = 1
            else:
                print_report(run.result())
                failures.update(f"{row.name}: {text}" for text in run.result().failures)
    print()
    for text, times in failures.items():
        print(f"{times:>3} x {text}")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
