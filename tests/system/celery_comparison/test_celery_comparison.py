"""Real Celery is the oracle for docs/guides/from-celery.md.

The tasks in ``shop.py`` run on Celery with Redis, and on Landed with the guide's decorator, hook and
worker command. Where the two differ, the guide must say so.
"""

import json
import os
import shutil
import subprocess
import sys
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import NamedTuple
from zoneinfo import ZoneInfo

import pytest
from celery import Celery
from celery.schedules import crontab, schedule
from sqlalchemy import create_engine
from sqlalchemy.orm import Session

from landed import Landed
from landed.testing import harness_sync
from tests.support.brokers import WATCH, free_ports
from tests.support.pages import ROOT
from tests.system.celery_comparison import guide
from tests.system.providers.lossy_proxy import LossyProxy
from tests.system.providers.servers import Mailpit

pytestmark = pytest.mark.slow

QUEUES = ["celery", "landed"]


class Difference(NamedTuple):
    celery: object
    landed: object
    phrase: str
    """Text that the guide has where it names the difference."""


# Most values are a call's outcome, and what its runs have recorded. A task that fails records the
# number of its retry.
EQUAL = {
    "exception": ["failed", [0]],
    "retry": ["failed", [0, 1, 2, 3]],
    "max_retries and retry": ["failed", [0, 1]],
    "max_retries and exception": ["failed", [0]],
    "autoretry_for and subclass": ["failed", [0, 1, 2]],
    "autoretry_for and other error": ["failed", [0]],
    "autoretry_for and retry": ["failed", [0, 1, 2]],
    "mail with a lost reply": "failed",
    "mails": 1,
    "crash": ["failed", ["started"]],
    "outcomes behind a crash": ["succeeded"] * 5,
    "runs behind a crash": [1, 2, 3, 4, 5],
    "hook": ["failed", ["started"]],
    "processes": 4,
    "module state": [[0, 0], [1, 1], [2, 2], [3, 3]],
    "no commit": ["succeeded", [1]],
    "rollback": ["succeeded", [1]],
    "orders": 0,
    "countdown": ["succeeded", ["due"]],
    "eta": ["succeeded", ["due"]],
    "queue without a worker": [],
    "queue with a worker": ["succeeded"] * 6,
    "reports": ["build 0", "build 1", "build 2", "send 0", "send 1", "send 2"],
    "JSON": ["succeeded", ["{'ids': [1, 2.5], 'note': None, 'é': True}"]],
    "unannotated tuple": ["succeeded", ["[1, 2]"]],
    "annotated": [
        "succeeded",
        [
            "[UUID('00000000-0000-0000-0000-000000000007'), datetime.date(2030, 1, 2), Decimal('1.10')]"
        ],
    ],
    "Django's commit": ["succeeded", [1]],
    "Django's orders": 1,
}
DIFFERENT = {
    "soft limit": Difference(
        ["succeeded", ["started", "cleaned up"]],
        ["succeeded", ["started", "finished"]],
        "SoftTimeLimitExceeded",
    ),
    "hard limit": Difference(
        ["failed", ["started"]], ["succeeded", ["started", "finished"]], "`time_limit`"
    ),
    "starts in order": Difference(True, False, "order of their calls"),
    "a poll waits for the backlog": Difference(True, False, "overtakes its own backlog"),
    "failure hooks with retries": Difference(1, 4, "also see errors that are retried"),
    "failure hooks after a crash": Difference(1, 0, "Neither runs after a crash"),
    "unannotated bytes": Difference(["succeeded", ["b'pdf'"]], "delay raises", "`bytes`"),
    "Django's rollback": Difference(["succeeded", [1]], ["discarded", []], "rollback discards"),
    "unannotated UUID": Difference(
        ["succeeded", ["UUID('00000000-0000-0000-0000-000000000007')"]], "delay raises", "`UUID`"
    ),
    "unannotated dict": Difference(["succeeded", ["{'7': 1}"]], "delay raises", "Annotate"),
    "unannotated date": Difference(
        ["succeeded", ["datetime.date(2030, 1, 2)"]], "delay raises", "Annotate"
    ),
    "unannotated Decimal": Difference(
        ["succeeded", ["Decimal('1.10')"]], "delay raises", "`Decimal`"
    ),
}


