"""The scenarios. Each yields rows of the results table.

To add one, put its application in ``benchmarks/apps`` and write a function with ``@scenario``:
deploy each side, pass its measuring function to ``compare``, and yield a ``Row``. A new
library also needs an entry in ``UNFINISHED``. The function's docstring appears in ``--help``.
"""

import asyncio
import random
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from statistics import median, quantiles
from typing import Any, Final
from uuid import uuid4

from benchmarks import services
from benchmarks.apps.stripe_events import sign_checkout
from benchmarks.bulk import FINISHED_KEY, WAITING_KEY, copy_job, copy_waiting_flow
from benchmarks.harness import (
    HERE,
    WEBHOOK_SECRET,
    App,
    Bench,
    Deployment,
    Request,
    Server,
    Workers,
    wait_until,
)
from benchmarks.report import CONTROL, SUMMARY, Row, Sample
from benchmarks.services import Service, Setup

from landed.providers import Stripe
from tests.support.broker_peers import cloudevent, peer_of
from tests.support.brokers import Broker, running

Scenario = Callable[[Bench], Iterator[Row]]
Run = Callable[[int], Sample]
"""Runs this many tasks, and measures them."""
SCENARIOS: dict[str, Scenario] = {}
Figures = Mapping[str, list[Sample]]
"""The samples of one side, by what they measure, such as ``rate`` or ``logins``."""
LATENCY_S = 0.3
PREVIOUS_VERSION, PREVIOUS_COMMIT = "0.6.0", "0b981a2b1"
HEADLINE: Final = 3
"""The main rows get this many times the usual rounds, and each has a control."""


def scenario(function: Scenario) -> Scenario:
    SCENARIOS[function.__name__] = function
    return function


def compare[R](
    bench: Bench, sides: Mapping[str, tuple[Callable[[int], R], int]], *, share: float = 1
) -> dict[str, list[R]]:
    """Measure each side, which is a function that runs tasks, and their number in a slice."""
    slices = {name: partial(run, count) for name, (run, count) in sides.items()}
    return bench.interleave(slices, share=share, is_noisy=is_control_noisy)


def is_control_noisy(samples: Mapping[str, list[Any]]) -> bool:
    """Return whether a control's interval would keep these samples from being published."""
    return CONTROL in samples and bool(
        Row("", samples["Landed"], CONTROL, samples[CONTROL]).find_disturbances()
    )


def build_rows(title: str, samples: Mapping[str, list[Sample]]) -> Iterator[Row]:
    """Yield a row that compares the side ``Landed`` with each other side."""
    for name, other in samples.items():
        if name != "Landed":
            yield Row(title, samples["Landed"], name, other)


def group_figures(rounds: list[dict[str, Sample]]) -> Figures:
    """Return the samples of each figure."""
    figures = defaultdict(list)
    for samples in rounds:
        for name, sample in samples.items():
            figures[name].append(sample)
    return figures


# --- With default pools


def drain_services(
    bench: Bench, kind: str, sides: dict[str, tuple[Setup, int]], *, share: float = 1
) -> dict[str, list[Sample]]:
    """Return the samples of each side, which is a setup and a number of tasks. A skipped side has none."""
    runs = {}
    with bench.cleanup:
        for name, (setup, count) in sides.items():
            if setup.is_available:
                bench.progress(f"starting {name}")
                workers = Service(bench, setup, latency_s=LATENCY_S).start_workers()
                runs[name] = partial(workers.drain, kind=kind), count
        samples = compare(bench, runs, share=share)
    return {name: samples.get(name, []) for name in sides}


def count_resources(bench: Bench, kind: str, count: int, *setups: Setup) -> list[Figures]:
    """Return the logins, connections and memory of each setup's worker. They need only one round."""
    return [
        Service(bench, setup, latency_s=LATENCY_S).count_resources(kind, count)
        if setup.is_available
        else defaultdict(list)
        for setup in setups
    ]


