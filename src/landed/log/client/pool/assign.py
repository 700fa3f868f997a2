"""Assignment of queued requests to connections, without I/O.

``assign`` decides which requests to send on which connections, which idle connections to close, how
many to open, and whether to reject the remaining requests. Requests are written in the same event
loop iteration, so a cancellation cannot occur between assigning and sending.

Invariants (rules P12, P13), checked by tests/unit/log/client/test_assign.py:

1. A connection carries one kind of request unless all slots are taken. ALONE never shares.
2. A connection has at most ``depth`` pending requests, and takes none while it has ``bytes_max``
   pending bytes.
3. Connections plus dials never exceed ``cap``. Dials never exceed ``dials_max``.
4. Nothing is sent on a connection that is closing, closed or full.
5. Requests of one kind are sent in order. No request overtakes one that has neither a connection
   nor a dial, so none starves.
6. The most recently used idle connection is preferred.
7. No dial starts while the breaker is open, and at most one runs during a trial.
8. Every request left in the queue is waiting for a busy or closing connection, or for a dial.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from enum import Enum
from typing import Generic, NamedTuple, Protocol, TypeVar

from landed.log.client.pool.exchange import Sharing


class BreakerState(Enum):
    """The state of a node's circuit breaker."""

    CLOSED = "closed"
    """Connection attempts are allowed."""
    OPEN = "open"
    """A recent attempt failed, so none is allowed."""
    TRIAL = "trial"
    """One trial attempt is allowed."""


class Waiter(Protocol):
    """The attributes of a queued request that ``assign`` needs."""

    kind: Sharing
    size: int
    """Bytes of its frame."""


class AssignableConnection(Protocol):
    """The attributes of a connection that ``assign`` needs."""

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
    """The limits that ``assign`` enforces."""

    cap: int
    dials_max: int
    depth: int
    bytes_max: int
    idle_s: float
    """Seconds after which an idle connection is closed."""


W = TypeVar("W", bound=Waiter)
C = TypeVar("C", bound=AssignableConnection)


class Assignment(NamedTuple, Generic[W, C]):
    """The actions chosen by ``assign``."""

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
    """Return whether a connection is idle and past its idle timeout or maximum age."""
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
    terms: PoolLimits,
) -> Assignment[W, C]:
    """Assign queued requests to connections.

    Args:
        waiting: The queued requests, in order of arrival.
        connections: All of the node's connections, including closing ones.
        dialling: Number of connection attempts in progress. Each holds a slot.
        breaker: The state of the node's circuit breaker.
        now: The loop time.
        terms: The limits to enforce.
    """
    closes = [
        connection
        for connection in connections
        if connection.is_open and is_stale(connection, now, terms.idle_s)
    ]
    candidates = [
        _Candidate(connection)
        for connection in connections
        if connection.is_open
        and now < connection.ends_at
        and connection not in closes  # a busy old one drains
    ]
    dials = _Dials(dialling, _dials_left(len(connections), dialling, breaker, terms), terms.depth)
    sends: list[tuple[W, C]] = []
    is_blocked = False
    for waiter in waiting:
        kind = waiter.kind
        # An earlier request of its kind waits for a dial.
        is_held = bool(dials.room) and kind in dials.room
        candidate = (
            None if is_held else _own_kind(kind, candidates, terms) or _last_used(candidates)
        )
        if candidate is None:
            if dials.cover(kind):
                continue
            candidate = None if is_held else _any_kind(kind, candidates, terms)
        if candidate is None:
            is_blocked = True
            break
        candidate.give(waiter)
        sends.append((waiter, candidate.connection))
    rejects_rest = is_blocked and not candidates and breaker is not BreakerState.CLOSED
    return Assignment(sends, closes, dials.begun, dials.covered, rejects_rest)


class _Candidate(Generic[C]):
    """A usable connection and its load, including the requests assigned so far."""

    __slots__ = ("bytes", "connection", "count", "kind")

    def __init__(self, connection: C) -> None:
        self.connection = connection
        self.kind = connection.kind
        self.count = connection.pending
        self.bytes = connection.pending_bytes

    def has_room(self, terms: PoolLimits) -> bool:
        return (
            self.count < terms.depth
            and self.bytes < terms.bytes_max
            and self.kind is not Sharing.ALONE
            and self.connection.is_writable
        )

    def give(self, waiter: Waiter) -> None:
        # A mixed connection takes the kind of its last request, so kinds separate again quickly.
        self.kind = waiter.kind
        self.count += 1
        self.bytes += waiter.size


class _Dials:
    """Pending connection attempts and the requests reserved for them."""

    __slots__ = ("_depth", "_free", "_left", "begun", "covered", "room")

    def __init__(self, under_way: int, left: int, depth: int) -> None:
        self.begun = 0
        self.covered = 0
        self.room: dict[Sharing, int] = {}
        """Remaining capacity of the pending connections, by kind."""
        self._free = under_way
        self._left = left
        self._depth = depth

    def cover(self, kind: Sharing) -> bool:
        """Reserve a place on a pending or new dial. Return ``False`` if there is none."""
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


def _dials_left(connections: int, dialling: int, breaker: BreakerState, terms: PoolLimits) -> int:
    if breaker is BreakerState.OPEN:
        return 0
    dials_max = 1 if breaker is BreakerState.TRIAL else terms.dials_max
    return max(0, min(terms.cap - connections - dialling, dials_max - dialling))


def _own_kind(
    kind: Sharing, candidates: list[_Candidate[C]], terms: PoolLimits
) -> _Candidate[C] | None:
    """Return the fullest connection of this kind that has room, to batch socket writes."""
    best = None
    for candidate in candidates:
        if (
            candidate.kind is kind
            and candidate.count
            and candidate.has_room(terms)
            and (best is None or candidate.count > best.count)
        ):
            best = candidate
    return best


def _last_used(candidates: list[_Candidate[C]]) -> _Candidate[C] | None:
    """Return the most recently used idle connection, so that the others can expire."""
    best = None
    for candidate in candidates:
        if (
            not candidate.count
            and candidate.connection.is_writable
            and (best is None or candidate.connection.idle_since > best.connection.idle_since)
        ):
            best = candidate
    return best


def _any_kind(
    kind: Sharing, candidates: list[_Candidate[C]], terms: PoolLimits
) -> _Candidate[C] | None:
    """Return the least loaded connection of any kind. Used when no slot is free."""
    best = None
    if kind is Sharing.ALONE:
        return best
    for candidate in candidates:
        if candidate.has_room(terms) and (best is None or candidate.count < best.count):
            best = candidate
    return best
