"""Virtual time, order, threads, and what a run must not leave behind."""

import asyncio
import gc
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.support import simulated


async def test_coroutine_tests_run_on_the_simulated_loop():
    assert isinstance(asyncio.get_running_loop(), simulated.SimLoop)
    assert simulated.sim_loop() is asyncio.get_running_loop()


@pytest.mark.real_loop
async def test_a_test_can_opt_out_of_the_simulated_loop_with_a_marker():
    assert not isinstance(asyncio.get_running_loop(), simulated.SimLoop)


async def test_simulated_time_jumps_only_to_the_next_timer():
    loop = asyncio.get_running_loop()
    start = loop.time()
    for _ in range(1000):
        await asyncio.sleep(0)
    assert loop.time() == start
    await asyncio.sleep(3600)
    assert loop.time() == start + 3600


async def test_callbacks_due_at_the_same_time_keep_their_order():
    loop = asyncio.get_running_loop()
    seen: list[int] = []
    when = loop.time() + 1
    for number in range(50):
        loop.call_at(when, seen.append, number)
    await asyncio.sleep(2)
    assert seen == list(range(50))


async def test_the_simulated_loop_discards_cancelled_timers_and_still_fires_the_others():
    loop = asyncio.get_running_loop()
    for _ in range(5000):
        loop.call_later(3600, print).cancel()
    seen: list[str] = []
    kept = [loop.call_later(5, seen.append, "kept") for _ in range(3)]
    await asyncio.sleep(1)
    assert len(loop._timers) < 1000
    await asyncio.sleep(5)
    assert seen == ["kept"] * len(kept)


async def test_a_simulated_single_thread_executor_runs_and_completes_calls_in_submission_order():
    loop = asyncio.get_running_loop()
    executor = ThreadPoolExecutor(max_workers=1)
    ran: list[int] = []
    reported: list[int] = []
    for number in range(20):
        future = loop.run_in_executor(executor, ran.append, number)
        future.add_done_callback(lambda _, number=number: reported.append(number))
    await future
    await asyncio.sleep(0)
    assert ran == reported == list(range(20))
    assert threading.active_count() == len(threading.enumerate())
    assert not executor._threads  # nothing was started


def test_the_simulation_seed_determines_the_order_in_which_concurrent_thread_calls_complete():
    async def order() -> tuple[int, ...]:
        reported: list[int] = []

        async def call(number: int) -> None:
            reported.append(await asyncio.to_thread(abs, number))

        async with asyncio.TaskGroup() as group:
            for number in range(6):
                group.create_task(call(number))
        return tuple(reported)

    orders = [simulated.run(order(), seed=seed) for seed in range(20)]
    assert len(set(orders)) > 10
    assert orders == [simulated.run(order(), seed=seed) for seed in range(20)]


async def test_a_simulated_executor_call_runs_after_submission_and_before_its_future_resolves():
    loop = asyncio.get_running_loop()
    ran: list[float] = []
    future = loop.run_in_executor(None, lambda: ran.append(loop.time()))
    assert not ran
    await future
    assert ran[0] < loop.time()


async def test_an_executor_call_cancelled_before_it_starts_never_runs():
    loop = asyncio.get_running_loop()
    executor = ThreadPoolExecutor(max_workers=1)
    ran: list[str] = []
    loop.run_in_executor(executor, ran.append, "first")
    loop.run_in_executor(executor, ran.append, "second").cancel()
    await loop.run_in_executor(executor, ran.append, "third")
    assert ran == ["first", "third"]


async def test_the_simulated_loop_raises_on_a_call_submitted_to_an_executor_that_was_shut_down():
    executor = ThreadPoolExecutor(max_workers=1)
    executor.shutdown()
    with pytest.raises(RuntimeError, match="after shutdown"):
        asyncio.get_running_loop().run_in_executor(executor, print)


async def test_the_simulated_loop_raises_an_exception_from_a_thread_call_in_the_awaiting_coroutine():
    with pytest.raises(ZeroDivisionError):
        await asyncio.to_thread(lambda: 1 / 0)


