"""Batched loading of cache misses, one lookup at a time."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import Executor

from landed.log.rules import Mutation
from landed.log.rules.writes import PlainWrite
from landed.log.storage.group_commit.group import WriterOfAggregate
from landed.log.storage.group_commit.timing import CommitTiming, run_inline
from landed.log.storage.group_commit.uncommitted import UncommittedState
from landed.log.storage.interface import LogStore, Stored
from landed.shared.clock import Clock
from landed.shared.errors import StorageDamagedError
from landed.shared.ids import AggregateKey, ClientId

Damaged = Mapping[AggregateKey, StorageDamagedError]
"""The error for each aggregate whose stored data is corrupt."""
_KeyAndClient = tuple[AggregateKey, ClientId]


class CacheLoader:
    """Loader of heads and highest sequences from the store into the writer's cache.

    Only one lookup runs at a time. Its results are therefore at least as new as everything
    published before it started, and concurrent misses for one key share a lookup (rule I17).
    """

    def __init__(
        self,
        store: LogStore,
        uncommitted: UncommittedState,
        executor: Executor,
        loaded: Callable[[BaseException | None, Damaged], None],
        *,
        clock: Clock,
        inline_ms: float,
    ) -> None:
        """Create a loader.

        ``loaded`` is called after each lookup with the error, if any, and the corrupt aggregates.
        Lookups run on the event loop while they take less than ``inline_ms``, because a thread
        switch would cost more.
        """
        self._store = store
        self._uncommitted = uncommitted
        self._executor = executor
        self._loaded = loaded
        self._loop = asyncio.get_running_loop()
        # In order of arrival. The keys are built-in types, which hash faster.
        self._keys: dict[bytes, AggregateKey] = {}
        self._pairs: dict[WriterOfAggregate, _KeyAndClient] = {}
        self._busy_keys: dict[bytes, AggregateKey] = {}
        self._busy_pairs: dict[WriterOfAggregate, _KeyAndClient] = {}
        self._is_busy = False
        self._clock = clock
        self._pace = CommitTiming(inline_ms)

    def request_for(self, change: Mutation | PlainWrite) -> bool:
        """Schedule a lookup of the uncached state that a change needs.

        Return True if there is any.
        """
        keys, pairs = self._uncommitted.uncached_parts(change)
        if is_cold := bool(keys or pairs):
            self.request(keys, pairs)
        return is_cold

    def request(self, keys: Iterable[AggregateKey], pairs: Iterable[_KeyAndClient]) -> None:
        """Schedule a lookup for the end of this loop iteration, or after the current lookup.

        Keys in the current lookup are skipped. Otherwise a key could be loaded, changed and evicted
        while its second lookup runs, and that lookup would restore stale state.
        """
        for key in keys:
            if key.packed not in self._busy_keys:
                self._keys[key.packed] = key
        for pair in pairs:
            if (name := (pair[0].packed, pair[1].int)) not in self._busy_pairs:
                self._pairs[name] = pair
        if not self._is_busy and (self._keys or self._pairs):
            self._is_busy = True
            self._loop.call_soon(self._begin)

    def _begin(self) -> None:
        self._busy_keys, self._keys = self._keys, {}
        self._busy_pairs, self._pairs = self._pairs, {}
        self._uncommitted.begin_lookup()
        wanted = list(self._busy_keys.values()), list(self._busy_pairs.values())
        if self._pace.is_fast:
            self._finish(run_inline(self._load, *wanted))
        else:
            future = self._loop.run_in_executor(self._executor, self._load, *wanted)
            future.add_done_callback(self._finish)

    def _load(self, keys: list[AggregateKey], pairs: list[_KeyAndClient]) -> tuple[Stored, Damaged]:
        """Load all keys at once. If some data is corrupt, load each aggregate separately."""
        began_ms = self._clock.monotonic_ms()
        try:
            return self._store.load(keys, pairs), {}
        except StorageDamagedError:
            pass  # the loop below identifies the corrupt aggregates
        finally:
            self._pace.record(self._clock.monotonic_ms() - began_ms)
        found, damaged = Stored({}, {}), {}
        wanted, pairs_of = set(keys), defaultdict(list)
        for pair in pairs:
            pairs_of[pair[0]].append(pair)
        for key in dict.fromkeys([*keys, *pairs_of]):
            try:
                part = self._store.load([key] if key in wanted else [], pairs_of[key])
            except StorageDamagedError as error:
                damaged[key] = error
            else:
                found.heads.update(part.heads)
                found.sequences.update(part.sequences)
        return found, damaged

    def _finish(self, future: asyncio.Future[tuple[Stored, Damaged]]) -> None:
        keys, self._busy_keys = list(self._busy_keys.values()), {}
        pairs, self._busy_pairs = list(self._busy_pairs.values()), {}
        error = future.exception()
        damaged: Damaged = {}
        if error is None:
            stored, damaged = future.result()
            if damaged:
                keys = [key for key in keys if key not in damaged]
                pairs = [pair for pair in pairs if pair[0] not in damaged]
            self._uncommitted.finish_lookup(keys, pairs, stored)
        else:
            self._uncommitted.cancel_lookup()
        self._is_busy = False
        self.request((), ())
        self._loaded(error, damaged)
