"""The in-memory projection is bounded, and evicts a state together with its stored responses."""

from __future__ import annotations

from landed.log.projections.memory import MemoryProjection
from tests.support.projection_steps import FakeClock, key, load_view, step


async def test_the_memory_projection_evicts_the_least_recently_used_aggregate() -> None:
    projection: MemoryProjection[int] = MemoryProjection(aggregates_max=2, clock=FakeClock())
    await projection.advance(step(1))
    await projection.advance(step(2))
    await load_view(projection, 1)
    await projection.advance(step(3))
    assert len(projection) == 2
    assert [(await load_view(projection, n)).version for n in (1, 2, 3)] == [1, 0, 1]


async def test_the_memory_projection_evicts_an_aggregate_together_with_its_stored_results() -> None:
    projection: MemoryProjection[int] = MemoryProjection(aggregates_max=1, clock=FakeClock())
    await projection.advance(step(1))
    await projection.advance(step(2))
    assert (await load_view(projection, 1)).recorded is None
    assert not await projection.advance(step(1, base=1, version=2)), "the catch-up starts over"
    assert (await load_view(projection, 1)).version == 0
    await projection.record([step(1, base=1, version=2)])
    assert (await load_view(projection, 1)).version == 0, "version 2 needs version 1"


async def test_the_memory_projection_discards_expired_results_as_new_ones_are_stored() -> None:
    clock = FakeClock()
    projection: MemoryProjection[int] = MemoryProjection(clock=clock)
    for number in range(10_000):
        await projection.advance(
            step(base=number, version=number + 1, recorded_results=((number, 100.0),))
        )
        clock.now_ms += 1.0
    assert len(projection._aggregates[key(1).packed].recorded_results) <= 200
