"""The clients and the provider of the shop, whose records decide what is wrong or stranded."""

from __future__ import annotations

import json
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Iterable
from contextlib import ExitStack, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from itertools import pairwise
from typing import NamedTuple

import httpx

from landed.providers import StandardWebhooks
from tests.system.cluster.servers import HTTP
from tests.system.deployment.outside import SECRET

EFFECTS = ("charge", "ship", "payout")
EXPECTED = {
    "order": ("order", "charge", "ship", "job", "outbox"),
    "webhook": ("webhook", "payout"),
    "deposit": ("projection", "handler"),
}
"""The results that follow from each kind of request."""
PAUSE_S = 1.0
REQUESTS_MAX = 5_000
RETRIES_MAX = 180


class Call(NamedTuple):
    kind: str
    ref: str
    at: float


class Provider:
    """The destination of effects, messages and pages. Only charges and payouts are deduplicated."""

    def __init__(self, stack: ExitStack) -> None:
        self.calls: list[Call] = []
        self.may_respond = threading.Event()
        self.may_respond.set()
        self._keys: set[str] = set()
        self._lock = threading.Lock()
        execute = self._execute

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                body = json.loads(self.rfile.read(int(self.headers["content-length"])))
                execute(
                    self.path[1:], body.get("data", body)["ref"], self.headers["idempotency-key"]
                )
                with suppress(OSError):
                    self.wfile.write(b"HTTP/1.0 204 No Content\r\n\r\n")

        class Server(ThreadingHTTPServer):
            request_queue_size = 256

        server = stack.enter_context(Server(("127.0.0.1", 0), Handler))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        stack.callback(server.shutdown)
        self.url = f"http://127.0.0.1:{server.server_port}"

    def _execute(self, kind: str, ref: str, key: str) -> None:
        with self._lock:
            if kind not in ("charge", "payout") or key not in self._keys:
                self.calls.append(Call(kind, ref, time.monotonic()))
            self._keys.add(key)
        if kind == "ship":
            self.may_respond.wait(20)  # less than an effect's timeout

    def list_calls(self, *kinds: str, since: float = 0) -> list[Call]:
        return [call for call in self.calls.copy() if call.kind in kinds and call.at > since]

    def count_executions(self) -> Counter[tuple[str, str]]:
        return Counter((call.kind, call.ref) for call in self.list_calls(*EFFECTS))


class Clients:
    """One client for each kind of request. It retries at each web process in turn."""

    def __init__(self, urls: list[str]) -> None:
        self.urls = urls
        self.responses: dict[str, int | None] = {}
        """The body of each acknowledged request, by its reference."""
        self.statuses: Counter[int] = Counter()
        self._numbers = {kind: iter(range(REQUESTS_MAX)) for kind in EXPECTED}
        self._webhooks: dict[str, tuple[dict[str, str], bytes]] = {}
        self._is_stopping = threading.Event()
        self._threads: list[threading.Thread] = []

    def start(self, kinds: Iterable[str] = EXPECTED) -> None:
        self.stop()
        self._is_stopping.clear()
        self._threads = [
            threading.Thread(target=self._run, args=[kind], daemon=True) for kind in kinds
        ]
        for thread in self._threads:
            thread.start()

    def stop(self) -> None:
        """Return when the requests in progress have been acknowledged."""
        self._is_stopping.set()
        for thread in self._threads:
            thread.join(2 * RETRIES_MAX * PAUSE_S)

    def _run(self, kind: str) -> None:
        while not self._is_stopping.wait(PAUSE_S):
            ref = f"{kind}-{next(self._numbers[kind])}"
            self.responses[ref] = self.send(ref)

    def send(self, ref: str) -> int | None:
        kind, number = ref.split("-")
        for attempt in range(RETRIES_MAX):
            with suppress(httpx.TransportError):
                response = self._post(self.urls[(int(number) + attempt) % 2], kind, ref)
                self.statuses[response.status_code] += 1
                if response.is_success:
                    return None if kind == "webhook" else response.json()
            threading.Event().wait(PAUSE_S)
        raise TimeoutError(f"{ref} was never acknowledged: {self.statuses}")

    def _post(self, url: str, kind: str, ref: str) -> httpx.Response:
        if kind != "webhook":
            return HTTP.post(
                f"{url}/{kind}?ref={ref}", headers={"idempotency-key": ref.rjust(20, "_")}
            )
        sender = StandardWebhooks(SECRET)
        signed = sender.sign("settled", {"ref": ref}, f"event-{ref}")
        headers, body = self._webhooks.setdefault(ref, signed)
        headers = headers | sender.signature(body, f"event-{ref}")  # a signature expires
        return HTTP.post(f"{url}/landed/bank", content=body, headers=headers)


def audit(rows: list[tuple], clients: Clients, provider: Provider) -> tuple[set[str], set[str]]:
    """Compare the shop's rows with the acknowledgements and the calls. Return what is wrong and unfinished."""
    results = defaultdict(list)
    for row_id, kind, ref, value in rows:
        results[kind, ref].append(row_id if kind == "order" else value)
    for call in provider.list_calls("outbox"):  # a message is sent at least once
        results.setdefault((call.kind, call.ref), [0])
    executions = provider.count_executions()
    wrong = {f"{kind} {ref} was executed twice" for (kind, ref), n in executions.items() if n > 1}
    unfinished = set()
    for ref, response in clients.responses.copy().items():
        for kind in EXPECTED[ref.split("-")[0]]:
            values = results.get((kind, ref))
            expected = (
                response if kind in ("order", "projection", "handler") else int(kind in EFFECTS)
            )
            if not values or (kind in EFFECTS and not executions[kind, ref]):
                unfinished.add(f"{kind} {ref}")
            elif values != [expected]:
                wrong.add(f"{kind} {ref} stored {values} instead of [{expected}]")
    for ordered in ("projection", "handler", "outbox"):
        numbers = [int(ref.split("-")[1]) for kind, ref in results if kind == ordered]
        wrong |= {f"{ordered} {b} came after {a}" for a, b in pairwise(numbers) if b < a}
    versions = [value for _, kind, _, value in rows if kind == "projection"]
    if versions != list(range(1, len(versions) + 1)):
        wrong.add("the aggregate's versions are not consecutive")
    return wrong, unfinished
