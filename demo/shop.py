"""The demo application: deposits, card charges and an offline list.

It uses only Landed's public API, so you can copy from it.
"""

# No postponed annotations, because FastAPI evaluates the routes' annotations.
import os
from collections.abc import AsyncIterator, Iterator, Mapping
from contextlib import asynccontextmanager
from datetime import timedelta
from typing import Annotated, Any, Final

import httpx
from fastapi import Depends, FastAPI, Header
from pydantic import BaseModel, Field
from sqlalchemy import create_engine, update
from sqlalchemy.event import listen
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, sessionmaker

from landed import Api, Key, Landed, Operator, ReceivedEvent, Result
from landed.aggregates import Event, Store, Value
from landed.fastapi import install
from landed.providers import Svix

SECRET: Final = "not a secret, because the demo listens only on loopback"  # noqa: S105
BANK: Final = os.environ.get("LANDED_DEMO_BANK", "http://127.0.0.1:8300/bank")
HOST: Final = "127.0.0.1"
CENTS: Final = 4900
"""The price of every order."""

DATABASE: Final = os.environ.get("LANDED_DEMO_DATABASE", "sqlite:///shop.sqlite")

engine = create_engine(DATABASE)
listen(engine, "connect", lambda conn, _: conn.execute("PRAGMA journal_mode=WAL"))
sessions = sessionmaker(engine)
landed = Landed("demo shop", sessions, caller="anonymous")


class Base(DeclarativeBase):
    """The application's own tables."""


class Account(Base):
    """A balance. Each of the two services has one row."""

    __tablename__ = "accounts"
    name: Mapped[str] = mapped_column(primary_key=True)
    cents: Mapped[int] = mapped_column(default=10_000)


class Order(Base):
    """A customer's order."""

    __tablename__ = "orders"
    id: Mapped[int] = mapped_column(primary_key=True)
    bank: Mapped[str]
    state: Mapped[str] = mapped_column(default="new")


def session() -> Iterator[Session]:
    """Yield a session for one request."""
    with sessions() as db:
        yield db


Db = Annotated[Session, Depends(session)]
IdempotencyKey = Annotated[Key, landed.idempotency_key()]


# --- Deposits with a lost response ----------------------------------------------------------------


class Deposit(BaseModel):
    """The body of a deposit request."""

    cents: int = Field(ge=1, le=1_000_000)


class Balance(BaseModel):
    """The response to a deposit, in cents."""

    balance: int


def add_to_balance(db: Session, name: str, cents: int) -> Balance:
    """Add to an account and return its balance. Both services use this."""
    added = update(Account).where(Account.name == name).values(cents=Account.cents + cents)
    return Balance(balance=db.execute(added.returning(Account.cents)).scalar_one())


@asynccontextmanager
async def lifespan(_app: FastAPI) -> AsyncIterator[None]:
    """Create the tables and the accounts."""
    Base.metadata.create_all(engine)
    with sessions.begin() as db:
        for name in ("plain", "landed"):
            db.merge(Account(name=name))
    yield


app = FastAPI(title="Landed demo", lifespan=lifespan)
install(landed, app, auth=lambda _request: Operator("you"))


@app.post("/plain/deposits")
def plain_deposit(new: Deposit, db: Db) -> Balance:
    """Deposit without idempotency, so a retry deposits again."""
    with db.begin():
        return add_to_balance(db, "plain", new.cents)


@app.post("/deposits")
def deposit(new: Deposit, key: IdempotencyKey, db: Db) -> Balance:
    """Deposit once per idempotency key."""
    return landed.run_sync(add_to_balance, key, db, "landed", new.cents)


@app.get("/balances")
def balances(db: Db) -> dict[str, int]:
    """Return both balances, in cents."""
    return {account.name: account.cents for account in db.query(Account)}


# --- How often was the card charged? --------------------------------------------------------------


