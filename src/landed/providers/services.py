"""Webhook providers for payments, shops, messaging, support and code hosting."""

from __future__ import annotations

import base64
import json
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Any, Final, Literal
from urllib.parse import urlencode, urlsplit

from landed._internal.config import unwrap_setting
from landed._internal.errors import ConfigurationError, require_package
from landed._internal.signing_keys import SigningKey
from landed._internal.times import check_aware, to_unix_us
from landed.effects.api import Api
from landed.inbox import signatures
from landed.inbox.events import QUERY, RejectedDelivery, Verified
from landed.inbox.provider import (
    EventList,
    Headers,
    Mode,
    Provider,
    ProviderEvent,
    digest,
    form,
    text,
)
from landed.inbox.signatures import Authentication, HmacScheme
from landed.providers.stripe_api import StripeApi, StripeEvents
from landed.worker.definitions.registry import ReceivedEvent

# --- Payments and shops


class Stripe(Provider):
    """Stripe webhooks. Events are deduplicated by their ``id``.

    ``secret`` is the endpoint's signing secret, and defaults to ``STRIPE_WEBHOOK_SECRET``. Only
    catching up needs ``api_key``, which defaults to ``STRIPE_API_KEY``, or to ``NAME_API_KEY`` for a
    source with another name. See ``Provider`` for the other arguments.
    """

    name = "stripe"
    object_path = ("data", "object")
    version_member = "api_version"
    time_member = "created"
    retry_period = timedelta(days=3)
    subjects = ("{client_reference_id}", "{metadata.order_id}")
    volatile_paths = (("pending_webhooks",),)
    has_modes = True

    def __init__(
        self,
        secret: str | Sequence[str] | None = None,
        *,
        api_key: str | None = None,
        url: str | None = None,
        subject: str | Sequence[str] = (),
        name: str | None = None,
        headers: Sequence[str] = (),
        mode: Mode | None = None,
    ) -> None:
        super().__init__(secret, url=url, subject=subject, name=name, headers=headers, mode=mode)
        self._api_key = unwrap_setting(api_key)

    def mode_of(self, document: Any, headers: Mapping[str, str]) -> Mode | None:  # noqa: ARG002
        """Read ``livemode``. A live Connect endpoint receives both (docs.stripe.com/connect/webhooks).

        :meta private:
        """
        is_live = document.get("livemode")
        return None if is_live is None else "live" if is_live else "test"

    def create_event_list(self) -> EventList:
        """Return the account's list of events.

        :meta private:
        """
        return StripeEvents(self.name, self._api_key)

    @staticmethod
    def api(
        key: str | None = None,
        *,
        url: str | None = None,
        rate_limit: float | None = None,
        concurrency: int | None = None,
        http: Literal["httpx", "aiohttp"] = "httpx",
    ) -> Api:
        """Return the Stripe API definition to pass to ``@landed.effect`` for calls to Stripe.

        ``key`` defaults to the ``STRIPE_API_KEY`` environment variable. ``url`` is the base URL of a
        local fake, and defaults to ``STRIPE_API_URL`` or else to Stripe's own. See :class:`Api` for
        ``rate_limit``, ``concurrency`` and ``http``.
        """
        return StripeApi(key, url=url, rate_limit=rate_limit, concurrency=concurrency, http=http)

    def _scheme(self, keys: tuple[SigningKey, ...]) -> Authentication:
        return HmacScheme(keys=keys, header="stripe-signature")


class Paddle(Provider):
    """Paddle Billing webhooks. The secret is the notification destination's secret key.

    Events are deduplicated by their ``event_id``. A replay from Paddle has a new
    ``notification_id``, and is a duplicate.
    """

    # developer.paddle.com/webhooks/signature-verification and /about/respond-to-webhooks
    name = "paddle"
    id_member = "event_id"
    type_member = "event_type"
    time_member = "occurred_at"
    version_header = "paddle-version"
    stored_headers = (version_header,)
    object_path = ("data",)
    retry_period = timedelta(days=3)
    subjects = ("{custom_data.order_id}", "{id}")
    volatile_paths = (("notification_id",),)
    has_modes = True

    def mode_of(self, document: Any, headers: Mapping[str, str]) -> Mode | None:  # noqa: ARG002
        """Recognize an event of the simulator, which may name a real transaction.

        :meta private:
        """
        return "test" if str(document.get("event_id")).startswith("ntfsimevt_") else None

    def _scheme(self, keys: tuple[SigningKey, ...]) -> Authentication:
        return HmacScheme(
            keys=keys,
            header="paddle-signature",
            prefixes=("h1=",),
            timestamp_prefix="ts=",
            separator=";",
            joiner=b":",
        )


