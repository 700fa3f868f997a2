"""Clients that send every operation twice at once, retry as the guides say, and record all responses."""

from __future__ import annotations

import hashlib
import hmac
import json
import threading
import time
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from itertools import count
from typing import Literal

import httpx

from tests.system.hosting.deployment import WEBHOOK_SECRET, Deployment

CLIENTS = 12
PATIENCE_S = 150
RETRY_S = 0.1
BUSY = 503
IN_PROGRESS = (202, 409)
"""A payment that is still running, and a duplicate of a request that is."""

Phase = Literal["starting", "running", "recycling"]


@dataclass(frozen=True)
class Exchange:
    """One request that a server may have received."""

    route: str
    number: int
    status: int | None
    """``None`` if the connection was closed without a response."""
    body: str
    has_retry_after: bool
    phase: Phase

    @property
    def is_acknowledged(self) -> bool:
        return self.status == 200


class Traffic:
    def __init__(self, deployment: Deployment) -> None:
        self.exchanges: list[Exchange] = []
        self.phase: Phase = "starting"
        self._deployment = deployment
        self._numbers = count(1)
        self._routes = ["run", "once", "webhook", "pay"] + ["card"] * deployment.row.has_aggregates
        is_django = deployment.row.framework == "django"
        self._dashboard = "/admin/landed/incident/0" if is_django else "/landed"
        # So that every process gets requests. With only a limit on idle connections, another thread can
        # still reuse one that uWSGI has closed without saying so.
        headers = {"connection": "close"}
        transport = httpx.HTTPTransport(uds=str(deployment.socket), verify=False)
        client = httpx.Client(
            transport=transport, base_url="http://shop", headers=headers, timeout=PATIENCE_S
        )
        self._http = deployment.machine.stack.enter_context(client)

    def take_number(self) -> int:
        """Return a number that no other operation has."""
        return next(self._numbers)

    def send_first_requests(self) -> None:
        """Send a ``run`` request from every client as soon as the server listens."""
        self._send_all(("run", next(self._numbers)) for _ in range(CLIENTS))
        self.phase = "running"

    def send_burst(self, rounds: int) -> None:
        operations = []
        for _ in range(rounds):
            number = next(self._numbers)
            for route in self._routes:
                operations += [(route, number), (route, number), ("plain", next(self._numbers))]
            operations.append(("dashboard", number))
        self._send_all(operations)

    def ask_for_process_ids(self) -> None:
        self._send_all(("process", number) for number in range(CLIENTS))

    def list_responding_processes(self) -> set[int]:
        """Return the ids of all processes that have responded to ``ask_for_process_ids``."""
        responses = [e for e in self.exchanges if e.route == "process" and e.is_acknowledged]
        return {json.loads(exchange.body)["process"] for exchange in responses}

    def send_top_ups(self) -> None:
        self._send_all(("card", next(self._numbers)) for _ in range(CLIENTS))

    def list_top_ups(self) -> list[dict]:
        """Return the response to each acknowledged command, without those to its duplicates."""
        responses = [e for e in self.exchanges if e.route == "card" and e.is_acknowledged]
        return list({e.number: json.loads(e.body) for e in responses}.values())

    def list_incidents(self) -> list[str]:
        response = self._http.get(f"{self._dashboard}/api/incidents")
        assert response.is_success, f"The dashboard responded with {response.status_code}."
        return [incident["summary"] for incident in response.json()["incidents"]]

    def _send_all(self, operations: Iterable[tuple[str, int]]) -> None:
        with ThreadPoolExecutor(CLIENTS) as clients:
            # An exception cancels the operations that have not started.
            list(clients.map(lambda operation: self._send_until_answered(*operation), operations))

    def _send_until_answered(self, route: str, number: int) -> None:
        deadline = time.monotonic() + PATIENCE_S
        while not self._send(route, number):
            self._deployment.check_running()
            assert time.monotonic() < deadline, f"{route} had no result after {PATIENCE_S} s."
            threading.Event().wait(RETRY_S)

    def _send(self, route: str, number: int) -> bool:
        """Send one request, and return whether its client is finished."""
        try:
            response = self._http.send(self._build_request(route, number))
        except httpx.ConnectError:
            return False  # the server does not listen yet, so nothing was sent
        except httpx.TimeoutException:
            raise AssertionError(f"{route} had no response after {PATIENCE_S} s.") from None
        except httpx.TransportError as error:
            self.exchanges.append(Exchange(route, number, None, repr(error), False, self.phase))
            return route == "plain"  # it has no key, so a retry could repeat it
        status = response.status_code
        has_retry_after = "retry-after" in response.headers
        exchange = Exchange(route, number, status, response.text, has_retry_after, self.phase)
        self.exchanges.append(exchange)
        return route == "plain" or status not in (*IN_PROGRESS, BUSY)

    def _build_request(self, route: str, number: int) -> httpx.Request:
        if route == "dashboard":
            page = "activity" if number % 3 else "incidents"
            return self._http.build_request("GET", f"{self._dashboard}/api/{page}")
        if route == "webhook":
            body = json.dumps({"number": number}).encode()
            signature = hmac.new(WEBHOOK_SECRET.encode(), body, hashlib.sha256).hexdigest()
            headers = {
                "content-type": "application/json",
                "x-github-delivery": f"delivery-{number}",
                "x-github-event": "push",
                "x-hub-signature-256": f"sha256={signature}",
            }
            return self._http.build_request("POST", "/landed/github", content=body, headers=headers)
        headers = {"idempotency-key": f"{route}-{number:020}"}
        return self._http.build_request("POST", f"/{route}/{number}", headers=headers)
