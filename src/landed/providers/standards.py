"""Providers for Standard Webhooks and CloudEvents, and for senders with a custom scheme."""

from __future__ import annotations

import base64
import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Any, Final

from landed._internal.signing_keys import SigningKey
from landed._internal.times import to_datetime_or_none
from landed.inbox import events as cloudevents
from landed.inbox import signatures
from landed.inbox.events import RejectedDelivery, Verified
from landed.inbox.provider import (
    Headers,
    Provider,
    ProviderEvent,
    line,
    members,
    notice,
    text,
    unparseable,
)
from landed.inbox.signatures import Authentication
from landed.worker.definitions.registry import ReceivedEvent

_TYPE_FIELDS: Final = ("type", "event_type", "eventType")


class StandardWebhooks(Provider):
    """A sender that follows standardwebhooks.com, such as Svix. The secret has the form ``whsec_…``.

    Args:
        secret: See ``Provider``. For asymmetric signatures, the public key in the form ``whpk_…``.
        type_field: The top-level field that holds the event type. By default, the first of ``type``,
            ``event_type`` and ``eventType`` that the body has.
        subject: See ``Provider``.
        name: See ``Provider``.
        headers: See ``Provider``.
    """

    name = "webhooks"
    object_path = ("data",)
    time_member = "timestamp"
    stored_headers = ("svix-id",)

    def __init__(
        self,
        secret: str | Sequence[str] | None = None,
        *,
        type_field: str | None = None,
        subject: str | Sequence[str] = (),
        name: str | None = None,
        headers: Sequence[str] = (),
    ) -> None:
        super().__init__(secret, subject=subject, name=name, headers=headers)
        self._type_fields = _TYPE_FIELDS if type_field is None else (type_field,)

    def verify(
        self, headers: Headers, body: bytes, now: datetime, *, is_stale_approved: bool = False
    ) -> Verified | RejectedDelivery:
        """Verify a Standard Webhooks signature, sent in either ``webhook-*`` or ``svix-*`` headers."""
        return super().verify(_standard(headers), body, now, is_stale_approved=is_stale_approved)

    def _scheme(self, keys: tuple[SigningKey, ...]) -> Authentication:
        # Anyone could forge an HMAC whose secret is a public key.
        keys = tuple(
            SigningKey(id=key.id, public=key.secret) if key.secret.startswith(b"whpk_") else key
            for key in keys
        )
        if any(key.public for key in keys):
            self._check_ed25519 = signatures.find_ed25519_check()
        return signatures.StandardScheme(keys=keys)

    def _split(self, body: bytes) -> tuple[bytes, ...]:
        return (body,)

    def _identify(self, headers: Headers, data: bytes, document: Any) -> ProviderEvent:  # noqa: ARG002
        field = next((name for name in self._type_fields if name in document), None)
        if field is None:
            raise ValueError(
                f"The body has no field {self._type_fields[0]!r}. Set type_field= to the "
                "field that holds the event type."
            )
        return ProviderEvent(line(_standard(headers), "webhook-id"), text(document[field]))

    def _delivery(self, type: str, document: Any, id: str) -> tuple[dict[str, str], bytes]:
        return {}, json.dumps({**document, "id": id, self._type_fields[0]: type}).encode()


Svix = StandardWebhooks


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
        if not cloudevents.is_binary(headers):
            return super().read(headers, body)
        try:
            return super().read(headers, self._structured(headers, body))
        except (ValueError, RecursionError) as e:
            return (unparseable(body, e),)

    def _structured(self, headers: Headers, body: bytes) -> bytes:
        """Convert a CloudEvent with its attributes in ``ce-*`` headers to one JSON document.

        Handlers then receive the same format whichever way the event was sent.
        """
        if not self._accepts_binary:
            raise ValueError(
                "The CloudEvent is in binary mode, where the signature does not cover its "
                "attributes. To accept it, use CloudEvents(binary=True)."
            )
        found = cloudevents.read(headers, body)
        if isinstance(found, RejectedDelivery):
            raise ValueError(found.detail)  # noqa: TRY004
        document: dict[str, Any] = {
            name.removeprefix("ce-"): cloudevents.header_value(lines[0])
            for name, lines in headers.items()
            if name.startswith("ce-")
        }
        content_type = document["datacontenttype"] = found[0].content_type
        if body and cloudevents.is_json(content_type or "application/json"):
            document["data"] = json.loads(body)
        elif body:
            document["data_base64"] = base64.b64encode(body).decode()
        return json.dumps(document, sort_keys=True).encode()

    def _split(self, body: bytes) -> tuple[bytes, ...]:
        return members(body)

    def _events(self, headers: Headers, data: bytes) -> Sequence[ProviderEvent]:  # noqa: ARG002
        found = cloudevents.read({"content-type": [cloudevents.STRUCTURED]}, data)
        if isinstance(found, RejectedDelivery):
            raise ValueError(found.detail)  # noqa: TRY004
        (event,) = found
        subject = self.subject_of(self.document(data)) if self._subjects else None
        return [
            ProviderEvent(
                event.id,
                event.type,
                event_source=event.event_source,
                data=data,
                subject=subject or event.subject,
                version=event.schema_version,
                occurred_at=to_datetime_or_none(event.occurred_us),
                sequence=event.sequence,
            )
        ]

    def _delivery(self, type: str, document: Any, id: str) -> tuple[dict[str, str], bytes]:
        event = {"specversion": "1.0", "source": "/", **document, "id": id, "type": type}
        return {"content-type": cloudevents.STRUCTURED}, json.dumps(event).encode()


