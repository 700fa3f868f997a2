"""A callback that hangs once is retried. After two hangs, the worker waits for one of them to end."""

from __future__ import annotations

import asyncio
import threading
from functools import partial

import pytest
from sqlalchemy.orm import Session

from landed import Found
from landed.aggregates import projector
from landed.inbox import Message, reader_loop
from landed.outbox import publisher
from tests.support.memory_broker import Memory, Warehouse, own_id
from tests.support.purses import Release, move
from tests.support.sample_app import SampleApp, until

DATABASES = ["sqlite"]
pytestmark = pytest.mark.slow_after_first
AT_LIMIT = "earlier calls are still running"


class Hang:
    """A function whose first ``times`` calls hang until ``end`` is set."""

    def __init__(self, times: int) -> None:
        self.times, self.calls, self.end = times, 0, threading.Event()

    def __call__(self, *_: object) -> None:
        self.calls += 1
        if self.calls <= self.times:
            self.end.wait()


@pytest.fixture(params=[1, 100], ids=["once", "always"])
def hang(request):
    function = Hang(request.param)
    yield function
    function.end.set()


async def assert_contained(app: SampleApp, hang: Hang, caplog, is_done, is_held=None) -> None:
    """Run one worker until the work is done, and end the hanging calls only at the limit."""
    worker = app.landed.worker()
    worker.poll_s = 0.05
    running = asyncio.create_task(worker.run())
    try:
        if hang.times > 1:
            await until(lambda: hang.calls >= 2)
            await until(is_held or (lambda: AT_LIMIT in caplog.text or hang.calls > 2))
            assert hang.calls == 2
            hang.end.set()
        async with asyncio.timeout(60):
            while not await asyncio.to_thread(is_done):  # it may wait for the worker's lock
                await asyncio.sleep(0.05)
    finally:
        hang.end.set()
        worker.stop()
        await running


@pytest.mark.slow
async def test_a_hanging_projection_is_contained(app_db, hang, caplog, monkeypatch):
    monkeypatch.setattr(projector, "TIMEOUT_S", 1)
    async with Release(app_db) as release:
        release.before = lambda event, _: event.version == 6 and hang()
        for _ in range(9):
            await release.do(move, "a", 1)
        await assert_contained(release, hang, caplog, lambda: release.balances() == {"a": 9})
        if hang.times > 1:
            assert "version 6: projection:balances was not called" in caplog.text


@pytest.mark.parametrize("place", ["effect", "lookup"])
async def test_a_hanging_effect_or_lookup_is_contained(app_db, hang, caplog, place):
    app, results = SampleApp(app_db), []
    on_unknown = "retry" if place == "effect" else "incident"

    @app.landed.effect(app.api, key=None, timeout=1, backoff=0.05, on_unknown=on_unknown)
    def pay(api):
        if place == "lookup":
            raise TimeoutError
        hang()

    if place == "lookup":
        pay.lookup(lambda api: Found(hang()))

    @pay.done
    def finish(result, db: Session) -> None:
        results.append(result.succeeded)

    async with app:
        app.enqueue(pay)
        is_held = app_db.incidents if place == "effect" else None
        await assert_contained(app, hang, caplog, lambda: results == [True], is_held)


async def test_a_hanging_incident_hook_is_contained(app_db, hang, caplog, monkeypatch):
    settings = partial(publisher.PublishingSettings, timeout_s=0.5, backoff_us=10_000)
    monkeypatch.setattr(publisher, "PublishingSettings", settings)
    app = SampleApp(app_db)
    app.landed.on_incident(hang)

    @app.landed.job(retries=0)
    def fail(db: Session) -> None:
        raise ValueError

    async with app:
        app.enqueue(fail)
        await app.work()
        app_db.age_alerts()
        await assert_contained(app, hang, caplog, lambda: hang.calls > min(hang.times, 2))


async def test_a_hanging_decoder_is_contained(app_db, hang, caplog, monkeypatch):
    monkeypatch.setattr(reader_loop, "DECODE_S", 0.2)
    monkeypatch.setattr(reader_loop, "RETRY_S", 0.05)
    fail, failures = reader_loop.ReaderLoop._fail, []
    monkeypatch.setattr(reader_loop.ReaderLoop, "_fail", lambda *args: failures.append(fail(*args)))
    broker = Memory(Message(b"{}", id="1", type="placed"))
    async with Warehouse(app_db, broker, id=own_id, key=None, decode=lambda _: hang() or {}) as app:
        await assert_contained(
            app, hang, caplog, is_done=app.notes, is_held=lambda: len(failures) > 3
        )
    assert broker.connections == 1
