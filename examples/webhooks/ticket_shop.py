"""Sell concert seats with ten-minute reservations, Stripe payments and refunds.

landed dev ticket_shop:app
"""

import os
from contextlib import asynccontextmanager
from datetime import timedelta
from typing import Annotated

from fastapi import Depends, FastAPI, Header, HTTPException, Request
from pydantic import BaseModel, Field
from sqlalchemy import ForeignKey, select, update
from sqlalchemy.event import listen
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

from landed import Api, Key, Landed, Operator, ReceivedEvent, Rejected
from landed.fastapi import install
from landed.providers import Stripe

HOLD = timedelta(minutes=10)
SITE = os.environ.get("SITE", "http://localhost:8000")

engine = create_async_engine(os.environ.get("DATABASE_URL", "sqlite+aiosqlite:///tickets.sqlite"))
if engine.name == "sqlite":
    listen(engine.pool, "connect", lambda conn, _: conn.cursor().execute("PRAGMA journal_mode=WAL"))
sessions = async_sessionmaker(engine, expire_on_commit=False)


class Base(DeclarativeBase): ...


class Concert(Base):
    __tablename__ = "concerts"
    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str]
    cancelled: Mapped[bool] = mapped_column(default=False)


class Order(Base):
    __tablename__ = "orders"
    __table_args__ = {"sqlite_autoincrement": True}
    id: Mapped[int] = mapped_column(primary_key=True)
    concert_id: Mapped[int] = mapped_column(ForeignKey("concerts.id"), index=True)
    user: Mapped[str]
    cents: Mapped[int] = mapped_column(default=0)
    state: Mapped[str] = mapped_column(default="reserved")  # then paid, ticketed; or expired, ...
    payment: Mapped[str | None]


class Seat(Base):
    __tablename__ = "seats"
    concert_id: Mapped[int] = mapped_column(ForeignKey("concerts.id"), primary_key=True)
    number: Mapped[int] = mapped_column(primary_key=True)
    cents: Mapped[int]
    order_id: Mapped[int | None] = mapped_column(ForeignKey("orders.id"), index=True)


def current_user_id(x_user: Annotated[str, Header()]) -> str:  # your own authentication
    return x_user


def staff(request: Request) -> Operator | None:  # replace with your own login check
    return Operator(name) if (name := request.headers.get("x-staff")) else None


async def get_db():
    async with sessions() as db:
        yield db


User = Annotated[str, Depends(current_user_id)]
Db = Annotated[AsyncSession, Depends(get_db)]

landed = Landed("tickets", sessions, caller=current_user_id)
IdempotencyKey = Annotated[Key, landed.idempotency_key()]
stripe = landed.webhooks(Stripe())
stripe_api = Stripe.api()
ticket_api = Api(
    "tickets",
    os.environ.get("TICKETS_URL", "http://localhost:9000"),
    headers=lambda: {"authorization": f"Bearer {os.environ['TICKETS_KEY']}"},
    idempotency_ttl=timedelta(days=1),
    checks_key_first=True,  # so a refusal is final even after a lost response
)


async def locked(db: AsyncSession, order_id: int) -> Order:
    """Load an order and lock it until the transaction ends."""
    return await db.get_one(Order, order_id, with_for_update=True)


# Reservation expiry


@landed.job(key="{order_id}")
async def expire(db: AsyncSession, order_id: int) -> None:
    order = await locked(db, order_id)
    if order.state == "reserved":
        order.state = "expired"
        await db.execute(update(Seat).where(Seat.order_id == order_id).values(order_id=None))


# Stripe calls and webhooks


@landed.effect(stripe_api, key="{order_id}")
async def checkout(api, order_id: int, cents: int):
    answer = await api.post(
        "/v1/checkout/sessions",
        data={
            "mode": "payment",
            "client_reference_id": order_id,
            "success_url": f"{SITE}/orders/{order_id}",
            "line_items[0][quantity]": 1,
            "line_items[0][price_data][currency]": "eur",
            "line_items[0][price_data][unit_amount]": cents,
            "line_items[0][price_data][product_data][name]": f"Order {order_id}",
        },
    )
    return answer.json()


@landed.effect(stripe_api, key="{order_id}")
async def refund(api, order_id: int, payment: str):
    return await api.post("/v1/refunds", data={"payment_intent": payment})


@refund.done(handles_given_up=True)
async def refunded(result, db: AsyncSession) -> None:
    order = await locked(db, int(result.key))
    order.state = {True: "refunded", False: "refund refused", None: "unknown"}[result.succeeded]


# This shop accepts only cards. For delayed payment methods, see docs/guides/webhooks.md.
@stripe.on("checkout.session.completed")
async def paid(event: ReceivedEvent, db: AsyncSession) -> None:
    order_id = int(event.object["client_reference_id"])
    await expire.cancel(db, order_id)
    order = await locked(db, order_id)
    if order.payment:  # Stripe may report one payment in two events
        return
    order.payment = payment = event.object["payment_intent"]
    if order.state == "reserved":
        order.state = "paid"
        seats = await db.scalars(select(Seat.number).where(Seat.order_id == order.id))
        await issue.later(db, order.id, concert=order.concert_id, seats=sorted(seats))
    else:  # too late: the seats are free again, or the concert is cancelled
        await refund.later(db, order.id, payment=payment)


