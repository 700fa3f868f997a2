"""``landed worker --processes``, and the children that a job forks."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import httpx
import psutil
import pytest
from sqlalchemy import NullPool, create_engine, inspect
from sqlalchemy.orm import Session

from tests.support import forked
from tests.system.applications import supervised_shop
from tests.system.deployment.servers import WITHIN_S, wait_for

pytestmark = pytest.mark.slow

WORKER = ("-m", "landed", "worker", "shop:landed")
SHOP = f"""
from {supervised_shop.__name__} import from_environment
landed = from_environment()
"""
FLASK = f"""{SHOP}
from flask import Flask
from landed.flask import init_app
init_app(landed, app := Flask("shop"))
"""
DJANGO = """
import os, django
from django.conf import settings
from django.core.management import call_command, execute_from_command_line
from psycopg.conninfo import conninfo_to_dict
from landed import Landed

options = conninfo_to_dict(os.environ["DATABASE_URL"].replace("+psycopg", ""))
database = {"ENGINE": "django.db.backends.postgresql", "NAME": options.pop("dbname"), "OPTIONS": options}
settings.configure(DATABASES={"default": database}, INSTALLED_APPS=["landed.django"])
django.setup()
landed = Landed("shop")
call_command("migrate", verbosity=0)
execute_from_command_line()
"""
IMPATIENT = """
from functools import partial
from landed.cli import main, supervisor, worker
from landed.outbox import publisher

