"""The API behind the ``landed dev`` page and ``--send``."""

from __future__ import annotations

from typing import Any

import httpx
import pytest
from sqlalchemy.orm import Session

from landed import Operator, ReceivedEvent, Result
from landed.base.settings import dev_token
from landed.providers import Paystack, Stripe
from tests.support.databases import AppDb
from tests.support.sample_app import SampleApp, note

DATABASES = ["postgres"]


@pytest.fixture(autouse=True)
def _dev(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("LANDED_DEV", "1")
    monkeypatch.setattr("tests.support.sample_app.SECRET", None)


def page_of(app: SampleApp) -> httpx.AsyncClient:
    transport = httpx.ASGITransport(app.landed.asgi())  # type: ignore[arg-type]
    cookies = {"landed_dev_token": dev_token()}
    return httpx.AsyncClient(transport=transport, base_url="http://127.0.0.1", cookies=cookies)


async def wait_until_done(
    page: httpx.AsyncClient, response: httpx.Response, *, by: str = ""
) -> Any:
    """Poll an event until none of its work is pending, and return it.

    ``by`` names its last function, because an event can briefly look done between two functions.
    """
    event = response.json()
    while event["state"] == "waiting" or (
        event["state"] == "done" and by not in event["description"]
    ):
        listed = (await page.get("/api/events")).json()["events"]
        (event,) = (one for one in listed if one["id"] == event["id"])
    return event


@pytest.mark.slow
async def test_a_failed_sample_webhook_can_be_retried_from_the_development_dashboard_after_a_fix(
    app_db: AppDb,
) -> None:
    app = SampleApp(app_db)
    is_fixed = False

    @app.stripe.on("checkout.session.completed")
    def paid(event: ReceivedEvent, db: Session) -> None:
        if not is_fixed:
            raise LookupError("no such order")
        capture.later(db, event.object["client_reference_id"])

    @app.landed.effect(app.api, key="{order}")
    async def capture(api, order: str):
        await api.post(f"/{order}")

    @capture.done
    def captured(result: Result, db: Session) -> None:
        db.execute(note(result.key))

    async with app, app.landed.lifespan(), page_of(app) as page:
        (example,) = (await page.get("/api/events")).json()["examples"]
        assert example["payload"]["type"] == "checkout.session.completed"
        sent = await wait_until_done(
            page, await page.post("/api/events", json={**example, "fresh": True})
        )
        assert (sent["state"], sent["error"]["text"]) == ("failed", "LookupError: no such order")
        is_fixed = True
        done = await wait_until_done(
            page, await page.post(f"/api/events/{sent['id']}/again", json={}), by="captured"
        )
        assert (done["state"], done["description"]) == (
            "done",
            "Handled by stripe.paid, capture.captured",
        )
        assert done["subject"] == "order/1"
        texts = [line["text"] for line in done["timeline"]]
        assert (texts[0], texts[-1]) == (
            "The event was received",
            "Its done function ran and succeeded",
        )
        assert {
            "Its handler ran and succeeded",
            "The effect was enqueued",
            "The effect succeeded",
        } < {*texts[1:-1]}
        assert app.notes() == ["1"]
        (listed,) = (await page.get("/api/events")).json()["events"]
        assert listed == done
        missing = await page.post("/api/events/0/again", json={})
        assert missing.status_code == 404


async def test_development_mode_fakes_an_api_that_has_no_api_key_and_returns_a_placeholder_url(
    app_db: AppDb, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.delenv("STRIPE_API_KEY", raising=False)
    app = SampleApp(app_db)

    @app.landed.effect(Stripe.api(), key="{order}")
    async def checkout(api, order: int):
        return await api.post("/v1/checkout/sessions", data={"client_reference_id": order})

    async with app, app.landed.lifespan():
        page = await checkout.options(wait=60).now(1)
    assert page.value["url"] == "/landed/dev"
    assert "api.stripe.com/v1/checkout/sessions client_reference_id=1" in capsys.readouterr().out


@pytest.mark.slow
async def test_the_development_dashboard_resends_a_sample_webhook_as_a_duplicate_or_as_a_new_event(
    app_db: AppDb,
) -> None:
    """A duplicate needs the same bytes, because they can be part of an event's identity."""
    app = SampleApp(app_db)
    paystack = app.landed.webhooks(Paystack())

    for source in (app.stripe, paystack):

        @source.on("charge.success", name=f"paid_at_{source.provider.name}")
        def paid(event: ReceivedEvent, db: Session) -> None:
            db.execute(note(event.source))

    async with app, app.landed.lifespan(), page_of(app) as page:

        async def send(key: str = "", **body: Any) -> Any:
            headers = {"idempotency-key": key} if key else {}
            response = await page.post("/api/events", json=body, headers=headers)
            assert response.status_code == 200, response.text
            await wait_until_done(page, response)
            return response.json()

        for vendor in ("stripe", "paystack"):
            first = await send(source=vendor, type="charge.success", data={"amount": 5})
            known = {"id": first["id"], "payload": first["payload"]}
            again = await send(**known, fresh=False)
            assert again["id"] == first["id"]
            assert "no handler ran" in again["description"]
            new = [await send(f"{vendor}-k", **known, fresh=True) for _ in range(2)]
            assert new[0]["id"] == new[1]["id"] != first["id"], "one key creates only one event"
        assert sorted(app.notes()) == ["paystack"] * 2 + ["stripe"] * 2
        nobody = await page.post("/api/events", json={"source": "acme", "type": "x", "data": {}})
        assert (nobody.status_code, "stripe, paystack" in nobody.text) == (404, True)


async def test_the_dashboard_in_development_mode_rejects_requests_without_the_dev_token(
    app_db, monkeypatch, tmp_path, caplog
):
    """Behind a local proxy or a tunnel, a stranger's request comes from the loopback address."""
    monkeypatch.delenv("LANDED_DEV_TOKEN")
    monkeypatch.setenv("HOME", str(tmp_path))
    async with SampleApp(app_db) as app, page_of(app) as page:
        page.cookies.clear()
        event = {"source": "stripe", "type": "x", "data": {}}
        for query in ("", "?token=", "?token=wrong", "?token=%ff"):
            assert (await page.post(f"/api/events{query}", json=event)).status_code == 403
            denied = await page.get(f"/{query}")
            assert (denied.status_code, dev_token() in denied.text) == (403, False)
        assert f"?token={dev_token()}" in caplog.text
        assert (await page.get("/dev", params={"token": dev_token()})).status_code == 200
        assert (await page.post("/api/events", json=event)).status_code == 200, "by its cookie"
    assert (tmp_path / ".cache/landed/dev-token").stat().st_mode & 0o077 == 0


async def test_development_mode_never_signs_test_events_with_a_real_webhook_secret(
    app_db, monkeypatch
):
    monkeypatch.setenv("STRIPE_WEBHOOK_SECRET", "s" * 32)
    app = SampleApp(app_db)
    app.landed.webhooks(Paystack("s" * 32))
    async with app, page_of(app) as page:
        for provider in ("stripe", "paystack"):
            event = {"source": provider, "type": "x", "data": {}}
            assert (await page.post("/api/events", json=event)).status_code == 409
        listed = (await page.get("/api/events")).json()
        assert listed["events"] == listed["sources"] == []


async def test_test_events_cannot_be_sent_outside_development(
    app_db: AppDb, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("LANDED_DEV")
    monkeypatch.setenv("STRIPE_WEBHOOK_SECRET", "s" * 32)
    app = SampleApp(app_db)
    transport = httpx.ASGITransport(app.landed.asgi(auth=lambda _request: Operator("ann")))  # type: ignore[arg-type]
    async with app, httpx.AsyncClient(transport=transport, base_url="http://127.0.0.1") as page:
        assert (await page.get("/api/events")).status_code == 404
        made = await page.post("/api/events", json={"source": "stripe", "type": "x", "data": {}})
        assert made.status_code == 404
