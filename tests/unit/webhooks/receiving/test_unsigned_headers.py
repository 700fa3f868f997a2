"""Only what a signature covers says which event arrived, and what it means."""

from __future__ import annotations

import base64
import hashlib
import hmac
import json

import pytest

from landed.effects.declaring.registry import Registry
from landed.shared.errors import ConfigurationError
from landed.shared.signing_key import SigningKey
from landed.webhooks.deliveries.events import IdentityRule, RejectedDelivery
from landed.webhooks.deliveries.producers import EventType, Producer
from landed.webhooks.deliveries.signatures import HmacScheme, StandardScheme
from landed.webhooks.receiving.admission import Delivery, DeliveryVerifier, RefusedDelivery

KEY = SigningKey(id="k", secret=b"a secret of the shop")
NOW_S = 1_767_225_600
STANDARD = StandardScheme(keys=(KEY,))
VENDOR = HmacScheme(keys=(KEY,), header="x-signature")
EVENT = {"specversion": "1.0", "id": "e1", "source": "/shop", "type": "paid", "data": {"cents": 5}}
PLAIN = "application/json"
STRUCTURED = "application/cloudevents+json"
BATCH = "application/cloudevents-batch+json"
FORGED = {
    "ce-specversion": "1.0",
    "ce-id": "e2",
    "ce-source": "/elsewhere",
    "ce-type": "refunded",
}
OTHERS = ("", "1.0", "e2", "refunded", "gzip", PLAIN, STRUCTURED, BATCH, "text/plain", "1767225601")


def admitted(producer, headers, body):
    """The events that a delivery brings, or None if it is refused."""
    registry = Registry(producers={producer.namespace: producer})
    verifier = DeliveryVerifier(registry=registry, now_us=lambda: NOW_S * 1_000_000)
    lines = {name: [value] for name, value in headers.items()}
    found = verifier.admit(Delivery(headers=lines, body=body), [producer.namespace])
    if isinstance(found, RefusedDelivery):
        return None
    assert not any(isinstance(arrival, RejectedDelivery) for arrival in found.arrivals)
    return [
        (a.event.source, a.event.id, a.event.type, a.event.data, a.disposition, a.fingerprint)
        for a in found.arrivals
    ]


def signed(scheme, body, content_type):
    """The headers of a valid delivery."""
    if scheme is VENDOR:
        value = hmac.digest(KEY.secret, f"{NOW_S}.".encode() + body, hashlib.sha256).hex()
        return {"content-type": content_type, "x-signature": f"t={NOW_S},v1={value}"}
    value = hmac.digest(KEY.secret, f"m1.{NOW_S}.".encode() + body, hashlib.sha256)
    return {
        "content-type": content_type,
        "webhook-id": "m1",
        "webhook-timestamp": str(NOW_S),
        "webhook-signature": "v1," + base64.b64encode(value).decode(),
    }


def shop(scheme, identity, **more):
    types = {name: EventType(name=name) for name in ("paid", "refunded")}
    return Producer(
        namespace="shop",
        authentication=scheme,
        types=types,
        identity=identity,
        identity_field=("id",),
        **more,
    )


@pytest.mark.parametrize(
    ("scheme", "identity", "content_type"),
    [
        (STANDARD, IdentityRule.WEBHOOK_ID, PLAIN),
        (STANDARD, IdentityRule.FIELD, PLAIN),
        (STANDARD, IdentityRule.DERIVED, PLAIN),
        (STANDARD, IdentityRule.CLOUDEVENTS, STRUCTURED),
        (STANDARD, IdentityRule.CLOUDEVENTS, BATCH),
        (VENDOR, IdentityRule.FIELD, PLAIN),
        (VENDOR, IdentityRule.DERIVED, PLAIN),
        (VENDOR, IdentityRule.CLOUDEVENTS, STRUCTURED),
        (VENDOR, IdentityRule.CLOUDEVENTS, BATCH),
    ],
)
def test_no_header_turns_a_signed_delivery_into_another_event(scheme, identity, content_type):
    """Guards against one captured webhook that is sent again as many events, or as another one."""
    producer = shop(scheme, identity)
    body = json.dumps([EVENT] if content_type == BATCH else EVENT).encode()
    headers = signed(scheme, body, content_type)
    right = admitted(producer, headers, body)
    assert right is not None
    changes = [
        {name: value} for name in (*headers, *FORGED, "content-encoding") for value in OTHERS
    ]
    for change in (*changes, FORGED, *(FORGED | {"content-type": kind} for kind in OTHERS)):
        assert admitted(producer, headers | change, body) in (right, None), change
    for name in headers:
        without = {other: value for other, value in headers.items() if other != name}
        assert admitted(producer, without, body) in (right, None), name
        assert admitted(producer, without | FORGED, body) in (right, None), name


