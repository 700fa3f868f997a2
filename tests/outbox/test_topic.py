"""``landed.outbox`` as an application uses it."""

from __future__ import annotations

import threading
from dataclasses import dataclass
from typing import Any

import httpx
import pytest
import standardwebhooks
from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session, sessionmaker

from landed import ConfigurationError, Landed, ReceivedEvent
from landed.outbox import Delivered, OutgoingMessage
from landed.providers import CloudEvents
from tests.outbox.shop import SECRET
from tests.support.bus import Bus
from tests.support.databases import on_sqlite
from tests.support.keyed import run_keyed
from tests.support.raw_server import serving, status
from tests.support.sample_app import SampleApp
from tests.support.sqlite import wal_url

OLD_SECRET = "whsec_" + "b2xkZXIh" * 4
ASYNC_DRIVERS = {"sqlite": "sqlite+aiosqlite", "postgres": "postgresql+asyncpg"}


@dataclass
class Line:
    sku: str
    id: int


@pytest.mark.slow
@on_sqlite
async def test_an_outbox_webhook_is_accepted_by_the_standardwebhooks_library_and_a_landed_receiver(
    app_db, tmp_path, monkeypatch
):
    sender, received = SampleApp(app_db), []
    stock = sender.landed.outbox("stock-eu")
    async with serving(lambda n: status(204) if n else None) as server:
        monkeypatch.setenv("STOCK_EU_URL", server.url)
        monkeypatch.setenv("STOCK_EU_SECRET", SECRET)
        monkeypatch.setenv("STOCK_EU_SECRET_OLD", OLD_SECRET)
        async with sender:
            with sender.sessions.begin() as db:
                message_id = stock.publish(db, "order.placed", Line("ü", 2**60 + 1), key=7)
            for _ in range(2):  # the first response is lost
                with app_db.engine.begin() as conn:
                    conn.exec_driver_sql("UPDATE landed_tasks SET ready_at = 1")
                await sender.work()
            await stock.sink.close()
    assert len(server.requests) == 2

    engine = create_engine(wal_url(tmp_path / "receiver.db"))
    receiver = Landed("receiver", sessionmaker(engine))

    @receiver.webhooks(CloudEvents(SECRET)).on("order.placed")
    def reserve(event: ReceivedEvent, db: Session) -> None:
        received.append((event.id, event.object))

    async with httpx.AsyncClient(transport=httpx.ASGITransport(receiver.asgi())) as client:
        for request in server.requests:
            headers = {name: value for name, (value,) in request.headers.items()}
            for secret in (SECRET, OLD_SECRET):
                event = standardwebhooks.Webhook(secret).verify(request.body, headers)
                assert (event["type"], event["partitionkey"]) == ("order.placed", "7")
            with pytest.raises(standardwebhooks.WebhookVerificationError):
                standardwebhooks.Webhook(SECRET).verify(request.body + b" ", headers)
            url = "http://receiver/cloudevents"
            assert (await client.post(url, content=request.body, headers=headers)).is_success
    await receiver.worker().run_until_idle()
    await receiver.close()
    engine.dispose()
    assert received == [(str(message_id), {"sku": "ü", "id": 2**60 + 1})]


async def test_a_route_a_handler_and_a_job_publish_only_if_they_commit(app_db):
    app, bus = SampleApp(app_db, ASYNC_DRIVERS[app_db.dialect]), Bus()
    topic = app.landed.outbox("bus", bus)

    async def place(order: int, db: AsyncSession) -> None:
        await topic.publish(db, "placed", {}, key=order)

    @app.stripe.on("paid")
    async def paid(event: ReceivedEvent, db: AsyncSession) -> None:
        await topic.publish(db, "paid", {}, key=1)
        await ship.later(db, 1)
        await ship.later(db, 2)

    @app.landed.job(retries=0)
    async def ship(db: AsyncSession, order: int) -> None:
        await topic.publish(db, f"shipped {order}", {}, key=1)
        assert order == 1

    async with app:
        for _ in range(2):
            await run_keyed(app.landed, place, "k", order=1)
        await app.deliver("paid", {})
        await app.work()
    sent = [(message.type, message.order_seq) for message in bus.reached]
    assert sent == [("placed", 1), ("paid", 2), ("shipped 1", 3)]


@on_sqlite
async def test_a_synchronous_sink_runs_on_one_thread_and_is_retried_unless_it_returns_delivered(
    app_db,
):
    threads, types = set(), []

    class Broker:
        def send(self, message: OutgoingMessage) -> Any:
            threads.add(threading.current_thread())
            types.append(message.type)
            return Delivered({"at": object()}) if len(types) > 1 else None

        def close(self) -> None:
            threads.add(threading.current_thread())
            types.append("closed")

    app = SampleApp(app_db)
    topic = app.landed.outbox("bus", Broker(), backoff=0)
    async with app:
        with app.sessions.begin() as db:
            for type in "abc":
                topic.publish(db, type, None)
        await app.work()
        async with app.landed.lifespan():
            pass
    assert sorted(types) == sorted([*"abc", types[0], "closed"])
    assert len(threads) == 1
    assert threading.current_thread() not in threads


@on_sqlite
@pytest.mark.parametrize(
    ("arguments", "options", "message"),
    [
        (["stock"], {}, "Set STOCK_URL"),
        (["stock", "https://stock.example"], {}, "Set STOCK_SECRET"),
        (["stock", "https://stock.example"], {"secret": "x" * 32}, "starts with whsec_"),
        (["stock", "redis://host/topic"], {}, "not a broker URL"),
        (["https://stock.example"], {}, "The URL is the second argument"),
        (["stock", Bus], {}, "an instance with a send"),
        (["stock", Bus()], {"secret": SECRET}, "does not apply to a sink"),
        (["stock", Bus()], {"on_failure": "drop"}, 'Pass "block" or "skip"'),
        (["stock", Bus()], {"retries": -1}, "retries=-1 is invalid"),
    ],
)
async def test_a_misconfigured_outbox_fails_at_startup(app_db, arguments, options, message):
    async def start(landed: Landed) -> None:
        landed.outbox(*arguments, **options)
        await landed.start()

    with pytest.raises(ConfigurationError, match=message):
        await start(SampleApp(app_db).landed)


@on_sqlite
@pytest.mark.parametrize("arguments", [("a", object()), ("a", {}, object()), ({}, "a")])
def test_outbox_publish_raises_a_type_error_for_invalid_arguments(app_db, arguments):
    app = SampleApp(app_db)
    with app.sessions() as db, pytest.raises(TypeError, match=r"bus\.publish"):
        app.landed.outbox("bus", Bus()).publish(db, *arguments)
