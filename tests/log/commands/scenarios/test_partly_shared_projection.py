"""Replicas that share a projection's cursor must also share its stored responses.

Otherwise a retry is written twice. Landed cannot be configured that way, so this module builds such
a projection to show that the audit detects the duplicate.
"""

from __future__ import annotations

import inspect
from typing import Any

import pytest

from landed.log.commands.models import ResponseSource
from landed.log.projections.memory import MemoryProjection, _Aggregate
from tests.log.commands.scenarios.fleet import (
    FaultyProjection,
    Fleet,
    X,
    expect_done,
    key,
    open_fleet,
)


class _Cursors(dict[Any, Any]):
    """States and cursors that all replicas share."""


class HalfShared(FaultyProjection):
    """A projection that shares its states and cursors, but not its stored responses."""

    def __init__(self, shared: _Cursors, inner: MemoryProjection[Any]) -> None:
        super().__init__(inner)
        self._shared = shared

    async def load(self, keys: Any, event_id: Any, domain: Any, /) -> Any:
        for name in keys:
            if name in self._shared:
                mine = self.inner._aggregates.setdefault(name.packed, _Aggregate(None))
                theirs = self._shared[name]
                for field in ("state", "version", "client_seq", "newest_ms"):
                    setattr(mine, field, getattr(theirs, field))
        return await super().load(keys, event_id, domain)

    async def record(self, steps: Any, /) -> None:
        await super().record(steps)
        self._share(steps)

    async def advance(self, step: Any, /) -> bool:
        is_taken = await super().advance(step)
        self._share([step])
        return is_taken

    def _share(self, steps: Any) -> None:
        for step in steps:
            self._shared[step.key] = self.inner._aggregates[step.key.packed]


async def _retry_on_the_other_replica(fleet: Fleet) -> None:
    a, b = fleet.replicas
    await a.loop.read_state(a.key_of(X))
    await b.loop.read_state(b.key_of(X))
    expect_done(await a.deposit(X, 50, key("K1")))
    fleet.last_outcome = await b.deposit(X, 50, key("K1"))


async def _retry_with_half_shared_projections() -> None:
    async with open_fleet(2) as fleet:
        shared = _Cursors()
        for replica in fleet.replicas:
            inner: MemoryProjection[Any] = MemoryProjection(clock=replica.clock)
            replica.use(HalfShared(shared, inner))
        await _retry_on_the_other_replica(fleet)
        assert expect_done(fleet.last_outcome).source is ResponseSource.FRESH, (
            "the retry executes again"
        )
        assert await fleet.count(key("K1")) == 2


async def test_a_retry_is_written_twice_if_replicas_share_a_projection_position_but_not_stored_responses():
    with pytest.raises(AssertionError, match="is written twice"):
        await _retry_with_half_shared_projections()


def test_the_memory_projection_constructor_accepts_only_a_size_limit_and_a_clock() -> None:
    assert set(inspect.signature(MemoryProjection).parameters) == {"aggregates_max", "clock"}
