"""Connections over TLS, from the moment they are accepted until their handshake is done.

asyncio tells of a connection only after its handshake, so no limit of the server could count one that
never finishes. Here they are accepted and counted first.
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
"""How long nothing is accepted after the process had no descriptor or no memory left for it."""

_HANDSHAKE_S: Final = 0.001
"""What a handshake costs this process, about."""


class Handshakes:
    """Accept connections from a socket, and hand each over once both ends have proved themselves.

    When there are too many from one address, or in all, the oldest ends: it had the most time.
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
        """With the network of each; the oldest first."""
        self._of_network: defaultdict[str, dict[asyncio.Task[None], None]] = defaultdict(dict)
        self._owed_s = 0.0
        self._accepting = asyncio.get_running_loop().create_task(self._accept())

    def __len__(self) -> int:
        return len(self._under_way)

    def close(self) -> None:
        """Accept nothing more, and end the connections that are not there yet."""
        for task in (self._accepting, *self._under_way):
            task.cancel()
        self.sockets[0].close()

    async def _accept(self) -> None:
        loop = asyncio.get_running_loop()
        while True:
            try:
                connection, address = await loop.sock_accept(self.sockets[0])
            except OSError as error:  # one that is gone again, or no room
                self._on_event("server.accept_failed", {"error": str(error)})
                await asyncio.sleep(_EXHAUSTED_S if error.errno in _EXHAUSTED else 0)
                continue
            network = network_of(address)
            self._make_room(network)
            task = loop.create_task(self._greet(connection, network))
            self._under_way[task] = network
            self._of_network[network][task] = None
            task.add_done_callback(self._forget)
            # As much time as handshakes took is left to those who are connected.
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

    async def _greet(self, connection: socket.socket, network: str) -> None:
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
        except (OSError, ValueError) as error:  # ssl's errors are of both kinds
            if isinstance(error, ssl.SSLError):
                self._owed_s += _HANDSHAKE_S
            why = str(error) or "it said nothing"
            self._on_event("server.handshake_failed", {"address": network, "error": why})


async def _first_byte(loop: asyncio.AbstractEventLoop, connection: socket.socket) -> None:
    """Wait until a client says something. What TLS needs for it takes 300 KB and half a millisecond."""
    connection.setblocking(False)
    spoken = asyncio.Event()
    loop.add_reader(connection, spoken.set)
    try:
        await spoken.wait()
    finally:
        loop.remove_reader(connection)


def network_of(address: Any) -> str:
    """Whom connections are counted for: an IPv4 address, or the 64 bits that one IPv6 host has for itself."""
    try:
        host = ipaddress.ip_address(address[0])
    except (IndexError, TypeError, ValueError):  # a Unix socket's, or gone already
        return "unix"
    if isinstance(host, ipaddress.IPv6Address):
        if host.ipv4_mapped is None:
            return str(ipaddress.ip_network((host.packed[:8] + bytes(8), 64)))
        host = host.ipv4_mapped
    return str(host)
