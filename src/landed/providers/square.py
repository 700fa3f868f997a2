"""Square's webhooks."""

from __future__ import annotations

from landed._internal.signing_keys import SigningKey
from landed.inbox.provider import (
    Provider,
)
from landed.inbox.signatures import Authentication, HmacScheme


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

    def _create_scheme(self, keys: tuple[SigningKey, ...]) -> Authentication:
        return HmacScheme(
            keys=keys,
            header="x-square-hmacsha256-signature",
            prefixes=("",),
            timestamp_prefix=None,
            intro=self.url.encode(),
            encoding="base64",
        )