class Webhook(Provider):
    """A webhook provider for a sender without built-in support, defined by two functions.

    Both functions receive the request's headers, by lower-case name, and its raw body.

    Args:
        name: The source's name. It must not change after deployment.
        verify: Returns ``True`` if the delivery is authentic. Any other value rejects it with
            status 401, and an exception with 503.
        read: Returns the event's id and type, both taken from data that ``verify`` covers, as a pair
            or a ``ProviderEvent``. For a batch it returns a list of ``ProviderEvent``, each with its
            own ``data``. If it raises, the delivery is quarantined.
        headers: Names of the request headers to store and to pass to handlers. Include those that
            ``read`` uses, so that a quarantined delivery can be parsed again.
        change_notices: The sender says only that an object has changed, with the same body each time.
            ``read`` then returns the object's id instead of an event's. Every delivery is handled,
            one at a time for each object, and the handler fetches the object's current state.
    """

    def __init__(
        self,
        name: str,
        *,
        verify: Callable[[Mapping[str, str], bytes], bool],
        read: Callable[
            [Mapping[str, str], bytes], tuple[str, str] | ProviderEvent | list[ProviderEvent]
        ],
        headers: Sequence[str] = (),
        change_notices: bool = False,
    ) -> None:
        super().__init__(name=name, headers=headers)
        self.sends_notices = change_notices
        self._verify, self._read = verify, read
        self.has_configured_secret = True

    def load(self, environ: Mapping[str, str]) -> None:
        """Load no signing secret, because a custom webhook's ``verify`` function manages its own."""

    def verify(
        self,
        headers: Headers,
        body: bytes,
        now: datetime,  # noqa: ARG002
        *,
        is_stale_approved: bool = False,  # noqa: ARG002
    ) -> Verified | RejectedDelivery:
        """Authenticate a delivery with the application's ``verify`` function."""
        if self._verify(_joined(headers), body) is True:
            return Verified(source=self.name, key_id="own", method="own")
        return RejectedDelivery(
            status=401, reason="unauthenticated", detail="its verify function did not return True"
        )

    def without_unsigned(self, event: ReceivedEvent[Any]) -> ReceivedEvent[Any]:
        """Remove nothing, because only the application knows what its ``verify`` function covers.

        :meta private:
        """
        return event

    def document(self, data: bytes) -> Any:
        """Parse a webhook's body as JSON. Return the raw bytes if the body is not JSON."""
        try:
            return json.loads(data)
        except (ValueError, RecursionError):
            return data

    def _split(self, body: bytes) -> tuple[bytes, ...]:
        return (body,)

    def _events(self, headers: Headers, data: bytes) -> Sequence[ProviderEvent]:
        found = self._read(_joined(headers), data)
        if isinstance(found, ProviderEvent):
            found = [found]
        events = found if isinstance(found, list) else [ProviderEvent(*found)]
        return [self._checked(event, data) for event in events]

    def _checked(self, event: ProviderEvent, body: bytes) -> ProviderEvent:
        try:
            event = replace(event, id=text(event.id), type=text(event.type))
        except ValueError as e:
            return unparseable(event.data or body, e)
        return notice(event) if self.sends_notices else event


def _standard(headers: Headers) -> Headers:
    """Return the ``svix-*`` signature headers under their standard ``webhook-*`` names.

    Without a ``svix-id`` header, the headers are returned unchanged.
    """
    if "svix-id" not in headers:
        return headers
    return {f"webhook-{name}": headers.get(f"svix-{name}", ()) for name in _SIGNED}


_SIGNED = ("id", "timestamp", "signature")


def _joined(headers: Headers) -> dict[str, str]:
    return {name: ", ".join(lines) for name, lines in headers.items()}
