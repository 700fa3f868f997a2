"""Accepting TLS connections with a limit on pending handshakes.

asyncio reports a connection only after its handshake, so connection limits would miss clients that
never finish one. This module accepts and counts them first.
"""

from __future__ import annotations

import asyncio
import errno
import ipaddress
import socket
import ssl
from collections import defaultdict
from collections.abc import Callable
from typing import Any, Final

from landed.log.limits import Limits
from landed.log.server.counters import Counters
from landed.shared.instrumentation import EventCallback

_EXHAUSTED: Final = frozenset({errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM})
_EXHAUSTED_S: Final = 1.0
"""Pause in accepting after the process runs out of file descriptors or memory."""

_HANDSHAKE_S: Final = 0.001
"""Estimated processing time of one handshake."""


class Handshakes:
    """A TLS listener that creates a session for each completed handshake.

    When the per-address or total limit is reached, the oldest pending handshake is cancelled.
    """

    def __init__(
        self,
        listening: socket.socket,
        tls: ssl.SSLContext,
        session: Callable[[], asyncio.BaseProtocol],
        limits: Limits,
        counters: Counters,
        on_event: EventCallback,
    ) -> None:
        listening.setblocking(False)
        self.sockets = (listening,)
        self._tls = tls
        self._session = session
        self._limits = limits
        self._counters = counters
        self._on_event = on_event
        self._under_way: dict[asyncio.Task[None], str] = {}
        """Pending handshakes and their networks, oldest first."""
        self._of_network: defaultdict[str, dict[asyncio.Task[None], None]] = defaultdict(dict)
        self._owed_s = 0.0
        self._accepting = asyncio.get_running_loop().create_task(self._accept())

    def __len__(self) -> int:
        return len(self._under_way)

    def close(self) -> None:
        """Stop accepting connections and cancel pending handshakes."""
        for task in (self._accepting, *self._under_way):
            task.cancel()
        self.sockets[0].close()

    async def _accept(self) -> None:
        loop = asyncio.get_running_loop()
        while True:
            try:
                connection, address = await loop.sock_accept(self.sockets[0])
            except OSError as error:  # the client disconnected, or resources are exhausted
                self._on_event("server.accept_failed", {"error": str(error)})
                await asyncio.sleep(_EXHAUSTED_S if error.errno in _EXHAUSTED else 0)
                continue
            network = network_of(address)
            self._make_room(network)
            task = loop.create_task(self._handshake(connection, network))
            self._under_way[task] = network
            self._of_network[network][task] = None
            task.add_done_callback(self._forget)
            # Pause for as long as the handshakes took, to leave time for open connections.
            rest_s, self._owed_s = self._owed_s, 0.0
            await asyncio.sleep(rest_s)

    def _make_room(self, network: str) -> None:
        same = self._of_network.get(network, ())
        if len(same) >= self._limits.address_handshakes_max:
            oldest = next(iter(same))
        elif len(self._under_way) >= self._limits.handshakes_max:
            oldest = next(iter(self._under_way))
        else:
            return
        self._forget(oldest)
        oldest.cancel()
        self._counters.connections_refused += 1
        self._on_event("server.connection_rejected", {"handshakes": len(self), "address": network})

    def _forget(self, task: asyncio.Task[None]) -> None:
        network = self._under_way.pop(task, None)
        if network is not None:
            same = self._of_network[network]
            del same[task]
            if not same:
                del self._of_network[network]

    async def _handshake(self, connection: socket.socket, network: str) -> None:
        loop = asyncio.get_running_loop()
        limit_s = self._limits.handshake_timeout_s
        try:
            try:
                async with asyncio.timeout(limit_s):
                    await _first_byte(loop, connection)
            except BaseException:
                connection.close()
                raise
            await loop.connect_accepted_socket(
                self._session, connection, ssl=self._tls, ssl_handshake_timeout=limit_s
            )
            self._owed_s += _HANDSHAKE_S
        except (OSError, ValueError) as error:  # ssl raises both types
            if isinstance(error, ssl.SSLError):
                self._owed_s += _HANDSHAKE_S
            why = str(error) or "the client sent no data"
            self._on_event("server.handshake_failed", {"address": network, "error": why})


async def _first_byte(loop: asyncio.AbstractEventLoop, connection: socket.socket) -> None:
    """Wait for the client's first byte, because TLS setup costs 300 KB and 0.5 ms."""
    connection.setblocking(False)
    spoken = asyncio.Event()
    loop.add_reader(connection, spoken.set)
    try:
        await spoken.wait()
    finally:
        loop.remove_reader(connection)


def network_of(address: Any) -> str:
    """Return the key for per-address limits: an IPv4 address or an IPv6 /64 network."""
    try:
        host = ipaddress.ip_address(address[0])
    except (IndexError, TypeError, ValueError):  # a Unix socket, or already disconnected
        return "unix"
    if isinstance(host, ipaddress.IPv6Address):
        if host.ipv4_mapped is None:
            return str(ipaddress.ip_network((host.packed[:8] + bytes(8), 64)))
        host = host.ipv4_mapped
    return str(host)