@pytest.mark.parametrize("scheme", [STANDARD, VENDOR])
def test_attributes_in_headers_are_taken_only_where_their_producer_accepts_it(scheme):
    """Guards against CloudEvents in binary mode, whose identity and type nobody signed."""
    headers = signed(scheme, b"{}", PLAIN) | FORGED
    assert admitted(shop(scheme, IdentityRule.CLOUDEVENTS), headers, b"{}") is None
    accepting = shop(scheme, IdentityRule.CLOUDEVENTS, accepts_unsigned_attributes=True)
    ((source, id, type, *_),) = admitted(accepting, headers, b"{}")
    assert (source, id, type) == ("/elsewhere", "e2", "refunded")


def test_an_id_that_its_scheme_does_not_sign_is_refused_where_it_is_declared():
    """Guards against an identity that can be chosen by capturing a delivery."""
    with pytest.raises(ConfigurationError, match=r"shop: .*identity_field=.*accepts_unsigned"):
        shop(VENDOR, IdentityRule.WEBHOOK_ID)
    accepting = shop(VENDOR, IdentityRule.WEBHOOK_ID, accepts_unsigned_attributes=True)
    headers = signed(VENDOR, b'{"type":"paid"}', PLAIN) | {"webhook-id": "chosen"}
    assert admitted(accepting, headers, b'{"type":"paid"}')[0][1] == "chosen"


@pytest.mark.parametrize("body", [{"delivery": {"attempt": 1}}, {"tries": [{"attempt": 1}]}])
def test_a_counter_that_is_left_out_does_not_make_a_try_another_event(body):
    """Guards against a derived identity that changes with what the declaration leaves out."""
    excluded = (("delivery", "attempt"), ("tries", "attempt"))
    producer = shop(VENDOR, IdentityRule.DERIVED, excluded_paths=excluded)

    def received(cents, attempt):
        text = json.dumps({"type": "paid", "cents": cents, **body})
        raw = text.replace('"attempt": 1', f'"attempt": {attempt}').encode()
        ((_, id, _, _, _, fingerprint),) = admitted(producer, signed(VENDOR, raw, PLAIN), raw)
        return id, fingerprint

    assert len({received(5, attempt) for attempt in (1, 2, 3)}) == 1
    assert received(6, 1)[0] != received(5, 1)[0]


STRIPE = {
    "id": "evt_1MqqbKLt4dXK03v5qaIbiNCC",
    "object": "event",
    "api_version": "2024-06-20",
    "created": 1680064028,
    "type": "customer.subscription.updated",
    "data": {"object": {"id": "sub_1Mqqb6Lt4dXK03v50OA219Ya", "object": "subscription"}},
    "livemode": False,
    "pending_webhooks": 3,
    "request": {"id": None, "idempotency_key": None},
}
COINBASE = {
    "attempt_number": 1,
    "event": {"id": "24934862-d980-46cb-9402-43c81b0cdba6", "type": "charge:created", "data": {}},
    "id": 1,
    "scheduled_for": "2017-01-31T20:50:02Z",
}
PADDLE = {
    "event_id": "evt_01h46h1s2zabpkdks7yt4vkgkc",
    "event_type": "transaction.completed",
    "notification_id": "ntf_01h46h1s2zabpkdks7yt4vkgkc",
    "data": {"id": "txn_01"},
}


@pytest.mark.parametrize(
    ("header", "first", "changes"),
    [
        ("Stripe-Signature", STRIPE, {"pending_webhooks": 1}),
        (
            "X-CC-Webhook-Signature",
            COINBASE,
            {"attempt_number": 2, "id": 2, "scheduled_for": "2017-01-31T21:50:02Z"},
        ),
        ("Paddle-Signature", PADDLE, {"notification_id": "ntf_01h46h5e7zc2a0ys9q9h6kqm1f"}),
        (
            "Linear-Signature",
            {"action": "create", "type": "Issue", "data": {"id": "1"}, "webhookTimestamp": 1},
            {"webhookTimestamp": 2},
        ),
    ],
)
def test_what_a_well_known_producer_changes_between_deliveries_is_no_conflict(
    header, first, changes
):
    """Guards against an honest second delivery that is taken for a forged or changed event."""
    scheme = HmacScheme(keys=(KEY,), header=header, timestamp_prefix=None, prefixes=("",))
    producer = shop(scheme, IdentityRule.DERIVED)

    def received(document):
        body = json.dumps(document).encode()
        value = hmac.digest(KEY.secret, body, hashlib.sha256).hex()
        ((_, id, _, _, _, fingerprint),) = admitted(producer, {header.lower(): value}, body)
        return id, fingerprint

    assert received(first) == received(first | changes)
    assert received(first)[1] != received(first | {"data": "another"})[1]
