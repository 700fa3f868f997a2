"""The registry entry of a source: its event types, its authentication and its limits."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from landed.shared.fingerprint import Json
from landed.webhooks.deliveries.events import DeliveredEvent
from landed.webhooks.deliveries.signatures import Sender

Paths = tuple[tuple[str, ...], ...]
"""Members of a JSON document, each by the names that lead to it."""

BODY_BYTES_MAX: Final = 1024 * 1024
HEADERS_MAX: Final = 100


class Invalid(Exception):  # noqa: N818  # a schema's verdict, raised by a user's own check
    """The payload does not fit the schema. The message becomes the quarantine's detail."""


class UnsupportedVersionError(Exception):
    """No handler accepts the event's schema version."""


SchemaCheck = Callable[[Json], object]
"""Turn parsed JSON into the handler's data, or raise ``Invalid`` (any exception counts)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class EventType:
    """One type a producer may send."""

    name: str
    validate: Callable[[DeliveredEvent], None] | None = None
    """Raises ``Invalid`` or ``UnsupportedVersionError`` if the handlers cannot accept an event."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Producer:
    """An authenticated sender namespace."""

    namespace: str
    types: Mapping[str, EventType]
    authentication: Sender | None = None
    """Verifies deliveries. ``None`` if the source accepts no HTTP requests."""
    ignore: frozenset[str] = frozenset()
    """Types or shell-style patterns that are stored without an incident. A declared type overrides a pattern."""
    order_by: Callable[[DeliveredEvent], str | None] | None = None
    """Returns an event's order key. Events with the same key are handled one at a time, in order of receipt."""
    stored_headers: frozenset[str] = frozenset()
    """Lower-case names of further request headers to store with each event."""
    parse: Callable[[Mapping[str, Sequence[str]], bytes], Sequence[DeliveredEvent]] | None = None
    """Returns the events of a delivery, from its headers and its body."""
    owner: str = "installation"
    """Who owns its quarantine."""
    excluded_paths: Paths = ()
    """Members that differ between deliveries of one event. The fingerprint omits them."""
    body_bytes_max: int = BODY_BYTES_MAX
    rate_per_s: float | None = None
    webhook_origins: frozenset[str] = frozenset()
    """Who may ask for deliveries by the CloudEvents webhook handshake."""
    has_signed_event_time: bool = False
    retry_s: float | None = None
    """How long it retries one delivery; None: not known, so its receipts never age."""
    transit_s: float | None = 3600.0
    """How long a delivery may be under way after it was sent."""
    replay_s: float | None = 0.0
    """How far back its own console lets a person replay."""
    max_age_s: float | None = None
    """Deliveries of events that are older than this are rejected."""

    def age_floor_us(self, now_us: int) -> int | None:
        """Return the oldest event time that ``max_age_s`` allows, in microseconds since 1970."""
        return None if self.max_age_s is None else now_us - int(self.max_age_s * 1_000_000)
