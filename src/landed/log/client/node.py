"""The connections and FIFO request queue of one node."""

from __future__ import annotations

import asyncio
import math
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from enum import Enum
from itertools import islice
from random import Random
from typing import Final, Generic, NamedTuple, Protocol, TypeVar

from landed._internal.errors import NotSentError
from landed._internal.instrumentation import EventCallback
from landed.log.client.connection import (
    Dialler,
    PendingRequest,
    PoolConnection,
    RequestNotSent,
    Sharing,
    flush_all,
)
from landed.log.client.options import NodeAddress, PoolOptions
from landed.log.errors import (
    CircuitOpenError,
    ConnectFailedError,
    ConnectTimeoutError,
    IdentityRejectedError,
    PoolClosedError,
    PoolExhaustedError,
)

# --- Assignment of queued requests to connections, without I/O.
#
# ``assign`` decides which requests to send on which connections, which idle connections to close, how
# many to open, and whether to reject the remaining requests. Requests are written in the same event
# loop iteration, so a cancellation cannot occur between assigning and sending.
#
# Invariants, checked by tests/log/client/test_connection_assignment.py:
#
# 1. A connection carries one kind of request unless all slots are taken. ALONE never shares.
# 2. A connection has at most ``depth`` pending requests, and takes none while it has ``bytes_max``
#    pending bytes.
# 3. Connections plus dials never exceed ``cap``. Dials never exceed ``dials_max``.
# 4. Nothing is sent on a connection that is closing, closed or full.
# 5. Requests of one kind are sent in order. No request overtakes one that has neither a connection
#    nor a dial, so none starves.
# 6. The most recently used idle connection is preferred.
# 7. No dial starts while the breaker is open, and at most one runs during a trial.
# 8. Every request left in the queue is waiting for a busy or closing connection, or for a dial.


class BreakerState(Enum):
    """The state of the circuit breaker for one log server."""

    CLOSED = "closed"
    """Connection attempts are allowed."""
    OPEN = "open"
    """A recent attempt failed, so none is allowed."""
    TRIAL = "trial"
    """One trial attempt is allowed."""


class Waiter(Protocol):
    """A request that is waiting for a connection, as seen by the pool's scheduler."""

    kind: Sharing
    size: int
    """Bytes of its frame."""


class AssignableConnection(Protocol):
    """A connection's state and current load, as seen by the pool's scheduler."""

    is_open: bool
    """Whether the connection accepts requests."""
    is_writable: bool
    """Whether the transport's write buffer has room."""
    kind: Sharing | None
    """The kind of its pending requests, or ``None`` if idle."""
    pending: int
    pending_bytes: int
    idle_since: float
    ends_at: float
    """Loop time at which the connection reaches its maximum age, or infinity."""


class PoolLimits(NamedTuple):
    """The limits on a pool's connections to one server, which ``assign`` enforces."""

    cap: int
    dials_max: int
    depth: int
    bytes_max: int
    idle_s: float
    """Seconds after which an idle connection is closed."""


W = TypeVar("W", bound=Waiter)
C = TypeVar("C", bound=AssignableConnection)


class Assignment(NamedTuple, Generic[W, C]):
    """A plan for which requests to send on which connections, and which connections to open or close."""

    sends: list[tuple[W, C]]
    """In the order of arrival."""
    closes: list[C]
    """Connections that are idle or too old. They keep their slots until they are closed."""
    dials: int
    """Number of connection attempts to start."""
    covered: int
    """Number of requests at the front of the remaining queue that have a dial in progress."""
    rejects_rest: bool
    """Whether to reject requests beyond ``covered``, because no connection is left or allowed."""


def is_stale(connection: AssignableConnection, now: float, idle_s: float) -> bool:
    """Return whether an idle connection has exceeded its idle timeout or its maximum age.

    A connection with pending requests is never stale.
    """
    return connection.pending == 0 and (
        now >= connection.idle_since + idle_s or now >= connection.ends_at
    )