class Square(Provider):
    """Square webhooks. The secret is the subscription's signature key.

    Square signs the URL and the body, but no timestamp. A replayed delivery is therefore accepted,
    and deduplicated by its ``event_id``.
    """

    name = "square"
    id_member = "event_id"
    time_member = "created_at"
    version_header = "square-version"
    stored_headers = ("square-version", "square-environment", "square-subscription-id")
    object_path = ("data", "object")
    subjects = ("{payment.reference_id}", "{payment.order_id}")
    signs_url = True

    def _scheme(self, keys: tuple[SigningKey, ...]) -> Authentication:
        return HmacScheme(
            keys=keys,
            header="x-square-hmacsha256-signature",
            prefixes=("",),
            timestamp_prefix=None,
            intro=self.url.encode(),
            encoding="base64",
        )


class Paystack(Provider):
    """Paystack webhooks. The secret is your API secret key, ``sk_live_…``.

    Paystack signs no timestamp, and its events have no id. Deliveries with identical bodies are
    therefore treated as one event.
    """

    name = "paystack"
    id_member = ""
    type_member = "event"
    object_path = ("data",)
    subjects = ("{reference}",)

    def _scheme(self, keys: tuple[SigningKey, ...]) -> Authentication:
        return HmacScheme(
            keys=keys,
            header="x-paystack-signature",
            prefixes=("",),
            timestamp_prefix=None,
            algorithm="sha512",
        )


class Shopify(Provider):
    """Shopify webhooks. The secret is the app's client secret.

    Shopify signs only the body, so a captured delivery can be replayed with another event id.
    """

    name = "shopify"
    id_headers = ("x-shopify-event-id", "x-shopify-webhook-id")
    type_header = "x-shopify-topic"
    version_header = "x-shopify-api-version"
    time_header = "x-shopify-triggered-at"
    stored_headers = (
        *id_headers,
        type_header,
        version_header,
        time_header,
        "x-shopify-shop-domain",
        "x-shopify-test",
    )
    subjects = ("{name}",)
    has_modes = True

    def mode_of(self, document: Any, headers: Mapping[str, str]) -> Mode | None:
        """Recognize a test order or transaction, and the admin's test notification.

        :meta private:
        """
        is_test = document.get("test") is True or headers.get("x-shopify-test") == "true"
        return "test" if is_test else None

    def _identify(self, headers: Headers, data: bytes, document: Any) -> ProviderEvent:
        # One action of a merchant triggers several topics with the same event id.
        event = super()._identify(headers, data, document)
        return replace(event, event_source=f"{self.name}/{event.type[:200]}")

    def _scheme(self, keys: tuple[SigningKey, ...]) -> Authentication:
        return HmacScheme(
            keys=keys,
            header="x-shopify-hmac-sha256",
            prefixes=("",),
            timestamp_prefix=None,
            encoding="base64",
        )


# --- Messaging, support and code hosting


class GitHub(Provider):
    """GitHub webhooks. Events are deduplicated by the ``X-GitHub-Delivery`` header.

    GitHub signs only the body, so a captured delivery can be replayed with another id.
    """

    name = "github"
    id_headers = ("x-github-delivery",)
    type_header = "x-github-event"
    stored_headers = (
        *id_headers,
        type_header,
        "x-github-hook-id",
        "x-github-hook-installation-target-id",
        "x-github-hook-installation-target-type",
        "x-github-enterprise-host",
    )
    ignored = ("ping",)
    max_body_bytes = 25 * 1024 * 1024
    subjects = (
        "{repository.full_name}#{issue.number}",
        "{repository.full_name}#{pull_request.number}",
        "{repository.full_name}",
    )

    def document(self, data: bytes) -> Any:
        """Parse a GitHub webhook's body: JSON, or a form with JSON in the field ``payload``."""
        return json.loads(form(data)["payload"] if data.startswith(b"payload=") else data)

    def _scheme(self, keys: tuple[SigningKey, ...]) -> Authentication:
        return HmacScheme(
            keys=keys, header="x-hub-signature-256", prefixes=("sha256=",), timestamp_prefix=None
        )


