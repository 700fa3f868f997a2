"""``cancel`` of an effect with a ``done`` function."""

import pytest

from tests.support.databases import on_sqlite
from tests.support.effect_shop import EffectShop


def cancel(shop, effect, key, **options):
    with shop.sessions.begin() as db:
        return effect.cancel(db, key, **options)


@pytest.mark.slow
@pytest.mark.parametrize("run_done", [True, False])
async def test_one_call_cancels_an_effect_and_says_whether_done_runs(app_db, run_done):
    shop = EffectShop(app_db)
    charge = shop.effect(has_done=True, retries=0)
    shop.statuses = {"/charge/2/0": 404, "/charge/3/0": 401}
    async with shop:
        shop.enqueue(charge.options(after=3600), 1)  # waiting
        shop.enqueue(charge, 2)  # held
        shop.enqueue(charge, 3)  # parked
        await shop.work()
        for is_first in (True, False):
            results = [cancel(shop, charge, order, run_done=run_done) for order in (1, 2, 3)]
            assert results == [is_first] * 3
            await shop.work()
        assert (await shop.incidents(), app_db.find_violations()) == ([], [])
    received = sorted((result.key, result.succeeded) for result in shop.results)
    assert received == ([("1", False), ("2", False), ("3", False)] if run_done else [])


@on_sqlite
async def test_cancel_needs_run_done_only_if_the_effect_has_a_done_function(app_db):
    shop = EffectShop(app_db)
    charge, remind = shop.effect(has_done=True), shop.effect("remind")
    async with shop:
        shop.enqueue(charge, 1)
        shop.enqueue(remind, 1)
        with pytest.raises(TypeError, match="run_done=True"):
            cancel(shop, charge, 1)
        assert cancel(shop, remind, 1)
        assert (await charge.get(1)).state == "pending"


@on_sqlite
async def test_cancel_returns_false_after_a_deadline_whose_done_call_has_settled_it(app_db):
    shop = EffectShop(app_db)
    charge = shop.effect(has_done=True)
    async with shop:
        shop.enqueue(charge.options(deadline=0), 1)
        await shop.work()
        assert not cancel(shop, charge, 1, run_done=True)
        await shop.work()
    assert [result.state for result in shop.results] == ["cancelled"]


@on_sqlite
async def test_done_learns_the_outcome_of_an_effect_that_cancel_could_not_stop(app_db):
    shop = EffectShop(app_db)
    charge = shop.effect(has_done=True)
    shop.statuses = {"/charge/1/0": 500}
    async with shop:
        shop.enqueue(charge, 1)
        await shop.work()
        assert not cancel(shop, charge, 1, run_done=False)
        (incident,) = await shop.incidents()
        assert await shop.resolve(incident, "mark-succeeded", no_approver=True) == 200
    assert [result.succeeded for result in shop.results] == [True]
