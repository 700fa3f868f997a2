"""The paid order of ``checkout.py``, written by hand with the same commits as Landed.

An event is stored before it is acknowledged, its handler commits at most once, and an attempt is committed
before its call. It is a lower bound, because it has no retries, timeouts, recovery, ordering or history.
"""

import asyncio
import json
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from typing import Any

import httpx
from benchmarks.apps.checkout import ENQUEUE, read_verified, send_email
from benchmarks.apps.common import PROVIDER_URL
from benchmarks.apps.database import sessions
from benchmarks.apps.orders import Order
from fastapi import FastAPI, Request, Response
from sqlalchemy import Row, TextClause, text

Rows = Sequence[Row[Any]]

STORE_EVENT = text(
    "INSERT INTO events VALUES (:id, :body, now()) ON CONFLICT DO NOTHING RETURNING 1"
)
LEASE_EVENTS = text("""
UPDATE events SET due = now() + interval '1 minute' WHERE id = ANY (ARRAY(
  SELECT id FROM events WHERE due <= now() ORDER BY due LIMIT 8 FOR UPDATE SKIP LOCKED
)) RETURNING id, body
""")
MARK_HANDLED = text(
    "UPDATE events SET is_handled = true, due = NULL WHERE id = :id AND NOT is_handled RETURNING 1"
)
START_ATTEMPTS = text("""
WITH started AS (
  UPDATE outbox SET due = now() + interval '1 minute', state = 'sending' WHERE id = ANY (ARRAY(
    SELECT id FROM outbox WHERE due <= now() AND state = 'pending'
    ORDER BY due LIMIT 8 FOR UPDATE SKIP LOCKED
  )) RETURNING *
), recorded AS (INSERT INTO attempts SELECT id, 1 FROM started)
SELECT id, kind, order_id, email FROM started
""")
END_ATTEMPTS = text("""
WITH ended AS (
  UPDATE attempts SET outcome = 'success' WHERE id = ANY (CAST(:ids AS bigint[])) AND number = 1
)
UPDATE outbox SET
  state = CASE kind WHEN 'capture' THEN 'answered' ELSE 'confirmed' END,
  due = CASE kind WHEN 'capture' THEN due END,
  response = (CAST(:responses AS text[]))[array_position(CAST(:ids AS bigint[]), id)]
WHERE id = ANY (CAST(:ids AS bigint[])) AND state = 'sending'
""")
MARK_DONE = text(
    "UPDATE outbox SET due = NULL, state = 'confirmed' WHERE id = :id AND state = 'answered' RETURNING 1"
)


async def handle_event(id: str, body: bytes) -> None:
    async with sessions.begin() as db:
        if await db.scalar(MARK_HANDLED, {"id": id}):
            checkout = json.loads(body)["data"]["object"]
            order = await db.get_one(Order, int(checkout["client_reference_id"]))
            order.state = "paid"
            await db.execute(ENQUEUE, {"kind": "capture", "id": order.id, "email": None})


async def handle_capture(id: int, order_id: int) -> None:
    async with sessions.begin() as db:
        if await db.scalar(MARK_DONE, {"id": id}):
            order = await db.get_one(Order, order_id)
            order.state = "captured"
            await db.execute(ENQUEUE, {"kind": "thank", "id": order_id, "email": order.email})


async def work(
    wakeup: asyncio.Event, lease: TextClause, run: Callable[[Rows], Awaitable[None]]
) -> None:
    while True:
        wakeup.clear()
        async with sessions.begin() as db:
            rows = (await db.execute(lease)).all()
        with suppress(TimeoutError):
            await (run(rows) if rows else asyncio.wait_for(wakeup.wait(), 1))


def queued() -> FastAPI:
    """Each step goes through a queue, and attempts are started and ended in groups."""
    http = httpx.AsyncClient(base_url=PROVIDER_URL, timeout=30)
    has_events, has_calls = asyncio.Event(), asyncio.Event()

    async def handle_events(rows: Rows) -> None:
        await asyncio.gather(*(handle_event(*row) for row in rows))
        has_calls.set()

    async def send(id: int, kind: str, order_id: int, email: str) -> str | None:
        if kind == "thank":
            return await asyncio.to_thread(send_email, order_id, email)
        return (await http.post(f"/{order_id}", headers={"idempotency-key": str(id)})).text

    async def send_all(rows: Rows) -> None:
        responses = await asyncio.gather(*(send(*row) for row in rows))
        async with sessions.begin() as db:
            ids = [row.id for row in rows]
            await db.execute(END_ATTEMPTS, {"ids": ids, "responses": responses})
        captures = [row for row in rows if row.kind == "capture"]
        await asyncio.gather(*(handle_capture(row.id, row.order_id) for row in captures))

    @asynccontextmanager
    async def lifespan(_app: FastAPI) -> AsyncIterator[None]:
        workers = asyncio.gather(
            work(has_events, LEASE_EVENTS, handle_events), work(has_calls, START_ATTEMPTS, send_all)
        )
        yield
        workers.cancel()

    app = FastAPI(lifespan=lifespan)

    @app.post("/landed/stripe")
    async def webhook(request: Request) -> Response:
        body = await read_verified(request)
        async with sessions.begin() as db:
            await db.execute(STORE_EVENT, {"id": json.loads(body)["id"], "body": body})
        has_events.set()
        return Response()

    return app
