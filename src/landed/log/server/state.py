"""State shared by the sessions of a server: counters, memory limits, fair shares and watches."""

from __future__ import annotations

import asyncio
from collections import defaultdict, deque
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Final, NamedTuple, Protocol

from landed._internal.instrumentation import EventCallback
from landed.log.ids import AggregateKey
from landed.log.limits import Limits
from landed.log.model import FeedKind, FeedPage, FeedRead, LogResponse
from landed.log.model.validation import shard_of
from landed.log.protocol.messages import Change, ChangeKind, Changes, Operation, WatchChanges
from landed.log.server.access import Access, Caller
from landed.log.storage.interface import Engine

# --- Counters that the log server updates while it runs.


@dataclass(slots=True)
class Counters:
    """A log server's totals of connections, requests and bytes since it started.

    These are plain integers because Prometheus counters take a lock for each increment.
    """

    connections_opened: int = 0
    connections_refused: int = 0
    """Connections closed immediately because a connection limit was reached."""
    requests: dict[Operation, int] = field(default_factory=lambda: dict.fromkeys(Operation, 0))
    """Completely received requests, by operation."""
    responses: int = 0
    """Responses written to a transport."""
    received_bytes: int = 0
    sent_bytes: int = 0
    writes: int = 0
    """Socket writes.

    One write carries all responses of a connection in one event loop iteration.
    """
    violations: int = 0
    dropped_slow: int = 0
    """Clients disconnected because they read too slowly."""
    dropped_idle: int = 0
    """Connections closed because no complete request arrived in time."""


# --- Admission control for the memory used by requests.


class PausedReader(Protocol):
    """A connection whose reading can be paused while the server's memory limit is exceeded."""

    def make_room(self) -> None:
        """Resume reading from the socket, because the server has memory for more requests."""


class Admission:
    """A limit on the memory used by incomplete and running requests across all connections.

    Above the limit, the server stops reading from sockets until completed requests free memory.

    If all of the memory is held by partly received requests, none could ever complete. One
    connection is then allowed to read the rest of its request, so the limit can be exceeded by the
    size of one request.
    """

    held: int
    """Request bytes in memory."""

    def __init__(self, bytes_max: int) -> None:
        self.held = 0
        self._bytes_max = bytes_max
        self._running = 0
        self._waiting: dict[PausedReader, None] = {}
        self._favoured: PausedReader | None = None

    @property
    def is_full(self) -> bool:
        """Whether requests are using more memory than the server's limit allows."""
        return self.held > self._bytes_max

    @property
    def waiting(self) -> int:
        """The number of connections that are paused because requests are using too much memory."""
        return len(self._waiting)

    def record_arrival(self, size: int) -> None:
        """Count bytes that were read from a socket toward the memory limit."""
        self.held += size

    def record_start(self, size: int) -> None:
        """Record that a request of ``size`` bytes has been fully received and is now running."""
        self._running += size

    def record_finish(self, size: int) -> None:
        """Subtract completed requests from the memory in use, and resume paused connections."""
        self._running -= size
        self.held -= size
        self._wake()

    def record_discard(self, size: int) -> None:
        """Release the memory counted for ``size`` bytes of discarded client input.

        Connections that were paused for lack of memory resume if enough is now free.
        """
        self.held -= size
        self._wake()

    def must_wait(self, reader: PausedReader) -> bool:
        """Return whether a connection must stop reading because of the memory limit.

        Its ``make_room`` method is called when it may continue.
        """
        if self.held <= self._bytes_max or reader is self._favoured:
            return False
        if self._favoured is None and not self._running:
            self._favoured = reader
            return False
        self._waiting[reader] = None
        return True

    def leave(self, reader: PausedReader) -> None:
        """Stop making a connection wait for memory, because it closed or its request has arrived.

        One connection at a time is allowed to exceed the server's memory limit. If ``reader`` had
        that permission, it can now pass to a paused connection.
        """
        self._waiting.pop(reader, None)
        if reader is self._favoured:
            self._favoured = None
            self._wake()

    def _wake(self) -> None:
        if not self._waiting:
            return
        if self.held <= self._bytes_max:
            waiting = self._waiting
            self._waiting = {}
            for reader in waiting:
                reader.make_room()
        elif self._favoured is None and not self._running:
            self._favoured = next(iter(self._waiting))
            del self._waiting[self._favoured]
            self._favoured.make_room()


