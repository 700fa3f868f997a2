"""The asynchronous examples of the guides to ordering and vendor SDKs."""

import json
from datetime import timedelta
from unittest.mock import AsyncMock, Mock

import httpx
import pytest

from landed import Api, Key, Rejected
from landed.providers import Stripe
from tests.support.pages import Page

pytestmark = pytest.mark.real_loop


def record(requests: list[httpx.Request], *outcomes: httpx.Response | Exception):
    """Return a fake API that gives these outcomes in order, and then succeeds."""

    def respond(request: httpx.Request) -> httpx.Response:
        requests.append(request)
        if len(requests) > len(outcomes):
            return httpx.Response(200, json={"id": "1", "access_token": "t"})
        if isinstance(outcome := outcomes[len(requests) - 1], Exception):
            raise outcome
        return outcome

    return respond


async def test_the_example_of_a_fence_runs(shop):
    page = Page("docs/guides/ordering.md", **shop.names, save_plan=(save := AsyncMock()))
    await page.run("landed.fence(")
    async with shop.database(), shop.sessions() as db:
        await page["landed"].run(page["set_plan"], Key.shared("new"), db, 1, "pro", 2)
        with pytest.raises(Rejected, match="fenced"):
            await page["landed"].run(page["set_plan"], Key.shared("old"), db, 1, "free", 1)
        assert save.await_count == 1


async def test_the_example_effects_that_call_an_sdk_directly_succeed_with_one_call_each(shop):
    """The SDKs are replaced here. The tests of effects run the real ones."""
    sdks = Mock(**{"capture.return_value": {}, "mail.return_value": 1})
    stripe = Mock(PaymentIntent=sdks, CardError=LookupError)
    page = Page("docs/guides/vendor-sdks.md", **shop.names)
    await page.run("def capture", stripe=stripe, Stripe=Stripe)
    await page.run("def thank", send_mail=sdks.mail)
    effects = [page["capture"], page["thank"]]
    async with shop.database():
        await shop.landed.start()
        for effect in effects:
            await shop.enqueue(effect, 7, "text")
        await shop.landed.worker().run_until_idle()
        assert [(await effect.get(7)).succeeded for effect in effects] == [True] * 2
        await shop.landed.close()
    assert len(sdks.mock_calls) == 2


async def change_plan(shop, set_plan, *outcomes):
    """Enqueue two revisions. Return the requests and the effects' states."""
    async with shop.harness() as running:
        running.respond(set_plan, record(sent := [], *outcomes))
        for revision, plan in ((1, "pro"), (2, "free")):
            await shop.enqueue(set_plan, 7, revision, plan)
            await running.settle(after=timedelta(minutes=1))
        return sent, [(await set_plan.get(f"7/{revision}")).state for revision in (1, 2)]


@pytest.mark.slow
async def test_the_ordered_effects_example_retries_the_first_effect_before_sending_the_second(shop):
    page = Page("docs/guides/ordering.md", **shop.names)
    await page.run("idempotency_ttl=", Api=Api, timedelta=timedelta)
    sent, _ = await change_plan(shop, page["set_plan"], httpx.ConnectError("refused"))
    assert [json.loads(one.content)["plan"] for one in sent] == ["pro", "pro", "free"]


@pytest.mark.slow
async def test_the_ordered_effects_example_with_a_fence_sends_increasing_fence_headers(shop):
    page = Page("docs/guides/ordering.md", **shop.names)
    await page.run("fence=Fence()", Api=Api)
    sent, _ = await change_plan(shop, page["set_plan"])
    assert [one.headers["landed-fence"] for one in sent] == ["crm/user%2F7/1", "crm/user%2F7/2"]


def register_set_plan(shop, **options):
    @shop.landed.effect(Api("crm", "https://crm.example"), key="{user}/{revision}", **options)
    async def set_plan(api, user: int, revision: int, plan: str):
        return await api.put(f"/users/{user}/plan", json={"plan": plan})

    return set_plan


@pytest.mark.slow
async def test_the_tombstone_example_blocks_a_timed_out_effect_so_that_the_next_effect_succeeds(
    shop,
):
    set_plan = register_set_plan(shop, order_by="{user}", version="{revision}")
    page = Page("docs/guides/ordering.md", **shop.names, set_plan=set_plan)
    await page.run("@set_plan.tombstone")
    _, states = await change_plan(shop, set_plan, httpx.ReadTimeout("lost"))
    assert states == ["fenced", "confirmed"]
