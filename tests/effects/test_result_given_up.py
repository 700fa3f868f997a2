"""Code gets an unknown outcome only if it has asked for one."""

import pickle

import pytest
from sqlalchemy.orm import Session

from landed import Batch, OutcomePendingError, Rejected, Result
from tests.support.databases import on_sqlite
from tests.support.effect_shop import EffectShop
from tests.support.pending import pending


async def give_up(shop, charge, *orders):
    shop.statuses = {f"/charge/{order}/0": 500 for order in orders}
    for order in orders:
        shop.enqueue(charge, order)
    await shop.work()
    (incident,) = await shop.incidents()
    assert await shop.resolve(incident, "discard", no_approver=True) == 200


@pytest.mark.slow
async def test_a_given_up_outcome_reaches_only_the_done_function_that_handles_it(app_db):
    shop = EffectShop(app_db)
    charge = shop.effect(has_done=True)
    declined = []

    @charge.done
    def release(result: Result, db: Session):
        declined.append(not result.succeeded)

    async with shop:
        await give_up(shop, charge, 1)
        (incident,) = await shop.incidents()
        await pending(charge.wait(1, timeout=0))
        assert (await charge.get(1)).succeeded is None
    assert ([result.succeeded for result in shop.results], declined) == ([None], [])
    assert "@charge.done(handles_given_up=True)" in incident["error"]["text"]

    fixed = EffectShop(app_db)
    fixed.effect(has_done=True).done(handles_given_up=True)(release)
    async with fixed:
        assert await fixed.resolve(incident, "retry") == 200
        assert (declined, await fixed.incidents()) == ([True], [])


async def test_a_given_up_outcome_does_not_hold_up_the_rest_of_its_batch(app_db):
    shop = EffectShop(app_db)
    charge = shop.effect(on_unknown="retry", retries=0)

    @charge.done(batch=10)
    def record(results: Batch[Result], db: Session):
        shop.results += [result.key for result in results]

    shop.statuses = {"/charge/2/0": 500}
    async with shop:
        for order in (1, 2, 3):
            shop.enqueue(charge.options(deadline=3600), order)
        await shop.landed.worker(queues=["effect:acme"]).run_until_idle()
        await shop.retry(2)
        assert (sorted(shop.results), len(await shop.incidents())) == (["1", "3"], 1)


@on_sqlite
async def test_a_pending_outcome_is_no_rejection_and_tells_the_client_nothing_of_the_effect(app_db):
    shop = EffectShop(app_db)
    charge = shop.effect()
    async with shop:
        with pytest.raises(OutcomePendingError, match="charge '7' has no outcome") as raised:
            await charge.options(wait=0).now(7)
    error = pickle.loads(pickle.dumps(raised.value))
    assert not isinstance(error, Rejected | TimeoutError)
    assert (error.status, error.retryable, error.result.state) == (409, True, "pending")
    assert b"charge" not in error.document()


@on_sqlite
@pytest.mark.parametrize("key", ["{order}", None])
async def test_a_client_is_told_to_retry_only_if_that_is_the_same_effect(app, key):
    @app.landed.effect(app.api, key=key)
    def top_up(api, order: int):
        return api.post("/top-ups")

    async with app:
        with pytest.raises(OutcomePendingError) as raised:
            await top_up.options(wait=0).now(1)
    assert raised.value.retryable is (key is not None)