# --- Fair sharing of server time and connections among callers.
#
# Requests are charged by estimated cost, because one can cost as much as a thousand others. After
# using server time, a caller waits for the same duration, which leaves about half to the others
# if the estimate is right. The same applies to each organization as a whole.

AHEAD_S: Final = 0.005
"""Shorter delays are skipped, because timers are not that precise."""
ALONE_S: Final = 1.0
"""A caller is throttled only if another one was served within this time."""
_NEVER: Final = float("-inf")


class Throttled(Protocol):
    """A connection that can be paused when its caller has used up its budget of server time."""

    def resume(self) -> None:
        """Resume processing requests."""

    def finish(self) -> None:
        """Close the connection gracefully."""


class _Contention:
    """A detector of whether several callers or organizations are competing for server time."""

    def __init__(self) -> None:
        self._last: Share | None = None
        self._changed_at = _NEVER

    def has_others(self, share: Share, now: float) -> bool:
        """Return whether several clients are competing for the server's processing time.

        ``share`` is the time budget of the client or organization being served now. The result is
        True if the server has served a different one within the last second.
        """
        if share is not self._last:
            self._changed_at = _NEVER if self._last is None else now
            self._last = share
        return now - self._changed_at < ALONE_S


class Shares:
    """The registry of each caller's and organization's budget of server processing time.

    The budgets keep a busy caller from slowing down the others.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._callers = _Contention()
        self._organisations = _Contention()
        self._shares: dict[object, Share] = {}

    def of(self, caller: Caller) -> Share:
        """Return the caller's budget of processing time, creating it on first use.

        Time charged to it is also charged to the caller's organization.
        """
        share = self._shares.get(caller.proof)
        if share is None:
            key = caller.organisation or caller.name
            above = self._shares.get(key) or Share(self._loop, self._organisations)
            self._shares[key] = above
            share = Share(self._loop, self._callers, above)
            self._shares[caller.proof] = share
        return share

    def largest(self) -> Share | None:
        """Return the processing time budget that has the most connections, if any exists.

        Each budget belongs to one authenticated client or one organization.
        """
        return max(self._shares.values(), key=lambda share: len(share.connections), default=None)


class Share:
    """A budget of processing time that keeps one caller or organization from starving others.

    After the server has worked on a caller's requests, that caller's connections are paused for
    about the same length of time.

    Args:
        loop: The event loop.
        rivals: Detects whether other callers are active, so that a lone caller is not paused. With
            ``None``, the budget is always enforced.
        above: The budget of the caller's organization, which is charged too.
    """

    __slots__ = ("_above", "_free_at", "_loop", "_rivals", "_timer", "_waiting", "connections")

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        rivals: _Contention | None = None,
        above: Share | None = None,
    ) -> None:
        self._loop = loop
        self._rivals = rivals
        self._above = above
        self._free_at = _NEVER
        self._waiting: dict[Throttled, None] = {}
        self._timer: asyncio.TimerHandle | None = None
        self.connections: dict[Throttled, None] = {}

    def join(self, connection: Throttled) -> None:
        """Add a connection to those that share this budget of server processing time.

        The connection is also added to the budget of the client's organization, if there is one.
        """
        self.connections[connection] = None
        if self._above is not None:
            self._above.join(connection)

    def leave(self, connection: Throttled) -> None:
        """Remove a connection from those that share this budget of server processing time.

        The connection is also removed from the budget of the client's organization, if there is
        one.
        """
        self.connections.pop(connection, None)
        if self._above is not None:
            self._above.leave(connection)

    def charge(self, cost_s: float) -> None:
        """Record ``cost_s`` seconds of processing time, which delays the caller's next requests.

        The time is also charged to the caller's organization.
        """
        self._free_at = max(self._free_at, self._loop.time()) + cost_s
        if self._above is not None:
            self._above.charge(cost_s)

    def must_wait(self) -> bool:
        """Return whether a new request must wait because the caller has used too much server time."""
        return bool(self._waiting) or self._waits_s() > AHEAD_S

    def wait(self, connection: Throttled) -> None:
        """Pause a connection until the time budget allows more requests, then call its ``resume``."""
        self._waiting[connection] = None
        if self._timer is None:
            self._timer = self._loop.call_later(max(0.0, self._waits_s()), self._next)

    def _waits_s(self) -> float:
        now = self._loop.time()
        has_others = self._rivals is None or self._rivals.has_others(self, now)
        own_s = self._free_at - now if has_others else 0.0
        return own_s if self._above is None else max(own_s, self._above._waits_s())

    def _next(self) -> None:
        if self._waits_s() <= AHEAD_S:
            connection = next(iter(self._waiting))
            del self._waiting[connection]
            connection.resume()  # it may rejoin the queue
        self._timer = None
        if self._waiting:
            self._timer = self._loop.call_later(max(0.0, self._waits_s()), self._next)


# --- Watch subscriptions, which notify clients of changes without sending the events.

KEEP_ALIVE_S: Final = 5.0
"""Interval between keep-alives. Clients may treat a longer silence as a dead connection."""
POLL_S: Final = 0.5
"""Interval between checks for due keep-alives."""
LATENCY_MAX_MS: Final = 2_000
WAIT_MS: Final = 10_000
GATHER_S: Final = 0.02
"""Delay between feed reads, which batches entries and reduces the load on writers."""
PAUSE_S: Final = 0.5
NAMES_MAX: Final = 100_000
"""Maximum filter IDs across all subscriptions. Each takes about 500 bytes."""
BACKLOG_MAX: Final = 100_000
"""Undelivered changes per caller. Above this, the caller's watches are disconnected."""
MATCH_S: Final = 3e-6
"""Estimated cost of matching one change against one watch."""
SEND_S: Final = 50e-6
"""Estimated cost of sending one notification."""
SLICE_S: Final = 0.005
"""Longest uninterrupted delivery for one caller."""


