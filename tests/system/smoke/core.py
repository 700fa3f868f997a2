"""Drive shop.py through an idempotent call, a webhook, a job, an effect, the outbox and the CLI.

Run it in an empty directory. ``DATABASE_URL`` defaults to SQLite.
"""

import asyncio
import base64
import hmac
import json
import os
import signal
import socket
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from queue import Queue

import httpx

from landed import Key, Operator
from landed.cli import main

ITEM = "茶 🍵"
SECRET = b"0123456789abcdef" * 2
received: Queue[tuple[str, dict]] = Queue()


class Api(BaseHTTPRequestHandler):
    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["content-length"])))
        self.send_response(200)
        self.send_header("content-length", "0")
        self.end_headers()
        received.put((self.path, body))

    def log_message(self, *_): ...


def run(*arguments):
    try:
        main(list(arguments))
    except SystemExit as left:
        code = left.code
    assert code == 0, (arguments, code)


def run_until(arguments, work):
    """Run a command, call ``work`` on another thread, and then interrupt the command."""
    results = []

    def work_and_interrupt():
        try:
            results.append(work())
        finally:
            signal.raise_signal(signal.SIGINT)

    threading.Thread(target=work_and_interrupt).start()
    run(*arguments)
    return results[0]


def deliver_twice(port):
    body = json.dumps({"type": "order.paid", "data": {"item": ITEM}}).encode()
    now = str(int(time.time()))  # noqa: TID251
    signature = base64.b64encode(hmac.digest(SECRET, f"1.{now}.".encode() + body, "sha256"))
    headers = {"webhook-id": "1", "webhook-timestamp": now, "webhook-signature": b"v1," + signature}
    with httpx.Client(transport=httpx.HTTPTransport(retries=8), timeout=60) as client:
        url = f"http://127.0.0.1:{port}/payments"
        return [client.post(url, content=body, headers=headers).is_success for _ in range(2)]


async def place_twice():
    import shop

    await shop.landed.start()
    try:
        for _ in range(2):
            async with shop.AsyncSession(shop.engine) as db:
                assert await shop.landed.run(shop.place, Key.shared("1"), db, ITEM) == ITEM
        transport = httpx.ASGITransport(shop.landed.asgi(auth=lambda _: Operator("ada")))
        async with httpx.AsyncClient(transport=transport, base_url="http://localhost") as client:
            page = await client.get("/", follow_redirects=True)
        assert "</html>" in page.text
    finally:
        await shop.landed.close()


api = HTTPServer(("127.0.0.1", 0), Api)
threading.Thread(target=api.serve_forever, daemon=True).start()
os.environ.setdefault("DATABASE_URL", "sqlite+aiosqlite:///shop.sqlite")
os.environ["CARRIER_URL"] = f"http://127.0.0.1:{api.server_port}"
os.environ["STOCK_URL"] = os.environ["CARRIER_URL"] + "/stock"
os.environ["PAYMENTS_WEBHOOK_SECRET"] = "whsec_" + base64.b64encode(SECRET).decode()
os.environ["STOCK_SECRET"] = os.environ["PAYMENTS_WEBHOOK_SECRET"]
os.environ["LANDED_ENCRYPTION_KEYS"] = base64.b64encode(SECRET).decode()
with socket.create_server(("127.0.0.1", 0)) as free:
    port = free.getsockname()[1]

run("migrate", "--app", "shop:landed")
with asyncio.Runner(loop_factory=asyncio.SelectorEventLoop) as runner:
    runner.run(place_twice())
del sys.modules["shop"]  # each command runs in a process of its own in production
command = ["receive", "shop:landed", "--listen", f"127.0.0.1:{port}"]
assert run_until(command, lambda: deliver_twice(port)) == [True, True]
del sys.modules["shop"]
sent = run_until(["worker", "shop:landed"], lambda: dict(received.get(timeout=60) for _ in "12"))
assert (sent["/parcels"], sent["/stock"]["data"]) == ({"item": ITEM}, {"item": ITEM})
del sys.modules["shop"]
run("worker", "shop:landed", "--once")
assert received.empty()
assert sys.modules.pop("shop").pack.get_sync(ITEM).state == "done"
run("explain", f"ship/{ITEM}", "--app", "shop:landed")
