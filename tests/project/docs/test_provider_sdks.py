"""The providers' signatures against their official SDKs.

``make test-slow`` installs the dependency groups ``slow`` and ``paddle``.
"""

import importlib
import json
import sys
from datetime import UTC, datetime
from pathlib import Path
from urllib.parse import urlencode

import httpx
import pytest

from landed.inbox.events import QUERY, Verified
from landed.providers import Adyen, Braintree, Mollie, Paddle, PayPal, paypal
from tests.support import payments
from tests.support.payments import SECRET, Delivery, adyen_item

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore")]  # the SDKs' own warnings


EVENT = {"id": "1", "note": "ü: \\"}


def sdk(name):
    return pytest.importorskip(name, reason=f"`make test-slow` installs {name}")


def is_accepted(provider, delivery):
    headers = {name.lower(): [value] for name, value in delivery.headers.items()}
    headers[QUERY] = [delivery.query]
    return isinstance(
        provider.verify(headers, delivery.body, datetime.fromtimestamp(payments.now_s(), UTC)),
        Verified,
    )


def with_forgeries(sign, event=EVENT):
    """Return deliveries, each with whether it is authentic."""
    genuine = sign(event)
    changed = genuine._replace(body=genuine.body.replace(b"1", b"2"))
    return [(genuine, True), (changed, False), (sign(event, payments.OTHER_SECRET), False)]


@pytest.mark.parametrize("reference", ["", "a:b", "a\\b", "a/b", "ü \\:"])
def test_adyen_signature_verification_agrees_with_the_adyen_sdk(reference):
    util = sdk("Adyen.util")
    item = adyen_item(merchantReference=reference, originalReference="9")
    for delivery, is_authentic in with_forgeries(payments.adyen, item):
        expected = util.is_valid_hmac_notification(json.loads(delivery.body), SECRET)
        assert is_accepted(Adyen(SECRET), delivery) == expected == is_authentic
    for delivery, is_authentic in with_forgeries(payments.adyen_platform):
        signature = delivery.headers["HmacSignature"]
        expected = util.is_valid_hmac_payload(signature, SECRET, delivery.body)
        assert is_accepted(Adyen(SECRET), delivery) == expected == is_authentic


def test_paddle_signature_verification_agrees_with_the_paddle_sdk(monkeypatch):
    monkeypatch.setattr(sys, "path", [*sys.path, str(Path(sys.prefix, "paddle"))])
    notifications = sdk("paddle_billing.Notifications")
    verifier, secret = notifications.Verifier(600), notifications.Secret(SECRET)
    for delivery, is_authentic in with_forgeries(payments.paddle):
        expected = verifier.verify(delivery, secret)
        assert is_accepted(Paddle(SECRET), delivery) == expected == is_authentic


def test_mollie_signature_verification_agrees_with_the_mollie_sdk():
    validator = sdk("mollie.utils.webhooks.signature_validator").SignatureValidator
    for delivery, is_authentic in with_forgeries(payments.mollie):
        signature = validator.create_signature(delivery.body.decode(), SECRET)
        assert (delivery.headers["X-Mollie-Signature"] == f"sha256={signature}") == is_authentic
        assert is_accepted(Mollie(SECRET), delivery) == is_authentic


def test_paypal_signature_verification_agrees_with_the_paypal_sdk(monkeypatch):
    """The SDK builds the signed text. Its RSA check calls a function that pyOpenSSL has removed."""
    expected_text = sdk("paypalrestsdk").WebhookEvent._get_expected_sig
    certificates, pem = paypal.Certificates(), payments.paypal_certificate()
    certificates.transport = httpx.MockTransport(lambda _: httpx.Response(200, content=pem))
    monkeypatch.setattr(paypal, "CERTIFICATES", certificates)
    headers, body, query = payments.paypal(EVENT)
    id, at = headers["paypal-transmission-id"], headers["paypal-transmission-time"]
    for webhook_id in (SECRET, payments.OTHER_SECRET):
        text = expected_text(id, at, webhook_id, body.decode()).encode()
        algorithm = payments.padding.PKCS1v15(), payments.hashes.SHA256()
        signature = payments.base64.b64encode(payments.paypal_key().sign(text, *algorithm))
        delivery = Delivery(headers | {"paypal-transmission-sig": signature.decode()}, body, query)
        assert is_accepted(PayPal(SECRET), delivery) == (webhook_id == SECRET)


def test_braintrees_sample_notifications_of_every_kind_are_accepted():
    braintree = sdk("braintree")
    parse_xml = importlib.import_module("braintree.util.xml_util").XmlUtil.dict_from_xml
    gateway = braintree.BraintreeGateway(
        braintree.Configuration(braintree.Environment.Sandbox, "merchant", "public", SECRET)
    )
    kinds = [v for k, v in vars(braintree.WebhookNotification.Kind).items() if k[0] != "_"]
    assert len(kinds) > 30
    provider = Braintree(SECRET)

    def names(value):
        return {k: names(v) for k, v in value.items()} if isinstance(value, dict) else None

    for kind in kinds:
        fields = gateway.webhook_testing.sample_notification(kind, "id_1")
        delivery = Delivery({}, urlencode(fields).encode())
        assert is_accepted(provider, delivery)
        assert not is_accepted(Braintree(payments.OTHER_SECRET), delivery)
        (event,) = provider.read({}, delivery.body)
        assert (event.type, event.error) == (kind, None)
        expected = parse_xml(payments.base64.decodebytes(fields["bt_payload"]))["notification"]
        assert names(json.loads(event.data)) == names(expected), kind
    form = httpx.QueryParams(provider.sign("check", {"check": True}, "1")[1].decode())
    signature = form["bt_signature"].replace("public_key", "public")
    assert gateway.webhook_notification.parse(signature, form["bt_payload"]).kind == "check"
