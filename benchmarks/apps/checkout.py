"""A paid order: a webhook, a capture at the provider, a status update and an email."""

import asyncio
import hmac
import json
import os
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from datetime import timedelta

import httpx
from benchmarks.apps.common import PROVIDER_URL, mark
from benchmarks.apps.database import sessions
from benchmarks.apps.orders import Order
from fastapi import FastAPI, HTTPException, Request, Response
from sqlalchemy import text
from sqlalchemy.ext.asyncio import AsyncSession

from landed import Api, Landed, ReceivedEvent, Result
from landed.fastapi import install
from landed.providers import Stripe


def send_email(order: int, _to: str) -> None:
    mark("email", order)


def with_landed(*, worker: bool = True) -> FastAPI:
    landed = Landed("shop", sessions)
    stripe = landed.webhooks(Stripe())

    @stripe.on("checkout.session.completed")
    async def paid(event: ReceivedEvent, db: AsyncSession) -> None:
        order = await db.get_one(Order, int(event.object["client_reference_id"]))
        order.state = "paid"
        await capture.later(db, order.id)

    @landed.effect(Api("payments", PROVIDER_URL, idempotency_ttl=timedelta(days=1)), key="{order}")
    async def capture(api: httpx.AsyncClient, order: int) -> httpx.Response:
        return await api.post(f"/{order}")

    @capture.done
    async def captured(result: Result, db: AsyncSession) -> None:
        order = await db.get_one(Order, int(result.key))
        order.state = "captured" if result.succeeded else "rejected"
        if result.succeeded:
            await thank.later(db, order.id, to=order.email)

    @landed.effect(key="{order}", on_unknown="incident")
    def thank(_api: object, order: int, to: str) -> None:
        send_email(order, to)

    app = FastAPI()
    install(landed, app, worker=worker)
    return app


def intake_with_landed() -> FastAPI:
    """Stores each webhook and the task of its handler, for a worker in another process."""
    return with_landed(worker=False)


STORE_EVENT = text("INSERT INTO events VALUES (:id, :body) ON CONFLICT DO NOTHING RETURNING 1")
ENQUEUE = text(
    "INSERT INTO outbox (kind, order_id, email) VALUES (:kind, :id, :email) ON CONFLICT DO NOTHING"
)
COMPLETE = text("UPDATE outbox SET due = NULL, response = :response WHERE id = :id")
LEASE = text(
    "UPDATE outbox SET due = now() + interval '1 minute' WHERE id = ANY (ARRAY("
    "SELECT id FROM outbox WHERE due <= now() ORDER BY due LIMIT 8 FOR UPDATE SKIP LOCKED"
    ")) RETURNING id, kind, order_id, email"
)


async def read_verified(request: Request) -> bytes:
    body = await request.body()
    secret = os.environ["STRIPE_WEBHOOK_SECRET"].encode()
    signed = dict(part.split("=") for part in request.headers["stripe-signature"].split(","))
    expected = hmac.new(secret, f"{signed['t']}.".encode() + body, "sha256").hexdigest()
    age_s = abs(time.time() - int(signed["t"]))
    if not hmac.compare_digest(expected, signed["v1"]) or age_s > 300:
        raise HTTPException(401)
    return body


def hand_written_intake() -> FastAPI:
    """Stores each webhook with one statement."""
    app = FastAPI()

    @app.post("/landed/stripe")
    async def webhook(request: Request) -> Response:
        body = await read_verified(request)
        async with sessions.begin() as db:
            await db.execute(STORE_EVENT, {"id": json.loads(body)["id"], "body": body})
        return Response()

    return app


def hand_written() -> FastAPI:
    """Handles the event inside the request. Records no attempts, and resends after a crash."""
    wakeup = asyncio.Event()
    http = httpx.AsyncClient(base_url=PROVIDER_URL, timeout=30)

    async def send(id: int, kind: str, order_id: int, email: str) -> None:
        if kind == "thank":
            await asyncio.to_thread(send_email, order_id, email)
            async with sessions.begin() as db:
                await db.execute(COMPLETE, {"id": id, "response": ""})
            return
        response = await http.post(f"/{order_id}", headers={"idempotency-key": str(id)})
        async with sessions.begin() as db:
            await db.execute(COMPLETE, {"id": id, "response": response.text})
            order = await db.get_one(Order, order_id)
            order.state = "captured"
            await db.execute(ENQUEUE, {"kind": "thank", "id": order_id, "email": order.email})

    async def work() -> None:
        while True:
            wakeup.clear()
            async with sessions.begin() as db:
                rows = (await db.execute(LEASE)).all()
            await asyncio.gather(*(send(*row) for row in rows))
            if not rows:
                with suppress(TimeoutError):
                    await asyncio.wait_for(wakeup.wait(), 1)

    @asynccontextmanager
    async def lifespan(_app: FastAPI) -> AsyncIterator[None]:
        worker = asyncio.create_task(work())
        yield
        worker.cancel()

    app = FastAPI(lifespan=lifespan)

    @app.post("/landed/stripe")
    async def webhook(request: Request) -> Response:
        body = await read_verified(request)
        event = json.loads(body)
        async with sessions.begin() as db:
            if await db.scalar(STORE_EVENT, {"id": event["id"], "body": body}):
                order = await db.get_one(Order, int(event["data"]["object"]["client_reference_id"]))
                order.state = "paid"
                await db.execute(ENQUEUE, {"kind": "capture", "id": order.id, "email": None})
        wakeup.set()
        return Response()

    return app
