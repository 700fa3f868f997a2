"""The nodes of a pool and their shared state."""

from __future__ import annotations

import asyncio
import math
import os
from dataclasses import replace
from random import Random

from landed.log.client.options import Address, PoolOptions, parse_address
from landed.log.client.pool.call import PoolCall, RequestPolicy
from landed.log.client.pool.exchange import PendingRequest, RequestEnd, Sharing
from landed.log.client.pool.node import Node, NodeStats
from landed.log.client.pool.node_order import AddressBook
from landed.log.errors import PoolClosedError, PoolExhaustedError
from landed.log.limits import Limits
from landed.log.protocol.connection import ClientConnection
from landed.log.protocol.frames import CLIENT_VERSIONS
from landed.log.protocol.messages import WireRequest, operation_of
from landed.shared.errors import ConfigurationError
from landed.shared.instrumentation import EventCallback


class Cluster:
    """A pool's nodes, with their shared event loop, timer and presumed leader."""

    def __init__(self, options: PoolOptions, *, on_event: EventCallback, jitter: Random) -> None:
        self.options = options
        self.on_event = on_event
        self.jitter = jitter
        self.book = AddressBook([parse_address(text) for text in options.addresses])
        self.is_closed = False
        self._limits = replace(
            Limits(),
            max_request_size=options.max_request_bytes,
            max_frame_size=options.max_response_bytes,
        )
        self._encoder = ClientConnection(self._limits, CLIENT_VERSIONS[0])
        self._nodes: dict[Address, Node] = {}
        self._loop: asyncio.AbstractEventLoop | None = None
        self._process = 0
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = math.inf
        self._prefix = jitter.randbytes(8)
        self._stamped = 0

    # --- Calls ---

    def begin(self, policy: RequestPolicy, timeout_s: float | None) -> PoolCall:
        """Start a call and return its state.

        Raises:
            PoolClosedError: The pool is closed.
            PoolExhaustedError: The timeout is not positive.
            ConfigurationError: Called from another event loop or a forked child (rule P17).
        """
        self._check_owner()
        if self.is_closed:
            raise PoolClosedError
        if timeout_s is None:
            timeout_s = self.options.total_timeout_s
        if timeout_s is None:
            return PoolCall(policy, ends_at=math.inf, guess=self.book.leader)
        if not timeout_s > 0:
            raise PoolExhaustedError(f"The call has no time left (timeout_s={timeout_s}).")
        return PoolCall(policy, ends_at=self.now() + timeout_s, guess=self.book.leader)

    async def exchange(
        self,
        address: Address,
        request: WireRequest,
        kind: Sharing,
        call: PoolCall,
        *,
        wait_s: float = 0.0,
    ) -> RequestEnd:
        """Send a request to one node at most once, and return the result.

        Args:
            address: The node.
            request: The request. It is given a new correlation ID.
            kind: The class of requests that it can share a connection with.
            call: The call that provides the deadline and counts the attempt.
            wait_s: Extra time that the node may wait before it responds.

        Raises:
            RequestTooLargeError, LocalProtocolError: The request cannot be encoded and was not
            sent.
            asyncio.CancelledError: If the request was sent, its outcome is unknown and its
                connection is not reused.
        """
        self._stamped += 1
        correlation = self._prefix + self._stamped.to_bytes(8, "big")
        frame = self._encoder.request(request, correlation)
        assert self._loop is not None
        exchange = PendingRequest(
            operation_of(request),
            kind,
            frame,
            correlation,
            self._loop.create_future(),
            wait_until=self._loop.time() + self.options.acquire_timeout_s,
            response_timeout_s=self.options.request_timeout_s + wait_s,
            give_up_at=call.ends_at,
        )
        node = self.node(address)
        node.submit(exchange)
        try:
            return await exchange.future
        except asyncio.CancelledError:
            if exchange.future.cancelled():
                node.abandon(exchange)
            raise
        finally:
            if exchange.sent_over is not None:
                call.attempts += 1
                call.served_by = node.name

    def node(self, address: Address) -> Node:
        """Return the node for an address, creating it on first use."""
        node = self._nodes.get(address)
        if node is None:
            assert self._loop is not None
            self._forget_dropped()
            node = self._nodes[address] = Node(
                address,
                options=self.options,
                limits=self._limits,
                loop=self._loop,
                watch=self._watch,
                on_event=self.on_event,
                jitter=self.jitter,
            )
        return node

    def _forget_dropped(self) -> None:
        """Remove unused nodes that left the address book, so that redirects cannot leak memory."""
        known = self.book.known
        for address, node in list(self._nodes.items()):
            if address not in known and node.is_quiet:
                del self._nodes[address]

    def now(self) -> float:
        """Return the event loop's time."""
        assert self._loop is not None
        return self._loop.time()

    def stats(self) -> dict[str, NodeStats]:
        """Return connection statistics for each node used, by address."""
        return {node.name: node.stats() for node in self._nodes.values()}

    # --- Shutdown ---

    async def close(self, grace_s: float) -> None:
        """Reject new requests, wait ``grace_s`` for pending ones, then abort them (rule P16)."""
        if self._loop is not None:
            self._check_owner()
        self.is_closed = True
        nodes = list(self._nodes.values())
        for node in nodes:
            node.begin_close()
        try:
            async with asyncio.timeout(grace_s):
                for node in nodes:
                    await node.gone()
        except TimeoutError:
            self.on_event("pool.cut_off", {"grace_s": grace_s})
        finally:
            for node in nodes:
                node.cut()
        for node in nodes:
            await node.gone()
        if self._timer is not None:
            self._timer.cancel()

    # --- Ownership and timer ---

    def _check_owner(self) -> None:
        loop = asyncio.get_running_loop()
        if self._loop is None:
            self._loop = loop
            self._process = os.getpid()
        elif self._loop is not loop:
            raise ConfigurationError(
                "This pool belongs to another event loop. Create one pool per loop."
            )
        elif self._process != os.getpid():
            raise ConfigurationError(
                "This pool belongs to the parent process. Create it after the fork."
            )

    def _watch(self, at: float) -> None:
        """Ensure that the shared timer calls ``_expire`` no later than loop time ``at``."""
        if at < self._timer_at and self._loop is not None:
            if self._timer is not None:
                self._timer.cancel()
            self._timer_at = at
            self._timer = self._loop.call_at(at, self._expire)

    def _expire(self) -> None:
        self._timer = None
        self._timer_at = math.inf
        now = self.now()
        for node in self._nodes.values():
            self._watch(node.expire(now))
