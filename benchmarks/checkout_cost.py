"""Measure what one checkout costs a PostgreSQL primary, for the sizing page's estimate of its limit.

The run starts its own PostgreSQL. A checkout is a webhook, a capture, a status update and an email.
"""

import argparse
from statistics import median

from benchmarks.harness import Server, open_bench
from benchmarks.report import Results, number
from benchmarks.scenarios import insert_orders, sign_webhooks, start_checkouts

CHECKOUTS = 300


def measure(server: Server) -> tuple[float, float]:
    """Return the kilobytes of WAL, and PostgreSQL's CPU milliseconds, for each checkout of a backlog."""
    deployment = server.deployment
    orders = insert_orders(deployment, CHECKOUTS)
    webhooks = sign_webhooks(orders)
    wal_before = deployment.count_wal_bytes()
    with deployment.meter(CHECKOUTS) as meter:
        server.post(webhooks, clients=16)
        deployment.wait_until_finished("email", orders)
    return (deployment.count_wal_bytes() - wal_before) / 1000 / CHECKOUTS, meter.database_cpu_ms


def main() -> None:
    argparse.ArgumentParser(description=__doc__).parse_args()
    with open_bench(is_quick=False, rounds=7) as bench:
        server = start_checkouts(bench)
        (rounds,) = bench.interleave({"Landed": lambda: measure(server)}).values()
    wal_kb, cpu_ms = map(median, zip(*rounds, strict=True))
    print(
        f"A checkout takes {number(wal_kb)} kB of WAL, and {number(cpu_ms)} ms of PostgreSQL's CPU."
    )
    print(Results(bench.conditions).caption())


if __name__ == "__main__":
    main()
