"""Steps that run in a flow's transaction."""

import asyncio
import threading
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from functools import partial
from zoneinfo import ZoneInfo

import pytest
from pydantic import BaseModel
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from landed import Rejected, Snooze, current_attempt
from tests.flows.checkouts import Checkouts, shop, write
from tests.support.async_drivers import ASYNC_DRIVERS
from tests.support.databases import on_sqlite
from tests.support.sample_app import note

__all__ = ["shop"]


@dataclass
class Price:
    amount: Decimal


class OutOfStock(Rejected):
    def __init__(self, left):
        super().__init__("sold_out")
        self.left = left


@pytest.mark.slow_after_first
@pytest.mark.parametrize(("app_db", "driver"), ASYNC_DRIVERS, indirect=["app_db"])
async def test_an_async_application_runs_async_and_synchronous_steps(app_db, driver):
    shop = Checkouts(app_db, driver)

    async def reserve(db: AsyncSession, order: int) -> None:
        await db.execute(note("rolled back"))
        shop.refund.later(db, order)  # not awaited
        raise OutOfStock(left=2)

    async def quote(db: AsyncSession, order: int) -> Price:
        await asyncio.sleep(0)
        shop.ship.later(db, order)  # not awaited
        return Price(Decimal("1.50"))

    def poll() -> None:
        assert threading.current_thread() is not threading.main_thread()

    def body(flow, order):
        flow.run(poll)
        try:
            flow.run(reserve, order)
        except OutOfStock as e:
            flow.run(write, f"{e.left} left for {flow.run(quote, order).amount!r}")

    shop.body = body
    async with shop:
        assert (await shop.start()).state == "succeeded"
    assert (shop.notes(), shop.sent()) == (["2 left for Decimal('1.50')"], ["/ship/1"])


async def test_a_rejected_step_is_rolled_back_and_not_run_again(shop):
    runs = []

    def reserve(db: Session, order: int) -> None:
        runs.append(current_attempt().key)
        db.execute(note("rolled back"))
        shop.ship.later(db, order)
        raise OutOfStock(left=len(runs))

    def body(flow, order):
        try:
            flow.run(reserve, order)
        except OutOfStock as e:
            flow.call(shop.refund, order)
            return e.left

    shop.body = body
    async with shop:
        assert (await shop.start()).value == 1
    assert (runs, shop.notes(), shop.sent()) == (["1"], [], ["/refund/1"])


@pytest.mark.slow
async def test_a_polling_step_holds_back_no_earlier_step_and_adds_nothing(shop):
    polls, script = [], [OSError("down"), Snooze(after=5), Snooze(after=5), None]

    def poll(since: datetime) -> int:
        polls.append(since)
        if (error := script.pop(0)) is not None:
            raise error
        return len(polls)

    shop.body = lambda flow, _: [flow.run(write, "once"), flow.run(poll, flow.now())]
    async with shop:
        assert (await shop.start()).state == "stalled"
        await shop.retry(2)
        waiting = await shop.checkout.get(1)
        assert (waiting.state, waiting.steps, shop.notes()) == (
            "running",
            ["write", "now"],
            ["once"],
        )
        await shop.retry()
        assert (await shop.checkout.get(1)).value == [None, 4]
    assert len(set(polls)) == 1
    assert abs(polls[0].timestamp() - shop.db.call(lambda db: db.now_us()) / 1e6) < 300


@on_sqlite
async def test_changing_a_steps_value_does_not_change_the_journal(shop):
    def list_items():
        return [1, 2]

    def body(flow, order):
        last = flow.run(list_items).pop()
        flow.call(shop.ship, last)
        return last

    shop.body = body
    async with shop:
        assert (await shop.start()).value == 2


def return_set(db: Session):
    db.execute(note("rolled back"))
    return {1, 2}


def return_text(db: Session) -> int:
    return "seven"


def commit(db: Session) -> None:
    db.execute(note("rolled back"))
    db.commit()


def take_untyped(db, order): ...


async def take_async(db: AsyncSession) -> None: ...


def define_inside(flow):
    def inner(db: Session) -> None: ...

    flow.run(inner)


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize(
    ("take_step", "error"),
    [
        (lambda flow: flow.run(lambda: 1), "is a lambda"),
        (define_inside, "defined inside the flow"),
        (lambda flow: flow.run(partial(write, text="a")), "takes a function"),
        (lambda flow: flow.run(return_set), "would not arrive unchanged"),
        (lambda flow: flow.run(return_text), "does not match its annotation"),
        (lambda flow: flow.run(commit), "tried to commit"),
        (lambda flow: flow.run(take_untyped, 1), "`db: Session`"),
        (lambda flow: flow.run(take_async), "Write `def take_async`"),
        (lambda flow: flow.run(write, object()), "invalid arguments"),
        (lambda flow: flow.sleep("soon"), "delay='soon' is invalid"),
        (lambda flow: object(), "The value of checkout cannot be stored"),
    ],
)
async def test_an_invalid_step_stalls_the_flow_and_saves_nothing(shop, take_step, error):
    shop.body = lambda flow, _: take_step(flow)
    async with shop:
        status = await shop.start()
    assert (status.state, status.steps, shop.notes()) == ("stalled", [], [])
    assert error in shop.errors()[0]


@on_sqlite
@pytest.mark.slow
async def test_an_endless_flow_yields_every_100_steps_and_stalls_after_1000(shop):
    def body(flow, order):
        while True:
            flow.now()

    shop.body = body
    async with shop:
        status = await shop.start()
    assert (status.state, len(status.steps), shop.count_turns()["finished"]) == (
        "stalled",
        1000,
        10,
    )
    assert "1,000 steps, which is the limit" in shop.errors()[0]


@on_sqlite
@pytest.mark.slow
async def test_the_occasional_failures_of_a_polling_step_do_not_add_up(shop):
    script = [OSError("down"), Snooze(after=5), Snooze(after=5)] * 12

    def poll() -> None:
        raise script.pop(0)

    shop.body = lambda flow, _: flow.run(poll)
    async with shop:
        await shop.start()
        while script:
            await shop.retry()
            assert await shop.incidents() == []
        assert await shop.state() == "running"


@dataclass(frozen=True)
class Dose:
    at: datetime


class Visit(BaseModel):
    at: datetime


@on_sqlite
@pytest.mark.slow
async def test_a_steps_times_keep_their_zones_across_a_change_of_the_clocks(shop):
    first = datetime(2027, 3, 25, 9, tzinfo=ZoneInfo("Europe/Berlin"))

    def plan() -> tuple[datetime, list[Dose], Visit, datetime]:
        return first, [Dose(first)], Visit(at=first), first.astimezone(ZoneInfo("Africa/Lagos"))

    def body(flow, _):
        alone, (dose,), visit, without_change = flow.run(plan)
        flow.call(shop.ship, 1)
        times = (alone, dose.at, visit.at, without_change)
        return [(time + timedelta(days=7)).astimezone(UTC).hour for time in times]

    shop.body = body
    async with shop:
        assert (await shop.start()).value == [7, 7, 7, 8]
