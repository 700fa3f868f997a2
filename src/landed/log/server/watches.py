"""Those who watch, as the protocol has it: they are told what changed, without the events."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Callable
from typing import Final
from uuid import UUID

from landed.log.protocol.messages import Change, ChangeKind, Changes, WatchChanges
from landed.log.rules import FeedEntry, FeedKind, FeedPage, FeedRead, LogResponse
from landed.log.storage.interface import Engine
from landed.shared.ids import AggregateKey

KEEP_ALIVE_S: Final = 5.0
"""A client that hears nothing for longer may take the connection for dead."""
LOOK_S: Final = 0.5
"""How often those who heard nothing are looked for."""
LATENCY_MAX_MS: Final = 2_000
WAIT_MS: Final = 10_000
GATHER_S: Final = 0.02
"""Between two looks at the feed: what comes meanwhile is read at once, which costs writers less."""
PAUSE_S: Final = 0.5
NAMES_MAX: Final = 100_000
"""Of organisations, types and aggregates that all watchers together ask for: each takes half a kilobyte."""
_KINDS: Final = {
    FeedKind.DELETED: ChangeKind.DELETED,
    FeedKind.WRITTEN: ChangeKind.WRITTEN,
    FeedKind.TRIMMED: ChangeKind.TRIMMED,
}


class Watcher:
    """One subscription. ``on_ready`` is called when ``take`` has something to say."""

    def __init__(
        self,
        wanted: WatchChanges,
        after: int,
        loop: asyncio.AbstractEventLoop,
        on_ready: Callable[[], None],
    ) -> None:
        self.wanted = wanted
        self.told_at = loop.time()
        """When it heard anything last."""
        self._after = after
        self._loop = loop
        self._on_ready = on_ready
        self._latency_s = (wanted.latency_ms or 0) / 1000
        self._pending: dict[tuple[AggregateKey, ChangeKind], Change] = {}
        self._news_at = loop.time()
        self._is_due = False
        self._timer: asyncio.TimerHandle | None = None

    def add(self, entry: FeedEntry) -> None:
        """Take note of a change, if it is one that is wanted."""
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
        """What is to be told now; empty only to show that the connection is alive."""
        if not self._is_due:
            return None
        self._is_due, self.told_at = False, self._loop.time()
        changes = Changes(tuple(self._pending.values()))
        if self._pending:
            self._pending.clear()
            self._news_at = self.told_at
        return changes

    def speak(self) -> None:
        """Have something told now, and if it is that there is no news."""
        self._timer = None
        if not self._is_due:
            self._is_due = True
            self._on_ready()

    def end(self) -> None:
        """Say nothing any more."""
        if self._timer is not None:
            self._timer.cancel()

    def _record_change(self, change: Change) -> None:
        if self.wanted.kinds is not None and change.kind not in self.wanted.kinds:
            return
        self._pending.pop((change.key, change.kind), None)  # the last change is told last
        self._pending[change.key, change.kind] = change
        wait_s = self._latency_s and self._news_at + self._latency_s - self._loop.time()
        if wait_s <= 0:
            self.speak()
        elif self._timer is None:
            self._timer = self._loop.call_later(wait_s, self.speak)


class Watches:
    """Reads the feed once for all watchers of a server, as long as there are some."""

    def __init__(self, engine: Engine, loop: asyncio.AbstractEventLoop) -> None:
        self._engine = engine
        self._loop = loop
        self._by_id: defaultdict[UUID, dict[Watcher, None]] = defaultdict(dict)
        self._others: dict[Watcher, None] = {}
        self._all: dict[Watcher, None] = {}
        self._looking: asyncio.TimerHandle | None = None
        self._after = 0
        self._is_asking = False
        self._names = 0

    def has_room(self, wanted: WatchChanges) -> bool:
        """Whether one more may ``begin``."""
        return self._names + _names_in(wanted) <= NAMES_MAX

    def begin(self, wanted: WatchChanges, on_ready: Callable[[], None]) -> Watcher:
        """Tell of every change from now on."""
        watcher = Watcher(wanted, self._engine.position, self._loop, on_ready)
        for place in self._places(watcher):
            place[watcher] = None
        if not self._all:
            self._after = self._engine.position
        if self._looking is None:
            self._looking = self._loop.call_later(LOOK_S, self._keep_alive)
        self._all[watcher] = None
        self._names += _names_in(wanted)
        self._ask()
        return watcher

    def end(self, watcher: Watcher) -> None:
        """Forget a watcher."""
        watcher.end()
        del self._all[watcher]
        self._names -= _names_in(watcher.wanted)
        for place in self._places(watcher):
            place.pop(watcher, None)
        for id_ in watcher.wanted.ids or ():
            if not self._by_id[id_]:
                del self._by_id[id_]

    def _places(self, watcher: Watcher) -> list[dict[Watcher, None]]:
        """Most follow few aggregates: a change is only shown to those whom it may concern."""
        ids = watcher.wanted.ids
        return [self._others] if ids is None else [self._by_id[id_] for id_ in ids]

    def _keep_alive(self) -> None:
        silent_since = self._loop.time() - KEEP_ALIVE_S
        for watcher in tuple(self._all):
            if watcher.told_at <= silent_since:
                watcher.speak()
        self._looking = self._loop.call_later(LOOK_S, self._keep_alive) if self._all else None

    def _ask(self) -> None:
        if self._all and not self._is_asking:
            self._is_asking = True
            self._engine.submit(FeedRead(self._after, wait_ms=WAIT_MS), self._came)

    def _came(self, answer: LogResponse) -> None:
        self._is_asking = False
        if not isinstance(answer, FeedPage):
            self._loop.call_later(PAUSE_S, self._ask)
            return
        self._after = answer.next_after
        for entry in answer.entries:
            for watcher in (*self._by_id.get(entry.key.id, ()), *self._others):
                watcher.add(entry)
        self._loop.call_later(GATHER_S, self._ask)


def _names_in(wanted: WatchChanges) -> int:
    return sum(len(names or ()) for names in (wanted.orgs, wanted.types, wanted.ids))
