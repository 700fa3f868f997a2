"""A shop that charges an order on delivery. Each cell runs this code, with its own database.    make cells"""

import os
from contextvars import ContextVar
from datetime import timedelta
from functools import lru_cache
from pathlib import Path
from typing import Annotated

from fastapi import Depends, FastAPI, Header, HTTPException
from sqlalchemy import create_engine, select
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, sessionmaker

from landed import Api, Key, Landed, ReceivedEvent, Tenants
from landed.fastapi import install
from landed.providers import StandardWebhooks

CELL, CELLS_MAP = os.environ["CELL"], Path(os.environ["CELLS_MAP"])
engine = create_engine(os.environ["DATABASE_URL"], pool_pre_ping=True)
sessions = sessionmaker(engine)
tenant_var: ContextVar[str] = ContextVar("tenant")


class Base(DeclarativeBase): ...


class Order(Base):
    __tablename__ = "orders"
    __table_args__ = {"sqlite_autoincrement": True}
    id: Mapped[int] = mapped_column(primary_key=True)  # each cell counts from 1
    tenant: Mapped[str]
    cents: Mapped[int]
    state: Mapped[str] = mapped_column(default="new")


@lru_cache(maxsize=1)
def read_map(size: int) -> dict[str, str]:
    """Return each tenant's cell. The file only grows, so its size identifies its version."""
    lines = [line.split() for line in CELLS_MAP.read_text().splitlines()]
    return dict(line for line in reversed(lines) if len(line) == 2)  # HAProxy uses the first too


def check_tenant(tenant: str) -> str:
    if read_map(CELLS_MAP.stat().st_size).get(tenant) != CELL:
        raise LookupError(f"The tenant {tenant} is not in cell {CELL}.")
    return tenant


def activate(tenant: str):
    token = tenant_var.set(check_tenant(tenant))
    yield
    tenant_var.reset(token)


tenants = Tenants(current=tenant_var.get, activate=activate)
landed = Landed("shop", sessions, caller="anonymous", tenants=tenants)
carrier = landed.webhooks(
    StandardWebhooks(name="carrier"), tenant=lambda event: check_tenant(event.object["tenant"])
)
payments = Api("payments", os.environ["PAYMENTS_URL"], idempotency_ttl=timedelta(days=1))


def find_order(db: Session, id: int) -> Order:
    return db.scalars(select(Order).filter_by(id=id, tenant=tenant_var.get())).one()


@carrier.on("delivered")
def delivered(event: ReceivedEvent, db: Session) -> None:
    order = find_order(db, event.object["order"])
    charge.later(db, order.id, order.cents)


@landed.effect(payments, key="{order}", timeout=5)
def charge(api, order: int, cents: int):
    return api.post("/charges", json={"tenant": tenant_var.get(), "order": order, "cents": cents})


@charge.done(handles_given_up=True)
def charged(result, db: Session) -> None:
    state = {True: "paid", False: "declined", None: "unknown"}[result.succeeded]
    find_order(db, int(result.key)).state = state


async def select_tenant(x_tenant: Annotated[str, Header()]) -> None:
    """Select the request's tenant. A real application also checks that the user belongs to it."""
    try:
        tenant_var.set(check_tenant(x_tenant))
    except LookupError as e:
        raise HTTPException(421, str(e)) from e


app = FastAPI(dependencies=[Depends(select_tenant)])
install(landed, app, worker=False)


def create_order(db: Session, cents: int) -> int:
    db.add(order := Order(tenant=tenant_var.get(), cents=cents))
    db.flush()
    return order.id


@app.post("/orders", status_code=201)
def place_order(cents: int, key: Annotated[Key, landed.idempotency_key()]):
    with sessions() as db:
        return {"id": landed.run_sync(create_order, key, db, cents), "cell": CELL}


@app.get("/orders")
def list_orders():
    with sessions() as db:
        orders = db.scalars(select(Order).filter_by(tenant=tenant_var.get()))
        return {order.id: order.state for order in orders}


if __name__ == "__main__":  # or your migrations
    Base.metadata.create_all(engine)
