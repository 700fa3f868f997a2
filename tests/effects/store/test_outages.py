"""Calls that keep failing open an incident before their retries end."""

from contextlib import asynccontextmanager
from functools import partial

import httpx
import pytest
from sqlalchemy import update

from landed import Api, Rejected
from landed.db.schema.tables import effects, incidents
from landed.providers import Smtp
from tests.support.databases import LONG_BACKOFF_S, on_sqlite
from tests.support.sample_app import SampleApp


def age_first_attempts(app_db):
    earlier = update(effects).values(first_started_at=effects.c.first_started_at - 240_000_000)
    app_db.transact(lambda conn: conn.execute(earlier))


@asynccontextmanager
async def failing_for_four_minutes(app_db, status, deadline=None, **options):
    app = SampleApp(app_db)
    app.responses = lambda _: httpx.Response(status)

    @app.landed.effect(app.api, key="{order}", backoff=LONG_BACKOFF_S, retries=4, **options)
    def charge(api, order: int):
        return api.post("/charges")

    async with app:
        app.enqueue(charge.options(deadline=deadline), 1)
        await app.retry(3)
        assert await app.incidents() == []
        age_first_attempts(app_db)
        await app.retry()
        assert len(app.requested) == 4
        yield app


@pytest.mark.slow
@pytest.mark.parametrize(
    ("next_status", "next_kinds"), [(200, []), (401, ["not_executed"]), (500, ["unknown_outcome"])]
)
async def test_the_incident_lasts_while_the_effect_is_retried(
    app_db, next_status, next_kinds, caplog
):
    async with failing_for_four_minutes(app_db, 401) as app:
        (incident,) = await app.incidents()
        assert "Landed keeps retrying" in incident["description"]
        assert incident["kind"] == "outage"
        assert "has opened (outage)" in caplog.text
        stored = app_db.transact(lambda conn: conn.execute(incidents.select()).one())
        assert stored.kind == "outage"
        app.responses = lambda _: httpx.Response(next_status)
        assert await app.resolve(incident, "retry") == 200
        assert len(app.requested) == 5
        later_incidents = await app.incidents()
        assert [later["kind"] for later in later_incidents] == next_kinds
        assert incident["id"] not in [later["id"] for later in later_incidents]


@pytest.mark.parametrize("failure", ["401", "refused connection", "refused read"])
@pytest.mark.parametrize(
    ("other", "kinds"),
    [
        ("succeeds", []),
        ("is declined", []),
        ("only reads", []),
        ("returns", ["outage"]),
        ("rejects", ["outage"]),
    ],
)
async def test_only_a_response_from_the_provider_ends_an_outage(app_db, failure, other, kinds):
    def respond(request):
        if request.url.path != "/fails":
            return httpx.Response(200)
        if failure == "401":
            return httpx.Response(401)
        raise httpx.ConnectError(failure)

    app = SampleApp(app_db)
    app.responses = respond

    @app.landed.effect(app.api, key="{how}", backoff=LONG_BACKOFF_S, retries=4)
    def notify(api, how: str):
        if how == "only reads" or (how == "fails" and failure == "refused read"):
            api.get(f"/{how}")
        elif how not in ("returns", "rejects"):
            api.post(f"/{how}")
        if how in ("is declined", "rejects"):
            raise Rejected("no_phone")

    notify.done(name="sent", atomic=False)(lambda result: None)
    async with app:
        app.enqueue(notify, "fails")
        app.enqueue(notify, other)
        await app.work()
        age_first_attempts(app_db)
        await app.retry()
        assert [incident["kind"] for incident in await app.incidents()] == kinds


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize(
    ("status", "options", "kinds"),
    [
        (403, {}, ["outage"]),
        (429, {}, []),
        (401, {"on_unknown": "retry"}, ["outage"]),
        (401, {"deadline": 86_400}, []),
    ],
)
async def test_a_quota_or_one_effect_with_a_deadline_is_no_outage_yet(
    app_db, status, options, kinds
):
    async with failing_for_four_minutes(app_db, status, **options) as app:
        assert [incident["kind"] for incident in await app.incidents()] == kinds


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize(
    ("api", "kinds"), [(Smtp, ["unknown_outcome"]), (partial(Api, "customers"), [])]
)
async def test_a_mail_server_is_one_provider_although_it_has_no_url(app_db, api, kinds):
    app = SampleApp(app_db)

    @app.landed.effect(api(), key="{order}", backoff=LONG_BACKOFF_S, on_unknown="retry")
    def send(api, order: int):
        raise ConnectionRefusedError

    async with app:
        app.enqueue(send, 1)
        await app.work()
        age_first_attempts(app_db)
        await app.retry()
        assert [incident["kind"] for incident in await app.incidents()] == kinds
