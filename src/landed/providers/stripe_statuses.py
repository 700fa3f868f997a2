"""What the statuses of Stripe's payments, refunds and payouts mean for the write that returned them.

The paths and statuses follow the types in Stripe's Python SDK.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, Final
from urllib.parse import parse_qsl, quote, urlencode

import msgspec

from landed.effects.call.object_statuses import ObjectStatus, Progress, SentWrite
from landed.effects.call.results import Tracking

_PROGRESS: Final[Mapping[str, Mapping[str, Progress]]] = {
    "payment_intents": {
        "succeeded": Progress.SUCCEEDED,
        "requires_capture": Progress.SUCCEEDED,  # authorized, or captured in part
        "processing": Progress.PENDING,
        "requires_action": Progress.NEEDS_ACTION,
        "requires_confirmation": Progress.NEEDS_ACTION,
        "requires_payment_method": Progress.FAILED,
        "canceled": Progress.FAILED,
    },
    "charges": {
        "succeeded": Progress.SUCCEEDED,
        "pending": Progress.PENDING,
        "failed": Progress.FAILED,
    },
    "refunds": {
        "succeeded": Progress.SUCCEEDED,
        "pending": Progress.PENDING,
        "requires_action": Progress.PENDING,  # Stripe asks the customer for bank details
        "failed": Progress.FAILED,
        "canceled": Progress.FAILED,
    },
    "payouts": {
        "paid": Progress.SUCCEEDED,
        "pending": Progress.PENDING,
        "in_transit": Progress.PENDING,
        "failed": Progress.FAILED,
        "canceled": Progress.FAILED,
    },
}
"""By collection and status, for an object whose payment has been attempted."""
_MOVES_MONEY: Final = re.compile(
    r"/v1/(?:(payment_intents)(?:/[^/]+/(?:confirm|capture))?"
    r"|(charges)(?:/[^/]+/capture)?"
    r"|(?:charges/[^/]+/)?(refunds)"
    r"|(payouts)(?:/[^/]+/reverse)?)/?\Z"
)
"""The writes that start a payment, a refund or a payout. An update or a cancellation is complete with its 200."""
_UNCONFIRMED: Final = ("requires_payment_method", "requires_confirmation")
_SCOPE_HEADERS: Final = ("stripe-account", "stripe-context", "stripe-version")


class _StripeObject(msgspec.Struct):
    id: str | None = None
    status: str | None = None
    last_payment_error: Any = None


def read_write(write: SentWrite, body: bytes, authorization: str | None) -> ObjectStatus | None:
    """Return the state of the object that a write has returned. ``authorization`` is the ``Api``'s own header."""
    url = write.request.url
    if (match := _MOVES_MONEY.search(url.path)) is None or (found := _parse(body)) is None:
        return None
    collection = match[match.lastindex or 0]
    if _progress_of(collection, found) is Progress.SUCCEEDED:
        return None
    parameters = [
        *url.params.multi_items(),
        *parse_qsl(write.request.content.decode(errors="replace")),
    ]
    confirms = not url.path.rstrip("/").endswith(collection) or any(
        name == "confirm" and value.lower() == "true" for name, value in parameters
    )
    if found.status in _UNCONFIRMED and not (confirms or found.last_payment_error):
        return None
    headers = {
        name.lower(): value.decode("latin-1") if isinstance(value, bytes) else value
        for name, value in write.headers.items()
    }
    # Another account's key is not stored. Without a key of its own, the Api is a fake.
    if authorization not in (None, headers.get("authorization")):
        return _describe(collection, found, None)
    scope = {name: value for name, value in headers.items() if name in _SCOPE_HEADERS}
    expanded = [("expand[]", value) for name, value in parameters if name.startswith("expand[")]
    return _describe(collection, found, scope, urlencode(expanded))


def read_returned(value: Any) -> ObjectStatus | None:
    """Return the state of an SDK's object. Its request is not known, so it may be a cancellation."""
    collection = f"{getattr(value, 'OBJECT_NAME', '')}s"
    if collection not in _PROGRESS:
        return None
    found = _StripeObject(*(getattr(value, name, None) for name in _StripeObject.__struct_fields__))
    if found.status in (None, "canceled") or (
        found.status in _UNCONFIRMED and not found.last_payment_error
    ):
        return None
    scope = {"stripe-account": value.stripe_account, "stripe-version": value.stripe_version}
    return _describe(collection, found, {name: text for name, text in scope.items() if text})


def read_tracked(tracking: Tracking, body: bytes) -> ObjectStatus:
    """Return the state of an object that was read again."""
    return _describe(tracking.path.split("/")[2], _parse(body) or _StripeObject(), None)


def _parse(body: bytes) -> _StripeObject | None:
    """Return the object in a response, or ``None`` if it has no status, like that of a fake API."""
    try:
        found = msgspec.json.decode(body, type=_StripeObject)
    except msgspec.DecodeError:
        return None
    return found if found.status else None


def _progress_of(collection: str, found: _StripeObject) -> Progress:
    return _PROGRESS[collection].get(found.status or "", Progress.NEEDS_ACTION)


def _describe(
    collection: str, found: _StripeObject, scope: dict[str, str] | None, query: str = ""
) -> ObjectStatus:
    tracking = None
    if found.id and scope is not None:
        path = f"/v1/{collection}/{quote(found.id, safe='')}"
        tracking = Tracking(f"{path}?{query}" if query else path, scope)
    return ObjectStatus(
        _progress_of(collection, found), (found.status or "")[:32], found.id, tracking
    )
