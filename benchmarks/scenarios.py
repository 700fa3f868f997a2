"""The scenarios. Each yields rows of the results table.

To add one, put its application in ``benchmarks/apps`` and write a function with ``@scenario``:
deploy each side, pass a measuring function to ``bench.interleave``, and yield a ``Row``. A new
library also needs an entry in ``UNFINISHED``. The function's docstring appears in ``--help``.
"""

import asyncio
import random
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack
from functools import partial
from statistics import median, quantiles
from typing import TypeVar
from uuid import uuid4

from benchmarks import services
from benchmarks.apps.stripe_events import sign_checkout
from benchmarks.bulk import FINISHED_KEY, WAITING_KEY, copy_job
from benchmarks.harness import (
    HERE,
    WEBHOOK_SECRET,
    App,
    Bench,
    Deployment,
    Request,
    Server,
    wait_until,
)
from benchmarks.report import Row, Sample
from benchmarks.services import Service, Setup

from landed.providers import Stripe
from tests.support.broker_peers import cloudevent, peer_of
from tests.support.brokers import Broker, running

Scenario = Callable[[Bench], Iterator[Row]]
SCENARIOS: dict[str, Scenario] = {}
R = TypeVar("R")
Figures = Mapping[str, list[Sample]]
"""The samples of one side, by what they measure, such as ``rate`` or ``logins``."""
LATENCY_S = 0.3
PREVIOUS_VERSION, PREVIOUS_COMMIT = "0.4.0", "ceaf1ec8"


def scenario(function: Scenario) -> Scenario:
    SCENARIOS[function.__name__] = function
    return function


