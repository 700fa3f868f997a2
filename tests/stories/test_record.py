"""Between the log and the projection: whatever is lost there, the log has it."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Any

import pytest

from landed._internal.errors import StorageError
from landed.log.commands.models import Applied, ResponseSource, Unavailable
from landed.log.projections.base import Advance
from tests.stories.fleet import StoryProjection, X, done, fleet, key

BROKEN = StorageError("the projection is broken")


async def test_a_command_succeeds_and_its_retry_is_replayed_even_if_the_projection_update_fails() -> (
    None
):
    async with fleet(2) as it:
        a, b = it.replicas
        await a.loop.read_state(a.key_of(X))
        a.projection.record_script.append(BROKEN)
        first = done(await a.deposit(X, 50, key("K1")))
        assert first.source is ResponseSource.FRESH
        assert ("loop.record_failed") in [name for name, _ in a.facts]
        (view,) = await a.projection.load((a.key_of(X),), key("K1"), it.domain)
        assert (view.version, view.recorded) == (1, None), "neither moved without the other"
        for replica in (b, a):
            again = done(await replica.deposit(X, 50, key("K1")))
            assert (again.source, again.results) == (ResponseSource.ORIGINAL, first.results)


@pytest.mark.parametrize("point", ["after applying", "after recording"])
async def test_a_retry_gets_the_original_response_after_a_replica_crashes_following_its_commit(
    point: str,
) -> None:
    async with fleet(2) as it:
        a, b = it.replicas
        if point == "after applying":
            pause = a.pause_record()
            dying = a.start_deposit(X, 50, key("K1"))
            await pause.reached.wait()
            dying.cancel()
            await asyncio.wait([dying])
        else:
            await a.deposit(X, 50, key("K1"))
        a.restart()
        outcomes = [done(await replica.deposit(X, 50, key("K1"))) for replica in (b, a)]
        assert [outcome.source for outcome in outcomes] == [ResponseSource.ORIGINAL] * 2
        assert await it.count(key("K1")) == 1


async def test_a_retry_gets_the_original_response_if_a_projection_update_was_stored_but_raised() -> (
    None
):
    class Deaf(StoryProjection):
        async def record(self, steps: Sequence[Advance[Any]], /) -> None:
            await super().record(steps)
            raise BROKEN

    async with fleet(2) as it:
        a, b = it.replicas
        a.use(Deaf(a.make_projection()))
        first = done(await a.deposit(X, 50, key("K1")))
        await it.pass_time(89.0)
        for replica in (a, b):
            again = done(await replica.deposit(X, 50, key("K1")))
            assert (again.source, again.results) == (ResponseSource.ORIGINAL, first.results)


async def test_a_late_projection_update_keeps_the_newer_version_and_the_stored_response() -> None:
    async with fleet(2) as it:
        a, b = it.replicas
        await it.pass_time(1.0)
        pause = a.pause_record()
        request = a.start_deposit(X, 50, key("K1"))
        await pause.reached.wait()
        await it.pass_time(50.0)
        await b.deposit(X, 1, key("K2"))
        await a.loop.read_state(a.key_of(X))
        pause.go_on()
        first = done(await request)
        (view,) = await a.projection.load((a.key_of(X),), key("K1"), it.domain)
        assert view.version == 3
        await it.pass_time(89.0)
        again = done(await a.deposit(X, 50, key("K1")))
        assert (again.source, again.results) == (ResponseSource.ORIGINAL, first.results)


async def test_a_command_is_reported_as_not_applied_if_the_projection_cannot_be_loaded() -> None:
    async with fleet(1) as it:
        (a,) = it.replicas
        a.projection.load_script.extend([BROKEN] * 5)
        outcome = await a.deposit(X, 50, key("K1"))
        assert isinstance(outcome, Unavailable), outcome
        assert outcome.applied is Applied.NOT_APPLIED
        assert a.log.writes == []


async def test_a_duplicate_found_in_the_log_is_replayed_even_if_the_projection_update_fails() -> (
    None
):
    async with fleet(2) as it:
        a, b = it.replicas
        first = done(await a.deposit(X, 50, key("K1")))
        b.projection.advance_script.append(BROKEN)
        again = done(await b.deposit(X, 50, key("K1")))
        assert (again.source, again.results) == (ResponseSource.ORIGINAL, first.results)


async def test_a_command_sends_no_write_if_the_projection_cannot_be_stored() -> None:
    async with fleet(1) as it:
        (a,) = it.replicas
        a.projection.advance_script.extend([BROKEN] * 5)
        outcome = await a.deposit(X, 50, key("K1"))
        assert isinstance(outcome, Unavailable), outcome
        assert a.log.writes == []


async def test_concurrent_projection_catch_ups_store_the_correct_response_for_every_request() -> (
    None
):
    async with fleet(2) as it:
        a, b = it.replicas
        for number in range(20):
            await a.deposit(X, 1, key(f"K{number}"))
        await asyncio.gather(*[b.loop.read_state(b.key_of(X)) for _ in range(3)])
        for number in range(20):
            again = done(await b.deposit(X, 1, key(f"K{number}")))
            assert (again.source, again.result.balance_cents) == (
                ResponseSource.ORIGINAL,
                101 + number,
            )
        assert b.log.writes == []


@pytest.mark.parametrize("backend", ["memory"], indirect=True)
async def test_an_account_evicted_from_the_projection_is_rebuilt_with_its_stored_responses() -> (
    None
):
    async with fleet(1, aggregates_max=1) as it:
        (a,) = it.replicas
        first = done(await a.deposit(X, 50, key("K1")))
        done(await a.deposit(key("another account"), 5, key("K2")))
        assert len(a.projection.inner) == 1
        again = done(await a.deposit(X, 50, key("K1")))
        assert (again.source, again.results) == (ResponseSource.ORIGINAL, first.results)


@pytest.mark.parametrize("backend", ["memory"], indirect=True)
async def test_an_account_evicted_during_projection_catch_up_is_rebuilt_from_its_first_event() -> (
    None
):
    async with fleet(1, aggregates_max=1) as it:
        (a,) = it.replicas
        first = done(await a.deposit(X, 50, key("K1")))
        await it.write_foreign(X, 1)
        pause = a.log.pause("after_read")
        request = a.start_deposit(X, 7, key("K2"))
        await pause.reached.wait()
        done(await a.deposit(key("another account"), 5, key("K3")))
        pause.go_on()
        outcome = done(await request)
        assert outcome.result.balance_cents == 158
        again = done(await a.deposit(X, 50, key("K1")))
        assert (again.source, again.results) == (ResponseSource.ORIGINAL, first.results)
