"""``landed.inbox``, and an outbox during an outage, on a broker in memory. tests/system/brokers has the real ones."""

import asyncio
import json
import secrets
import ssl
import struct
import time
import traceback
from contextlib import AsyncExitStack
from dataclasses import dataclass
from itertools import pairwise
from typing import Any

import httpx
import pytest
from sqlalchemy import create_engine, select, update
from sqlalchemy.orm import Session, sessionmaker

from landed import ConfigurationError, Landed, ReceivedEvent, StorageError
from landed.inbox import Message, MessageBatch, reader_loop
from landed.inbox import receipts as inbox_receipts
from landed.incidents import broker_status
from landed.testing import check_broker, settle
from tests.support.broker_peers import STRUCTURED
from tests.support.databases import on_sqlite
from tests.support.internals import all_tasks, incidents, receipts, tasks
from tests.support.memory_broker import Memory, Warehouse, own_id, structured
from tests.support.sample_app import note, until

DATABASES = ["postgres"]


@pytest.fixture(autouse=True)
def _short_delays(monkeypatch):
    monkeypatch.setattr(broker_status, "LEASE_S", 0.2)
    monkeypatch.setattr(reader_loop, "RETRY_S", 0.01)


@dataclass
class Line:
    count: int


def binary(prefix: str, id: str, body: bytes, content_type="application/json") -> Message:
    attributes = {"specversion": "1.0", "source": "/peer", "id": id, "type": "placed"}
    headers = {prefix + name: value for name, value in attributes.items()}
    return Message(body, {**headers, "content-type": content_type})


@pytest.mark.parametrize(
    ("app_db", "driver"),
    [("sqlite", "sqlite+aiosqlite"), ("postgres", None), ("postgres", "postgresql+asyncpg")],
    indirect=["app_db"],
)
async def test_an_inbox_deduplicates_by_message_id_in_every_encoding_and_never_by_broker_offset(
    app_db, driver
):
    big = {"count": 2**64 + 1}
    body = json.dumps(big).encode()
    broker = Memory(
        structured("1", big, "k", position="t/0@1"),
        structured("1", big, "k", position="t/0@2"),
        Message(structured("1", big).body),
        *(binary(prefix, "1", body) for prefix in ("ce_", "ce-", "cloudevents_", "cloudevents:")),
        Message(body, {"tenant": "a", "authorization": "b"}, id="2", type="cancelled", key="k"),
        Message(body, id="2", type="cancelled", key="k", position="t/0@1"),
    )
    async with Warehouse(app_db, broker, driver, Line, id=own_id) as shop:
        await shop.work()
        assert (shop.notes(), await shop.incidents()) == (["1", "2"], [])
    first, second = shop.seen
    assert (first.data, first.transport_ref) == (Line(2**64 + 1), "t/0@1")
    assert second.headers == {"tenant": "a", ":id": "2", ":type": "cancelled", ":key": "k"}
    assert (broker.acknowledged, broker.open) == (len(broker.messages), 0)


@on_sqlite
async def test_an_inboxs_id_and_type_options_override_the_broker_messages_own_id_and_type(app_db):
    broker = Memory(
        *(Message(b'{"meta": {"id": 7}, "sku": "a"}', id=id, type="other") for id in "xy"),
        Message(b"", type="tombstone", key="a"),
    )
    options = {"id": "{meta.id}", "type": "placed", "key": "{sku}", "ignore": ["tombstone"]}
    async with Warehouse(app_db, broker, **options) as shop:
        await shop.work()
        assert (shop.notes(), await shop.incidents()) == (["7"], [])


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize(
    ("options", "fix"),
    [({"key": "{sku}"}, 'pass id="{event_id}"'), ({"id": "{n}"}, "or key=None for any order")],
)
async def test_a_plain_message_is_quarantined_until_the_inbox_states_its_id_and_its_order(
    app_db, options, fix
):
    """The sender reuses an id, which its broker forgets after minutes."""
    ids = ["placed", "cancelled"] * 20  # enough that several are quarantined in one millisecond
    broker = Memory(
        *(Message(b'{"n": %d, "sku": "a"}' % n, id=id, type=id) for n, id in enumerate(ids))
    )
    async with Warehouse(app_db, broker, **options) as shop:
        await shop.work()
        (incident,) = await shop.incidents()
        assert (shop.notes(), fix in incident["error"]["text"]) == ([], True)
    async with Warehouse(app_db, broker, id="{n}", key="{sku}") as shop:
        assert await shop.resolve_all("release") == 200
        assert shop.notes() == [str(n) for n in range(len(ids))]