@scenario
def sync_jobs(bench: Bench) -> Iterator[Row]:
    """Synchronous jobs that each insert a row with SQLAlchemy."""
    sides = {
        "Landed": (services.LANDED, 250),
        "Celery": (services.CELERY, 250),
        "procrastinate": (services.PROCRASTINATE, 100),
    }
    yield from build_rows("`def` jobs", drain_services(bench, "job", sides))
    count = bench.size(1500)
    own, other = count_resources(bench, "job", count, services.LANDED, services.PROCRASTINATE)
    title = f"Logins for {count:,} `def` jobs"
    yield Row(title, own["logins"], "procrastinate", other["logins"], unit="logins")
    yield Row("An idle worker's memory", own["memory"], "procrastinate", other["memory"], unit="MB")


@scenario
def django_jobs(bench: Bench) -> Iterator[Row]:
    """Jobs that each insert a row with Django's ORM."""
    sides = {
        "Landed": (services.DJANGO_LANDED, 250),
        "Landed in batches": (services.DJANGO_LANDED.using(BENCH_BATCHES="1"), 1000),
        "Celery": (services.DJANGO_CELERY, 250),
        "django-tasks": (services.DJANGO_TASKS, 80),
    }
    samples = drain_services(bench, "job", sides)
    batches = samples.pop("Landed in batches")
    yield from build_rows("Django jobs", samples)
    yield Row("Django jobs with `batch=50`", batches, "Celery", samples["Celery"])
    own, other = count_resources(bench, "job", 300, services.DJANGO_LANDED, services.DJANGO_TASKS)
    title = "An idle Django worker's memory"
    yield Row(title, own["memory"], "django-tasks", other["memory"], unit="MB")


@scenario
def django_task_backends(bench: Bench) -> Iterator[Row]:
    """The same @task on Landed's backend and on django-tasks' database backend, without logs."""
    backend = services.DJANGO_BACKEND.using("--log-format none")
    sides = {
        "Landed": (backend, 100),
        "Landed with atomic": (backend.using(BENCH_ATOMIC="1"), 200),
        "django-tasks": (services.DJANGO_TASKS.using("--verbosity 0"), 80),
    }
    own, atomic, other = drain_services(bench, "job", sides).values()
    title = "The same `@task`, one process each"
    yield Row(title, own, "django-tasks", other)
    yield Row(f"{title}, with `atomic`", atomic, "django-tasks", other)


@scenario
def equal_jobs(bench: Bench) -> Iterator[Row]:
    """The same jobs with equal processes and no logs, also beside jobs that commit a key."""

    def measure(title: str, own: Setup, other: Setup, other_count: int) -> Iterator[Row]:
        sides = {
            "Landed": (own.using("--log-format none"), 300),
            other.library: (other, other_count),
            f"{other.library} with a key": (other.using(BENCH_KEYS="1"), other_count),
        }
        if is_headline := any(title == headline for _, headline, _ in SUMMARY):
            sides[CONTROL] = sides["Landed"]
        share = HEADLINE if is_headline else 1
        return build_rows(title, drain_services(bench, "job", sides, share=share))

    for kind, own, celery in (
        ("`def`", services.LANDED, services.CELERY),
        ("Django", services.DJANGO_LANDED, services.DJANGO_CELERY),
    ):
        title = f"{kind} jobs, two processes each"
        yield from measure(title, own.using("--processes 2"), celery.using("--concurrency 2"), 200)
    procrastinate = services.PROCRASTINATE.using(PROCRASTINATE_LOG_LEVEL="warning")
    yield from measure("`def` jobs, one process each", services.LANDED, procrastinate, 100)
    django_tasks = services.DJANGO_TASKS.using("--verbosity 0")
    yield from measure("Django jobs, one process each", services.DJANGO_LANDED, django_tasks, 60)


