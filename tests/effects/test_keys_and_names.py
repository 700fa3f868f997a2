"""An application's own idempotency keys, changed arguments, and the names that operators use."""

import asyncio
from contextlib import suppress
from datetime import timedelta
from uuid import uuid4

import httpx
import pytest
import requests
from sqlalchemy.orm import Session

from landed import PayloadMismatchError
from landed.providers import Stripe
from tests.effects.effect_runs import fake_api, run
from tests.support import internals
from tests.support.databases import on_sqlite
from tests.support.pauses import change, request
from tests.support.stored_values import stored


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize("client", ["stripe", "async stripe", "recorded"])
async def test_an_own_key_is_refused_as_not_sent_and_a_generated_one_is_replaced(app, client):
    sent = []
    keys = ["refund-77", f"refund-{uuid4()}", str(uuid4()), "refund-{key}"]
    provider = fake_api(
        lambda request: sent.append(request) or httpx.Response(200, json={}),
        idempotency_ttl=timedelta(days=1),
    )
    http = provider.record(requests.Session(), strict=False)

    def recorded(api, order: int):
        for _ in range(2):  # an SDK may retry, and swallow the error
            with suppress(Exception):
                http.post(
                    provider.url, headers={"idempotency-key": keys[order].format(key=api.key)}
                )
                break
        return api.key

    def refund(api, order: int):
        api.stripe.v1.refunds.create({}, {"idempotency_key": keys[order].format(key=api.key)})
        return api.key

    async def refund_async(api, order: int):
        await api.stripe.v1.refunds.create_async(
            {}, {"idempotency_key": keys[order].format(key=api.key)}
        )
        return api.key

    if client == "recorded":
        effect = app.landed.effect(provider, key="{order}", via=http)(recorded)
    else:
        stripe = Stripe.api(key="sk_test")
        stripe.transport = provider.transport
        effect = app.landed.effect(stripe, key="{order}")(
            refund if client == "stripe" else refund_async
        )
    async with app:
        assert await run(app, effect, 0, 1, 2, 3) == ["parked", "parked", "confirmed", "confirmed"]
        expected = {(await effect.get(order)).value for order in (2, 3)}
        (incident,) = (await request(app, "incidents")).json()["incidents"]
    assert {request.headers["idempotency-key"] for request in sent} == expected
    assert 'on_unknown="retry"' in incident["error"]["text"]


@pytest.fixture(params=["job", "effect"])
def bill(app, request):
    """A job or an effect that has been renamed, and has a compound key."""

    def job(db: Session, user: str, plan: str, note: str) -> None: ...

    def effect(api, user: str, plan: str, note: str) -> None: ...

    options = {"name": "bill", "aliases": ["invoice"], "key": "{user}-{plan}"}
    if request.param == "job":
        return app.landed.job(**options)(job)
    return app.landed.effect(on_unknown="retry", **options)(effect)


async def test_a_payload_mismatch_names_the_argument_but_not_its_value(app, bill):
    async with app:
        with app.sessions.begin() as db:
            bill.later(db, "ann", "pro", "secret 1")
        await app.work()
        with app.sessions() as db, pytest.raises(PayloadMismatchError) as raised:
            bill.later(db, "ann", "pro", "secret 2")
    assert "(changed: note)" in str(raised.value)
    assert "secret" not in str(raised.value)


@on_sqlite
async def test_a_renamed_function_is_paused_and_resumed_under_its_new_name(app, bill):
    async with app:
        assert (await change(app, "pause", "function", "bill")).is_success
        with app.sessions.begin() as db:
            call = bill.later(db, "ann", "pro", "")
        await app.work()
        assert (await bill.get(call)).state == "pending"
        assert (await change(app, "resume", "function", "bill")).is_success
        await app.work()
        assert (await bill.get(call)).state != "pending"


@pytest.mark.slow
async def test_erase_finds_a_new_name_and_an_argument_of_a_compound_key(app, app_db, bill):
    erased_by = {
        "2": [],
        "user/ann": [("ann", "pro"), ("ann", "pro-max")],
        "bill/anna-pro": [("anna", "pro")],
        "plan/2": [("bob", "2")],
        "ann-marie": [("ann-marie", "pro")],
    }
    remaining = {call for calls in erased_by.values() for call in calls}
    notes = {call: uuid4().hex for call in remaining}
    async with app:
        with app.sessions.begin() as db:
            for call, note in notes.items():
                bill.later(db, *call, note)
        await app.work()
    for reference, calls in erased_by.items():
        await asyncio.to_thread(
            internals.run, ["erase", reference, "--yes", "--database", app_db.url]
        )
        remaining -= set(calls)
        contents = repr(stored(app_db))
        assert {call for call, note in notes.items() if note in contents} == remaining, reference