class _QueuedChange(NamedTuple):
    """A change feed entry without its events, which would use too much memory while queued."""

    position: int
    key: AggregateKey
    kind: FeedKind
    version: int
    shard: int


class Watcher:
    """One client's subscription to changes.

    ``on_ready`` is called when a notification is ready to send.
    """

    def __init__(
        self,
        watch: WatchChanges,
        after: int,
        loop: asyncio.AbstractEventLoop,
        on_ready: Callable[[], None],
    ) -> None:
        self.watch = watch
        self.is_overrun = False
        """Whether changes were discarded. The connection must then be closed."""
        self.notified_at = loop.time()
        """Loop time of the last notification or keep-alive."""
        self._after = after
        self._loop = loop
        self._on_ready = on_ready
        self._latency_s = (watch.latency_ms or 0) / 1000
        self._pending: dict[tuple[AggregateKey, ChangeKind], Change] = {}
        self._changes_sent_at = loop.time()
        self._is_due = False
        self._timer: asyncio.TimerHandle | None = None

    def add(self, entry: _QueuedChange) -> None:
        """Queue a notification of a change to an aggregate, if it matches the client's filters."""
        key = entry.key
        version = entry.version
        watch = self.watch
        if (
            entry.position <= self._after
            or watch.shard not in (None, entry.shard)
            or (watch.orgs is not None and key.org not in watch.orgs)
            or (watch.types is not None and key.type not in watch.types)
            or (watch.ids is not None and key.id not in watch.ids)
        ):
            return
        if entry.kind is FeedKind.TRIMMED:
            self._record_change(Change(key, ChangeKind.TRIMMED, keep_from=version))
        elif entry.kind is FeedKind.DELETED:
            self._record_change(Change(key, ChangeKind.DELETED))
        else:
            if version == 1:
                self._record_change(Change(key, ChangeKind.CREATED))
            before = self._pending.get((key, ChangeKind.WRITTEN))
            first = version if before is None or before.first is None else before.first
            self._record_change(Change(key, ChangeKind.WRITTEN, min(first, version), version))

    def take(self) -> Changes | None:
        """Return the next notification for the client, or ``None`` if none is due.

        A notification without changes serves as a keep-alive.
        """
        if not self._is_due:
            return None
        self._is_due = False
        self.notified_at = self._loop.time()
        changes = Changes(tuple(self._pending.values()))
        if self._pending:
            self._pending.clear()
            self._changes_sent_at = self.notified_at
        return changes

    def mark_due(self) -> None:
        """Mark the subscription's next notification as ready to send.

        If no changes are queued, the notification is an empty keep-alive.
        """
        self._timer = None
        if not self._is_due:
            self._is_due = True
            self._on_ready()

    def end(self) -> None:
        """Cancel the timer that would send this subscription's next notification."""
        if self._timer is not None:
            self._timer.cancel()

    def _record_change(self, change: Change) -> None:
        if self.watch.kinds is not None and change.kind not in self.watch.kinds:
            return
        self._pending.pop((change.key, change.kind), None)  # move the change to the end
        self._pending[change.key, change.kind] = change
        wait_s = 0.0
        if self._latency_s:
            wait_s = self._changes_sent_at + self._latency_s - self._loop.time()
        if wait_s <= 0:
            self.mark_due()
        elif self._timer is None:
            self._timer = self._loop.call_later(wait_s, self.mark_due)