@on_sqlite
async def test_key_none_handles_messages_in_any_order(app_db):
    broker = Memory(structured("1", {"count": "many"}, "k"), structured("2", {"count": 1}, "k"))
    async with Warehouse(app_db, broker, model=Line, key=None) as shop:
        await shop.work()
        assert shop.notes() == ["2"]


@on_sqlite
async def test_a_cloudevents_batch_is_stored_in_order_across_transactions(app_db, monkeypatch):
    monkeypatch.setattr(reader_loop, "_CHUNK_RECEIPTS", 2)
    body = b"[%b]" % b",".join(structured(id, key="k").body for id in "abcba")
    broker = Memory(Message(body, {"content-type": "application/cloudevents-batch+json"}))
    async with Warehouse(app_db, broker) as shop:
        await shop.work()
        assert shop.notes() == ["a", "b", "c"]


@on_sqlite
async def test_a_body_that_is_not_json_reaches_the_handler_as_bytes(app_db):
    broker = Memory(
        binary("ce_", "1", b"\x08\x00", "application/protobuf"),
        binary("ce_", "2", b'{"a": 1}', "text/plain"),
    )
    async with Warehouse(app_db, broker) as shop:
        await shop.work()
    assert {event.id: event.data for event in shop.seen} == {"1": b"\x08\x00", "2": {"a": 1}}


@on_sqlite
async def test_an_empty_batch_from_a_broker_is_stored_as_ignored(app_db):
    empty = Message(b"[]", {"content-type": "application/cloudevents-batch+json"})
    async with Warehouse(app_db, Memory(empty, structured("last"))) as shop:
        await shop.work()
        assert (shop.notes(), await shop.incidents()) == (["last"], [])
    with app_db.engine.connect() as conn:
        assert sorted(conn.scalars(select(receipts.c.disposition))) == ["accepted", "ignored"]


@pytest.mark.slow
async def test_every_unreadable_message_is_quarantined_with_its_bytes_and_stops_no_other(app_db):
    incompressible = "".join(chr(0x4E00 + secrets.randbelow(20_000)) for _ in range(2000))
    poison = [
        Message(b"\xff\0", {"content-type": STRUCTURED, "\0": "\ud800"}, key="\0", position="\0"),
        Message(b'{"no": "id"}', type="placed"),
        Message(b'{"no": "type"}', id="1"),
        Message(b'{"broken', id="2", type="placed"),
        Message(b'{"nul": 1}', id="3\0", type="placed"),
        Message(b'{"long": 1}', id=incompressible, type="placed"),
        Message(b'{"unknown": 1}', id="4", type="unheard-of"),
        Message(b"[" * 5000, id="5", type="placed"),
        Message(b" " * 20_000 + b"{}", id="6", type="placed"),
        structured("7", float("nan")),
        structured("\0"),
    ]
    broker = Memory(*poison, *poison, structured("last"))
    async with Warehouse(app_db, broker, id=own_id, key=None, max_body_bytes=10_000) as shop:
        await shop.work()
        assert shop.notes() == ["last"]
        assert sorted(shop.quarantined()) == sorted(message.body for message in poison)
        assert await shop.incidents()


@pytest.mark.slow
@pytest.mark.parametrize(("action", "handled"), [("release", ["1", "2"]), ("reject", ["2"])])
@pytest.mark.parametrize("cause", ["no id", "too large", "model"])
@on_sqlite
async def test_a_quarantined_message_blocks_its_order_key_and_keeps_its_position(
    app_db, cause, action, handled
):
    first, strict, fixed = {
        "no id": (Message(b'{"n": 1}', type="placed", key="k"), {}, {"id": "{n}"}),
        "too large": (structured("1", "x" * 500, "k"), {"max_body_bytes": 400}, {}),
        "model": (structured("1", {"count": "many"}, key="k"), {"model": Line}, {}),
    }[cause]
    later = structured("2", {"count": 1}, "k", type="cancelled")
    broker = Memory(first, later, structured("other", {"count": 1}, "another key"))
    async with Warehouse(app_db, broker, **strict) as shop:
        await shop.work()
        assert await shop.resolve_all("release") == 409
        assert shop.notes() == ["other"]
    async with Warehouse(app_db, broker, **fixed) as shop:
        assert await shop.resolve_all(action) == 200
        assert shop.notes() == ["other", *handled]


