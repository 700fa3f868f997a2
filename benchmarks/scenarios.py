"""The scenarios. Each yields rows of the results table.

To add one, put its application in ``benchmarks/apps`` and write a function with ``@scenario``:
deploy each side, pass a measuring function to ``bench.interleave``, and yield a ``Row``. A new
library also needs an entry in ``UNFINISHED``. The function's docstring appears in ``--help``.
"""

import asyncio
import random
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack
from functools import partial
from statistics import median
from uuid import uuid4

from benchmarks.bulk import FINISHED_KEY, WAITING_KEY, copy_job
from benchmarks.harness import WEBHOOK_SECRET, App, Bench, Request, Server, wait_until
from benchmarks.report import Row, Sample

from landed.providers import Stripe
from tests.support.broker_peers import cloudevent, peer_of
from tests.support.brokers import Broker, running

Scenario = Callable[[Bench], Iterator[Row]]
SCENARIOS: dict[str, Scenario] = {}
PEERS = ("pgqueuer", "procrastinate", "DBOS")


def scenario(function: Scenario) -> Scenario:
    SCENARIOS[function.__name__] = function
    return function


def compare(
    bench: Bench, sides: Mapping[str, tuple[Callable[[int], Sample], int]]
) -> dict[str, list[Sample]]:
    """Warm up and measure each side, which is a function that runs tasks and their number."""
    for name, (run, count) in sides.items():
        bench.progress(f"warming up {name}")
        run(bench.size(count) // 4)  # opens the connections and prepares their statements
    return bench.interleave(sides, lambda side: side[0](bench.size(side[1])))


def start_queue(bench: Bench, library: str, name: str) -> App:
    """Start a class of ``apps.queues`` on a new database, without a worker."""
    bench.progress(f"starting {name}")
    deployment = bench.deploy(library)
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
    """Jobs that each insert a row."""
    loop, statement, pgqueuer, single, procrastinate, dbos = drain_queues(
        bench,
        ("Landed", "LandedBatchLoop", 4000),
        ("Landed", "LandedBatchStatement", 8000),
        ("pgqueuer", "PgqueuerJobs", 4000),
        ("Landed", "LandedJobs", 1500),
        ("procrastinate", "ProcrastinateJobs", 600),
        ("DBOS", "DbosJobs", 300),
    )
    title = "Jobs with `batch=50`, as a loop"
    yield Row(title, loop, "pgqueuer", pgqueuer, rate_at_least=1.5, cpu_at_most=0.7)
    yield Row("Jobs with `batch=50`, as one statement", statement, "pgqueuer", pgqueuer)
    for name, other in zip(PEERS, (pgqueuer, procrastinate, dbos), strict=True):
        yield Row("Jobs without `batch=`", single, name, other)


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
    yield Row(title, batches, each, by_hand, rate_at_least=0.75, cpu_at_most=1.3)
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
    """Effects that each make an HTTP call."""
    aiohttp, pgqueuer, pgqueuer_aiohttp, httpx = drain_queues(
        bench,
        ("Landed", "LandedAiohttpCalls", 1500),
        ("pgqueuer", "PgqueuerCalls", 1500),
        ("pgqueuer", "PgqueuerAiohttpCalls", 3000),
        ("Landed", "LandedCalls", 800),
    )
    title, other = "HTTP effects with aiohttp, 32 at once", "pgqueuer with httpx, 8 at once"
    yield Row(title, aiohttp, other, pgqueuer, cpu_at_most=1)
    yield Row(title, aiohttp, "pgqueuer with aiohttp, 32 at once", pgqueuer_aiohttp)
    yield Row("HTTP effects with httpx, 8 at once", httpx, other, pgqueuer)


@scenario
def checkouts(bench: Bench) -> Iterator[Row]:
    """Checkouts, from the webhook to the email."""
    sides = {}
    for library, factory in (("Landed", "with_landed"), ("hand-written", "hand_written")):
        deployment = bench.deploy(library)
        deployment.start_provider()
        sides[library] = partial(check_out, deployment.start_server(f"checkout:{factory}")), 300
    own, by_hand = compare(bench, sides).values()
    yield Row("Checkouts, from the webhook to the email", own, "hand-written", by_hand)


def check_out(server: Server, count: int) -> Sample:
    deployment, stripe = server.deployment, Stripe(secret=WEBHOOK_SECRET)
    orders = deployment.new_keys(count)
    deployment.db.execute(
        "INSERT INTO orders SELECT unnest(%s::int[]), 'ann@example.org', 'new'", [list(orders)]
    )
    webhooks = []
    for order in orders:
        padding = {f"field_{n}": uuid4().hex[:20] for n in range(60)}  # 2 kB, as Stripe's
        checkout = {"client_reference_id": str(order), **padding}
        headers, body = stripe.sign("checkout.session.completed", checkout, f"evt_{order}")
        webhooks.append(Request("/landed/stripe", headers, body))
    with deployment.meter(count) as meter:
        server.post(webhooks, clients=16)
        deployment.wait_until_finished("email", orders)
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
    yield Row("Requests with `landed.run`", run, "hand-written", by_hand, cpu_at_most=1.3)
    yield Row("Requests with `@landed.once`", once, "hand-written", by_hand, cpu_at_most=1.4)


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
    title = f"Jobs with `batch=50`, beside {finished:,} finished and {waiting:,} waiting"
    yield Row(title, large, "Landed with small tables", small, cpu_at_most=1.5)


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
