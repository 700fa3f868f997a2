"""Print the table of costs: ``python -m tests.system.cost --help``."""

from __future__ import annotations

import argparse
import gc
import sys
from contextlib import nullcontext

from tests.support import postgres
from tests.support.statement_cache import share_compiled_statements
from tests.system.cost.exceptions import EXCEPTIONS
from tests.system.cost.loads import LOADS
from tests.system.cost.measurement import FACTOR, N, compare
from tests.system.cost.operations import NOT_MEASURED


def main() -> int:
    databases = ["sqlite", "postgres"]
    parser = argparse.ArgumentParser(description="Print each operation's cost at N and at 20 N.")
    parser.add_argument("--database", nargs="+", choices=databases, default=databases)
    parser.add_argument("--load", nargs="+", choices=LOADS, default=LOADS)
    parser.add_argument("--operation", default="", help="only those whose name contains this")
    parser.add_argument("--explain", action="store_true", help="show each failure's statement")
    options = parser.parse_args()
    share_compiled_statements()
    gc.set_threshold(50_000, 5, 20)  # as in the tests
    print(f"Costs beside {N:,} -> {FACTOR * N:,} copies of each load")
    problems = []
    for database in options.database:
        with postgres.cluster() if database == "postgres" else nullcontext() as cluster:
            for load in options.load:
                for cell in compare(cluster, load, lambda name: options.operation in name):
                    line = cell.explain() if options.explain and cell.problem else cell.format()
                    print(f"{database:9}{line}", flush=True)
                    problems.append(bool(cell.problem))
    print("\nExceptions")
    for operations, loads, reason, is_paged in EXCEPTIONS:
        print(f"  {', '.join(operations)} [{loads}]{', in pages' if is_paged else ''}: {reason}")
    print("\nNot measured")
    for operation, reason in NOT_MEASURED.items():
        print(f"  {operation}: {reason}")
    print(f"\n{sum(problems):,} of {len(problems):,} cells break the rule")
    return int(any(problems))


if __name__ == "__main__":
    sys.exit(main())