@on_sqlite
async def test_a_broker_batch_is_not_acknowledged_until_the_database_has_stored_it(
    app_db, monkeypatch
):
    broker, store, seen = Memory(structured("1")), inbox_receipts.store_receipts, []

    def fail_three_times(db, arrivals):
        store(db, arrivals)
        seen.append(broker.acknowledged)
        if len(seen) <= 3:
            raise StorageError("The disk is full.") if len(seen) > 1 else RuntimeError

    monkeypatch.setattr(reader_loop, "store_receipts", fail_three_times)
    shop = Warehouse(app_db, broker)
    async with shop, shop.landed.lifespan():
        await until(shop.notes)
    assert (seen, broker.connections, broker.acknowledged) == ([0] * 4, 1, 1)


@on_sqlite
@pytest.mark.parametrize(("backlogs", "waits"), [([2], 0), ([9, 5, 2], 2), ([9, 9], 1)])
async def test_an_inbox_pauses_reading_while_its_handler_backlog_is_large_unless_it_stops_shrinking(
    app_db, monkeypatch, backlogs, waits
):
    monkeypatch.setattr(reader_loop, "BACKLOG_MAX", 2)
    monkeypatch.setattr(reader_loop, "THROTTLE_S", 0.05)
    broker, seen = Memory(*(structured(id) for id in "abc")), []
    count, times = reader_loop.ReaderLoop._count_backlog, []

    def scripted(self, db):
        seen.append((count(self, db), broker.acknowledged))
        times.append(time.monotonic())
        return backlogs[len(seen) - 1]

    monkeypatch.setattr(reader_loop.ReaderLoop, "_count_backlog", scripted)
    async with Warehouse(app_db, broker) as shop:
        await shop.landed.worker(queues=["inbox"]).run_until_idle()
    assert (seen, broker.acknowledged) == ([(3, 0)] * (waits + 1), 3)
    assert all(later - earlier > 0.04 for earlier, later in pairwise(times))


@pytest.mark.slow
async def test_only_one_worker_reads_an_exclusive_inbox_and_another_takes_over(app_db, monkeypatch):
    monkeypatch.setattr(broker_status, "LEASE_S", 4.0)
    broker = Memory()
    broker.exclusive = True
    first, second = Warehouse(app_db, broker), Warehouse(app_db, broker)
    async with first, second:
        async with first.landed.lifespan():
            await until(lambda: broker.open)
            await second.work()
            assert broker.connections == 1
        broker.messages.append(structured("1"))
        await second.work()
        assert second.notes() == ["1"]


@pytest.mark.slow
async def test_an_unreachable_broker_is_an_incident_and_a_metric_until_it_is_back(
    app_db, monkeypatch
):
    broker = Memory()
    broker.error = "refused"
    shop = Warehouse(app_db, broker)
    async with shop, shop.landed.lifespan():
        await shop.until_metric("landed_broker_down", 1, queue="inbox:orders")
        assert await shop.incidents() == []
        monkeypatch.setattr(broker_status, "INCIDENT_AFTER_S", 0.01)
        await shop.until_metric("landed_open_incidents", 1)
        (incident,) = await shop.incidents()
        assert incident["subject"] == "inbox:orders"
        assert "ConnectionError: refused" in incident["description"]
        broker.error, broker.lag = None, 12
        await shop.until_metric("landed_inbox_lag", 12, queue="inbox:orders")
        assert await shop.incidents() == []


@pytest.mark.slow
async def test_a_backlog_opens_an_incident_only_if_no_worker_gets_any_of_it(app_db, monkeypatch):
    monkeypatch.setattr(reader_loop, "STALL_S", 0.01)
    monkeypatch.setattr(broker_status, "LEASE_S", 1.0)
    monkeypatch.setattr(broker_status, "INCIDENT_AFTER_S", 0.0)
    record, reports = broker_status.record, []
    monkeypatch.setattr(
        broker_status, "record", lambda *args: (record(*args), reports.append(args[-1].is_stalled))
    )
    without_partitions = Memory()
    without_partitions.lag = 7
    idle, reading = Warehouse(app_db, without_partitions), Warehouse(app_db, Memory())
    async with idle, reading, AsyncExitStack() as workers:
        async with reading.landed.lifespan():
            await until(lambda: reports)
            await workers.enter_async_context(idle.landed.lifespan())
            await until(lambda: sum(reports) > 5)
            with app_db.engine.connect() as conn:
                assert conn.execute(select(incidents)).all() == []
        await idle.until_metric("landed_open_incidents", 1)
        assert "a backlog of 7" in (await idle.incidents())[0]["description"]


