"""(l) A route with ``@landed.once`` beside the same route with a table of keys written by hand.

Both place an order in the application's own transaction, keep the answer beside it, compare the request, and are
called as a server calls them, without a socket, one request after the other. By hand the key's row is
inserted first, so that a copy waits, and gets its answer at the end; it keeps no headers and no refusals.
"""

from __future__ import annotations

import asyncio
import hashlib
import json
import tempfile
import time
from collections.abc import Awaitable, Callable
from contextlib import ExitStack
from pathlib import Path
from typing import Annotated, Any, Final

from benchmarks.http_deposit import posting
from benchmarks.report import Figure, Plan, Report, micros, ratios
from fastapi import Depends, FastAPI, Header, HTTPException, Request, Response
from pydantic import BaseModel
from sqlalchemy import event
from sqlalchemy.dialects import postgresql, sqlite
from sqlalchemy.ext.asyncio import (
    AsyncEngine,
    AsyncSession,
    async_sessionmaker,
    create_async_engine,
)
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

from landed import Landed
from tests.support import postgres

DRIVERS: Final = {"SQLite": "sqlite+aiosqlite", "PostgreSQL": "postgresql+asyncpg"}
TARGETS: Final = {"SQLite": 1.5, "PostgreSQL": 1.1}
_WAYS: Final = ("once", "by-hand")


class Base(DeclarativeBase): ...


class Order(Base):
    __tablename__ = "orders"
    id: Mapped[int] = mapped_column(primary_key=True)
    user: Mapped[str]
    item: Mapped[str]


class Key(Base):
    __tablename__ = "idempotency_keys"
    user: Mapped[str] = mapped_column(primary_key=True)
    key: Mapped[str] = mapped_column(primary_key=True)
    request: Mapped[bytes]
    answer: Mapped[str | None]


class NewOrder(BaseModel):
    item: str


def current_user(x_user: Annotated[str, Header()]) -> str:
    return x_user


User = Annotated[str, Depends(current_user)]


def shop(engine: AsyncEngine) -> FastAPI:
    """The two routes, in one application and on one engine."""
    app, sessions = FastAPI(openapi_url=None), async_sessionmaker(engine)
    landed = Landed("shop", sessions, caller=current_user)
    landed.install(app)
    insert: Any = (postgresql if engine.dialect.name == "postgresql" else sqlite).insert

    @app.post("/once", status_code=201)
    @landed.once
    async def once(new: NewOrder, user: User, db: AsyncSession) -> dict[str, Any]:
        order = Order(user=user, item=new.item)
        db.add(order)
        await db.flush()
        return {"id": order.id, "item": order.item}

    @app.post("/by-hand", status_code=201)
    async def by_hand(
        new: NewOrder, request: Request, user: User, idempotency_key: Annotated[str, Header()]
    ) -> Response:
        asked = hashlib.sha256(await request.body()).digest()
        async with sessions.begin() as db:
            taking = insert(Key).values(user=user, key=idempotency_key, request=asked)
            taken = await db.scalar(taking.on_conflict_do_nothing().returning(Key.key))
            if taken is None:
                key = await db.get_one(Key, (user, idempotency_key))
                if key.request != asked:
                    raise HTTPException(422, "this key belongs to another request")
                return Response(key.answer, 201, media_type="application/json")
            order = Order(user=user, item=new.item)
            db.add(order)
            await db.flush()
            answer = json.dumps({"id": order.id, "item": order.item})
            await db.execute(
                Key.__table__.update()  # type: ignore[attr-defined]
                .where(Key.user == user, Key.key == idempotency_key)
                .values(answer=answer)
            )
        return Response(answer, 201, media_type="application/json")

    return app


def steps(plan: Plan) -> int:
    """How far the bar moves."""
    return len(DRIVERS) * plan.rounds


def run(plan: Plan, report: Report) -> None:
    """Measure, and add to the report."""
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="landed-bench-")))
        folder.chmod(0o755)
        cluster = stack.enter_context(postgres.cluster(folder))
        urls = {"SQLite": f"sqlite:///{folder}/s.db", "PostgreSQL": cluster.url(cluster.create())}
        for where, url in urls.items():
            report.doing(f"once: a route on {where}")
            asyncio.run(_measure(plan, report, where, url))


async def _measure(plan: Plan, report: Report, where: str, url: str) -> None:
    engine = create_async_engine(f"{DRIVERS[where]}:{url.partition(':')[2]}")
    async with engine.begin() as conn:
        await conn.run_sync(Base.metadata.create_all)
    app = shop(engine)
    ways = {way: posting(app, f"/{way}", b'{"item":"tea"}', expects=201) for way in _WAYS}
    count = 20 if plan.is_quick else 200
    statements = {way: await _statements(engine, post) for way, post in ways.items()}
    spent: dict[str, list[float]] = {way: [] for way in _WAYS}
    took: dict[str, list[float]] = {way: [] for way in _WAYS}
    for _ in range(plan.rounds):
        sums = {way: [0.0, 0.0] for way in _WAYS}
        for at in range(count):  # one request each, in turn: what slows the machine slows both
            for way in _WAYS[:: 1 if at % 2 else -1]:
                began = time.process_time(), time.perf_counter()
                await ways[way]()
                sums[way][0] += time.process_time() - began[0]
                sums[way][1] += time.perf_counter() - began[1]
        for way in _WAYS:
            spent[way].append(sums[way][0] / count)
            took[way].append(sums[way][1] / count)
        report.step()
    await engine.dispose()
    for what, found in (("time", took), ("processor time", spent)):
        report.add(
            Figure(
                bench="once",
                subject=f"{what} of a route that acts once, against a table by hand, {where}",
                rounds=ratios(found["once"], found["by-hand"]),
                unit="x",
                measured=f"{micros(found['once'])}, {statements['once']} statements",
                against=f"{micros(found['by-hand'])}, {statements['by-hand']}",
                target=TARGETS[where],
                is_more_better=False,
            )
        )


async def _statements(engine: AsyncEngine, post: Callable[[], Awaitable[None]]) -> int:
    """How often one request asks the database, with begin and commit; after some to warm up."""
    for _ in range(20):
        await post()
    asked: list[object] = []
    names = ("begin", "commit", "savepoint", "release_savepoint", "before_cursor_execute")
    for name in names:
        event.listen(engine.sync_engine, name, lambda *_: asked.append(None))
    await post()
    return len(asked)