def assign(
    waiting: Iterable[W],
    connections: Sequence[C],
    *,
    dialling: int,
    breaker: BreakerState,
    now: float,
    limits: PoolLimits,
) -> Assignment[W, C]:
    """Decide which connection each queued request is sent on, and return the plan.

    Args:
        waiting: The queued requests, in order of arrival.
        connections: All connections to the server, including those that are closing.
        dialling: The number of connections being opened. They count toward the connection limit.
        breaker: The state of the circuit breaker, which can suspend new connections.
        now: The current time in seconds on the event loop's clock.
        limits: The pool's limits on connections and on requests per connection.
    """
    closes = [
        connection
        for connection in connections
        if connection.is_open and is_stale(connection, now, limits.idle_s)
    ]
    candidates = [
        _Candidate(connection)
        for connection in connections
        if connection.is_open
        and now < connection.ends_at
        and connection not in closes  # a busy old one drains
    ]
    dials = _Dials(dialling, _dials_left(len(connections), dialling, breaker, limits), limits.depth)
    sends: list[tuple[W, C]] = []
    is_blocked = False
    for waiter in waiting:
        kind = waiter.kind
        # An earlier request of its kind waits for a dial.
        is_held = bool(dials.room) and kind in dials.room
        candidate = None
        if not is_held:
            candidate = _find_same_kind(kind, candidates, limits) or _find_last_used(candidates)
        if candidate is None:
            if dials.cover(kind):
                continue
            if not is_held:
                candidate = _find_least_busy(kind, candidates, limits)
        if candidate is None:
            is_blocked = True
            break
        candidate.give(waiter)
        sends.append((waiter, candidate.connection))
    rejects_rest = is_blocked and not candidates and breaker is not BreakerState.CLOSED
    return Assignment(sends, closes, dials.begun, dials.covered, rejects_rest)


class _Candidate(Generic[C]):
    """A connection and its expected load, used while distributing queued requests.

    The load includes requests that were assigned to the connection but are not sent yet.
    """

    __slots__ = ("bytes", "connection", "count", "kind")

    def __init__(self, connection: C) -> None:
        self.connection = connection
        self.kind = connection.kind
        self.count = connection.pending
        self.bytes = connection.pending_bytes

    def has_room(self, limits: PoolLimits) -> bool:
        return (
            self.count < limits.depth
            and self.bytes < limits.bytes_max
            and self.kind is not Sharing.ALONE
            and self.connection.is_writable
        )

    def give(self, waiter: Waiter) -> None:
        # A mixed connection takes the kind of its last request, so kinds separate again quickly.
        self.kind = waiter.kind
        self.count += 1
        self.bytes += waiter.size


class _Dials:
    """The spare request capacity of the connections that are still being opened.

    The pool uses this to decide whether a queued request needs another new connection.
    """

    __slots__ = ("_depth", "_free", "_left", "begun", "covered", "room")

    def __init__(self, dialling: int, left: int, depth: int) -> None:
        self.begun = 0
        self.covered = 0
        self.room: dict[Sharing, int] = {}
        """Remaining capacity of the pending connections, by kind."""
        self._free = dialling
        self._left = left
        self._depth = depth

    def cover(self, kind: Sharing) -> bool:
        """Reserve room for a request on a connection that is being opened, or on a new one.

        Return ``False`` if the limits allow neither.
        """
        room = self.room.get(kind, 0)
        if not room:
            if self._free:
                self._free -= 1
            elif self._left:
                self._left -= 1
                self.begun += 1
            else:
                return False
            room = 1 if kind is Sharing.ALONE else self._depth
        self.room[kind] = room - 1
        self.covered += 1
        return True


def _dials_left(connections: int, dialling: int, breaker: BreakerState, limits: PoolLimits) -> int:
    if breaker is BreakerState.OPEN:
        return 0
    dials_max = 1 if breaker is BreakerState.TRIAL else limits.dials_max
    return max(0, min(limits.cap - connections - dialling, dials_max - dialling))


def _find_same_kind(
    kind: Sharing, candidates: list[_Candidate[C]], limits: PoolLimits
) -> _Candidate[C] | None:
    """Return the busiest connection that carries requests of this ``kind`` and has room for more.

    Return None if there is none. Requests on the same connection can be sent in one system call.
    """
    best = None
    for candidate in candidates:
        if (
            candidate.kind is kind
            and candidate.count
            and candidate.has_room(limits)
            and (best is None or candidate.count > best.count)
        ):
            best = candidate
    return best


def _find_last_used(candidates: list[_Candidate[C]]) -> _Candidate[C] | None:
    """Return the most recently used idle connection, so that the others can reach their idle timeout."""
    best = None
    for candidate in candidates:
        if (
            not candidate.count
            and candidate.connection.is_writable
            and (best is None or candidate.connection.idle_since > best.connection.idle_since)
        ):
            best = candidate
    return best