def test_a_task_still_pending_at_the_end_fails_the_simulation():
    kept = []

    async def main() -> None:
        kept.append(asyncio.create_task(asyncio.sleep(1000)))

    with pytest.raises(simulated.RunFailedError, match="tasks left behind"):
        simulated.run(main())


def test_an_unretrieved_task_exception_fails_the_simulation():
    async def raises() -> None:
        raise ValueError("dropped")

    async def main() -> None:
        asyncio.create_task(raises())  # noqa: RUF006  # dropping it is the point
        await asyncio.sleep(1)

    with pytest.raises(simulated.RunFailedError, match="dropped"):
        simulated.run(main())


def test_an_exception_in_a_loop_callback_fails_the_simulation():
    async def main() -> None:
        asyncio.get_running_loop().call_soon(lambda: 1 / 0)
        await asyncio.sleep(1)

    with pytest.raises(simulated.RunFailedError, match="ZeroDivisionError"):
        simulated.run(main())


def test_an_unawaited_coroutine_fails_the_simulation():
    async def forgotten() -> None:
        """Never run."""

    async def main() -> None:
        forgotten()  # type: ignore[unused-coroutine]
        await asyncio.sleep(1)

    with pytest.raises(simulated.RunFailedError, match="never awaited"):
        simulated.run(main())


def test_a_deadlock_fails_the_simulation_and_names_the_waiting_task():
    async def waits_for_godot() -> None:
        await asyncio.Event().wait()

    with pytest.raises(simulated.SimulationStuckError, match="waits_for_godot"):
        simulated.run(waits_for_godot())


def test_a_busy_loop_that_never_advances_time_fails_the_simulation():
    async def spins() -> None:
        while True:  # the point
            await asyncio.sleep(0)

    with pytest.raises(simulated.SimulationStuckError, match="without time passing"):
        simulated.run(spins())


def test_an_endless_simulation_fails_at_its_time_limit():
    async def ticks() -> None:
        while True:  # the point
            await asyncio.sleep(1)

    with pytest.raises(simulated.SimulationStuckError, match="did not finish within"):
        simulated.run(ticks(), horizon_s=100)


def test_running_a_simulation_raises_the_exception_of_its_main_coroutine():
    async def main() -> None:
        raise LookupError("mine")

    with pytest.raises(LookupError, match="mine"):
        simulated.run(main())


async def test_a_task_group_cancels_its_tasks_in_creation_order():
    seen: list[int] = []

    async def waits(number: int) -> None:
        try:
            await asyncio.Event().wait()
        finally:
            seen.append(number)

    with pytest.raises(ExceptionGroup):  # noqa: PT012  # what raises is the end of the group
        async with asyncio.TaskGroup() as group:
            for number in range(200):
                group.create_task(waits(number))
            await asyncio.sleep(1)
            group.create_task(asyncio.to_thread(int, "x"))
    assert len(seen) == 200
    assert seen == sorted(seen)


async def test_stepping_one_hosts_wall_clock_affects_no_other_clock():
    loop = simulated.sim_loop()
    own, theirs = loop.clock("ours"), loop.clock("theirs")
    assert loop.clock("ours") is own
    with simulated.on_host("ours"):
        assert loop.clock() is own
    before = own.monotonic_ms()
    own.step_wall(-60_000)
    assert own.wall_ms() - theirs.wall_ms() == -60_000
    assert own.monotonic_ms() == before
    await asyncio.sleep(1)
    assert own.monotonic_ms() == before + 1000
    assert own.wall_ms() - theirs.wall_ms() == -60_000


async def test_the_simulated_loop_accepts_signal_handlers_without_registering_them():
    loop = asyncio.get_running_loop()
    loop.add_signal_handler(15, print)
    assert loop.remove_signal_handler(15) is False


async def test_the_simulated_loop_finalizes_an_abandoned_async_generator():
    finished: list[str] = []

    async def numbers():
        try:
            yield 1
            yield 2
        finally:
            finished.append("finished")

    async def first() -> None:
        async for _ in numbers():
            return

    await first()
    gc.collect()
    await asyncio.sleep(0.1)
    assert finished == ["finished"]
