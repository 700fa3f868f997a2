"""Run examples/applications/subscriptions through ordinary events, and count what each of them costs."""

from __future__ import annotations

import argparse
import shutil
import sys
import traceback
from collections import Counter
from concurrent.futures import ProcessPoolExecutor, as_completed

from tests.system.deployment.servers import BINARIES
from tests.system.ordinary_days.deployment import FORMS
from tests.system.ordinary_days.events import EVENTS
from tests.system.ordinary_days.rehearsal import LOGS, Report, rehearse


def print_row(event: str, form: str, *cells: object) -> None:
    print(f"{event:<18}{form:<9}" + "".join(f"{cell:>10}" for cell in cells), flush=True)


def print_report(report: Report) -> None:
    print_row(
        report.event,
        report.form,
        report.customers,
        len(report.findings.wrong),
        len(report.findings.stranded),
        report.calls_cut_off,
        len(report.pages),
        len(report.repairs),
        "FAILED" if report.list_failures() else "ok",
    )


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="python -m tests.system.ordinary_days", description=__doc__
    )
    parser.add_argument("--event", nargs="+", choices=EVENTS, default=EVENTS, help="default: all")
    parser.add_argument("--form", nargs="+", choices=FORMS, default=FORMS, help="default: both")
    parser.add_argument("--parallel", type=int, default=8, help="deployments at once (default: 8)")
    parser.add_argument("--processes", type=int, help="pass --processes to each separate worker")
    options = parser.parse_args()
    if shutil.which("prometheus") is None or not (BINARIES / "initdb").exists():
        parser.error("The rehearsal needs real servers: apt-get install postgresql prometheus")
    LOGS.mkdir(parents=True, exist_ok=True)

    print(f"All events take about 15 minutes. The processes' logs are saved in {LOGS}.\n")
    print_row("event", "workers", "customers", "wrong", "stranded", "cut off", "pages", "repairs")
    failures = Counter()
    with ProcessPoolExecutor(options.parallel) as pool:
        runs = {
            pool.submit(rehearse, event, form, options.processes): f"{event}, {form}"
            for event in options.event
            for form in options.form
        }
        for run in as_completed(runs):
            if error := run.exception():
                traceback.print_exception(error)
                failures[f"{runs[run]}: the rehearsal did not finish"] = 1
            else:
                print_report(run.result())
                failures.update(f"{runs[run]}: {text}" for text in run.result().list_failures())
    print()
    for text, times in sorted(failures.items()):
        print(f"{times:>3} x {text}")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
