"""``once(on_unknown="retry")`` under a timeout middleware, and right after a response."""

import asyncio
import threading
from functools import wraps

import httpx
import pytest
from fastapi import BackgroundTasks, FastAPI, Response
from sqlalchemy import event
from sqlalchemy.engine import Engine

from landed import ConfigurationError, Landed
from landed.fastapi import install


def test_an_invalid_on_unknown_raises_with_the_choices(shop):
    with pytest.raises(ConfigurationError, match='"incident" or "retry", not True'):
        shop.once(on_unknown=True)


async def test_a_key_stays_in_use_until_a_function_that_outlives_its_request_ends(shop):
    app = FastAPI()
    landed = Landed("tests", shop.engine, caller="ann", duplicate_wait=0)
    started = threading.Event()
    may_end = threading.Event()
    ended = threading.Event()

    def time_out_first_request(app):
        async def serve(*connection):
            if started.is_set():
                return await app(*connection)
            request = asyncio.create_task(app(*connection))
            await asyncio.to_thread(started.wait, 30)
            request.cancel()
            return await Response(status_code=504)(*connection)

        return serve

    @landed.once(on_unknown="retry")
    def pay():
        if not started.is_set():
            started.set()
            may_end.wait(30)

    @app.post("/")
    @wraps(pay)
    def observed(**arguments):
        pay(**arguments)
        ended.set()

    app.add_middleware(time_out_first_request)
    install(landed, app, worker=False)
    async with httpx.AsyncClient(
        transport=httpx.ASGITransport(app), headers={"idempotency-key": "k"}
    ) as http:
        statuses = [(await http.post("http://shop/")).status_code for _ in "ab"]
        may_end.set()
        await asyncio.to_thread(ended.wait, 30)
        statuses.append((await http.post("http://shop/")).status_code)
    await landed.close()
    assert statuses == [504, 409, 200]


async def test_a_retry_runs_if_it_arrives_before_the_failure_is_stored(shop):
    has_looked = threading.Event()
    retries = []

    def observe(_conn, _cursor, statement, *_):
        if "is_unknown" in statement:
            has_looked.set()

    async def retry_at_once():
        retries.append(asyncio.create_task(shop.post()))
        await asyncio.to_thread(has_looked.wait, 30)

    @shop.route("/")
    @shop.once(on_unknown="retry")
    def pay(background: BackgroundTasks):
        if retries:
            return Response(status_code=201)
        background.add_task(retry_at_once)
        return Response(status_code=503)

    event.listen(Engine, "after_cursor_execute", observe)
    try:
        assert (await shop.post()).status_code == 503
        assert (await retries[0]).status_code == 201
    finally:
        event.remove(Engine, "after_cursor_execute", observe)
