"""An operator resolves requests with an unknown outcome, and erases the data of a caller."""

import asyncio
import base64
import json
import sys
from collections import Counter
from dataclasses import replace
from types import SimpleNamespace
from typing import Annotated

import httpx
import pytest
from fastapi import FastAPI, Header, Response
from sqlalchemy import create_engine, make_url
from sqlalchemy.ext.asyncio import create_async_engine
from sqlalchemy.orm import Session

from landed import Key, Landed, Operator
from landed._internal import keys as payload_keys
from landed.fastapi import install
from tests.both_databases.internals import run
from tests.both_databases.webhooks.test_encryption import stored

CALLER, SECRET = "ann@example", "s3cret-token"
REVIEWED = {"reason": "checked the orders", "no_approver": True}


def current_user(x_user: Annotated[str, Header()]) -> str:
    return x_user


class Shop:
    """Its routes raise while ``failure`` is ``None``, and otherwise respond with that status."""

    def __init__(self, db, engine, **options):
        self.db, self.engine = db, engine
        self.landed = landed = Landed("tests", engine, caller=current_user, **options)
        self.starts, self.failure = Counter(), None
        self.started, self.may_end = asyncio.Event(), asyncio.Event()
        self.may_end.set()
        self.app = app = FastAPI()

        @app.post("/orders/{name}")
        @app.post("/refunds/{name}")
        @landed.once
        async def place(name: str):
            self.starts[name] += 1
            self.started.set()
            await self.may_end.wait()
            if self.failure is None:
                raise RuntimeError(name)
            return Response(name, self.failure)

        install(landed, app, auth=lambda _: Operator("bo"), worker=False)
        transport = httpx.ASGITransport(app, raise_app_exceptions=False)
        self.http = httpx.AsyncClient(transport=transport, base_url="http://shop")

    async def post(self, name, route="orders"):
        headers = {"idempotency-key": f"{route}-{name}", "x-user": CALLER}
        return await self.http.post(f"/{route}/{name}", headers=headers)

    async def get(self, path):
        return (await self.http.get(f"/landed/api/{path}")).json()

    async def incidents(self):
        return (await self.get("incidents"))["incidents"]

    async def act(self, incident, action, **more):
        body = {"action": action, "version": incident["version"], **REVIEWED, **more}
        return await self.http.post(f"/landed/api/incidents/{incident['id']}", json=body)

    async def cli(self, capsys, *words, url=None):
        capsys.readouterr()
        code = await asyncio.to_thread(run, [*words, "--database", url or self.db.url])
        return code, "".join(capsys.readouterr())

    def find(self, value):
        """Return the columns that contain a string."""
        columns = stored(self.db).items()
        return {name for name, values in columns if any(value.encode() in one for one in values)}


@pytest.fixture(params=["sync", "async"])
def engine_kind(request):
    return request.param


@pytest.fixture
def open_shop(app_db, engine_kind):
    class Opened:
        def __init__(self, **options):
            url = make_url(app_db.url)
            if engine_kind == "async":
                driver = "postgresql+asyncpg" if app_db.is_postgres else "sqlite+aiosqlite"
                engine = create_async_engine(url.set(drivername=driver))
            else:
                engine = create_engine(url)
            self.shop = Shop(app_db, engine, **options)

        async def __aenter__(self):
            await self.shop.landed.start()
            return self.shop

        async def __aexit__(self, *_):
            await self.shop.landed.close()
            if (closing := self.shop.engine.dispose()) is not None:
                await closing

    yield Opened
    payload_keys._HELD.clear()


sync_only = pytest.mark.parametrize("engine_kind", ["sync"])


async def test_retries_get_the_response_that_an_operator_has_stored(open_shop):
    async with open_shop() as shop:
        await shop.post("a")
        (incident,) = await shop.incidents()
        for invalid in ({}, {"status": 500}, {"status": 201, "result": "{"}):
            assert (await shop.act(incident, "respond", **invalid)).status_code == 422
        await shop.act(incident, "respond", status="201", result='{"id": 77}')
        retry = await shop.post("a")
        assert (retry.status_code, retry.json(), shop.starts) == (201, {"id": 77}, {"a": 1})
        assert await shop.incidents() == []


@sync_only
async def test_the_command_line_resolves_one_request_and_releases_the_group(open_shop, capsys):
    async with open_shop() as shop:
        for name in "abc":
            await shop.post(name)
        request_id = (await shop.post("a")).json()["request_id"]
        code, output = await shop.cli(capsys, "doctor")
        assert code == 1
        assert "requests with an unknown outcome: 3" in output
        _, output = await shop.cli(capsys, "incidents", "list", "--json")
        (group,) = json.loads(output)["incidents"]
        _, output = await shop.cli(capsys, "incidents", "show", group["id"])
        assert all(f"Path: /orders/{name}" in output for name in "abc")
        resolve, why = ("incidents", "resolve"), ("--reason", "checked", "--approver", "cy")
        response = ("respond", "--status", "402", "--body", '"declined"')
        assert (await shop.cli(capsys, *resolve, group["id"], *response, *why))[0] != 0
        name = f"request/{request_id[:12]}"
        assert (await shop.cli(capsys, *resolve, name, *response, *why))[0] == 0
        assert (await shop.cli(capsys, *resolve, group["id"], "release", *why))[0] == 0
        shop.failure = 201
        assert [(await shop.post(name)).status_code for name in "abc"] == [402, 201, 201]
        assert shop.find(request_id) >= {"landed_audit_log.after"}


