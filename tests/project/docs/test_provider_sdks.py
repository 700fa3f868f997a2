"""The providers' signatures against their official SDKs, and the guide's Avro and Protobuf blocks.

``make test-slow`` installs the dependency groups ``slow`` and ``paddle``.
"""

import asyncio
import importlib
import io
import json
import sys
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace
from urllib.parse import urlencode

import httpx
import pytest

from landed import ReceivedEvent
from landed.inbox import Message, MessageBatch
from landed.inbox.events import QUERY, Verified
from landed.providers import Adyen, Braintree, Mollie, Paddle, PayPal, paypal
from tests.project.docs.shop import AsyncSession, Item
from tests.support import payments
from tests.support.pages import Page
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


async def receive_twice(shop, inbox, model, body):
    """Return the data that a handler receives for two copies of a message."""
    seen = []

    @inbox.on("order.placed")
    async def placed(event: ReceivedEvent[model], db: AsyncSession) -> None:
        seen.append((event.id, event.data))

    async def read(group):
        yield MessageBatch([Message(body, position="t/0@1"), Message(body, position="t/0@2")])
        while True:
            yield MessageBatch([])
            await asyncio.sleep(0.01)

    inbox._reader = SimpleNamespace(read=read)
    async with shop.database(Item(sku="tea")):
        await shop.landed.start()
        await shop.landed.worker().run_until_idle()
        await shop.landed.close()
    return seen


@pytest.mark.real_loop
async def test_the_avro_example_handles_a_message_once(shop):
    fastavro = sdk("fastavro")
    fields = [{"name": name, "type": "string"} for name in ("event_id", "sku")]
    schema = fastavro.parse_schema({"type": "record", "name": "Order", "fields": fields})
    record, out = {"event_id": "e1", "sku": "tea"}, io.BytesIO()
    fastavro.schemaless_writer(out, schema, record)
    names = {"Message": Message, "io": io, "fastavro": fastavro, "schemas": {7: schema}}
    page = Page("docs/guides/brokers.md", **shop.names, **names)
    await page.run("def read_avro")
    body = b"\0\0\0\0\7" + out.getvalue()
    assert await receive_twice(shop, page["orders"], dict, body) == [("e1", record)]


@pytest.mark.real_loop
async def test_the_protobuf_example_handles_a_message_once(shop):
    file = sdk("google.protobuf.descriptor_pb2").FileDescriptorProto(
        name="o.proto", syntax="proto3"
    )
    file.message_type.add(name="OrderPlaced").field.add(
        name="event_id", number=1, type="TYPE_STRING"
    )
    pool = sdk("google.protobuf.descriptor_pool").DescriptorPool()
    described = pool.AddSerializedFile(file.SerializeToString()).message_types_by_name[
        "OrderPlaced"
    ]
    generated = sdk("google.protobuf.message_factory").GetMessageClass(described)
    page = Page("docs/guides/brokers.md", **shop.names, OrderPlaced=generated)
    await page.run("OrderPlaced.FromString")
    order = generated(event_id="e1")
    seen = await receive_twice(shop, page["orders"], generated, order.SerializeToString())
    assert seen == [("e1", order)]
