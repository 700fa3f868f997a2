"""Verification of deliveries, and the identity and fingerprint of their events.

Live traffic and backfills use the same code. Verification does no I/O. It calls the
application's validators, which may be slow, so it must not run on the event loop.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple

from landed.base.times import to_datetime, to_unix_us
from landed.db import key_values
from landed.db.connections.connection import AppConnection
from landed.db.connections.database import Database
from landed.db.schema.types import is_storable, to_storable
from landed.inbox.classification import Paths, SourceConfig, fingerprint_scheme_name, is_too_old
from landed.inbox.cloudevents import TEXT_CHARS_MAX
from landed.inbox.delivery_parts import id_from_bytes
from landed.inbox.events import (
    EMPTY,
    QUERY,
    DeliveredEvent,
    IdentityRule,
    RejectedDelivery,
    Verified,
)
from landed.inbox.new_receipts import NewReceipt, new_receipt
from landed.inbox.provider import Provider, ProviderEvent, unparseable
from landed.inbox.registry import routes_of, sources_of
from landed.runtime.functions.registry import Registry
from landed.runtime.transactions.causes import LIVE

# --- Parsing
#
# A body is parsed only after its signature was verified.

Headers = Mapping[str, Sequence[str]]
"""All values of each request header, by lower-case name."""


def _text_attributes(event: DeliveredEvent) -> list[str]:
    attributes = (
        event.event_source,
        event.id,
        event.type,
        event.schema_version,
        event.subject,
        event.sequence,
        event.content_type,
    )
    return [text for text in attributes if text is not None]


def read_provider_events(
    provider: Provider, headers: Headers, body: bytes
) -> tuple[DeliveredEvent, ...]:
    """Parse a webhook request whose signature is valid, and return the events that it contains.

    A part that cannot be parsed is returned too, with ``parse_error`` set, so that it can be stored
    for review. A delivery without events gives a placeholder, so that it has a receipt.
    """
    content_type = next(map(to_storable, headers.get("content-type", ())), None)

    def convert(event: ProviderEvent) -> DeliveredEvent:
        data = body if event.data is None else event.data
        delivered_event = DeliveredEvent(
            event_source=event.event_source or provider.name,
            id=event.id,
            identity_rule=IdentityRule.FIELD if event.error is None else IdentityRule.DERIVED,
            type=event.type[:200],
            schema_version=event.schema_version,
            subject=event.subject,
            occurred_us=None if event.occurred_at is None else to_unix_us(event.occurred_at),
            sequence=event.sequence,
            content_type=content_type,
            data=data,
            parse_error=event.error,
        )
        if not all(map(is_storable, _text_attributes(delivered_event))):
            return convert(
                unparseable(data, "An attribute contains a NUL or an unpaired surrogate.")
            )
        limit = TEXT_CHARS_MAX  # counted in bytes, like the limit of PostgreSQL's indexes
        texts = (
            delivered_event.id,
            delivered_event.schema_version or "",
            delivered_event.subject or "",
        )
        if max(len(text.encode()) for text in texts) > limit:
            return convert(
                unparseable(data, f"The id, version or subject has more than {limit} bytes.")
            )
        return delivered_event

    events = provider.read(headers, body) or [ProviderEvent(id_from_bytes(body), "", EMPTY)]
    return tuple(map(convert, events))


# --- Fingerprint schemes

_SCHEME_PREFIX: Final = "fingerprint_scheme/"
WAIT_S: Final = 0.5
"""The lock timeout for storing the schemes. It is short because deliveries wait in the meantime."""


def store_fingerprint_schemes(database: Database, registry: Registry) -> dict[str, Paths]:
    """Store which JSON fields each webhook source leaves out when it hashes an event's payload.

    Returns every set of excluded fields ever stored, keyed by the name that identifies the set.
    Older sets are needed to compare a redelivery with an event that was hashed before the settings
    changed.
    """
    current_schemes = {
        fingerprint_scheme_name(source_config.excluded_paths): source_config.excluded_paths
        for source_config in sources_of(registry).values()
        if source_config.excluded_paths
    }

    def _work(db: AppConnection) -> dict[str, Paths]:
        for name, paths in sorted(current_schemes.items()):
            key_values.write_if_absent(db.conn, _SCHEME_PREFIX + name, json.dumps(paths))
        return {
            name: tuple(tuple(path) for path in json.loads(paths))
            for name, paths in key_values.read_all(db.conn, _SCHEME_PREFIX).items()
        }

    return database.transact_sync(_work, lock_wait_s=WAIT_S)


# --- Verification

STORED_HEADERS: Final = frozenset({"content-type", "webhook-id", "webhook-timestamp", "user-agent"})
"""Stored along with ``ce-*`` and the source's own list.

