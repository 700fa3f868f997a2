"""The client for remote log servers."""

from __future__ import annotations

from collections.abc import AsyncIterator
from random import Random

from landed.log.client.log import Log, LogInfo, LogRequest, T
from landed.log.client.options import Consistency, PoolOptions
from landed.log.client.pages import batches_of
from landed.log.client.pool.call import RequestPolicy
from landed.log.client.pool.cluster import Cluster
from landed.log.client.pool.exchange import Sharing
from landed.log.client.pool.node import NodeStats
from landed.log.client.pool.routing import send_mutation, send_read
from landed.log.protocol.messages import Probe, ProbedLog
from landed.log.rules import Batch, FeedRead, Mutation, Page, Read
from landed.shared.instrumentation import EventCallback, ignore_event


class Pool(Log):
    """A ``Log`` backed by a pool of connections to one or more nodes.

    The pool is bound to the event loop and process that first use it. It never generates client
    IDs, sequences or event IDs, and never resends a write that may have been received.

    A cancelled write has an unknown outcome. Prefer ``timeout_s`` to ``asyncio.timeout``, because
    its error states whether the request was sent.

    Args:
        options: Node addresses, limits and timeouts.
        jitter: Randomness for delays, connection ages and correlation IDs.
        on_event: Receives ``pool.dialled``, ``pool.dial_failed``, ``pool.discarded``,
            ``pool.redirected``, ``pool.unknown`` and ``pool.cut_off`` events.
    """

    def __init__(
        self, options: PoolOptions, *, jitter: Random, on_event: EventCallback = ignore_event
    ) -> None:
        self._cluster = Cluster(options, on_event=on_event, jitter=jitter)
        self._policy = RequestPolicy(options.consistency, options.busy_retries)

    @property
    def options(self) -> PoolOptions:
        """The pool's options."""
        return self._cluster.options

    def for_decisions(self) -> Pool:
        """Return a view of this pool that reads only from the leader and never retries when busy."""
        strict = Pool.__new__(Pool)
        strict._cluster = self._cluster
        strict._policy = RequestPolicy(Consistency.LEADER_STRICT, 0)
        return strict

    async def ask(self, request: LogRequest, expected: type[T], timeout_s: float | None, /) -> T:
        """Send a request and return its response, retrying only when that is safe."""
        call = self._cluster.begin(self._policy, timeout_s)
        response: object
        if isinstance(request, Mutation):
            response = await send_mutation(self._cluster, request, call)
        else:
            kind, wait_s = Sharing.READ, 0.0
            if isinstance(request, FeedRead):
                kind, wait_s = Sharing.ALONE, request.wait_ms / 1000
            response = await send_read(self._cluster, request, kind, call, wait_s=wait_s)
        assert isinstance(response, expected)
        return response

    def read_all(self, read: Read) -> AsyncIterator[Batch]:
        """Iterate over all matching batches. See ``Log.read_all``.

        Pages can be large, so each has exclusive use of a connection while it is fetched.
        """
        return batches_of(read, self._read_alone)

    async def _read_alone(self, read: Read) -> Page:
        call = self._cluster.begin(self._policy, None)
        page = await send_read(self._cluster, read, Sharing.ALONE, call)
        assert isinstance(page, Page)
        return page

    async def info(self, *, timeout_s: float | None = None) -> LogInfo:
        """Return the log's identity and current feed position.

        Raises:
            NoFeedError: The server does not support Landed's protocol extensions.
        """
        call = self._cluster.begin(self._policy, timeout_s)
        found = await send_read(self._cluster, Probe(), Sharing.ALONE, call)
        assert isinstance(found, ProbedLog)
        return LogInfo(*found)

    async def close(self, *, grace_s: float | None = None) -> None:
        """Reject new requests, wait for pending ones and close all connections. Idempotent.

        Args:
            grace_s: Seconds to wait. Defaults to ``close_grace_s``. Writes that are still pending
                after that have an unknown outcome.
        """
        await self._cluster.close(self.options.close_grace_s if grace_s is None else grace_s)

    def stats(self) -> dict[str, NodeStats]:
        """Return connection statistics for each node used, by address."""
        return self._cluster.stats()

    def __repr__(self) -> str:
        nodes = "; ".join(
            f"{name}: {node.idle} idle, {node.busy} busy, {node.pending} unanswered, "
            f"{node.dialling} dialling, {node.waiting} waiting, breaker {node.breaker.value}"
            for name, node in self.stats().items()
        )
        state = "closed" if self._cluster.is_closed else f"leader {self._cluster.book.leader}"
        return f"<Pool {state}; {nodes or 'not used yet'}>"
