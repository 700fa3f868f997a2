"""The examples of application setups."""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from uuid import UUID

import pytest
from dishka import Provider, Scope, make_async_container, provide
from dishka.integrations.fastapi import FromDishka, inject, setup_dishka
from fastapi import Cookie, FastAPI
from sqlalchemy.ext.asyncio import AsyncSession
from starlette.testclient import TestClient

from landed import Key
from landed.fastapi import install
from tests.project.docs.shop import IMPORTS, Order, post
from tests.support.pages import Page

pytestmark = pytest.mark.real_loop


SETUPS = "docs/frameworks/fastapi.md"
KEY = {"Idempotency-Key": "1"}
NAMES = {
    value.__name__: value
    for value in (os, pytest, asynccontextmanager, AsyncIterator, Cookie, UUID, TestClient)
} | {"current_user_id": lambda: "ann", "get_caller": lambda: ("user", 7)}


def test_each_start_uses_the_engine_that_the_lifespan_creates(tmp_path, monkeypatch):
    page = Page(SETUPS, **IMPORTS, **NAMES)
    page.run_sync("async def lifespan")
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
        monkeypatch.setenv("DATABASE_URL", f"sqlite+aiosqlite:///{tmp_path}/{order}.sqlite")
        with TestClient(page["app"]) as client:
            for _ in range(2):
                assert client.post(f"/orders?order={order}", headers=KEY).json() is True
    assert sent == [1, 2]


def create_app(shop) -> FastAPI:
    install(shop.landed, app := FastAPI())
    return app


class Orders:
    def __init__(self, db: AsyncSession):
        self.db = db

    async def place(self, sku):
        self.db.add(order := Order(sku=sku))
        await self.db.commit()
        return order.id


async def test_the_dependency_injection_example_runs(shop):
    class Services(Provider):
        orders = provide(Orders, scope=Scope.REQUEST)

        @provide(scope=Scope.REQUEST)
        async def open_session(self) -> AsyncIterator[AsyncSession]:
            async with shop.sessions() as db:
                yield db

    page = Page(SETUPS, **shop.names, app=create_app(shop))
    await page.run("@inject", inject=inject, FromDishka=FromDishka, Orders=Orders)
    setup_dishka(make_async_container(Services()), page["app"])
    async with shop.database():
        assert [(await post(page["app"], "/orders?sku=tea")).json() for _ in range(2)] == [1, 1]
        assert await shop.column(Order.sku) == ["tea"]
