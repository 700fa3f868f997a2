"""A read-only operator can use every route that reads, and none that acts or reveals."""

import asyncio

import httpx
import pytest
from fastapi import FastAPI
from fastapi.testclient import TestClient
from flask import Flask
from sqlalchemy import select, text
from sqlalchemy.orm import Session

from landed import Operator
from landed.db.schema.tables import metadata
from landed.fastapi import install
from landed.flask import init_app
from tests.support.dashboard_routes import list_routes
from tests.support.sample_app import SampleApp

pytestmark = pytest.mark.slow

DATABASES = ["sqlite"]
IBAN = "DE89370400440532013000"


@pytest.mark.parametrize("is_dev", [False, True], ids=["production", "development"])
@pytest.mark.parametrize("framework", ["fastapi", "flask"])
def test_a_read_only_operator_changes_and_reveals_nothing(app_db, monkeypatch, framework, is_dev):
    if is_dev:
        monkeypatch.setenv("LANDED_DEV", "1")
    app = SampleApp(app_db)

    @app.stripe.on("paid", retries=0)
    def paid(event, db: Session) -> None:
        db.execute(text("SELECT missing, :iban"), event.object)

    async def fail_an_event():
        async with app:
            await app.deliver("paid", {"iban": IBAN})
            await app.work()
            return await app.incidents()

    operator = Operator("sam", read_only=True)
    if framework == "flask":
        init_app(app.landed, web := Flask("shop"), auth=lambda: operator)
        client = web.test_client()
    else:
        install(app.landed, web := FastAPI(), auth=lambda _: operator, worker=False)
        client = TestClient(web)
    (incident,) = asyncio.run(fail_an_event())

    def send(route):
        method, path = route.split(" ")
        path = "/landed/" + path.replace(
            "{*}", incident["id" if "incidents" in path else "payload_id"]
        )
        if method == "GET":
            return client.get(path + ("?q=evt_1" if "find" in path else "?function=stripe.paid"))
        body = {"action": "discard", "reason": "a ticket", "version": incident["version"]}
        return client.post(path, json=body)

    def read_tables():
        return [app_db.rows(select(table)) for table in metadata.sorted_tables]

    send("GET api/incidents")  # starts the application
    before = read_tables()
    responses = {route: send(route) for route in ["GET ", *list_routes()]}
    assert read_tables() == before
    for route, response in responses.items():
        is_denied = route.startswith("POST") or route == "GET api/events"
        assert response.status_code == (403 if is_denied else 200), route
        assert IBAN not in response.text
    assert '"is_read_only":true' in responses["GET api/incidents"].text

    operator = Operator("ann")
    assert '"is_read_only":false' in send("GET api/incidents").text
    assert IBAN in send("GET api/find").text, "the traceback has the parameters"
    assert IBAN in send("POST api/activity/{*}/payload").text
    assert send("POST api/incidents/{*}").status_code == 200
    assert read_tables() != before
    asyncio.run(app.__aexit__())


async def test_live_updates_have_no_traceback_for_a_read_only_operator(app_db):
    app = SampleApp(app_db)

    @app.stripe.on("paid", retries=0)
    def paid(event, db: Session) -> None:
        db.execute(text("SELECT missing, :iban"), event.object)

    dashboard = app.landed.asgi(auth=lambda _: Operator("sam", read_only=True))
    transport = httpx.ASGITransport(dashboard)
    async with app, httpx.AsyncClient(transport=transport, base_url="http://tests") as page:
        seen = (await page.get("/api/incidents")).json()["digest"]
        held = asyncio.create_task(page.get("/api/incidents", params={"seen": seen}))
        await app.deliver("paid", {"iban": IBAN})
        await app.work()
        update = (await held).text
    assert "Error" in update
    assert "no such column" not in update
    assert IBAN not in update
