"""What a read-only operator and an alert see of an error whose message quotes a payload."""

import json

import httpx
import pytest
from pydantic import BaseModel

from landed import Operator, ReceivedEvent, Result, Retry
from tests.support.async_drivers import EACH_WAY
from tests.support.sample_app import SampleApp

IBAN = "DE00123456789"


class Payee(BaseModel):
    iban: str
    country: str


def reject(payee):
    raise ValueError(f"{payee['iban']} is closed")


def build(app_db, driver, pages):
    app = SampleApp(app_db, driver)
    app.landed.on_incident(pages.append)

    @app.landed.job(key="parked", retries=0, atomic=False)
    def parked(payee: dict) -> None:
        Payee.model_validate(payee)

    @app.landed.job(key="retrying", atomic=False, backoff=3600)
    def retrying(payee: dict) -> None:
        try:
            reject(payee)
        except ValueError as e:
            raise Retry from e

    @app.landed.effect(app.api, key="broken")
    def broken(api, payee: dict):
        return api.post("/payees", json=Payee.model_validate(payee))

    @app.landed.effect(app.api, key="sent")
    def sent(api, payee: dict):
        return api.post("/payees")

    @sent.done(retries=0, atomic=False)
    def recorded(result: Result) -> None:
        reject(result.arguments["payee"])

    @app.stripe.on("handled", retries=0, atomic=False)
    def handle(event: ReceivedEvent) -> None:
        reject(event.object)

    @app.stripe.on("invalid", atomic=False)
    def validate(event: ReceivedEvent[Payee]) -> None: ...

    return app, (parked, retrying, broken, sent)


async def read_everything(app, operator):
    transport = httpx.ASGITransport(app.landed.asgi(auth=lambda _: operator))
    async with httpx.AsyncClient(transport=transport, base_url="https://localhost/api") as client:
        incidents = (await client.get("incidents")).json()
        activity = (await client.get("activity")).json()
        paths = [f"activity/{item['id']}" for item in activity["items"]]
        for incident in incidents["incidents"]:
            paths += [f"incidents/{incident['id']}/items", f"find?q={incident['subject']}"]
        responses = [await client.get(path) for path in paths]
    assert len(incidents["incidents"]) == 5
    assert all(response.is_success for response in responses)
    return json.dumps([incidents, activity, *(response.json() for response in responses)])


@pytest.mark.slow
@EACH_WAY
async def test_only_an_operator_with_full_access_sees_a_message(app_db, way):
    pages = []
    driver = None if way == "sync" else way
    app, tasks = build(app_db, driver, pages)

    def enqueue(db):
        for task in tasks:
            task.later(db, {"iban": IBAN})

    async with app:
        if driver:
            async with app.sessions.begin() as db:
                await db.run_sync(enqueue)
        else:
            with app.sessions.begin() as db:
                enqueue(db)
        for type in "handled", "invalid":
            assert await app.deliver(type, {"iban": IBAN}, f"evt_{type}") == 200
        await app.work()
        await app.deliver_pages()
        assert IBAN in await read_everything(app, Operator("ann"))
        shown = await read_everything(app, Operator("support", read_only=True))
    for text in shown, json.dumps(pages):
        assert IBAN not in text
        assert "ValidationError" in text
        assert "test_error_texts.py" in text
