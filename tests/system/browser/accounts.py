"""An application with aggregates and a dashboard, for browser tests and screenshots."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Annotated
from uuid import uuid4

import httpx
from fastapi import FastAPI, Header
from sqlalchemy import create_engine
from sqlalchemy.orm import sessionmaker

from landed import Key, Landed, Operator
from landed.aggregates import Event, Store, Value
from landed.fastapi import install
from tests.support import serving
from tests.support.sqlite import wal_url


class Account(Value):
    cents: int = 0


class Credited(Event, name="credited"):
    cents: int
    reference: str


class Debited(Event, name="debited"):
    cents: int
    reference: str


def evolve(account: Account, event: Credited | Debited) -> Account:
    return Account(account.cents + (event.cents if isinstance(event, Credited) else -event.cents))


def book(_account: Account, cents: int, reference: str) -> list[Credited | Debited]:
    return [Credited(cents, reference) if cents > 0 else Debited(-cents, reference)]


def user(x_user: Annotated[str, Header()]) -> str:
    return x_user


@contextmanager
def served(folder: Path, bookings: list[tuple[str, int, str]]) -> Iterator[str]:
    """Book each ``(caller, cents, reference)`` on the account 42, and yield the dashboard's URL."""
    engine = create_engine(wal_url(folder / "accounts.sqlite"))
    landed, app = Landed("bank", sessionmaker(engine), caller=user), FastAPI()
    store = Store(landed)
    accounts = store.aggregate("account", Account(), evolve)

    @app.post("/bookings")
    async def post(
        cents: int, reference: str, key: Annotated[Key, landed.idempotency_key()]
    ) -> None:
        await store.execute(accounts["42"], book, cents, reference, key=key)

    install(landed, app, auth=lambda _: Operator("ann@example.org"))
    with serving.served(app) as url, httpx.Client(base_url=url, trust_env=False) as http:
        for caller, cents, reference in bookings:
            headers = {"x-user": caller, "idempotency-key": str(uuid4())}
            query = {"cents": str(cents), "reference": reference}
            http.post("/bookings", params=query, headers=headers).raise_for_status()
        yield f"{url}/landed/"
    engine.dispose()
