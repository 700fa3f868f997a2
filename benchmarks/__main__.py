"""Measure Landed beside other job queues, eventsourcing and hand-written code on PostgreSQL.

examples:
  python -m benchmarks                  run every scenario
  python -m benchmarks --quick          the same with two rounds, to see that it works
  python -m benchmarks jobs effects     run two scenarios
  python -m benchmarks --publish        run everything, then update the README's table and chart
  python -m benchmarks --load benchmarks/results/latest.json --publish
                                        publish an earlier run
  python -m benchmarks --src ../other/src jobs
                                        measure another checkout of Landed

The run starts its own PostgreSQL in a temporary folder. Set TMPDIR to measure another disk.
It also starts Redis for Celery. Without redis-server, it names the rows that it skips.
The exit status is 1 if a scenario fails to run, or if --publish refuses a disturbed run.
"""

import argparse
import sys
import traceback
from importlib.metadata import PackageNotFoundError, version
from pathlib import Path

from benchmarks.harness import SRC, open_bench
from benchmarks.report import HERE, Results
from benchmarks.scenarios import SCENARIOS

LIBRARIES = ("Celery", "procrastinate", "django-tasks-db", "pgqueuer", "DBOS", "eventsourcing")


def main() -> None:
    options = parse_options()
    if options.load:
        results, failed = Results.load(options.load), []
    else:
        results, failed = run(options)
        results.save(options.json)
        print(f"Saved {options.json}\n", file=sys.stderr)
    print(results.text())
    if failed:
        sys.exit(f"Not measured: {', '.join(failed)}. Any errors are shown above.")
    if options.publish and (obstacles := results.find_obstacles()):
        sys.exit("\n  ".join(["Nothing was published:", *obstacles]))
    if options.publish:
        results.publish()
        print(f"Updated the project's README, and the table and chart in {HERE}", file=sys.stderr)


def run(options: argparse.Namespace) -> tuple[Results, list[str]]:
    """Run the selected scenarios. Return the results and the names of those that did not finish."""
    try:
        versions = {name: version(name) for name in LIBRARIES}
    except PackageNotFoundError as e:
        sys.exit(f"{e.name} is not installed. Run `make bench`, which installs it.")
    unfinished = list(options.names)
    with open_bench(is_quick=options.quick, rounds=options.rounds, src=options.src) as bench:
        bench.against = options.against
        bench.conditions["versions"] |= versions
        results = Results(bench.conditions)
        for number, name in enumerate(options.names, 1):
            bench.progress(f"{number}/{len(options.names)} {name}: {SCENARIOS[name].__doc__}")
            try:
                with bench.watching_machine(), bench.cleanup:
                    results.rows.extend(SCENARIOS[name](bench))
                unfinished.remove(name)
            except KeyboardInterrupt:
                break
            except Exception:  # noqa: BLE001  # the other scenarios are still worth running
                traceback.print_exc()
            if options.publish and results.find_disturbances():
                return results, []  # the remaining scenarios could not be published either
    return results, unfinished


def parse_options() -> argparse.Namespace:
    summary, _, examples = __doc__.partition("\n\n")
    scenarios = "".join(f"  {name:22}{run.__doc__}\n" for name, run in SCENARIOS.items())
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks",
        description=summary,
        epilog=f"scenarios:\n{scenarios}\n{examples}",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    add("names", nargs="*", metavar="SCENARIO", help="default: all")
    add("--quick", action="store_true", help="use two rounds, and smaller tables")
    add("--rounds", type=int, metavar="N", help="slices per side, for most rows (default: 20)")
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
    add("--against", metavar="COMMIT", help="in previous_release, compare with this commit instead")
    add("--load", type=Path, metavar="FILE", help="show saved results instead of measuring")
    add("--publish", action="store_true", help="update the table and chart in the README")
    options = parser.parse_args()
    if not (options.src / "landed/__init__.py").exists():
        parser.error(f"{options.src} does not contain the package `landed`")
    if unknown := [name for name in options.names if name not in SCENARIOS]:
        parser.error(f"unknown scenario {unknown[0]}. Choose from: {', '.join(SCENARIOS)}")
    if options.load and (options.names or options.quick or options.rounds):
        parser.error("--load measures nothing, so it takes no scenario, --quick or --rounds")
    if options.publish and (options.names or options.against):
        parser.error("--publish replaces the whole table, so it takes no scenario or --against")
    if options.rounds is not None and options.rounds < 1:
        parser.error("--rounds must be at least 1")
    options.names = list(dict.fromkeys(options.names or SCENARIOS))
    options.rounds = options.rounds or (2 if options.quick else 20)
    return options


if __name__ == "__main__":
    main()