class Slack(Provider):
    """Slack events, interactions and slash commands. The secret is the app's signing secret.

    All three may use the same URL. The event type is Slack's, such as ``app_mention`` or
    ``block_actions``, or the name of a command, such as ``/deploy``. Interactions and commands have
    no id, so they are deduplicated by their body.
    """

    name = "slack"
    object_path = ("event",)
    time_member = "event_time"
    challenge_type = "url_verification"

    def document(self, data: bytes) -> Any:
        """Parse a Slack request's body.

        Return the JSON of an event, the ``payload`` field of an interaction, or the form fields of
        a slash command.
        """
        try:
            return json.loads(data)
        except ValueError:
            fields = form(data)
        return json.loads(fields["payload"]) if "payload" in fields else fields

    def _scheme(self, keys: tuple[SigningKey, ...]) -> Authentication:
        return HmacScheme(
            keys=keys,
            header="x-slack-signature",
            prefixes=("v0=",),
            timestamp_header="x-slack-request-timestamp",
            intro=b"v0:",
            joiner=b":",
        )

    def _event(self, data: bytes, document: Any) -> ProviderEvent:
        if "event_id" in document:
            return ProviderEvent(text(document["event_id"]), text(document["event"]["type"]))
        # This includes Slack's own notices, such as app_rate_limited.
        return ProviderEvent(
            digest(data), text(document["command" if "command" in document else "type"])
        )

    def _delivery(self, type: str, document: Any, id: str) -> tuple[dict[str, str], bytes]:
        if "command" in document:
            return {}, urlencode({**document, "test_id": id}).encode()
        if "event" not in document:
            return {}, urlencode({"payload": json.dumps({**document, "test_id": id})}).encode()
        event = {**document["event"], "type": type}
        made = {"type": "event_callback", **document, "event_id": id, "event": event}
        return {}, json.dumps(made).encode()