@pytest.mark.slow
async def test_a_broker_outage_pauses_the_outbox_and_uses_up_no_retries(
    app_db, monkeypatch, caplog
):
    monkeypatch.setattr(broker_status, "INCIDENT_AFTER_S", 0.0)
    broker, shop = Memory(), Warehouse(app_db, Memory())
    broker.error = "refused"
    topic = shop.landed.outbox("stock", broker, retries=0, on_failure="skip")
    async with shop:
        with shop.sessions.begin() as db:
            for n in range(6):
                topic.publish(db, "changed", n, key=n % 2)
        await settle(shop.landed)
        (incident,) = await shop.incidents()
        assert (incident["subject"], broker.messages) == ("publish:stock", [])
        await shop.until_metric("landed_broker_down", 1, queue="publish:stock")
        broker.error = None
        await settle(shop.landed)
        assert await shop.incidents() == []
    assert "publish:stock is paused, and will be retried: refused" in caplog.text
    sent = [json.loads(message.body)["data"] for message in broker.messages]
    assert sorted(sent, key=lambda n: n % 2) == [0, 2, 4, 1, 3, 5]
    with app_db.engine.connect() as conn:
        assert set(conn.scalars(select(all_tasks.c.attempts))) == {0}


@on_sqlite
async def test_development_mode_needs_no_broker(app_db, monkeypatch):
    monkeypatch.setenv("LANDED_DEV", "1")
    shop = Warehouse(app_db, None)
    shop.landed.outbox("stock")
    async with shop, shop.landed.lifespan():
        event = {"source": "orders", "type": "placed", "data": {"count": 1}}
        assert (await shop.http("POST", "/api/events", json=event)).status_code == 200
        await until(shop.seen.__len__)
        assert (await shop.http("GET", "/api/events")).json()["events"][0]["payload"] == {
            "count": 1
        }


@on_sqlite
async def test_posting_a_message_to_a_broker_inbox_over_http_gets_403(app_db):
    async with Warehouse(app_db, Memory()) as shop:
        transport = httpx.ASGITransport(shop.landed.asgi())
        async with httpx.AsyncClient(transport=transport, base_url="http://shop") as client:
            message = binary("ce-", "1", b"{}")
            headers = {**message.headers, "landed-stand-in": ""}
            assert (await client.post("/orders", content=b"{}", headers=headers)).status_code == 403
        await shop.work()
        assert (shop.notes(), await shop.incidents()) == ([], [])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "url", "options", "problem"),
    [
        ("inbox", None, {}, "Set ORDERS_URL"),
        ("inbox", "redis://u:hunter2@h/orders", {}, "not a broker URL"),
        ("inbox", "kafka://h:1", {}, "not a broker URL"),
        ("inbox", "amqp://u:12/hunter2@h/q", {}, "Percent-encode"),
        ("inbox", "nats://h:port/a", {}, "not a broker URL"),
        ("inbox", "kafka://[::1]:1,h:2/a,b", {}, "Name one topic"),
        ("inbox", "nats://h/a?group=a.b", {}, "not a NATS consumer name"),
        ("outbox", "nats://h/a b", {}, "not a subject"),
        ("inbox", "nats://h/t?start=first", {}, "Use ?start=earliest or"),
        ("inbox", "kafka://h/t", {"options": {"auto_offset_reset": "latest"}}, "?start=latest"),
        ("inbox", "kafka://h/t?grup=a", {}, "'grup' is not supported"),
        ("inbox", "kafka://h/t", {"id": "event_id"}, "the same id"),
        ("inbox", "nats://h/t", {"id": "{id}"}, "or key=None for any order"),
        ("inbox", "amqp://h/q", {"id": "{id}"}, "or key=None for any order"),
        ("inbox", "kafka://h/t", {"key": "sku"}, 'write key="{sku}"'),
        ("inbox", "kafka://h/t", {"options": {"enable_auto_commit": True}}, "Landed controls"),
        ("inbox", "nats://h/t", {"options": {"pasword": "x"}}, "not an option"),
        (
            "inbox",
            "amqp://h/q",
            {"options": {"ssl_context": ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)}},
            "amqps://",
        ),
        ("inbox", Memory(), {"options": {}}, "does not apply"),
        ("outbox", "kafka://h/t", {"options": {"acks": 1}}, "Landed controls"),
        ("outbox", "kafka://h/t", {"secret": "whsec_a"}, "does not apply"),
        ("outbox", "nats://h/a.*", {}, "pattern"),
        ("outbox", "amqp://h/x?unroutable=ignore", {}, "retry or drop"),
        (
            "outbox",
            "https://h/x",
            {"secret": "whsec_" + "a" * 32, "options": {"acks": 1}},
            "no option",
        ),
    ],
)
async def test_an_invalid_inbox_or_outbox_option_raises_by_startup_without_revealing_the_password(
    tmp_path, kind, url, options, problem
):
    landed = Landed("tests", sessionmaker(create_engine(f"sqlite:///{tmp_path}/app.sqlite")))
    with pytest.raises(ConfigurationError) as raised:  # noqa: PT012  # at registration or at startup
        getattr(landed, kind)("orders", url, **options)
        await landed.start()
    assert problem in str(raised.value)
    assert "hunter2" not in str(raised.value)
    assert ("LANDED_DEV" in str(raised.value)) is (url is None)


