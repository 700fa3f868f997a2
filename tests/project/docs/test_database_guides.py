"""The examples of the pages about the database, its size and serverless platforms."""

import os
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, nullcontext
from types import SimpleNamespace
from uuid import UUID

import pytest
from fastapi import Cookie
from sqlalchemy import NullPool, create_engine, make_url, select
from sqlalchemy.orm import Session, sessionmaker
from starlette.testclient import TestClient

from landed.cli.app import run
from landed.providers import Stripe
from tests.project.docs.shop import IMPORTS, Base, Order
from tests.support.pages import Page

pytestmark = pytest.mark.real_loop


NAMES = {
    value.__name__: value
    for value in (os, pytest, asynccontextmanager, AsyncIterator, Cookie, UUID, TestClient)
} | {"current_user_id": lambda: "ann", "get_caller": lambda: ("user", 7)}


async def test_the_sizing_example_runs():
    page = Page("docs/operations/sizing.md", **IMPORTS)
    await page.run("concurrency=50")
    assert page["payments"].contract.concurrency == 50


async def test_the_pool_examples_run(shop):
    page = Page("docs/operations/database.md", **shop.names, url=shop.engine.url)
    await page.run("pool_size=8")
    await page.run("pool_size=3")
    async with shop.database():
        await page["landed"].start()
        assert page["landed"].runtime.engine.pool.size() == 3
        await page["landed"].close()


async def test_the_connection_pooler_example_runs(postgres_cluster, postgres_url):
    page = Page(
        "docs/operations/database.md",
        **IMPORTS,
        create_engine=create_engine,
        sessionmaker=sessionmaker,
    )
    page.placeholders["://..."] = "://" + postgres_url.partition("://")[2]
    await page.run("prepare_threshold")

    @page["landed"].job(key="{order}")
    def expire(db: Session, order: int): ...

    await page["landed"].start()
    await page["landed"].close()
    page["engine"].dispose()


@pytest.mark.slow
@pytest.mark.parametrize("has_lifespan", [False, True])
def test_the_serverless_example_runs(postgres_cluster, postgres_url, monkeypatch, has_lifespan):
    url = make_url(postgres_url).set(drivername="postgresql+psycopg").render_as_string(False)
    monkeypatch.setenv("DATABASE_URL", url)
    assert run(["migrate", "--database", url]) == 0
    page = Page("docs/operations/hosting.md", **IMPORTS, **NAMES, NullPool=NullPool)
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
        invoke("/orders", headers={"Idempotency-Key": "1"})
        invoke("/landed/stripe", content=body, headers=signer.signature(body, "evt_1"))
    assert read_states() == ["new"]
    monkeypatch.setitem(sys.modules, "serverless", SimpleNamespace(app=app, landed=landed))
    assert run(["worker", "serverless:app", "--once"]) == 0
    assert read_states() == ["paid"]
