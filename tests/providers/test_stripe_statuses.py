"""``Stripe.api()`` reads the status of the payment, refund or payout that a write returns."""

from typing import Literal

import httpx
import pytest
import requests
import stripe
from pydantic import BaseModel

from landed import Found, Rejected, Result
from landed.providers import Stripe
from tests.support.databases import on_sqlite
from tests.support.effect_shop import DAY, follow_after
from tests.support.sample_app import SampleApp

CONFIRM = {"confirm": "true"}


class StripeShop(SampleApp):
    """An application with one effect at a Stripe that returns an object with ``status``."""

    def __init__(self, db, write, status, kind="refund", **options):
        super().__init__(db, **options)
        self.object, self.results = {"id": "x_1", "object": kind, "status": status}, []
        self.responses = lambda _: httpx.Response(200, json=self.object)
        self.api = Stripe.api("sk_test_1")
        self.api.transport = httpx.MockTransport(self._record_and_respond)
        self.effect = self.landed.effect(self.api, name="write", key=None)(write)

        @self.effect.done(atomic=False)
        def record(result: Result):
            self.results.append(result)

    async def run(self):
        self.handle = self.enqueue(self.effect)
        await self.work()

    async def finish(self, status):
        """Return what ``done`` receives after the object has reached a status."""
        assert self.results == []
        self.object["status"] = status
        await self.retry(2)
        assert (await self.incidents(), self.db.find_violations()) == ([], [])
        assert [request.method for request in self.requested].count("POST") <= 1
        (result,) = self.results
        return result


def refund(api):
    return api.post("/v1/refunds")


CASES = [
    ("payment_intents", CONFIRM, "succeeded requires_capture", "confirmed"),
    ("payment_intents", CONFIRM, "processing", "accepted"),
    ("payment_intents", CONFIRM, "requires_action a_new_status", "needs_action"),
    ("payment_intents", CONFIRM, "requires_payment_method canceled", "rejected"),
    ("payment_intents", {}, "requires_payment_method requires_confirmation", "confirmed"),
    ("payment_intents/x_1/confirm", {}, "requires_payment_method", "rejected"),
    ("payment_intents/x_1/confirm", {}, "requires_action requires_confirmation", "needs_action"),
    ("payment_intents/x_1/capture", {}, "processing", "accepted"),
    ("payment_intents/x_1/cancel", {}, "canceled", "confirmed"),
    ("payment_intents/x_1", {}, "processing requires_action", "confirmed"),
    ("charges", {}, "pending", "accepted"),
    ("charges/x_1/capture", {}, "failed", "rejected"),
    ("charges/x_1/refunds", {}, "canceled", "rejected"),
    ("refunds", {}, "pending requires_action", "accepted"),
    ("refunds", {}, "failed canceled", "rejected"),
    ("refunds/x_1", {}, "failed pending", "confirmed"),
    ("refunds/x_1/cancel", {}, "canceled", "confirmed"),
    ("payouts", {}, "paid", "confirmed"),
    ("payouts", {}, "pending in_transit", "accepted"),
    ("payouts/x_0/reverse", {}, "failed", "rejected"),
    ("payouts/x_1/cancel", {}, "canceled", "confirmed"),
    ("setup_intents", CONFIRM, "requires_action", "confirmed"),
]


@pytest.mark.slow
@on_sqlite
async def test_the_write_and_the_status_determine_the_outcome(app_db):
    def write(api, case: int, status: str):
        path, data, *_ = CASES[case]
        return api.post(f"/v1/{path}", data=data)

    shop = StripeShop(app_db, write, "")
    async with shop:
        for case, (path, _, statuses, expected) in enumerate(CASES):
            for status in statuses.split():
                shop.responses = lambda sent, status=status: httpx.Response(
                    200 if sent.method == "POST" else 503, json={"id": "x_1", "status": status}
                )
                before = sum(incident["count"] for incident in await shop.incidents())
                handle = shop.enqueue(shop.effect, case, status)
                await shop.work()
                has_incident = (
                    sum(incident["count"] for incident in await shop.incidents()) > before
                )
                state = (await shop.effect.get(handle)).state
                assert ("needs_action" if has_incident else state) == expected, (path, status)