class _Owner:
    """The change subscriptions of one caller or IP address, and their undelivered changes.

    Delivery counts toward that caller's share of the server's processing time.
    """

    def __init__(self, name: str, share: Share) -> None:
        self.name = name
        self.watchers: dict[Watcher, None] = {}
        self._share = share
        self._backlog: deque[tuple[_QueuedChange, dict[Watcher, None]]] = deque()

    def enqueue(self, entry: _QueuedChange, watchers: dict[Watcher, None]) -> None:
        """Queue a log change for delivery to ``watchers``, the subscriptions that it may match."""
        self._backlog.append((entry, watchers))
        if len(self._backlog) > BACKLOG_MAX:
            self.finish()

    def deliver(self) -> None:
        """Pass the queued changes to the subscriptions now, or later if the caller is throttled."""
        if self._share.must_wait():
            self._share.wait(self)
        else:
            self.resume()

    def resume(self) -> None:
        """Deliver queued log changes to one client's subscriptions for about 5 ms.

        Any remaining changes are delivered later. The time spent counts toward the client's budget
        of server processing time.
        """
        cost_s = 0.0
        notified: set[Watcher] = set()
        while self._backlog and cost_s < SLICE_S:
            entry, watchers = self._backlog.popleft()
            for watcher in watchers:
                if not watcher.is_overrun:
                    watcher.add(entry)
            notified.update(watchers)
            cost_s += len(watchers) * MATCH_S
        self._share.charge(cost_s + len(notified) * SEND_S)
        if self._backlog:
            self._share.wait(self)

    def finish(self) -> None:
        """Discard the log changes queued for one client's subscriptions.

        The subscriptions have now missed changes, so they are marked to be disconnected.
        """
        self._backlog.clear()
        for watcher in self.watchers:
            watcher.is_overrun = True


