"""The subset of HTTP/1.1 that the demo's load balancer needs."""

from __future__ import annotations

import asyncio
import ipaddress
import json
import socket
from http import HTTPStatus
from typing import Final, NamedTuple

from landed import ConfigurationError

HOST: Final = "127.0.0.1"
MISDIRECTED: Final = (
    "This server has no authentication, so it only accepts requests to its IP address or localhost."
)
"""Response body for requests that fail ``is_direct_host``."""
_HOP_HEADERS: Final = frozenset(
    {"connection", "keep-alive", "proxy-connection", "upgrade", "expect"}
)
"""Hop-by-hop headers, which are not forwarded."""


class BadRequestError(Exception):
    """The request cannot be forwarded safely."""

    def __init__(self, status: int, reason: str) -> None:
        super().__init__(reason)
        self.status = status


class RequestHead(NamedTuple):
    """A parsed request line and headers, with the raw lines."""

    method: str
    target: str
    headers: dict[str, str]
    """Names are in lower case. A repeated header has its last value."""
    lines: tuple[bytes, ...]
    content_length: int

    @property
    def expects_continue(self) -> bool:
        """Whether the client waits for ``100 Continue`` before it sends the body."""
        return self.headers.get("expect", "").lower() == "100-continue"


def listen_on(host: str, port: int) -> socket.socket:
    """Return a listening socket. Port 0 selects a free port.

    Raises:
        ConfigurationError: The address is in use or not local.
    """
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    try:
        return socket.create_server((host, port), family=family)
    except OSError as e:
        raise ConfigurationError(f"cannot listen on port {port}: {e.strerror}") from None


def is_direct_host(host: str) -> bool:
    """Return whether a ``Host`` header is an IP address, ``localhost`` or empty.

    Servers without authentication reject other names to prevent DNS rebinding attacks. Browsers
    never send an empty header.
    """
    before_colon, _, port = host.rpartition(":")
    name = before_colon if port.isdecimal() else host
    if name.lower() in ("", "localhost"):
        return True
    try:
        ipaddress.ip_address(name.removeprefix("[").removesuffix("]"))
    except ValueError:
        return False
    return True


async def require_json(head: RequestHead, _body: bytes) -> bytes | None:
    """Return a rejection for a POST that a page of another site could have sent, or else ``None``.

    For JSON, and for every other method that writes, a browser first needs a CORS preflight, which
    the demo never allows.
    """
    content_type = head.headers.get("content-type", "").partition(";")[0].strip()
    if head.method == "POST" and content_type != "application/json":
        return problem_response(415, title="Send application/json.")
    return None


def parse_head(data: bytes, *, body_max: int) -> RequestHead:
    """Parse a request head, including its final empty line.

    Raises:
        BadRequestError: The request is not HTTP/1, or its body length is ambiguous or above
            ``body_max``.
    """
    first, *lines = data[:-4].split(b"\r\n")
    try:
        method, target, version = first.decode("ascii").split(" ")
    except ValueError:
        raise BadRequestError(400, "not an HTTP request") from None
    if version not in ("HTTP/1.1", "HTTP/1.0"):
        raise BadRequestError(505, "only HTTP/1.0 and 1.1")
    headers: dict[str, str] = {}
    for line in lines:
        name, colon, value = line.decode("latin-1").partition(":")
        if not colon or not name or name != name.strip():
            raise BadRequestError(400, "a header line is malformed")
        if name.lower() == "content-length" and name.lower() in headers:
            raise BadRequestError(400, "more than one Content-Length")
        headers[name.lower()] = value.strip(" \t")
    if "transfer-encoding" in headers:
        raise BadRequestError(411, "send a Content-Length")
    length = headers.get("content-length", "0")
    if not (length.isascii() and length.isdecimal()) or len(length) > 18:
        raise BadRequestError(400, "the Content-Length is not a number")
    if int(length) > body_max:
        raise BadRequestError(413, "the body is too large")
    return RequestHead(method, target, headers, (first, *lines), int(length))


def without_hop_headers(head: RequestHead) -> bytes:
    """Return the raw head without its hop-by-hop headers."""
    kept = [
        line
        for index, line in enumerate(head.lines)
        if index == 0 or line.partition(b":")[0].decode("latin-1").lower() not in _HOP_HEADERS
    ]
    return b"\r\n".join([*kept, b"connection: close", b"", b""])


def problem_response(
    status: int,
    *,
    title: str,
    outcome: str = "not_applied",
    is_retryable: bool = False,
) -> bytes:
    """Build a response with a problem document."""
    problem = {
        "type": "about:blank",
        "title": HTTPStatus(status).phrase,
        "status": status,
        "detail": title,
        "outcome": outcome,
        "retryable": is_retryable,
    }
    headers = ["cache-control: no-store", *(["retry-after: 1"] if is_retryable else [])]
    return build_response(status, problem, kind="application/problem+json", headers=headers)


def build_response(
    status: int,
    document: object,
    *,
    kind: str = "application/json",
    headers: list[str] | None = None,
) -> bytes:
    """Build a response that closes the connection.

    Bytes are sent unchanged, and other values as JSON.
    """
    body = document if isinstance(document, bytes) else json.dumps(document).encode()
    lines = [
        f"HTTP/1.1 {status} {HTTPStatus(status).phrase}",
        f"content-type: {kind}",
        f"content-length: {len(body)}",
        "connection: close",
        *(headers or ["cache-control: no-store"]),
    ]
    return "\r\n".join([*lines, "", ""]).encode() + body


async def send_request(
    host: str, port: int, path: str, *, body: object = None, key: str = ""
) -> tuple[int, dict[str, object]]:
    """Send one request, and return the response's status and JSON body.

    Raises:
        OSError, ValueError: The response is missing or invalid.
    """
    data = b"" if body is None else json.dumps(body).encode()
    lines = [f"{'GET' if body is None else 'POST'} {path} HTTP/1.1", f"Host: {host}:{port}"]
    lines += ["Connection: close", f"Content-Length: {len(data)}", "Content-Type: application/json"]
    lines += [f"Idempotency-Key: {key}"] if key else []
    reader, writer = await asyncio.open_connection(host, port)
    try:
        writer.write("\r\n".join([*lines, "", ""]).encode() + data)
        response = await reader.read()
    finally:
        writer.close()
    head, _, rest = response.partition(b"\r\n\r\n")
    return int(head.split(b" ", 2)[1]), json.loads(rest)
