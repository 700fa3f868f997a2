"""The client for Celeriant servers."""

from __future__ import annotations

import asyncio
import math
import os
from collections.abc import AsyncIterator, Sequence
from random import Random
from typing import Final, NamedTuple, TypeVar
from uuid import UUID

from landed._internal.errors import (
    ConfigurationError,
    LandedError,
    NotSentError,
    OutcomeUnknownError,
)
from landed._internal.instrumentation import EventCallback, ignore_event
from landed.log.client.base import Log, LogInfo, T, batches_of
from landed.log.client.connection import (
    PendingRequest,
    RequestEnd,
    RequestNotSent,
    ResponseLost,
    Sharing,
)
from landed.log.client.node import Node, NodeStats
from landed.log.client.options import Consistency, NodeAddress, PoolOptions, parse_address
from landed.log.errors import (
    BusyError,
    ConnectionLostError,
    LeaderNotFoundError,
    LogRejectedError,
    NoFeedError,
    NotLeaderError,
    PoolClosedError,
    PoolExhaustedError,
    PoolUnavailableError,
    ReadTimeoutError,
    RemoteProtocolError,
)
from landed.log.ids import AggregateKey
from landed.log.model import (
    Appended,
    Batch,
    Deleted,
    Details,
    FeedRead,
    GetDetails,
    Mutation,
    Page,
    Read,
    Request,
    Trimmed,
)
from landed.log.protocol.codes import error_of
from landed.log.protocol.connection import ClientConnection, ResponseReceived
from landed.log.protocol.messages import (
    CLIENT_VERSIONS,
    ListAggregates,
    ListedAggregates,
    WireRequest,
    operation_of,
)

# --- The order in which nodes are tried.

DISCOVERED_MAX: Final = 16
"""Maximum addresses learned from redirects, in addition to the configured ones."""
VISITS_MAX: Final = 2
"""Maximum attempts per node in one search, which ends redirect loops."""


class AddressBook:
    """The known server addresses of a cluster, and the address of its presumed leader.

    The leader is the server that accepts writes. The client updates its guess whenever a write
    succeeds, fails or is redirected.
    """

    def __init__(self, configured: Sequence[NodeAddress]) -> None:
        self._configured = tuple(configured)
        self._discovered: list[NodeAddress] = []
        self.leader = self._configured[0]

    @property
    def known(self) -> tuple[NodeAddress, ...]:
        """The configured addresses, followed by the discovered ones from oldest to newest."""
        return (*self._configured, *self._discovered)

    def record_redirect(self, to: NodeAddress) -> None:
        """Record that a server named ``to`` as the leader, and send later requests there first."""
        if to not in self.known:
            if len(self._discovered) == DISCOVERED_MAX:
                self._discovered.pop(0)
            self._discovered.append(to)
        self.leader = to

    def confirm_leader(self, address: NodeAddress, *, guess: NodeAddress) -> None:
        """Remember that the server at ``address`` accepted a write, and so is the cluster's leader.

        ``guess`` is the address that was presumed to be the leader when that write began. Nothing
        changes if another request has since chosen a different leader.
        """
        if self.leader == guess:
            self.leader = address

    def demote(self, address: NodeAddress) -> None:
        """Stop treating ``address`` as the leader, and try the next known server first instead.

        Does nothing if ``address`` is not the presumed leader.
        """
        if self.leader == address:
            addresses = self.known
            self.leader = addresses[(addresses.index(address) + 1) % len(addresses)]


class LeaderSearch:
    """The order in which one request tries a cluster's servers to find the leader.

    Start with the address in ``first``, then call ``next()`` for each further address.
    """

    __slots__ = ("_book", "_count", "_redirect", "_visits", "first")

    def __init__(self, book: AddressBook, first: NodeAddress) -> None:
        self._book = book
        self.first = first
        """The presumed leader."""
        self._visits: dict[NodeAddress, int] | None = None
        self._count = 1
        self._redirect: NodeAddress | None = None

    def next(self) -> NodeAddress | None:
        """Return the next node to try, or ``None`` if all were tried."""
        if self._visits is None:
            self._visits = {self.first: 1}
        visits = self._visits
        addresses = self._book.known
        address = self._redirect
        self._redirect = None
        if self._count > VISITS_MAX * len(addresses):
            return None
        if address is None or visits.get(address, 0) == VISITS_MAX:
            address = next((other for other in addresses if other not in visits), None)
        if address is not None:
            visits[address] = visits.get(address, 0) + 1
            self._count += 1
        return address

    def record_redirect(self, to: NodeAddress) -> None:
        """Follow a redirect to the cluster's leader: make the address ``to`` the next one to try."""
        self._redirect = to
        self._book.record_redirect(to)