@pytest.fixture
def redis_url(tmp_path):
    if (program := shutil.which("redis-server")) is None:
        pytest.skip("redis-server is not installed; .ci/install gets it from Debian")
    pytest.importorskip("redis", reason="redis is in the dependency group slow")
    (port,) = free_ports(1)
    command = [program, "--bind", "127.0.0.1", "--port", str(port), "--save", ""]
    with subprocess.Popen(
        ["sh", "-c", WATCH, "watch", *command],
        cwd=tmp_path,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        start_new_session=True,
    ) as server:
        assert any(b"Ready to accept" in line for line in server.stdout), "Redis did not start"
        yield f"redis://127.0.0.1:{port}"


@contextmanager
def run_scenarios(home, **settings):
    """Start ``scenarios.py``, and yield a function that waits for its observations."""
    home.mkdir()
    variables = {"SHOP": json.dumps({"home": str(home), **settings}), "PYTHONPATH": str(ROOT)}
    log = home / "output.log"

    def read_observations():
        assert process.wait() == 0, f"{home.name} failed:\n{log.read_text()[-6000:]}"
        return json.loads((home / "observed.json").read_text())

    with (
        log.open("wb") as output,
        subprocess.Popen(
            [sys.executable, "scenarios.py"],
            cwd=Path(__file__).parent,
            env=os.environ | variables,
            stdout=output,
            stderr=output,
        ) as process,
    ):
        try:
            yield read_observations
        finally:
            process.kill()  # its workers end with it


@pytest.fixture
def observed(redis_url, postgres_cluster, tmp_path):
    """What the application observes on each queue. The four deployments run at the same time."""
    with ExitStack() as stack:
        mailpit = stack.enter_context(Mailpit())
        readers = []
        for queue in QUEUES:
            proxy = stack.enter_context(LossyProxy(mailpit.smtp_port))
            proxy.lose_response(b"\r\n.\r\n")
            for number, framework in enumerate(["sqlalchemy", "django"]):
                database = postgres_cluster.create()
                stack.callback(postgres_cluster.drop, database)
                scenarios = run_scenarios(
                    tmp_path / f"{queue}-{framework}",
                    queue=queue,
                    framework=framework,
                    database=postgres_cluster.url(database),
                    redis=f"{redis_url}/{number}",
                    smtp_port=proxy.port,
                )
                readers.append((queue, stack.enter_context(scenarios)))
        observations = {queue: {} for queue in QUEUES}
        for queue, read_observations in readers:
            observations[queue] |= read_observations()
        for queue in QUEUES:
            observations[queue]["mails"] = mailpit.list_recipients().count(f"{queue}@example.org")
        return observations


def test_tasks_differ_from_celerys_only_as_the_guide_says(observed):
    # One test has all scenarios, because each pytest worker would start its own servers.
    surprises = []
    for queue in QUEUES:
        differences = {name: getattr(values, queue) for name, values in DIFFERENT.items()}
        expected = EQUAL | differences
        assert observed[queue].keys() == expected.keys()
        surprises += [
            f"{name} on {queue}: expected {expected[name]}, observed {value}"
            for name, value in observed[queue].items()
            if value != expected[name]
        ]
    assert not surprises, "\n".join(surprises)


def test_the_guide_names_each_difference():
    phrases = [difference.phrase for difference in DIFFERENT.values()]
    assert guide.find_unmentioned(*phrases, "skipped 02:30", "repeated hour") == []


# --- Schedules ------------------------------------------------------------------------------------

BERLIN = ZoneInfo("Europe/Berlin")
START = datetime(2030, 1, 1, 0, 0, 30, tzinfo=BERLIN)
YEAR = timedelta(days=365)
BEAT_INTERVAL_S = 300
"""The longest time for which beat sleeps."""


