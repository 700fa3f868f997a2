"""The example for SQS and the recipes for Sentry and structlog, with the real SDKs against local servers."""

import asyncio
import json
import os
import socket
import subprocess
import sys
import threading
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from importlib import import_module

import pytest
from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import sessionmaker

from landed import Landed
from landed.outbox import OutgoingMessage
from tests.project.docs.shop import Order
from tests.support.pages import ROOT, Page

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]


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


APPLICATION = """
import sys
import httpx
from sqlalchemy import create_engine
from sqlalchemy.orm import Session, sessionmaker
from landed import Api, Landed

sessions = sessionmaker(create_engine("sqlite:///shop.sqlite"))
landed = Landed("shop", sessions)

# Sentry would import each of these, which takes longer than the rest of the test.
sys.modules.update(dict.fromkeys(("aiohttp", "botocore", "celery", "django", "flask", "mcp", "openai")))

SETUP

def lose(request):
    raise httpx.ReadError("reset")

@landed.job
def pack(db: Session, order: int, address: str):
    sentry_sdk.set_user({"id": "ann"})
    with sentry_sdk.start_span(name="packing"):
        raise LookupError("no such box")

@landed.effect(Api("post", "https://post.example", transport=httpx.MockTransport(lose)), key="{order}")
def ship(api, order: int, address: str):
    api.post("/parcels", json={"weight": 1 / (order - 1)})

if __name__ == "__main__":
    with sessions.begin() as db:
        address = input()
        pack.later(db, 1, address=address)
        ship.later(db, 1, address=address)
        ship.later(db, 2, address=address)
"""


MAKE_ALERTS_DUE = """
import sqlite3
sqlite3.connect("shop.sqlite").executescript(
    "UPDATE landed_tasks SET ready_at = 1 WHERE kind = 'alert'; UPDATE landed_alerts SET raised_at = 1"
)
"""


def test_failures_and_incidents_of_a_worker_reach_sentry(tmp_path):
    pytest.importorskip("sentry_sdk")
    bodies = []

    class Sentry(BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers["content-length"]))
            if encoding := self.headers[
                "content-encoding"
            ]:  # Sentry prefers Brotli if it is installed
                body = import_module({"br": "brotli"}.get(encoding, encoding)).decompress(body)
            bodies.append(body)
            self.send_response(200)
            self.end_headers()

    page = Page("docs/operations/monitoring.md")
    setup = page.source("sentry_sdk.init").replace("else 0.1", "else 1.0")
    (tmp_path / "shop.py").write_text(APPLICATION.replace("SETUP", setup))
    with ThreadingHTTPServer(("127.0.0.1", 0), Sentry) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        dsn = f"http://key@127.0.0.1:{server.server_port}/1"
        env = os.environ | {"SENTRY_DSN": dsn, "NO_PROXY": "127.0.0.1"}
        worker = ["-m", "landed", "worker", "shop:landed", "--once"]
        for words in (["shop.py"], worker, ["-c", MAKE_ALERTS_DUE], worker):
            subprocess.run(
                [sys.executable, *words], input=b"7 Elm Street", env=env, check=True, timeout=120
            )
        server.shutdown()
    events = [json.loads(line) for body in bodies for line in body.splitlines()]
    raised = {
        (error["type"], error["stacktrace"]["frames"][-1]["function"])
        for event in events
        for error in event.get("exception", {}).get("values", ())
    }
    assert raised == {("LookupError", "pack"), ("ZeroDivisionError", "ship")}
    users = {
        (event["tags"]["landed.function"], event.get("user", {}).get("id"))
        for event in events
        if "exception" in event
    }
    assert users == {("pack", "ann"), ("ship", None)}
    messages = [event.get("message", "") for event in events]
    assert [one for one in messages if one.startswith("order/2") and "unknown outcome" in one]
    assert not [body for body in bodies if b"Elm Street" in body]
    spans = [one for event in events for one in event.get("items", ()) if "span_id" in one]
    assert {span["name"] for span in spans if span["is_segment"]} == {"packing"}


@pytest.mark.real_loop
async def test_the_structlog_recipe_adds_the_attempt_to_the_lines_of_a_job():
    structlog = pytest.importorskip("structlog")
    engine = create_engine("sqlite:///shop.sqlite")
    sessions = sessionmaker(engine)
    landed = Landed("shop", sessions)
    page = Page("docs/operations/monitoring.md", landed=landed)
    page.run_sync("import structlog")
    contexts = []

    @landed.job(atomic=False, key="{order}")
    def pack(order: int) -> None:
        contexts.append(structlog.contextvars.get_contextvars())

    await landed.start()
    with sessions.begin() as db:
        pack.later(db, 7)
    await landed.worker().run_until_idle()
    await landed.close()
    engine.dispose()
    assert contexts == [{"function": "pack", "key": "7", "attempt": 1}]
