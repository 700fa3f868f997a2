"""The examples of application setups."""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, contextmanager
from uuid import UUID

import pytest
from fastapi import Cookie, FastAPI
from sqlalchemy.ext.asyncio import AsyncSession
from starlette.testclient import TestClient

from landed import Key
from landed.fastapi import install
from tests.project.docs.shop import IMPORTS, Order, post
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
