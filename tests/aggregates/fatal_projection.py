"""A worker with two projections. It exits when all work has finished or stopped.

Its arguments are a style, a database URL, and the calls that kill it, such as ``first:3`` or ``second:reset``.
"""

from __future__ import annotations

import asyncio
import os
import signal
import sys

from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import sessionmaker

from landed import Key, Landed
from landed.aggregates import Store, crash_guard
from tests.aggregates.framework_projection import configure_django
from tests.aggregates.shop import Card, evolve_card, issue


def create_application(style: str, url: str) -> Landed:
    if style == "django":
        configure_django(url)
        return Landed("tests", caller="anonymous")
    if style == "async":
        engine = create_async_engine(url.replace("sqlite:", "sqlite+aiosqlite:", 1))
        return Landed("tests", async_sessionmaker(engine), caller="anonymous")
    return Landed("tests", sessionmaker(create_engine(url)), caller="anonymous")


def main(style: str, url: str, *fatal: str) -> None:
    crash_guard.CONFIRM_S = 0  # no other worker runs
    landed = create_application(style, url)
    store = Store(landed)
    cards = store.aggregate("card", Card(), evolve_card)

    def add_projection(name: str) -> None:
        def call(event=None) -> None:
            if f"{name}:{event.version if event else 'reset'}" in fatal:
                os.kill(os.getpid(), signal.SIGKILL)

        async def reset_async(db) -> None:
            call()

        async def apply_async(event, db) -> None:
            call(event)

        reset, apply = {
            "sync": (lambda db: call(), lambda event, db: call(event)),
            "async": (reset_async, apply_async),
            "django": (lambda: call(None), call),
        }[style]
        store.projection(name, version=1, reset=reset).on(cards)(apply)

    add_projection("first")
    add_projection("second")

    async def work() -> None:
        await landed.start()
        for number in range(5):
            await store.execute(cards["a"], issue, 1, key=Key.shared(str(number)))
        worker = landed.worker()
        await worker.run_until_idle()
        while await store._projections.is_behind():
            await worker.run_until_idle()
        os._exit(0)

    asyncio.run(work())


if __name__ == "__main__":
    main(*sys.argv[1:])
