"""One node: its connections, its dials, and who waits. Exact slots, first come first served."""

from __future__ import annotations

import asyncio
import math
from collections import Counter
from collections.abc import Callable, Iterator
from itertools import islice
from random import Random
from typing import Final, NamedTuple

from landed.log.client.options import Address, PoolOptions
from landed.log.client.pool.assign import BreakerState, PoolLimits, assign, is_stale
from landed.log.client.pool.circuit_breaker import Breaker
from landed.log.client.pool.connection import PoolConnection, flush_all
from landed.log.client.pool.dialling import Dialler
from landed.log.client.pool.exchange import PendingRequest, RequestNotSent
from landed.log.errors import (
    CircuitOpenError,
    ConnectFailedError,
    ConnectTimeoutError,
    IdentityRejectedError,
    PoolClosedError,
    PoolExhaustedError,
)
from landed.log.limits import Limits
from landed.shared.errors import NotSentError
from landed.shared.instrumentation import EventCallback

AGE_JITTER: Final = 0.1
"""Connections of one age are not all closed at once."""


_ENDED_THERE: Final = frozenset({"eof", "reset", "unsolicited"})


class NodeStats(NamedTuple):
    """One node at a glance."""

    idle: int
    busy: int
    """Connections with unanswered requests, those on their way out included."""
    unanswered: int
    dialling: int
    waiting: int
    breaker: BreakerState
    dials: int
    """Begun since the pool was made."""
    reuses: int
    """Requests sent over a connection that had carried one before."""
    discards: dict[str, int]
    """Connections closed, by reason."""


