"""One application that runs on Celery or on Landed. The environment variable ``SHOP`` has its settings.

Each task has one body. Only its options and the way in which it retries differ, as the guide translates them.
"""

import fcntl
import json
import os
import signal
import smtplib
import time
from datetime import date
from decimal import Decimal
from pathlib import Path
from uuid import UUID

from celery.exceptions import SoftTimeLimitExceeded
from sqlalchemy import create_engine

from tests.system.celery_comparison import guide

SETTINGS = json.loads(os.environ["SHOP"])
HOME = Path(SETTINGS["home"])
IS_CELERY = SETTINGS["queue"] == "celery"
LIMIT_S = 3

engine = create_engine(SETTINGS["database"])

if SETTINGS["framework"] == "django":
    import django
    from django.conf import settings

    database = {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": engine.url.database,
        "USER": engine.url.username,
        "HOST": engine.url.query["host"],
    }
    apps = [] if IS_CELERY else ["landed.django"]
    settings.configure(DATABASES={"default": database}, INSTALLED_APPS=apps, SECRET_KEY="test")
    django.setup()

if IS_CELERY:
    from celery import Celery, current_task, signals

    # The result backend only shows when a task has ended.
    app = Celery("shop", broker=SETTINGS["redis"], backend=SETTINGS["redis"])

    def task(celery=None, landed=None):
        return app.task(default_retry_delay=1, **celery or {})

    def retry(error):
        raise current_task.retry(exc=error, countdown=1)

    def count_retries():
        return current_task.request.retries

    @signals.task_failure.connect
    def on_failure(task_id, **_):
        record(f"failures of {task_id}", 1)

else:
    from landed import Landed, Retry, current_attempt

    if SETTINGS["framework"] == "django":
        landed, decorator = Landed("shop"), guide.read_django_decorator()
    else:
        landed, decorator = Landed("shop", engine), guide.read_decorator()
    copied = {"__name__": __name__, "landed": landed, "engine": engine}
    exec(decorator, copied)
    exec(guide.read_block("def time_limit("), copied)
    copied["TIME_LIMITS"] = {"shop.export_with_hook": LIMIT_S}

    def task(celery=None, landed=None):
        # With the default delay of three minutes, a wrong retry would only show as a timeout.
        return copied["task"](backoff=1, **landed or {})

    def retry(error):
        raise Retry(after=1) from error

    def count_retries():
        return current_attempt().number - 1

    @landed.around
    def on_failure(attempt):
        try:
            yield
        except Exception:
            record(f"failures of {attempt.key}", 1)
            raise


def record(name, value):
    with (HOME / f"{name}.jsonl").open("a") as file:
        file.write(json.dumps(value) + "\n")


def read_records(name):
    path = HOME / f"{name}.jsonl"
    lines = path.read_text().split("\n")[:-1] if path.exists() else []
    return [json.loads(line) for line in lines]


def pass_gate(name):
    """Block while the scenario holds the lock of this name."""
    with (HOME / f"{name}.lock").open("a") as file:
        fcntl.flock(file, fcntl.LOCK_SH)


def fail(name, error):
    """Record the number of the retry, and raise a built-in exception or ask for a retry."""
    record(name, count_retries())
    if error == "retry":
        retry(ValueError("busy"))
    raise {"ConnectionError": ConnectionError, "KeyError": KeyError}[error]


@task()
def fail_with_defaults(name, error):
    fail(name, error)


@task(celery={"max_retries": 1}, landed={"retries": 1})
def fail_with_one_retry(name, error):
    fail(name, error)


@task(
    celery={"autoretry_for": (OSError,), "max_retries": 2},
    landed={"retry_on": OSError, "retries": 2},
)
def fail_with_autoretry(name, error):
    fail(name, error)


@task()
def send_mail(to):
    with smtplib.SMTP("127.0.0.1", SETTINGS["smtp_port"], "shop.example", timeout=60) as server:
        server.sendmail("shop@example.org", [to], "Subject: Thanks\r\n\r\nThanks")


@task()
def crash(neighbor=None):
    """Kill the process, unless this call only waits in the queue behind the one that does."""
    if neighbor:
        record("neighbors", neighbor)
        return
    record("crash pid", os.getpid())
    record("crash", "started")
    if len(read_records("crash")) == 1:
        os.kill(os.getpid(), signal.SIGKILL)


current_customer = None


@task()
def serve(customer):
    global current_customer  # noqa: PLW0603
    current_customer = customer
    record("serving", os.getpid())
    pass_gate("serve")
    record("served", [customer, current_customer])


@task()
def note(name, value=None):
    record(name, value)


@task()
def note_time(name):
    record(name, time.time())  # noqa: TID251


@task()
def note_repr(name, value):
    record(name, repr(value))


@task()
def note_annotated(name, id: UUID, day: date, amount: Decimal):
    record(name, repr([id, day, amount]))


@task(celery={"queue": "reports"}, landed={"queue": "reports"})
def build_report(label):
    record("reports", label)


@task(celery={"queue": "reports"}, landed={"queue": "reports"})
def send_report(label):
    record("reports", label)


@task(celery={"queue": "reports"}, landed={"queue": "reports"})
def poll_reports():
    record("reports at the poll", len(read_records("reports")))


def export(name):
    try:
        record(name, "started")
        if len(read_records(name)) == 1:
            pass_gate(name)
        record(name, "finished")
    except SoftTimeLimitExceeded:
        record(name, "cleaned up")


@task(celery={"soft_time_limit": LIMIT_S}, landed={"timeout": LIMIT_S})
def export_with_soft_limit():
    export("soft limit")


@task(celery={"time_limit": LIMIT_S}, landed={"timeout": LIMIT_S})
def export_with_hard_limit():
    export("hard limit")


@task(celery={"time_limit": LIMIT_S})
def export_with_hook():
    record("hook pid", os.getpid())
    export("hook")