class Watches:
    """All change subscriptions of a server. They share one reader of the change feed."""

    def __init__(self, engine: Engine, loop: asyncio.AbstractEventLoop, limits: Limits) -> None:
        self._limits = limits
        self._engine = engine
        self._loop = loop
        self._by_id: defaultdict[bytes | None, dict[_Owner, dict[Watcher, None]]] = defaultdict(
            dict
        )
        """Watches by aggregate id and owner. Those without an id filter are under ``None``."""
        self._owners: dict[str, _Owner] = {}
        self._all: dict[Watcher, _Owner] = {}
        self._keep_alive_timer: asyncio.TimerHandle | None = None
        self._after = 0
        self._is_reading_feed = False
        self._names = 0

    def has_room(self, watch: WatchChanges, owner_name: str) -> bool:
        """Return whether a new subscription to changes would stay within the server's limits.

        ``owner_name`` is the subscriber's caller name, or its IP address if it is unauthenticated.
        """
        if watch.ids is None and (owner := self._owners.get(owner_name)) is not None:
            unfiltered = self._by_id.get(None, {}).get(owner, ())
            if len(unfiltered) >= self._limits.unfiltered_watches_max:
                return False
        return self._names + _names_in(watch) <= NAMES_MAX

    def begin(
        self,
        watch: WatchChanges,
        on_ready: Callable[[], None],
        owner_name: str,
        share: Share | None,
    ) -> Watcher:
        """Create and return a subscription to the changes that are made from now on.

        Args:
            owner_name: The caller, or the client's address if callers are not authenticated.
            share: The caller's budget of processing time. With ``None``, the subscriptions of one
                address get a common budget.
        """
        watcher = Watcher(watch, self._engine.position, self._loop, on_ready)
        owner = self._owners.get(owner_name)
        if owner is None:
            owner = _Owner(owner_name, share or Share(self._loop))
            self._owners[owner_name] = owner
        owner.watchers[watcher] = None
        for id_ in _ids_of(watch):
            self._by_id[id_].setdefault(owner, {})[watcher] = None
        if not self._all:
            self._after = self._engine.position
        if self._keep_alive_timer is None:
            self._keep_alive_timer = self._loop.call_later(POLL_S, self._keep_alive)
        self._all[watcher] = owner
        self._names += _names_in(watch)
        self._read_feed()
        return watcher

    def end(self, watcher: Watcher) -> None:
        """Remove a client's subscription, so that it is no longer notified of changes to the log."""
        watcher.end()
        owner = self._all.pop(watcher)
        self._names -= _names_in(watcher.watch)
        del owner.watchers[watcher]
        if not owner.watchers:
            del self._owners[owner.name]
        for id_ in _ids_of(watcher.watch):
            owners = self._by_id[id_]
            del owners[owner][watcher]
            if not owners[owner]:
                del owners[owner]
            if not owners:
                del self._by_id[id_]

    def _keep_alive(self) -> None:
        silent_since = self._loop.time() - KEEP_ALIVE_S
        for watcher in tuple(self._all):
            if watcher.notified_at <= silent_since:
                watcher.mark_due()
        self._keep_alive_timer = (
            self._loop.call_later(POLL_S, self._keep_alive) if self._all else None
        )

    def _read_feed(self) -> None:
        if self._all and not self._is_reading_feed:
            self._is_reading_feed = True
            self._engine.submit(FeedRead(self._after, wait_ms=WAIT_MS), self._on_feed_page)

    def _on_feed_page(self, response: LogResponse) -> None:
        self._is_reading_feed = False
        if not isinstance(response, FeedPage):
            self._loop.call_later(PAUSE_S, self._read_feed)
            return
        self._after = response.next_after
        affected: dict[_Owner, None] = {}
        for feed_entry in response.entries:
            shard = shard_of(feed_entry.key, self._limits)
            entry = _QueuedChange(
                feed_entry.position, feed_entry.key, feed_entry.kind, feed_entry.version, shard
            )
            for id_ in (feed_entry.key.id.bytes, None):
                for owner, watchers in self._by_id.get(id_, {}).items():
                    owner.enqueue(entry, watchers)
                    affected[owner] = None
        for owner in affected:
            owner.deliver()
        self._loop.call_later(GATHER_S if response.is_at_end else 0, self._read_feed)


def _names_in(watch: WatchChanges) -> int:
    return sum(len(names or ()) for names in (watch.orgs, watch.types, watch.ids))


def _ids_of(watch: WatchChanges) -> Iterable[bytes | None]:
    """Return the aggregate ids of a watch as bytes, because a client can choose UUIDs with equal hashes."""
    return (None,) if watch.ids is None else [id.bytes for id in watch.ids]


# --- State shared by all sessions of a server.

RECEIVE_BYTES: Final = 256 * 1024
"""Maximum bytes per socket read. Matches asyncio's default."""
CROWDED_RECEIVE_BYTES: Final = 4 * 1024
"""Maximum bytes per read above the memory limit. Reading can only be paused after a read."""