@scenario
def slow_effects(bench: Bench) -> Iterator[Row]:
    """Effects at a provider that takes 300 ms."""

    def celery_with(threads: int) -> Setup:
        return services.CELERY.using(f"--pool threads --concurrency {threads}")

    # A slice needs several waves of calls. It is therefore long, and there are fewer rounds.
    sides = {"Landed": (services.LANDED, 32), "Celery with 8 threads": (celery_with(8), 32)}
    title = "`def` effects that take 300 ms, 8 at once (the default)"
    yield from build_rows(title, drain_services(bench, "effect", sides, share=0.5))

    setup, against = services.LANDED.using(BENCH_CONCURRENCY="200"), "Celery with 200 threads"
    sides = {
        "Landed": (setup, 800),
        "Landed with async calls": (setup.using(BENCH_ASYNC_CALLS="1"), 800),
        against: (celery_with(200), 800),
    }
    own, own_async, celery = drain_services(bench, "effect", sides, share=0.3).values()
    yield Row("`def` effects that take 300 ms, 200 at once", own, against, celery)
    yield Row("Async effects that take 300 ms, 200 at once", own_async, against, celery)

    setup = services.LANDED.using(BENCH_CONCURRENCY="50")
    own, celery = count_resources(bench, "effect", 400, setup, celery_with(50))
    title, against = "Connections for 400 effects, 50 at once", "Celery with 50 threads"
    yield Row(title, own["connections"], against, celery["connections"], unit="connections")


@scenario
def intake(bench: Bench) -> Iterator[Row]:
    """Webhooks that are verified, stored and acknowledged."""
    sides = {}
    factories = {"Landed": "intake_with_landed", "hand-written": "hand_written_intake"}
    for library, factory in factories.items():
        server = bench.deploy(library, BENCH_POOL="default").start_server(f"checkout:{factory}")
        sides[library] = partial(send_webhooks, server), 320
    own, by_hand = map(group_figures, compare(bench, sides).values())
    yield Row("Webhook intake, 32 senders", own["rate"], "hand-written", by_hand["rate"])
    yield Row("Webhook intake, p99", own["p99"], "hand-written", by_hand["p99"], unit="ms")


def sign_webhooks(orders: range) -> list[Request]:
    stripe = Stripe(secret=WEBHOOK_SECRET)
    return [Request("/landed/stripe", *sign_checkout(stripe, order)) for order in orders]


def send_webhooks(server: Server, count: int) -> dict[str, Sample]:
    webhooks = sign_webhooks(server.deployment.new_keys(count))
    with server.deployment.meter(count) as meter:
        durations_s = server.post(webhooks, clients=32)
    return {"rate": meter.sample(), "p99": Sample(1000 * quantiles(durations_s, n=100)[-1])}


@scenario
def aggregates(bench: Bench) -> Iterator[Row]:
    """Commands that each append one event to an aggregate."""

    def measure(callers: int, *names: str) -> list[list[Sample]]:
        apps = {name: bench.deploy(name).start_app(f"cards:{name}Cards") for name in names}
        sides = {name: (partial(run_commands, app, callers), 200) for name, app in apps.items()}
        return list(compare(bench, sides).values())

    own, other = measure(1, "Landed", "Eventsourcing")
    yield Row("An aggregate's commands, 1 thread", own, "eventsourcing", other)
    own, other, own_async = measure(10, "Landed", "Eventsourcing", "LandedAsync")
    yield Row("An aggregate's commands, 10 threads", own, "eventsourcing", other)
    title = "An aggregate's commands, 10 async tasks"
    yield Row(title, own_async, "eventsourcing with 10 threads", other)


def run_commands(app: App, callers: int, count: int) -> Sample:
    with app.deployment.meter(count) as meter:
        app.call("run", count=count, callers=callers)
    return meter.sample()


@scenario
def long_task(bench: Bench) -> Iterator[Row]:
    """Jobs beside one long task with atomic=False."""
    earlier = bench.size(60_000)

    def measure(long_job: str | None) -> list[Sample]:
        with bench.cleanup:
            meters = services.measure_beside_long_job(bench, long_job, earlier)
        return [Sample(meter.database_cpu_ms) for meter in meters]

    title = f"PostgreSQL's CPU time per job, after {earlier:,} beside a long `atomic=False` task"
    yield Row(title, measure("long_non_atomic"), "Landed without it", measure(None), unit="ms")