class Shop(Svix):
    """The provider that reports paid orders."""

    name = "shop"

    def object_of(self, document: Any) -> Any:
        """Return the order in a webhook's body."""
        return document["data"]


shop = landed.webhooks(Shop(SECRET))
acme = Api("Acme Bank", f"{BANK}/acme", idempotency_ttl=timedelta(days=1))
old = Api("Old Bank", f"{BANK}/old")


@shop.on("order.paid")
def paid(event: ReceivedEvent[Any], db: Session) -> None:
    """Mark the order as paid and enqueue the charge, in one transaction."""
    order = db.get_one(Order, event.object["order"])
    order.state = "paid"
    effect = collect if order.bank == "acme" else charge
    effect.later(db, order.id, cents=CENTS)


@landed.effect(acme, key="{order}")
async def collect(api: Any, order: int, cents: int) -> None:
    """Charge at a bank that supports idempotency keys."""
    await api.post("/charges", json={"order": order, "cents": cents})


@landed.effect(old, key="{order}")
async def charge(api: Any, order: int, cents: int) -> None:
    """Charge at a bank without idempotency keys."""
    await api.post("/charges", json={"order": order, "cents": cents})


@collect.done
@charge.done
def charged(result: Result, db: Session) -> None:
    """Store the charge's final result on the order."""
    db.get_one(Order, int(result.key)).state = {
        True: "charged",
        False: "not charged",
        None: "unknown",
    }[result.succeeded]


class NewOrder(BaseModel):
    """The body of an order request."""

    bank: str


class PlacedOrder(BaseModel):
    """The response to an order request."""

    order: int


def create_order(db: Session, bank: str) -> PlacedOrder:
    """Add an order."""
    db.add(order := Order(bank=bank))
    db.flush()
    return PlacedOrder(order=order.id)


@app.post("/orders")
def place(new: NewOrder, key: IdempotencyKey, db: Db) -> PlacedOrder:
    """Place an order."""
    return landed.run_sync(create_order, key, db, new.bank)


@app.post("/orders/{order}/paid")
async def pay(order: int) -> dict[str, int]:
    """Simulate the provider by sending a signed webhook for the payment."""
    headers, body = shop.provider.sign("order.paid", {"order": order}, f"evt_{order}")
    async with httpx.AsyncClient(
        transport=httpx.ASGITransport(app), base_url=f"http://{HOST}"
    ) as client:
        response = await client.post("/landed/shop", headers=headers, content=body)
    response.raise_for_status()
    return {"order": order}


# --- Two phones, one list, no network -------------------------------------------------------------


def phone(x_phone: Annotated[str, Header()]) -> str:
    """Identify the caller by a header. A real application would authenticate the user."""
    return x_phone


class ShoppingList(Value):
    """The list that the phones share."""

    items: Mapping[str, str] = {}
    history: tuple[str, ...] = ()


class Change(Event):
    """A change of one item, under the id that a phone chose."""

    item: str
    what: str
    by: str


class Added(Change, name="added"):
    """An item was put on the list."""


class Bought(Change, name="bought"):
    """An item was removed, which the other phone may have done already."""


def evolve(state: ShoppingList, event: Added | Bought) -> ShoppingList:
    """Return the list after a change."""
    if isinstance(event, Added):
        items, verb = {**state.items, event.item: event.what}, "added"
    else:
        items, verb = {id: what for id, what in state.items.items() if id != event.item}, "bought"
    return ShoppingList(items, (*state.history, f"{event.by} {verb} {event.what}"))


store = Store(Landed("demo phones", caller=phone), f"{DATABASE}-lists")
lists = store.aggregate("list", ShoppingList(), evolve)
gateway = store.offline_gateway(events=[Added, Bought], key=lambda _user, name: lists[name])
app.include_router(gateway.fastapi_router(), prefix="/lists/offline")


@app.get("/list")
async def read_list(name: str) -> dict[str, Any]:
    """Return a list's items and its history."""
    found = (await store.load(lists[name])).state
    return {"items": found.items, "history": found.history}
