"""The dashboard's HTTP API."""

from __future__ import annotations

import httpx
import pytest
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from landed import ReceivedEvent
from tests.support.async_drivers import ASYNC_DRIVERS
from tests.support.dashboard_client import page_of, press, staff
from tests.support.databases import AppDb
from tests.support.sample_app import SampleApp, note

pytestmark = pytest.mark.slow

DATABASES = ["postgres"]
JSON = {"content-type": "application/json"}


async def test_retrying_a_rejected_effect_in_the_dashboard_uses_a_new_idempotency_key(
    app_db: AppDb,
) -> None:
    """The API would replay its rejection for the old key."""
    app = SampleApp(app_db)
    kept: dict[str, httpx.Response] = {}
    response = httpx.Response(402)

    def acme(request: httpx.Request) -> httpx.Response:
        return kept.setdefault(request.headers["idempotency-key"], response)

    @app.landed.effect(app.api, key="{order}")
    async def charge(api, order: int):
        await api.post("/charges")

    app.responses = acme
    async with app, page_of(app) as page:
        with app.sessions.begin() as db:
            charge.later(db, 77)
        for number in range(2):
            await app.work()
            (matter,) = (await page.get("/api/incidents")).json()["incidents"]
            assert (matter["subject"], matter["summary"]) == ("order/77", "was rejected")
            assert (matter["note"] or {}).get("text") == (None, "It failed again.")[number]
            response = httpx.Response(200) if number else response
            for _ in range(2):  # the second time as if the first response was lost
                again = await press(page, matter, "retry", key=str(number))
                assert again.json()["incident"]["progress"], "listed until it is done"
        await app.work()
        assert (await page.get("/api/incidents")).json()["total"] == 0
        assert len(app.requested) == len(kept) == 3
        with app.sessions.begin() as db:
            requested = charge.later(db, 77)
        assert (requested.created, requested.state) == (False, "confirmed")
        found = (await page.get("/api/find?q=order/77")).json()["found"]
        assert len(found) == 3
        assert app_db.find_violations() == []


@pytest.mark.parametrize(
    ("app_db", "driver"),
    [("sqlite", None), ("postgres", None), *ASYNC_DRIVERS],
    indirect=["app_db"],
)
async def test_the_dashboard_previews_and_reruns_a_handled_event_without_repeating_its_effects(
    app_db: AppDb, driver: str | None
) -> None:
    app = SampleApp(app_db, driver)
    release = "old"

    @app.landed.effect(app.api, key="{order}")
    async def refund(api, order: int):
        await api.post("/refunds")

    if driver:

        @app.stripe.on("charge.refunded")
        async def refunded(event: ReceivedEvent, db: AsyncSession) -> None:
            await db.execute(note(release))
            for order in (1, 2) if release == "new" else (1,):
                await refund.later(db, order)
    else:

        @app.stripe.on("charge.refunded")
        def refunded(event: ReceivedEvent, db: Session) -> None:
            db.execute(note(release))
            for order in (1, 2) if release == "new" else (1,):
                refund.later(db, order)

    async with app, page_of(app) as page:
        await app.deliver("charge.refunded", {})
        await app.work()
        found, *_ = (await page.get("/api/find?q=evt_1")).json()["found"]
        path = f"/api/handled/{found['event']}"
        release = "new"
        foreseen = (await page.post(path, json={})).json()
        assert foreseen == {"effects": ["refund/2"], "tasks": [], "skipped": [], "failures": []}
        found, *_ = (await page.get("/api/find?q=evt_1")).json()["found"]
        assert "dry run" in str(found["timeline"]), "it is audited"
        assert (await page.post(path, json={"reason": "x"})).status_code == 422
        await app.work()
        assert (app.notes(), len(app.requested)) == (["old"], 1), "it was taken back"
        for _ in range(2):
            press = await page.post(path, json={"reason": "typo"}, headers={"idempotency-key": "k"})
            assert press.status_code == 200
        await app.work()
        assert (app.notes(), len(app.requested)) == (["old", "new"], 2)
        unknown = "/api/handled/01a29492-fd22-74f3-84a2-236bd0b7914d"
        assert (await page.post(unknown, json={})).status_code == 409


async def test_the_dashboard_rejects_unauthenticated_and_cross_site_requests(
    app_db: AppDb,
) -> None:
    app = SampleApp(app_db)
    async with app, page_of(app, "") as stranger, page_of(app) as ann:
        for path in ("/", "/api/incidents", "/static/index.html"):
            assert (await stranger.get(path)).status_code == 403
        assert "operator.js" in (await ann.get("/")).text
        assert (await ann.get("/static/operator.js")).status_code == 200
        assert (await ann.get("/static/..%2fconsole.py")).status_code == 404
        for headers in ({"content-type": "text/plain"}, JSON | {"sec-fetch-site": "cross-site"}):
            assert (
                await ann.post("/api/incidents/x", content="{}", headers=headers)
            ).status_code == 403
        proxied = JSON | {"origin": "https://shop.example"}  # the proxy has rewritten Host
        for more, status in (
            ({}, 403),
            ({"sec-fetch-site": "same-site", "x-forwarded-host": "shop.example"}, 403),
            ({"sec-fetch-site": "same-origin"}, 400),
            ({"x-forwarded-host": "shop.example"}, 400),
        ):
            response = await ann.post("/api/incidents/x", content="{}", headers=proxied | more)
            assert response.status_code == status
        sides = [app.landed.asgi(auth=staff, only=only) for only in ("webhooks", "dashboard")]
        for side, path, status in (
            (sides[0], "/", 404),
            (sides[1], "/", 200),
            (sides[1], "/stripe", 404),
        ):
            transport = httpx.ASGITransport(side)  # type: ignore[arg-type]
            async with httpx.AsyncClient(transport=transport, base_url="http://tests") as client:
                assert (await client.get(path, headers={"x-staff": "ann"})).status_code == status
