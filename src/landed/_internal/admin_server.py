"""A minimal HTTP server for the ``/metrics``, ``/healthz`` and ``/readyz`` endpoints.

It runs on the process's event loop, so a health check fails when that loop is stuck, and pages can
read server state without locks. The threaded server of ``prometheus_client`` offers neither, and
does not limit connections. Each connection serves one GET or HEAD request.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from http import HTTPStatus
from typing import Final, cast

from landed._internal.errors import ListenFailedError
from landed._internal.sockets import ACCEPTED_AT_ONCE

_REQUEST_BYTES_MAX: Final = 8 * 1024
"""Limit for the request line and headers. A scraper sends a few hundred bytes."""
_REQUEST_S_MAX: Final = 5.0
"""Seconds within which a request must arrive."""
_RESPONSE_S_MAX: Final = 30.0
_CONNECTIONS_MAX: Final = 64
"""Enough for scrapers, but too few to exhaust the process's file descriptors."""

PROMETHEUS: Final = "text/plain; version=0.0.4; charset=utf-8"
PLAIN: Final = "text/plain; charset=utf-8"


class Reply:
    """The status, body and content type of an HTTP response."""

    __slots__ = ("body", "content_type", "status")

    def __init__(self, status: HTTPStatus, body: str, content_type: str = PLAIN) -> None:
        self.status = status
        self.body = body
        self.content_type = content_type

    @property
    def headers(self) -> dict[str, str]:
        """The response's headers, for a web framework."""
        return {"content-type": self.content_type, "cache-control": "no-store"}


AdminPage = Callable[[], Reply | Awaitable[Reply]]


class Admin:
    """A running admin server, as returned by ``serve_admin``."""

    def __init__(self, listening: asyncio.Server, connections: dict[_Connection, None]) -> None:
        name = listening.sockets[0].getsockname()
        self.host: str = name[0]
        self.port: int = name[1]
        self._listening = listening
        self._connections = connections

    async def close(self) -> None:
        """Stop the admin HTTP server, and abort its open connections."""
        self._listening.close()
        for connection in list(self._connections):
            connection.abort()


async def serve_admin(pages: Mapping[str, AdminPage], *, host: str, port: int) -> Admin:
    """Start the admin HTTP server on ``host`` and ``port``, and return it.

    ``pages`` maps URL paths to their handlers. Port 0 picks a free port.

    Raises:
        ListenFailedError: The address is in use, not local, or not permitted.
    """
    connections: dict[_Connection, None] = {}
    loop = asyncio.get_running_loop()
    try:
        listening = await loop.create_server(
            lambda: _Connection(pages, connections), host, port, backlog=ACCEPTED_AT_ONCE
        )
    except OSError as error:
        raise ListenFailedError.of(host, port, error) from error
    return Admin(listening, connections)


class _Connection(asyncio.Protocol):
    """An HTTP connection that serves a single request."""

    def __init__(
        self, pages: Mapping[str, AdminPage], connections: dict[_Connection, None]
    ) -> None:
        self._pages = pages
        self._connections = connections
        self._transport: asyncio.Transport | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._received = bytearray()
        self._responding: asyncio.Future[None] | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)
        if len(self._connections) >= _CONNECTIONS_MAX:
            # A request is served within moments, so the oldest connection is probably idle.
            next(iter(self._connections)).abort()
        self._connections[self] = None
        loop = asyncio.get_running_loop()
        self._timer = loop.call_later(_REQUEST_S_MAX, self.abort)

    def data_received(self, data: bytes) -> None:
        if self._transport is None or self._transport.is_closing() or self._responding is not None:
            return
        self._received += data
        if b"\r\n\r\n" in self._received:
            reply, has_body = _route(self._pages, bytes(self._received))
            if isinstance(reply, Reply):
                self._respond(reply, has_body)
            else:
                self._responding = asyncio.ensure_future(self._respond_later(reply, has_body))
        elif len(self._received) > _REQUEST_BYTES_MAX:
            self._respond(
                Reply(HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE, "too long\n"), has_body=True
            )

    def connection_lost(self, _error: Exception | None) -> None:
        self._connections.pop(self, None)
        if self._timer is not None:
            self._timer.cancel()

    def abort(self) -> None:
        """Close the connection immediately."""
        if self._transport is not None:
            self._transport.abort()

    async def _respond_later(self, reply: Awaitable[Reply], has_body: bool) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer = asyncio.get_running_loop().call_later(_RESPONSE_S_MAX, self.abort)
        self._respond(await reply, has_body)

    def _respond(self, reply: Reply, has_body: bool) -> None:
        body = reply.body.encode()
        head = (
            f"HTTP/1.1 {reply.status.value} {reply.status.phrase}\r\n"
            f"Content-Type: {reply.content_type}\r\n"
            f"Content-Length: {len(body)}\r\n"
            "Cache-Control: no-store\r\n"
            "X-Content-Type-Options: nosniff\r\n"
            "Connection: close\r\n\r\n"
        )
        if self._transport is not None and not self._transport.is_closing():
            self._transport.write(head.encode() + (body if has_body else b""))
            self._transport.close()


def _route(pages: Mapping[str, AdminPage], request: bytes) -> tuple[Reply | Awaitable[Reply], bool]:
    """Return the response to a request, and whether to send its body."""
    words = request.split(b"\r\n", 1)[0].decode("latin-1").split(" ")
    if len(words) != 3 or not words[2].startswith("HTTP/1."):
        return Reply(HTTPStatus.BAD_REQUEST, "not an HTTP/1 request\n"), True
    method, target, _version = words
    if method not in ("GET", "HEAD"):
        return Reply(HTTPStatus.METHOD_NOT_ALLOWED, "GET only\n"), True
    page = pages.get(target.partition("?")[0])
    if page is None:
        listed = " ".join(pages)
        return Reply(
            HTTPStatus.NOT_FOUND, f"Not found. Available paths: {listed}\n"
        ), method == "GET"
    return page(), method == "GET"