def list_celery_runs(create_schedule, duration=YEAR):
    """Return the times at which a schedule of Celery is due, if it is asked as beat asks it."""
    now = START.astimezone(UTC)
    with Celery(set_as_current=False) as app:
        app.conf.timezone = BERLIN.key
        entry = create_schedule(app=app, nowfun=lambda: now.astimezone(BERLIN))
        runs, last_run_at = [], START
        while now <= START + duration:
            is_due, wait_s = entry.is_due(last_run_at)
            if is_due:
                last_run_at = now.astimezone(BERLIN)
                runs.append(last_run_at.isoformat(timespec="minutes"))
            # To save time, skip the checks that are more than two hours early.
            now += timedelta(seconds=max(wait_s - 7200, min(wait_s, BEAT_INTERVAL_S)))
    return runs


def list_landed_runs(expression, duration=YEAR):
    """Return the ticks that a task gets, in the format of ``list_celery_runs``."""
    engine = create_engine("sqlite://")
    landed = Landed("shop", engine)
    ticks = []

    @landed.job(cron=expression, timezone=BERLIN.key, run_missed=True)
    def remind(db: Session, tick: datetime):
        ticks.append(tick)

    with engine.connect() as conn, conn.begin():
        # With run_missed, one jump of the clock has the same ticks as many steps, and is faster.
        for now in (START, START + duration):
            with harness_sync(landed, conn, now=now) as harness:
                harness.settle()
    engine.dispose()
    return [tick.astimezone(BERLIN).isoformat(timespec="minutes") for tick in sorted(ticks)]


def list_crontab_runs(expression):
    minute, hour, day_of_month, month, day_of_week = expression.split()
    return list_celery_runs(partial(crontab, minute, hour, day_of_week, day_of_month, month))


@pytest.mark.parametrize(
    ("expression", "count"),
    [
        ("0 0 * * *", 365),
        ("30 3 * * MON", 52),
        ("0 9 * * 1-5", 261),
        ("0 1-4 * * 0", 207),  # through both changes of the clocks
        ("0 */12 * * sat,sun", 208),
        ("*/20 8 1,15 * *", 72),
        ("0 8 */10 * *", 43),
        ("0 12 31 * *", 7),
        ("15 6 1 */3 *", 4),
    ],
)
def test_a_cron_expression_runs_at_celerys_times_for_a_year(expression, count):
    runs = list_crontab_runs(expression)
    assert len(runs) == count
    assert list_landed_runs(expression) == runs


@pytest.mark.parametrize(
    ("expression", "only_celery", "only_landed"),
    [
        ("30 2 * * 0", {"2030-03-31T03:30+02:00"}, {"2030-03-31T03:00+02:00"}),
        ("*/30 * 27,31 3,10 *", set(), {"2030-10-27T02:00+01:00", "2030-10-27T02:30+01:00"}),
    ],
    ids=["the skipped hour", "the repeated hour"],
)
def test_a_schedule_differs_in_the_hour_in_which_the_clocks_change(
    expression, only_celery, only_landed
):
    celery, landed = set(list_crontab_runs(expression)), set(list_landed_runs(expression))
    assert (celery - landed, landed - celery) == (only_celery, only_landed)


def test_celery_needs_both_day_fields_to_match_and_landed_either():
    first_mondays = list_crontab_runs("0 9 1-7 * MON")
    assert len(first_mondays) == 12
    either = {*list_crontab_runs("0 9 1-7 * *"), *list_crontab_runs("0 9 * * MON")}
    assert list_landed_runs("0 9 1-7 * MON") == sorted(either)
    assert list_landed_runs("0 9 * * MON#1") == first_mondays
    assert guide.find_unmentioned("`day_of_month`", "`MON#1`") == []


@pytest.mark.parametrize(
    ("minutes", "celery", "landed"),
    [
        (
            45,
            ["00:45", "01:30", "02:15", "03:00"],
            ["00:45", "01:00", "01:45", "02:00", "02:45", "03:00"],
        ),
        (90, ["01:30", "03:00"], ["01:00", "02:00", "03:00"]),
    ],
)
def test_a_cron_step_is_not_an_interval(minutes, celery, landed):
    duration = timedelta(hours=3)
    intervals = list_celery_runs(partial(schedule, timedelta(minutes=minutes)), duration)
    steps = list_landed_runs(f"*/{minutes} * * * *", duration)
    assert [run[11:16] for run in intervals] == celery
    assert [run[11:16] for run in steps] == landed
    assert guide.find_unmentioned(f"`*/{minutes}`") == []
