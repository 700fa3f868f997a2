"""The requests with which a page follows its data."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest
from flask import Flask
from sqlalchemy.orm import Session

from landed import Operator
from landed.db.schema.tables import audit_log
from landed.flask import init_app
from tests.support.dashboard_client import page_of, press
from tests.support.sample_app import SampleApp

DATABASES = ["postgres"]


@pytest.fixture(autouse=True)
def _short_pause(monkeypatch):
    monkeypatch.setattr("landed.dashboard.app.PAUSE_S", 0.25)


class WatchedShop(SampleApp):
    def __init__(self, app_db):
        super().__init__(app_db)
        self.broken = set("123")

        @self.landed.job(key="{order}", retries=0)
        def pack(db: Session, order: str):
            if order in self.broken:
                raise LookupError("no box")

        self.pack = pack

    async def fail(self, orders):
        with self.sessions.begin() as db:
            for order in orders:
                self.pack.later(db, order)
        await self.work()

    async def read_endings(self, incident):
        _, newest = incident.get("opened_us", (0, 0))
        card = f"{incident['version']},{incident['count']},{newest},{incident['id']}"
        (result,) = (await self.http("GET", "/api/cards", params={"card": card})).json()["cards"]
        return sorted(f"{end['by']} {end['resolution']}" for end in result["endings"])


@pytest.mark.slow
@pytest.mark.parametrize("path", ["/api/incidents?", "/api/find?q=order/1&"])
async def test_a_held_request_returns_the_first_change(app_db, path):
    async with WatchedShop(app_db) as shop, page_of(shop) as page:
        seen = (await page.get(path)).json()["digest"]
        held = asyncio.create_task(page.get(f"{path}seen={seen}"))
        for _ in range(5):
            assert (await page.get(path)).json()["digest"] == seen
        assert not held.done()
        await shop.fail("1")
        assert (await held).json()["digest"] != seen


def test_a_synchronous_server_holds_no_request_and_redirects_a_trailing_slash(app_db):
    shop = WatchedShop(app_db)
    init_app(shop.landed, web := Flask("shop"), auth=lambda: Operator("ann"))
    client = web.test_client()
    seen = client.get("/landed/api/incidents").json["digest"]
    again = client.get(f"/landed/api/incidents?seen={seen}").json
    assert (again["digest"], again["can_hold"]) == (seen, False)
    assert client.get("/landed/workers/?a=1").headers["location"] == "../workers?a=1"
    asyncio.run(shop.__aexit__())


async def test_an_incident_reports_each_way_in_which_its_subjects_have_ended(app_db):
    async with WatchedShop(app_db) as shop, page_of(shop) as ann, page_of(shop, "bob") as bob:
        await shop.fail("123")
        (seen,) = await shop.incidents()
        shop.broken = {"3"}
        await press(ann, seen, "retry", key="1")
        await shop.work()
        (rest,) = await shop.incidents()
        cancel = {"action": "cancel", "ids": [rest["payload_id"]], "reason": "shipped by hand"}
        await bob.post("/api/activity", json=cancel)
        assert await shop.read_endings(seen) == ["ann retried 2 of them", "bob cancelled 1 of them"]


async def test_a_job_that_the_application_cancels_is_not_credited_to_an_earlier_retry(app_db):
    async with WatchedShop(app_db) as shop, page_of(shop) as ann:
        await shop.fail("1")
        (seen,) = await shop.incidents()
        await press(ann, seen, "retry", key="1")
        await shop.work()
        with shop.sessions.begin() as db:
            assert shop.pack.cancel(db, "1")
        assert await shop.read_endings(seen) == ["The application cancelled it"]


async def test_a_pause_reports_who_resumed_it_and_a_stale_page_cannot_end_a_later_one(app_db):
    async with WatchedShop(app_db) as shop, page_of(shop) as ann, page_of(shop, "bob") as bob:
        pause = {"kind": "function", "name": "pack", "reason": "no boxes"}
        await ann.post("/api/pauses", json={**pause, "action": "pause"})
        (seen,) = await shop.incidents()
        await bob.post("/api/pauses", json={**pause, "action": "resume"})
        assert await shop.read_endings(seen) == ["bob resumed it"]
        await bob.post("/api/pauses", json={**pause, "action": "pause"})
        on_card = {"action": "resume", "version": seen["version"], "revision": seen["revision"]}
        in_dialog = {**pause, "action": "resume", "paused_at": seen["since"]}
        assert (await ann.post(f"/api/incidents/{seen['id']}", json=on_card)).status_code == 409
        assert (await ann.post("/api/pauses", json=in_dialog)).status_code == 409


async def test_the_activity_list_skips_an_item_that_a_colleague_has_retried(app_db):
    async with WatchedShop(app_db) as shop, page_of(shop) as ann:
        await shop.fail("1")
        (item,) = (await ann.get("/api/activity")).json()["items"]
        retry = {
            "action": "retry",
            "ids": [item["id"]],
            "revisions": {item["id"]: item["revision"]},
        }
        results = []
        for _ in range(2):
            results += (await ann.post("/api/activity", json=retry)).json()["results"]
            await shop.work()
        assert [result["is_applied"] for result in results] == [True, False]


@pytest.mark.slow
async def test_the_endings_of_a_large_incident_count_all_of_its_subjects(app_db):
    async with WatchedShop(app_db) as shop, page_of(shop) as ann, page_of(shop, "bob") as bob:
        shop.broken = set(map(str, range(260)))
        await shop.fail(sorted(shop.broken))
        (seen,) = await shop.incidents()
        (first, *_) = (await ann.get(f"/api/incidents/{seen['id']}/items")).json()["items"]
        await bob.post(
            "/api/activity", json={"action": "cancel", "ids": [first["id"]], "reason": "a test"}
        )
        shop.broken.clear()
        await press(ann, seen, "retry", key="1")
        await shop.work()
        assert await shop.read_endings(seen) == [
            "ann retried 259 of them",
            "bob cancelled 1 of them",
        ]


@pytest.mark.slow
async def test_a_search_with_a_colleagues_digest_is_audited_once_an_hour(app_db, monkeypatch):
    async with WatchedShop(app_db) as shop, page_of(shop) as ann, page_of(shop, "bob") as bob:
        await shop.fail("1")
        for module in "dashboard.app", "ops.audit":  # views are audited only with encryption
            monkeypatch.setattr(
                f"landed.{module}.get_encryption_keys", lambda: SimpleNamespace(newest="key")
            )
        monkeypatch.setattr("landed.dashboard.updates.HOLD_S", 0)
        monkeypatch.setattr("landed.dashboard.app._HOUR_US", 10**17)
        seen = (await ann.get("/api/find?q=order/1")).json()["digest"]
        for _ in range(2):
            assert (await bob.get(f"/api/find?q=order/1&seen={seen}")).json()["digest"] == seen
        assert app_db.count(audit_log, audit_log.c.actor == "bob") == 1
