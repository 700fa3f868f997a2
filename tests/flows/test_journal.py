"""Releases that change the steps of a flow that is running."""

import pytest
from sqlalchemy.orm import Session

from landed import Cancelled
from tests.flows.checkouts import DAY, Checkouts, shop, write
from tests.support.sample_app import note

__all__ = ["shop"]
DATABASES = ["sqlite"]


def charge(order: int) -> None:
    """A step with the name of an effect."""


def release(shop, *steps):
    """Deploy a flow with these steps, which then waits for its approval and ships."""

    def body(flow, order):
        for step in steps:
            step(shop, flow, order)
        flow.wait_for(shop.approved, timeout=DAY)
        flow.call(shop.ship, order)

    shop.body = body


def reserve(shop, flow, order):
    flow.run(write, f"reserved {order}")


def pay(shop, flow, order):
    flow.call(shop.charge, order, 100)


def pay_more(shop, flow, order):
    flow.call(shop.charge, order, 200)


def screen(shop, flow, order):
    flow.call(shop.refund, order)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("careless", "line", "declared", "sent"),
    [
        (
            [screen, reserve, pay],
            'if flow.added("refund"):',
            [lambda s, flow, o: flow.added("refund") and screen(s, flow, o), reserve, pay],
            ["/refund/2", "/charge/2", "/ship/2"],
        ),
        (
            [pay],
            'flow.removed("write")',
            [lambda s, flow, o: flow.removed("write"), pay],
            ["/charge/2", "/ship/2"],
        ),
        (
            [reserve, pay_more],
            'flow.changed("charge")',
            [reserve, lambda s, flow, o: flow.changed("charge"), pay_more],
            ["/charge/2", "/ship/2"],
        ),
        ([pay, reserve], "Reordered steps", [reserve, pay], ["/charge/2", "/ship/2"]),
        (
            [reserve, lambda s, flow, o: flow.run(charge, o)],
            "was charge with flow.call",
            [reserve, pay],
            ["/charge/2", "/ship/2"],
        ),
    ],
)
async def test_a_careless_release_stalls_and_the_line_in_its_error_repairs_it(
    shop, careless, line, declared, sent
):
    release(shop, reserve, pay)
    async with shop:
        await shop.start()
        release(shop, *careless)
        await shop.do(shop.approved.send, 1, True)
        assert (await shop.state(), shop.sent()) == ("stalled", ["/charge/1"])
        assert line in shop.errors()[0]
        release(shop, *declared)
        await shop.retry()
        await shop.start(2)
        await shop.do(shop.approved.send, 2, True)
        assert [await shop.state(1), await shop.state(2)] == ["succeeded"] * 2
    assert shop.sent() == ["/charge/1", "/ship/1", *sent]
    assert shop.notes().count("reserved 1") == 1


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("body", "error"),
    [
        (lambda flow, order: None, "now ends before it"),
        (
            lambda flow, order: [flow.removed("write"), flow.run(write, "other")],
            "has the same name",
        ),
    ],
)
async def test_a_replay_must_use_the_whole_journal_unambiguously(shop, body, error):
    release(shop, reserve)
    async with shop:
        await shop.start()
        shop.body = body
        await shop.retry()
        assert (await shop.state(), shop.notes()) == ("stalled", ["reserved 1"])
    assert error in shop.errors()[0]


@pytest.mark.slow
async def test_a_removed_call_is_awaited_and_a_rollback_reads_its_value(shop):
    def first(flow, order):
        payment = flow.call(shop.charge.options(after=DAY), order)
        flow.wait_for(shop.approved, timeout=DAY)
        return payment

    shop.body = first
    async with shop:
        await shop.start()
        shop.body = lambda flow, _: [
            flow.removed("charge"),
            flow.wait_for(shop.approved, timeout=DAY),
        ]
        await shop.do(shop.paid.send, 1, "a needless turn")
        assert (await shop.checkout.get(1)).steps == ["charge"]
        await shop.do(lambda db: shop.charge.reschedule(db, 1, after=0))
        assert (await shop.checkout.get(1)).steps == ["charge", "approved"]
        shop.body = first
        await shop.do(shop.approved.send, 1, True)
        assert (await shop.checkout.get(1)).value == {"id": "/charge/1"}


