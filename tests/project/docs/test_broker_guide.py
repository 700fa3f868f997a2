"""The examples of the guide to brokers, with real serializers and a local SQS."""

import asyncio
import io
import socket
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest
from sqlalchemy.ext.asyncio import AsyncSession

from landed import ReceivedEvent
from landed.inbox import Message, MessageBatch
from landed.outbox import OutgoingMessage
from tests.project.docs.shop import Item, Order
from tests.support.pages import ROOT, Page

pytestmark = pytest.mark.real_loop


async def test_the_broker_guides_option_examples_are_accepted_at_startup(shop, monkeypatch):
    for name in ("ORDERS_URL", "AUDIT_URL"):
        monkeypatch.setenv(name, "kafka+tls://127.0.0.1:9/orders")
    await Page("docs/guides/brokers.md", landed=shop.landed).run('landed.inbox("audit"')
    async with shop.database():
        await shop.landed.start()
        await shop.landed.close()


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


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")  # the library's own warnings
async def test_the_avro_example_handles_a_message_once(shop):
    fastavro = pytest.importorskip("fastavro")
    fields = [{"name": name, "type": "string"} for name in ("event_id", "sku")]
    schema = fastavro.parse_schema({"type": "record", "name": "Order", "fields": fields})
    record, out = {"event_id": "e1", "sku": "tea"}, io.BytesIO()
    fastavro.schemaless_writer(out, schema, record)
    names = {"Message": Message, "io": io, "fastavro": fastavro, "schemas": {7: schema}}
    page = Page("docs/guides/brokers.md", **shop.names, **names)
    await page.run("def read_avro")
    body = b"\0\0\0\0\7" + out.getvalue()
    assert await receive_twice(shop, page["orders"], dict, body) == [("e1", record)]


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")  # the library's own warnings
async def test_the_protobuf_example_handles_a_message_once(shop):
    file = pytest.importorskip("google.protobuf.descriptor_pb2").FileDescriptorProto(
        name="o.proto", syntax="proto3"
    )
    file.message_type.add(name="OrderPlaced").field.add(
        name="event_id", number=1, type="TYPE_STRING"
    )
    pool = pytest.importorskip("google.protobuf.descriptor_pool").DescriptorPool()
    described = pool.AddSerializedFile(file.SerializeToString()).message_types_by_name[
        "OrderPlaced"
    ]
    generated = pytest.importorskip("google.protobuf.message_factory").GetMessageClass(described)
    page = Page("docs/guides/brokers.md", **shop.names, OrderPlaced=generated)
    await page.run("OrderPlaced.FromString")
    order = generated(event_id="e1")
    seen = await receive_twice(shop, page["orders"], generated, order.SerializeToString())
    assert seen == [("e1", order)]


@pytest.fixture
def aws(monkeypatch):
    """Run moto's server, and configure boto3 to use it."""
    server = pytest.importorskip("moto.server").ThreadedMotoServer("127.0.0.1", 0, verbose=False)
    server.start()
    monkeypatch.setenv("AWS_ENDPOINT_URL", f"http://127.0.0.1:{server.get_host_and_port()[1]}")
    monkeypatch.setenv("AWS_DEFAULT_REGION", "eu-west-1")
    monkeypatch.setenv("NO_PROXY", "127.0.0.1")
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
        monkeypatch.setenv(name, "testing")
    yield
    server.stop()
    server._server.server_close()


def load_sqs(*, batch=10):
    """Run ``examples/brokers/sqs.py`` without its long poll, and return its names."""
    source = (ROOT / "examples/brokers/sqs.py").read_text("utf-8")
    source = source.replace("WaitTimeSeconds=5", "WaitTimeSeconds=0")
    exec(source.replace("Messages=10", f"Messages={batch}"), names := {})
    return names


def create_queue(sqs, name):
    attributes = {"FifoQueue": "true", "VisibilityTimeout": "3"}
    return sqs.create_queue(QueueName=f"{name}.fifo", Attributes=attributes)["QueueUrl"]


@pytest.mark.slow
@pytest.mark.usefixtures("aws")
async def test_a_message_passes_through_sqs_and_is_handled_once(shop):
    example = load_sqs()
    sqs, handled, is_done = example["sqs"], [], asyncio.Event()
    url = create_queue(sqs, "orders")
    orders = shop.landed.inbox("orders", example["SqsReader"](url))
    stock = shop.landed.outbox("stock", example["SqsSink"](url))

    @orders.on("order.placed")
    async def placed(event, db: AsyncSession) -> None:
        handled.append(event.data["order"])
        db.add(Order(id=event.data["order"]))
        if event.data["order"] == 3:
            is_done.set()

    first = OutgoingMessage(
        message_id="1",
        type="order.placed",
        event_source="app",
        data=b'{"order":1}',
        created_at=datetime(2026, 1, 1, tzinfo=UTC),
    )
    for attempt in "ab":  # a sender's retry, after the deduplication interval of SQS
        body = first.cloudevent().decode()
        sqs.send_message(
            QueueUrl=url, MessageBody=body, MessageGroupId="tea", MessageDeduplicationId=attempt
        )
    async with shop.database(), shop.landed.lifespan():
        for order in (2, 3):
            async with shop.sessions.begin() as db:
                await stock.publish(db, "order.placed", {"order": order}, key="tea")
        await asyncio.wait_for(is_done.wait(), 60)
    assert handled == [1, 2, 3]
    assert example["SqsSink"](f"{url}-missing").send(first).kind == "unavailable"
    sqs.close()


@pytest.mark.slow
@pytest.mark.usefixtures("aws")
async def test_the_sqs_adapters_pass_the_conformance_tests(monkeypatch):
    working = load_sqs(batch=1)  # moto redelivers the messages of a larger batch out of order
    url = create_queue(working["sqs"], "conformance")
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        monkeypatch.setenv("AWS_ENDPOINT_URL", f"http://127.0.0.1:{closed.getsockname()[1]}")
        unreachable = load_sqs()
        await Page("docs/guides/brokers.md").run(
            "is_down=True",
            reader=working["SqsReader"](url),
            sink=working["SqsSink"](url),
            unreachable_reader=unreachable["SqsReader"](url),
            unreachable_sink=unreachable["SqsSink"](url),
        )
    working["sqs"].close()
