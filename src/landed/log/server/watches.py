"""Watch subscriptions, which notify clients of changes without sending the events."""

from __future__ import annotations

import asyncio
from collections import defaultdict, deque
from collections.abc import Callable, Iterable
from typing import Final, NamedTuple
from uuid import UUID

from landed.log.protocol.messages import Change, ChangeKind, Changes, WatchChanges
from landed.log.rules import FeedKind, FeedPage, FeedRead, LogResponse
from landed.log.server.shares import Share
from landed.log.storage.interface import Engine
from landed.shared.ids import AggregateKey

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
_KINDS: Final = {
    FeedKind.DELETED: ChangeKind.DELETED,
    FeedKind.WRITTEN: ChangeKind.WRITTEN,
    FeedKind.TRIMMED: ChangeKind.TRIMMED,
}


class _Entry(NamedTuple):
    """A feed entry without its events, which a backlog must not hold in memory."""

    position: int
    key: AggregateKey
    kind: FeedKind
    version: int


class Watcher:
    """One subscription. ``on_ready`` is called when ``take`` has a notification."""

    def __init__(
        self,
        wanted: WatchChanges,
        after: int,
        loop: asyncio.AbstractEventLoop,
        on_ready: Callable[[], None],
    ) -> None:
        self.wanted = wanted
        self.is_overrun = False
        """Whether changes were discarded. The connection must then be closed."""
        self.notified_at = loop.time()
        """Loop time of the last notification or keep-alive."""
        self._after = after
        self._loop = loop
        self._on_ready = on_ready
        self._latency_s = (wanted.latency_ms or 0) / 1000
        self._pending: dict[tuple[AggregateKey, ChangeKind], Change] = {}
        self._news_at = loop.time()
        self._is_due = False
        self._timer: asyncio.TimerHandle | None = None

    def add(self, entry: _Entry) -> None:
        """Record a feed entry if it matches the subscription's filters."""
        key, version, wanted = entry.key, entry.version, self.wanted
        if (
            entry.position <= self._after
            or (wanted.orgs is not None and key.org not in wanted.orgs)
            or (wanted.types is not None and key.type not in wanted.types)
            or (wanted.ids is not None and key.id not in wanted.ids)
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
        """Return the changes that are due, an empty keep-alive, or ``None``."""
        if not self._is_due:
            return None
        self._is_due, self.notified_at = False, self._loop.time()
        changes = Changes(tuple(self._pending.values()))
        if self._pending:
            self._pending.clear()
            self._news_at = self.notified_at
        return changes

    def speak(self) -> None:
        """Make a notification due now, even if there are no changes."""
        self._timer = None
        if not self._is_due:
            self._is_due = True
            self._on_ready()

    def end(self) -> None:
        """Cancel the pending notification timer."""
        if self._timer is not None:
            self._timer.cancel()

    def _record_change(self, change: Change) -> None:
        if self.wanted.kinds is not None and change.kind not in self.wanted.kinds:
            return
        self._pending.pop((change.key, change.kind), None)  # move the change to the end
        self._pending[change.key, change.kind] = change
        wait_s = self._latency_s and self._news_at + self._latency_s - self._loop.time()
        if wait_s <= 0:
            self.speak()
        elif self._timer is None:
            self._timer = self._loop.call_later(wait_s, self.speak)


class _Owner:
    """The watches of one caller or address. Delivering to them is charged to its share."""

    def __init__(self, name: str, share: Share) -> None:
        self.name = name
        self.watchers: dict[Watcher, None] = {}
        self._share = share
        self._backlog: deque[tuple[_Entry, dict[Watcher, None]]] = deque()

    def enqueue(self, entry: _Entry, watchers: dict[Watcher, None]) -> None:
        """Queue a change for the watches that it may match."""
        self._backlog.append((entry, watchers))
        if len(self._backlog) > BACKLOG_MAX:
            self.finish()

    def deliver(self) -> None:
        """Deliver the backlog now, or when the share has time again."""
        if self._share.must_wait():
            self._share.wait(self)
        else:
            self.resume()

    def resume(self) -> None:
        """Deliver one slice of the backlog and charge the share for it."""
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
        """Discard the backlog and mark all watches for disconnection."""
        self._backlog.clear()
        for watcher in self.watchers:
            watcher.is_overrun = True


class Watches:
    """A server's subscriptions, which share one feed reader."""

    def __init__(
        self, engine: Engine, loop: asyncio.AbstractEventLoop, unfiltered_max: int
    ) -> None:
        self._unfiltered_max = unfiltered_max
        self._engine = engine
        self._loop = loop
        self._by_id: defaultdict[UUID | None, dict[_Owner, dict[Watcher, None]]] = defaultdict(dict)
        """Watches by aggregate id and owner. Those without an id filter are under ``None``."""
        self._owners: dict[str, _Owner] = {}
        self._all: dict[Watcher, _Owner] = {}
        self._looking: asyncio.TimerHandle | None = None
        self._after = 0
        self._is_asking = False
        self._names = 0

    def has_room(self, wanted: WatchChanges, owner_name: str) -> bool:
        """Return whether the caller or address ``owner_name`` may start this watch."""
        if wanted.ids is None and (owner := self._owners.get(owner_name)) is not None:
            unfiltered = self._by_id.get(None, {}).get(owner, ())
            if len(unfiltered) >= self._unfiltered_max:
                return False
        return self._names + _names_in(wanted) <= NAMES_MAX

    def begin(
        self,
        wanted: WatchChanges,
        on_ready: Callable[[], None],
        owner_name: str,
        share: Share | None,
    ) -> Watcher:
        """Start a watch at the current position.

        Args:
            owner_name: The caller, or the client's address if callers are not authenticated.
            share: The caller's share. With ``None``, the watches of one address get a common share.
        """
        watcher = Watcher(wanted, self._engine.position, self._loop, on_ready)
        owner = self._owners.get(owner_name)
        if owner is None:
            owner = self._owners[owner_name] = _Owner(owner_name, share or Share(self._loop))
        owner.watchers[watcher] = None
        for id_ in _ids_of(wanted):
            self._by_id[id_].setdefault(owner, {})[watcher] = None
        if not self._all:
            self._after = self._engine.position
        if self._looking is None:
            self._looking = self._loop.call_later(POLL_S, self._keep_alive)
        self._all[watcher] = owner
        self._names += _names_in(wanted)
        self._ask()
        return watcher

    def end(self, watcher: Watcher) -> None:
        """Remove a subscription."""
        watcher.end()
        owner = self._all.pop(watcher)
        self._names -= _names_in(watcher.wanted)
        del owner.watchers[watcher]
        if not owner.watchers:
            del self._owners[owner.name]
        for id_ in _ids_of(watcher.wanted):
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
                watcher.speak()
        self._looking = self._loop.call_later(POLL_S, self._keep_alive) if self._all else None

    def _ask(self) -> None:
        if self._all and not self._is_asking:
            self._is_asking = True
            self._engine.submit(FeedRead(self._after, wait_ms=WAIT_MS), self._on_feed_page)

    def _on_feed_page(self, response: LogResponse) -> None:
        self._is_asking = False
        if not isinstance(response, FeedPage):
            self._loop.call_later(PAUSE_S, self._ask)
            return
        self._after = response.next_after
        affected: dict[_Owner, None] = {}
        for found in response.entries:
            entry = _Entry(found.position, found.key, found.kind, found.version)
            for id_ in (found.key.id, None):
                for owner, watchers in self._by_id.get(id_, {}).items():
                    owner.enqueue(entry, watchers)
                    affected[owner] = None
        for owner in affected:
            owner.deliver()
        self._loop.call_later(GATHER_S, self._ask)


def _names_in(wanted: WatchChanges) -> int:
    return sum(len(names or ()) for names in (wanted.orgs, wanted.types, wanted.ids))


def _ids_of(wanted: WatchChanges) -> Iterable[UUID | None]:
    return (None,) if wanted.ids is None else wanted.ids
