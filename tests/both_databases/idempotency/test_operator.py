"""An operator finds the requests with an unknown outcome, and releases or resolves their keys."""

import asyncio
import base64
import json
from collections import Counter
from datetime import timedelta
from typing import Annotated

import httpx
import pytest
from fastapi import FastAPI, Header, Response
from sqlalchemy import create_engine, make_url, text
from sqlalchemy.ext.asyncio import create_async_engine

from landed import Landed, Operator
from landed._internal import keys as payload_keys
from landed.cli.app import run
from landed.fastapi import install
from tests.both_databases.webhooks.test_encryption import stored

pytestmark = [pytest.mark.real_loop, pytest.mark.usefixtures("digest_key")]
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


async def test_unknown_requests_form_one_incident_for_each_route_without_a_worker(open_shop):
    async with open_shop() as shop:
        assert await shop.incidents() == []
        await shop.post("a")
        shop.failure = 502
        await shop.post("b")
        await shop.post("c", "refunds")
        shop.failure = 404
        await shop.post("d")
        found = {one["function"]: one for one in await shop.incidents()}
        counts = {route: one["count"] for route, one in found.items()}
        assert counts == {"POST /orders/{name}": 2, "POST /refunds/{name}": 1}
        group = found["POST /orders/{name}"]
        assert f"({CALLER} at 20" in dict(group["details"])["Affected"]
        assert [one["action"] for one in group["actions"]] == ["release-key"]
        items = (await shop.get(f"incidents/{group['id']}/items"))["items"]
        details = {
            one["Path"]: one for one in (dict(item["incident"]["details"]) for item in items)
        }
        assert details["/orders/a"].keys() == {"Caller", "Path", "Began"}
        assert details["/orders/b"]["Responded with"] == "502"
        request_id = (await shop.post("a")).json()["request_id"]
        (match,) = (await shop.get(f"find?q={request_id}"))["found"]
        assert dict(match["incident"]["details"])["Path"] == "/orders/a"
        assert not shop.find("alerts"), "no worker would send an alert"


async def test_releasing_a_group_lets_retries_run_but_spares_a_request_that_joined_later(open_shop):
    async with open_shop() as shop:
        await shop.post("a")
        await shop.post("b")
        (seen,) = await shop.incidents()
        await shop.post("late")
        await shop.incidents()
        assert (await shop.act(seen, "release-key", reason="")).status_code == 422
        assert (await shop.act(seen, "release-key")).status_code == 200
        shop.failure = 201
        statuses = [(await shop.post(name)).status_code for name in ("a", "b", "late")]
        assert statuses == [201, 201, 500]
        assert shop.starts == {"a": 2, "b": 2, "late": 1}
        document = await shop.get("incidents")
        assert [one["count"] for one in document["incidents"]] == [1]
        (decision,) = document["ended"]
        assert (decision["by"], decision["reason"]) == ("bo", REVIEWED["reason"])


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


async def test_a_slow_request_that_responds_cannot_be_released_and_its_incident_closes(open_shop):
    async with open_shop(unknown_after=0.001, duplicate_wait=0) as shop:
        shop.failure = 201
        shop.may_end.clear()
        slow = asyncio.create_task(shop.post("a"))
        await shop.started.wait()
        while (await shop.post("a")).status_code == 409:
            pass
        (incident,) = await shop.incidents()
        shop.may_end.set()
        await slow
        assert (await shop.act(incident, "release-key")).status_code == 409
        assert await shop.incidents() == []
        assert ((await shop.post("a")).status_code, shop.starts) == (201, {"a": 1})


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


@sync_only
async def test_a_connection_that_cannot_write_still_lists_incidents(open_shop, app_db, capsys):
    if not app_db.is_postgres:
        pytest.skip("only PostgreSQL has read-only sessions")
    async with open_shop() as shop:
        await shop.post("a")
        await shop.incidents()
        await shop.post("b")
        with shop.engine.begin() as conn:
            name = shop.engine.url.database
            conn.execute(text(f'ALTER DATABASE "{name}" SET default_transaction_read_only = on'))
        _, output = await shop.cli(capsys, "incidents", "list")
        assert "has an unknown outcome" in output


async def test_a_worker_alerts_without_the_caller_and_the_path(open_shop):
    opened, alerts = open_shop(), []
    opened.shop.landed.on_incident(alerts.append)
    async with opened as shop:
        await shop.post(SECRET)
        await shop.landed.worker().run_until_idle()
        assert [one["function"] for one in alerts] == ["POST /orders/{name}"]
        assert CALLER not in str(alerts)
        assert SECRET not in str(alerts)


async def test_a_scrape_counts_the_incident(open_shop, monkeypatch):
    monkeypatch.setenv("LANDED_METRICS_TOKEN", "token")
    async with open_shop() as shop:
        await shop.post("a")
        scrape = await shop.http.get("/landed/metrics", headers={"authorization": "Bearer token"})
        (line,) = (one for one in scrape.text.splitlines() if one.startswith("landed_open_inc"))
        assert line.endswith(" 1.0")


@pytest.mark.parametrize("status", [201, None])
async def test_erasing_a_caller_covers_a_request_in_progress(open_shop, capsys, status):
    async with open_shop() as shop:
        shop.failure = status
        shop.may_end.clear()
        slow = asyncio.create_task(shop.post(SECRET))
        await shop.started.wait()
        assert (await shop.cli(capsys, "erase", "--caller", CALLER, "--yes"))[0] == 0
        shop.may_end.set()
        await slow
        assert shop.find(CALLER) == shop.find(SECRET) == set()
        assert ((await shop.post(SECRET)).status_code, shop.starts) == (status or 500, {SECRET: 1})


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


async def test_retention_keeps_an_unresolved_key(open_shop):
    async with open_shop() as shop:
        await shop.post("crashed")
        shop.failure = 502
        await shop.post("failed")
        shop.failure = 201
        await shop.post("done")
        assert await shop.landed.purge_responses(timedelta(0)) == 1
        await shop.landed.worker().run_until_idle()
        (group,) = await shop.incidents()
        assert dict(group["details"])["Affected"].count(CALLER) == 2
        assert (await shop.post("failed")).text == "failed"
        assert (await shop.post("crashed")).json()["code"] == "outcome_unknown"