@pytest.mark.parametrize("scheme", ["kafka", "amqp", "nats"])
@pytest.mark.parametrize(
    "rest",
    [
        *(
            f"u:hunter2@{hosts}/q"
            for hosts in ("a,,b", "a,b:65536", "a;b", "a..b", "a,[b]", "[::1")
        ),
        "u:hunter2/q",
        "u:hunter2%40a:1/q",
        "u:1/a?hunter2@a/q",
    ],
)
async def test_a_malformed_host_is_rejected_at_startup_without_the_password(
    tmp_path, caplog, scheme, rest
):
    for declare in (Landed.inbox, Landed.outbox):
        landed = Landed("tests", sessionmaker(create_engine(f"sqlite:///{tmp_path}/app.sqlite")))
        with pytest.raises(ConfigurationError, match="not a broker URL") as raised:  # noqa: PT012
            declare(landed, "orders", f"{scheme}://{rest}")
            await landed.start()
        assert "hunter2" not in "".join(traceback.format_exception(raised.value)) + caplog.text


@pytest.mark.slow
@pytest.mark.parametrize("scheme", ["kafka", "amqps", "nats+tls"])
@pytest.mark.parametrize(
    "hosts", ["a:1,[::1]:2,[fe80::1%25eth0]", "u:p,@[w@my_host.,भारत.in:65535"]
)
async def test_a_broker_url_may_list_hosts_of_any_form(tmp_path, scheme, hosts):
    landed = Landed("tests", sessionmaker(create_engine(f"sqlite:///{tmp_path}/app.sqlite")))
    landed.inbox("orders", f"{scheme}://{hosts}/q")
    landed.outbox("stock", f"{scheme}://{hosts}/q")
    await landed.start()
    await landed.close()


async def test_development_mode_logs_the_fix_for_an_inbox_without_a_key(
    tmp_path, monkeypatch, caplog
):
    monkeypatch.setenv("LANDED_DEV", "1")
    landed = Landed("tests", sessionmaker(create_engine(f"sqlite:///{tmp_path}/app.sqlite")))
    landed.inbox("orders", "nats://h/t", id="{id}")
    await landed.start()
    await landed.close()
    assert "or key=None for any order" in caplog.text


class AcknowledgesFirst(Memory):
    async def deliver(self, batch):
        self.acknowledged += len(batch)
        yield MessageBatch(batch)


class NeverAcknowledges(Memory):
    async def read(self, group):
        yield MessageBatch(self.messages)
        while True:
            yield MessageBatch([])
            await asyncio.sleep(0)


class Reverses(Memory):
    def deliver(self, batch):
        return super().deliver(batch[::-1])


class SilentWhenIdle(Memory):
    async def deliver(self, batch):
        if batch:
            yield MessageBatch(batch)
            self.acknowledged += len(batch)


@pytest.mark.parametrize(
    ("broken", "problem"),
    [
        (AcknowledgesFirst, "were lost"),
        (NeverAcknowledges, "were redelivered"),
        (Reverses, "out of order"),
        (SilentWhenIdle, "empty batches"),
    ],
)
async def test_the_broker_conformance_check_fails_for_a_broken_reader(broken, problem):
    broker = broken()
    with pytest.raises(AssertionError, match=problem):
        await check_broker(broker, broker, timeout=0.5)


async def test_the_broker_conformance_check_fails_for_a_reader_that_hides_an_outage():
    working, down = Memory(), Memory()
    down.error = "refused"
    await check_broker(working, working)
    await check_broker(down, down, is_down=True)
    with pytest.raises(AssertionError, match="did not raise"):
        await check_broker(working, down, is_down=True)


