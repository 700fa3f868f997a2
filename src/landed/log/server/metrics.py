"""The log server's Prometheus metrics and health checks."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from http import HTTPStatus
from operator import attrgetter
from typing import TYPE_CHECKING, Final

from landed._internal.instrumentation import EventCallback
from landed._internal.metrics import Metric
from landed._internal.replies import PROMETHEUS, AdminPage, Reply

if TYPE_CHECKING:
    import prometheus_client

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


_Reader = Callable[["Server", EventCounts], float | Mapping[str, int]]


def _gauge(name: str, path: str, help: str) -> tuple[Metric, _Reader]:
    return Metric(name, "gauge", (), help), lambda server, _: attrgetter(path)(server)


def _counter(name: str, field: str, help: str) -> tuple[Metric, _Reader]:
    return Metric(name, "counter", (), help), lambda server, _: getattr(server.counters, field)


_READERS: Final[Mapping[Metric, _Reader]] = dict(
    [
        (
            Metric("landed_start_time_seconds", "gauge", (), "Start time, in Unix seconds."),
            lambda server, _: server.started_at / 1000,
        ),
        _gauge("landed_connections", "connections", "Open connections."),
        _gauge("landed_ready", "is_ready", "1 if the server accepts connections and writes."),
        _gauge("landed_log_position", "log_position", "Position of the newest feed entry."),
        _gauge("landed_admitted_bytes", "admission.held", "Request bytes held in memory."),
        _gauge("landed_readers_waiting", "admission.waiting", "Connections waiting for memory."),
        _gauge("landed_unsent_bytes", "unsent_bytes", "Response bytes that clients have not read."),
        _counter("landed_connections_opened_total", "connections_opened", "Connections accepted."),
        _counter(
            "landed_connections_rejected_total",
            "connections_refused",
            "Connections over the limit.",
        ),
        _counter("landed_responses_total", "responses", "Responses sent."),
        _counter(
            "landed_writes_to_sockets_total", "writes", "Socket writes that carried responses."
        ),
        _counter("landed_received_bytes_total", "received_bytes", "Bytes received."),
        _counter("landed_sent_bytes_total", "sent_bytes", "Bytes sent."),
        _counter(
            "landed_protocol_violations_total", "violations", "Connections that broke the protocol."
        ),
        _counter(
            "landed_dropped_slow_total", "dropped_slow", "Clients dropped for reading too slowly."
        ),
        _counter("landed_dropped_idle_total", "dropped_idle", "Connections closed for being idle."),
        (
            Metric("landed_requests_total", "counter", ("operation",), "Requests received."),
            lambda server, _: {
                operation.name.lower(): count
                for operation, count in server.counters.requests.items()
            },
        ),
        (
            Metric("landed_events_total", "counter", ("name",), "Log events emitted."),
            lambda _, events: events.counts,
        ),
    ]
)
CATALOG: Final = tuple(_READERS)
"""All metrics of the log server."""


def pages(server: Server, events: EventCounts) -> Mapping[str, AdminPage]:
    """Return the handlers of ``/metrics``, ``/healthz`` and ``/readyz``, by path."""
    from prometheus_client import CollectorRegistry, generate_latest  # noqa: PLC0415  # only --admin needs it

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

    def collect(self) -> Iterator[prometheus_client.Metric]:
        for metric, read in _READERS.items():
            family = metric.create_family()
            value = read(self._server, self._events)
            if isinstance(value, Mapping):
                for label, count in sorted(value.items()):
                    family.add_sample(metric.name, {metric.labels[0]: label}, count)
            else:
                family.add_sample(metric.name, {}, value)
            yield family
