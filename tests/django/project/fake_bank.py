"""Fixtures of the cases, which ../test_project.py runs in a process of their own."""

import json
import os
import threading
from collections import Counter
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs

import pytest


class Bank(BaseHTTPRequestHandler):
    """Deduplicates by idempotency key, and loses the first response for the payment ``pi_lost``."""

    def do_POST(self):
        form = parse_qs(self.rfile.read(int(self.headers["content-length"])).decode())
        payment, key, server = (
            form["payment_intent"][0],
            self.headers["idempotency-key"],
            self.server,
        )
        is_new = key not in server.keys
        server.keys.add(key)
        server.refunds[payment] += is_new and payment != "pi_bad"
        if is_new and payment == "pi_lost":
            return
        body = json.dumps({"id": "re_1"}).encode()
        self.send_response(400 if payment == "pi_bad" else 200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@pytest.fixture(scope="session")
def bank():
    with ThreadingHTTPServer(("127.0.0.1", 0), Bank) as server:
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        os.environ["STRIPE_API_URL"] = f"http://127.0.0.1:{server.server_port}"
        yield server
        server.shutdown()


@pytest.fixture(autouse=True)
def refunds(bank):
    """The number of refunds that the bank has executed, by payment."""
    bank.keys, bank.refunds = set(), Counter()
    return bank.refunds
