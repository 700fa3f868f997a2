"""Cache misses: everything one loop turn misses, looked up in one hop, one hop at a time."""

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
"""Aggregates that cannot be looked up, and why."""
_KeyAndClient = tuple[AggregateKey, ClientId]


class CacheLoader:
    """Bring heads and highest sequences from the store into the uncommitted state.

    One lookup at a time: what it finds can then not be older than what was published before it
    began, and shared first touches of one pair share one lookup (rule I17).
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
        """``loaded`` is called after each lookup, with what went wrong or None, and what is damaged.

        While lookups take less than ``inline_ms``, they need no thread: a hand-over costs more.
        """
        self._store = store
        self._uncommitted = uncommitted
        self._executor = executor
        self._loaded = loaded
        self._loop = asyncio.get_running_loop()
        # In the order of arrival, and by builtins, which hash in C.
        self._keys: dict[bytes, AggregateKey] = {}
        self._pairs: dict[WriterOfAggregate, _KeyAndClient] = {}
        self._busy_keys: dict[bytes, AggregateKey] = {}
        self._busy_pairs: dict[WriterOfAggregate, _KeyAndClient] = {}
        self._is_busy = False
        self._clock = clock
        self._pace = CommitTiming(inline_ms)

    def want_for(self, change: Mutation | PlainWrite) -> bool:
        """Look up soon what a change misses; say whether it misses anything."""
        keys, pairs = self._uncommitted.cold_parts(change)
        if is_cold := bool(keys or pairs):
            self.want(keys, pairs)
        return is_cold

    def want(self, keys: Iterable[AggregateKey], pairs: Iterable[_KeyAndClient]) -> None:
        """Look these up soon: with the rest of this loop turn, or after the lookup under way.

        What is being looked up already is not looked up again: it could be found, changed and
        evicted while the second lookup runs, which would then bring back the past.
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
        self._uncommitted.expect()
        wanted = list(self._busy_keys.values()), list(self._busy_pairs.values())
        if self._pace.is_fast:
            self._finish(run_inline(self._look, *wanted))
        else:
            future = self._loop.run_in_executor(self._executor, self._look, *wanted)
            future.add_done_callback(self._finish)

    def _look(self, keys: list[AggregateKey], pairs: list[_KeyAndClient]) -> tuple[Stored, Damaged]:
        """Look all of it up; where something is damaged, each aggregate by itself."""
        began_ms = self._clock.monotonic_ms()
        try:
            return self._store.load(keys, pairs), {}
        except StorageDamagedError:
            pass  # it is found again below, and then it is known whose it is
        finally:
            self._pace.took(self._clock.monotonic_ms() - began_ms)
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
            self._uncommitted.learn(keys, pairs, stored)
        else:
            self._uncommitted.give_up()
        self._is_busy = False
        self.want((), ())
        self._loaded(error, damaged)
