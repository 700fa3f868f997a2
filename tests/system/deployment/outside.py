"""The clients and providers of the shop. Their records are the oracles of the rehearsal."""

from __future__ import annotations

import itertools
import json
import threading
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import httpx

from landed.providers import StandardWebhooks

SECRET = "whsec_" + "c2FtcGxl" * 4
CLIENTS = 3
REQUESTS_MAX = 5_000
PAUSE_S = 0.4
"""A client's pause between two requests, and before a retry."""


class Provider:
    """An HTTP API that counts its executions by the ``ref`` in the request's body."""

    def __init__(self, *, deduplicates: bool) -> None:
        self.deduplicates = deduplicates
        self.executed: Counter[str] = Counter()
        self.is_busy = False
        """Respond with 429 and execute nothing."""
        self.held = 0
        """The executed requests whose response is being withheld."""
        self.may_respond = threading.Event()
        self.may_respond.set()
        self._results: dict[str, bytes] = {}
        self._lock = threading.Lock()

    def executions(self) -> Counter[str]:
        with self._lock:
            return self.executed.copy()

    def respond(self, key: str, body: bytes) -> tuple[int, bytes]:
        with self._lock:
            if self.is_busy:
                return 429, b"{}"
            if self.deduplicates and key in self._results:
                return 200, self._results[key]
            self.executed[json.loads(body)["ref"]] += 1
            self._results[key] = body
            is_held = not self.may_respond.is_set()
            self.held += is_held
        self.may_respond.wait(120)
        with self._lock:
            self.held -= is_held
        return 200, body

    @contextmanager
    def serve(self) -> Iterator[str]:
        """Listen on a free port, and yield the URL."""
        respond = self.respond

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                body = self.rfile.read(int(self.headers["content-length"]))
                status, body = respond(self.headers.get("idempotency-key", ""), body)
                with suppress(OSError):  # the worker may be gone
                    self.send_response(status)
                    self.send_header("content-type", "application/json")
                    self.send_header("content-length", str(len(body)))
                    self.end_headers()
                    self.wfile.write(body)

            def log_message(self, *_: object) -> None:
                pass

        with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
            threading.Thread(target=server.serve_forever, daemon=True).start()
            try:
                yield f"http://127.0.0.1:{server.server_port}"
            finally:
                self.may_respond.set()
                server.shutdown()


class Clients:
    """Customers and a webhook sender, who retry each request until it is acknowledged.

    They start no request while ``must_wait()`` is true, so that a slow machine builds up no backlog.
    """

    def __init__(self, url: str, must_wait: Callable[[], bool]) -> None:
        self._must_wait = must_wait
        self.http = httpx.Client(base_url=url, timeout=60, trust_env=False)
        self.orders: dict[str, dict] = {}
        """The response to each acknowledged order."""
        self.parcels: dict[str, int] = {}
        """For each acknowledged webhook, the number of its request."""
        self.failures: Counter[str] = Counter()
        """The failed attempts, by status or exception."""
        self._numbers = itertools.count()
        self._is_finishing, self._is_aborted = threading.Event(), threading.Event()
        self._threads = [threading.Thread(target=self._run, daemon=True) for _ in range(CLIENTS)]
        self._sender = StandardWebhooks(SECRET)

    def start(self) -> None:
        for thread in self._threads:
            thread.start()

    def finish(self) -> bool:
        """Start no new request. Return whether all requests have been acknowledged."""
        self._is_finishing.set()
        return not any(thread.is_alive() for thread in self._threads)

    def close(self) -> None:
        self._is_finishing.set()
        self._is_aborted.set()
        for thread in self._threads:
            if thread.is_alive():
                thread.join(90)
        self.http.close()

    def next_number(self) -> int:
        """Return a number that is lower than that of every request that starts later."""
        return next(self._numbers)

    def acknowledged(self) -> set[str]:
        return {*self.orders.copy(), *self.parcels.copy()}

    def send(self, ref: str) -> httpx.Response:
        """Send an order or a webhook until it is acknowledged."""
        for _ in range(REQUESTS_MAX):
            try:
                response = self._post(ref)
            except httpx.TransportError as e:
                self.failures[type(e).__name__] += 1
            else:
                if response.is_success:
                    return response
                self.failures[str(response.status_code)] += 1
            if self._is_aborted.wait(PAUSE_S):
                break
        raise TimeoutError(f"{ref} was never acknowledged: {self.failures}")

    def _post(self, ref: str) -> httpx.Response:
        if ref.startswith("order"):
            return self.http.post(
                "/orders", json={"ref": ref}, headers={"idempotency-key": ref.rjust(20, "_")}
            )
        headers, body = self._sender.sign("parcel.shipped", {"ref": ref}, f"event-{ref}")
        return self.http.post("/landed/carrier", content=body, headers=headers)

    def _run(self) -> None:
        with suppress(TimeoutError):
            for kind in itertools.islice(itertools.cycle(["order", "parcel"]), REQUESTS_MAX):
                if self._is_finishing.wait(PAUSE_S):
                    return
                if self._must_wait():
                    continue
                number = self.next_number()
                response = self.send(ref := f"{kind}-{number}")
                if kind == "order":
                    self.orders[ref] = response.json()
                else:
                    self.parcels[ref] = number
