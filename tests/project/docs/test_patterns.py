"""The guides about a saga and about webhooks to customers."""

import base64
from collections import Counter, defaultdict
from datetime import timedelta
from types import SimpleNamespace

import httpx
import pytest
from sqlalchemy import create_engine, text
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column
from standardwebhooks import Webhook

from landed import Landed
from landed.testing import crash_test
from tests.project.docs.shop import IMPORTS, Base, Order
from tests.support.pages import Page

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]

LOST = "lost"


class Providers:
    """A warehouse and a bank that deduplicate by key. A path's responses are used in order, and the last repeats."""

    def __init__(self, **responses: list) -> None:
        self._responses = responses
        self._keys: dict[str, set[str]] = defaultdict(set)

    def __call__(self, request: httpx.Request) -> httpx.Response:
        name = request.url.path.strip("/")
        pending = self._responses.get(name, [200])
        status = pending.pop(0) if len(pending) > 1 else pending[0]
        if status in (200, LOST):
            self._keys[name].add(request.headers["idempotency-key"])
        if status == LOST:
            raise httpx.ReadError("reset")
        if isinstance(status, str):
            return httpx.Response(409, json={"code": status})
        return httpx.Response(status, json={})

    @property
    def executed(self) -> dict[str, int]:
        return {name: len(keys) for name, keys in self._keys.items()}


@pytest.mark.parametrize(
    ("responses", "state", "executed"),
    [
        ({"reservations": ["sold_out"]}, "sold_out", []),
        ({"reservations": [503, "sold_out"]}, "sold_out", []),
        ({"reservations": [LOST, "in_progress", 200]}, "paid", ["reservations", "charges"]),
        ({}, "paid", ["reservations", "charges"]),
        ({"charges": [LOST, 200]}, "paid", ["reservations", "charges"]),
        ({"charges": [402]}, "declined", ["reservations", "releases"]),
        ({"charges": [LOST]}, "charging", ["reservations", "charges"]),
    ],
)
async def test_the_saga_example_compensates_only_when_a_step_definitely_failed(
    shop, responses, state, executed
):
    page, providers = Page("docs/guides/payments.md", **shop.names), Providers(**responses)
    await page.run("async def charged")
    async with shop.harness() as running:
        for name in ("reserve", "charge", "release"):
            running.respond(page[name], providers)
        async with shop.sessions.begin() as db:
            await page.run('state="reserving"', db=db)
        await running.settle(after=timedelta(seconds=30))
        assert await shop.column(Order.state) == [state]
    assert providers.executed == dict.fromkeys(executed, 1)


async def test_the_saga_example_completes_after_a_crash_at_every_crash_point(tmp_path):
    engines, providers = [], defaultdict(lambda: Providers(charges=[402]))

    def make_app(run):
        plain = create_engine(f"sqlite:///{tmp_path}/{run}.db")
        Base.metadata.create_all(plain)
        plain.dispose()
        engines.append(create_async_engine(f"sqlite+aiosqlite:///{tmp_path}/{run}.db"))
        sessions = async_sessionmaker(engines[-1])
        page = Page("docs/guides/payments.md", **IMPORTS, landed=Landed("shop", sessions))
        page.run_sync("async def charged")
        for name in ("warehouse", "bank"):
            page[name].transport = httpx.MockTransport(providers[run])
        return SimpleNamespace(landed=page["landed"], page=page, sessions=sessions, run=run)

    async def scenario(app):
        async with app.sessions.begin() as db:
            if await db.get(Order, 77) is None:
                await app.page.run('state="reserving"', db=db)

    async def check(app):
        async with app.sessions() as db:
            assert (await db.get_one(Order, 77)).state == "declined"
        assert providers[app.run].executed == {"reservations": 1, "releases": 1}

    try:
        assert len(await crash_test(make_app, scenario, check)) > 10
    finally:
        for engine in engines:
            await engine.dispose()


async def test_the_outgoing_webhooks_example_signs_requests_and_deactivates_an_endpoint_only_on_410(
    shop,
):
    class Own(DeclarativeBase):
        pass

    names = {"Base": Own, "Mapped": Mapped, "mapped_column": mapped_column}
    page = Page("docs/guides/outbox.md", **shop.names, **names)
    page.placeholders["hours=12"] = "minutes=10"
    await page.run("class Endpoint")
    await page.run("async def send_webhook")
    responses = {
        "healthy": [200],
        "flaky": [503, LOST, 404, 200],
        "gone": [410],
        "broken": [500],
        "moved": [301],
        "silent": [LOST],
    }
    secrets = {name: f"whsec_{base64.b64encode(name.encode() * 8).decode()}" for name in responses}
    received, ids = Counter(), set()

    def customer(request):
        name = request.url.host.partition(".")[0]
        event = Webhook(secrets[name]).verify(request.content, dict(request.headers))
        assert event == {"type": "order.paid", "data": {"order": 7}}
        received[name] += 1
        ids.add(request.headers["webhook-id"])
        status = responses[name].pop(0) if len(responses[name]) > 1 else responses[name][0]
        if status == LOST:
            raise httpx.ReadError("reset")
        return httpx.Response(status, headers={"location": "https://elsewhere.example"})

    async with shop.engine.begin() as conn:
        await conn.run_sync(Own.metadata.create_all)
    endpoints = [
        page["Endpoint"](customer=1, url=f"https://{name}.example/hook", secret=secret)
        for name, secret in secrets.items()
    ]
    other = page["Endpoint"](customer=2, url="https://other.example/hook", secret="")
    async with shop.harness(*endpoints, other) as running:
        running.respond(page["send_webhook"], customer)
        async with shop.sessions.begin() as db:
            await page["notify"](db, 1, "order.paid", {"order": 7})
        await running.settle()
        assert received["healthy"] == 1, "the other endpoints do not delay it"
        async with shop.sessions.begin() as db:  # as in a replay, with the id of its cause
            body, later = running.sent(page["send_webhook"])[0]["body"], timedelta(hours=1)
            await (
                page["send_webhook"]
                .options(deadline=running.now + later)
                .later(db, *ids, endpoint=1, body=body)
            )
        await running.settle(after=timedelta(minutes=30))
        async with shop.sessions.begin() as db:  # no worker runs until its deadline has passed
            deadline = running.now - timedelta(seconds=1)
            await (
                page["send_webhook"]
                .options(deadline=deadline)
                .later(db, "late", endpoint=1, body=body)
            )
        await running.settle(after=timedelta(minutes=1))
        active = dict(zip(responses, await shop.column(page["Endpoint"].is_active), strict=False))
        async with shop.sessions() as db:
            query = text("SELECT kind FROM landed_incidents WHERE state <> 'closed'")
            incidents = list(await db.scalars(query))
    assert [name for name in active if not active[name]] == ["gone"]
    assert [received[name] for name in ("healthy", "flaky", "gone")] == [1, 4, 1]
    assert min(received["broken"], received["moved"], received["silent"]) > 3
    assert (len(ids), incidents) == (1, [])