class Twilio(Provider):
    """Twilio webhooks for messages and calls. The secret is the account's auth token.

    The event type is derived from the status, such as ``message.received``, ``message.delivered``
    or ``call.completed``. Twilio signs the URL but no timestamp, and its events have no id.
    Deliveries with the same query and fields are therefore treated as one event. The response is
    always an empty ``<Response/>``, so use an effect to reply to a message.
    """

    name = "twilio"
    id_member = ""
    signs_url = True
    reply = ("text/xml", b"<Response/>")

    def document(self, data: bytes) -> Any:
        """Parse a Twilio webhook's body as form fields, or as JSON for Twilio Event Streams."""
        return json.loads(data) if _is_json(data) else form(data)

    def verify(
        self, headers: Headers, body: bytes, now: datetime, *, is_stale_approved: bool = False
    ) -> Verified | RejectedDelivery:
        """Verify a Twilio webhook's signature, as Twilio's SDK does.

        The signed URL is the configured webhook URL plus the request's query string.
        """
        scheme = self.authentication
        assert isinstance(scheme, HmacScheme), "created by _scheme"
        url = urlsplit(self.url)._replace(query=self._query(headers))
        if not headers.get(scheme.header):
            body = b""  # the signature covers the parsed form, so parse it only if there is one
        # Elsewhere in the query, the parameter could be a part of a signed form field.
        is_in_url = _is_json(body) and url.query.endswith(f"bodySHA256={digest(body)}")
        signed = b"" if is_in_url else self._signed(body)
        # Twilio signs the URL with its port for some products, and without it for others.
        host = url.netloc if url.port is None else url.netloc.rpartition(":")[0]
        port = url.port or (443 if url.scheme == "https" else 80)

        def check(netloc: str) -> Verified | RejectedDelivery:
            return signatures.verify(
                replace(scheme, intro=url._replace(netloc=netloc).geturl().encode()),
                source=self.name,
                headers=headers,
                body=signed,
                now_us=to_unix_us(check_aware("now", now)),
                is_stale_approved=is_stale_approved,
            )

        found = check(host)
        return found if isinstance(found, Verified) else check(f"{host}:{port}")

    def without_unsigned(self, event: ReceivedEvent[Any]) -> ReceivedEvent[Any]:
        """Keep the query string, which Twilio signs.

        :meta private:
        """
        return replace(event, headers={})

    def _query(self, headers: Headers) -> str:
        """Return the query string of the signed URL."""
        return next(iter(headers.get(QUERY, ())), urlsplit(self.url).query)

    def _scheme(self, keys: tuple[SigningKey, ...]) -> Authentication:
        return HmacScheme(
            keys=keys,
            header="x-twilio-signature",
            prefixes=("",),
            timestamp_prefix=None,
            intro=self.url.encode(),
            algorithm="sha1",
            encoding="base64",
        )

    def _signed(self, body: bytes) -> bytes:
        if _is_json(body):
            return f"{'&' if '?' in self.url else '?'}bodySHA256={digest(body)}".encode()
        try:
            fields = _parse_unverified_form(body)
        except ValueError:
            return b"\xff" + body  # Twilio signs only UTF-8, so the signature will not match
        return "".join(name + value for name, value in sorted(set(fields))).encode()

    def _identify(self, headers: Headers, data: bytes, document: Any) -> ProviderEvent:
        if _is_json(data):
            return ProviderEvent(text(document["id"]), text(document["type"]))
        if not document:
            raise ValueError(
                "The Twilio webhook's body has no form fields, so its event cannot be identified."
            )
        # Hash the signed content, not the body, whose fields an attacker could reorder.
        query = self._query(headers)
        id = digest((query and f"?{query}").encode() + self._signed(data))
        for field, subject in _TWILIO_STATUS.items():
            if field in document:
                return ProviderEvent(id, f"{subject}.{document[field]}")
        return ProviderEvent(id, document.get("EventType") or "other")

    def _delivery(self, type: str, document: Any, id: str) -> tuple[dict[str, str], bytes]:
        subject, _, status = type.partition(".")
        field = next((field for field, of in _TWILIO_STATUS.items() if of == subject), "EventType")
        fields = {**document, field: status if field != "EventType" else type, "test_id": id}
        return {"content-type": "application/x-www-form-urlencoded"}, urlencode(fields).encode()


def _parse_unverified_form(body: bytes) -> list[tuple[str, str]]:
    """Return a form's fields. Raise ``ValueError`` if it is malformed or has too many.

    ``parse_qsl`` builds an object for each escape, which takes 190 MB for a stranger's megabyte.
    """

    def unquote(part: str) -> str:
        escaped = part.replace("+", " ").replace("\\", "\\\\").replace("%", "\\x").encode()
        return escaped.decode("unicode_escape").encode("latin-1").decode(errors="replace")

    if body.count(b"&") >= _TWILIO_FIELDS_MAX:
        raise ValueError("The form has too many fields.")
    fields = [field.partition("=") for field in body.decode().split("&")]
    if not all(separator for _, separator, _ in fields):
        raise ValueError("A field of the form has no value.")
    return [(unquote(name), unquote(value)) for name, _, value in fields]


_TWILIO_FIELDS_MAX: Final = 1000
_TWILIO_STATUS: Final = {
    "MessageStatus": "message",
    "SmsStatus": "message",
    "RecordingStatus": "recording",
    "TranscriptionStatus": "transcription",
    "CallStatus": "call",
}
"""The fields that hold a status, most specific first, and their event type prefixes."""