async def test_a_removed_wait_is_no_timeout(shop):
    def first(flow, order):
        if not flow.wait_for(shop.paid, timeout=DAY):
            flow.run(write, "expired")
        flow.wait_for(shop.approved, timeout=DAY)

    def second(flow, order):
        flow.removed("paid")
        flow.wait_for(shop.approved, timeout=DAY)

    shop.body = first
    async with shop:
        await shop.start()
        shop.body = second
        await shop.do(shop.paid.send, 1, "pi_1")
        shop.body = first
        await shop.do(shop.approved.send, 1, True)
        assert "another version has skipped" in shop.errors()[0]
        shop.body = second
        await shop.retry()
        assert (await shop.state(), len(await shop.incidents())) == ("succeeded", 1)
    assert shop.notes() == []


async def test_a_removed_wait_still_raises_its_cancellation(shop):
    def body(flow, wait):
        try:
            wait()
        except Cancelled:
            flow.wait_for(shop.approved, timeout=DAY)
            raise

    shop.body = lambda flow, _: body(flow, lambda: flow.sleep(DAY))
    async with shop:
        await shop.start()
        await shop.do(shop.checkout.cancel, 1)
        shop.body = lambda flow, _: body(flow, lambda: flow.removed("sleep"))
        await shop.do(shop.approved.send, 1, True)
        assert await shop.state() == "cancelled"


@pytest.mark.slow
async def test_aliases_rename_a_step_and_an_effect_in_both_directions(app_db):
    old, new = Checkouts(app_db), Checkouts(app_db)
    hold, block = old.add_effect("hold"), new.add_effect("block", aliases=["hold"])

    @new.landed.step(aliases=["write"])
    def record(db: Session, text: str) -> None:
        db.execute(note(text))

    def renamed(shop, flow, order):
        flow.run(record, f"reserved {order}")
        if flow.added("block"):
            flow.call(block, order)

    release(old, reserve, lambda _, flow, order: flow.call(hold, order))
    release(new, renamed)
    async with old, new:
        for order, (starting, ending) in enumerate([(old, new), (new, old)]):
            await starting.start(order)
            await ending.do(ending.approved.send, order, True)
            assert (await ending.checkout.get(order)).steps == ["write", "hold", "approved", "ship"]
    assert old.notes() == ["reserved 0", "reserved 1"]


@pytest.mark.slow
async def test_an_added_block_may_begin_with_any_step(shop):
    def remind(shop, flow, order):
        if flow.added("refund"):
            flow.sleep(DAY)
            flow.call(shop.refund, order)

    release(shop, pay)
    async with shop:
        await shop.start(1)
        release(shop, remind, pay)
        await shop.start(2)
        await shop.retry(2)
        steps = [(await shop.checkout.get(order)).steps for order in (1, 2)]
    assert steps == [
        ["charge", "approved", "ship"],
        ["sleep", "refund", "charge", "approved", "ship"],
    ]


@pytest.mark.slow
async def test_a_step_is_added_before_its_namesake_under_another_name(shop):
    def screen_as(name):
        return lambda _, flow, order: flow.added(name) and flow.run(write, f"screened {order}")

    release(shop, reserve)
    async with shop:
        await shop.start(1)
        release(shop, screen_as("write"), reserve)
        await shop.retry()
        assert 'flow.added("write 2")' in shop.errors()[0]
        release(shop, screen_as("write 2"), reserve)
        await shop.start(2)
        await shop.retry()
        assert [await shop.state(1), await shop.state(2)] == ["succeeded"] * 2
    assert shop.notes() == ["reserved 1", "screened 2", "reserved 2"]


@pytest.mark.slow
async def test_a_change_with_a_name_of_its_own_can_be_rolled_back(shop):
    def screen(_, flow, order):
        if flow.added("write 2"):
            flow.run(write, "screened")

    release(shop, screen, reserve)
    async with shop:
        await shop.start(1)
        release(shop, lambda _, flow, order: flow.removed("write 2"), reserve)
        await shop.retry()
        assert await shop.state(1) == "succeeded"
    assert shop.notes() == ["screened", "reserved 1"]
