"""``retry_on=`` names the only errors after which a function starts again. test_non_atomic_caller_at_most_once.py has the crashes."""

from __future__ import annotations

import asyncio
from typing import Any

import flask
import pytest
from flask_sqlalchemy import SQLAlchemy
from sqlalchemy.orm import Session

from landed import ConfigurationError, Landed, Retry, Snooze
from landed.flask import init_app
from tests.support.async_drivers import EACH_WAY
from tests.support.databases import on_sqlite
from tests.support.sample_app import SampleApp

ERRORS = {
    "named": (ConnectionError(), 3),
    "subclass": (ConnectionRefusedError(), 3),
    "second name": (EOFError(), 3),
    "retry": (Retry(after=1), 3),
    "base class": (OSError(), 1),
    "bug": (KeyError(), 1),
    "group": (ExceptionGroup("", [ConnectionError()]), 1),
}
"""Each error, with the number of times that a function with two retries starts."""
OPTIONS: dict[str, Any] = {"atomic": False, "retries": 2, "retry_on": (ConnectionError, EOFError)}


async def enqueue(app: SampleApp, task: Any, *arguments: object) -> None:
    def commit() -> None:
        with Session(app.db.engine) as db, db.begin():
            task.later(db, *arguments)

    await asyncio.to_thread(commit)


@pytest.mark.slow
@EACH_WAY
async def test_only_named_errors_start_a_job_a_handler_or_a_done_function_again(app_db, way):
    app = SampleApp(app_db, None if way == "sync" else way)
    starts: dict[tuple[str, str], int] = {}

    def failing(kind: str, read_case: Any) -> Any:
        def fail(argument: Any) -> None:
            case = read_case(argument)
            starts[kind, case] = starts.get((kind, case), 0) + 1
            raise ERRORS[case][0]

        async def fail_async(argument: Any) -> None:
            fail(argument)

        return fail if way == "sync" else fail_async

    @app.landed.effect(app.api, key="{case}")
    def ship(api: Any, case: str) -> Any:
        return api.post("/parcels")

    job = app.landed.job(name="job", **OPTIONS)(failing("job", str))
    app.stripe.on("paid", name="handler", **OPTIONS)(failing("handler", lambda event: event.id))
    ship.done(name="done", **OPTIONS)(failing("done", lambda result: result.key))
    async with app:
        for case in ERRORS:
            await enqueue(app, job, case)
            await enqueue(app, ship, case)
            assert await app.deliver("paid", {}, case) == 200
        await app.retry(5)
        assert sum(incident["count"] for incident in await app.incidents()) == 3 * len(ERRORS)
    kinds = "job", "handler", "done"
    assert starts == {(kind, case): count for kind in kinds for case, (_, count) in ERRORS.items()}


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize(("retry_on", "starts"), [(ConnectionError, 1), (TimeoutError, 2)])
async def test_a_timeout_is_retried_only_if_it_is_named(app_db, retry_on, starts):
    app, calls = SampleApp(app_db), []

    @app.landed.job(atomic=False, retries=1, retry_on=retry_on, timeout=0.01)
    async def upload() -> None:
        calls.append(None)
        await asyncio.Event().wait()

    async with app:
        app.enqueue(upload)
        await app.retry(3)
        assert (len(calls), len(await app.incidents())) == (starts, 1)


@on_sqlite
async def test_snooze_waits_and_an_operator_can_retry_an_error_that_is_not_named(app_db):
    app, errors = SampleApp(app_db), [KeyError(), Snooze(after=60)]

    @app.landed.job(atomic=False, retry_on=Retry, key="{order}")
    def mail(order: int) -> None:
        if errors:
            raise errors.pop()

    async with app:
        app.enqueue(mail, 1)
        await app.retry(4)
        (incident,) = await app.incidents()
        assert (errors, (await mail.get(1)).state) == ([], "parked")
        await app.resolve(incident, "retry")
        assert (await mail.get(1)).state == "done"


def test_a_flask_job_is_retried_only_after_its_named_error(app_db):
    app = flask.Flask("shop")
    app.config["SQLALCHEMY_DATABASE_URI"] = app_db.url
    landed, errors = Landed("tests", db := SQLAlchemy(app)), [None, KeyError(), ConnectionError()]

    @landed.job(atomic=False, retry_on=ConnectionError, backoff=0)
    def mail() -> None:
        raise errors.pop()

    init_app(landed, app)
    with app.app_context():
        mail.later(db.session)
        db.session.commit()
    app.test_cli_runner().invoke(args=["landed", "worker", "--once"])
    with app.app_context():
        db.engine.dispose()
    assert (errors, len(app_db.incidents())) == ([None], 1)


@on_sqlite
def test_an_atomic_function_rejects_retry_on(app_db):
    def count(db: Session) -> None: ...

    with pytest.raises(ConfigurationError, match=r"count: retry_on= needs atomic=False.*Remove"):
        SampleApp(app_db).landed.job(retry_on=KeyError)(count)


@on_sqlite
@pytest.mark.parametrize(
    "value", [KeyError(), "KeyError", [KeyError], (KeyError, int), KeyboardInterrupt, bool, print]
)
def test_retry_on_rejects_what_is_no_exception_class(app_db, value):
    with pytest.raises(ConfigurationError, match=r"is invalid.*as in retry_on=\(ConnectionError"):
        SampleApp(app_db).landed.job(name="mail", atomic=False, retry_on=value)(lambda: None)
