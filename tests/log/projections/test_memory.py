"""The in-memory projection is bounded, and evicts a state together with its stored responses."""

from __future__ import annotations

from uuid import UUID

from demo.banking.domain import Accounts, account_key
from landed._internal.clock import MonotonicMs, WallMs
from landed.log.ids import AggregateKey, EventId
from landed.log.projections.base import Advance, RecordedResult, ResultEntry, View
from landed.log.projections.memory import MemoryProjection

DOMAIN = Accounts()


class FakeClock:
    """A monotonic clock that only the test advances."""

    def __init__(self) -> None:
        self.now_ms = 1_000.0

    def wall_ms(self) -> WallMs:
        raise AssertionError("a projection must not read the wall clock")

    def monotonic_ms(self) -> MonotonicMs:
        return MonotonicMs(self.now_ms)


def _key(number: int) -> AggregateKey:
    return account_key(UUID(int=number))


def _id(number: int) -> EventId:
    return EventId(UUID(int=100 + number))


def _step(
    number: int = 1,
    *,
    base: int = 0,
    version: int = 1,
    recorded_results: tuple[tuple[int, float], ...] = ((1, 100.0),),
) -> Advance[int]:
    entries = tuple(
        ResultEntry(_id(n), RecordedResult(version * 10, version, b"f"), lifetime_ms)
        for n, lifetime_ms in recorded_results
    )
    return Advance(_key(number), base, version * 10, version, version, 5, entries)


async def _load_view(
    projection: MemoryProjection[int], number: int = 1, event: int = 1
) -> View[int]:
    (view,) = await projection.load((_key(number),), _id(event), DOMAIN)
    return view


async def test_the_memory_projection_evicts_the_least_recently_used_aggregate() -> None:
    projection: MemoryProjection[int] = MemoryProjection(aggregates_max=2, clock=FakeClock())
    await projection.advance(_step(1))
    await projection.advance(_step(2))
    await _load_view(projection, 1)
    await projection.advance(_step(3))
    assert len(projection) == 2
    assert [(await _load_view(projection, n)).version for n in (1, 2, 3)] == [1, 0, 1]


async def test_the_memory_projection_evicts_an_aggregate_together_with_its_stored_results() -> None:
    projection: MemoryProjection[int] = MemoryProjection(aggregates_max=1, clock=FakeClock())
    await projection.advance(_step(1))
    await projection.advance(_step(2))
    assert (await _load_view(projection, 1)).recorded is None
    assert not await projection.advance(_step(1, base=1, version=2)), "the catch-up starts over"
    assert (await _load_view(projection, 1)).version == 0
    await projection.record([_step(1, base=1, version=2)])
    assert (await _load_view(projection, 1)).version == 0, "version 2 needs version 1"


async def test_the_memory_projection_discards_expired_results_as_new_ones_are_stored() -> None:
    clock = FakeClock()
    projection: MemoryProjection[int] = MemoryProjection(clock=clock)
    for number in range(10_000):
        await projection.advance(
            _step(base=number, version=number + 1, recorded_results=((number, 100.0),))
        )
        clock.now_ms += 1.0
    assert len(projection._aggregates[_key(1).packed].recorded_results) <= 200
