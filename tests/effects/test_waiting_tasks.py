"""Callers that stop waiting for an effect, and whose repeat could create a second one."""

import copy
from itertools import count

import httpx
import pytest
from sqlalchemy import select

from landed import KeyProblem, OutcomePendingError, ReceivedEvent, Rejected
from tests.support.databases import on_sqlite
from tests.support.internals import effects as effect_rows
from tests.support.sample_app import SampleApp


@pytest.mark.parametrize("kind", ["job", "handler"])
@pytest.mark.parametrize(
    ("key", "is_new", "options", "effects", "is_held"),
    [
        ("{order}", True, {}, 1, True),
        (None, True, {}, 1, True),
        ("{order}", False, {}, 1, False),
        ("{order}", True, {"retries": 1}, 2, False),
    ],
    ids=["a new row", "no key", "the same key", "a repeat is safe"],
)
async def test_the_retry_of_a_task_creates_no_second_effect(
    app_db, kind, key, is_new, options, effects, is_held
):
    app, ids, runs = SampleApp(app_db), count(1), []

    @app.landed.effect(app.api, key=key, on_unknown="retry")
    def charge(api, order: int):
        return api.post("/charges")

    def bill() -> None:
        runs.append(1)
        with app.sessions.begin() as db:
            handle = charge.options(after=60).later(db, next(ids) if is_new else 7)
        if len(runs) == 1:
            charge.wait_sync(handle, timeout=0.01)

    def on_paid(event: ReceivedEvent) -> None:
        bill()

    job = app.landed.job(atomic=False, **options)(bill)
    app.stripe.on("paid", atomic=False, **options)(on_paid)
    async with app:
        app.enqueue(job) if kind == "job" else await app.deliver("paid", {})
        await app.retry(3)
        errors = [incident["error"]["text"] for incident in await app.incidents()]
        assert (len(runs), len(app_db.rows(select(effect_rows)))) == (2, effects)
    assert ["stopped waiting" in error for error in errors] == [True] * is_held


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize("problem", [KeyProblem, Rejected])
async def test_another_error_with_the_code_of_a_wait_does_not_hold_the_retry(app_db, problem):
    app, ids = SampleApp(app_db), count(1)

    @app.landed.effect(app.api, key="{order}", on_unknown="retry")
    def charge(api, order: int):
        return api.post("/charges")

    @app.landed.job(atomic=False)
    def bill() -> None:
        with app.sessions.begin() as db:
            charge.options(after=60).later(db, order := next(ids))
        if order == 1:
            raise problem("outcome_pending", retryable=True)

    async with app:
        app.enqueue(bill)
        await app.retry(3)
        assert (len(app_db.rows(select(effect_rows))), await app.incidents()) == (2, [])


@on_sqlite
@pytest.mark.parametrize(
    ("key", "has_handle", "is_retryable"),
    [(None, True, False), (None, False, True), ("{order}", True, True)],
)
async def test_a_client_is_told_to_retry_only_if_that_finds_the_same_effect(
    app_db, key, has_handle, is_retryable
):
    app = SampleApp(app_db)

    @app.landed.effect(app.api, key=key)
    def charge(api, order: int):
        return api.post("/charges")

    async with app:
        handle = app.enqueue(charge, 7)
        with pytest.raises(OutcomePendingError) as raised:
            await charge.wait(handle if has_handle else handle.key, timeout=0.01)
    assert raised.value.retryable is is_retryable


@on_sqlite
async def test_a_result_without_a_value_can_be_compared_and_copied(app_db):
    app = SampleApp(app_db)

    @app.landed.effect(app.api, key=None)
    def create(api):
        api.post("/keys")

    async with app:
        handle = app.enqueue(create)
        await app.work()
        result = await create.get(handle)
        assert copy.deepcopy(result) == await create.get(handle)
    with pytest.raises(LookupError):
        _ = copy.copy(result).value


@on_sqlite
async def test_the_retry_of_a_task_does_not_repeat_its_now(app_db):
    app = SampleApp(app_db)
    app.responses = lambda _: httpx.Response(429)

    @app.landed.effect(app.api, key=None, on_unknown="retry")
    def notify(api):
        return api.post("/messages")

    @app.landed.job(atomic=False)
    async def remind() -> None:
        await notify.options(wait=0.01).now()

    async with app:
        app.enqueue(remind)
        await app.retry(3)
        assert len(app_db.rows(select(effect_rows))) == 1


@on_sqlite
async def test_a_loop_over_unpaid_invoices_continues_after_a_slow_charge(app_db):
    app, runs = SampleApp(app_db), []

    @app.landed.effect(app.api, key="{invoice}")
    def charge(api, invoice: int):
        return api.post("/charges")

    @app.landed.job(atomic=False, backoff=60)
    def bill() -> None:
        runs.append(1)
        for invoice in [1, 2] if len(runs) == 1 else [2, 3]:
            with app.sessions.begin() as db:
                charge.options(after=60 if invoice == 2 else None).later(db, invoice)
        if len(runs) == 1:
            charge.wait_sync(2, timeout=0.01)

    async with app:
        app.enqueue(bill)
        await app.work()
        await app.retry(3)
        assert (len(runs), (await charge.get(3)).succeeded, await app.incidents()) == (2, True, [])
