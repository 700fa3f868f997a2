"""OpenTelemetry spans, from a webhook to its effect."""

from __future__ import annotations

import subprocess
import sys
from typing import Any

import httpx
import pytest
from opentelemetry import trace
from opentelemetry.sdk.trace import ReadableSpan, TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from sqlalchemy.orm import Session

from landed.worker.registry import ReceivedEvent
from tests.both_databases.conftest import DIGEST_KEY, LedgerDb
from tests.both_databases.programs import Program


@pytest.fixture
def spans(monkeypatch: pytest.MonkeyPatch) -> InMemorySpanExporter:
    monkeypatch.setenv("LANDED_DIGEST_KEY", DIGEST_KEY.decode())
    exporter, provider = InMemorySpanExporter(), TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    monkeypatch.setattr(trace, "_TRACER_PROVIDER", provider)
    return exporter


async def test_spans_lead_from_a_webhook_over_its_function_to_the_attempts_at_its_effect(
    ledger_db: LedgerDb, spans: InMemorySpanExporter
) -> None:
    """Guards against a step between a webhook and its effect that a trace does not show."""
    program = Program(ledger_db)
    calls = []

    @program.stripe.on("charge.refunded")
    def refunded(event: ReceivedEvent, db: Session) -> None:
        calls.append(event.id)
        if len(calls) == 1:
            raise ValueError("not yet")
        tell.later(db, event.object["id"])

    @program.landed.effect(program.api)
    async def tell(api: Any, charge: str) -> Any:
        return await api.post("/tell", json={"charge": charge})

    program.answers = lambda _request: httpx.Response(422, text="no")
    async with program:
        assert await program.deliver("charge.refunded", {"id": "ch_1"}) == 200
        while not program.asked:
            await program.work()

    received, failed, handled, attempt = spans.get_finished_spans()
    names = [span.name for span in (received, failed, handled, attempt)]
    assert names == ["landed.receive", "landed.handle", "landed.handle", "landed.attempt"]
    assert [told(span, "event") for span in (received, failed, handled)] == ["evt_1"] * 3
    assert told(received, "receipt") == told(handled, "receipt")
    assert told(received, "outcome") == "accepted"
    assert told(handled, "outcome") == "returned"
    assert (failed.events[0].attributes or {})["exception.message"] == "not yet"
    assert not failed.status.is_ok
    (asked,) = handled.events
    assert (asked.attributes or {})["landed.effect"] == told(attempt, "effect")
    assert (told(attempt, "key"), told(attempt, "outcome")) == ("tell/ch_1", "rejected")
    assert not attempt.status.is_ok


def test_application_works_without_opentelemetry() -> None:
    """Guards against an optional package that everybody needs."""
    code = (
        "import sys; sys.modules['opentelemetry'] = None\n"
        "from landed._internal import instrumentation as tracing\n"
        "with tracing.span('landed.receive') as tell: tell(outcome='accepted')\n"
        "tracing.record_effect_enqueued(1, 'tell/1')"
    )
    subprocess.run([sys.executable, "-c", code], check=True, timeout=120)


def told(span: ReadableSpan, name: str) -> object:
    return (span.attributes or {})[f"landed.{name}"]
