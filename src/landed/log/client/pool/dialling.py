"""Connection setup: name resolution, TLS, authentication and version negotiation."""

from __future__ import annotations

import asyncio
import socket
import time
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from landed.log.client.options import Address, PoolOptions
from landed.log.client.pool.connection import PoolConnection
from landed.log.client.pool.exchange import PendingRequest, RequestEnd, ResponseLost, Sharing
from landed.log.errors import IdentityRejectedError
from landed.log.limits import Limits
from landed.log.protocol.connection import ClientConnection, ResponseReceived
from landed.log.protocol.frames import CLIENT_VERSIONS
from landed.log.protocol.key_pair import KeyPair
from landed.log.protocol.messages import Failure, Identified, Identify, Operation
from landed.log.protocol.refusals import text_of

if TYPE_CHECKING:
    from ssl import SSLContext


class Dialler:
    """A factory for connections to one address. See ``PoolConnection`` for the callbacks."""

    def __init__(
        self,
        address: Address,
        *,
        options: PoolOptions,
        limits: Limits,
        loop: asyncio.AbstractEventLoop,
        on_settled: Callable[[PoolConnection], None],
        on_gone: Callable[[PoolConnection], None],
    ) -> None:
        self._address = address
        self._options = options
        self._limits = limits
        self._loop = loop
        self._on_settled = on_settled
        self._on_gone = on_gone
        self._tls = _tls_of(options)
        key = options.identity_key
        self._key_pair = None if key is None else KeyPair(Path(key).read_bytes())

    async def connect(self) -> PoolConnection:
        """Open a connection with the newest protocol version that both sides support.

        A node disconnects on an unknown version. The version is probed with ``Identify``, so no
        request is lost (rule P27). It is not cached, because the node may be upgraded.

        Raises:
            IdentityRejectedError: The node rejected the credentials.
            OSError: The node is unreachable or supports none of the client's versions.
        """
        flaws = []
        for version in CLIENT_VERSIONS:
            connection = await self._open(version)
            flaw = await self._identify(connection, version)
            if flaw is None:
                return connection
            flaws.append(flaw)
        # A node hangs up on versions that it does not know, so the first failure may hide the cause.
        raise OSError(f"the handshake failed: {'; '.join(dict.fromkeys(flaws))}")

    async def _identify(self, connection: PoolConnection, version: int) -> str | None:
        """Send ``Identify``. Return ``None`` on success, or a description of the failure.

        Raises:
            IdentityRejectedError: The node rejected the credentials.
        """
        result: asyncio.Future[RequestEnd] = self._loop.create_future()
        identify = Identify()
        if self._key_pair is not None:
            identify = self._key_pair.proof(time.time_ns() // 1_000_000)
        identify = identify._replace(api_key=self._options.api_key)
        frame = ClientConnection(self._limits, version).request(identify, None)
        ends_at = self._loop.time() + self._options.connect_timeout_s
        request = PendingRequest(
            *(Operation.IDENTIFY, Sharing.ALONE, frame, None, result),
            wait_until=ends_at,
            response_timeout_s=self._options.connect_timeout_s,
            give_up_at=ends_at,
        )
        connection.send(request, self._loop.time())
        connection.flush()
        try:
            ended = await result
        except asyncio.CancelledError:  # possibly just as the response arrived
            connection.abort("cancelled")
            raise
        connection.carried = 0
        if isinstance(ended, ResponseReceived) and isinstance(ended.response, Identified):
            return None
        connection.abort("identity")
        if isinstance(ended, ResponseReceived) and isinstance(ended.response, Failure):
            raise self._identity_error(ended.response, identify)
        return (
            ended.detail
            if isinstance(ended, ResponseLost)
            else "the node did not understand the request"
        )

    def _identity_error(self, failure: Failure, request: Identify) -> IdentityRejectedError:
        is_silent = request.api_key is None and request.public_key is None
        said = "requires a key" if is_silent else "rejected the key"
        detail = text_of(failure.fields, "detail")
        what = detail or "set LANDED_API_KEY to a key from `landed log keygen`"
        return IdentityRejectedError(f"{self._address} {said} ({failure.code}): {what}")

    async def _open(self, version: int) -> PoolConnection:
        """Try each resolved IP address, dividing the connect timeout among them."""
        loop = self._loop

        def make() -> PoolConnection:
            return PoolConnection(
                loop,
                self._limits,
                version=version,
                on_settled=self._on_settled,
                on_gone=self._on_gone,
            )

        host, port = self._address
        if self._address.is_socket_file:
            transport, connection = await loop.create_unix_connection(make, host)
            connection.connection_made(transport)
            return connection
        found = await loop.getaddrinfo(host, port, type=socket.SOCK_STREAM)
        addresses = list(dict.fromkeys(info[4][:2] for info in found))
        ends_at = loop.time() + self._options.connect_timeout_s
        failure: OSError = OSError(f"host {host!r} did not resolve to any address")
        for at, address in enumerate(addresses):
            share_s = (ends_at - loop.time()) / (len(addresses) - at)
            try:
                async with asyncio.timeout(share_s):
                    transport, connection = await loop.create_connection(
                        make,
                        *address,
                        ssl=self._tls,
                        server_hostname=host if self._tls else None,
                    )
            except OSError as error:
                failure = error
            else:
                connection.connection_made(transport)
                return connection
        raise failure


def _tls_of(options: PoolOptions) -> SSLContext | None:
    if not options.tls:
        return None
    from landed.shared.tls import client_context  # noqa: PLC0415  # ssl is slow to import

    ca, certificate, key = (
        None if name is None else Path(name)
        for name in (options.tls_ca, options.tls_cert, options.tls_key)
    )
    return client_context(ca=ca, certificate=certificate, key=key)
