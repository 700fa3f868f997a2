"""``crash_test`` finds the commits of both forms, and retries a request that a crash interrupts."""

from types import SimpleNamespace

import httpx
import pytest
from fastapi import FastAPI
from sqlalchemy import create_engine, text
from sqlalchemy.orm import sessionmaker

from landed import Landed
from landed.fastapi import install
from landed.testing import crash_test
from tests.idempotency.shop import write


@pytest.mark.slow
@pytest.mark.parametrize(
    ("form", "ends"), [("run", {(200, 1)}), ("once", {(200, 1), (500, 0), (500, 1)})]
)
async def test_a_retry_after_a_crash_at_each_commit_never_writes_twice(tmp_path, form, ends):
    seen, statuses = set(), []

    def create(number):
        sessions = sessionmaker(create_engine(f"sqlite:///{tmp_path}/{number}.db"))
        with sessions.kw["bind"].connect() as conn:
            conn.exec_driver_sql("CREATE TABLE IF NOT EXISTS notes (what text)")
        app, landed = FastAPI(), Landed("shop", sessions, caller="anonymous", unknown_after=0)
        install(landed, app)

        @app.post("/once")
        @landed.once
        async def once():
            with sessions.begin() as db:
                write(db, "tea")

        @app.post("/run")
        async def run(key=landed.idempotency_key()):
            with sessions() as db:
                landed.run_sync(write, key, db, "tea")

        return SimpleNamespace(landed=landed, app=app, sessions=sessions)

    async def order(shop):
        async with httpx.AsyncClient(transport=httpx.ASGITransport(shop.app)) as http:
            response = await http.post(f"http://shop/{form}", headers={"Idempotency-Key": "k"})
        statuses.append(response.status_code)

    def check(shop):
        with shop.sessions() as db:
            seen.add((statuses[-1], db.scalar(text("SELECT count(*) FROM notes"))))

    assert await crash_test(create, order, check)
    assert seen == ends