class Node:
    """Carries requests to one address.

    Args:
        address: where it listens.
        options: of the pool.
        limits: sizes for the wire.
        loop: the loop everything runs on.
        watch: asks the pool to call ``expire`` at that loop time or earlier.
        jitter: spreads the ages of connections.
    """

    def __init__(
        self,
        address: Address,
        *,
        options: PoolOptions,
        limits: Limits,
        loop: asyncio.AbstractEventLoop,
        watch: Callable[[float], None],
        on_event: EventCallback,
        jitter: Random,
    ) -> None:
        self.address = address
        self.name = str(address)
        self.has_extensions = False
        """It once answered an extension message."""
        self._options = options
        self._limits = limits
        self._loop = loop
        self._watch = watch
        self._on_event = on_event
        self._jitter = jitter
        self._terms = PoolLimits(
            cap=options.max_connections,
            dials_max=options.max_concurrent_dials,
            depth=options.pipeline_depth,
            bytes_max=options.pipeline_bytes,
            idle_s=options.idle_timeout_s,
        )
        self._dialler = Dialler(
            address,
            options=options,
            limits=limits,
            loop=loop,
            on_settled=self._settled,
            on_gone=self._connection_gone,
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

    # --- what the pool asks -------------------------------------------------------------------

    def submit(self, exchange: PendingRequest) -> None:
        """Take a request; it is sent in the next turn of the loop at the earliest.

        In between, the end of an idle connection that is already known to the kernel becomes known
        to its connection, so that nothing is sent into it.
        """
        if self._is_closed:
            exchange.end(RequestNotSent(PoolClosedError()))
            return
        self._waiting[exchange] = None
        self._watch(exchange.due)
        self._schedule()

    def forsake(self, exchange: PendingRequest) -> None:
        """The caller of a request is gone."""
        if exchange in self._waiting:
            self._drop(exchange)
            self._schedule()  # it may have held up others
        elif isinstance(exchange.sent_over, PoolConnection):
            exchange.sent_over.forsake(exchange, "cancelled")

    def expire(self, now: float) -> float:
        """End what has waited too long, close what was idle too long; returns when to look again."""
        next_due = math.inf
        # Looked at before one leaves and all behind it move up.
        covered = set(islice(self._waiting, self._covered))
        for exchange in list(self._waiting):
            is_covered = exchange in covered
            due = exchange.give_up_at if is_covered else exchange.due
            if due <= now:
                exchange.end(RequestNotSent(_waited_error(self.name, is_covered=is_covered)))
                self._drop(exchange)
            else:
                next_due = min(next_due, due)
        has_timeout = False
        for connection in list(self._connections):
            was_open = connection.is_open
            next_due = min(next_due, connection.expire(now))
            has_timeout |= was_open and not connection.is_open
        for connection in list(self._connections):
            if connection.is_open and not connection.unanswered:
                # A firewall may have silently dropped all idle connections. Each would cost a timeout.
                if has_timeout or is_stale(connection, now, self._terms.idle_s):
                    connection.close("expired")
                else:
                    next_due = min(
                        next_due, connection.idle_since + self._terms.idle_s, connection.ends_at
                    )
        self._schedule()
        return next_due

    def begin_close(self) -> None:
        """Refuse requests that wait and that come, stop dialling, close what is idle."""
        self._is_closed = True
        for exchange in self._waiting:
            exchange.end(RequestNotSent(PoolClosedError()))
        self._waiting.clear()
        for dial in self._dials:
            dial.cancel()
        for connection in list(self._connections):
            if not connection.unanswered:
                connection.close("closing")
        self._tell_gone()

    def cut(self) -> None:
        """Close every connection, also where answers are awaited."""
        for connection in list(self._connections):
            connection.abort("closing")

    async def gone(self) -> None:
        """Return once no connection and no dial is left."""
        await self._gone.wait()

    @property
    def is_quiet(self) -> bool:
        """Nobody waits, nothing is dialled, no connection is left."""
        return not (self._waiting or self._dials or self._connections)

    def stats(self) -> NodeStats:
        """Count what is there."""
        busy = sum(1 for connection in self._connections if connection.unanswered)
        return NodeStats(
            idle=len(self._connections) - busy,
            busy=busy,
            unanswered=sum(connection.unanswered for connection in self._connections),
            dialling=len(self._dials),
            waiting=len(self._waiting),
            breaker=self._breaker.state(self._loop.time()),
            dials=self._dials_begun,
            reuses=self._reuses,
            discards=dict(self._discards),
        )

    # --- one turn -----------------------------------------------------------------------------

    def _schedule(self) -> None:
        if self._waiting and not self._is_scheduled:
            self._is_scheduled = True
            self._loop.call_soon(self._turn)

    def _turn(self) -> None:
        """Decide, then act, without anything in between."""
        self._is_scheduled = False
        for connection in self._connections:
            connection.notice_end()
        now = self._loop.time()
        plan = assign(
            self._awaited(now),
            list(self._connections),
            dialling=len(self._dials),
            breaker=self._breaker.state(now),
            now=now,
            terms=self._terms,
        )
        for connection in plan.closes:
            connection.close("expired")
        earliest = math.inf
        for exchange, connection in plan.sends:
            del self._waiting[exchange]
            if connection.carried:
                self._reuses += 1
            connection.send(exchange, now)
            earliest = min(earliest, exchange.due)
        flush_all([connection for _exchange, connection in plan.sends])
        self._watch(earliest)
        for _ in range(plan.dials):
            self._begin_dial()
        if plan.covered < self._covered:
            self._watch(now)  # whose dial is gone may have waited long enough already
        self._covered = plan.covered
        if plan.refuses_rest:
            for exchange in list(self._awaited(now))[plan.covered :]:
                del self._waiting[exchange]
                exchange.end(RequestNotSent(CircuitOpenError(f"{self.name} failed a moment ago")))

    def _awaited(self, now: float) -> Iterator[PendingRequest]:
        """Who waits, without those who are about to leave.

        Some were cancelled in this very turn; some have no time left, and sending would only
        turn "not sent" into "nobody knows" (rule P4).
        """
        return (
            exchange
            for exchange in self._waiting
            if exchange.is_awaited and exchange.give_up_at > now
        )

    def _drop(self, exchange: PendingRequest) -> None:
        """Take a request out of the queue. A dial that no request is left to use is given up."""
        position = next(at for at, waiting in enumerate(self._waiting) if waiting is exchange)
        del self._waiting[exchange]
        if position < self._covered:
            self._covered -= 1
            if len(self._dials) > len(self._waiting):
                next(reversed(self._dials)).cancel()

    # --- dials --------------------------------------------------------------------------------

    def _begin_dial(self) -> None:
        self._dials_begun += 1
        dial = self._loop.create_task(self._dial(), name=f"dial {self.name}")
        self._dials[dial] = None
        dial.add_done_callback(self._dial_over)

    async def _dial(self) -> None:
        """Open one connection. Its slot passes from the dial to the connection in one step."""
        try:
            async with asyncio.timeout(self._options.connect_timeout_s):
                connection = await self._dialler.connect()
        except IdentityRejectedError as refused:
            text = str(refused)
            self._dial_failed(lambda: IdentityRejectedError(text))
        except TimeoutError:
            text = f"{self.name} did not answer within {self._options.connect_timeout_s:g} s"
            self._dial_failed(lambda: ConnectTimeoutError(text))
        except (OSError, UnicodeError) as failure:
            text = f"{self.name}: {failure}"
            self._dial_failed(lambda: ConnectFailedError(text))
        else:
            self._breaker.succeeded()
            self._join(connection)

    def _join(self, connection: PoolConnection) -> None:
        age_s = self._options.max_connection_age_s
        if age_s is not None:
            spread = 1 + AGE_JITTER * (2 * self._jitter.random() - 1)
            connection.ends_at = self._loop.time() + age_s * spread
        self._connections[connection] = None
        self._on_event("pool.dialled", {"node": self.name})
        self._settled(connection)

    def _dial_failed(self, error: Callable[[], NotSentError]) -> None:
        self._breaker.failed(self._loop.time())
        self._on_event("pool.dial_failed", {"node": self.name, "error": str(error())})
        self._fail_waiters(error)

    def _fail_waiters(self, error: Callable[[], NotSentError]) -> None:
        """Tell as many as one connection would have served why there is none, unless others stand."""
        if any(connection.is_open for connection in self._connections):
            return
        for exchange in list(self._waiting)[: self._terms.depth]:
            del self._waiting[exchange]
            exchange.end(RequestNotSent(error()))
        self._covered = max(0, self._covered - self._terms.depth)

    def _dial_over(self, dial: asyncio.Task[None]) -> None:
        del self._dials[dial]
        self._schedule()
        self._tell_gone()
        if not dial.cancelled() and (bug := dial.exception()) is not None:
            raise bug

    # --- connections --------------------------------------------------------------------------------

    def _settled(self, connection: PoolConnection) -> None:
        """A connection has more room than before."""
        if self._is_closed and connection.is_open and not connection.unanswered:
            connection.close("closing")
        elif not connection.unanswered:
            self._watch(connection.idle_since + self._terms.idle_s)
        self._schedule()

    def _connection_gone(self, connection: PoolConnection) -> None:
        """Its socket is closed, so its slot is free."""
        if connection not in self._connections:
            return  # it never joined: the dial was given up while it connected
        del self._connections[connection]
        self._discards[connection.reason] += 1
        self._on_event("pool.discarded", {"node": self.name, "reason": connection.reason})
        if not connection.carried and connection.reason in _ENDED_THERE:
            # As good as refused. Without this, waiters would have it dialled on and on.
            text = f"{self.name} closed a new connection ({connection.reason})"
            self._fail_waiters(lambda: ConnectFailedError(text))
        self._schedule()
        self._tell_gone()

    def _tell_gone(self) -> None:
        if self._is_closed and not self._connections and not self._dials:
            self._gone.set()


def _waited_error(name: str, *, is_covered: bool) -> NotSentError:
    if is_covered:
        return ConnectTimeoutError(f"{name} could not be reached within the time of the call")
    return PoolExhaustedError(f"no connection to {name} became free in time")
