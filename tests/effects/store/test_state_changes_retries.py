"""An effect has one count of retries, and proof of its execution counts whenever it arrives."""

import asyncio

import httpx
import pytest
from sqlalchemy import select, update

from landed import Api, Found, Rejected
from tests.support.internals import effects, tasks
from tests.support.sample_app import SampleApp

both_ways = pytest.mark.parametrize("is_sync", [False, True], ids=["async", "sync"])


def create_shop(app_db, statuses, *, is_sync=False, has_keys=False, **options):
    """Return an application and its effect, whose writes get these statuses in turn."""
    app = SampleApp(app_db)
    app.responses = lambda _: httpx.Response(statuses.pop(0), json={})
    api = Api("acme", "https://acme.example", idempotency_ttl=86_400 if has_keys else None)
    api.transport = app.api.transport

    def charge_sync(api, order: int):
        return api.post("/charges")

    async def charge(api, order: int):
        return await api.post("/charges")

    declare = app.landed.effect(api, name="charge", key="{order}", backoff=1000, **options)
    return app, declare(charge_sync if is_sync else charge)


@pytest.mark.slow
@both_ways
@pytest.mark.parametrize("statuses", [[429, 429, 503, 200], [503, 429, 429, 200]], ids=str)
async def test_a_429_uses_up_no_resend(app_db, statuses, is_sync):
    app, charge = create_shop(app_db, list(statuses), is_sync=is_sync, has_keys=True, retries=1)
    async with app:
        app.enqueue(charge, 1)
        await app.retry(4)
        assert (await charge.get(1)).succeeded


@pytest.mark.slow
async def test_an_operators_retry_renews_the_resends_too(app_db):
    app, charge = create_shop(app_db, [403, 403, 503, 200], has_keys=True, retries=1)
    async with app:
        app.enqueue(charge, 1)
        await app.retry(2)
        (incident,) = await app.incidents()
        assert await app.resolve(incident, "retry") == 200
        await app.retry()
        assert (await charge.get(1)).succeeded


async def test_a_code_of_the_application_is_never_taken_for_landeds_own(app_db):
    app = SampleApp(app_db)

    @app.landed.effect(app.api, key="{order}", retries=1, backoff=1000)
    async def charge(api, order: int):
        await api.post("/charges")
        raise Rejected("deferred", retryable=True)

    async with app:
        app.enqueue(charge, 1)
        await app.retry(3)
        (incident,) = await app.incidents()
    assert (len(app.requested), incident["status_code"]) == (2, None)
    assert incident["error"]["text"] == "refused: deferred"


@pytest.mark.slow
@both_ways
async def test_marking_as_failed_closes_the_incident_while_the_retries_continue(app_db, is_sync):
    app, charge = create_shop(app_db, [504, 429, 200], is_sync=is_sync)
    async with app:
        app.enqueue(charge, 1)
        await app.work()
        (incident,) = await app.incidents()
        assert await app.resolve(incident, "mark-failed", approver="bob") == 200
        assert (len(app.requested), await app.incidents()) == (2, [])
        await app.retry()
        assert (await charge.get(1)).succeeded


@pytest.mark.slow
@pytest.mark.parametrize(
    ("has_lost_lease", "retry_status"), [(False, 200), (True, 200), (True, 504)]
)
@pytest.mark.parametrize("action", ["mark-failed", "retry"])
async def test_a_running_lookup_prevents_a_second_charge_or_reports_it(
    app_db, action, has_lost_lease, retry_status
):
    app = SampleApp(app_db)
    app.responses = lambda _: httpx.Response(retry_status)
    is_asked, may_respond, is_back = asyncio.Event(), asyncio.Event(), False

    @app.landed.effect(app.api, key="{order}", backoff=1000)
    async def charge(api, order: int):
        return await api.post("/charges" if is_back else {}[order])  # a bug opens an incident

    @charge.lookup
    async def find(api, order: int):
        if not is_back or is_asked.is_set():
            raise ConnectionError
        is_asked.set()
        await may_respond.wait()
        return Found({})

    async with app:
        app.enqueue(charge, 1)
        await app.work()
        (incident,) = await app.incidents()
        is_back = True
        lookup = asyncio.create_task(app.retry())
        await is_asked.wait()
        if has_lost_lease:  # as a frozen worker does
            app_db.transact(lambda conn: conn.execute(update(tasks).values(lease_until=1)))
        approval = {"approver": "bob"} if action == "mark-failed" else {}
        status = await app.resolve(incident, action, **approval)
        may_respond.set()
        await lookup
        kinds = [one["kind"] for one in await app.incidents()]
        assert (await charge.get(1)).succeeded
    expected = (200, 1, ["duplicate"]) if has_lost_lease else (409, 0, [])
    assert (status, len(app.requested), kinds) == expected


@pytest.mark.slow
async def test_a_retry_of_several_effects_says_how_many_it_has_skipped(app_db):
    app, is_fixed = SampleApp(app_db), False

    @app.landed.effect(app.api, key="{order}")
    async def charge(api, order: int):
        return await api.post("/charges" if is_fixed else {}[order])

    async with app:
        for order in range(3):
            app.enqueue(charge, order)
        await app.work()
        (incident,) = await app.incidents()
        is_fixed = True
        leased = update(tasks).where(tasks.c.task_id == app_db.rows(select(effects))[0].effect_id)
        app_db.transact(lambda conn: conn.execute(leased.values(lease_until=2**62)))
        body = {"action": "retry", "reason": "fixed", "version": incident["version"]}
        response = await app.http("POST", f"/api/incidents/{incident['id']}", json=body)
        await app.work()
    assert ("Skipped 1 " in response.text, len(app.requested)) == (True, 2)