# --- Async functions, with pools that keep 15 connections


def locate_class(name: str) -> str:
    """Return the target of a class, which is in ``apps.queues`` unless its name has a module."""
    return name if ":" in name else f"queues:{name}"


def deploy_queue(bench: Bench, library: str, name: str, **environment: str) -> App:
    """Start a class of ``apps.queues`` on a new database, as a producer that is not measured."""
    bench.progress(f"starting {name}")
    deployment = bench.deploy(library, **environment)
    if name.endswith("Calls"):
        deployment.start_provider()
    return deployment.start_app(locate_class(name), is_measured=False)


def start_queue_worker(producer: App, name: str) -> App:
    worker = producer.deployment.start_app(locate_class(name))
    worker.call("prepare")
    worker.call("start")
    worker.deployment.wait_until_finished("end", producer.enqueue(20))
    return worker


def start_queue(bench: Bench, library: str, name: str, **environment: str) -> Workers:
    """Start a producer and a worker of a class of ``apps.queues``."""
    producer = deploy_queue(bench, library, name, **environment)
    return Workers(bench, producer, [start_queue_worker(producer, name).process.pid])


def drain_queues(
    bench: Bench, sides: Mapping[str, tuple[str, str, int]], *, share: float = 1
) -> dict[str, list[Sample]]:
    """Return the samples of each side, which is a library, a class and a number of tasks."""
    with bench.cleanup:
        runs = {
            side: (start_queue(bench, library, name).drain, count)
            for side, (library, name, count) in sides.items()
        }
        return compare(bench, runs, share=share)


@scenario
def jobs(bench: Bench) -> Iterator[Row]:
    """Async jobs that each insert a row."""
    own, pgqueuer = ("Landed", "LandedJobs", 150), ("pgqueuer", "PgqueuerJobs", 300)
    title = "Async jobs without `batch=`"
    sides = {"Landed": own, "pgqueuer": pgqueuer, CONTROL: own}
    yield from build_rows(title, drain_queues(bench, sides, share=HEADLINE))
    sides = {
        "Landed": own,
        "pgqueuer with a key": ("pgqueuer", "PgqueuerKeyedJobs", 250),
        "procrastinate": ("procrastinate", "ProcrastinateJobs", 80),
        "DBOS": ("DBOS", "DbosJobs", 50),
    }
    yield from build_rows(title, drain_queues(bench, sides))
    sides = {
        "a loop": ("Landed", "LandedBatchLoop", 1000),
        "one statement": ("Landed", "LandedBatchStatement", 1500),
        "pgqueuer": pgqueuer,
    }
    samples = drain_queues(bench, sides)
    other = samples.pop("pgqueuer")
    for form, batches in samples.items():
        yield Row(f"Async jobs with `batch=50`, as {form}", batches, "pgqueuer", other)


@scenario
def async_pools(bench: Bench) -> Iterator[Row]:
    """Async jobs with SQLAlchemy's default pool, and with one connection for each slot."""
    pools = {
        f"the {pool} pool": start_queue(bench, "Landed", "LandedJobs", BENCH_POOL=pool)
        for pool in ("default", "fitted")
    }
    against = "Landed with `pool_size=8`"
    sides = {name: (workers.drain, 150) for name, workers in pools.items()}
    default, fitted = compare(bench, sides).values()
    yield Row("Async jobs with the default pool, from a backlog", default, against, fitted)
    sides = {name: (partial(run_bursts, workers), 100) for name, workers in pools.items()}
    default, fitted = map(group_figures, compare(bench, sides).values())
    title = "Async jobs with the default pool, in bursts of 10"
    yield Row(title, default["rate"], against, fitted["rate"])