supervisor._CHECK_S, supervisor._RESPONSE_S, supervisor._EXIT_S = 0.1, 3, 1
publisher.STUCK_S = worker.STUCK_S = 3
publisher.PublishingSettings = partial(publisher.PublishingSettings, timeout_s=1)
main()
"""
"""The command ``landed``, with waits of seconds instead of minutes."""


class Service:
    def __init__(self, url: str, folder: Path) -> None:
        self.url = url
        self.folder = folder
        self.landed, self._jobs = supervised_shop.create(url)
        self.deploy(SHOP)

    def deploy(self, source: str) -> None:
        (self.folder / "shop.py").write_text(source)

    def start(self, *command: str, **variables: str) -> None:
        environment = {
            **os.environ,
            forked.NESTED_FORKS: "1",
            "PYTHONPATH": str(Path(__file__).parents[3]),
            "DATABASE_URL": self.url,
            "LANDED_LOG_FORMAT": "json",
            "LANDED_GRACE": "600",
            **variables,
        }
        with (self.folder / "log").open("a") as log:
            self.parent = forked.Popen(
                [sys.executable, *command],
                cwd=self.folder,
                env=environment,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )

    def serve(self, *command: str, **variables: str) -> list[int]:
        """Start a worker, and return its children once it is ready."""
        self.start(*command, "--admin", "127.0.0.1:0", **variables)
        self._admin = wait_for("the port", lambda: re.search(r"(http\S+)/metrics", self.log()))[1]
        self.wait_for_status("/readyz", 200)
        return self.list_pids("process.started")

    def serve_impatiently(self, processes: int, *, grace_s: int = 0, **variables: str) -> list[int]:
        (self.folder / "impatient.py").write_text(IMPATIENT)
        options = f"--processes={processes}", f"--grace={grace_s}"
        return self.serve("impatient.py", "worker", "shop:landed", *options, **variables)

    def get(self, path: str) -> httpx.Response:
        return httpx.get(self._admin + path, timeout=WITHIN_S, trust_env=False)

    def wait_for_status(self, path: str, status: int) -> None:
        wait_for(f"{status} from {path}", lambda: self.get(path).status_code == status)

    def log(self) -> str:
        return (self.folder / "log").read_text()

    def list_events(self, prefix: str) -> list[dict]:
        events = map(
            json.loads, re.findall(rf'\{{"at":"[^"]+","event":"{prefix}.*?\}}', self.log())
        )
        return list(events)

    def list_pids(self, event: str) -> list[int]:
        return [fields["pid"] for fields in self.list_events(event)]

    def wait_for_events(self, event: str, count: int) -> list[dict]:
        wait_for(f"{count} of {event}", lambda: len(self.list_events(event)) >= count)
        return self.list_events(event)

    def enqueue(self, job: str) -> None:
        with Session(create_engine(self.url, poolclass=NullPool)) as db, db.begin():
            self._jobs[job].later(db)

    def publish(self) -> None:
        with Session(create_engine(self.url, poolclass=NullPool)) as db, db.begin():
            self._jobs["bus"].publish(db, "placed", {})

    def wait_for_step(self, step: str, count: int = 1) -> int:
        """Return the process that was number ``count`` to reach a step."""
        file = self.folder / step
        file.touch()
        return int(wait_for(step, lambda: file.read_text().split()[count - 1 :])[0])

    def assert_parent_survives(self, seconds: float) -> None:
        """Let a fault last for some real time, which is what the parent measures."""
        with pytest.raises(subprocess.TimeoutExpired):
            self.parent.wait(seconds)

    def release(self, pid: int) -> None:
        (self.folder / f"release-{pid}").touch()


@pytest.fixture
def service(postgres_place, tmp_path) -> Iterator[Service]:
    service = Service(postgres_place.cluster.url(postgres_place.new_database()), tmp_path)
    yield service
    with suppress(ProcessLookupError):
        os.killpg(service.parent.pid, signal.SIGKILL)
    service.parent.wait()
    service.landed.close_sync()
    print(service.log())


def has_exited(pid: int) -> bool:
    with suppress(psutil.NoSuchProcess):
        return psutil.Process(pid).status() == psutil.STATUS_ZOMBIE
    return True


REPORT_GC = """
import gc, os, pathlib, signal
gc.enable()
gc.unfreeze()
gc.set_threshold(700, 10, 10)
report = lambda *_: pathlib.Path("gc").write_text(f"{gc.get_threshold()[0]} {gc.get_freeze_count()}")
signal.signal(signal.SIGURG, report)
"""
SCRIPT = "import sys; from landed.cli.app import run; run(['worker', 'shop:landed', *sys.argv[1:]])"


@pytest.mark.parametrize(
    ("command", "source", "is_frozen"),
    [
        pytest.param((*WORKER, "--processes", "1"), SHOP, True, id="child"),
        pytest.param(("shop.py", "landed", "worker"), DJANGO, True, id="manage.py"),
        pytest.param(WORKER, f"{SHOP}gc.disable()", False, id="disabled"),
        pytest.param(("-c", SCRIPT), SHOP, False, id="script"),
    ],
)
def test_startup_objects_are_frozen_only_in_a_workers_own_process(
    service, command, source, is_frozen
):
    service.deploy(REPORT_GC + source)
    (pid,) = service.serve(*command) or [service.parent.pid]
    os.kill(pid, signal.SIGURG)
    threshold, frozen = (service.wait_for_step("gc", position) for position in (1, 2))
    assert threshold == 700
    assert (frozen > 10_000) == is_frozen


AUDIT = """
audit = open("audit", "a")
def write_line():
    audit.write("buffered\\n")
