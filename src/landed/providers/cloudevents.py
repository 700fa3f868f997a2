"""CloudEvents over HTTP."""

from __future__ import annotations

import base64
import json
from collections.abc import Sequence
from typing import Any

from landed.base.times import to_datetime_or_none
from landed.inbox.cloudevents import (
    STRUCTURED,
    header_value,
    is_binary,
    is_json_type,
    parse_cloudevents,
)
from landed.inbox.delivery_parts import Headers, split_json_array
from landed.inbox.events import RejectedDelivery
from landed.inbox.provider import ProviderEvent, unparseable
from landed.providers.standard_webhooks import StandardWebhooks


class CloudEvents(StandardWebhooks):
    """A webhook provider for CloudEvents 1.0 with Standard Webhooks signatures.

    A request may contain one event or a batch. Events with the same ``partitionkey`` are handled in order.

    Args:
        secret: See ``Provider``.
        binary: Also accept CloudEvents' binary mode, in which the event's id and type are
            in ``ce-*`` headers. These headers are not signed, so for five minutes an
            attacker can resend a captured request with another id or type. By default,
            binary-mode requests are quarantined: stored, but not passed to handlers.
        origins: The senders that may complete the CloudEvents validation handshake, as
            named in its ``WebHook-Request-Origin`` header.
        subject: See ``Provider``. By default, the event's ``subject``.
        name: See ``Provider``.
        headers: See ``Provider``.
    """

    name = "cloudevents"
    time_member = "time"
    order_member = "partitionkey"
    # A sender may give each attempt its own trace, and an outbox's release decides how it numbers.
    volatile_paths = (("sequence",), ("sequencetype",), ("traceparent",), ("tracestate",))

    def __init__(
        self,
        secret: str | Sequence[str] | None = None,
        *,
        binary: bool = False,
        origins: Sequence[str] = (),
        subject: str | Sequence[str] = (),
        name: str | None = None,
        headers: Sequence[str] = (),
    ) -> None:
        super().__init__(secret, subject=subject, name=name, headers=headers)
        self._accepts_binary = binary
        self.origins = frozenset([origins] if isinstance(origins, str) else origins)

    def read(self, headers: Headers, body: bytes) -> tuple[ProviderEvent, ...]:
        """Return the CloudEvents in a webhook request.

        The body may be one JSON event, a JSON array of events, or the data of one event whose
        attributes are in ``ce-*`` headers.
        """
        if not is_binary(headers):
            return super().read(headers, body)
        try:
            return super().read(headers, self._to_structured(headers, body))
        except (ValueError, RecursionError) as e:
            return (unparseable(body, e),)

    def _to_structured(self, headers: Headers, body: bytes) -> bytes:
        """Convert a CloudEvent with its attributes in ``ce-*`` headers to one JSON document.

        Handlers then receive the same format whichever way the event was sent.
        """
        if not self._accepts_binary:
            raise ValueError(
                "The CloudEvent is in binary mode, where the signature does not cover its "
                "attributes. To accept it, use CloudEvents(binary=True)."
            )
        events = parse_cloudevents(headers, body)
        if isinstance(events, RejectedDelivery):
            raise ValueError(events.detail)  # noqa: TRY004
        document: dict[str, Any] = {
            name.removeprefix("ce-"): header_value(lines[0])
            for name, lines in headers.items()
            if name.startswith("ce-")
        }
        content_type = events[0].content_type
        document["datacontenttype"] = content_type
        if body and is_json_type(content_type or "application/json"):
            document["data"] = json.loads(body)
        elif body:
            document["data_base64"] = base64.b64encode(body).decode()
        return json.dumps(document, sort_keys=True).encode()

    def _split(self, body: bytes) -> tuple[bytes, ...]:
        return split_json_array(body)

    def _parse_events(self, headers: Headers, data: bytes) -> Sequence[ProviderEvent]:  # noqa: ARG002
        events = parse_cloudevents({"content-type": [STRUCTURED]}, data)
        if isinstance(events, RejectedDelivery):
            raise ValueError(events.detail)  # noqa: TRY004
        (event,) = events
        subject = self.subject_of(self.document(data)) if self._subjects else None
        return [
            ProviderEvent(
                event.id,
                event.type,
                event_source=event.event_source,
                data=data,
                subject=subject or event.subject,
                schema_version=event.schema_version,
                occurred_at=to_datetime_or_none(event.occurred_us),
                sequence=event.sequence,
            )
        ]

    def _build_test_delivery(
        self, type: str, document: Any, id: str
    ) -> tuple[dict[str, str], bytes]:
        event = {"specversion": "1.0", "source": "/", **document, "id": id, "type": type}
        return {"content-type": STRUCTURED}, json.dumps(event).encode()