# --- The state of one call across retries and redirects.

E = TypeVar("E", bound=LandedError)


class RequestPolicy(NamedTuple):
    """Settings for a request: which servers may serve reads, and how often to retry busy errors."""

    consistency: Consistency
    busy_retries: int


class PoolCall:
    """The deadline, retry policy and attempt count of one call to the connection pool."""

    __slots__ = ("attempts", "ends_at", "guess", "policy", "served_by", "tried")

    def __init__(self, policy: RequestPolicy, *, ends_at: float, guess: NodeAddress) -> None:
        self.policy = policy
        self.ends_at = ends_at
        """Deadline in loop time, or infinity."""
        self.guess = guess
        """The presumed leader when the call started."""
        self.attempts = 0
        """Number of requests passed to a connection."""
        self.served_by: str | None = None
        """The node that the last request was sent to."""
        self.tried: list[tuple[str, LandedError]] = []
        """Nodes that did not accept the write, with their errors."""

    def annotate(self, error: E) -> E:
        """Record the number of attempts and the last server tried on an error, and return it."""
        error.attempts = self.attempts
        error.served_by = self.served_by
        return error


# --- The nodes of a pool and their shared state.


class Cluster:
    """The servers that a connection pool uses, with their shared event loop, timer and presumed leader."""

    def __init__(self, options: PoolOptions, *, on_event: EventCallback, jitter: Random) -> None:
        self.options = options
        self.on_event = on_event
        self.jitter = jitter
        self.book = AddressBook([parse_address(text) for text in options.addresses])
        self.is_closed = False
        self._encoder = ClientConnection(
            CLIENT_VERSIONS[0], options.max_request_bytes, options.max_response_bytes
        )
        self._nodes: dict[NodeAddress, Node] = {}
        self._loop: asyncio.AbstractEventLoop | None = None
        self._process = 0
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = math.inf
        self._prefix = jitter.randbytes(8)
        self._request_count = 0

    # --- Calls ---

    def begin(self, policy: RequestPolicy, timeout_s: float | None) -> PoolCall:
        """Return a ``PoolCall`` that tracks the deadline and attempts of one new request.

        Raises:
            PoolClosedError: The connection pool is closed.
            PoolExhaustedError: ``timeout_s`` is zero or negative.
            ConfigurationError: The pool belongs to another event loop or process.
        """
        self._check_owner()
        if self.is_closed:
            raise PoolClosedError
        if timeout_s is None:
            timeout_s = self.options.total_timeout_s
        if timeout_s is None:
            return PoolCall(policy, ends_at=math.inf, guess=self.book.leader)
        if not timeout_s > 0:
            raise PoolExhaustedError(
                f"The call timed out before it was sent, because timeout_s is {timeout_s}. "
                "Pass a positive number of seconds."
            )
        return PoolCall(policy, ends_at=self.now() + timeout_s, guess=self.book.leader)

    async def exchange(
        self, address: NodeAddress, request: WireRequest, kind: Sharing, call: PoolCall
    ) -> RequestEnd:
        """Send a request to one log server, without retrying, and return the result.

        Args:
            address: The server's address.
            request: The request to send.
            kind: The request's category, which decides what may share its connection.
            call: The request's deadline and attempt counter. The counter is updated.

        Raises:
            RequestTooLargeError, LocalProtocolError: The request cannot be encoded and was not
                sent.
            asyncio.CancelledError: The caller was cancelled. If the request was already sent, the
                server may still execute it.
        """
        self._request_count += 1
        correlation = self._prefix + self._request_count.to_bytes(8, "big")
        frame = self._encoder.request(request, correlation)
        assert self._loop is not None
        exchange = PendingRequest(
            operation_of(request),
            kind,
            frame,
            correlation,
            self._loop.create_future(),
            wait_until=self._loop.time() + self.options.acquire_timeout_s,
            response_timeout_s=self.options.request_timeout_s,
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

    def node(self, address: NodeAddress) -> Node:
        """Return the ``Node`` that holds the connections to a server, creating it on first use."""
        node = self._nodes.get(address)
        if node is None:
            assert self._loop is not None
            self._forget_dropped()
            node = Node(
                address,
                options=self.options,
                loop=self._loop,
                watch=self._watch,
                on_event=self.on_event,
                jitter=self.jitter,
            )
            self._nodes[address] = node
        return node

    def _forget_dropped(self) -> None:
        """Discard the state kept for idle servers whose addresses the pool no longer tracks.

        Otherwise, memory use would grow each time a server redirects to a new address.
        """
        addresses = self.book.known
        for address, node in list(self._nodes.items()):
            if address not in addresses and node.is_quiet:
                del self._nodes[address]

    def now(self) -> float:
        """Return the current time in seconds on the asyncio event loop's monotonic clock."""
        assert self._loop is not None
        return self._loop.time()

    def stats(self) -> dict[str, NodeStats]:
        """Return connection and request counts for each server that the pool uses, by address."""
        return {node.name: node.stats() for node in self._nodes.values()}

    # --- Shutdown ---

    async def close(self, grace_s: float) -> None:
        """Close the pool's connections to all servers, and reject new requests.

        Pending requests get ``grace_s`` seconds to finish, and are then aborted.
        """
        if self._loop is not None:
            self._check_owner()
        self.is_closed = True
        nodes = list(self._nodes.values())
        for node in nodes:
            node.begin_close()
        try:
            async with asyncio.timeout(grace_s):
                for node in nodes:
                    await node.wait_closed()
        except TimeoutError:
            self.on_event("pool.cut_off", {"grace_s": grace_s})
        finally:
            for node in nodes:
                node.abort_connections()
        for node in nodes:
            await node.wait_closed()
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
        """Set the pool's timer so that timeouts are checked no later than event loop time ``at``."""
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


# --- Routing of requests to nodes, with redirects and retries.
#
# A write is sent to another node only if it was not sent or was definitely rejected, never after an
# unknown outcome. A read can also be retried after a lost connection.

BUSY_FIRST_S: Final = 0.025
BUSY_LAST_S: Final = 0.5
"""Initial and maximum backoff for a busy node. Exponential, with full jitter."""
SEARCH_FIRST_S: Final = 0.05
SEARCH_LAST_S: Final = 1.0
"""Initial and maximum backoff between leader searches. Exponential, with 50% jitter."""

_CHANGE: Final = Sharing.CHANGE  # enum member lookup is slow
_LOCAL_POOL_ERRORS: Final = (PoolClosedError, PoolExhaustedError)
"""Errors caused by the pool's own limits, which another node would not fix."""

MutationResponse = Appended | Trimmed | Deleted
_LEADERLESS: Final = (NotLeaderError, NotSentError, ConnectionLostError)
"""Errors that can indicate that there is currently no leader."""
_MUTATION_RESPONSES: Final = (Appended, Trimmed, Deleted)
ReadResponse = Page | Details | ListedAggregates
_READ_RESPONSES: Final = (Page, Details, ListedAggregates)
ReadRequest = Read | GetDetails | ListAggregates


# --- Writes ---


async def send_mutation(cluster: Cluster, request: Mutation, call: PoolCall) -> MutationResponse:
    """Send a write, trim or delete to the leader, so that it is applied at most once.

    Raises:
        NotSentError: No node received the request, or none was the leader.
        OutcomeUnknownError: The request was sent but got no reliable response. It is not resent.
        LogRejectedError: A node rejected the request.
    """
    first = cluster.book.leader
    result = await cluster.exchange(first, request, _CHANGE, call)
    if type(result) is ResponseReceived and isinstance(result.response, _MUTATION_RESPONSES):
        return result.response  # fast path
    search = LeaderSearch(cluster.book, first)
    search_until = min(cluster.now() + cluster.options.leader_search_timeout_s, call.ends_at)
    wait_s = SEARCH_FIRST_S
    response = await _try_nodes(cluster, search, result, request, call)
    while response is None:
        left_s = search_until - cluster.now()
        if left_s > 0:
            await asyncio.sleep(min(left_s, wait_s * (0.5 + 0.5 * cluster.jitter.random())))
        if left_s <= 0 or cluster.now() >= call.ends_at:
            raise _no_leader_error(call)
        wait_s = min(2 * wait_s, SEARCH_LAST_S)
        call.tried.clear()
        search = LeaderSearch(cluster.book, cluster.book.leader)
        result = await cluster.exchange(search.first, request, Sharing.CHANGE, call)
        response = await _try_nodes(cluster, search, result, request, call)
    return response


async def _try_nodes(
    cluster: Cluster, search: LeaderSearch, result: RequestEnd, request: Mutation, call: PoolCall
) -> MutationResponse | None:
    """Send a write, trim or delete to one server after another until the leader accepts it.

    ``result`` is the result from the first server, which was already tried. Return the success
    response, or ``None`` if no server accepted the request.
    """
    address: NodeAddress | None = search.first
    while address is not None:
        outcome = await _retry_while_busy(cluster, address, result, request, call)
        if not isinstance(outcome, LandedError):
            cluster.book.confirm_leader(address, guess=call.guess)
            return outcome
        if isinstance(outcome, NotLeaderError):
            _follow_redirect(cluster, search, address, outcome)
        elif isinstance(outcome, NotSentError) and not isinstance(outcome, _LOCAL_POOL_ERRORS):
            cluster.book.demote(address)
        else:
            raise outcome
        call.tried.append((str(address), outcome))
        if cluster.now() >= call.ends_at:
            return None
        address = search.next()
        if address is not None:
            result = await cluster.exchange(address, request, Sharing.CHANGE, call)
    return None


def _follow_redirect(
    cluster: Cluster, search: LeaderSearch, address: NodeAddress, error: NotLeaderError
) -> bool:
    """Update the search for the leader after a server responded that it is not the leader.

    Return ``True`` if the response named a valid leader address, which is then tried next.
    """
    leader = _translate_address(cluster, error.leader_address)
    cluster.on_event("pool.redirected", {"from": str(address), "to": str(leader)})
    if leader is None:
        cluster.book.demote(address)
        return False
    search.record_redirect(leader)
    return True


async def _retry_while_busy(
    cluster: Cluster, address: NodeAddress, result: RequestEnd, request: Mutation, call: PoolCall
) -> MutationResponse | LandedError:
    """Resend a request to the same server, with backoff, while that server reports it is busy.

    ``result`` is the result of the first attempt. Return the final response or error.
    """
    wait_s = BUSY_FIRST_S
    retries = call.policy.busy_retries
    while True:
        outcome = _classify_result(result, request)
        if not isinstance(outcome, LandedError):
            return outcome
        call.annotate(outcome)
        if isinstance(outcome, OutcomeUnknownError):
            cluster.on_event("pool.unknown", {"node": str(address), "reason": outcome.reason})
        if not isinstance(outcome, BusyError):
            return outcome
        delay_s = wait_s * cluster.jitter.random()
        if not retries or cluster.now() + delay_s >= call.ends_at:
            outcome.retry_after_s = wait_s
            return outcome
        retries -= 1
        wait_s = min(2 * wait_s, BUSY_LAST_S)
        await asyncio.sleep(delay_s)
        result = await cluster.exchange(address, request, Sharing.CHANGE, call)


def _classify_result(result: RequestEnd, request: Mutation) -> MutationResponse | LandedError:
    """Convert the result of an attempt to a successful response or an error."""
    if isinstance(result, RequestNotSent):
        return result.error
    if isinstance(result, ResponseLost):
        error = OutcomeUnknownError(result.reason, detail=result.detail)
        if result.is_malformed:
            error.__cause__ = RemoteProtocolError(result.detail)
        return error
    if isinstance(result.response, _MUTATION_RESPONSES):
        return result.response
    return error_of(operation_of(request), result.response)


def _no_leader_error(call: PoolCall) -> NotSentError:
    """Build the error to raise when none of the servers tried would accept a write."""
    last = call.tried[-1][1]
    error: NotSentError
    if len(call.tried) == 1 and isinstance(last, NotSentError):
        return last
    if all(isinstance(reason, PoolUnavailableError) for _address, reason in call.tried):
        names = ", ".join(address for address, _why in call.tried)
        error = PoolUnavailableError(f"Recent connection attempts to all nodes failed: {names}")
    else:
        error = LeaderNotFoundError(call.tried)
    error.__cause__ = last
    return call.annotate(error)


def _translate_address(cluster: Cluster, advertised: str | None) -> NodeAddress | None:
    """Convert the address in a server's redirect to one that this client can connect to.

    Return ``None`` if it is invalid.
    """
    if not advertised:
        return None
    translate = cluster.options.address_translator
    try:
        return parse_address(advertised if translate is None else translate(advertised))
    except ConfigurationError:
        return None


# --- Reads ---


async def send_read(
    cluster: Cluster, request: ReadRequest, kind: Sharing, call: PoolCall
) -> ReadResponse:
    """Send a read to the leader, or to other nodes if the policy allows.

    Follows redirects, and waits up to ``leader_search_timeout_s`` for a leader.

    Raises:
        ReadTimeoutError: The response timed out. The read is not tried on another node.
        ConnectionLostError: The connection to the last node tried was lost.
        RemoteProtocolError: The response was invalid.
        NotSentError: No node could be reached.
        LogRejectedError: A node rejected the request.
    """
    search_until = min(cluster.now() + cluster.options.leader_search_timeout_s, call.ends_at)
    pause_s = SEARCH_FIRST_S
    while True:
        outcome = await _try_read_nodes(cluster, request, kind, call)
        if not isinstance(outcome, LandedError):
            return outcome
        left_s = search_until - cluster.now()
        if (
            left_s <= 0
            or not isinstance(outcome, _LEADERLESS)
            or isinstance(outcome, _LOCAL_POOL_ERRORS)
        ):
            raise outcome
        await asyncio.sleep(min(left_s, pause_s * (0.5 + 0.5 * cluster.jitter.random())))
        pause_s = min(2 * pause_s, SEARCH_LAST_S)


async def _try_read_nodes(
    cluster: Cluster, request: ReadRequest, kind: Sharing, call: PoolCall
) -> ReadResponse | LandedError:
    """Send a read to each server that the consistency setting allows, until one serves it.

    Return the successful response, or the last error.
    """
    search = LeaderSearch(cluster.book, cluster.book.leader)
    address: NodeAddress | None = search.first
    last_error: LandedError | None = None
    while address is not None and (last_error is None or cluster.now() < call.ends_at):
        result = await cluster.exchange(address, request, kind, call)
        has_redirect = False
        if isinstance(result, ResponseReceived):
            if isinstance(result.response, _READ_RESPONSES):
                return result.response
            last_error = call.annotate(error_of(operation_of(request), result.response))
            if not isinstance(last_error, NotLeaderError):
                return last_error
            has_redirect = _follow_redirect(cluster, search, address, last_error)
        elif isinstance(result, RequestNotSent):
            last_error = call.annotate(result.error)
            if isinstance(last_error, _LOCAL_POOL_ERRORS):
                return last_error
            cluster.book.demote(address)
        else:
            last_error = call.annotate(_read_error(result))
            if not isinstance(last_error, ConnectionLostError):
                return last_error
        if call.policy.consistency is Consistency.LEADER_STRICT and not has_redirect:
            break
        address = search.next()
    assert last_error is not None
    return last_error


def _read_error(lost: ResponseLost) -> LandedError:
    if lost.reason == "timeout":
        return ReadTimeoutError(lost.detail)
    if lost.is_malformed:
        return RemoteProtocolError(lost.detail)
    return ConnectionLostError(f"{lost.reason}: {lost.detail}")


# --- The pool

_NO_SUCH_SHARD: Final = 9002
_NO_FEED: Final = (
    "Celeriant has no change feed and no log identity. Use a log on PostgreSQL or SQLite."
)


class Pool(Log):
    """An event log client that uses a pool of connections to one or more log servers.

    The pool is bound to the event loop and process that first use it. It never resends a write that
    a server may have received.

    A cancelled write may or may not be committed. To limit a call's duration, pass ``timeout_s``
    instead of using ``asyncio.timeout``: the error then states whether the request was sent.

    Args:
        options: Server addresses, limits and timeouts.
        jitter: Source of randomness for retry delays, connection lifetimes and request IDs.
        on_event: A monitoring callback. It receives ``pool.dialled``, ``pool.dial_failed``,
            ``pool.discarded``, ``pool.redirected``, ``pool.unknown`` and ``pool.cut_off`` events.
    """

    _is_celeriant = True

    def __init__(
        self, options: PoolOptions, *, jitter: Random, on_event: EventCallback = ignore_event
    ) -> None:
        self._cluster = Cluster(options, on_event=on_event, jitter=jitter)
        self._policy = RequestPolicy(options.consistency, options.busy_retries)

    @property
    def options(self) -> PoolOptions:
        """The connection pool's settings, such as server addresses, limits and timeouts."""
        return self._cluster.options

    def for_decisions(self) -> Pool:
        """Return a client that shares this pool's connections and reads only from the leader.

        It does not retry when a server is busy.
        """
        strict = Pool.__new__(Pool)
        strict._cluster = self._cluster
        strict._policy = RequestPolicy(Consistency.LEADER_STRICT, 0)
        return strict

    async def ask(self, request: Request, expected: type[T], timeout_s: float | None, /) -> T:
        """Send a request and return its response, retrying only when that is safe."""
        call = self._cluster.begin(self._policy, timeout_s)
        response: object
        if isinstance(request, Mutation):
            response = await send_mutation(self._cluster, request, call)
        elif isinstance(request, FeedRead):
            raise NoFeedError(_NO_FEED)
        else:
            response = await send_read(self._cluster, request, Sharing.READ, call)
        assert isinstance(response, expected)
        return response

    def read_all(self, read: Read) -> AsyncIterator[Batch]:
        """Iterate over an aggregate's matching event batches, fetching pages as needed.

        Pages can be large, so each has exclusive use of a connection while it is fetched.
        """
        return batches_of(read, lambda part: self._read_page(part, self._read_alone))

    async def _read_alone(self, read: Read) -> Page:
        call = self._cluster.begin(self._policy, None)
        page = await send_read(self._cluster, read, Sharing.ALONE, call)
        assert isinstance(page, Page)
        return page

    async def aggregates(
        self, *, org: UUID | None = None, type: UUID | None = None
    ) -> AsyncIterator[tuple[AggregateKey, int]]:
        """Yield ``(key, version)`` for each existing aggregate, shard by shard."""
        request = ListAggregates(0, org, type)
        seen: set[AggregateKey] = set()  # a later page can repeat an aggregate in an older state
        while True:
            call = self._cluster.begin(self._policy, None)
            try:
                page = await send_read(self._cluster, request, Sharing.READ, call)
            except LogRejectedError as rejection:
                if rejection.code == _NO_SUCH_SHARD and request.shard:
                    return
                raise
            assert isinstance(page, ListedAggregates)
            for row in page.rows:
                if row.key not in seen:
                    seen.add(row.key)
                    if not row.is_deleted:
                        yield row.key, row.version
            if page.next_cursor is None:
                request = request._replace(shard=request.shard + 1, cursor=None)
            else:
                request = request._replace(cursor=page.next_cursor)

    async def info(self, *, timeout_s: float | None = None) -> LogInfo:  # noqa: ARG002
        """Raise ``NoFeedError`` without contacting the server, because Celeriant has no log identity."""
        raise NoFeedError(_NO_FEED)

    async def close(self, *, grace_s: float | None = None) -> None:
        """Reject new requests, wait for pending ones and close all connections. Idempotent.

        Args:
            grace_s: Seconds to wait. Defaults to ``close_grace_s``. Writes that are still pending
                after that have an unknown outcome.
        """
        await self._cluster.close(self.options.close_grace_s if grace_s is None else grace_s)

    def stats(self) -> dict[str, NodeStats]:
        """Return connection and request counts for each server that the pool uses, by address."""
        return self._cluster.stats()

    def __repr__(self) -> str:
        nodes = "; ".join(
            f"{name}: {node.idle} idle, {node.busy} busy, {node.pending} unanswered, "
            f"{node.dialling} dialling, {node.waiting} waiting, breaker {node.breaker.value}"
            for name, node in self.stats().items()
        )
        state = "closed" if self._cluster.is_closed else f"leader {self._cluster.book.leader}"
        return f"<Pool {state}; {nodes or 'not used yet'}>"
