"""An ordered effect whose rejection waits for an operator."""

import httpx
import pytest
from sqlalchemy import update

from landed.effects import Contract, Fence
from tests.support.databases import on_sqlite
from tests.support.effect_shop import EffectShop
from tests.support.internals import effects

ORDERED = {"key": "{order}/{revision}", "order_by": "{order}", "has_done": True}


def sent(shop):
    return [request.url.path.removeprefix("/charge/") for request in shop.requested]


def received(shop):
    return [(result.key, result.succeeded) for result in shop.results]


@pytest.mark.slow
async def test_retry_all_sends_the_effects_of_each_order_in_that_order(app_db):
    shop = EffectShop(app_db)
    sync = shop.effect(**ORDERED)
    shop.statuses = {"/charge/7/1": 400, "/charge/8/1": 400}
    async with shop:
        for revision in (1, 2):
            shop.enqueue(sync, 7, revision)
            shop.enqueue(sync, 8, revision)
        await shop.retry(2)
        (incident,) = await shop.incidents()
        assert await shop.resolve(incident, "retry") == 200  # too early, so it is held again
        shop.enqueue(sync, 7, 3)
        await shop.retry(2)
        assert sorted(sent(shop)) == ["7/1", "7/1", "8/1", "8/1"]
        shop.statuses.clear()
        shop.requested.clear()
        (incident,) = await shop.incidents()
        assert await shop.resolve(incident, "retry") == 200
        assert (await shop.incidents(), app_db.find_violations()) == ([], [])
    for keys in (sent(shop), [key for key, succeeded in received(shop) if succeeded]):
        assert sorted(keys, key=lambda key: key[0]) == ["7/1", "7/2", "7/3", "8/1", "8/2"]


@pytest.mark.slow
@pytest.mark.parametrize("ending", ["accept", "cancel", "replace"])
async def test_later_effects_continue_when_a_held_rejection_becomes_final(app_db, ending):
    shop = EffectShop(app_db)
    sync = shop.effect(**ORDERED)
    shop.statuses = {"/charge/7/1": 400}
    async with shop:
        shop.enqueue(sync, 7, 1)
        shop.enqueue(sync, 7, 2)
        await shop.work()
        (incident,) = await shop.incidents()
        assert "Later effects of its order wait" in incident["description"]
        if ending == "accept":
            assert await shop.resolve(incident, "accept") == 200
        elif ending == "cancel":
            with shop.sessions.begin() as db:
                assert sync.cancel(db, "7/1", run_done=True)
        else:
            shop.enqueue(sync.options(replaces="7/1"), 7, 3)
        await shop.work()
    if ending == "replace":
        assert received(shop) == [("7/2", True), ("7/3", True)]
    else:
        assert received(shop) == [("7/1", False), ("7/2", True)]


@on_sqlite
async def test_an_expected_rejection_holds_up_nothing(app_db):
    shop = EffectShop(app_db)
    sync = shop.effect(**ORDERED, fail_on=400)
    shop.statuses = {"/charge/7/1": 400}
    async with shop:
        shop.enqueue(sync, 7, 1)
        shop.enqueue(sync, 7, 2)
        await shop.work()
    assert received(shop) == [("7/1", False), ("7/2", True)]


@pytest.mark.slow
async def test_with_latest_wins_only_done_calls_wait_and_a_retry_keeps_its_version(app_db):
    shop = EffectShop(app_db, contract=Contract(fence=Fence()))
    sync = shop.effect(**ORDERED, version="{revision}", latest_wins=True)
    shop.statuses = {"/charge/7/1": 400}
    async with shop:
        for revision in (1, 2):
            shop.enqueue(sync, 7, revision)
            await shop.work()
        assert (sent(shop), received(shop)) == (["7/1", "7/2"], [])
        shop.responses = lambda _: httpx.Response(412)
        (incident,) = await shop.incidents()
        assert await shop.resolve(incident, "retry") == 200
    assert shop.requested[-1].headers["landed-fence"].endswith("/1")
    assert received(shop) == [("7/1", False), ("7/2", True)]


@on_sqlite
async def test_a_rejection_that_an_earlier_release_let_others_overtake_can_only_be_accepted(app_db):
    shop = EffectShop(app_db)
    sync = shop.effect(**ORDERED)
    shop.statuses = {"/charge/7/1": 400}
    async with shop:
        shop.enqueue(sync, 7, 1)
        await shop.work()
        app_db.transact(
            lambda conn: conn.execute(update(effects).values(reason="unexpected_status"))
        )
        shop.enqueue(sync, 7, 2)
        await shop.work()
        (incident,) = await shop.incidents()
        assert [option["action"] for option in incident["actions"]] == ["accept"]
        assert await shop.resolve(incident, "accept") == 200
    assert received(shop) == [("7/1", False), ("7/2", True)]
