"""With ``atomic=False`` and ``retries=0``, a task starts at most once. All waits are in virtual time."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from typing import Any

import pytest
from sqlalchemy import text
from sqlalchemy.exc import OperationalError

from landed import Api, Landed, Result, Retry
from landed.providers import Stripe
from landed.testing import deliver
from tests.support.sample_app import SECRET
from tests.support.virtual_time import Fleet, Process

pytestmark = pytest.mark.slow_after_first

ONCE: dict[str, Any] = {"atomic": False, "retries": 0}
EACH_INTERRUPTION = pytest.mark.parametrize("interruption", ["kill", "deploy", "outage"])


class Service:
    """Workers whose first call of ``work`` takes half a minute, and then reads from the database."""

    def __init__(self, fleet: Fleet, register: Callable[[Landed, Any], Any]) -> None:
        self.fleet = fleet
        self.calls: list[object] = []
        self._register = register

    async def start(self) -> None:
        self.process = process = Process(self.fleet)

        def work(name: object) -> None:
            self.calls.append(name)
            if len(self.calls) == 1:
                time.sleep(30)
                with process.sessions() as db:
                    db.execute(text("SELECT 1"))

        self.registered = self._register(process.landed, work)
        self.fleet.processes.append(process)
        await process.call(process.start_worker(is_embedded=False, grace=5))

    async def interrupt(self, interruption: str) -> None:
        """Interrupt the first call, and wait until a worker has dealt with it."""
        while not self.calls:
            await asyncio.sleep(1)
        if interruption == "outage":
            self.fleet.machine.outage_until_s = self.fleet.machine.now_s() + 40
        else:
            if interruption == "deploy":
                await self.process.stop()
            await self.process.exit()
            await self.start()
        await asyncio.sleep(70)

    def enqueue(self, *arguments: object) -> None:
        with self.process.sessions.begin() as db:
            self.registered.later(db, *arguments)


@pytest.mark.slow
@EACH_INTERRUPTION
@pytest.mark.parametrize("retries", [0, 1])
def test_an_interrupted_job_starts_again_only_with_retries_or_an_operator(
    simulate, interruption, retries
):
    def register(landed: Landed, work: Any) -> Any:
        return landed.job(name="import_files", atomic=False, retries=retries)(work)

    async def scenario(fleet: Fleet) -> None:
        await (service := Service(fleet, register)).start()
        service.enqueue("files")
        await service.interrupt(interruption)
        if not retries:
            (incident,) = await fleet.incidents()
            assert service.calls == ["files"]
            assert "none, some or all of its work" in incident["description"]
            assert ("OperationalError" in incident["error"]["text"]) == (interruption == "outage")
            await fleet.resolve(incident, "retry")
            await asyncio.sleep(3)
        assert (service.calls, await fleet.incidents()) == (["files"] * 2, [])

    simulate(scenario)


@pytest.mark.slow
@EACH_INTERRUPTION
def test_an_interrupted_job_with_retry_on_waits_for_an_operator(simulate, interruption):
    def register(landed: Landed, work: Any) -> Any:
        return landed.job(name="mail", atomic=False, retries=5, retry_on=Retry)(work)

    async def scenario(fleet: Fleet) -> None:
        await (service := Service(fleet, register)).start()
        service.enqueue("ann")
        await service.interrupt(interruption)
        (incident,) = await fleet.incidents()
        assert service.calls == ["ann"]
        assert "none, some or all of its work" in incident["description"]

    simulate(scenario)


@pytest.mark.parametrize("retry_on", [OperationalError, Retry])
def test_an_outage_repeats_a_job_whose_retry_on_names_the_error(simulate, retry_on):
    def register(landed: Landed, work: Any) -> Any:
        @landed.job(atomic=False, retries=1, retry_on=retry_on)
        def mail(name: str) -> None:
            try:
                work(name)
            except OperationalError as e:
                if retry_on is Retry:
                    raise Retry(after=1) from e
                raise

        return mail

    async def scenario(fleet: Fleet) -> None:
        await (service := Service(fleet, register)).start()
        service.enqueue("ann")
        await service.interrupt("outage")
        assert (service.calls, fleet.count_incidents()) == (["ann", "ann"], 0)

    simulate(scenario)


@pytest.mark.slow
@EACH_INTERRUPTION
def test_one_interrupted_run_is_one_failure(simulate, interruption):
    def register(landed: Landed, work: Any) -> Any:
        return landed.job(name="pay", key="{name}", **ONCE)(work)

    async def scenario(fleet: Fleet) -> None:
        await (service := Service(fleet, register)).start()
        service.enqueue("ann")
        await service.interrupt(interruption)
        status = await service.process.call(service.registered.get("ann"))
        assert (status.state, status.failures) == ("parked", 1)

    simulate(scenario)


def register_handler(landed: Landed, work: Any) -> None:
    source = landed.webhooks(Stripe(SECRET), order_by=lambda event: "customer")

    @source.on("paid", **ONCE)
    def follow(event: Any) -> None:
        work(int(event.id))


def register_done(landed: Landed, work: Any) -> Any:
    @landed.effect(Api("bank"), key="{number}", order_by="{account}", on_unknown="retry")
    def pay(api: Any, number: int, account: str) -> None: ...

    @pay.done(**ONCE)
    def follow(result: Result) -> None:
        work(int(result.key))

    return pay


@pytest.mark.slow
@EACH_INTERRUPTION
@pytest.mark.parametrize("register", [register_handler, register_done])
def test_an_interrupted_handler_or_done_function_waits_and_names_what_it_holds_up(
    simulate, interruption, register
):
    async def scenario(fleet: Fleet) -> None:
        await (service := Service(fleet, register)).start()
        for number in (1, 2, 3):
            if register is register_done:
                service.enqueue(number, "ann")
            else:
                delivery = deliver(service.process.landed, "stripe", "paid", {}, id=str(number))
                await service.process.call(delivery)
        await service.interrupt(interruption)
        (incident,) = await fleet.incidents()
        assert service.calls == [1]
        assert "Later work with the same order_by= key waits" in incident["description"]
        assert dict(incident["details"])["Waiting"] == f"2 tasks of {incident['function']}"
        await fleet.resolve(incident, "discard")
        await asyncio.sleep(5)
        assert (service.calls, await fleet.incidents()) == ([1, 2, 3], [])

    simulate(scenario)


@pytest.mark.slow
@EACH_INTERRUPTION
@pytest.mark.parametrize("run_missed", [False, True])
def test_a_schedule_continues_and_its_interrupted_run_waits_for_an_operator(
    simulate, interruption, run_missed
):
    def register(landed: Landed, work: Any) -> None:
        @landed.job(cron="*/3 * * * *", run_missed=run_missed, **ONCE)
        def sweep() -> None:
            work("sweep")

    async def scenario(fleet: Fleet) -> None:
        await (service := Service(fleet, register)).start()
        await service.interrupt(interruption)
        assert (len(service.calls), len(await fleet.incidents())) == (1, 1)
        await asyncio.sleep(120)
        assert (len(service.calls), len(await fleet.incidents())) == (2, 1)

    simulate(scenario)


@pytest.mark.slow
@pytest.mark.parametrize("is_interrupted", [False, True])
def test_a_schedules_incident_stays_after_a_bug_and_while_no_run_succeeds(simulate, is_interrupted):
    def register(landed: Landed, work: Any) -> None:
        @landed.job(cron="*/3 * * * *", **ONCE)
        def sweep() -> None:
            work("sweep")
            if len(service.calls) == 1 + is_interrupted:
                raise KeyError

    async def scenario(fleet: Fleet) -> None:
        nonlocal service
        await (service := Service(fleet, register)).start()
        if is_interrupted:
            await service.interrupt("kill")
        while len(service.calls) < 2:
            await asyncio.sleep(10)
        await asyncio.sleep(5)
        assert len(await fleet.incidents()) == 1 + is_interrupted

    service: Any = None
    simulate(scenario)
