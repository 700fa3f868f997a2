"""Measure what Landed's work costs PostgreSQL, and how many calls a worker makes to a slow provider.

examples:
  python -m benchmarks.sizing              print the tables of docs/operations/sizing.md
  python -m benchmarks.sizing --quick      the same with a tenth of the tasks
  python -m benchmarks.sizing --publish    also update that page

The run starts its own PostgreSQL in a temporary folder. Set TMPDIR to measure another disk.
"""

import argparse
import sys
import time
from collections import defaultdict
from statistics import median

from benchmarks.harness import Bench, Deployment, open_bench
from benchmarks.report import HERE, Results, format_table, number, replace_generated
from benchmarks.services import LANDED, Service, measure_beside_long_job

PAGE = HERE.parent / "docs/operations/sizing.md"
WORKERS = (1, 4, 12)
KINDS = {"job": "A job", "webhook": "A webhook of 2 kB", "effect": "An effect"}
STORED_BYTES = """
    SELECT sum(pg_total_relation_size(relid))::bigint FROM pg_stat_user_tables WHERE schemaname = 'landed'
"""


def measure_calls(bench: Bench) -> str:
    """Return the table of the calls per second that each concurrency reaches."""
    rows = []
    setups = [(1, None, 0.3), (1, None, 1.0), (4, None, 0.3), (1, 50, 0.3), (1, 200, 0.3)]
    for workers, concurrency, latency_s in setups:
        at_once = concurrency or 8 * workers
        bench.progress(f"{at_once} calls at once, which take {latency_s} s")
        setup = LANDED.using(BENCH_CONCURRENCY=str(concurrency or 0))
        with bench.cleanup:
            service = Service(bench, setup, latency_s=latency_s)
            with service.running_landed_workers(workers):
                count = at_once * bench.size(10)
                meters = [service.run_backlog("effect", count) for _ in range(bench.rounds)]
        rows.append(
            (
                str(workers),
                str(concurrency or "not set"),
                f"{1000 * latency_s:,.0f} ms",
                number(at_once / latency_s),
                number(median(meter.sample().value for meter in meters)),
            )
        )
    headings = ("Workers", "`concurrency`", "Latency", "Calculated, per s", "Measured, per s")
    return format_table(headings, rows)


def measure_costs(bench: Bench) -> tuple[str, str]:
    """Return the tables of PostgreSQL's CPU time and of the stored bytes, for each number of workers."""
    cpu: dict[str, list[str]] = defaultdict(list)
    stored: dict[str, list[str]] = defaultdict(list)
    for workers in WORKERS:
        with bench.cleanup:
            service = Service(bench, LANDED)
            with service.running_landed_workers(workers):
                for kind, title in KINDS.items():
                    bench.progress(f"{kind}s, with {workers} worker processes")
                    cpu_ms, size = measure_arrivals(bench, service, kind)
                    cpu[title].append(f"{number(cpu_ms)} ms")
                    stored[title].append(f"{size / 1000:.1f} kB")
                with service.deployment.meter(seconds := bench.size(10)) as idle:
                    time.sleep(seconds)
                meters = [service.run_backlog("job", bench.size(2000)) for _ in range(bench.rounds)]
        backlog_ms = median(meter.database_cpu_ms for meter in meters)
        cpu["A job from a backlog, without its `later`"].append(f"{number(backlog_ms)} ms")
        cpu["A second without work"].append(f"{number(idle.database_cpu_ms)} ms")

    def tabulate(subject: str, cells: dict[str, list[str]]) -> str:
        headings = (subject, *(f"{count} worker{'s' * (count > 1)}" for count in WORKERS))
        return format_table(headings, [(title, *row) for title, row in cells.items()])

    return tabulate("PostgreSQL's CPU time", cpu), tabulate("Stored, with indexes", stored)


def measure_arrivals(bench: Bench, service: Service, kind: str) -> tuple[float, float]:
    """Return PostgreSQL's CPU milliseconds and the stored bytes for each task of steady traffic."""
    deployment = service.deployment
    bytes_before = read_stored_bytes(deployment)
    count = bench.size(250)
    # The first round opens the connections and prepares their statements.
    rounds = [service.run_arrivals(kind, count).database_cpu_ms for _ in range(1 + bench.rounds)]
    stored = read_stored_bytes(deployment) - bytes_before
    return median(rounds[1:]), stored / (count * len(rounds))


def read_stored_bytes(deployment: Deployment) -> int:
    deployment.db.execute("VACUUM FULL")  # in a short run, dead rows would dominate
    return deployment.db.execute(STORED_BYTES).fetchone()[0]


def measure_long_jobs(bench: Bench) -> str:
    """Return the table of what one long job costs all the others."""
    earlier = bench.size(60_000)
    titles = {
        None: "No long job",
        "long_non_atomic": "A long job with `atomic=False`",
        "long_atomic": "A long atomic job",
    }
    rows = []
    for long_job, title in titles.items():
        with bench.cleanup:
            meters = measure_beside_long_job(bench, long_job, earlier)
        cpu_ms = median(meter.database_cpu_ms for meter in meters)
        rate = median(meter.sample().value for meter in meters)
        rows.append((title, f"{number(cpu_ms)} ms", number(rate)))
    headings = (f"After {earlier:,} jobs beside", "PostgreSQL's CPU time per job", "Jobs per s")
    return format_table(headings, rows)


def main() -> None:
    summary, _, examples = __doc__.partition("\n\n")
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.sizing",
        description=summary,
        epilog=examples,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--quick", action="store_true", help="use a tenth of the tasks")
    parser.add_argument("--publish", action="store_true", help="update the page's tables")
    options = parser.parse_args()
    with open_bench(is_quick=options.quick, rounds=3) as bench:
        tables = [measure_calls(bench), *measure_costs(bench), measure_long_jobs(bench)]
    parts = [*tables, f"{Results(bench.conditions).caption()}\n"]
    print("\n".join(parts))
    if options.publish:
        replace_generated(PAGE, parts)
        print(f"Updated {PAGE}", file=sys.stderr)


if __name__ == "__main__":
    main()