Signatures and tokens are never stored.
"""
_HEADER_CHARS_MAX: Final = 1024


@dataclass(frozen=True, slots=True, kw_only=True)
class Delivery:
    """The headers and body of an incoming webhook request, before its signature is checked."""

    headers: Headers
    body: bytes
    transport: str = "http"
    transport_ref: str | None = None
    """The message's location in its transport.

    It is stored for diagnosis and is not part of the identity.
    """
    origin: str = LIVE
    is_stale_approved: bool = False
    """Whether an approved backfill accepts an old timestamp.

    The signature must still be valid.
    """


class AdmittedDelivery(NamedTuple):
    """A webhook request that passed the signature and size checks, with its parsed events.

    ``arrivals`` has one entry per event: the event to store, or a rejection if it is too old.
    """

    source_config: SourceConfig
    verified: Verified
    arrivals: tuple[NewReceipt | RejectedDelivery, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryVerifier:
    """A checker that verifies a webhook request's signature and prepares its events for storage."""

    registry: Registry
    now_us: Callable[[], int]
    """Returns the host's time."""
    fingerprint_schemes: Mapping[str, Paths] = field(default_factory=dict)
    """The excluded paths of each current or earlier fingerprint scheme, by name."""

    def admit(self, delivery: Delivery, source: str) -> AdmittedDelivery | RejectedDelivery:
        """Verify a webhook request to the source named ``source``, and parse and classify its events.

        Returns the parsed events, ready to be stored, or the rejection to send back.
        """
        source_config = sources_of(self.registry)[source]
        if source_config.authentication is None:
            return RejectedDelivery(
                status=403, reason="no_endpoint", detail="This source accepts no HTTP requests."
            )
        if len(delivery.body) > source_config.body_bytes_max:
            return too_large(source_config.body_bytes_max)
        verified = source_config.authentication.verify(
            delivery.headers,
            delivery.body,
            to_datetime(self.now_us()),
            is_stale_approved=delivery.is_stale_approved,
        )
        if isinstance(verified, RejectedDelivery):
            return verified
        assert source_config.parse is not None, "set for every source that authenticates"
        events = source_config.parse(delivery.headers, delivery.body)
        arrivals = tuple(
            self.admit_event(event, source_config, verified, delivery) for event in events
        )
        if all(isinstance(arrival, RejectedDelivery) for arrival in arrivals):
            return reject_old_event(source)
        return AdmittedDelivery(source_config, verified, arrivals)

    def admit_event(
        self,
        event: DeliveredEvent,
        source_config: SourceConfig,
        verified: Verified,
        delivery: Delivery,
    ) -> NewReceipt | RejectedDelivery:
        """Prepare a verified event for storage: hash its payload, and decide whether to handle it.

        The event is marked as accepted, ignored or quarantined (held for review). Returns a
        rejection instead if the event is older than its source allows.
        """
        if is_too_old(event, source_config.age_floor_us(self.now_us())):
            return reject_old_event(source_config.name)
        event = replace(event, headers=headers_to_store(delivery.headers, source_config))
        routes = routes_of(self.registry, source_config.name)
        arrival = new_receipt(event, source_config, verified, routes, self.fingerprint_schemes)
        return replace(
            arrival,
            transport=delivery.transport,
            transport_ref=delivery.transport_ref,
            origin=delivery.origin,
        )


def reject_old_event(source: str) -> RejectedDelivery:
    """Return the 400 rejection for an event that is older than its source's ``max_event_age``."""
    return RejectedDelivery(
        status=400,
        reason="event_too_old",
        detail=f"The event is older than the max_event_age of {source}.",
    )


def headers_to_store(headers: Headers, source_config: SourceConfig) -> dict[str, str]:
    """Select the request headers to store with a webhook event, and truncate long values.

    The request's query string is included as an extra entry.
    """
    if source_config.secret_parameter and headers.get(QUERY):
        pairs = headers[QUERY][0].split("&")
        secret = f"{source_config.secret_parameter}="
        query = "&".join(pair for pair in pairs if not pair.startswith(secret))
        headers = {**headers, QUERY: [query] if query else []}
    return {
        name: lines[0] if name == QUERY else lines[0][:_HEADER_CHARS_MAX]
        for name, lines in sorted(headers.items())
        if lines and is_header_stored(name, source_config.stored_headers)
    }


def is_header_stored(name: str, source_headers: Collection[str]) -> bool:
    """Return whether a request header is stored, by a source that adds ``source_headers``."""
    return (
        name in STORED_HEADERS or name in source_headers or name == QUERY or name.startswith("ce-")
    )


def too_large(limit: int) -> RejectedDelivery:
    """Return the 413 rejection for a body of more than ``limit`` bytes."""
    detail = f"The body must not exceed {limit} bytes."
    return RejectedDelivery(status=413, reason="too_large", detail=detail)
