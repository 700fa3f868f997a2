"""A receipt before it is stored, with the handlers that it is routed to."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple

from sqlalchemy import Connection

from landed.base.fingerprint import RAW, Fingerprint, fingerprint_raw
from landed.base.instrumentation import current_traceparent
from landed.base.redaction import prepare_error
from landed.db.schema.types import to_storable
from landed.inbox.classification import (
    TYPE_IGNORED,
    AcceptedEvent,
    Disposition,
    IgnoredEvent,
    Invalid,
    Paths,
    QuarantinedEvent,
    QuarantineReason,
    SourceConfig,
    classify,
    fingerprint_event,
    fingerprint_scheme_name,
)
from landed.inbox.events import DeliveredEvent, Verified
from landed.queue.store.subscriptions import Subscribers, event_topic

Routes = Callable[[DeliveredEvent], tuple[str, ...]]
"""Returns the names of this process's handlers for an event."""
_NO_HANDLER_REASONS: Final = (
    QuarantineReason.UNSUPPORTED_TYPE,
    QuarantineReason.UNSUPPORTED_SCHEMA_VERSION,
)


@dataclass(frozen=True, slots=True, kw_only=True)
class NewReceipt:
    """A verified event that is ready to be stored, with its payload hash and its handlers.

    Its stored row is called a receipt.
    """

    event: DeliveredEvent
    verified: Verified
    disposition: Disposition
    fingerprint: Fingerprint
    fingerprint_under: Callable[[str], Fingerprint | None]
    """Returns the payload's fingerprint under a named scheme, or ``None`` if the scheme is unknown."""
    handlers: tuple[str, ...]
    """The names of the event's handlers. Each gets one task."""
    owner: str
    transport: str = "http"
    transport_ref: str | None = None
    origin: str = "live"
    order_key: str | None = None
    """Events of one source with the same key are handled one at a time, in order of receipt."""
    object_id: str | None = None
    """Events of one source with the same object run in order of receipt."""
    tell_apart: Callable[[DeliveredEvent, DeliveredEvent], str | None] | None = None
    """See ``SourceConfig``."""
    batch_handlers: frozenset[str] = frozenset()
    """The handlers that take no part in the default order."""
    tenant: str | None = None
    routing_error: str | None = None
    """Why the tenant or the order key could not be computed. It matters only if the event has a handler."""
    lacks_tenant: bool = False
    """The source has tenants, and this event's could not be computed."""
    position: OrderPosition | None = None
    """The place that the event held in the quarantine, before it could be parsed."""
    traceparent: str | None = field(default_factory=current_traceparent)
    """The span of its delivery. Events of several deliveries are stored together."""
    excluded_paths: Paths = ()
    """The fields that may differ in a redelivery."""
    is_routed: bool = False
    """``handlers`` is complete, so those of other releases are not added."""
    is_conflict: bool = False
    """It differs from the stored event with its id."""