def _find_least_busy(
    kind: Sharing, candidates: list[_Candidate[C]], limits: PoolLimits
) -> _Candidate[C] | None:
    """Return the least busy connection, whatever kind of request it carries.

    This is the fallback when no more connections may be opened.
    """
    best = None
    if kind is Sharing.ALONE:
        return best
    for candidate in candidates:
        if candidate.has_room(limits) and (best is None or candidate.count < best.count):
            best = candidate
    return best


# --- The circuit breaker for connection attempts.


class Breaker:
    """A circuit breaker that suspends connection attempts to an unreachable server.

    Only failed connection attempts open it. Broken connections and cancelled calls do not.
    """

    def __init__(self, cooldown_s: float) -> None:
        self._cooldown_s = cooldown_s
        self._open_until: float | None = None

    def state(self, now: float) -> BreakerState:
        """Return whether connection attempts are allowed at time ``now``.

        The result is ``CLOSED`` (allowed), ``OPEN`` (suspended) or ``TRIAL`` (one attempt is
        allowed).
        """
        if self._open_until is None:
            return BreakerState.CLOSED
        return BreakerState.OPEN if now < self._open_until else BreakerState.TRIAL

    def record_failure(self, now: float) -> None:
        """Record a failed connection attempt, which suspends further attempts for the cooldown period."""
        self._open_until = now + self._cooldown_s

    def record_success(self) -> None:
        """Record a successful connection attempt, which allows further attempts."""
        self._open_until = None


# --- The node

AGE_JITTER: Final = 0.1
"""Relative jitter of the maximum age, so that connections do not all expire at once."""


_CLOSED_BY_PEER: Final = frozenset({"eof", "reset", "unsolicited"})


class NodeStats(NamedTuple):
    """Counts of a pool's connections and requests for one log server."""

    idle: int
    busy: int
    """Connections with pending requests, including closing ones."""
    pending: int
    dialling: int
    waiting: int
    breaker: BreakerState
    dials: int
    """Connection attempts since the pool was created."""
    reuses: int
    """Requests sent on a previously used connection."""
    discards: dict[str, int]
    """Connections closed, by reason."""