def with_sdk(api):
    return api.stripe.v1.payment_intents.create({"amount": 1, "currency": "eur", "confirm": True})


async def with_async_sdk(api):
    return await api.stripe.v1.payment_intents.confirm_async("x_1")


def without_sdk(api):
    return api.post("/v1/payment_intents", data=CONFIRM)


def with_own_client(api):
    assert api.key
    intent = {"id": "x_1", "object": "payment_intent", "status": "processing"}
    return stripe.PaymentIntent.construct_from(intent, "sk_test_1")


@pytest.mark.slow
@pytest.mark.parametrize("status", ["succeeded", "requires_payment_method"])
@pytest.mark.parametrize("write", [with_sdk, with_async_sdk, without_sdk, with_own_client])
async def test_a_processing_payment_is_followed_until_it_is_final(app_db, write, status):
    shop = StripeShop(app_db, write, "processing", "payment_intent", keys=["A" * 43 + "="])
    async with shop:
        await shop.run()
        await shop.retry(2)
        assert (await shop.effect.get(shop.handle)).value["status"] == "processing"
        result = await shop.finish(status)
    assert (result.succeeded, result.value["status"]) == (status == "succeeded", status)
    assert shop.requested[-1].url == "https://api.stripe.com/v1/payment_intents/x_1"


@on_sqlite
async def test_an_object_is_read_with_the_account_the_version_and_the_expansions_of_its_write(
    app_db,
):
    def write(api):
        options = {"stripe_account": "acct_1", "stripe_version": "2024-06-20"}
        return api.stripe.v1.refunds.create({"expand": ["charge"]}, options).id

    shop = StripeShop(app_db, write, "pending")
    async with shop:
        await shop.run()
        assert (await shop.finish("succeeded")).value == "x_1"
    read = shop.requested[-1]
    assert (read.headers["stripe-account"], read.headers["stripe-version"]) == (
        "acct_1",
        "2024-06-20",
    )
    assert (read.url.params["expand[]"], read.headers["authorization"]) == (
        "charge",
        "Bearer sk_test_1",
    )


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize("status", ["succeeded", "failed"])
async def test_following_an_object_stores_nothing_for_a_function_that_returns_nothing(
    app_db, status
):
    def write(api):
        api.post("/v1/refunds")

    shop = StripeShop(app_db, write, "pending")
    async with shop:
        await shop.run()
        result = await shop.finish(status)
    with pytest.raises(LookupError, match="returned nothing"):
        _ = result.value


@on_sqlite
async def test_a_write_with_another_api_key_needs_a_lookup_of_the_application(app_db):
    def write(api):
        return api.stripe.v1.refunds.create({}, {"api_key": "sk_test_of_a_seller"})

    shop = StripeShop(app_db, write, "pending")
    async with shop:
        await shop.run()
        await shop.retry(2)
        (incident,) = await shop.incidents()
    assert (incident["kind"], len(shop.requested), shop.results) == ("accepted", 1, [])


@pytest.mark.slow
@on_sqlite
async def test_requires_action_opens_an_incident_that_closes_when_the_payment_ends(app_db):
    shop = StripeShop(app_db, with_sdk, "requires_action", "payment_intent")
    async with shop:
        await shop.run()
        await shop.retry(2)
        (incident,) = await shop.incidents()
        assert "return Found(value)" in incident["description"]
        assert (await shop.finish("canceled")).succeeded is False


@on_sqlite
@pytest.mark.parametrize("status", ["requires_action", "processing", "requires_payment_method"])
async def test_found_passes_an_unfinished_payment_to_done_but_hides_no_failure(app_db, status):
    def write(api):
        return Found(with_sdk(api))

    shop = StripeShop(app_db, write, status, "payment_intent")
    async with shop:
        await shop.run()
    (result,) = shop.results
    assert (result.succeeded, result.value["status"]) == (
        status != "requires_payment_method",
        status,
    )


