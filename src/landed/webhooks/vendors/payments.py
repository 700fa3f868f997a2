"""Payments and shops."""

from __future__ import annotations

from typing import Any

from landed.effects.sending.api import Api
from landed.effects.sending.stripe_api import StripeApi
from landed.shared.signing_key import SigningKey
from landed.webhooks.deliveries.signatures import Authentication, HmacScheme
from landed.webhooks.vendors.vendor import Headers, Provider, ProviderEvent


class Stripe(Provider):
    """Events are known by their ``id``."""

    name = "stripe"
    object_path = ("data", "object")
    version_member = "api_version"
    time_member = "created"
    subjects = ("{client_reference_id}", "{metadata.order_id}")
    volatile_paths = (("pending_webhooks",),)

    @staticmethod
    def api(
        key: str | None = None, *, rate_limit: float | None = None, concurrency: int | None = None
    ) -> Api:
        """Return Stripe's API for ``@landed.effect``. The key defaults to ``STRIPE_API_KEY``.

        ``rate_limit`` and ``concurrency`` are those of :class:`Api`.
        """
        return StripeApi(key, rate_limit=rate_limit, concurrency=concurrency)

    def _scheme(self, keys: tuple[SigningKey, ...]) -> Authentication:
        return HmacScheme(keys=keys, header="stripe-signature")


class Square(Provider):
    """Events are known by their ``event_id``. The secret is the subscription's signature key.

    Square signs the address that it sends to and no time: a captured delivery can come again, and is
    known again by its id.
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
    """The secret is the one of its API, ``sk_live_…``.

    Paystack signs no time and gives events no id: the body identifies an event, so two deliveries of
    the same bytes are one.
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
    """Shopify signs the body only: a captured delivery can be sent again under another id."""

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

    def _identify(self, headers: Headers, data: bytes, document: Any) -> ProviderEvent:
        # One action of a merchant triggers several topics with the same event id.
        event = super()._identify(headers, data, document)
        return event._replace(source=f"{self.name}/{event.type[:200]}")

    def _scheme(self, keys: tuple[SigningKey, ...]) -> Authentication:
        return HmacScheme(
            keys=keys,
            header="x-shopify-hmac-sha256",
            prefixes=("",),
            timestamp_prefix=None,
            encoding="base64",
        )
