"""From the bytes of an authentic delivery to events with an identity.

Called after authentication only: nothing of a body is looked at before.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import Final

from landed.effects.database.text import is_storable, storable
from landed.shared.fingerprint import NotExactError, parse_json
from landed.webhooks.deliveries import cloudevents
from landed.webhooks.deliveries.classify import fingerprint_data
from landed.webhooks.deliveries.events import DeliveredEvent, IdentityRule, RejectedDelivery
from landed.webhooks.deliveries.producers import Producer
from landed.webhooks.deliveries.signatures import StandardScheme
from landed.webhooks.vendors import Provider
from landed.webhooks.vendors.vendor import ProviderEvent, unparseable

Headers = Mapping[str, Sequence[str]]
"""By lower-case name, every line of each."""

_NOT_EXACT: Final = frozenset({"repeated_member", "number_out_of_domain"})
"""The body parses, but does not say one thing: it has an identity and is set aside."""


def read_events(
    producer: Producer, headers: Headers, body: bytes
) -> tuple[DeliveredEvent, ...] | RejectedDelivery:
    """Read the events of a delivery by the producer's identity rule.

    An identity is a claim within the producer's own namespace and nowhere else (rule H3).
    """
    if isinstance(producer.authentication, Provider):
        return read_vendor_events(producer.authentication, headers, body)
    encoding = headers.get("content-encoding", ())
    if any(line.strip().lower() not in ("", "identity") for line in encoding):
        return RejectedDelivery(
            status=415, reason="media_type", detail="a compressed body is not read"
        )
    try:
        if producer.identity is IdentityRule.CLOUDEVENTS:
            events = _cloudevents(producer, headers, body)
        else:
            event = _webhook(producer, headers, body)
            events = event if isinstance(event, RejectedDelivery) else (event,)
    except (ValueError, OverflowError, RecursionError):
        # Texts that are no Unicode, numbers no machine holds, times before all time.
        return _bad("the delivery holds a value that cannot be read")
    if isinstance(events, RejectedDelivery):
        return events
    for found in events:
        if not all(map(is_storable, _texts(found))):
            return _bad("an attribute holds a character that no text has")
    return events


def _texts(event: DeliveredEvent) -> list[str]:
    wanted = (
        event.source,
        event.id,
        event.type,
        event.schema_version,
        event.subject,
        event.sequence,
        event.content_type,
    )
    return [text for text in wanted if text is not None]


def _cloudevents(
    producer: Producer, headers: Headers, body: bytes
) -> tuple[DeliveredEvent, ...] | RejectedDelivery:
    if not cloudevents.is_cloudevent(headers):
        kind = cloudevents.media_type(headers)
        if kind.startswith("application/cloudevents"):
            return RejectedDelivery(
                status=415, reason="media_type", detail="only the JSON format is read"
            )
    if cloudevents.is_binary(headers) and not producer.accepts_unsigned_attributes:
        # One captured delivery could be sent again as many events, or as one of another meaning.
        return RejectedDelivery(
            status=400,
            reason="unsigned_attributes",
            detail="the signature does not cover ce- headers: send the event in structured mode, or "
            "declare the producer with accepts_unsigned_attributes=True",
        )
    return cloudevents.read(headers, body, depth_max=producer.depth_max)


def read_vendor_events(
    vendor: Provider, headers: Headers, body: bytes
) -> tuple[DeliveredEvent, ...]:
    """Parse an authentic delivery. Bytes that are not an event are returned with a ``parse_error`` (rule H45)."""
    content_type = next(map(storable, headers.get("content-type", ())), None)

    def delivered(event: ProviderEvent) -> DeliveredEvent:
        data = body if event.data is None else event.data
        found = DeliveredEvent(
            source=event.source or vendor.name,
            id=event.id,
            identity_rule=IdentityRule.FIELD if event.error is None else IdentityRule.DERIVED,
            type=event.type[:200],
            schema_version=event.version,
            subject=event.about,
            occurred_us=event.occurred_us,
            sequence=event.sequence,
            content_type=content_type,
            data=data,
            parse_error=event.error,
        )
        limit = cloudevents.TEXT_CHARS_MAX
        if max(len(found.id), len(found.schema_version or "")) > limit:
            return delivered(
                unparseable(data, f"The id or version has more than {limit} characters.")
            )
        if not all(map(is_storable, _texts(found))):
            return delivered(
                unparseable(data, "An attribute contains a NUL or an unpaired surrogate.")
            )
        return found

    return tuple(map(delivered, vendor.read(headers, body)))


def _webhook(
    producer: Producer, headers: Headers, body: bytes
) -> DeliveredEvent | RejectedDelivery:
    kind = cloudevents.media_type(headers)
    opaque = next((name for name, declared in producer.types.items() if declared.is_opaque), None)
    if opaque is None and kind and kind != "text/plain" and not kind.endswith(("/json", "+json")):
        return RejectedDelivery(status=415, reason="media_type", detail="this producer sends JSON")
    document = _document(body, producer.depth_max)
    if isinstance(document, RejectedDelivery) and (
        opaque is None or producer.identity is IdentityRule.FIELD
    ):
        return document
    id = _identity(producer, headers, body, document)
    if isinstance(id, RejectedDelivery):
        return id
    if isinstance(document, RejectedDelivery):
        event_type: object = opaque
        occurred = None
    else:
        event_type = _at(document, producer.type_field)
        occurred = _at(document, ("timestamp",))
    return DeliveredEvent(
        source=producer.namespace,
        id=id,
        identity_rule=producer.identity,
        # Authentic and identified, but without a type that we know: set aside, never dropped.
        type=event_type[:200] if isinstance(event_type, str) else "",
        occurred_us=cloudevents.timestamp_us(occurred) if isinstance(occurred, str) else None,
        content_type=headers.get("content-type", (None,))[0],
        data=body,
    )


def _identity(
    producer: Producer, headers: Headers, body: bytes, document: object
) -> str | RejectedDelivery:
    match producer.identity:
        case IdentityRule.WEBHOOK_ID:
            scheme = producer.authentication
            name = scheme.headers[0].lower() if isinstance(scheme, StandardScheme) else "webhook-id"
            lines = headers.get(name, ())
            id: object = lines[0] if len(lines) == 1 else None
        case IdentityRule.FIELD:
            id = _at(document, producer.identity_field)
            if isinstance(id, _Number):
                id = id.text
        case _:
            id = fingerprint_data(body, producer.excluded_paths).digest.hex()
    if not isinstance(id, str) or not id:
        return _bad("the delivery has no id, or more than one")
    if len(id) > cloudevents.TEXT_CHARS_MAX:
        return _bad(f"the id is longer than {cloudevents.TEXT_CHARS_MAX} characters")
    return id


class _Members(list[tuple[str, object]]):
    """An object with its members as written, so that one that occurs twice is seen."""


class _Number:
    """A number as it is spelled; no double comes between us and a producer's id."""

    __slots__ = ("text",)

    def __init__(self, text: str) -> None:
        self.text = text


def _document(body: bytes, depth_max: int) -> object | RejectedDelivery:
    try:
        parse_json(body, depth_max=depth_max)
    except NotExactError as e:
        if e.reason not in _NOT_EXACT:
            return _bad(f"the body is not a JSON document ({e.reason})")
    # ValueError where it was refused before its end was read.
    document: object = json.loads(
        body.decode(), object_pairs_hook=_Members, parse_int=_Number, parse_float=_Number
    )
    return document


def _at(document: object, path: tuple[str, ...]) -> object:
    """The one value at a path; None if there is none, or more than one."""
    for name in path:
        if not isinstance(document, _Members):
            return None
        found = [value for member, value in document if member == name]
        if len(found) != 1:
            return None
        document = found[0]
    return document


def _bad(detail: str) -> RejectedDelivery:
    return RejectedDelivery(status=400, reason="bad_syntax", detail=detail)