@on_sqlite
async def test_a_failure_in_the_response_to_a_resend_is_final(app_db):
    shop = StripeShop(app_db, refund, "failed")
    responses = [httpx.Response(502), httpx.Response(200, json=shop.object)]
    shop.responses = lambda _: responses.pop(0)
    async with shop:
        await shop.run()
        await shop.retry(2)
        assert ([result.succeeded for result in shop.results], await shop.incidents()) == (
            [False],
            [],
        )


@pytest.mark.slow
@on_sqlite
async def test_a_refund_that_is_pending_for_weeks_is_not_sent_again_and_alerts_nobody(app_db):
    shop = StripeShop(app_db, refund, "pending")
    async with shop:
        await shop.run()
        assert [await follow_after(shop, 3 * DAY) for _ in range(5)] == [0] * 5
        assert (await shop.finish("succeeded")).succeeded
    assert [request.method for request in shop.requested].count("POST") == 1


@on_sqlite
async def test_a_write_through_a_recorded_session_is_followed_too(app_db):
    shop = StripeShop(app_db, refund, "pending")
    session = shop.api.record(requests.Session(), strict=True)
    client = stripe.StripeClient("sk_test_1", http_client=stripe.RequestsClient(session=session))

    @shop.landed.effect(shop.api, key=None, via=session)
    def recorded(api):
        return client.v1.refunds.create({})

    async with shop:
        handle = shop.enqueue(recorded)
        await shop.work()
        assert (await recorded.get(handle)).state == "accepted"
        shop.object["status"] = "succeeded"
        await shop.retry()
        assert (await recorded.get(handle)).value["status"] == "succeeded"


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize(
    "shape",
    [
        lambda s: s,
        lambda s: {"id": "x_1", "state": s},
        lambda s: ["x_1", s],
        lambda s: {"refund": {"status": s}, "review": "pending"},
        lambda _: {"order": "pending"},
        lambda s: {"refundStatus": s, "metadata": {"status": "pending"}, "order_status": "pending"},
    ],
)
async def test_done_gets_the_final_status_in_place_of_the_returned_one(app_db, shape):
    def write(api):
        return shape(refund(api).json()["status"])

    async with StripeShop(app_db, write, "pending") as shop:
        await shop.run()
        assert (await shop.finish("succeeded")).value == shape("succeeded")


class Summary(BaseModel):
    state: Literal["pending", "succeeded", "failed"]
    review: str = "pending"


@on_sqlite
async def test_the_status_of_an_sdks_object_is_updated_in_a_model(app_db):
    def write(api):
        return Summary(state=api.stripe.v1.refunds.create({}).status)

    async with StripeShop(app_db, write, "pending") as shop:
        await shop.run()
        assert (await shop.finish("failed")).value == {"state": "failed", "review": "pending"}


@on_sqlite
async def test_the_incident_about_an_action_closes_when_the_payment_is_processing(app_db):
    async with StripeShop(app_db, with_sdk, "requires_action", "payment_intent") as shop:
        await shop.run()
        assert len(await shop.incidents()) == 1
        shop.object["status"] = "processing"
        await shop.retry(2)
        assert await shop.incidents() == []
        assert (await shop.finish("succeeded")).succeeded


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize("status", ["succeeded", "canceled"])
async def test_a_function_cannot_reject_a_payment_that_is_still_processing(app_db, status):
    def write(api):
        if without_sdk(api).json()["status"] != "succeeded":
            raise Rejected("declined")

    async with StripeShop(app_db, write, "processing", "payment_intent") as shop:
        await shop.run()
        result = await shop.finish(status)
    assert result.succeeded is (status == "succeeded")
    if result.succeeded:
        with pytest.raises(LookupError, match="Remove that check"):
            _ = result.value
    else:
        assert result.value["code"] == "declined"


@on_sqlite
async def test_an_api_without_a_key_follows_the_sdks_payment(app_db, monkeypatch):
    async with StripeShop(app_db, with_sdk, "processing", "payment_intent") as shop:
        shop.api.headers = {}
        await shop.run()
        assert (await shop.finish("succeeded")).succeeded