def new_receipt(
    event: DeliveredEvent,
    source_config: SourceConfig,
    verified: Verified,
    routes: Routes,
    fingerprint_schemes: Mapping[str, Paths] | None = None,
    tenant: str | None = None,
) -> NewReceipt:
    """Validate a verified event, hash its payload, and find its handlers and ordering key.

    This runs the application's validators, and does no I/O.

    Args:
        event: The parsed event.
        source_config: The settings of its source.
        verified: The result of the signature check.
        routes: Returns the names of this process's handlers for an event.
        fingerprint_schemes: The JSON paths that earlier hashing schemes excluded, by scheme name.
        tenant: The tenant with which the event is already stored. By default it is computed.
    """
    disposition = classify(event, source_config)
    match disposition:  # a validator's message may contain characters that no database stores
        case QuarantinedEvent(reason, detail):
            disposition = QuarantinedEvent(reason, prepare_error(detail)[:500])
        case IgnoredEvent(why):
            disposition = IgnoredEvent(to_storable(why))
        case AcceptedEvent():
            pass
    order_key = None
    object_id = None
    routing_error = None
    if event.parse_error is None and not event.is_empty:
        option = "tenant"
        try:
            if source_config.tenant is not None and tenant is None:
                tenant = source_config.tenant(event)
            option = "order_by"
            if source_config.order_by is not None:
                order_key = source_config.order_by(event)
        except Exception as e:  # noqa: BLE001  # the application's function, on a payload it did not expect
            problem = prepare_error(str(e) if isinstance(e, Invalid) else e)
            routing_error = f"{option} failed: {problem}"[:500]
        if order_key is None and source_config.object_id is not None:
            object_id = source_config.object_id(event)

    def fingerprint_under(form: str) -> Fingerprint | None:
        if form == RAW:
            return fingerprint_raw(event.data)
        current_paths = source_config.excluded_paths
        schemes = {
            **(fingerprint_schemes or {}),
            fingerprint_scheme_name(()): (),
            fingerprint_scheme_name(current_paths): current_paths,
        }
        if form not in schemes:
            return None
        fingerprint = fingerprint_event(event, schemes[form])
        return fingerprint if fingerprint.form == form else None

    return NewReceipt(
        event=event,
        verified=verified,
        disposition=disposition,
        fingerprint=fingerprint_event(event, source_config.excluded_paths),
        fingerprint_under=fingerprint_under,
        handlers=routes(event) if isinstance(disposition, AcceptedEvent) else (),
        owner=source_config.owner,
        excluded_paths=source_config.excluded_paths,
        order_key=order_key,
        object_id=object_id,
        tell_apart=source_config.tell_apart,
        batch_handlers=source_config.batch_handlers,
        tenant=tenant,
        routing_error=routing_error,
        lacks_tenant=source_config.tenant is not None and tenant is None,
    )


def route(conn: Connection, arrivals: Sequence[NewReceipt]) -> list[NewReceipt]:
    """Return the events, adding the handlers that other deployed application versions registered.

    During a rolling deployment, this process may receive an event that only a newer or older
    version of the application handles. Such an event is marked as accepted too.
    """
    topics = {topic for arrival in arrivals for topic in topics_to_route(arrival)}
    subscribers = Subscribers(conn, topics)
    routed = []
    for arrival in arrivals:
        disposition = arrival.disposition
        handlers = arrival.handlers if isinstance(disposition, AcceptedEvent) else ()
        if own_topics := topics_to_route(arrival):
            handlers = subscribers.including(handlers, *own_topics)
            if handlers and arrival.routing_error is not None:
                disposition = QuarantinedEvent(QuarantineReason.POLICY_HOLD, arrival.routing_error)
            elif handlers and not isinstance(disposition, AcceptedEvent):
                disposition = AcceptedEvent(arrival.event.data)
        routed.append(replace(arrival, disposition=disposition, handlers=handlers))
    return routed


def topics_to_route(arrival: NewReceipt) -> set[str]:
    """Return the topics whose subscribers, in any release, must get a task for an event."""
    disposition = arrival.disposition
    may_have_handler = isinstance(disposition, AcceptedEvent) or _lacks_handler(disposition)
    if arrival.is_routed or not may_have_handler:
        return set()
    versions = (None, arrival.event.schema_version)
    return {event_topic(arrival.verified.source, arrival.event.type, one) for one in versions}


def _lacks_handler(disposition: Disposition) -> bool:
    return disposition == TYPE_IGNORED or (
        isinstance(disposition, QuarantinedEvent) and disposition.reason in _NO_HANDLER_REASONS
    )


class OrderPosition(NamedTuple):
    """An event's sequence number within its ordering key, such as a customer id.

    Events with the same key are handled in sequence number order. All handlers of an event use the
    same number.
    """

    domain: str
    key: str
    """A keyed digest, because an order key may be personal data and is never erased."""
    seq: int


def encode_headers(arrival: NewReceipt) -> str:
    """Return an event's request headers as the JSON that its receipt stores."""
    return json.dumps(dict(arrival.event.headers))


def stored_headers(column: str | None) -> dict[str, str]:
    """Decode an event's request headers from the JSON stored in the database.

    Return an empty dict if they were erased or cannot be decrypted.
    """
    return json.loads(column) if column and column.startswith("{") else {}
