"""Capture a paid checkout and thank for it: jobs of procrastinate."""

import asyncio
import hashlib
import hmac
import json
import os
from contextlib import asynccontextmanager
from email.message import EmailMessage
from smtplib import SMTP
from typing import Annotated

import httpx
from fastapi import Body, FastAPI, HTTPException, Request
from procrastinate import App, PsycopgConnector
from psycopg.conninfo import make_conninfo

jobs = App(connector=PsycopgConnector(conninfo=make_conninfo(os.environ["DATABASE_URL"])))
stripe = httpx.AsyncClient(
    base_url=os.environ["STRIPE_API_URL"],
    headers={"authorization": f"Bearer {os.environ['STRIPE_API_KEY']}"},
)
TABLES = """
CREATE TABLE IF NOT EXISTS orders
    (id serial PRIMARY KEY, email text NOT NULL, state text NOT NULL DEFAULT 'new');
CREATE TABLE IF NOT EXISTS events_seen (id text PRIMARY KEY);
"""


@jobs.task(retry=100)
async def capture(order: int, payment: str) -> None:
    answer = await stripe.post(
        f"/v1/payment_intents/{payment}/capture",
        headers={"idempotency-key": f"capture/{order}"},
    )
    if answer.status_code >= 500:
        answer.raise_for_status()  # so that it is tried again
    async with jobs.connector.pool.connection() as db:  # one transaction
        state = "captured" if answer.is_success else "rejected"
        change = "UPDATE orders SET state = %s WHERE id = %s AND state = 'paid' RETURNING email"
        row = await (await db.execute(change, (state, order))).fetchone()
        if row and answer.is_success:
            await thank.configure(connection=db).defer_async(order=order, to=row[0])


@jobs.task(retry=100)
def thank(order: int, to: str) -> None:
    mail = EmailMessage()
    mail["To"], mail["From"], mail["Subject"] = to, "shop@example.org", f"Order {order} is paid"
    with SMTP(os.environ.get("SMTP_HOST", "localhost")) as smtp:
        smtp.send_message(mail)


@jobs.periodic(cron="* * * * *")
@jobs.task(queueing_lock="retry_stalled", pass_context=True)
async def retry_stalled(context, timestamp: int) -> None:
    for job in await jobs.job_manager.get_stalled_jobs():
        await jobs.job_manager.retry_job(job)


@asynccontextmanager
async def lifespan(_app: FastAPI):
    async with jobs.open_async(), jobs.connector.pool.connection() as db:
        found = await (await db.execute("SELECT to_regclass('procrastinate_jobs')")).fetchone()
        if found[0] is None:
            await jobs.schema_manager.apply_schema_async()
        await db.execute(TABLES)
        await db.commit()
        working = asyncio.create_task(jobs.run_worker_async(install_signal_handlers=False))
        yield
        working.cancel()


app = FastAPI(lifespan=lifespan)


@app.post("/stripe")
async def delivered(request: Request) -> None:
    body = await request.body()
    parts = dict(part.split("=", 1) for part in request.headers["stripe-signature"].split(","))
    signed = parts["t"].encode() + b"." + body
    expected = hmac.new(os.environ["STRIPE_WEBHOOK_SECRET"].encode(), signed, hashlib.sha256)
    if not hmac.compare_digest(expected.hexdigest(), parts["v1"]):
        raise HTTPException(401)
    event = json.loads(body)
    async with jobs.connector.pool.connection() as db:  # one transaction
        seen = "INSERT INTO events_seen VALUES (%s) ON CONFLICT DO NOTHING"
        new = (await db.execute(seen, (event["id"],))).rowcount
        if new and event["type"] == "checkout.session.completed":
            checkout = event["data"]["object"]
            order = int(checkout["client_reference_id"])
            await db.execute("UPDATE orders SET state = 'paid' WHERE id = %s", (order,))
            later = capture.configure(connection=db)
            await later.defer_async(order=order, payment=checkout["payment_intent"])


@app.post("/orders", status_code=201)
async def place(email: Annotated[str, Body(embed=True)]) -> dict:
    async with jobs.connector.pool.connection() as db:
        added = await db.execute("INSERT INTO orders (email) VALUES (%s) RETURNING id", (email,))
        return {"id": (await added.fetchone())[0]}
