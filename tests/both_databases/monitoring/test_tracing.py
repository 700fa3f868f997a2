"""OpenTelemetry spans, from a request to everything that it causes."""

from __future__ import annotations

import asyncio
import subprocess
import sys
from typing import Any

import httpx
import pytest
from opentelemetry import context, trace
from opentelemetry.sdk.trace import ReadableSpan, TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from sqlalchemy import Engine, event, text
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from landed import Batch, ReceivedEvent
from tests.both_databases.conftest import AppDb, on_postgres
from tests.both_databases.monitoring.shop import Shop
from tests.both_databases.monitoring.test_metrics import sessions_for
from tests.both_databases.sample_app import SampleApp

DATABASES = ["postgres"]


@pytest.fixture
def spans(monkeypatch: pytest.MonkeyPatch) -> InMemorySpanExporter:
    exporter, provider = InMemorySpanExporter(), TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    monkeypatch.setattr(trace, "_TRACER_PROVIDER", provider)
    return exporter


async def test_spans_link_a_webhook_to_its_handler_and_effect_attempts(
    app_db: AppDb, spans: InMemorySpanExporter
) -> None:
    """Guards against a step between a webhook and its effect that a trace does not show."""
    app = SampleApp(app_db)
    calls = []

    @app.stripe.on("charge.refunded")
    def refunded(event: ReceivedEvent, db: Session) -> None:
        calls.append(event.id)
        if len(calls) == 1:
            raise ValueError("not yet")
        tell.later(db, event.object["id"])

    @app.landed.effect(app.api, key="{charge}")
    async def tell(api: Any, charge: str) -> Any:
        return await api.post("/tell", json={"charge": charge})

    app.responses = lambda _request: httpx.Response(422, text="no")
    async with app:
        assert await app.deliver("charge.refunded", {"id": "ch_1"}) == 200
        while not app.requested:
            await app.work()

    received, failed, handled, attempt = spans.get_finished_spans()[:4]  # an alert follows
    names = [span.name for span in (received, failed, handled, attempt)]
    assert names == ["landed.receive", "landed.handle", "landed.handle", "landed.attempt"]
    assert [reported(span, "event") for span in (received, failed, handled)] == ["evt_1"] * 3
    assert reported(received, "receipt") == reported(handled, "receipt")
    assert reported(received, "outcome") == "accepted"
    assert reported(handled, "outcome") == "returned"
    assert (failed.events[0].attributes or {})["exception.message"] == "not yet"
    assert not failed.status.is_ok
    (requested,) = handled.events
    assert (requested.attributes or {})["landed.effect"] == reported(attempt, "effect")
    assert (reported(attempt, "key"), reported(attempt, "outcome")) == ("tell/ch_1", "rejected")
    assert not attempt.status.is_ok


def ancestries(spans: InMemorySpanExporter) -> list[str]:
    """Return each span's name after those of its ancestors."""
    by_id = {span.context.span_id: span for span in spans.get_finished_spans()}

    def path(span: ReadableSpan) -> str:
        if span.parent is None:
            return span.name
        parent = by_id[span.parent.span_id]
        assert parent.context.trace_id == span.context.trace_id
        return f"{path(parent)} > {span.name.removeprefix('landed.')}"

    return sorted(map(path, by_id.values()))


@on_postgres
async def test_a_batch_links_to_the_trace_of_each_task_and_its_cause_continues_that_trace(
    app_db: AppDb, spans: InMemorySpanExporter
) -> None:
    app, tracer = SampleApp(app_db), trace.get_tracer("application")

    @app.landed.job
    def pack(db: Session, order: int) -> None: ...

    @app.landed.job(batch=10)
    def reserve(orders: Batch[int], db: Session) -> None:
        with orders.cause(2):
            pack.later(db, 2)

    async with app:
        for order in (1, 2):
            with tracer.start_as_current_span(f"order{order}"), app.sessions.begin() as db:
                reserve.later(db, order)
        await app.work()
    by_name = {span.name: span for span in spans.get_finished_spans()}
    linked = {link.context.span_id for link in by_name["landed.batch"].links}
    assert linked == {by_name[name].context.span_id for name in ("order1", "order2")}
    assert ancestries(spans)[1:] == [
        "order1",
        "order2",
        "order2 > handle",
        "order2 > handle > handle",
    ]


