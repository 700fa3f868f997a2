"""The kinds of clients that ``Api.record`` takes, and a scripted HTTP server for them."""

import json
import ssl
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import httpx
import pytest
import requests

from landed import Api

LOST = 0
"""As a status: close the connection without a response."""


@contextmanager
def serve(
    respond: Callable[[Any], Any] = lambda _: 200, tls: ssl.SSLContext | None = None
) -> Iterator[tuple[str, list[Any]]]:
    """Yield a URL and the complete requests. ``respond`` returns a status, or one with a body."""
    received: list[Any] = []

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            size = int(self.headers.get("content-length", 0))
            if len(self.rfile.read(size)) < size:
                return
            received.append(self)
            given = respond(self)
            status, body = given if isinstance(given, tuple) else (given, {"id": "1"})
            if status != LOST:
                data = body if isinstance(body, bytes) else json.dumps(body).encode()
                self.send_response(status)
                self.send_header("content-type", "application/json")
                self.send_header("content-length", str(len(data)))
                self.end_headers()
                self.wfile.write(data)

        do_GET = do_PUT = do_POST  # noqa: N815

        def log_message(self, *_: Any) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        if tls is not None:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield f"http{'s' * bool(tls)}://127.0.0.1:{server.server_port}", received
        finally:
            server.shutdown()


def _requests(api: Api, url: str, **options: Any) -> Any:
    session = api.record(requests.Session(), **options)
    session.mount("http://", requests.adapters.HTTPAdapter())  # after record(), on purpose
    return session, lambda: session.post(url, json={})


def _httpx(api: Api, url: str, library: Any = httpx, **options: Any) -> Any:
    transport = api.record(library.HTTPTransport(verify=False), **options)
    return transport, lambda: library.Client(transport=transport).post(url, json={})


def _httpx2(api: Api, url: str, **options: Any) -> Any:
    return _httpx(api, url, pytest.importorskip("httpx2"), **options)


def _boto3(api: Api, url: str, **options: Any) -> Any:
    keys = {"aws_access_key_id": "a", "aws_secret_access_key": "b", "region_name": "eu-west-1"}
    client = pytest.importorskip("boto3").client("sqs", endpoint_url=url, **keys)
    return api.record(client, **options), lambda: client.purge_queue(QueueUrl="orders")


CLIENTS: dict[str, Callable[..., tuple[Any, Callable[[], Any]]]] = {
    "requests": _requests,
    "httpx": _httpx,
    "httpx2": _httpx2,
    "boto3": _boto3,
}
"""Each function records a client. It returns the value for ``via=``, and a function that writes."""
