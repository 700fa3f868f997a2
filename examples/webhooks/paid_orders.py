"""Capture a paid checkout at Stripe, then send a confirmation.    landed dev paid_orders:app"""

import os
from contextlib import asynccontextmanager
from email.message import EmailMessage
from smtplib import SMTP
from typing import Annotated

from fastapi import Body, FastAPI, Request
from pydantic import BaseModel
from sqlalchemy.event import listen
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

from landed import Key, Landed, Operator, ReceivedEvent
from landed.fastapi import install
from landed.providers import Smtp, Stripe

engine = create_async_engine(os.environ.get("DATABASE_URL", "sqlite+aiosqlite:///shop.sqlite"))
if engine.name == "sqlite":
    listen(engine.pool, "connect", lambda conn, _: conn.cursor().execute("PRAGMA journal_mode=WAL"))
sessions = async_sessionmaker(engine)


class Base(DeclarativeBase): ...


class Order(Base):
    __tablename__ = "orders"
    __table_args__ = {"sqlite_autoincrement": True}
    id: Mapped[int] = mapped_column(primary_key=True)
    email: Mapped[str]
    state: Mapped[str] = mapped_column(default="new")


landed = Landed("shop", sessions, caller="anonymous")
stripe = landed.webhooks(Stripe())


@stripe.on("checkout.session.completed")
async def paid(event: ReceivedEvent, db: AsyncSession) -> None:
    checkout = event.object
    order = await db.get_one(Order, int(checkout["client_reference_id"]))
    order.state = "paid"
    await capture.later(db, order.id, payment=checkout["payment_intent"])


@landed.effect(Stripe.api(), key="{order}")
async def capture(api, order: int, payment: str):
    return await api.stripe.v1.payment_intents.capture_async(payment)


@capture.done(handles_given_up=True)
async def captured(result, db: AsyncSession) -> None:
    order = await db.get_one(Order, int(result.key))
    order.state = {True: "captured", False: "rejected", None: "unknown"}[result.succeeded]
    if result.succeeded:
        await thank.later(db, order.id, to=order.email)


@landed.effect(Smtp(), key="{order}", on_unknown="retry")
def thank(api, order: int, to: str):  # a sync function runs in a thread
    mail = EmailMessage()
    mail["To"], mail["From"], mail["Subject"] = to, "shop@example.org", f"Order {order} is paid"
    with SMTP(os.environ.get("SMTP_HOST", "localhost")) as smtp:
        smtp.send_message(mail)


def staff(request: Request) -> Operator | None:  # replace with your own login check
    return Operator(name) if (name := request.headers.get("x-staff")) else None


@asynccontextmanager
async def lifespan(app: FastAPI):
    async with engine.begin() as conn:  # or your migrations
        await conn.run_sync(Base.metadata.create_all)
    yield


app = FastAPI(lifespan=lifespan)
install(landed, app, auth=staff)


class PlacedOrder(BaseModel):
    id: int


async def create_order(db: AsyncSession, email: str) -> PlacedOrder:
    db.add(order := Order(email=email))
    await db.flush()
    return PlacedOrder(id=order.id)


@app.post("/orders", status_code=201)
async def place(email: Annotated[str, Body(embed=True)], key: Key = landed.idempotency_key()):
    async with sessions() as db:
        return await landed.run(create_order, key, db, email)