async def test_a_worker_alerts_without_the_caller_and_the_path(open_shop):
    opened, alerts = open_shop(), []
    opened.shop.landed.on_incident(alerts.append)
    async with opened as shop:
        await shop.post(SECRET)
        await shop.landed.worker().run_until_idle()
        assert [one["function"] for one in alerts] == ["POST /orders/{name}"]
        assert CALLER not in str(alerts)
        assert SECRET not in str(alerts)


@sync_only
async def test_erasing_a_caller_leaves_no_copy_and_keeps_the_key(open_shop, capsys):
    async with open_shop() as shop:
        await shop.post(SECRET)
        await shop.post("other")
        await shop.landed.worker().run_until_idle()
        request_id = (await shop.post("other")).json()["request_id"]
        (match,) = (await shop.get(f"find?q={request_id}"))["found"]
        assert (await shop.act(match["incident"], "release-key")).status_code == 200
        assert shop.find(CALLER) == {"landed_idempotency_keys.caller"}
        assert (await shop.cli(capsys, "erase", "--caller", CALLER, "--yes"))[0] == 0
        assert shop.find(CALLER) == shop.find(SECRET) == set()
        (incident,) = await shop.incidents()
        assert [name for name, _ in incident["details"]] == ["Began"]
        assert (await shop.post(SECRET)).json()["code"] == "outcome_unknown"


@sync_only
async def test_admin_encrypt_covers_the_caller_and_the_path(open_shop, capsys, monkeypatch):
    async with open_shop() as shop:
        await shop.post(SECRET)
        assert shop.find(SECRET) == {"landed_idempotency_keys.path"}
    monkeypatch.setenv("LANDED_ENCRYPTION_KEYS", base64.b64encode(b"k" * 32).decode())
    payload_keys._HELD.clear()
    async with open_shop() as shop:
        assert (await shop.cli(capsys, "admin", "encrypt"))[0] == 0
        assert shop.find(CALLER) == shop.find(SECRET) == set()
        (incident,) = await shop.incidents()
        assert dict(incident["details"])["Path"] == f"/orders/{SECRET}"


# --- ``landed erase --caller``


EMAIL = "ann@example.com"


@pytest.fixture
def engine(app_db):
    engine = create_engine(app_db.url)
    yield engine
    engine.dispose()


@pytest.fixture
def empty_db(app_db, request, tmp_path):
    url = f"sqlite:///{tmp_path}/empty.db"
    if app_db.is_postgres:
        url = request.getfixturevalue("empty_postgres")
    db = replace(app_db, url=url, engine=create_engine(url))
    yield db
    db.engine.dispose()


async def cli(*words):
    return await asyncio.to_thread(run, list(words))


async def store_result(landed, engine):
    app = FastAPI()

    def read_email(db: Session) -> str:
        return EMAIL

    @app.post("/me")
    def me(key: Annotated[Key, landed.idempotency_key()]):
        with Session(engine) as db:
            return landed.run_sync(read_email, key, db)

    install(landed, app, worker=False)
    async with httpx.AsyncClient(transport=httpx.ASGITransport(app)) as http:
        response = await http.post("http://shop/me", headers={"idempotency-key": "k"})
    assert response.json() == EMAIL


def is_stored(db):
    return any(EMAIL.encode() in one for values in stored(db).values() for one in values)


@pytest.mark.parametrize("is_migrated", [False, True])
async def test_an_application_that_uses_only_run_erases_a_caller_with_app(
    empty_db, is_migrated, monkeypatch, capsys
):
    if is_migrated:
        assert await cli("migrate", "--database", empty_db.url) == 0
    landed = Landed("tests", empty_db.engine, caller=lambda: ("acme", 481))
    monkeypatch.setitem(sys.modules, "run_only", SimpleNamespace(landed=landed))
    await store_result(landed, empty_db.engine)
    erase = "erase", "--caller", "acme,481"
    assert await cli(*erase, "--yes", "--database", empty_db.url) == 2
    assert "--caller NAME --app" in capsys.readouterr().err
    assert await cli(*erase, "--app", "run_only:landed") == 0
    assert is_stored(empty_db)
    assert await cli(*erase, "--yes", "--app", "run_only:landed") == 0
    assert not is_stored(empty_db)
