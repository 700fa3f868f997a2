"""Measure Landed beside pgqueuer, procrastinate, DBOS and hand-written code on PostgreSQL.

examples:
  python -m benchmarks                  run every scenario
  python -m benchmarks --quick          the same with a tenth of the tasks
  python -m benchmarks jobs effects     run two scenarios
  python -m benchmarks --publish        run everything, then update the README's table and chart
  python -m benchmarks --load benchmarks/results/latest.json --publish
                                        publish an earlier run
  python -m benchmarks --src ../other/src jobs
                                        measure another checkout of Landed

The run starts its own PostgreSQL in a temporary folder. Set TMPDIR to measure another disk.
A missed target is reported in the table. The exit status is 1 only if a scenario fails to run.
"""

import argparse
import os
import platform
import signal
import subprocess
import sys
import tempfile
import time
import traceback
from importlib.metadata import PackageNotFoundError, version
from pathlib import Path

import psutil
import psycopg
from benchmarks.harness import Bench
from benchmarks.report import HERE, Results
from benchmarks.scenarios import PEERS, SCENARIOS

import landed
from tests.support import postgres

# PostgreSQL's defaults, where the test cluster changes them. fsync and synchronous_commit are on.
SETTINGS = {"shared_buffers": "128MB", "autovacuum_naptime": "1min"}
SRC = Path(landed.__file__).resolve().parents[1]


def main() -> None:
    options = parse_options()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # clean up as after Ctrl-C
    if options.load:
        results, failed = Results.load(options.load), []
    else:
        results, failed = run(options)
        results.save(options.json)
        print(f"Saved {options.json}\n", file=sys.stderr)
    print(results.text())
    if failed:
        sys.exit(f"Not measured: {', '.join(failed)}. Any errors are shown above.")
    if options.publish:
        results.publish()
        print(f"Updated the project's README, and the table and chart in {HERE}", file=sys.stderr)


def run(options: argparse.Namespace) -> tuple[Results, list[str]]:
    """Run the selected scenarios. Return the results and the names of those that did not finish."""
    results = Results(describe_conditions(options))
    unfinished, started, cpu_before = list(options.names), time.monotonic(), other_cpu_s()
    with tempfile.TemporaryDirectory(prefix="landed-bench-") as temporary:
        folder = Path(temporary)
        folder.chmod(0o755)  # under root, PostgreSQL runs as another user
        with postgres.cluster(folder, settings=SETTINGS) as cluster:
            with psycopg.connect(cluster.conninfo()) as db:
                server_version = db.info.parameter_status("server_version").split()[0]
            results.conditions["versions"]["PostgreSQL"] = server_version
            for number, name in enumerate(options.names, 1):

                def progress(
                    step: str, where: str = f"{number}/{len(options.names)} {name}"
                ) -> None:
                    print(f"[{time.monotonic() - started:3.0f} s] {where}: {step}", file=sys.stderr)

                bench = Bench(cluster, folder, options.quick, options.rounds, progress, options.src)
                progress(SCENARIOS[name].__doc__)
                try:
                    with bench.cleanup:
                        results.rows.extend(SCENARIOS[name](bench))
                    unfinished.remove(name)
                except KeyboardInterrupt:
                    break
                except Exception:  # noqa: BLE001  # the other scenarios are still worth running
                    traceback.print_exc()
    capacity_s = (time.monotonic() - started) * results.conditions["cores"]
    results.conditions["other_cpu"] = round(max(0, other_cpu_s() - cpu_before) / capacity_s, 2)
    return results, unfinished


def other_cpu_s() -> float:
    """Return the machine's CPU time, less that of this process and its exited children."""
    machine = psutil.cpu_times()
    return machine.user + machine.nice + machine.system - sum(os.times()[:4])


def describe_conditions(options: argparse.Namespace) -> dict:
    try:
        peers = {name: version(name) for name in PEERS}
    except PackageNotFoundError as e:
        sys.exit(f"{e.name} is not installed. Run `make bench`, which installs it.")
    commit = subprocess.run(
        ["git", "describe", "--always", "--dirty"],
        cwd=options.src,
        capture_output=True,
        text=True,
        check=False,
    ).stdout.strip()
    return {
        "commit": commit or "unknown",
        "cores": os.cpu_count(),
        "rounds": options.rounds,
        "is_quick": options.quick,
        "versions": {"Python": platform.python_version(), **peers},
    }


def parse_options() -> argparse.Namespace:
    summary, _, examples = __doc__.partition("\n\n")
    scenarios = "".join(f"  {name:11}{run.__doc__}\n" for name, run in SCENARIOS.items())
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks",
        description=summary,
        epilog=f"scenarios:\n{scenarios}\n{examples}",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    add("names", nargs="*", metavar="SCENARIO", help="default: all")
    add("--quick", action="store_true", help="use a tenth of the tasks, and smaller tables")
    add("--rounds", type=int, metavar="N", help="measurements per side (default: 3; quick: 2)")
    add(
        "--json",
        type=Path,
        metavar="FILE",
        default=HERE / "results/latest.json",
        help="where to save the results (default: benchmarks/results/latest.json)",
    )
    add(
        "--src",
        type=lambda path: Path(path).resolve(),
        metavar="FOLDER",
        default=SRC,
        help="measure the package `landed` in this folder (default: the installed one)",
    )
    add("--load", type=Path, metavar="FILE", help="show saved results instead of measuring")
    add("--publish", action="store_true", help="update the table and chart in the README")
    options = parser.parse_args()
    if not (options.src / "landed/__init__.py").exists():
        parser.error(f"{options.src} does not contain the package `landed`")
    if unknown := [name for name in options.names if name not in SCENARIOS]:
        parser.error(f"unknown scenario {unknown[0]}. Choose from: {', '.join(SCENARIOS)}")
    if options.load and (options.names or options.quick or options.rounds):
        parser.error("--load measures nothing, so it takes no scenario, --quick or --rounds")
    if options.publish and options.names:
        parser.error("--publish replaces the whole table, so it takes no scenario")
    if options.rounds is not None and options.rounds < 1:
        parser.error("--rounds must be at least 1")
    if not options.load and sys.platform != "linux":
        parser.error("the benchmarks read the CPU clocks of other processes, which needs Linux")
    options.names = list(dict.fromkeys(options.names or SCENARIOS))
    options.rounds = options.rounds or (2 if options.quick else 3)
    return options


if __name__ == "__main__":
    main()