class Served(Protocol):
    """The methods that the server calls on a client connection. ``Session`` implements them."""

    @property
    def unsent_bytes(self) -> int:
        """The number of response bytes in the write buffer."""

    @property
    def caller(self) -> Caller | None:
        """The authenticated caller."""

    def flush(self) -> None:
        """Send all ready responses."""

    def sweep(self, now: float) -> None:
        """Close the connection if one of its timeouts has expired."""

    def finish(self) -> None:
        """Close the connection gracefully."""

    def drop_slow(self, reason: str) -> None:
        """Disconnect a client that is not reading."""

    def abort(self) -> None:
        """Close the connection immediately."""


class Shared:
    """The state that all connections of a server share, such as the engine, limits and counters.

    All sessions share one receive buffer and copy out of it immediately. Separate buffers for 4,096
    connections would take a gigabyte.
    """

    def __init__(
        self,
        engine: Engine,
        limits: Limits,
        on_event: EventCallback,
        loop: asyncio.AbstractEventLoop,
        *,
        access: Access | None,
        on_first: Callable[[], None],
        on_empty: Callable[[], None],
        on_engine_stopped: Callable[[], None],
    ) -> None:
        self.engine = engine
        self.access = access
        """The permitted callers. ``None`` gives every client full access."""
        self.limits = limits
        self.on_event = on_event
        self.counters = Counters()
        self.watches = Watches(engine, loop, limits)
        self.admission = Admission(limits.admitted_bytes_max)
        self.sessions: dict[Served, None] = {}
        """All sessions, including disconnected ones with unfinished requests."""
        self.silent: dict[Served, None] = {}
        """Sessions that have not sent a request, oldest first. They are evicted first."""
        self.choked: dict[Served, None] = {}
        """Sessions whose write buffer is full, longest blocked first."""
        self.now = loop.time()
        """Loop time of the last sweep, used as a cheap coarse clock."""
        self.shares = None if access is None else Shares(loop)
        """The callers' time budgets, if the server has access control."""
        self.is_closing = False
        self.on_first = on_first
        self.on_empty = on_empty
        self.on_engine_stopped = on_engine_stopped
        self.time = loop.time
        self._loop = loop
        self._scheduled: list[Served] = []
        self.buffer = memoryview(bytearray(RECEIVE_BYTES))
        """The receive buffer. Its contents are valid only until the next read."""
        self.crowded_buffer = self.buffer[:CROWDED_RECEIVE_BYTES]
        """The smaller receive buffer used while ``admission.is_full``."""

    def add_session(self, session: Served) -> None:
        """Register a new client connection."""
        if not self.sessions:
            self.on_first()
        self.sessions[session] = None
        self.silent[session] = None

    def remove_session(self, session: Served) -> None:
        """Unregister a client connection that is closed and has no unfinished requests."""
        self.sessions.pop(session, None)
        self.silent.pop(session, None)
        if not self.sessions:
            self.on_empty()

    def make_room(self) -> bool:
        """Try to close one client connection to make room for a new one. Return True on success.

        The oldest connection that has not sent a request is closed. If there is none, and one
        client or organization uses more than half of the allowed connections, its oldest connection
        is closed.
        """
        if self.silent:
            silent = next(iter(self.silent))
            del self.silent[silent]
            silent.abort()
            return True
        largest = None if self.shares is None else self.shares.largest()
        if largest is None or len(largest.connections) <= self.limits.connections_max // 2:
            return False
        connection = next(iter(largest.connections))
        largest.leave(connection)
        connection.finish()
        return True

    def schedule_flush(self, session: Served) -> None:
        """Send a connection's ready responses in the next event loop iteration."""
        if not self._scheduled:
            self._loop.call_soon(self._flush)
        self._scheduled.append(session)

    def relieve(self) -> None:
        """Free memory by disconnecting clients that are not reading their responses.

        This continues while unsent responses exceed the memory limit, starting with the client that
        has been blocked the longest.
        """
        while sum(session.unsent_bytes for session in self.choked) > self.limits.admitted_bytes_max:
            next(iter(self.choked)).drop_slow(
                "unsent responses across all connections exceed the limit"
            )

    def _flush(self) -> None:
        scheduled = self._scheduled
        self._scheduled = []
        for session in scheduled:
            session.flush()