def run_bursts(workers: Workers, count: int) -> dict[str, Sample]:
    """Enqueue ten jobs at a time, each time after the previous ones have finished."""
    deployment = workers.producer.deployment
    logins_before = deployment.count_logins()
    with deployment.meter(count) as meter, workers.resumed():
        for _ in range(count // 10):
            deployment.wait_until_finished("end", workers.producer.enqueue(10))
    return {"rate": meter.sample(), "logins": Sample(deployment.count_logins() - logins_before)}


@scenario
def messages(bench: Bench) -> Iterator[Row]:
    """Messages through an inbox and an outbox on NATS."""
    sides = {
        name: (start_relay(library, name, bench), count)
        for library, name, count in (
            ("Landed", "LandedBatches", 600),
            ("hand-written", "HandWritten", 600),
            ("hand-written", "HandWrittenBatches", 600),
            ("Landed", "LandedSingle", 300),
        )
    }
    batches, by_hand, batches_by_hand, single = compare(bench, sides, share=0.5).values()
    title, each = "Broker messages with `batch=50`", "hand-written, one transaction each"
    yield Row(title, batches, each, by_hand)
    yield Row(title, batches, "hand-written, in batches", batches_by_hand)
    yield Row("Broker messages without `batch=`", single, each, by_hand)


def start_relay(library: str, name: str, bench: Bench, **environment: str) -> Run:
    """Start NATS and a class of ``apps.brokers``.

    Each slice starts a worker, because a suspended one would miss its broker's timeouts.
    """
    bench.progress(f"starting {name}")
    broker = bench.cleanup.enter_context(running("nats"))

    async def create_streams() -> None:
        async with peer_of(broker) as peer:
            await peer.create(name)
            await peer.create(f"{name}out")

    asyncio.run(create_streams())
    deployment = bench.deploy(library, **environment)
    app = deployment.start_app(f"brokers:{name}", BENCH_BROKER_URL=broker.url(name))
    return partial(relay, broker, name, app)


def relay(broker: Broker, subject: str, app: App, count: int) -> Sample:
    """Publish messages with 500 keys, then run the service until it has published its own."""
    numbers = app.deployment.new_keys(count)
    lines = [{"n": n, "sku": f"sku{n % 500}"} for n in numbers]

    async def send_all() -> None:
        events = [cloudevent(str(one["n"]), "order.placed", one, one["sku"]) for one in lines]
        async with peer_of(broker) as peer:
            await peer.send(subject, *events)

    asyncio.run(send_all())
    app.call("prepare")
    with app.deployment.meter(count) as meter:
        app.call("start")
        app.deployment.wait_until_finished("end", numbers)
    app.call("stop")
    return meter.sample()


@scenario
def effects(bench: Bench) -> Iterator[Row]:
    """Async effects at a provider that responds at once."""
    sides = {
        "Landed": ("Landed", "LandedAiohttpCalls", 250),
        "pgqueuer with aiohttp, 32 at once": ("pgqueuer", "PgqueuerAiohttpCalls", 600),
    }
    yield from build_rows("Instant effects with aiohttp, 32 at once", drain_queues(bench, sides))
    sides = {
        "Landed": ("Landed", "LandedCalls", 120),
        "pgqueuer with httpx, 8 at once": ("pgqueuer", "PgqueuerCalls", 250),
    }
    yield from build_rows("Instant effects with httpx, 8 at once", drain_queues(bench, sides))


@scenario
def checkouts(bench: Bench) -> Iterator[Row]:
    """Checkouts, from the webhook to the email, on a backlog and one at a time."""
    servers = {
        "Landed": start_checkouts(bench),
        "hand-written": start_checkouts(bench, "hand-written", "checkout:hand_written"),
        "the same commits (lower bound)": start_checkouts(
            bench, "hand-written", "queued_checkout:queued"
        ),
        CONTROL: start_checkouts(bench),
    }
    sides = {name: (partial(check_out, server), 32) for name, server in servers.items()}
    title = "Checkouts, from the webhook to the email"
    yield from build_rows(title, compare(bench, sides, share=HEADLINE))
    del servers[CONTROL]
    sides = {name: (partial(check_out_singly, server), 5) for name, server in servers.items()}
    yield from build_rows("Checkouts, one at a time", compare(bench, sides))


def start_checkouts(
    bench: Bench, library: str = "Landed", factory: str = "checkout:with_landed", **environment: str
) -> Server:
    deployment = bench.deploy(library, **environment)
    if factory.startswith("queued"):
        deployment.db.execute((HERE / "apps/queued_checkout.sql").read_bytes())
    deployment.start_provider()
    return deployment.start_server(factory)


def insert_orders(deployment: Deployment, count: int) -> range:
    orders = deployment.new_keys(count)
    deployment.db.execute(
        "INSERT INTO orders SELECT unnest(%s::int[]), 'ann@example.org', 'new'", [list(orders)]
    )
    return orders


def check_out(server: Server, count: int) -> Sample:
    deployment = server.deployment
    orders = insert_orders(deployment, count)
    webhooks = sign_webhooks(orders)
    with deployment.meter(count) as meter:
        server.post(webhooks, clients=16)
        deployment.wait_until_finished("email", orders)
    return meter.sample()


def check_out_singly(server: Server, count: int) -> Sample:
    """Send each webhook to an idle system. The rate counts only the time from a webhook to its email."""
    deployment = server.deployment
    orders = insert_orders(deployment, count)
    busy_s = 0.0
    with deployment.meter(count) as meter:
        for order, webhook in zip(orders, sign_webhooks(orders), strict=True):
            sent = time.monotonic()
            server.post([webhook], clients=1)
            busy_s += deployment.wait_for("email", [order])[0] - sent
            deployment.wait_until_finished("email", [order])
            time.sleep(0.02)  # until the workers have found their queues empty
        meter.ended = meter.started + busy_s
    return meter.sample()


@scenario
def requests(bench: Bench) -> Iterator[Row]:
    """Requests to an idempotent route, with landed.run and with @landed.once."""
    factories = {
        "Landed": "with_run",
        "hand-written": "hand_written",
        "Landed with once": "with_once",
        CONTROL: "with_run",
    }
    sides = {
        name: (partial(place_orders, bench.deploy(name).start_server(f"orders:{factory}")), 96)
        for name, factory in factories.items()
    }
    samples = compare(bench, sides, share=HEADLINE)
    once = samples.pop("Landed with once")
    yield from build_rows("Requests with `landed.run`", samples)
    yield Row("Requests with `@landed.once`", once, "hand-written", samples["hand-written"])


def place_orders(server: Server, count: int) -> Sample:
    body = b'{"email": "ann@example.org"}'
    orders = [
        Request("/orders", {"x-user": f"user{n % 500}", "idempotency-key": str(uuid4())}, body)
        for n in range(count)
    ]
    with server.deployment.meter(count) as meter:
        server.post(orders, clients=32)
    return meter.sample()


@scenario
def latency(bench: Bench) -> Iterator[Row]:
    """The delay from a commit to the start of its job in another process."""
    sides = {}
    for library, name in (("Landed", "LandedJobs"), ("pgqueuer", "PgqueuerJobs")):
        producer = deploy_queue(bench, library, name)
        start_queue_worker(producer, name)
        sides[library] = partial(start_delay, producer), 3
    own, pgqueuer = compare(bench, sides).values()
    yield Row("Start delay of a lone job", own, "pgqueuer", pgqueuer, unit="ms")


def start_delay(app: App, count: int) -> Sample:
    """Return the median milliseconds from a job's commit to its start."""
    keys: list[int] = []
    for _ in range(count):
        time.sleep(random.uniform(0.1, 0.3))  # out of step with any poll interval
        keys += app.enqueue(1)
    started, committed = (app.deployment.wait_for(event, keys) for event in ("start", "enqueued"))
    delay_s = median(start - commit for start, commit in zip(started, committed, strict=True))
    # On a busy machine, a job can start before its producer is scheduled to record the commit.
    return Sample(max(1000 * delay_s, 0.1))


@scenario
def growth(bench: Bench) -> Iterator[Row]:
    """Jobs in batches beside 1,000,000 finished and 200,000 waiting jobs."""
    finished, waiting = bench.size(1_000_000), bench.size(200_000)
    sides = {
        "large": (partial(work_for, start_with_jobs(bench, finished, waiting)), 2000),
        "small": (partial(work_for, start_with_jobs(bench, 0, 0)), 2000),
    }
    large, small = compare(bench, sides).values()
    title = f"Async jobs with `batch=50`, beside {finished:,} finished and {waiting:,} waiting"
    yield Row(title, large, "Landed with small tables", small)


def start_with_jobs(bench: Bench, finished: int, waiting: int) -> App:
    """Start Landed on filled tables. The planner's statistics predate the waiting jobs."""
    app = bench.deploy("Landed").start_app("queues:LandedBatchLoop")
    bench.progress(f"inserting {finished + waiting:,} jobs")
    db = app.deployment.db
    disable_autovacuum(app.deployment)
    app.call("enqueue", first=FINISHED_KEY, count=1)
    with app.working():
        app.deployment.wait_until_finished("end", app.enqueue(20))
    copy_job(db, "landed_finished_tasks", FINISHED_KEY, finished)
    db.execute("VACUUM ANALYZE")
    app.call("enqueue", first=WAITING_KEY, count=1)
    copy_job(db, "landed_tasks", WAITING_KEY, waiting)
    db.execute("CHECKPOINT")
    return app


def disable_autovacuum(deployment: Deployment) -> None:
    """Keep PostgreSQL from refreshing the statistics, and using CPU, at an arbitrary moment."""
    db = deployment.db
    for (table,) in db.execute("SELECT relid::regclass::text FROM pg_stat_user_tables").fetchall():
        db.execute(f"ALTER TABLE {table} SET (autovacuum_enabled = off)".encode())


def work_for(app: App, count: int) -> Sample:
    """Enqueue ``count`` jobs, and run a worker until as many have finished."""
    deployment = app.deployment
    app.enqueue(count)
    before = len(deployment.marks("end"))
    with deployment.meter(count) as meter:
        with app.working():
            wait_until(lambda: len(deployment.marks("end")) >= before + count, "the backlog")
        meter.count = len(deployment.marks("end")) - before
    return meter.sample()


# --- Flows


@scenario
def flows(bench: Bench) -> Iterator[Row]:
    """Flows with three calls and a database step."""
    sides = {
        "Landed": ("Landed", "flows:LandedFlowCalls", 50),
        "DBOS": ("DBOS", "flows:DbosFlowCalls", 50),
        "Landed with `done` functions": ("Landed", "flows:LandedChainedCalls", 50),
    }
    yield from build_rows("Flows with three calls and a database step", drain_queues(bench, sides))


@scenario
def flow_pages(bench: Bench) -> Iterator[Row]:
    """One flow with 10,000 calls in batches of 1,000, beside one with a single batch."""
    page = bench.size(1000)
    start = partial(start_queue, bench, "Landed", "flows:LandedPagedCalls", BENCH_PAGE=str(page))
    sides = {"ten pages": (start().drain, 10 * page), "one page": (start().drain, page)}
    many, few = compare(bench, sides, share=0.3).values()
    title = f"Calls of a flow that makes {10 * page:,}, in batches of {page:,}"
    yield Row(title, many, f"Landed with {page:,} calls", few)


@scenario
def waiting_flows(bench: Bench) -> Iterator[Row]:
    """Async jobs beside 100,000 flows that wait for a signal."""
    waiting = bench.size(100_000)
    sides = {
        "many": (partial(work_for, start_with_flows(bench, waiting)), 300),
        "none": (partial(work_for, start_with_flows(bench, 0)), 300),
    }
    many, none = compare(bench, sides).values()
    title = f"Async jobs without `batch=`, beside {waiting:,} waiting flows"
    yield Row(title, many, "Landed without them", none)


def start_with_flows(bench: Bench, waiting: int) -> App:
    """Start Landed with copies of a real flow, which has a journal, a finished turn and a timer."""
    app = bench.deploy("Landed").start_app("flows:LandedJobsBesideFlows")
    db = app.deployment.db
    disable_autovacuum(app.deployment)
    if waiting:
        bench.progress(f"inserting {waiting:,} flows")
        app.call("start_flow", key=WAITING_KEY)
        with app.working():
            wait_until(lambda: db.execute("TABLE landed.landed_flow_steps").rowcount, "the flow")
        copy_waiting_flow(db, WAITING_KEY, waiting - 1)
    db.execute("VACUUM ANALYZE")
    db.execute("CHECKPOINT")
    return app


# --- Beside the previous release, because a noisy peer can look like a slowdown of Landed


def start_jobs(setup: Setup, bench: Bench, **environment: str) -> Run:
    return partial(Service(bench, setup.using(**environment)).start_workers().drain, kind="job")


def start_tasks(name: str, bench: Bench, **environment: str) -> Run:
    return start_queue(bench, "Landed", name, **environment).drain


def start_requests(factory: str, bench: Bench, **environment: str) -> Run:
    server = bench.deploy("Landed", **environment).start_server(f"orders:{factory}")
    return partial(place_orders, server)


def start_commands(bench: Bench, **environment: str) -> Run:
    app = bench.deploy("Landed", **environment).start_app("cards:LandedCards")
    return partial(run_commands, app, 1)


def start_intake(bench: Bench, **environment: str) -> Run:
    deployment = bench.deploy("Landed", BENCH_POOL="default", **environment)
    server = deployment.start_server("checkout:intake_with_landed")
    return lambda count: send_webhooks(server, count)["rate"]


WORKLOADS: Final[dict[str, tuple[Callable[..., Run], int]]] = {
    "`def` jobs": (partial(start_jobs, services.LANDED), 250),
    "Django jobs": (partial(start_jobs, services.DJANGO_LANDED), 250),
    "Async jobs without `batch=`": (partial(start_tasks, "LandedJobs"), 150),
    "Instant effects with aiohttp, 32 at once": (partial(start_tasks, "LandedAiohttpCalls"), 200),
    "Instant effects with httpx, 8 at once": (partial(start_tasks, "LandedCalls"), 120),
    "Broker messages without `batch=`": (partial(start_relay, "Landed", "LandedSingle"), 150),
    "Requests with `landed.run`": (partial(start_requests, "with_run"), 96),
    "Requests with `@landed.once`": (partial(start_requests, "with_once"), 96),
    "The same `@task`": (partial(start_jobs, services.DJANGO_BACKEND), 100),
    "Async jobs with `batch=50`": (partial(start_tasks, "LandedBatchLoop"), 1000),
    "An aggregate's commands, 1 thread": (start_commands, 200),
    "Webhook intake, 32 senders": (start_intake, 256),
    "Checkouts, from the webhook to the email": (
        lambda bench, **environment: partial(check_out, start_checkouts(bench, **environment)),
        32,
    ),
    "Checkouts, one at a time": (
        lambda bench, **environment: partial(
            check_out_singly, start_checkouts(bench, **environment)
        ),
        5,
    ),
}
"""What two versions of Landed are compared on: a function that deploys one, and a slice's tasks."""


@scenario
def previous_release(bench: Bench) -> Iterator[Row]:
    """Each kind of work beside the previous release of Landed, or the commit of --against."""
    other = bench.check_out(bench.against or PREVIOUS_COMMIT)
    releases = {"Landed": {}, f"Landed {bench.against or PREVIOUS_VERSION}": other, CONTROL: {}}
    for title, (start, count) in WORKLOADS.items():
        with bench.cleanup:
            sides = {
                name: (start(bench, **variables), count) for name, variables in releases.items()
            }
            samples = compare(bench, sides, share=1.5)
        yield from build_rows(title, samples)
