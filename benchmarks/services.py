"""Services that run as in production: a producer, and workers that the library's own command starts.

The applications are in ``apps/services``. They have default pools, and the workers write their default logs.
"""

from __future__ import annotations

import shutil
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from functools import partial

from benchmarks.harness import Bench, Meter, Workers, wait_until
from benchmarks.report import Sample

ARRIVALS_PER_S = 50
APPS = "benchmarks.apps.services"
DJANGO = f"{APPS}.django_shop"


@dataclass(frozen=True)
class Setup:
    """A library, the module of its producer, and the arguments of ``python -m`` that start its worker."""

    library: str
    producer: str
    worker: str
    environment: Mapping[str, str] = field(default_factory=dict)

    def using(self, options: str = "", **environment: str) -> Setup:
        """Return a copy with further options of the worker, or further environment variables."""
        worker = f"{self.worker} {options}"
        return Setup(self.library, self.producer, worker, {**self.environment, **environment})

    @property
    def is_available(self) -> bool:
        return self.library != "Celery" or shutil.which("redis-server") is not None


def on_django(library: str, worker: str) -> Setup:
    environment = {"DJANGO_SETTINGS_MODULE": f"{DJANGO}.settings", "BENCH_LIBRARY": library}
    return Setup(library, f"{DJANGO}.producer", worker, environment)


LANDED = Setup("Landed", f"{APPS}.with_landed", f"landed worker {APPS}.with_landed:landed")
CELERY = Setup("Celery", f"{APPS}.with_celery", f"celery --app {APPS}.with_celery worker")
PROCRASTINATE = Setup(
    "procrastinate",
    f"{APPS}.with_procrastinate",
    f"procrastinate --app {APPS}.with_procrastinate.app worker --concurrency 8",
)
DJANGO_LANDED = on_django("Landed", f"django landed worker {DJANGO}.with_landed:landed")
DJANGO_CELERY = on_django("Celery", f"celery --app {DJANGO}.with_celery worker")
DJANGO_TASKS = on_django("django-tasks", "django db_worker --no-startup-delay")
DJANGO_BACKEND = on_django("Landed", "django landed worker").using(BENCH_TASK_BACKEND="1")


class Service:
    """A setup on a new database, with a provider that responds after ``latency_s``."""

    def __init__(self, bench: Bench, setup: Setup, *, latency_s: float = 0) -> None:
        self._bench = bench
        self.deployment = bench.deploy(setup.library, **setup.environment)
        self._command = setup.worker.split()
        if setup.library == "Celery":
            self.deployment.start_redis()
        self.deployment.start_provider(latency_s)
        target = f"{setup.producer.removeprefix('benchmarks.apps.')}:Producer"
        self.producer = self.deployment.start_app(target, is_measured=False)

    def start_workers(self, count: int = 1) -> Workers:
        """Run the worker's command ``count`` times. For more than one, the library must be Landed."""
        start = partial(self.deployment.running, self._command)
        parents = [self._bench.cleanup.enter_context(start()) for _ in range(count)]
        expected = 2 if "--processes" in self._command else count
        if expected > 1:
            wait_until(lambda: self._count_workers() >= expected, "the workers", interval_s=0.1)
        self.deployment.wait_until_finished("end", self.producer.enqueue(20, kind="job"))
        children = [child for parent in parents for child in parent.children(recursive=True)]
        return Workers(self._bench, self.producer, [one.pid for one in (*parents, *children)])

    def count_resources(self, kind: str, count: int) -> dict[str, list[Sample]]:
        """Let a new worker run a backlog, and return what it has used in its whole life."""
        deployment = self.deployment
        keys = self.producer.enqueue(count, kind=kind)
        logins_before = deployment.count_logins()
        with deployment.running(self._command) as worker:
            deployment.wait_until_finished("end", keys)
            processes = [worker, *worker.children(recursive=True)]
            memory_mb = sum(process.memory_info().rss for process in processes) / 1e6
        return {
            "logins": [Sample(deployment.count_logins() - logins_before)],
            "connections": [Sample(len(deployment.marks("connection")))],
            "memory": [Sample(memory_mb)],
        }

    def run_arrivals(self, kind: str, count: int) -> Meter:
        """Measure running workers while tasks arrive steadily, each in a transaction of its own."""
        keys = self.deployment.new_keys(count)
        with self.deployment.meter(count) as meter:
            self.producer.call(
                "enqueue_steadily", first=keys[0], count=count, kind=kind, per_s=ARRIVALS_PER_S
            )
            self.deployment.wait_until_finished("end", keys)
        return meter

    @contextmanager
    def running_landed_workers(self, count: int, **environment: str) -> Iterator[None]:
        """Start further workers, and enter the block when all of them are ready."""
        expected = self._count_workers() + count
        with ExitStack() as workers:
            for _ in range(count):
                workers.enter_context(self.deployment.running(self._command, **environment))
            wait_until(lambda: self._count_workers() >= expected, "the workers", interval_s=0.1)
            yield

    def run_backlog(self, kind: str, count: int) -> Meter:
        """Give the running workers a backlog, and measure them until its last task ends."""
        keys = self.producer.enqueue(count, kind=kind)
        with self.deployment.meter(count) as meter:
            meter.count -= self._count_ended(keys)
            self.deployment.wait_for("end", keys)
        return meter

    def _count_workers(self) -> int:
        return self.deployment.db.execute(
            "SELECT FROM landed.landed_workers WHERE NOT has_stopped"
        ).rowcount

    def _count_ended(self, keys: range) -> int:
        return len(self.deployment.marks("end").keys() & keys)


def measure_beside_long_job(bench: Bench, long_job: str | None, earlier: int) -> list[Meter]:
    """Start a job that never ends, run ``earlier`` other jobs, and then measure further ones.

    An open transaction holds back the vacuum of all databases of its server. So the sides of this
    comparison run one after the other, and do not alternate.
    """
    bench.progress(f"running {earlier:,} jobs beside {long_job or 'no long job'}")
    service = Service(bench, LANDED)
    with service.running_landed_workers(1, LANDED_GRACE="0"):
        if long_job is not None:
            service.deployment.wait_for("start", service.producer.enqueue(1, kind=long_job))
        # Batches leave the same dead rows in a fraction of the time.
        with service.running_landed_workers(1, BENCH_BATCHES="1"):
            for _ in range(10):
                service.run_backlog("job", earlier // 10)
        service.deployment.db.execute("VACUUM ANALYZE")  # or autovacuum would, during a round
        return [service.run_backlog("job", bench.size(1500)) for _ in range(3)]
