"""HTTP connections for effects, and the errors that prove that a request was not sent."""

from __future__ import annotations

import asyncio
import functools
import os
import ssl
import threading
from typing import Final

import httpx

NOT_SENT: Final = (
    httpx.ConnectError,  # DNS, a refused connection or the TLS handshake
    httpx.ConnectTimeout,
    httpx.PoolTimeout,
    httpx.UnsupportedProtocol,
    httpx.InvalidURL,
)
"""Raised before the first byte of a request. After any other error the request may have arrived."""

# A request on a connection that the server is closing looks like a lost response. Common servers
# close idle connections after five seconds.
_REUSED: Final = httpx.Limits(
    max_connections=None, max_keepalive_connections=32, keepalive_expiry=2
)
_NOT_REUSED: Final = httpx.Limits(max_connections=None, max_keepalive_connections=0)


@functools.cache
def trusted() -> ssl.SSLContext:
    """Return the default TLS context. It is cached because loading it takes tens of milliseconds."""
    return httpx.create_ssl_context()


class ConnectionPools:
    """One provider's reusable connections: a pool per process, and one per event loop."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._sync: dict[int, httpx.HTTPTransport] = {}
        self._async: dict[asyncio.AbstractEventLoop, httpx.AsyncHTTPTransport] = {}

    def get_sync(self, *, reuse: bool) -> httpx.HTTPTransport:
        """Return a transport. Without ``reuse``, it closes its connection with the response."""
        if not reuse:
            return httpx.HTTPTransport(verify=trusted(), limits=_NOT_REUSED)
        with self._lock:
            if os.getpid() not in self._sync:
                self._sync[os.getpid()] = httpx.HTTPTransport(verify=trusted(), limits=_REUSED)
            return self._sync[os.getpid()]

    def get_async(self, *, reuse: bool) -> httpx.AsyncHTTPTransport:
        """Return a transport for the running event loop. See ``get_sync``."""
        if not reuse:
            return httpx.AsyncHTTPTransport(verify=trusted(), limits=_NOT_REUSED)
        loop = asyncio.get_running_loop()
        with self._lock:
            if loop not in self._async:
                self._async = {
                    one: pool for one, pool in self._async.items() if not one.is_closed()
                }
                self._async[loop] = httpx.AsyncHTTPTransport(verify=trusted(), limits=_REUSED)
            return self._async[loop]

    async def aclose(self) -> None:
        """Close the connections of this process and event loop. The pools stay usable."""
        with self._lock:
            sync_pool = self._sync.pop(os.getpid(), None)
            async_pool = self._async.pop(asyncio.get_running_loop(), None)
        if sync_pool is not None:
            sync_pool.close()
        if async_pool is not None:
            await async_pool.aclose()
