"""A producer, declared: what it may send, how it proves itself, what is remembered of it."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Final

from landed.shared.errors import ConfigurationError
from landed.shared.fingerprint import Json
from landed.webhooks.deliveries.events import DeliveredEvent, IdentityRule
from landed.webhooks.deliveries.signatures import Authentication, HmacScheme, Sender

Paths = tuple[tuple[str, ...], ...]
"""Members of a JSON document, each by the names that lead to it."""

BODY_BYTES_MAX: Final = 1024 * 1024
HEADERS_MAX: Final = 100

CHANGING_MEMBERS: Final[Mapping[str, Paths]] = {
    "linear-signature": (("webhookTimestamp",),),
    "paddle-signature": (("notification_id",),),
    "stripe-signature": (("pending_webhooks",),),
    "x-cc-webhook-signature": (
        ("attempt_number",),
        ("id",),
        ("scheduled_for",),
    ),  # Coinbase Commerce
}
"""What well-known producers change between two deliveries of one event, by their signature's header."""


class PayloadPolicy(StrEnum):
    KEEP = "keep"
    NONE = "none"
    """Only fingerprints are kept, except for a quarantined event until its decision."""


class Invalid(Exception):  # noqa: N818  # a schema's verdict, raised by a user's own check
    """The payload does not fit the schema. The message becomes the quarantine's detail."""


class UnsupportedVersionError(Exception):
    """No handler accepts the event's schema version."""


SchemaCheck = Callable[[Json], object]
"""Turn parsed JSON into the handler's data, or raise ``Invalid`` (any exception counts)."""
When = Callable[[object], bool]
"""The business condition under which work may begin, over the handler's data."""


@dataclass(frozen=True, slots=True, kw_only=True)
class EventType:
    """One type a producer may send."""

    name: str
    versions: Mapping[str | None, SchemaCheck | None] = field(default_factory=lambda: {None: None})
    """By schema version (the event's ``dataschema``); a version that is not here is quarantined."""
    when: When | None = None
    """False for an event: it is ``ignored``, with ``when_reason``."""
    when_reason: str = "its business condition does not hold"
    is_opaque: bool = False
    """The payload is not JSON; handlers get the bytes."""
    validate: Callable[[DeliveredEvent], None] | None = None
    """Replaces ``versions`` for handlers that decode the bytes themselves. Raises ``Invalid`` or
    ``UnsupportedVersionError``."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Producer:
    """An authenticated sender namespace."""

    namespace: str
    authentication: Authentication | Sender
    types: Mapping[str, EventType]
    ignore: frozenset[str] = frozenset()
    """Types or shell-style patterns that are stored without an incident. A declared type overrides a pattern."""
    order_by: Callable[[DeliveredEvent], str | None] | None = None
    """Returns an event's order key. Events with the same key are handled one at a time, in order of receipt."""
    stored_headers: frozenset[str] = frozenset()
    """Lower-case names of further request headers to store with each event."""
    reparse: Callable[[Mapping[str, Sequence[str]], bytes], Sequence[DeliveredEvent]] | None = None
    """Parses a stored delivery again, from its stored headers and its body."""
    owner: str = "installation"
    """Who owns its quarantine."""
    identity: IdentityRule = IdentityRule.CLOUDEVENTS
    identity_field: tuple[str, ...] = ()
    """For FIELD: the path of the id in the signed JSON body."""
    type_field: tuple[str, ...] = ("type",)
    """Where a webhook that is no CloudEvent states its type."""
    excluded_paths: Paths = ()
    """Members that change from delivery to delivery, such as a count of tries. They are left out of
    the fingerprint and of a derived identity. Those of ``CHANGING_MEMBERS`` are added."""
    accepts_unsigned_attributes: bool = False
    """Take identity and type from headers that the signature does not cover: CloudEvents in binary
    mode, or ``webhook-id`` with ``HmacScheme``. Who captures one delivery can then send it again as
    any number of events, so the connection itself must keep others out."""
    payload: PayloadPolicy = PayloadPolicy.KEEP
    body_bytes_max: int = BODY_BYTES_MAX
    depth_max: int = 32
    rate_per_s: float | None = None
    webhook_origins: frozenset[str] = frozenset()
    """Who may ask for deliveries by the CloudEvents webhook handshake."""
    repeats_equal_events: bool = False
    """Two events with equal payloads may really be two."""
    has_signed_event_time: bool = False
    retry_s: float | None = None
    """How long it retries one delivery; None: not known, so its receipts never age."""
    transit_s: float | None = 3600.0
    """How long a delivery may be under way after it was sent."""
    replay_s: float | None = 0.0
    """How far back its own console lets a person replay."""
    max_age_s: float | None = None
    """Deliveries of events that are older than this are rejected."""
    replay_floor_us: int | None = None
    """Events older than this are refused: a repeat could not be told from a first."""

    def age_floor_us(self, now_us: int) -> int | None:
        """Return the oldest event time that ``max_age_s`` allows, in microseconds since 1970."""
        return None if self.max_age_s is None else now_us - int(self.max_age_s * 1_000_000)

    def __post_init__(self) -> None:
        if self.identity is IdentityRule.DERIVED and self.repeats_equal_events:
            raise ConfigurationError(
                f"producer {self.namespace}: a derived identity cannot tell equal events apart"
            )
        if not isinstance(self.authentication, HmacScheme):
            return
        if self.identity is IdentityRule.WEBHOOK_ID and not self.accepts_unsigned_attributes:
            raise ConfigurationError(
                f"producer {self.namespace}: HmacScheme does not sign the header webhook-id, so one "
                "captured delivery could be sent again as many events. Write "
                "identity=IdentityRule.FIELD and identity_field= with the path of the id in the body; "
                "or accept it with accepts_unsigned_attributes=True"
            )
        changing = CHANGING_MEMBERS.get(self.authentication.header.lower(), ())
        paths = (*self.excluded_paths, *(p for p in changing if p not in self.excluded_paths))
        object.__setattr__(self, "excluded_paths", paths)
