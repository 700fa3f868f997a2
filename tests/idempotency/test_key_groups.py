"""Concurrent requests under ``once`` share commits, and each still has its own key and response."""

import asyncio
import random
from collections import Counter
from contextlib import asynccontextmanager
from functools import wraps

import httpx
import pytest
from fastapi import FastAPI
from sqlalchemy import text

from landed.fastapi import install
from tests.support.counting_proxy import CountingProxy
from tests.support.recording_app import App, scalar
from tests.support.sample_app import until

DATABASES = ["postgres"]
KEYS = "landed.landed_idempotency_keys"
OWN_SESSIONS = """SELECT count(*) FROM pg_stat_activity
  WHERE datname = current_database() AND query ~ '^\\s*UPDATE landed.landed_idempotency_keys'"""
pytestmark = pytest.mark.parametrize("driver", ["asyncpg", "psycopg"])


class Shop:
    def __init__(self):
        self.runs = Counter()
        self.may_respond = asyncio.Event()
        self.may_respond.set()
        self.client = None

    def order(self, n):
        return self.client.post(f"/orders/{n}", headers={"idempotency-key": f"key-{n:030}"})


@asynccontextmanager
async def open_shop(url, driver, decorate=lambda route: route):
    api, shop = FastAPI(), Shop()
    async with App(url, driver).started() as app:
        install(app.landed, api, worker=False)

        @api.post("/orders/{n}")
        @decorate
        @app.landed.once
        async def order(n: int) -> str:
            shop.runs[n] += 1
            await shop.may_respond.wait()
            return f"order {n} ü" + "." * (20_000 if n % 10 == 9 else 0)

        transport = httpx.ASGITransport(api)
        async with httpx.AsyncClient(transport=transport, base_url="http://shop") as shop.client:
            await shop.order(-1)
            yield shop


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(2))
async def test_each_key_runs_once_and_replays_its_own_response(app_db, driver, seed):
    numbers = random.Random(seed).choices(range(100), k=150)
    async with open_shop(app_db.url, driver) as shop:
        for _ in range(2):
            responses = await asyncio.gather(*map(shop.order, numbers))
            texts = [response.json().rstrip(".") for response in responses]
            assert texts == [f"order {n} ü" for n in numbers]
        assert shop.runs == Counter({-1, *numbers})
        assert all(response.headers["idempotent-replayed"] for response in responses)
    assert scalar(app_db, f"SELECT count(DISTINCT xmin::text) FROM {KEYS}") < len(shop.runs) / 2


async def test_a_locked_key_does_not_hold_up_the_rest_of_its_group(app_db, driver):
    async with open_shop(app_db.url, driver) as shop:
        shop.may_respond.clear()
        requests = [asyncio.create_task(shop.order(n)) for n in range(8)]
        await until(lambda: len(shop.runs) == 9)
        with app_db.engine.begin() as locker:
            locker.execute(text(f"SELECT FROM {KEYS} WHERE state = 'started' LIMIT 1 FOR UPDATE"))
            shop.may_respond.set()
            await until(lambda: sum(request.done() for request in requests) == 7)
        await asyncio.gather(*requests)
    assert scalar(app_db, f"SELECT count(*) FROM {KEYS} WHERE state = 'response'") == 9


def shielded(route):
    @wraps(route)
    async def call(**arguments):
        return await asyncio.shield(route(**arguments))

    return call


def find_writes():
    return [task for task in asyncio.all_tasks() if task.get_name() == "landed write"]


async def wait_for_write():
    while not find_writes():  # until the iteration before it starts
        await asyncio.sleep(0)


@pytest.mark.parametrize("decorate", [lambda route: route, shielded], ids=["plain", "shielded"])
async def test_a_request_that_is_cancelled_in_its_group_leaves_its_key_free(
    app_db, driver, decorate
):
    async with open_shop(app_db.url, driver, decorate) as shop:
        with app_db.engine.begin() as locker:
            locker.execute(text(f"LOCK {KEYS}"))  # the next group waits for this one
            earlier = [asyncio.create_task(shop.order(n)) for n in (11, 12)]
            await wait_for_write()
            await asyncio.sleep(0)
            requests = [asyncio.create_task(shop.order(n)) for n in range(8)]
            while len(find_writes()) < 2:  # as above
                await asyncio.sleep(0)
            requests[0].cancel()
            await asyncio.wait(requests[:1])
        await asyncio.wait([*earlier, *requests])
        await until(lambda: not find_writes())
        assert 0 not in shop.runs
        assert (await shop.order(0)).json() == "order 0 ü"


async def test_a_lone_request_that_is_cancelled_after_its_route_keeps_its_response(app_db, driver):
    async with open_shop(app_db.url, driver) as shop:
        shop.may_respond.clear()
        request = asyncio.create_task(shop.order(0))
        await until(lambda: 0 in shop.runs)
        shop.may_respond.set()
        await wait_for_write()
        request.cancel()
        assert ((await shop.order(0)).json(), shop.runs[0]) == ("order 0 ü", 1)


async def test_requests_that_got_no_connection_leave_nothing_to_delete(app_db, driver):
    with CountingProxy(app_db.url) as proxy:
        async with open_shop(proxy.url, driver) as shop:
            proxy.switch_to(None)
            proxy.completed.clear()
            await until(lambda: not scalar(app_db, OWN_SESSIONS))
            responses = await asyncio.gather(*map(shop.order, range(8)))
            assert {response.status_code for response in responses} == {503}
            proxy.switch_to(app_db.url)
    assert "DELETE" not in proxy.completed


async def test_a_lock_that_outlasts_the_deadline_leaves_a_lone_requests_key_free(
    app_db, driver, monkeypatch
):
    monkeypatch.setenv("LANDED_DATABASE_TIMEOUT", "1")
    async with open_shop(app_db.url, driver) as shop:
        for n in range(1, 9):  # so that the statement is prepared
            await shop.order(n)
        with app_db.engine.begin() as locker:
            locker.execute(text(f"LOCK {KEYS}"))
            assert (await shop.order(0)).status_code == 503
        with app_db.engine.begin() as conn:
            conn.execute(text(f"LOCK {KEYS}"))  # behind the abandoned statement
            assert conn.scalar(text(f"SELECT count(*) FROM {KEYS}")) == 9
        assert (await shop.order(0)).json() == "order 0 ü"
