"""A synchronous service with SQLAlchemy's default pool, for ``landed worker``."""

import os
import threading
import time
from datetime import timedelta

import httpx
from benchmarks.apps.common import BATCH, PROVIDER_URL, mark
from benchmarks.apps.services.results import insert_result, sessions
from benchmarks.apps.stripe_events import EVENT_TYPE, sign_checkout
from sqlalchemy.orm import Session

from landed import Api, Batch, Landed, ReceivedEvent
from landed.providers import Stripe

landed = Landed("shop", sessions)
stripe = landed.webhooks(Stripe(os.environ["STRIPE_WEBHOOK_SECRET"]))
provider = Api(
    "provider",
    PROVIDER_URL,
    idempotency_ttl=timedelta(days=1),
    concurrency=int(os.environ.get("BENCH_CONCURRENCY", "0")) or None,
)

if os.environ.get("BENCH_BATCHES"):

    @landed.job(key="{key}", batch=BATCH)
    def insert(db: Session, key: Batch[int]) -> None:
        for item in key:
            insert_result(db, item)

else:

    @landed.job(key="{key}")
    def insert(db: Session, key: int) -> None:
        insert_result(db, key)


if os.environ.get("BENCH_ASYNC_CALLS"):

    @landed.effect(provider, key="{key}")
    async def call(api: httpx.AsyncClient, key: int) -> httpx.Response:
        return await api.post(f"/{key}")

else:

    @landed.effect(provider, key="{key}")
    def call(api: httpx.Client, key: int) -> httpx.Response:
        return api.post(f"/{key}")


@stripe.on(EVENT_TYPE)
def handle(event: ReceivedEvent, db: Session) -> None:
    insert_result(db, int(event.object["client_reference_id"]))


@landed.job(key="{key}", atomic=False)
def long_non_atomic(key: int) -> None:
    mark("start", key)
    threading.Event().wait()


@landed.job(key="{key}", timeout=timedelta(hours=1))
def long_atomic(db: Session, key: int) -> None:  # noqa: ARG001
    mark("start", key)
    threading.Event().wait()


JOBS = {"job": insert, "long_non_atomic": long_non_atomic, "long_atomic": long_atomic}


class Producer:
    async def open(self) -> None:
        await landed.start()

    def enqueue(self, first: int, count: int, kind: str) -> None:
        """Enqueue jobs or effects in one transaction."""
        keys = range(first, first + count)
        with sessions.begin() as db:
            if kind == "effect":
                for key in keys:
                    call.later(db, key)
            else:
                JOBS[kind].later_many(db, [(key,) for key in keys])

    def enqueue_steadily(self, first: int, count: int, kind: str, per_s: float) -> None:
        """Enqueue each job, effect or webhook in its own transaction, as requests do."""
        started = time.monotonic()
        for number, key in enumerate(range(first, first + count)):
            time.sleep(max(0, started + number / per_s - time.monotonic()))
            if kind == "webhook":
                response = stripe.receive_sync(*sign_checkout(stripe.provider, key))
                assert response.status_code == 200, response
            else:
                with sessions.begin() as db:
                    (call if kind == "effect" else insert).later(db, key)