class Zendesk(Provider):
    """Zendesk webhooks. Events are deduplicated by their ``id``.

    Event types start with ``zen:event-type:``. For a trigger or an automation, you define the JSON
    body in Zendesk. Include a ``type`` and an ``id``, such as
    ``{{ticket.id}}/{{ticket.updated_at_with_timestamp}}``.
    """

    name = "zendesk"
    time_member = "time"
    version_member = "zendesk_event_version"
    object_path = ("detail",)

    def _scheme(self, keys: tuple[SigningKey, ...]) -> Authentication:
        return HmacScheme(
            keys=keys,
            header="x-zendesk-webhook-signature",
            prefixes=("",),
            timestamp_header="x-zendesk-webhook-signature-timestamp",
            joiner=b"",
            encoding="base64",
        )


class SendGrid(Provider):
    """SendGrid's Event Webhook. The secret is its verification key. Needs the ``encryption`` extra.

    A delivery contains many events. Each is deduplicated by its ``sg_event_id`` and handled
    separately. The verification key is a public key and cannot sign, so use ``with_test_secret`` in
    tests.
    """

    name = "sendgrid"
    id_member = "sg_event_id"
    type_member = "event"
    time_member = "timestamp"

    def _scheme(self, keys: tuple[SigningKey, ...]) -> Authentication:
        require_package("cryptography", "verify SendGrid's webhooks")
        for key in keys:
            _public_key(key.secret)
        return HmacScheme(
            keys=keys,
            header="x-twilio-email-event-webhook-signature",
            prefixes=("",),
            timestamp_header="x-twilio-email-event-webhook-timestamp",
            joiner=b"",
            encoding="base64",
            public_key=_Ecdsa(),
            # SendGrid retries for a day, and does not document whether it signs each retry again.
            tolerance_s=86_400,
        )

    def _test_secret(self) -> str:
        require_package("cryptography", "sign SendGrid's webhooks")
        from cryptography.hazmat.primitives import serialization  # noqa: PLC0415  # an extra
        from cryptography.hazmat.primitives.asymmetric import ec  # noqa: PLC0415

        made = ec.generate_private_key(ec.SECP256R1()).private_bytes(
            serialization.Encoding.DER,
            serialization.PrivateFormat.PKCS8,
            serialization.NoEncryption(),
        )
        return base64.b64encode(made).decode()

    def _delivery(self, type: str, document: Any, id: str) -> tuple[dict[str, str], bytes]:
        headers, event = super()._delivery(type, document, id)
        return headers, b"[" + event + b"]\r\n"


class _Ecdsa:
    """The signature algorithm of SendGrid webhooks: ECDSA with SHA-256.

    Signing requires a private key, and is meant for tests.
    """

    def sign(self, secret: bytes, message: bytes) -> bytes:
        from cryptography.hazmat.primitives import hashes  # noqa: PLC0415
        from cryptography.hazmat.primitives.asymmetric import ec  # noqa: PLC0415

        private = _private_key(secret)
        if private is None:
            raise ConfigurationError(
                "sendgrid: a verification key cannot sign deliveries. In a test, use "
                "SendGrid().with_test_secret()."
            )
        made: bytes = private.sign(message, ec.ECDSA(hashes.SHA256()))
        return made

    def verify(self, public: bytes, signature: bytes, message: bytes) -> bool:
        from cryptography.exceptions import InvalidSignature  # noqa: PLC0415
        from cryptography.hazmat.primitives import hashes  # noqa: PLC0415
        from cryptography.hazmat.primitives.asymmetric import ec  # noqa: PLC0415

        try:
            _public_key(public).verify(signature, message, ec.ECDSA(hashes.SHA256()))
        except InvalidSignature:
            return False
        return True


def _private_key(key: bytes) -> Any:
    from cryptography.hazmat.primitives import serialization  # noqa: PLC0415

    try:
        return serialization.load_der_private_key(base64.b64decode(key), None)
    except ValueError:
        return None


def _public_key(key: bytes) -> Any:
    from cryptography.hazmat.primitives import serialization  # noqa: PLC0415

    private = _private_key(key)
    if private is not None:
        return private.public_key()
    try:
        return serialization.load_der_public_key(base64.b64decode(key))
    except ValueError:
        raise ConfigurationError(
            "sendgrid: the secret is not a valid verification key. Copy it from Settings > "
            "Mail Settings > Event Webhooks."
        ) from None


def _is_json(body: bytes) -> bool:
    return body.lstrip()[:1] in (b"{", b"[")
