"""Capture a paid checkout and thank for it: an inbox, an outbox and a worker by hand."""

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
from sqlalchemy import select
from sqlalchemy.dialects.postgresql import insert
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

engine = create_async_engine(os.environ["DATABASE_URL"])
sessions = async_sessionmaker(engine)
stripe = httpx.AsyncClient(
    base_url=os.environ["STRIPE_API_URL"],
    headers={"authorization": f"Bearer {os.environ['STRIPE_API_KEY']}"},
)


class Base(DeclarativeBase): ...


class Order(Base):
    __tablename__ = "orders"
    id: Mapped[int] = mapped_column(primary_key=True)
    email: Mapped[str]
    state: Mapped[str] = mapped_column(default="new")


class Seen(Base):
    __tablename__ = "events_seen"
    id: Mapped[str] = mapped_column(primary_key=True)


class Task(Base):
    __tablename__ = "tasks"
    id: Mapped[int] = mapped_column(primary_key=True)
    what: Mapped[str]
    order: Mapped[int]
    payment: Mapped[str | None]


async def capture(task: Task, order: Order) -> str:
    answer = await stripe.post(
        f"/v1/payment_intents/{task.payment}/capture",
        headers={"idempotency-key": f"capture/{order.id}"},
    )
    if answer.status_code >= 500:
        answer.raise_for_status()  # so that it is tried again
    return "captured" if answer.is_success else "rejected"


def thank(order: Order) -> None:
    mail = EmailMessage()
    mail["To"], mail["From"] = order.email, "shop@example.org"
    mail["Subject"] = f"Order {order.id} is paid"
    with SMTP(os.environ.get("SMTP_HOST", "localhost")) as smtp:
        smtp.send_message(mail)


async def work() -> None:
    while True:
        try:
            async with sessions.begin() as db:
                next_one = select(Task).order_by(Task.id).limit(1).with_for_update(skip_locked=True)
                task = await db.scalar(next_one)
                if task is not None:
                    order = await db.get_one(Order, task.order)
                    if task.what == "thank":
                        await asyncio.to_thread(thank, order)
                    else:
                        order.state = await capture(task, order)
                        if order.state == "captured":
                            db.add(Task(what="thank", order=order.id))
                    await db.delete(task)
                    continue
        except (httpx.HTTPError, OSError) as e:
            print(f"trying again: {e!r}")
        await asyncio.sleep(1)


@asynccontextmanager
async def lifespan(_app: FastAPI):
    async with engine.begin() as conn:
        await conn.run_sync(Base.metadata.create_all)
    working = asyncio.create_task(work())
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
    async with sessions.begin() as db:
        seen = insert(Seen).values(id=event["id"]).on_conflict_do_nothing()
        if (
            await db.scalar(seen.returning(Seen.id))
            and event["type"] == "checkout.session.completed"
        ):
            checkout = event["data"]["object"]
            order = await db.get_one(Order, int(checkout["client_reference_id"]))
            order.state = "paid"
            db.add(Task(what="capture", order=order.id, payment=checkout["payment_intent"]))


@app.post("/orders", status_code=201)
async def place(email: Annotated[str, Body(embed=True)]) -> dict:
    async with sessions.begin() as db:
        order = Order(email=email)
        db.add(order)
        await db.flush()
        return {"id": order.id}
