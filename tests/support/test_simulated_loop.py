"""The simulated loop fails a run that leaks a task, drops an exception or deadlocks."""

import asyncio

import pytest

from tests.support import simulated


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
