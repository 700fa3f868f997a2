"""``landed erase --caller`` finds a caller's stored results, or reports that it has not."""

import asyncio
import sys
from dataclasses import replace
from types import SimpleNamespace
from typing import Annotated

import httpx
import pytest
from fastapi import FastAPI
from sqlalchemy import create_engine
from sqlalchemy.orm import Session

from landed import Key, Landed, Tenants
from landed.cli.app import run
from landed.fastapi import install
from tests.both_databases.webhooks.test_encryption import stored

pytestmark = [pytest.mark.real_loop, pytest.mark.usefixtures("digest_key")]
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


async def test_erasing_a_caller_without_its_tenant_fails_although_the_subject_matches(
    app_db, engine, capsys
):
    def activate(tenant):
        yield

    tenants = Tenants(current=lambda: "acme", activate=activate)
    landed = Landed("tests", engine, caller=lambda: 481, tenants=tenants)

    @landed.job(key="{user}")
    def welcome(db: Session, user: int):
        pass

    await store_result(landed, engine)
    with Session(engine) as db, db.begin():
        welcome.later(db, 481)
    await landed.worker().run_until_idle()
    await landed.close()
    erase = "erase", "user/481", "--caller", "481", "--yes", "--database", app_db.url
    assert await cli(*erase) == 1
    output = capsys.readouterr().out
    assert "1 job," in output
    assert "pass --tenant" in output
    assert await cli(*erase, "--tenant", "acme") == 0
    assert not is_stored(app_db)
