"""The log server's Prometheus metrics and health checks."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from http import HTTPStatus
from typing import TYPE_CHECKING

from landed._internal.admin_server import PROMETHEUS, AdminPage, Reply
from landed._internal.instrumentation import EventCallback

if TYPE_CHECKING:
    from prometheus_client import Metric

    from landed.log.server.listener import Server


class EventCounts:
    """An event callback that counts events by name and forwards them to another callback."""

    def __init__(self, on_event: EventCallback) -> None:
        self._on_event = on_event
        self.counts: Counter[str] = Counter()

    def __call__(self, name: str, fields: Mapping[str, object]) -> None:
        """Increment the count for this event name, and pass the event to the wrapped callback."""
        self.counts[name] += 1
        self._on_event(name, fields)


def pages(server: Server, events: EventCounts) -> Mapping[str, AdminPage]:
    """Return the handlers of ``/metrics``, ``/healthz`` and ``/readyz``, by path."""
    from prometheus_client import CollectorRegistry, generate_latest  # noqa: PLC0415  # slow to import

    registry = CollectorRegistry()
    registry.register(_ServerCollector(server, events))

    def readyz() -> Reply:
        if server.is_ready:
            return Reply(HTTPStatus.OK, "ready\n")
        return Reply(HTTPStatus.SERVICE_UNAVAILABLE, "not ready\n")

    return {
        "/metrics": lambda: Reply(HTTPStatus.OK, generate_latest(registry).decode(), PROMETHEUS),
        "/healthz": lambda: Reply(HTTPStatus.OK, "ok\n"),
        "/readyz": readyz,
    }


class _ServerCollector:
    """A Prometheus collector that reads the server's state at each scrape."""

    def __init__(self, server: Server, events: EventCounts) -> None:
        self._server = server
        self._events = events

    def collect(self) -> Iterator[Metric]:
        from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily  # noqa: PLC0415

        server, counters = self._server, self._server.counters
        for name, value, text in (
            ("start_time_seconds", server.started_at / 1000, "Start time, in Unix seconds."),
            ("connections", server.connections, "Open connections."),
            ("ready", server.is_ready, "1 if the server accepts connections and writes."),
            ("log_position", server.log_position, "Position of the newest feed entry."),
            ("admitted_bytes", server.admission.held, "Request bytes held in memory."),
            ("readers_waiting", server.admission.waiting, "Connections waiting for memory."),
            ("unsent_bytes", server.unsent_bytes, "Response bytes that clients have not read."),
        ):
            yield GaugeMetricFamily(f"landed_{name}", text, value)
        for name, value, text in (
            ("connections_opened", counters.connections_opened, "Connections accepted."),
            ("connections_rejected", counters.connections_refused, "Connections over the limit."),
            ("responses", counters.responses, "Responses sent."),
            ("writes_to_sockets", counters.writes, "Socket writes that carried responses."),
            ("received_bytes", counters.received_bytes, "Bytes received."),
            ("sent_bytes", counters.sent_bytes, "Bytes sent."),
            ("protocol_violations", counters.violations, "Connections that broke the protocol."),
            ("dropped_slow", counters.dropped_slow, "Clients dropped for reading too slowly."),
            ("dropped_idle", counters.dropped_idle, "Connections closed for being idle."),
        ):
            yield CounterMetricFamily(f"landed_{name}", text, value)
        requests = CounterMetricFamily(
            "landed_requests", "Requests received.", labels=["operation"]
        )
        for operation, count in counters.requests.items():
            requests.add_metric([operation.name.lower()], count)
        yield requests
        events = CounterMetricFamily("landed_events", "Log events emitted.", labels=["name"])
        for name, count in sorted(self._events.counts.items()):
            events.add_metric([name], count)
        yield events
