"""From the bytes of an authentic delivery to events with an identity.

Called after authentication only: nothing of a body is looked at before.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from landed.effects.database.text import is_storable, storable
from landed.webhooks.deliveries import cloudevents
from landed.webhooks.deliveries.events import DeliveredEvent, IdentityRule
from landed.webhooks.vendors import Provider
from landed.webhooks.vendors.vendor import ProviderEvent, unparseable

Headers = Mapping[str, Sequence[str]]
"""By lower-case name, every line of each."""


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
            subject=event.subject,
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
