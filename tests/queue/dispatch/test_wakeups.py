"""Wake-ups, on simulated time and without a database."""

from __future__ import annotations

import asyncio

import pytest

from landed.queue.dispatch.wakeups import DEBOUNCE_S, Signal, Wakeup

pytestmark = pytest.mark.simulated_loop


@pytest.mark.parametrize("delays_s", [(1, 5), (5, 1)])
async def test_the_earliest_delayed_wakeup_replaces_the_others(delays_s):
    signal = Signal()
    first = signal.next
    for seconds in delays_s:
        signal.wake_later(seconds)
    await asyncio.sleep(2)
    second = signal.next
    await asyncio.sleep(10)
    assert second is not first
    assert not second.is_set()


async def test_the_first_worker_wakeup_is_immediate_and_later_wakeups_are_debounced():
    signal = Signal()
    first = signal.next
    signal.wake_debounced()
    assert first.is_set()
    second, started_s = signal.next, asyncio.get_running_loop().time()
    for _ in range(100):
        signal.wake_debounced()
    assert signal.next is second
    await second.wait()
    assert asyncio.get_running_loop().time() - started_s == pytest.approx(DEBOUNCE_S)


@pytest.mark.parametrize(("serves_all_queues", "remote_count"), [(True, 0), (False, 1)])
async def test_a_wakeup_notifies_other_processes_unless_a_local_worker_serves_all_queues(
    serves_all_queues, remote_count
):
    remote: list[None] = []
    wakeup, woken = Wakeup(lambda: remote.append(None)), asyncio.Event()
    with wakeup.subscribe(woken.set, serves_all_queues=serves_all_queues):
        wakeup.notify()
        await woken.wait()
    assert len(remote) == remote_count


@pytest.mark.real_loop
async def test_a_wakeup_skips_a_subscriber_whose_event_loop_is_closed():
    wakeup, woken = Wakeup(), asyncio.Event()
    forgotten = wakeup.subscribe(pytest.fail)

    async def subscribe() -> None:
        forgotten.__enter__()

    await asyncio.to_thread(asyncio.run, subscribe())
    with wakeup.subscribe(woken.set):
        wakeup.notify()
        await woken.wait()
