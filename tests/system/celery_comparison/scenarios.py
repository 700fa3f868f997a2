"""Start the shop's workers, call its tasks, and write what happened to ``observed.json``.

It runs as a script in this folder, once for each queue and framework. A task's runs are read only
after its queue reports a final state, so no scenario waits to see that nothing happens.
"""

import fcntl
import json
import subprocess
import sys
import time
from contextlib import contextmanager
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from functools import partial
from uuid import UUID

import psutil
from sqlalchemy import text
from sqlalchemy.orm import Session

import shop
from landed.db import tables
from shop import HOME, IS_CELERY, SETTINGS, read_records
from tests.support.brokers import WATCH
from tests.system.celery_comparison import guide

PROCESSES = 4
WAIT_S = 90
INSERT_ORDER = "INSERT INTO orders VALUES (1)"

observed = {}


def wait_until(condition, description):
    deadline = time.monotonic() + WAIT_S
    while not condition():
        assert time.monotonic() < deadline, f"Timed out waiting for {description}."
        time.sleep(0.1)


def wait_for_records(name, count=1):
    wait_until(lambda: len(read_records(name)) >= count, f"{count} records of {name!r}")


def execute(statement, **parameters):
    with shop.engine.begin() as conn:
        result = conn.execute(text(statement), parameters)
        return result.scalar() if result.returns_rows else None


@contextmanager
def run_worker(*, celery=(), landed=()):
    """Run the queue's worker. The arguments are further options, which override earlier ones."""
    if IS_CELERY:
        command = ["celery", "-A", "shop", "worker", f"--concurrency={PROCESSES}", *celery]
    else:
        command = [*guide.read_worker_command(), *landed]
    watched = ["sh", "-c", WATCH, "watch", sys.executable, "-m", *command]
    with subprocess.Popen(watched, stdin=subprocess.PIPE, start_new_session=True):
        yield


@contextmanager
def close_gate(name):
    with (HOME / f"{name}.lock").open("a") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


class Call:
    """An enqueued call of a task."""

    def __init__(self, task, *args, **options):
        self._task = task
        self.handle = task.apply_async(args, **options) if options else task.delay(*args)

    def read_outcome(self):
        """Return how the call has ended, or ``None`` if the queue may still run it."""
        if IS_CELERY:
            return {"SUCCESS": "succeeded", "FAILURE": "failed"}.get(self.handle.state)
        if (status := self._task.get_sync(self.handle)) is None:
            return "discarded"
        return {"done": "succeeded", "parked": "failed"}.get(status.state)

    def wait(self):
        wait_until(self.read_outcome, f"the end of {self._task.name}")
        return self.read_outcome()

    def count_failure_hooks(self):
        return len(read_records(f"failures of {self.handle.id if IS_CELERY else self.handle.key}"))

    def observe(self, name):
        observed[name] = [self.wait(), read_records(name)]


def reach_hard_limit():
    """Return a call whose process the time limit has ended."""
    with close_gate("hook"):
        limited = Call(shop.export_with_hook)
        wait_for_exit(limited, "hook")
    return limited


def wait_for_exit(call, name):
    wait_for_records(f"{name} pid")
    pid = read_records(f"{name} pid")[0]
    wait_until(lambda: not psutil.pid_exists(pid), f"the end of the process of {name!r}")
    if not IS_CELERY:
        # A worker would free the task after a minute, and then decide whether it runs again.
        free = "run_lock = NULL, lease_until = 1, ready_at = 1"
        execute(f"UPDATE {tables.tasks} SET {free} WHERE key = :key", key=call.handle.key)


def observe_failures():
    cases = {
        "exception": (shop.fail_with_defaults, "ConnectionError"),
        "retry": (shop.fail_with_defaults, "retry"),
        "max_retries and retry": (shop.fail_with_one_retry, "retry"),
        "max_retries and exception": (shop.fail_with_one_retry, "ConnectionError"),
        "autoretry_for and subclass": (shop.fail_with_autoretry, "ConnectionError"),
        "autoretry_for and other error": (shop.fail_with_autoretry, "KeyError"),
        "autoretry_for and retry": (shop.fail_with_autoretry, "retry"),
    }
    calls = {name: Call(task, name, error) for name, (task, error) in cases.items()}
    mail = Call(shop.send_mail, f"{SETTINGS['queue']}@example.org")
    for name, call in calls.items():
        call.observe(name)
    wait_until(calls["retry"].count_failure_hooks, "the hook for a failure")
    observed["failure hooks with retries"] = calls["retry"].count_failure_hooks()
    observed["mail with a lost reply"] = mail.wait()


def observe_module_state():
    calls = []
    with close_gate("serve"):
        for customer in range(PROCESSES):
            calls.append(Call(shop.serve, customer))
            wait_for_records("serving", len(calls))
    for call in calls:
        call.wait()
    observed["processes"] = len(set(read_records("serving")))
    observed["module state"] = sorted(read_records("served"))