# Tickets


@landed.effect(ticket_api, key="{order_id}")
async def issue(api, order_id: int, concert: int, seats: list[int]):
    tickets = {"order": order_id, "concert": concert, "seats": seats}
    response = await api.post("/tickets", json=tickets)
    if response.status_code == 409 and response.json()["code"] == "seat_taken":
        raise Rejected("seat_taken")
    return response


@issue.done(handles_given_up=True)
async def issued(result, db: AsyncSession) -> None:
    order = await locked(db, int(result.key))
    if order.state == "paid":
        order.state = {True: "ticketed", False: "ticket refused", None: "unknown"}[result.succeeded]


# Routes for buyers and staff


@asynccontextmanager
async def lifespan(app: FastAPI):
    async with engine.begin() as conn:  # or your migrations
        await conn.run_sync(Base.metadata.create_all)
    yield


app = FastAPI(lifespan=lifespan)
install(landed, app, auth=staff)


class NewConcert(BaseModel):
    name: str
    seats: int = Field(ge=1, le=100_000)
    cents: int = Field(ge=1, le=10**7)  # so that the total of ten seats fits its column


class Announced(BaseModel):
    id: int


async def create_concert(db: AsyncSession, new: NewConcert) -> Announced:
    concert = Concert(name=new.name)
    db.add(concert)
    await db.flush()
    db.add_all(
        Seat(concert_id=concert.id, number=n, cents=new.cents) for n in range(1, new.seats + 1)
    )
    return Announced(id=concert.id)


@app.post("/concerts", status_code=201)
async def announce(new: NewConcert, key: IdempotencyKey, db: Db) -> Announced:
    return await landed.run(create_concert, key, db, new)


class Reservation(BaseModel):
    seats: set[Annotated[int, Field(ge=1, le=100_000)]] = Field(min_length=1, max_length=10)


class Reserved(BaseModel):
    id: int
    cents: int


async def hold_seats(db: AsyncSession, concert_id: int, wanted: Reservation, user: str) -> Reserved:
    concert = await db.get(Concert, concert_id, with_for_update={"read": True})
    if concert is None or concert.cancelled:
        raise Rejected("no_concert", "there is no such concert, or it is cancelled", status=404)
    order = Order(concert_id=concert_id, user=user)
    db.add(order)
    await db.flush()
    taken = await db.scalars(
        update(Seat)
        .where(Seat.concert_id == concert_id, Seat.number.in_(wanted.seats))
        .where(Seat.order_id.is_(None))
        .values(order_id=order.id)
        .returning(Seat.cents)
    )
    prices = taken.all()
    if len(prices) < len(wanted.seats):
        raise Rejected("taken", "not all of these seats are free")
    order.cents = sum(prices)
    await expire.options(after=HOLD).later(db, order.id)
    return Reserved(id=order.id, cents=order.cents)


@app.post("/concerts/{concert_id}/orders", status_code=201)
async def reserve(
    concert_id: int, wanted: Reservation, user: User, key: IdempotencyKey, db: Db
) -> Reserved:
    return await landed.run(hold_seats, key, db, concert_id, wanted, user)


@app.post("/orders/{order_id}/checkout")
async def pay(order_id: int, user: User) -> dict:
    async with sessions() as db:
        order = await db.get(Order, order_id)
    if order is None or order.user != user:
        raise HTTPException(404)
    if order.state != "reserved":
        raise HTTPException(409, f"this order is {order.state}")
    result = await checkout.now(order.id, cents=order.cents)
    if not result.succeeded or not result.value:
        raise HTTPException(502, "Stripe has opened no checkout")
    return {"url": result.value["url"]}


@app.get("/orders/{order_id}")
async def show(order_id: int, user: User) -> dict:
    async with sessions() as db:
        order = await db.get(Order, order_id)
    if order is None or order.user != user:
        raise HTTPException(404)
    return {"id": order.id, "state": order.state, "cents": order.cents}


class Cancelled(BaseModel):
    refunds: int


async def cancel_concert(db: AsyncSession, concert_id: int) -> Cancelled:
    (await db.get_one(Concert, concert_id, with_for_update=True)).cancelled = True
    orders = select(Order).where(Order.concert_id == concert_id).with_for_update()
    refunds = 0
    for order in await db.scalars(orders):
        if order.state == "reserved":  # a later payment is refunded by its webhook
            order.state = "cancelled"
        elif order.payment and order.state in ("paid", "ticketed"):
            order.state = "refunding"
            await refund.later(db, order.id, payment=order.payment)
            refunds += 1
    return Cancelled(refunds=refunds)


@app.post("/concerts/{concert_id}/cancel")
async def cancel(concert_id: int, key: IdempotencyKey, db: Db) -> Cancelled:
    return await landed.run(cancel_concert, key, db, concert_id)