async def test_work_done_by_a_separate_worker_joins_the_trace_of_the_request_that_enqueued_it(
    app_db: AppDb, spans: InMemorySpanExporter
) -> None:
    web, worker = Shop(sessions_for(app_db.url)), Shop(sessions_for(app_db.url)).landed
    tracer = trace.get_tracer("application")

    await web.landed.start()
    try:

        async def deliver(order: int) -> None:
            headers, body = web.stripe.provider.sign("paid", {"order": order}, f"evt_{order}")
            with tracer.start_as_current_span(f"hook{order}"):
                await web.stripe.receive(headers, body)

        await asyncio.gather(*map(deliver, (1, 2, 3)))  # they share a transaction
        with tracer.start_as_current_span("checkout"), web.sessions.begin() as db:
            web.pack.later(db, 1)
        with web.sessions.begin() as db:
            web.topic.publish(db, "untraced", {})
    finally:
        await web.landed.close()
    await worker.start()
    with tracer.start_as_current_span("startup"):
        await worker.worker().run_until_idle()
    await worker.close()

    steps = [
        "",
        " > receive",
        " > receive > handle",
        " > receive > handle > attempt",
        " > receive > handle > handle",
    ]
    assert ancestries(spans) == [
        "checkout",
        "checkout > handle",
        "checkout > handle > publish",
        *(f"hook{order}{step}" for order in (1, 2, 3) for step in steps),
        "landed.publish",
        "startup",
    ]


@pytest.mark.parametrize("is_async", [False, True])
async def test_a_worker_traces_a_jobs_sql_queries_but_not_its_own_polling_queries(
    app_db: AppDb, spans: InMemorySpanExporter, is_async: bool
) -> None:
    driver = "postgresql+asyncpg" if app_db.is_postgres else "sqlite+aiosqlite"
    app = SampleApp(app_db, driver if is_async else None)
    loop, queries, has_polled = asyncio.get_running_loop(), [], asyncio.Event()

    def instrument(_conn: object, _cursor: object, statement: str, *_: object) -> None:
        """Record a span under the same condition as OpenTelemetry's database instrumentations."""
        if not context.get_value("suppress_instrumentation"):
            trace.get_tracer("sqlalchemy").start_span(statement).end()
        queries.append(statement)
        if "SELECT 42" in queries[:-20]:
            loop.call_soon_threadsafe(has_polled.set)

    async def async_query(db: AsyncSession) -> None:
        await db.execute(text("SELECT 42"))

    def sync_query(db: Session) -> None:
        db.execute(text("SELECT 42"))

    job = app.landed.job(async_query if is_async else sync_query)
    async with app:
        if is_async:
            async with app.sessions.begin() as db:
                await job.later(db)
        else:
            with app.sessions.begin() as db:
                job.later(db)
        worker = app.landed.worker()
        worker.poll_s = 0.01
        event.listen(Engine, "before_cursor_execute", instrument)
        try:
            running = asyncio.create_task(worker.run())
            await has_polled.wait()
            recorded = ancestries(spans)
            worker.stop()
            await running
        finally:
            event.remove(Engine, "before_cursor_execute", instrument)
    assert "landed.handle > SELECT 42" in recorded
    assert [one for one in recorded if not one.startswith("landed.handle")] == []


def test_application_works_without_opentelemetry() -> None:
    """Guards against an optional package that everybody needs."""
    code = (
        "import sys; sys.modules['opentelemetry'] = None\n"
        "from landed._internal import instrumentation as tracing\n"
        "with tracing.span('landed.receive') as tell: tell(outcome='accepted')\n"
        "tracing.record_effect_enqueued(1, 'tell/1')"
    )
    subprocess.run([sys.executable, "-c", code], check=True, timeout=120)


def reported(span: ReadableSpan, name: str) -> object:
    return (span.attributes or {})[f"landed.{name}"]
