"""The guides about application setups and serverless platforms."""

import os
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, contextmanager, nullcontext
from types import SimpleNamespace
from uuid import UUID

import pytest
from fastapi import Cookie, FastAPI
from sqlalchemy import NullPool, create_engine, make_url, select
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session, sessionmaker
from starlette.testclient import TestClient

from landed import Key
from landed.cli.app import run
from landed.fastapi import install
from landed.providers import Stripe
from tests.project.docs.shop import IMPORTS, Base, Order, post
from tests.support.pages import Page

pytestmark = pytest.mark.real_loop
SETUPS = "docs/reference/frameworks.md"
KEY = {"Idempotency-Key": "1"}
NAMES = {
    value.__name__: value
    for value in (os, pytest, asynccontextmanager, AsyncIterator, Cookie, UUID, TestClient)
} | {"current_user_id": lambda: "ann", "get_caller": lambda: ("user", 7)}


def test_the_examples_of_binding_a_database_at_app_startup_and_of_a_database_per_test_run(
    tmp_path, monkeypatch
):
    page = Page(SETUPS, **IMPORTS, **NAMES)
    page.run_sync("async def lifespan")
    page.placeholders["@pytest.fixture"] = "@contextmanager"
    page.run_sync("def client", contextmanager=contextmanager)
    landed, sent = page["landed"], []

    @landed.effect(key="{order}", on_unknown="retry")
    async def thank(api, order: int):
        sent.append(order)

    @page["app"].post("/orders")
    async def place(order: int, key: Key = landed.idempotency_key()):
        async with page["sessions"]() as db:
            await landed.run(enqueue, key, db, order)
        return (await thank.wait(order, timeout=60)).succeeded

    async def enqueue(db: AsyncSession, order: int) -> None:
        await thank.later(db, order)

    for order in (1, 2):  # in one database, the second would reuse the key
        (folder := tmp_path / str(order)).mkdir()
        with page["client"](folder, monkeypatch) as client:
            for _ in range(2):
                assert client.post(f"/orders?order={order}", headers=KEY).json() is True
    assert sent == [1, 2]


def create_app(shop) -> FastAPI:
    install(shop.landed, app := FastAPI())
    return app


async def test_the_dependency_injection_example_runs(shop):
    page = Page(SETUPS, **shop.names | NAMES, app=create_app(shop))
    await page.run("setup_dishka(")
    async with shop.database():
        assert [(await post(page["app"], "/orders?sku=tea")).json() for _ in range(2)] == [1, 1]
        assert await shop.column(Order.sku) == ["tea"]


@pytest.mark.slow
@pytest.mark.parametrize("has_lifespan", [False, True])
def test_the_serverless_example_runs(postgres_cluster, postgres_url, monkeypatch, has_lifespan):
    url = make_url(postgres_url).set(drivername="postgresql+psycopg").render_as_string(False)
    monkeypatch.setenv("DATABASE_URL", url)
    assert run(["migrate", "--database", url]) == 0
    page = Page("docs/operations/database.md", **IMPORTS, **NAMES, NullPool=NullPool)
    page.run_sync("worker=False", create_engine=create_engine, sessionmaker=sessionmaker)
    app, landed, engine = page["app"], page["landed"], page["engine"]
    Base.metadata.create_all(engine)
    stripe = landed.webhooks(Stripe())

    @app.post("/orders")
    @landed.once
    def place() -> None:
        with Session(engine) as db, db.begin():
            db.add(Order())

    @stripe.on("paid")
    def paid(event, db: Session) -> None:
        db.get_one(Order, 1).state = "paid"

    def invoke(path, **options):
        client = TestClient(app)  # outside its block, each request has a new event loop
        with client if has_lifespan else nullcontext():
            assert client.post(path, **options).status_code == 200

    def read_states():
        with engine.connect() as conn:
            return conn.scalars(select(Order.state)).all()

    body = b'{"id": "evt_1", "type": "paid", "data": {"object": {}}}'
    signer = Stripe()
    signer.load(os.environ)
    for _ in range(2):
        invoke("/orders", headers=KEY)
        invoke("/landed/stripe", content=body, headers=signer.signature(body, "evt_1"))
    assert read_states() == ["new"]
    monkeypatch.setitem(sys.modules, "serverless", SimpleNamespace(app=app, landed=landed))
    assert run(["worker", "serverless:app", "--once"]) == 0
    assert read_states() == ["paid"]
