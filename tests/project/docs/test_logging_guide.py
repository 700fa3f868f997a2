"""The recipes for Sentry and structlog, with the real SDKs against a local server."""

import json
import os
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from importlib import import_module

import pytest
from sqlalchemy import create_engine
from sqlalchemy.orm import sessionmaker

from landed import Landed
from tests.support.pages import Page

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]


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

    page = Page("docs/operations/logging.md")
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
    page = Page("docs/operations/logging.md", landed=landed)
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
