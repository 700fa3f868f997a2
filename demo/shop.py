"""The demo's program: deposits with and without ``@landed.once``, charges without an answer, a list on two phones.

Run as ``python -m demo.shop PORT``.
"""

# No postponed annotations: FastAPI reads those of the routes.
import asyncio
import os
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from datetime import timedelta
from typing import Annotated, Any, Final

import httpx
from fastapi import Depends, FastAPI, Header
from pydantic import BaseModel
from sqlalchemy import create_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, sessionmaker

from landed import Landed
from landed._internal.http_server import serve
from landed._internal.sockets import bind
from landed.db.connection import configure_sqlite
from landed.effects.api import Api
from landed.effects.effect import Result
from landed.providers.standards import Svix
from landed.worker.registry import ReceivedEvent

READY: Final = "demo shop: listening on"
SECRET: Final = "no secret: everything of the demo listens on loopback"  # noqa: S105
BANK: Final = os.environ.get("LANDED_DEMO_BANK", "http://127.0.0.1:8300/bank")
HOST: Final = "127.0.0.1"
CENTS: Final = 4900
"""What every order costs."""

DATABASE: Final = os.environ.get("LANDED_DEMO_DATABASE", "sqlite:///shop.sqlite")

engine = create_engine(DATABASE)
configure_sqlite(engine)
sessions = sessionmaker(engine)
landed = Landed("demo shop", sessions, caller="anonymous")


class Base(DeclarativeBase):
    """The program's own tables."""


class Account(Base):
    """Money, one row for each of the two services."""

    __tablename__ = "accounts"
    name: Mapped[str] = mapped_column(primary_key=True)
    cents: Mapped[int] = mapped_column(default=10_000)


class Order(Base):
    """Something that a customer has paid for."""

    __tablename__ = "orders"
    id: Mapped[int] = mapped_column(primary_key=True)
    bank: Mapped[str]
    state: Mapped[str] = mapped_column(default="new")


def session() -> Iterator[Session]:
    """One for each request."""
    with sessions() as db:
        yield db


Db = Annotated[Session, Depends(session)]


# --- The answer got lost. Did the money move? -----------------------------------------------------


class Deposit(BaseModel):
    """What is paid in."""

    cents: int


def paid_in(db: Session, name: str, cents: int) -> dict[str, int]:
    """What both services do."""
    account = db.get_one(Account, name)
    account.cents += cents
    db.commit()
    return {"balance": account.cents}


@asynccontextmanager
async def lifespan(_app: FastAPI) -> AsyncIterator[None]:
    """Create the tables and the accounts."""
    Base.metadata.create_all(engine)
    with sessions.begin() as db:
        for name in ("plain", "landed"):
            db.merge(Account(name=name))
    yield


app = FastAPI(title="The demo's program", lifespan=lifespan)
landed.install(app, auth=lambda _request: "you")


@app.post("/plain/deposits")
def plain_deposit(new: Deposit, db: Db) -> dict[str, int]:
    """As most services have it."""
    return paid_in(db, "plain", new.cents)


@app.post("/deposits")
@landed.once
def deposit(new: Deposit, db: Db) -> dict[str, int]:
    """The same with one line more."""
    return paid_in(db, "landed", new.cents)


@app.get("/balances")
def balances(db: Db) -> dict[str, int]:
    """What both have, in cents."""
    return {account.name: account.cents for account in db.query(Account)}


# --- How often was the card charged? --------------------------------------------------------------


class Shop(Svix):
    """Who reports that an order is paid."""

    name = "shop"

    def object_of(self, document: Any) -> Any:
        """The order."""
        return document["data"]


shop = landed.webhooks(Shop(SECRET))
acme = Api("Acme Bank", f"{BANK}/acme", idempotency_ttl=timedelta(days=1))
old = Api("Old Bank", f"{BANK}/old")


@shop.on("order.paid")
def paid(event: ReceivedEvent[Any], db: Session) -> None:
    """Note it, and ask for the charge: both are kept, or neither."""
    order = db.get_one(Order, event.object["order"])
    order.state = "paid"
    ask = collect if order.bank == "acme" else charge
    ask.later(db, order.id, cents=CENTS)


@landed.effect(acme)
async def collect(api: Any, order: int, cents: int) -> None:
    """At a bank that knows a repeat by its key."""
    await api.post("/charges", json={"order": order, "cents": cents})


@landed.effect(old)
async def charge(api: Any, order: int, cents: int) -> None:
    """At a bank that does not."""
    await api.post("/charges", json={"order": order, "cents": cents})


@collect.done
@charge.done
def charged(result: Result, db: Session) -> None:
    """It is known how the charge ended."""
    db.get_one(Order, int(result.key)).state = "charged" if result.succeeded else "not charged"


class NewOrder(BaseModel):
    """What the page asks for."""

    bank: str


@app.post("/orders")
@landed.once
def place(new: NewOrder, db: Db) -> dict[str, int]:
    """Place an order."""
    order = Order(bank=new.bank)
    db.add(order)
    db.commit()
    return {"order": order.id}


@app.post("/orders/{order}/paid")
async def pay(order: int) -> dict[str, int]:
    """Let the shop report a payment, signed, at the door where all vendors deliver."""
    headers, body = shop.provider.sign("order.paid", {"order": order}, f"evt_{order}")
    async with httpx.AsyncClient(
        transport=httpx.ASGITransport(app), base_url=f"http://{HOST}"
    ) as client:
        taken = await client.post("/landed/shop", headers=headers, content=body)
    taken.raise_for_status()
    return {"order": order}


# --- Two phones, one list, no network -------------------------------------------------------------


def phone(x_phone: Annotated[str, Header()]) -> str:
    """Whose phone it is. A real program looks at the login."""
    return x_phone


phones = Landed("demo phones", f"{DATABASE}-lists", caller=phone)
phones.browser_sync(key=lambda _user, name: name)
app.mount("/lists", phones.asgi())


def main() -> None:
    """Serve until SIGTERM."""
    listening = bind(HOST, int(sys.argv[1]))
    port = listening.getsockname()[1]

    def ready() -> None:
        print(f"{READY} http://{HOST}:{port}", flush=True)  # noqa: T201

    asyncio.run(serve(app, listening, on_ready=ready, grace_s=4, is_open=True))


if __name__ == "__main__":
    main()