write_line()
"""


@pytest.mark.parametrize("options", [(), ("--processes", "1")], ids=["alone", "child"])
def test_a_file_that_the_application_keeps_open_is_flushed_when_a_worker_exits(service, options):
    service.deploy(AUDIT + SHOP)
    # The variable rules out a forked process, which would skip Python's finalization.
    service.serve(*WORKER, *options, PYTHONFAULTHANDLER="1")
    service.parent.terminate()
    assert service.parent.wait(WITHIN_S) == 0
    assert (service.folder / "audit").read_text() == "buffered\n"


def test_a_child_that_a_job_forks_inherits_no_signal_handling(service):
    service.serve(*WORKER)
    service.enqueue("signal_forks")
    assert service.wait_for_step("ended") == service.parent.pid
    assert service.get("/readyz").status_code == 200


def test_a_killed_child_is_replaced_with_a_growing_backoff_and_loses_no_task(service):
    children = service.serve(*WORKER, "--processes", "2")
    service.enqueue("hold")
    service.wait_for_step("began")
    for child in children:
        os.kill(child, signal.SIGKILL)
    successor = service.wait_for_step("began", 2)
    service.release(successor)
    assert service.wait_for_step("ended") == successor
    service.wait_for_status("/readyz", 200)
    assert len(service.list_events("process.started")) == 4
    os.kill(successor, signal.SIGKILL)
    backoffs_s = [fields["backoff_s"] for fields in service.wait_for_events("process.exited", 3)]
    assert max(backoffs_s) > backoffs_s[0]


@pytest.mark.parametrize(
    ("send", "number"), [(os.kill, signal.SIGTERM), (os.killpg, signal.SIGINT)]
)
def test_one_signal_to_the_parent_or_its_group_lets_running_work_finish(service, send, number):
    children = service.serve(*WORKER, "--processes", "2")
    service.enqueue("hold")
    busy = service.wait_for_step("began")
    send(service.parent.pid, number)
    service.wait_for_events("worker.stopping", 2)
    os.kill(busy, number)
    service.wait_for_events("process.exited", 1)
    probes = [service.get(path).status_code for path in ("/readyz", "/healthz", "/metrics")]
    assert probes == [503, 200, 200]
    service.release(busy)
    assert service.parent.wait(WITHIN_S) == 0
    assert (service.folder / "ended").exists()
    assert all(map(has_exited, children))


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
@pytest.mark.parametrize("options", [(), ("--processes", "1")], ids=["alone", "supervised"])
def test_a_signal_that_a_wrapper_repeats_lets_running_work_finish(service, options, number):
    service.serve(*WORKER, *options)
    service.enqueue("hold")
    busy = service.wait_for_step("began")
    os.kill(service.parent.pid, number)
    if number == signal.SIGTERM:  # a Ctrl-C that comes this late is the operator's
        service.wait_for_events("worker.stopping", 1)
    os.kill(service.parent.pid, number)
    service.wait_for_events("worker.stopping", 1)
    service.release(busy)
    assert service.parent.wait(WITHIN_S) == 0
    assert (service.folder / "ended").exists()


def test_a_later_ctrl_c_ends_the_wait_for_running_work(service):
    [child] = service.serve(*WORKER, "--processes", "1")
    service.enqueue("hold")
    service.wait_for_step("began")
    service.parent.terminate()
    service.wait_for_events("worker.stopping", 1)
    while service.parent.poll() is None:
        service.parent.send_signal(signal.SIGINT)
        with suppress(subprocess.TimeoutExpired):
            service.parent.wait(0.2)
    assert has_exited(child)


def test_a_blocked_child_is_killed_after_the_grace_period(service):
    [child] = service.serve(*WORKER, "--processes", "1", "--grace", "0")
    os.kill(child, signal.SIGSTOP)
    service.parent.terminate()
    assert service.parent.wait(WITHIN_S) == 1
    assert has_exited(child)


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux ends a child that holds the GIL")
def test_a_killed_parent_leaves_no_child_even_if_it_is_blocked(service):
    children = service.serve(*WORKER, "--processes", "2")
    service.enqueue("hold_gil")
    assert service.wait_for_step("began") in children
    service.parent.kill()
    wait_for("the children's exit", lambda: all(map(has_exited, children)))


def test_one_stalled_child_fails_liveness_and_is_logged_and_metrics_are_still_served(service):
    first, second = service.serve(*WORKER, "--processes", "2")
    assert service.get("/healthz").status_code == 200
    os.kill(second, signal.SIGUSR2)
    service.wait_for_status("/healthz", 503)
    assert service.wait_for_events("process.stalled", 1)[0]["pid"] == second
    assert not service.list_events("process.retiring")
    os.kill(first, signal.SIGSTOP)
    assert "landed_database_up" in service.get("/metrics").text


def test_stuck_children_retire_one_at_a_time_and_are_replaced_while_they_drain(service):
    children = service.serve(*WORKER, "--processes", "2", "--grace", "0")
    service.enqueue("hold")
    busy = service.wait_for_step("began")
    [idle] = set(children) - {busy}
    os.kill(busy, signal.SIGUSR1)
    service.wait_for_events("process.retiring", 1)
    os.kill(idle, signal.SIGUSR1)
    service.wait_for_events("worker.started", 3)
    service.wait_for_status("/readyz", 200)
    assert service.list_pids("process.retiring") == [busy]
    service.release(busy)
    assert service.wait_for_step("ended") == busy
    service.wait_for_events("process.exited", 2)
    service.wait_for_status("/readyz", 200)
    assert service.list_pids("process.exited") == [busy, idle]
    assert len(service.list_events("process.started")) == 4


def test_a_frozen_child_is_replaced_and_killed_and_loses_no_task(service):
    [child] = service.serve_impatiently(1, JOB_TIMEOUT="3")
    service.enqueue("freeze_once")
    killed = service.wait_for_events("process.exited", 1)[0]
    assert (killed["pid"], killed["status"]) == (child, -signal.SIGKILL)
    assert service.wait_for_events("handling.ended", 1)[0]["outcome"] == "done"
    assert inspect(create_engine(service.url, poolclass=NullPool)).has_table("committed_once")


def test_a_call_that_holds_the_gil_within_its_timeout_finishes_beside_the_replacement(service):
    os.mkfifo(service.folder / "gate")
    [child] = service.serve_impatiently(1)
    service.enqueue("hold_gil_until_read")
    service.wait_for_events("worker.started", 2)
    service.enqueue("spin")  # its timeout outlasts the parent's wait for an exit
    service.wait_for_events("handling.ended", 1)
    assert not has_exited(child)
    assert service.get("/healthz").status_code == 503
    (service.folder / "gate").open().close()
    service.wait_for_events("worker.draining", 1)
    service.publish()  # takes a second, in which a stop would cut off the job
    service.wait_for_events("publish.attempted", 1)
    assert not service.list_events("worker.cut_off")
    service.release(child)
    assert service.wait_for_step("ended") == child


def test_frozen_children_share_one_extra_process_and_are_all_killed(service):
    children = service.serve_impatiently(2, JOB_TIMEOUT="3")
    for child in children:
        os.kill(child, signal.SIGSTOP)
    service.wait_for_events("process.exited", 2)
    events = [fields["event"] for fields in service.list_events("process.(?:started|exited)")]
    assert events[:4] == [*["process.started"] * 3, "process.exited"]
    assert len(service.list_events("process.retiring")) == 1
    service.wait_for_status("/readyz", 200)


def test_a_slow_start_and_a_suspension_of_all_processes_replace_no_child(service):
    service.deploy(f"import ctypes; ctypes.PyDLL(None).sleep(4){SHOP}")
    [child] = service.serve_impatiently(1)
    for pid, seconds in ((child, 0.3), (service.parent.pid, 4)):  # the first leaves a check open
        os.kill(pid, signal.SIGSTOP)
        service.assert_parent_survives(seconds)
    os.kill(service.parent.pid, signal.SIGCONT)
    service.assert_parent_survives(0.3)
    os.kill(child, signal.SIGCONT)
    service.wait_for_status("/healthz", 200)
    assert service.list_pids("process.started") == [child]


def test_an_outage_of_the_database_replaces_no_child(service, postgres_place):
    [child] = service.serve_impatiently(1)
    name, execute = create_engine(service.url).url.database, postgres_place.cluster.execute
    execute(f'ALTER DATABASE "{name}" ALLOW_CONNECTIONS false')
    execute(f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '{name}'")
    service.wait_for_status("/readyz", 503)
    service.assert_parent_survives(4)
    execute(f'ALTER DATABASE "{name}" ALLOW_CONNECTIONS true')
    service.wait_for_status("/readyz", 200)
    assert service.list_pids("process.started") == [child]


def test_a_child_with_a_hanging_sink_is_replaced_and_exits_before_its_grace_period_ends(service):
    [child] = service.serve_impatiently(1, grace_s=600)
    service.publish()
    service.publish()
    assert service.wait_for_step("sent", 2) != child
    assert service.wait_for_events("process.exited", 1)[0]["pid"] == child


def test_a_signal_limits_the_wait_of_a_retiring_child_to_the_grace_period(service):
    [child] = service.serve(*WORKER, "--processes", "1", "--grace", "0")
    service.enqueue("hold")
    service.wait_for_step("began")
    os.kill(child, signal.SIGUSR1)
    service.wait_for_events("worker.started", 2)
    service.parent.terminate()
    assert service.parent.wait(WITHIN_S) == 0
    assert service.list_events("worker.cut_off")  # also by the replacement, if it claims the task


def test_a_retiring_child_exits_although_a_thread_spins(service):
    [child] = service.serve(*WORKER, "--processes", "1", "--grace", "0")
    service.enqueue("spin")
    service.wait_for_step("began")
    os.kill(child, signal.SIGUSR1)
    assert service.wait_for_events("process.exited", 1)[0]["pid"] == child


@pytest.mark.parametrize(
    ("source", "program"),
    [(DJANGO, ["shop.py"]), (FLASK, ["-m", "flask", "--app", "shop"])],
    ids=["django", "flask"],
)
def test_a_frameworks_command_starts_the_processes_of_the_environment(service, source, program):
    service.deploy(source)
    assert len(service.serve(*program, "landed", "worker", LANDED_PROCESSES="2")) == 2
    service.parent.terminate()
    assert service.parent.wait(WITHIN_S) == 0
    assert service.log().count("working for shop") == 1


ON_SQLITE = f"import os; os.environ['DATABASE_URL'] = 'sqlite:///shop.db'{SHOP}"
SCRIPT = "from landed.cli import main; main(['worker', 'shop:landed'])"
BAD_INPUT = {
    "zero": (SHOP, [*WORKER, "--processes", "0"], 2, "Invalid value for '--processes'"),
    "once": (SHOP, [*WORKER, "--once"], 2, "cannot be used with --once"),
    "queue": (SHOP, [*WORKER, "--queues", "typo"], 2, "There is no queue 'typo'"),
    "sqlite": (ON_SQLITE, WORKER, 2, "with SQLite, because it has one writer"),
    "script": (SCRIPT, ["shop.py"], 2, "cannot be used from a script"),
    "import": ("1 / 0", WORKER, 1, "Traceback"),
}


@pytest.mark.parametrize("case", BAD_INPUT)
def test_bad_input_ends_the_command_with_one_message(service, case):
    source, command, status, message = BAD_INPUT[case]
    service.deploy(source)
    service.start(*command, LANDED_PROCESSES="2")
    assert service.parent.wait(WITHIN_S) == status
    assert service.log().count(message) == 1


def test_a_replacement_that_cannot_import_the_application_ends_the_command(service):
    first, second = service.serve(*WORKER, "--processes", "2")
    service.deploy("1 / 0")
    os.kill(first, signal.SIGKILL)
    assert service.parent.wait(WITHIN_S) == 1
    assert service.log().count("ZeroDivisionError") == 1
    assert has_exited(second)


def test_a_replacement_waits_during_an_outage_and_is_retried_after_a_rejection(
    service, postgres_place
):
    [child] = service.serve(*WORKER, "--processes", "1")
    name, execute = create_engine(service.url).url.database, postgres_place.cluster.execute
    execute(f'ALTER DATABASE "{name}" ALLOW_CONNECTIONS false')
    os.kill(child, signal.SIGKILL)
    wait_for("the wait", lambda: "Landed waits for the database" in service.log())
    assert [service.get(path).status_code for path in ("/readyz", "/healthz")] == [503, 200]
    assert len(service.list_events("process.exited")) == 1
    execute(f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '{name}'")
    execute(f'ALTER DATABASE "{name}" RENAME TO "{name}_missing"')
    service.wait_for_events("process.exited", 2)
    execute(f'ALTER DATABASE "{name}_missing" RENAME TO "{name}"')
    execute(f'ALTER DATABASE "{name}" ALLOW_CONNECTIONS true')
    service.wait_for_status("/readyz", 200)
