"""The application that the synchronous guides to requests, effects, jobs and webhooks assume."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any
from unittest.mock import Mock

import httpx
import pytest
from fastapi.testclient import TestClient
from sqlalchemy import create_engine, select
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, sessionmaker

from landed import Landed
from landed.testing import harness_sync
from landed.testing.sync_harness import SyncHarness
from tests.support.pages import Page

LOST = httpx.ReadError("The response is lost.")


OK = httpx.Response(200, json={"id": "1", "access_token": "t"})


class Base(DeclarativeBase):
    pass


class Order(Base):
    __tablename__ = "orders"
    id: Mapped[int] = mapped_column(primary_key=True)
    sku: Mapped[str] = mapped_column(default="tea")
    state: Mapped[str] = mapped_column(default="new")
    payment: Mapped[str] = mapped_column(default="pi_1")
    code: Mapped[str] = mapped_column(default="1234")
    attempts: Mapped[int] = mapped_column(default=0)


class Account(Base):
    __tablename__ = "accounts"
    stripe_customer: Mapped[str] = mapped_column(primary_key=True)
    status: Mapped[str] = mapped_column(default="new")


class Export(Base):
    __tablename__ = "exports"
    id: Mapped[int] = mapped_column(primary_key=True)
    url: Mapped[str | None]


class SyncShop:
    """What the guides call "your own": models, synchronous sessions and dependencies."""

    def __init__(self) -> None:
        self.engine = create_engine("sqlite:///shop.sqlite")
        self.sessions = sessionmaker(self.engine)
        self.names = {
            "Order": Order,
            "Account": Account,
            "Export": Export,
            "sessions": self.sessions,
            "landed": Landed("shop", self.sessions),
            "get_db": self.get_db,
            "current_user_id": lambda: "ann",
        }

    def get_db(self) -> Iterator[Session]:
        with self.sessions() as db:
            yield db

    @contextmanager
    def harness(self, page: Page, *rows: Base, **options: Any) -> Iterator[SyncHarness]:
        with self.engine.connect() as conn, conn.begin() as transaction:
            with harness_sync(page["landed"], conn, **options) as harness:
                Base.metadata.create_all(conn)
                with self.sessions.begin() as db:
                    db.add_all(rows)
                yield harness
            transaction.rollback()

    def enqueue(self, function: Any, *args: Any) -> None:
        with self.sessions.begin() as db:
            function.later(db, *args)

    def column(self, column: Any) -> list[Any]:
        with self.sessions() as db:
            return list(db.scalars(select(column)))


@pytest.fixture
def shop() -> Iterator[SyncShop]:
    shop = SyncShop()
    yield shop
    shop.engine.dispose()


def in_turn(*outcomes: httpx.Response | Exception):
    """Return a fake API that gives these outcomes in order."""
    return Mock(side_effect=outcomes)


def post(page: Page, path: str, key: str = "1", **headers: str) -> httpx.Response:
    return TestClient(page["app"]).post(path, headers={"Idempotency-Key": key, **headers})
