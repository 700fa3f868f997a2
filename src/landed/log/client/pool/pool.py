"""``Pool``: a log on other machines. Sends a change for good once, and says what it knows of it."""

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
from landed.log.client.pool.routing import change, look
from landed.log.protocol.messages import Probe, ProbedLog
from landed.log.rules import Batch, FeedRead, Mutation, Page, Read
from landed.shared.instrumentation import EventCallback, ignore_event


class Pool(Log):
    """A ``Log`` over connections to one or more nodes.

    It belongs to the event loop and the process in which it is first used. It never makes up a
    client id, a sequence or an event id, and never sends a change again after it may have been
    received: what to do then is the caller's to decide.

    A change under ``asyncio.timeout``, or cancelled otherwise, may have landed. Prefer
    ``timeout_s``: the error then says in which phase the time ran out.

    Args:
        options: where the nodes are, and every bound.
        jitter: draws waits, ages and the prefix of correlation ids.
        note: takes facts: ``pool.dialled``, ``pool.dial_failed``, ``pool.discarded``,
            ``pool.redirected``, ``pool.unknown``, ``pool.cut_off``.
    """

    def __init__(
        self, options: PoolOptions, *, jitter: Random, on_event: EventCallback = ignore_event
    ) -> None:
        self._cluster = Cluster(options, on_event=on_event, jitter=jitter)
        self._policy = RequestPolicy(options.consistency, options.busy_retries)

    @property
    def options(self) -> PoolOptions:
        """What it was made with."""
        return self._cluster.options

    def for_decisions(self) -> Pool:
        """The same pool for a caller that decides: strict reads, and no waiting for a busy node."""
        strict = Pool.__new__(Pool)
        strict._cluster = self._cluster
        strict._policy = RequestPolicy(Consistency.LEADER_STRICT, 0)
        return strict

    async def ask(self, request: LogRequest, expected: type[T], timeout_s: float | None, /) -> T:
        """Send a request, and again where that is safe. See ``routing.py``."""
        call = self._cluster.begin(self._policy, timeout_s)
        answer: object
        if isinstance(request, Mutation):
            answer = await change(self._cluster, request, call)
        else:
            kind, wait_s = Sharing.READ, 0.0
            if isinstance(request, FeedRead):
                kind, wait_s = Sharing.ALONE, request.wait_ms / 1000
            answer = await look(self._cluster, request, kind, call, wait_s=wait_s)
        assert isinstance(answer, expected)
        return answer

    def read_all(self, read: Read) -> AsyncIterator[Batch]:
        """Every batch, page after page. See ``Log.read_all``.

        A connection is used a page, not held between pages. Pages may be large, so they share
        their connection with nothing.
        """
        return batches_of(read, self._read_alone)

    async def _read_alone(self, read: Read) -> Page:
        call = self._cluster.begin(self._policy, None)
        page = await look(self._cluster, read, Sharing.ALONE, call)
        assert isinstance(page, Page)
        return page

    async def info(self, *, timeout_s: float | None = None) -> LogInfo:
        """Which log this is.

        Raises:
            NoFeedError: the node is not one of this product's, so it cannot say.
        """
        call = self._cluster.begin(self._policy, timeout_s)
        found = await look(self._cluster, Probe(), Sharing.ALONE, call)
        assert isinstance(found, ProbedLog)
        return LogInfo(*found)

    async def close(self, *, grace_s: float | None = None) -> None:
        """Refuse new work, let what was sent finish, then cut it off. Idempotent.

        Args:
            grace_s: how long to wait; ``close_grace_s`` of the options if None. A change that is
                cut off is unknown to its caller.
        """
        await self._cluster.close(self.options.close_grace_s if grace_s is None else grace_s)

    # --- how it is doing ----------------------------------------------------------------------

    def stats(self) -> dict[str, NodeStats]:
        """Every node that was ever asked, by address."""
        return self._cluster.stats()

    def __repr__(self) -> str:
        nodes = "; ".join(
            f"{name}: {node.idle} idle, {node.busy} busy, {node.unanswered} unanswered, "
            f"{node.dialling} dialling, {node.waiting} waiting, breaker {node.breaker.value}"
            for name, node in self.stats().items()
        )
        state = "closed" if self._cluster.is_closed else f"leader {self._cluster.book.leader}"
        return f"<Pool {state}; {nodes or 'not used yet'}>"