# --- decode= and tombstones


def unpack(message: Message) -> dict[str, Any]:
    """Decode a made-up binary format: a zero byte, an id, a key and a count."""
    zero, id, sku, count = struct.unpack("!BB3sH", message.body)
    assert zero == 0
    return {"id": id, "sku": sku.decode(), "count": count}


def packed(id: int, sku: str = "tea", **own: Any) -> Message:
    return Message(struct.pack("!BB3sH", 0, id, sku.encode(), 1000), **own)


class Opaque:
    """A class that no library can build from JSON, like a generated Protobuf class."""

    def __init__(self, message: Message) -> None:
        vars(self).update(unpack(message))


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize(("decode", "model"), [(unpack, Line), (Opaque, Opaque)])
async def test_an_inbox_decodes_a_message_before_extracting_its_id_type_and_order_key(
    app_db, decode, model
):
    def type_of(message):
        return message.type or (message.data and "placed")

    broker = Memory(packed(1), packed(1), Message(b"\xff", type="other"), packed(2))
    options = {"id": "{id}", "type": type_of, "key": "{sku}", "ignore": ["other"]}
    async with Warehouse(app_db, broker, None, model, decode=decode, **options) as shop:
        await shop.work()
        assert (shop.notes(), await shop.incidents()) == (["1", "2"], [])
    assert [(type(event.data), event.data.count) for event in shop.seen] == [(model, 1000)] * 2


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize("message", [packed(1), binary("ce_", "1", packed(1).body, "avro/binary")])
async def test_a_schema_registry_outage_during_decoding_quarantines_no_message(app_db, message):
    request = httpx.Request("GET", "https://registry.example")
    busy = httpx.HTTPStatusError("busy", request=request, response=httpx.Response(503))
    errors = [httpx.ConnectError("down"), None, ConnectionRefusedError(), None, None, busy]

    def decode(message):
        if errors and not broker.acknowledged and (error := errors.pop(0)):
            raise LookupError("no schema") from error
        return unpack(message)

    broker = Memory(message)
    options = {"id": "{id}", "type": "placed", "key": "{sku}", "decode": decode}
    shop = Warehouse(app_db, broker, None, Line, **options)
    async with shop, shop.landed.lifespan():
        await until(shop.notes)
        assert (shop.notes(), await shop.incidents(), errors) == (["1"], [], [])
    assert broker.connections == 1


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize("driver", [None, "sqlite+aiosqlite"])
async def test_a_schema_registry_outage_at_handling_time_is_retried_like_a_handler_failure(
    app_db, driver
):
    outages = [ConnectionRefusedError("the registry is down")]

    def decode(message):
        if outages and broker.acknowledged:
            raise outages[0]
        return unpack(message)

    broker = Memory(packed(1))
    async with Warehouse(
        app_db, broker, driver, id="{id}", type="placed", key=None, decode=decode
    ) as shop:
        await shop.landed.worker(queues=["inbox"]).run_until_idle()
        runner = shop.landed.worker(queues=["handle"]).loops[0]
        for _ in range(3):
            assert (shop.notes(), await shop.incidents()) == ([], [])
            assert await runner.run_once() == 1
            due = update(tasks).values(ready_at=tasks.c.created_at)
            app_db.transact(lambda conn, due=due: conn.execute(due))
        outages.clear()
        await shop.work()
        assert shop.notes() == ["1"]


@on_sqlite
async def test_a_broker_tombstone_is_handled_once_in_the_order_of_its_key(app_db):
    def tombstone(position):
        return Message(b"", type="tombstone", key="tea", position=position)

    messages = packed(1, key="tea"), tombstone("t/0@2"), packed(2, key="tea"), tombstone("t/0@4")
    options = {"id": "{id}", "type": lambda message: message.data and "placed", "decode": unpack}
    shop = Warehouse(app_db, Memory(*messages, *messages), **options)

    @shop.inbox.on("tombstone")
    def removed(event: ReceivedEvent, db: Session) -> None:
        db.execute(note(f"{event.headers[':key']} {event.data}"))

    async with shop:
        await shop.work()
        assert (shop.notes(), await shop.incidents()) == (["1", "tea None", "2", "tea None"], [])
    unordered = Warehouse(app_db, Memory(), key="{sku}", **options)
    unordered.inbox.on("tombstone")(removed)
    with pytest.raises(ConfigurationError, match="which a tombstone lacks"):
        await unordered.landed.start()
    await unordered.__aexit__()
