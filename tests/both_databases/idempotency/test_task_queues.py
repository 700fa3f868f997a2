"""A key function protects every call of a Celery task, a Django task and an MCP tool."""

import json
import sys
from pathlib import Path

import fastapi  # noqa: F401  # with it, a decorated function also has to work as its endpoint
import pytest
from celery import Celery
from mcp import Client
from mcp.server.mcpserver import Context, MCPServer
from sqlalchemy import select
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session

from landed import Landed, Rejected
from tests.both_databases.idempotency.test_once_fastapi import Base, Row
from tests.support import forked
from tests.support.async_drivers import ASYNC_DRIVERS, async_url


def rows(db):
    with Session(db.engine) as session:
        return list(session.scalars(select(Row.what).order_by(Row.id)))


def test_a_bound_celery_task_commits_once_across_retries_and_duplicate_calls(app_db):
    Base.metadata.create_all(app_db.engine)
    landed = Landed("shop", app_db.engine, caller="anonymous")
    celery = Celery(set_as_current=False)
    celery.conf.task_always_eager = True

    @celery.task(bind=True, shared=False, autoretry_for=[ZeroDivisionError])
    @landed.once(key=lambda order: order)
    def ship(self, db: Session, order: str, express: bool = False) -> int:
        db.add(Row(what=f"{order}, attempt {self.request.retries}"))
        db.commit()
        return 1 // self.request.retries

    assert [ship.delay("a").get(), ship.delay(order="a").get()] == [1, 1]
    with pytest.raises(Rejected, match="idempotency_key_reused"):
        ship.delay("a", True).get()
    with pytest.raises(TypeError, match="order"):
        ship.delay()
    assert rows(app_db) == ["a, attempt 1"]


@pytest.mark.parametrize(("app_db", "driver"), ASYNC_DRIVERS, indirect=["app_db"])
async def test_idempotent_mcp_tools_run_once_and_omit_the_session_from_their_input_schema(
    app_db, driver
):
    Base.metadata.create_all(app_db.engine)
    engine, server = create_async_engine(async_url(app_db.url, driver)), MCPServer("shop")

    @server.tool()
    @Landed("shop", engine, caller="anonymous").once(key=lambda order: order)
    async def refund(order: str, db: AsyncSession, context: Context) -> str:
        db.add(Row(what=f"refunded {order}"))
        return str(context.request_id)

    @server.tool()
    @Landed("shop", app_db.engine, caller="anonymous").once(key=lambda order: order)
    def ship(db: Session, order: str) -> None:
        db.add(Row(what=f"shipped {order}"))

    async with Client(server) as client:
        for tool in (await client.list_tools()).tools:
            assert list(tool.input_schema["properties"]) == ["order"]
            first, retry = [await client.call_tool(tool.name, {"order": "a"}) for _ in range(2)]
            assert not first.is_error, first.content
            assert retry.content == first.content
    await engine.dispose()
    assert rows(app_db) == ["refunded a", "shipped a"]


def test_celery_and_django_tasks_write_once_through_the_django_orm_or_a_sqlalchemy_session(app_db):
    Base.metadata.create_all(app_db.engine)
    url = app_db.engine.url.render_as_string(hide_password=False)
    script = str(Path(__file__).with_name("django_tasks_shop.py"))
    ran = forked.run([sys.executable, script, url, Row.__tablename__], timeout=100)
    assert ran.returncode == 0, ran.stderr
    tasks = ["celery, orm", "celery, session", "django, orm", "django, session"]
    assert json.loads(ran.stdout) == {task: ["failed", task, task] for task in tasks}
    assert rows(app_db) == tasks
