"""A sample application that uses ``Landed`` on a test's database, with a manually driven worker."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any, Self

import httpx
from sqlalchemy import Column, Integer, MetaData, Table, Text, create_engine, insert, select
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import sessionmaker
from sqlalchemy.pool import NullPool

from landed import Api, Landed, Operator
from landed.providers import Stripe
from tests.support.async_drivers import async_url
from tests.support.databases import AppDb

SECRET = "whsec_of_the_tests_0123456789"
notes = Table("notes", MetaData(), Column("id", Integer, primary_key=True), Column("text", Text))
"""The application's own rows."""


class SampleApp:
    """An application named ``tests``, with Stripe's webhooks and an API whose responses a test sets."""

    def __init__(
        self,
        db: AppDb,
        driver: str | None = None,
        *,
        is_pooled: bool = False,
        keys: list[str] | None = None,
        **stripe: Any,
    ) -> None:
        """Use async sessions with ``driver``, or synchronous ones if it is ``None``."""
        self.db = db
        sessions: Any
        if driver is None:
            sessions = sessionmaker(create_engine(db.url))
        else:
            sessions = async_sessionmaker(
                create_async_engine(
                    async_url(db.url, driver), poolclass=None if is_pooled else NullPool
                )
            )
        self.sessions = sessions
        self.landed = Landed("tests", sessions, caller="anonymous", encryption_keys=keys)
        self.stripe = self.landed.webhooks(Stripe(SECRET, **stripe))
        self.requested: list[httpx.Request] = []
        self.responses: Any = lambda _request: httpx.Response(200, json={"ok": True})
        self.api = Api("acme", "https://acme.example")
        self.api.transport = httpx.MockTransport(self._record_and_respond)
        with db.engine.begin() as conn:
            notes.metadata.create_all(conn)

    def _record_and_respond(self, request: httpx.Request) -> httpx.Response:
        self.requested.append(request)
        return self.responses(request)  # type: ignore[no-any-return]

    async def __aenter__(self) -> Self:
        await self.landed.start()
        return self

    async def __aexit__(self, *_exc: object) -> None:
        await self.landed.close()
        disposed = self.sessions.kw["bind"].dispose()
        if disposed is not None:
            await disposed

    async def deliver(self, type: str, data: Any, id: str = "evt_1") -> int:
        """Deliver one event as Stripe does, and return the response's status."""
        headers, body = self.stripe.provider.sign(type, data, id)
        return (await self.http("POST", "/stripe", content=body, headers=headers)).status_code

    async def http(self, method: str, path: str, **request: Any) -> httpx.Response:
        """Send a request to Landed's routes, as the operator ``ann``."""
        transport = httpx.ASGITransport(self.landed.asgi(auth=lambda _: Operator("ann")))
        async with httpx.AsyncClient(transport=transport, base_url="https://localhost") as client:
            return await client.request(method, path, **request)

    async def incidents(self) -> list[dict[str, Any]]:
        return (await self.http("GET", "/api/incidents")).json()["incidents"]

    async def resolve(self, incident: dict[str, Any], action: str, **more: Any) -> int:
        """Apply an action in the dashboard, do the work that is due, and return the status."""
        decision = {"action": action, "reason": "checked", "version": incident["version"]}
        response = await self.http("POST", f"/api/incidents/{incident['id']}", json=decision | more)
        await self.work()
        return response.status_code

    def enqueue(self, task: Any, /, *args: Any, **kwargs: Any) -> Any:
        with self.sessions.begin() as db:
            return task.later(db, *args, **kwargs)

    async def work(self) -> None:
        """Run the worker until nothing is due."""
        await self.landed.worker().run_until_idle()

    async def deliver_pages(self, after: int = 60) -> None:
        """Send the pages that are due within ``after`` seconds."""
        self.db.age_alerts(after)
        await self.landed.worker(queues=["alert"]).run_until_idle()

    async def retry(self, rounds: int = 1) -> None:
        """Run the worker, skipping the delays between retries."""
        for _ in range(rounds):
            self.db.make_due()
            await self.work()

    def notes(self) -> list[str]:
        """Return the application's own rows, oldest first."""
        with self.db.engine.connect() as conn:
            return list(conn.execute(select(notes.c.text).order_by(notes.c.id)).scalars())


def note(text: str) -> Any:
    """Return a statement that inserts one of the application's own rows."""
    return insert(notes).values(text=text)


async def until(condition: Callable[[], object]) -> None:
    async with asyncio.timeout(60):
        while not condition():
            await asyncio.sleep(0.005)