def compare(
    bench: Bench, sides: Mapping[str, tuple[Callable[[int], R], int]]
) -> dict[str, list[R]]:
    """Warm up and measure each side, which is a function that runs tasks and their number."""
    for name, (run, count) in sides.items():
        bench.progress(f"warming up {name}")
        run(bench.size(count) // 4)  # opens the connections and prepares their statements
    return bench.interleave(sides, lambda side: side[0](bench.size(side[1])))


def group_figures(rounds: list[dict[str, Sample]]) -> Figures:
    """Return the samples of each figure. A side that was skipped has none."""
    figures = defaultdict(list)
    for samples in rounds:
        for name, sample in samples.items():
            figures[name].append(sample)
    return figures


# --- With default pools


def drain_services(bench: Bench, kind: str, sides: dict[str, tuple[Setup, int]]) -> list[Figures]:
    """Return the figures of each side, which is a setup and a number of tasks."""
    runs = {}
    for name, (setup, count) in sides.items():
        if setup.is_available:
            bench.progress(f"starting {name}")
            service = Service(bench, setup, latency_s=LATENCY_S)
            runs[name] = partial(service.drain, kind, count)
    rounds = bench.interleave(runs, lambda run: run())
    return [group_figures(rounds.get(name, [])) for name in sides]


@scenario
def sync_jobs(bench: Bench) -> Iterator[Row]:
    """Synchronous jobs that each insert a row with SQLAlchemy."""
    count = bench.size(1500)
    sides = {
        "Celery": (services.CELERY, 2 * count),
        "Landed": (services.LANDED, count),
        "procrastinate": (services.PROCRASTINATE, count),
    }
    celery, own, procrastinate = drain_services(bench, "job", sides)
    yield Row("`def` jobs", own["rate"], "Celery", celery["rate"])
    yield Row("`def` jobs", own["rate"], "procrastinate", procrastinate["rate"])
    title = f"Logins for {count:,} `def` jobs"
    yield Row(title, own["logins"], "procrastinate", procrastinate["logins"], unit="logins")
    title = "An idle worker's memory"
    yield Row(title, own["memory"], "procrastinate", procrastinate["memory"], unit="MB")


@scenario
def django_jobs(bench: Bench) -> Iterator[Row]:
    """Jobs that each insert a row with Django's ORM."""
    sides = {
        "Landed in batches": (services.DJANGO_LANDED.using(BENCH_BATCHES="1"), bench.size(8000)),
        "Celery": (services.DJANGO_CELERY, bench.size(3000)),
        "Landed": (services.DJANGO_LANDED, bench.size(1500)),
        "django-tasks": (services.DJANGO_TASKS, bench.size(600)),
    }
    batches, celery, own, django_tasks = drain_services(bench, "job", sides)
    yield Row("Django jobs", own["rate"], "Celery", celery["rate"])
    yield Row("Django jobs", own["rate"], "django-tasks", django_tasks["rate"])
    yield Row("Django jobs with `batch=50`", batches["rate"], "Celery", celery["rate"])
    title = "An idle Django worker's memory"
    yield Row(title, own["memory"], "django-tasks", django_tasks["memory"], unit="MB")


@scenario
def django_task_backends(bench: Bench) -> Iterator[Row]:
    """The same @task on Landed's backend and on django-tasks' database backend, without logs."""
    backend = services.DJANGO_BACKEND.using("--log-format none")
    sides = {
        "Landed": (backend, bench.size(1000)),
        "Landed with atomic": (backend.using(BENCH_ATOMIC="1"), bench.size(1500)),
        "django-tasks": (services.DJANGO_TASKS.using("--verbosity 0"), bench.size(1000)),
    }
    own, atomic, other = drain_services(bench, "job", sides)
    title = "The same `@task`, one process each"
    yield Row(title, own["rate"], "django-tasks", other["rate"])
    yield Row(f"{title}, with `atomic`", atomic["rate"], "django-tasks", other["rate"])


@scenario
def equal_jobs(bench: Bench) -> Iterator[Row]:
    """The same jobs with equal processes and no logs, also beside jobs that commit a key."""

    def measure(title: str, own: Setup, other: Setup, count: int) -> Iterator[Row]:
        setups = {
            "Landed": own.using("--log-format none"),
            other.library: other,
            f"{other.library} with a key": other.using(BENCH_KEYS="1"),
        }
        sides = {name: (setup, count) for name, setup in setups.items()}
        figures = dict(zip(sides, drain_services(bench, "job", sides), strict=True))
        own_rates = figures.pop("Landed")["rate"]
        for name, other_figures in figures.items():
            yield Row(title, own_rates, name, other_figures["rate"])

    for kind, own, celery in (
        ("`def`", services.LANDED, services.CELERY),
        ("Django", services.DJANGO_LANDED, services.DJANGO_CELERY),
    ):
        title = f"{kind} jobs, two processes each"
        # Also in a quick run, the backlog must outlast the start of the second process.
        yield from measure(title, own.using("--processes 2"), celery.using("--concurrency 2"), 4000)
    procrastinate = services.PROCRASTINATE.using(PROCRASTINATE_LOG_LEVEL="warning")
    yield from measure(
        "`def` jobs, one process each", services.LANDED, procrastinate, bench.size(1500)
    )
    django_tasks = services.DJANGO_TASKS.using("--verbosity 0")
    yield from measure(
        "Django jobs, one process each", services.DJANGO_LANDED, django_tasks, bench.size(1000)
    )


@scenario
def slow_effects(bench: Bench) -> Iterator[Row]:
    """Effects at a provider that takes 300 ms."""

    def measure(at_once: int, count: int, *setups: Setup) -> list[Figures]:
        celery = services.CELERY.using(f"--pool threads --concurrency {at_once}")
        names = ("Celery", "Landed", "Landed with async calls")
        sides = {
            f"{name}, {at_once} at once": (setup, max(bench.size(count), 3 * at_once))
            for name, setup in zip(names, (celery, *setups), strict=False)
        }
        return drain_services(bench, "effect", sides)

    celery, own = measure(8, 80, services.LANDED)
    title = "`def` effects that take 300 ms, 8 at once (the default)"
    yield Row(title, own["rate"], "Celery with 8 threads", celery["rate"])

    setup = services.LANDED.using(BENCH_CONCURRENCY="200")
    celery, own, own_async = measure(200, 2000, setup, setup.using(BENCH_ASYNC_CALLS="1"))
    against = "Celery with 200 threads"
    yield Row("`def` effects that take 300 ms, 200 at once", own["rate"], against, celery["rate"])
    title = "Async effects that take 300 ms, 200 at once"
    yield Row(title, own_async["rate"], against, celery["rate"])

    celery, own = measure(50, 400, services.LANDED.using(BENCH_CONCURRENCY="50"))
    title = f"Connections for {max(bench.size(400), 150)} effects, 50 at once"
    against = "Celery with 50 threads"
    yield Row(title, own["connections"], against, celery["connections"], unit="connections")


@scenario
def intake(bench: Bench) -> Iterator[Row]:
    """Webhooks that are verified, stored and acknowledged."""
    sides = {}
    factories = {"Landed": "intake_with_landed", "hand-written": "hand_written_intake"}
    for library, factory in factories.items():
        server = bench.deploy(library, BENCH_POOL="default").start_server(f"checkout:{factory}")
        sides[library] = partial(send_webhooks, server), 3000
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

    def run_commands(app: App, callers: int, count: int) -> Sample:
        with app.deployment.meter(count) as meter:
            app.call("run", count=count, callers=callers)
        return meter.sample()

    def measure(callers: int, *names: str) -> list[list[Sample]]:
        apps = {name: bench.deploy(name).start_app(f"cards:{name}Cards") for name in names}
        sides = {name: (partial(run_commands, app, callers), 2000) for name, app in apps.items()}
        return list(compare(bench, sides).values())

    own, other = measure(1, "Landed", "Eventsourcing")
    yield Row("An aggregate's commands, 1 thread", own, "eventsourcing", other)
    own, other, own_async = measure(10, "Landed", "Eventsourcing", "LandedAsync")
    yield Row("An aggregate's commands, 10 threads", own, "eventsourcing", other)
    title = "An aggregate's commands, 10 async tasks"
    yield Row(title, own_async, "eventsourcing with 10 threads", other)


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


def start_queue(bench: Bench, library: str, name: str, **environment: str) -> App:
    """Start a class of ``apps.queues`` on a new database, without a worker."""
    bench.progress(f"starting {name}")
    deployment = bench.deploy(library, **environment)
    if name.endswith("Calls"):
        deployment.start_provider()
    return deployment.start_app(f"queues:{name}")


def drain(app: App, count: int) -> Sample:
    """Run waiting tasks. The time counts from the first start to the last stored completion."""
    deployment, keys = app.deployment, app.enqueue(count)
    app.call("prepare")
    with deployment.meter(count) as meter:
        app.call("start")
        deployment.wait_until_finished("end", keys)
        meter.ended = time.monotonic()
        meter.started = min(deployment.wait_for("start", keys))
    app.call("stop")
    return meter.sample()


def drain_queues(bench: Bench, *sides: tuple[str, str, int]) -> list[list[Sample]]:
    """Return the samples of each side, which is a library, a class and a number of tasks."""
    runs = {
        name: (partial(drain, start_queue(bench, library, name)), count)
        for library, name, count in sides
    }
    return list(compare(bench, runs).values())


@scenario
def jobs(bench: Bench) -> Iterator[Row]:
    """Async jobs that each insert a row."""
    loop, statement, pgqueuer, keyed, single, procrastinate, dbos = drain_queues(
        bench,
        ("Landed", "LandedBatchLoop", 4000),
        ("Landed", "LandedBatchStatement", 8000),
        ("pgqueuer", "PgqueuerJobs", 4000),
        ("pgqueuer", "PgqueuerKeyedJobs", 3000),
        ("Landed", "LandedJobs", 1500),
        ("procrastinate", "ProcrastinateJobs", 600),
        ("DBOS", "DbosJobs", 300),
    )
    title = "Async jobs with `batch=50`, as a loop"
    yield Row(title, loop, "pgqueuer", pgqueuer)
    yield Row("Async jobs with `batch=50`, as one statement", statement, "pgqueuer", pgqueuer)
    yield Row("Async jobs without `batch=`", single, "pgqueuer", pgqueuer)
    yield Row("Async jobs without `batch=`", single, "pgqueuer with a key", keyed)
    yield Row("Async jobs without `batch=`", single, "procrastinate", procrastinate)
    yield Row("Async jobs without `batch=`", single, "DBOS", dbos)


@scenario
def async_pools(bench: Bench) -> Iterator[Row]:
    """Async jobs with SQLAlchemy's default pool, and with one connection for each slot."""

    def run_bursts(app: App, count: int) -> dict[str, Sample]:
        deployment = app.deployment
        logins_before = deployment.count_logins()
        with app.working(), deployment.meter(count) as meter:
            for _ in range(count // 10):
                deployment.wait_until_finished("end", app.enqueue(10))
        return {"rate": meter.sample(), "logins": Sample(deployment.count_logins() - logins_before)}

    apps = {
        f"the {pool} pool": bench.deploy("Landed", BENCH_POOL=pool).start_app("queues:LandedJobs")
        for pool in ("default", "fitted")
    }
    against = "Landed with `pool_size=8`"
    sides = {name: (partial(drain, app), 1500) for name, app in apps.items()}
    default, fitted = compare(bench, sides).values()
    yield Row("Async jobs with the default pool, from a backlog", default, against, fitted)
    sides = {name: (partial(run_bursts, app), 400) for name, app in apps.items()}
    default, fitted = map(group_figures, compare(bench, sides).values())
    title = "Async jobs with the default pool, in bursts of 10"
    yield Row(title, default["rate"], against, fitted["rate"])
    title = f"Logins for {bench.size(400)} async jobs in those bursts"
    yield Row(title, default["logins"], against, fitted["logins"], unit="logins")


@scenario
def messages(bench: Bench) -> Iterator[Row]:
    """Messages through an inbox and an outbox on NATS."""
    broker = bench.cleanup.enter_context(running("nats"))

    def start(library: str, name: str, count: int) -> tuple[Callable[[int], Sample], int]:
        async def create_streams() -> None:
            async with peer_of(broker) as peer:
                await peer.create(name)
                await peer.create(f"{name}out")

        bench.progress(f"starting {name}")
        asyncio.run(create_streams())
        app = bench.deploy(library).start_app(f"brokers:{name}", BENCH_BROKER_URL=broker.url(name))
        return partial(relay, broker, name, app), count

    sides = [
        ("Landed", "LandedBatches", 2500),
        ("hand-written", "HandWritten", 2500),
        ("hand-written", "HandWrittenBatches", 2500),
        ("Landed", "LandedSingle", 800),
    ]
    samples = compare(bench, {side[1]: start(*side) for side in sides})
    batches, by_hand, batches_by_hand, single = samples.values()
    title, each = "Broker messages with `batch=50`", "hand-written, one transaction each"
    yield Row(title, batches, each, by_hand)
    yield Row(title, batches, "hand-written, in batches", batches_by_hand)
    yield Row("Broker messages without `batch=`", single, each, by_hand)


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
    aiohttp, pgqueuer, pgqueuer_aiohttp, httpx = drain_queues(
        bench,
        ("Landed", "LandedAiohttpCalls", 1500),
        ("pgqueuer", "PgqueuerCalls", 1500),
        ("pgqueuer", "PgqueuerAiohttpCalls", 3000),
        ("Landed", "LandedCalls", 800),
    )
    title = "Instant effects with aiohttp, 32 at once"
    yield Row(title, aiohttp, "pgqueuer with aiohttp, 32 at once", pgqueuer_aiohttp)
    title = "Instant effects with httpx, 8 at once"
    yield Row(title, httpx, "pgqueuer with httpx, 8 at once", pgqueuer)


@scenario
def checkouts(bench: Bench) -> Iterator[Row]:
    """Checkouts, from the webhook to the email, on a backlog and one at a time."""
    bound = "the same commits (lower bound)"
    servers = {}
    for name, library, factory in (
        ("Landed", "Landed", "checkout:with_landed"),
        ("hand-written", "hand-written", "checkout:hand_written"),
        (bound, "hand-written", "queued_checkout:queued"),
    ):
        deployment = bench.deploy(library)
        if name == bound:
            deployment.db.execute((HERE / "apps/queued_checkout.sql").read_bytes())
        deployment.start_provider()
        servers[name] = deployment.start_server(factory)
    for title, run, count in (
        ("Checkouts, from the webhook to the email", check_out, 300),
        ("Checkouts, one at a time", check_out_singly, 50),
    ):
        sides = {name: (partial(run, server), count) for name, server in servers.items()}
        samples = compare(bench, sides)
        own = samples.pop("Landed")
        for name, other in samples.items():
            yield Row(title, own, name, other)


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
    libraries = {"with_run": "Landed", "hand_written": "hand-written", "with_once": "Landed"}
    sides = {
        factory: (
            partial(place_orders, bench.deploy(library).start_server(f"orders:{factory}")),
            1000,
        )
        for factory, library in libraries.items()
    }
    run, by_hand, once = compare(bench, sides).values()
    yield Row("Requests with `landed.run`", run, "hand-written", by_hand)
    yield Row("Requests with `@landed.once`", once, "hand-written", by_hand)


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
    with ExitStack() as workers:
        sides = {}
        for library, name in (("Landed", "LandedJobs"), ("pgqueuer", "PgqueuerJobs")):
            worker = start_queue(bench, library, name)
            producer = worker.deployment.start_app(f"queues:{name}")
            workers.enter_context(worker.working())
            worker.deployment.wait_for("end", producer.enqueue(20))
            sides[library] = partial(start_delay, producer), 25
        own, pgqueuer = compare(bench, sides).values()
    yield Row("Start delay of a lone job", own, "pgqueuer", pgqueuer, unit="ms")


def start_delay(app: App, count: int) -> Sample:
    """Return the median milliseconds from a job's commit to its start."""
    keys: list[int] = []
    for _ in range(max(count, 1)):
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
        "large": (partial(work_for, start_with_jobs(bench, finished, waiting)), 4000),
        "small": (partial(work_for, start_with_jobs(bench, 0, 0)), 4000),
    }
    large, small = compare(bench, sides).values()
    title = f"Async jobs with `batch=50`, beside {finished:,} finished and {waiting:,} waiting"
    yield Row(title, large, "Landed with small tables", small)


def start_with_jobs(bench: Bench, finished: int, waiting: int) -> App:
    """Start Landed on filled tables. The planner's statistics predate the waiting jobs."""
    app = start_queue(bench, "Landed", "LandedBatchLoop")
    bench.progress(f"inserting {finished + waiting:,} jobs")
    db = app.deployment.db
    # Autovacuum would refresh the statistics, and use CPU, at an arbitrary moment.
    for (table,) in db.execute("SELECT relid::regclass::text FROM pg_stat_user_tables").fetchall():
        db.execute(f"ALTER TABLE {table} SET (autovacuum_enabled = off)".encode())
    app.call("enqueue", first=FINISHED_KEY, count=1)
    drain(app, 20)
    copy_job(db, "landed_finished_tasks", FINISHED_KEY, finished)
    db.execute("VACUUM ANALYZE")
    app.call("enqueue", first=WAITING_KEY, count=1)
    copy_job(db, "landed_tasks", WAITING_KEY, waiting)
    db.execute("CHECKPOINT")
    return app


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


# --- Beside the previous release, because a noisy peer can look like a slowdown of Landed


@scenario
def previous_release(bench: Bench) -> Iterator[Row]:
    """Jobs, effects, requests and webhooks beside the previous release of Landed."""
    against = f"Landed {PREVIOUS_VERSION}"
    releases = {"this release": {}, against: bench.check_out(PREVIOUS_COMMIT)}

    def measure(title: str, count: int, start: Callable[..., Callable[[int], Sample]]) -> Row:
        with bench.cleanup:
            sides = {name: (start(**environment), count) for name, environment in releases.items()}
            own, previous = compare(bench, sides).values()
        return Row(title, own, against, previous)

    def start_def_jobs(**environment: str) -> Callable[[int], Sample]:
        service = Service(bench, services.LANDED.using(**environment))
        return lambda count: service.drain("job", max(count, 150))["rate"]

    def start_tasks(name: str, **environment: str) -> Callable[[int], Sample]:
        return partial(drain, start_queue(bench, "Landed", name, **environment))

    def start_requests(**environment: str) -> Callable[[int], Sample]:
        deployment = bench.deploy("Landed", **environment)
        return partial(place_orders, deployment.start_server("orders:with_run"))

    def start_intake(**environment: str) -> Callable[[int], Sample]:
        deployment = bench.deploy("Landed", BENCH_POOL="default", **environment)
        server = deployment.start_server("checkout:intake_with_landed")
        return lambda count: send_webhooks(server, count)["rate"]

    yield measure("`def` jobs", 1500, start_def_jobs)
    yield measure("Async jobs without `batch=`", 1500, partial(start_tasks, "LandedJobs"))
    yield measure("Instant effects with httpx, 8 at once", 500, partial(start_tasks, "LandedCalls"))
    yield measure("Requests with `landed.run`", 700, start_requests)
    yield measure("Webhook intake, 32 senders", 1500, start_intake)