class Node:
    """The connections to one log server, and the requests that are waiting for them.

    Args:
        address: The node's address.
        options: The pool's options.
        loop: The event loop.
        watch: Schedules a call to ``expire`` no later than the given loop time.
        on_event: Receives instrumentation events.
        jitter: Randomness for connection ages.
    """

    def __init__(
        self,
        address: NodeAddress,
        *,
        options: PoolOptions,
        loop: asyncio.AbstractEventLoop,
        watch: Callable[[float], None],
        on_event: EventCallback,
        jitter: Random,
    ) -> None:
        self.address = address
        self.name = str(address)
        self._options = options
        self._loop = loop
        self._watch = watch
        self._on_event = on_event
        self._jitter = jitter
        self._pool_limits = PoolLimits(
            cap=options.max_connections,
            dials_max=options.max_concurrent_dials,
            depth=options.pipeline_depth,
            bytes_max=options.pipeline_bytes,
            idle_s=options.idle_timeout_s,
        )
        self._dialler = Dialler(
            address,
            options=options,
            loop=loop,
            on_capacity=self._on_capacity,
            on_gone=self._on_connection_gone,
        )
        self._breaker = Breaker(options.breaker_cooldown_s)
        self._waiting: dict[PendingRequest, None] = {}
        self._connections: dict[PoolConnection, None] = {}
        self._dials: dict[asyncio.Task[None], None] = {}
        self._covered = 0
        self._is_scheduled = False
        self._is_closed = False
        self._gone = asyncio.Event()
        self._dials_begun = 0
        self._reuses = 0
        self._discards: Counter[str] = Counter()

    # --- Called by the pool ---

    def submit(self, request: PendingRequest) -> None:
        """Queue a request, to be sent in the next event loop iteration at the earliest.

        The delay lets the loop notice idle connections that the peer has already closed.
        """
        if self._is_closed:
            request.end(RequestNotSent(PoolClosedError()))
            return
        self._waiting[request] = None
        self._watch(request.due)
        self._schedule()

    def abandon(self, request: PendingRequest) -> None:
        """Stop tracking a request whose caller was cancelled.

        An unsent request is removed from the queue. If the request was already sent, the connection
        that carries it accepts no further requests.
        """
        if request in self._waiting:
            self._drop(request)
            self._schedule()  # it may have blocked later requests
        elif isinstance(request.sent_over, PoolConnection):
            request.sent_over.abandon(request, "cancelled")

    def expire(self, now: float) -> float:
        """Fail timed-out requests, and close connections that are too old or idle for too long.

        Return the event loop time at which to call this again, or infinity.
        """
        next_due = math.inf
        # Computed first, because removing a request shifts the queue.
        covered = set(islice(self._waiting, self._covered))
        for request in list(self._waiting):
            is_covered = request in covered
            due = request.give_up_at if is_covered else request.due
            if due <= now:
                request.end(RequestNotSent(_wait_timeout_error(self.name, is_covered=is_covered)))
                self._drop(request)
            else:
                next_due = min(next_due, due)
        has_timeout = False
        for connection in list(self._connections):
            was_open = connection.is_open
            next_due = min(next_due, connection.expire(now))
            has_timeout |= was_open and not connection.is_open
        for connection in list(self._connections):
            if connection.is_open and not connection.pending:
                # A firewall may have silently dropped all idle connections. Each would cost a timeout.
                if has_timeout or is_stale(connection, now, self._pool_limits.idle_s):
                    connection.close("expired")
                else:
                    next_due = min(
                        next_due,
                        connection.idle_since + self._pool_limits.idle_s,
                        connection.ends_at,
                    )
        self._schedule()
        return next_due

    def begin_close(self) -> None:
        """Start closing the connections to this server, letting requests already sent finish.

        Queued and new requests fail, connection attempts are cancelled, and idle connections close.
        """
        self._is_closed = True
        for request in self._waiting:
            request.end(RequestNotSent(PoolClosedError()))
        self._waiting.clear()
        for dial in self._dials:
            dial.cancel()
        for connection in list(self._connections):
            if not connection.pending:
                connection.close("closing")
        self._notify_if_closed()

    def abort_connections(self) -> None:
        """Close all connections, including those with pending requests."""
        for connection in list(self._connections):
            connection.abort("closing")

    async def wait_closed(self) -> None:
        """Wait until all connections are closed and all connection attempts have ended."""
        await self._gone.wait()

    @property
    def is_quiet(self) -> bool:
        """Whether the pool has no requests, connections or connection attempts for this server."""
        return not (self._waiting or self._dials or self._connections)

    def stats(self) -> NodeStats:
        """Return counts of the pool's connections and requests for this server."""
        busy = sum(1 for connection in self._connections if connection.pending)
        return NodeStats(
            idle=len(self._connections) - busy,
            busy=busy,
            pending=sum(connection.pending for connection in self._connections),
            dialling=len(self._dials),
            waiting=len(self._waiting),
            breaker=self._breaker.state(self._loop.time()),
            dials=self._dials_begun,
            reuses=self._reuses,
            discards=dict(self._discards),
        )

    # --- Dispatch ---

    def _schedule(self) -> None:
        if self._waiting and not self._is_scheduled:
            self._is_scheduled = True
            self._loop.call_soon(self._dispatch)

    def _dispatch(self) -> None:
        """Assign queued requests to connections and send them, without yielding to the event loop."""
        self._is_scheduled = False
        for connection in self._connections:
            connection.detect_close()
        now = self._loop.time()
        plan = assign(
            self._live_requests(now),
            list(self._connections),
            dialling=len(self._dials),
            breaker=self._breaker.state(now),
            now=now,
            limits=self._pool_limits,
        )
        for connection in plan.closes:
            connection.close("expired")
        earliest = math.inf
        for request, connection in plan.sends:
            del self._waiting[request]
            if connection.carried:
                self._reuses += 1
            connection.send(request, now)
            earliest = min(earliest, request.due)
        flush_all([connection for _exchange, connection in plan.sends])
        self._watch(earliest)
        for _ in range(plan.dials):
            self._begin_dial()
        if plan.covered < self._covered:
            self._watch(now)  # a request that lost its dial may already be overdue
        self._covered = plan.covered
        if plan.rejects_rest:
            for request in list(self._live_requests(now))[plan.covered :]:
                del self._waiting[request]
                request.end(
                    RequestNotSent(
                        CircuitOpenError(
                            f"A recent connection attempt to {self.name} failed. Retry later."
                        )
                    )
                )

    def _live_requests(self, now: float) -> Iterator[PendingRequest]:
        """Yield the queued requests that are neither cancelled nor past their deadline.

        Skipping an expired request guarantees that it never reaches the server.
        """
        return (
            request for request in self._waiting if request.is_awaited and request.give_up_at > now
        )

    def _drop(self, request: PendingRequest) -> None:
        """Remove a request from the queue, and cancel a connection attempt that is no longer needed."""
        position = next(index for index, waiting in enumerate(self._waiting) if waiting is request)
        del self._waiting[request]
        if position < self._covered:
            self._covered -= 1
            if len(self._dials) > len(self._waiting):
                next(reversed(self._dials)).cancel()

    # --- Connection attempts ---

    def _begin_dial(self) -> None:
        self._dials_begun += 1
        dial = self._loop.create_task(self._dial(), name=f"dial {self.name}")
        self._dials[dial] = None
        dial.add_done_callback(self._on_dial_done)

    async def _dial(self) -> None:
        """Open one connection to the server, and add it to the pool or report the failure."""
        try:
            async with asyncio.timeout(self._options.connect_timeout_s):
                connection = await self._dialler.connect()
        except IdentityRejectedError as rejection:
            text = str(rejection)
            self._on_dial_failed(lambda: IdentityRejectedError(text))
        except TimeoutError:
            text = (
                f"Connecting to {self.name} timed out after {self._options.connect_timeout_s:g} s."
            )
            self._on_dial_failed(lambda: ConnectTimeoutError(text))
        except (OSError, UnicodeError) as failure:
            text = f"{self.name}: {failure}"
            self._on_dial_failed(lambda: ConnectFailedError(text))
        else:
            self._breaker.record_success()
            self._add_connection(connection)

    def _add_connection(self, connection: PoolConnection) -> None:
        age_s = self._options.max_connection_age_s
        if age_s is not None:
            spread = 1 + AGE_JITTER * (2 * self._jitter.random() - 1)
            connection.ends_at = self._loop.time() + age_s * spread
        self._connections[connection] = None
        self._on_event("pool.dialled", {"node": self.name})
        self._on_capacity(connection)

    def _on_dial_failed(self, error: Callable[[], NotSentError]) -> None:
        self._breaker.record_failure(self._loop.time())
        self._on_event("pool.dial_failed", {"node": self.name, "error": str(error())})
        self._fail_waiters(error)

    def _fail_waiters(self, error: Callable[[], NotSentError]) -> None:
        """Fail the queued requests that were waiting for a failed connection attempt.

        This does nothing if another connection is open.
        """
        if any(connection.is_open for connection in self._connections):
            return
        for request in list(self._waiting)[: self._pool_limits.depth]:
            del self._waiting[request]
            request.end(RequestNotSent(error()))
        self._covered = max(0, self._covered - self._pool_limits.depth)

    def _on_dial_done(self, dial: asyncio.Task[None]) -> None:
        del self._dials[dial]
        self._schedule()
        self._notify_if_closed()
        error = None if dial.cancelled() else dial.exception()
        if error is not None:
            raise error  # a bug, because _dial handles every expected failure

    # --- Connections ---

    def _on_capacity(self, connection: PoolConnection) -> None:
        """Handle a connection that has gained spare capacity, by scheduling queued requests.

        If the connection is idle, start its idle timer, or close it if the pool is closing.
        """
        if self._is_closed and connection.is_open and not connection.pending:
            connection.close("closing")
        elif not connection.pending:
            self._watch(connection.idle_since + self._pool_limits.idle_s)
        self._schedule()

    def _on_connection_gone(self, connection: PoolConnection) -> None:
        """Remove a closed connection, so that it no longer counts toward the connection limit."""
        if connection not in self._connections:
            return  # the attempt was cancelled before the connection was added
        del self._connections[connection]
        self._discards[connection.reason] += 1
        self._on_event("pool.discarded", {"node": self.name, "reason": connection.reason})
        if not connection.carried and connection.reason in _CLOSED_BY_PEER:
            # Treat this as a failed attempt. Otherwise, the node would reconnect in a loop.
            text = f"{self.name} closed a new connection ({connection.reason})"
            self._fail_waiters(lambda: ConnectFailedError(text))
        self._schedule()
        self._notify_if_closed()

    def _notify_if_closed(self) -> None:
        if self._is_closed and not self._connections and not self._dials:
            self._gone.set()


def _wait_timeout_error(name: str, *, is_covered: bool) -> NotSentError:
    if is_covered:
        return ConnectTimeoutError(f"Could not connect to {name} before the call's deadline.")
    return PoolExhaustedError(f"Timed out waiting for a free connection to {name}.")