def observe_transactions():
    with Session(shop.engine) as db:
        db.execute(text(INSERT_ORDER))
        Call(shop.note, "no commit", 1).observe("no commit")
    with Session(shop.engine) as db:
        db.execute(text(INSERT_ORDER))
        call = Call(shop.note, "rollback", 1)
        db.rollback()
    call.observe("rollback")
    observed["orders"] = execute("SELECT count(*) FROM orders")


def observe_delays():
    due = datetime.now(UTC) + timedelta(seconds=3)  # noqa: TID251
    calls = {
        "countdown": Call(shop.note_time, "countdown", countdown=3),
        "eta": Call(shop.note_time, "eta", eta=due),
    }
    for name, call in calls.items():
        outcome = call.wait()
        starts = ["early" if start < due.timestamp() else "due" for start in read_records(name)]
        observed[name] = [outcome, starts]


def observe_arguments():
    Call(shop.note_repr, "JSON", {"ids": [1, 2.5], "note": None, "é": True}).observe("JSON")
    values = [UUID(int=7), date(2030, 1, 2), Decimal("1.10")]
    Call(shop.note_annotated, "annotated", *values).observe("annotated")
    for value in [*values, (1, 2), {7: 1}, b"pdf"]:
        name = f"unannotated {type(value).__name__}"
        try:
            call = Call(shop.note_repr, name, value)
        except TypeError:
            observed[name] = "delay raises"
        else:
            call.observe(name)


def observe_time_limits():
    tasks = {"soft limit": shop.export_with_soft_limit, "hard limit": shop.export_with_hard_limit}
    with close_gate("soft limit"), close_gate("hard limit"):
        calls = {name: Call(task) for name, task in tasks.items()}
        for name, call in calls.items():
            wait_until(partial(has_passed_limit, call), f"the {name}")
    for name, call in calls.items():
        call.observe(name)


def has_passed_limit(call):
    """Return whether the queue has reacted: Celery by ending the task, and Landed with an incident."""
    if IS_CELERY:
        return call.read_outcome()
    query = f"""SELECT count(*) FROM {tables.incidents}
        JOIN {tables.tasks} ON subject_id = task_id::text WHERE key = :key"""
    return execute(query, key=call.handle.key)


def observe_sqlalchemy_shop():
    # They are enqueued first, so a worker that served their queue would run them before the others.
    reports = [Call(shop.build_report, f"build {number}") for number in range(3)]
    reports += [Call(shop.send_report, f"send {number}") for number in range(3)]
    poll = Call(shop.poll_reports)
    crash, *neighbors = [Call(shop.crash, neighbor) for neighbor in range(6)]
    with run_worker():
        # No other scenario runs meanwhile, so that a process's death cannot interrupt it.
        wait_for_exit(crash, "crash")
        limited = reach_hard_limit()
        observe_failures()
        observe_module_state()
        observe_transactions()
        observe_delays()
        observe_arguments()
        observe_time_limits()
        observed["queue without a worker"] = read_records("reports")
        with run_worker(
            celery=["--queues=reports", "--concurrency=1", "--hostname=reports"],
            landed=["--queues=reports", "--processes=1"],
        ):
            observed["queue with a worker"] = [report.wait() for report in reports]
            poll.wait()
        observed["a poll waits for the backlog"] = read_records("reports at the poll") == [6]
        labels = read_records("reports")
        observed["reports"] = sorted(labels)
        observed["starts in order"] = labels == sorted(labels)
        crash.observe("crash")
        crash_hooks = crash.count_failure_hooks
        if IS_CELERY:  # its parent process calls the hook after it has stored the failure
            wait_until(crash_hooks, "the hook for a crash")
        observed["failure hooks after a crash"] = crash_hooks()
        limited.observe("hook")
        observed["outcomes behind a crash"] = [neighbor.wait() for neighbor in neighbors]
        observed["runs behind a crash"] = sorted(read_records("neighbors"))


def observe_django_shop():
    from django.db import connection, transaction

    calls = {}
    for name, is_rolled_back in {"Django's rollback": True, "Django's commit": False}.items():
        with transaction.atomic(), connection.cursor() as cursor:
            cursor.execute(INSERT_ORDER)
            calls[name] = Call(shop.note, name, 1)
            transaction.set_rollback(is_rolled_back)
    with run_worker(celery=["--concurrency=1"], landed=["--processes=1"]):
        for name, call in calls.items():
            call.observe(name)
    observed["Django's orders"] = execute("SELECT count(*) FROM orders")


if __name__ == "__main__":
    execute("CREATE TABLE orders (id integer)")
    if SETTINGS["framework"] == "django":
        from django.core.management import call_command

        call_command("migrate", verbosity=0)
        observe_django_shop()
    else:
        observe_sqlalchemy_shop()
    (HOME / "observed.json").write_text(json.dumps(observed))
