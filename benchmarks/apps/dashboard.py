"""An application with 30 functions of all kinds, its dashboard, and a route that enqueues work."""

import logging
import os
from datetime import timedelta
from types import SimpleNamespace

from benchmarks.apps.orders import sessions
from fastapi import FastAPI
from sqlalchemy.ext.asyncio import AsyncSession

from landed import Landed, Operator, ReceivedEvent
from landed.fastapi import install
from landed.outbox import Delivered
from landed.providers import Stripe


def with_landed() -> FastAPI:
    os.environ["LANDED_METRICS_TOKEN"] = "benchmark"
    logging.disable(logging.ERROR)  # one job fails on purpose
    landed = Landed("shop", sessions)
    stock = landed.outbox("stock", SimpleNamespace(send=lambda _: Delivered()))

    @landed.webhooks(Stripe()).on("checkout.session.completed")
    async def paid(event: ReceivedEvent, db: AsyncSession) -> None: ...

    async def job(db: AsyncSession, order: int) -> None: ...

    async def effect(_api: object, order: int) -> None: ...

    async def broken(db: AsyncSession, order: int) -> None:  # noqa: ARG001
        raise ValueError("This job fails on purpose.")

    @landed.job(cron="0 3 * * *")
    async def nightly(db: AsyncSession) -> None: ...

    functions = {
        **{f"job_{n}": landed.job(name=f"job_{n}", key="{order}")(job) for n in range(20)},
        **{
            f"effect_{n}": landed.effect(name=f"effect_{n}", key="{order}", on_unknown="incident")(
                effect
            )
            for n in range(6)
        },
        "broken": landed.job(key="{order}", retries=0)(broken),
    }
    app = FastAPI()

    @app.post("/enqueue/{name}/{key}")
    async def enqueue(name: str, key: int, after_s: int = 0) -> None:
        async with sessions.begin() as db:
            if name == "stock":
                await stock.publish(db, f"order.{key}", {})
            else:
                await functions[name].options(after=timedelta(seconds=after_s)).later(db, key)

    install(landed, app, auth=lambda _: Operator("ann"))
    return app
