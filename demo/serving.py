"""Serving an ASGI application of the demo with Uvicorn."""

from __future__ import annotations

import signal
import socket
from collections.abc import Callable

import uvicorn
from starlette.datastructures import Headers
from starlette.responses import PlainTextResponse
from starlette.types import ASGIApp, Receive, Scope, Send

from demo.http import MISDIRECTED, is_direct_host


class Server(uvicorn.Server):
    """A server that prints its address once it is ready, and exits with code 0 after a signal.

    Args:
        config: The application and Uvicorn's settings.
        name: The start of the printed line.
        on_stop: Called at shutdown to end long-lived responses.
    """

    def __init__(
        self, config: uvicorn.Config, name: str, on_stop: Callable[[], None] = lambda: None
    ) -> None:
        super().__init__(config)
        self._name = name
        self._on_stop = on_stop
        # Uvicorn raises the signal again after it has stopped, which would skip the cleanup.
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, lambda *_: setattr(self, "should_exit", True))

    async def startup(self, sockets: list[socket.socket] | None = None) -> None:
        """Start the application, and print the address."""
        await super().startup(sockets)
        if self.started and sockets:
            host, port = sockets[0].getsockname()[:2]
            address = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
            print(f"{self._name}: listening on http://{address}", flush=True)  # noqa: T201

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        """End long-lived responses, and wait for the others."""
        self._on_stop()
        await super().shutdown(sockets)


def require_direct_host(app: ASGIApp) -> ASGIApp:
    """Wrap an application that has no authentication, to protect it from DNS rebinding."""

    async def check_host(scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] == "lifespan" or is_direct_host(Headers(scope=scope).get("host", "")):
            await app(scope, receive, send)
        else:
            await PlainTextResponse(MISDIRECTED, 421)(scope, receive, send)

    return check_host
