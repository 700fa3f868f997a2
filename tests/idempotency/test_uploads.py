"""An upload that Landed waits for has a deadline, and all of them have one limit."""

import asyncio
from contextlib import asynccontextmanager

import httpx
import pytest
from fastapi import FastAPI, Request

from landed.fastapi import install
from landed.http import bodies
from landed.idempotency import spools
from tests.support.sample_app import SampleApp

DATABASES = ["sqlite"]
MIB = 1024 * 1024


@asynccontextmanager
async def serve(app_db):
    app, web = SampleApp(app_db), FastAPI()

    @web.post("/files")
    @app.landed.once
    async def save(request: Request):
        return len(await request.body())

    install(app.landed, web, worker=False)

    async def send(key, size, stall=None):
        async def chunks():
            yield bytes(size - 1)
            if stall is not None:
                await stall()
            yield b"!"

        headers = {"idempotency-key": key * 20, "content-length": str(size)}
        return await client.post("/files", content=chunks(), headers=headers)

    async with (
        app,
        httpx.AsyncClient(transport=httpx.ASGITransport(web), base_url="http://shop") as client,
    ):
        yield send


@pytest.mark.parametrize("size", [100, 3 * MIB])
async def test_a_body_that_stops_gets_408_and_uses_no_key(app_db, monkeypatch, size):
    monkeypatch.setattr(bodies, "PROGRESS_S", 0.2)
    async with serve(app_db) as upload:
        assert (await upload("a", size, asyncio.Event().wait)).status_code == 408
        assert (await upload("a", size)).json() == size


@pytest.mark.parametrize(("idle_s", "statuses"), [(60, (200, 503)), (0, (503, 200))])
async def test_beyond_the_total_an_idle_upload_gives_way_and_an_active_one_does_not(
    app_db, monkeypatch, idle_s, statuses
):
    monkeypatch.setattr(spools, "TOTAL_BYTES_MAX", 5 * MIB)
    monkeypatch.setattr(spools, "_IDLE_S", idle_s)
    responses = []

    async def upload_another():
        responses.append(await upload("b", 3 * MIB))

    async with serve(app_db) as upload:
        first = await upload("a", 3 * MIB, upload_another)
        assert (first.status_code, responses[0].status_code) == statuses
        assert [(await upload(key, 3 * MIB)).json() for key in "ab"] == [3 * MIB] * 2
