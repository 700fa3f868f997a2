"""Measure what the default order of webhooks costs a backlog, against ``order_by=None``.

The run starts its own PostgreSQL. CPU time includes the database. The figures are medians of interleaved rounds.
"""

import argparse
from functools import partial
from statistics import median

from benchmarks.harness import App, Bench, open_bench
from benchmarks.report import Sample


def measure(app: App, *, count: int, per_object: int) -> dict[str, Sample]:
    """Store a backlog while no worker runs, and then drain it."""
    deployment = app.deployment
    keys = deployment.new_keys(count)
    app.call("sign", first=keys[0], count=count, per_object=per_object)
    with deployment.meter(count) as intake:
        app.call("receive")
    with deployment.meter(count) as draining, app.working():
        deployment.wait_until_finished("end", keys)
    return {"intake": intake.sample(), "draining": draining.sample()}


def compare(bench: Bench, count: int) -> None:
    apps = {
        order: bench.deploy("Landed").start_app("webhooks:Webhooks", BENCH_ORDER=order)
        for order in ("default", "None")
    }
    print(f"{count:,} events: CPU per event, and events per second")
    for per_object in (1, 2, count):
        run = partial(measure, count=count, per_object=per_object)
        rounds = bench.interleave({order: partial(run, app) for order, app in apps.items()})
        for phase in ("intake", "draining"):
            line = f"{per_object:>7,} per object  {phase:<8}"
            for order, samples in rounds.items():
                rates, cpu_ms = zip(*(sample[phase] for sample in samples), strict=True)
                line += f"   {order} {median(cpu_ms):5.2f} ms {median(rates):6,.0f}/s"
            print(line, flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--events", type=int, default=2000, help="the size of a backlog")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    with open_bench(is_quick=False, rounds=options.rounds) as bench:
        compare(bench, options.events)


if __name__ == "__main__":
    main()
