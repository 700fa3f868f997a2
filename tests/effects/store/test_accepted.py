"""A write that an API accepts, and whose result a lookup finds later."""

from datetime import timedelta

import httpx
import pytest

from landed import Accepted, Failed, Found, InProgress, NotFound, Result
from landed.effects import Contract, StatusMap
from tests.support.databases import on_sqlite
from tests.support.effect_shop import DAY, EffectShop, follow_after
from tests.support.pending import pending


class Index(EffectShop):
    """An application whose provider responds to a write with a task."""

    def __init__(self, db, *, wrap=Accepted, has_lookup=True, options=None, **api):
        super().__init__(db, **api)
        self.status, self.write_statuses = "enqueued", []
        self.responses = self.respond

        @self.landed.effect(self.api, key="{order}", **options or {})
        def index(api, order: int):
            return wrap(api.post("/documents"))

        async def find_task(api, order: int):
            if api.accepted is None:
                return Failed("lost") if self.status == "failed" else NotFound()
            task = (await api.get(f"/tasks/{api.accepted['task']}")).raise_for_status().json()
            return {"succeeded": Found(task), "failed": Failed(task)}.get(
                task["status"], InProgress()
            )

        @index.done(atomic=False)
        def record(result: Result):
            self.results.append((result.succeeded, result.value))

        if has_lookup:
            index.lookup(find_task)
        self.index = index

    def respond(self, request):
        if request.method == "POST":
            return httpx.Response((self.write_statuses or [202]).pop(0), json={"task": 5})
        assert request.url.path == "/tasks/5"
        return httpx.Response(503 if self.status == "down" else 200, json={"status": self.status})

    def count_writes(self):
        return sum(request.method == "POST" for request in self.requested)


@pytest.mark.slow
@pytest.mark.parametrize("status", ["succeeded", "failed"])
@pytest.mark.parametrize(
    "declaration",
    [
        {},
        {
            "wrap": lambda response: response,
            "contract": Contract(statuses=StatusMap(accepted=(202,))),
        },
    ],
    ids=["returned", "contract"],
)
async def test_done_waits_until_the_lookup_finds_the_result_of_an_accepted_write(
    app_db, declaration, status
):
    shop = Index(app_db, options={"on_unknown": "retry"}, **declaration)
    async with shop:
        shop.enqueue(shop.index, 1)
        await shop.retry(3)
        result = await pending(shop.index.wait(1, timeout=0))
        assert (result.state, result.value, shop.results) == ("accepted", {"task": 5}, [])
        shop.status = status
        await shop.retry()
        assert (await shop.incidents(), app_db.find_violations()) == ([], [])
    assert (shop.results, shop.count_writes()) == ([(status == "succeeded", {"status": status})], 1)


@on_sqlite
async def test_a_202_is_a_success_unless_the_effect_says_otherwise(app_db):
    shop = Index(app_db, wrap=lambda response: response)
    async with shop:
        shop.enqueue(shop.index, 1)
        await shop.work()
    assert shop.results == [(True, {"task": 5})]


@on_sqlite
async def test_accepted_replaces_only_a_success(app_db):
    shop = Index(app_db)
    shop.write_statuses = [429, 402]
    async with shop:
        shop.enqueue(shop.index, 1)
        await shop.retry(2)
    assert [succeeded for succeeded, _ in shop.results] == [False]


@on_sqlite
async def test_an_accepted_effect_without_a_lookup_opens_an_incident_that_a_release_can_close(
    app_db,
):
    shop = Index(app_db, has_lookup=False)
    async with shop:
        shop.enqueue(shop.index, 1)
        await shop.work()
        (incident,) = await shop.incidents()
    assert "needs a lookup" in incident["description"]
    fixed = Index(app_db)
    fixed.status = "succeeded"
    async with fixed:
        await fixed.retry()
        assert (len(fixed.results), fixed.count_writes(), await fixed.incidents()) == (1, 0, [])


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize("ttl", [None, DAY])
async def test_a_failure_is_final_only_if_no_other_request_may_have_been_executed(app_db, ttl):
    shop = Index(app_db, options={"on_unknown": "retry"}, idempotency_ttl=ttl)
    shop.write_statuses = [500]
    async with shop:
        shop.enqueue(shop.index, 1)
        await shop.retry(3)
        shop.status = "failed"
        await shop.retry(2)
    assert shop.count_writes() == 2
    assert shop.results == ([(False, {"status": "failed"})] if ttl else [])


@on_sqlite
async def test_a_lookup_can_fail_a_write_whose_response_was_lost(app_db):
    shop = Index(app_db)
    shop.write_statuses, shop.status = [500], "failed"
    async with shop:
        shop.enqueue(shop.index, 1)
        await shop.retry(2)
    assert shop.results == [(False, "lost")]


@pytest.mark.slow
async def test_an_accepted_effect_alerts_only_after_an_hour_without_a_result_or_after_60_days(
    app_db,
):
    shop = Index(app_db)

    async def follow(status, checks):
        shop.status = status
        return [await follow_after(shop, timedelta(minutes=25)) for _ in range(checks)]

    async with shop:
        shop.enqueue(shop.index, 1)
        await shop.work()
        assert await follow("processing", 11) == [0] * 11
        assert await follow_after(shop, 10 * DAY) == 0
        assert await follow("down", 3) + await follow("processing", 1) == [0] * 4
        assert await follow("down", 4) + await follow("processing", 1) == [0, 0, 0, 1, 0]
        assert await follow_after(shop, 50 * DAY) == 1
    assert shop.count_writes() == 1
