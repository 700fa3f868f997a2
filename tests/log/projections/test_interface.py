"""The behavior that the in-memory and the PostgreSQL projection have in common."""

from __future__ import annotations

import pytest

from landed.log.projections.base import Projection, RecordedResult, View
from landed.log.projections.memory import MemoryProjection
from tests.support.projection_steps import CLIENT, FakeClock, bind, key, load_view, step


@pytest.fixture
def clock() -> FakeClock:
    return FakeClock()


@pytest.fixture(params=["memory", "postgres"])
def projection(request: pytest.FixtureRequest, clock: FakeClock) -> Projection[int]:
    if request.param == "memory":
        return MemoryProjection(clock=clock)
    states = request.getfixturevalue("shared_states")
    return states.projection(states.name(), CLIENT, lambda: clock.now_ms)  # type: ignore[no-any-return]


async def test_a_projection_returns_a_stored_result_until_the_moment_it_expires(
    projection, clock
) -> None:
    await (await bind(projection)).advance(step())
    clock.now_ms += 99.9
    assert (await load_view(projection)).recorded is not None
    clock.now_ms += 0.1
    view = await load_view(projection)
    assert (view.recorded, view.version) == (None, 1)


async def test_an_outdated_projection_update_stores_its_results_without_lowering_the_version(
    projection,
) -> None:
    await (await bind(projection)).advance(step(version=5))
    assert await projection.advance(step(version=3, recorded_results=((2, 50.0),)))
    view = await load_view(projection, event=2)
    assert (view.version, view.state) == (5, 50)
    assert view.recorded == RecordedResult(30, 3, b"f")


async def test_a_projection_ignores_an_update_that_starts_beyond_its_current_version(
    projection,
) -> None:
    await bind(projection)
    assert not await projection.advance(step(base=1, version=2))
    assert (await load_view(projection)) == View(key(1), 0, 0, 0, 0, 0, None)
    await projection.advance(step())
    assert not await projection.advance(step(base=2, version=3, recorded_results=((2, 50.0),)))
    view = await load_view(projection, event=2)
    assert (view.version, view.recorded) == (1, None)


async def test_a_projection_stores_a_writes_result_even_if_it_is_already_at_a_later_version(
    projection,
) -> None:
    await (await bind(projection)).advance(step(version=5, recorded_results=()))
    await projection.record([step(base=2, version=3)])
    view = await load_view(projection)
    assert view.version == 5
    assert view.recorded == RecordedResult(30, 3, b"f")


async def test_recording_a_write_advances_a_projection_only_from_the_immediately_preceding_version(
    projection,
) -> None:
    await (await bind(projection)).record([step(base=0, version=1)])
    assert (await load_view(projection)).version == 1
    await projection.record([step(base=1, version=7)])
    assert (await load_view(projection)).version == 1
    await projection.record([step(base=2, version=3)])
    assert (await load_view(projection)).version == 1
    await projection.record([step(base=1, version=2)])
    assert (await load_view(projection)).version == 2
    await projection.record([step(2, base=0, version=3)])
    assert (await load_view(projection, 2)).version == 0


async def test_merging_results_keeps_the_higher_version_and_the_later_expiry(
    projection, clock
) -> None:
    await (await bind(projection)).advance(step(version=2, recorded_results=((1, 100.0),)))
    await projection.advance(step(base=2, version=3, recorded_results=((1, 10.0),)))
    clock.now_ms += 50.0
    assert (await load_view(projection)).recorded == RecordedResult(30, 3, b"f")
    await projection.advance(step(version=1, recorded_results=((1, 500.0),)))
    clock.now_ms += 400.0
    assert (await load_view(projection)).recorded == RecordedResult(30, 3, b"f")


async def test_a_projection_stores_the_maximum_unsigned_64_bit_sequence_and_timestamp(
    projection,
) -> None:
    top = 2**64 - 1
    await (await bind(projection)).record([step(client_seq=top, newest_ms=top)])
    await projection.raise_floor(key(), top)
    view = await load_view(projection)
    assert (view.client_seq, view.client_seq_floor, view.newest_ms) == (top, top, top)


async def test_a_projection_never_lowers_an_aggregates_minimum_client_sequence(projection) -> None:
    await (await bind(projection)).advance(step())
    await projection.raise_floor(key(), 40)
    await projection.raise_floor(key(), 30)
    view = await load_view(projection)
    assert (view.client_seq, view.client_seq_floor, view.version) == (1, 40, 1)


@pytest.mark.parametrize(("log", "epoch", "version"), [(1, 0, 1), (2, 0, 0), (1, 1, 0)])
async def test_a_projection_discards_its_state_when_the_event_log_is_replaced_or_restored(
    projection, log, epoch, version
) -> None:
    await (await bind(projection)).advance(step())
    await bind(projection, log=log, epoch=epoch)
    view = await load_view(projection)
    assert (view.version, view.recorded is None) == (version, version == 0)
