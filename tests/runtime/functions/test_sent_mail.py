"""With the default retries, a run that has handed a mail to a server is not repeated."""

from __future__ import annotations

import asyncio
import logging
import smtplib
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import suppress
from datetime import timedelta
from functools import partial
from typing import Any

import httpx
import pytest
from sqlalchemy import select
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from landed import Batch, Rejected, Result, Retry, Snooze
from landed.base.task_errors import RetryTransactionError
from landed.providers import Smtp
from landed.testing import eager, harness
from tests.support.databases import on_postgres, on_sqlite
from tests.support.mail import MailServer
from tests.support.sample_app import SampleApp, until
from tests.support.virtual_time import Fleet, Process

REPLIES = {"busy": 451, "unknown": 550, "closing": 421, "silent": 0}
WAITS = "sent a mail before it ended"


async def list_texts(app: SampleApp) -> list[str]:
    return [incident["description"] for incident in await app.incidents()]


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["job", "handler", "done"])
@pytest.mark.parametrize("atomic", [True, False])
async def test_a_run_that_fails_after_its_mail_waits_for_an_operator(app_db, kind, atomic):
    app, server, bugs = SampleApp(app_db), MailServer(), [KeyError()]

    def invoice(argument: Any) -> None:
        server.send("ann")
        if bugs:
            raise bugs[0]

    def in_session(argument: Any, db: Session) -> None:
        invoice(argument)

    task = app.landed.effect(name="pay", key="{n}", on_unknown="incident")(lambda api, n: None)
    register = {"job": app.landed.job, "done": task.done}.get(kind)
    decorate = register(atomic=atomic) if register else app.stripe.on("x", atomic=atomic)
    registered = decorate(in_session if atomic else invoice)
    async with app:
        if kind == "handler":
            await app.deliver("x", {})
        else:
            app.enqueue(registered if kind == "job" else task, 7)
        await app.retry(3)
        (incident,) = await app.incidents()
        assert (server.accepted, WAITS in incident["description"]) == (["ann"], True)
        bugs.clear()
        await app.resolve(incident, "retry")
        assert (server.accepted, await app.incidents()) == (["ann", "ann"], [])


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize(
    ("recipients", "error", "options", "is_repeated"),
    [
        (["busy"], None, {}, True),
        (["unknown"], KeyError(), {}, True),
        (["closing"], None, {}, True),
        (["ann"], KeyError(), {"retries": 5}, True),
        (["ann", "busy"], None, {}, False),
        (["ann", "closing"], None, {}, False),
        (["silent"], None, {}, False),
        (["ann"], Retry(after=1), {}, False),
        (["ann"], Snooze(after=1), {}, False),
        (["ann"], RetryTransactionError("a deadlock"), {}, False),
    ],
)
async def test_only_a_mail_that_may_be_accepted_stops_the_default_retries(
    app_db, recipients, error, options, is_repeated
):
    app, server, runs = SampleApp(app_db), MailServer(REPLIES), []

    @app.landed.job(**options)
    def invoice(db: Session) -> None:
        runs.append(1)
        with suppress(*[smtplib.SMTPDataError] * bool(error)):
            server.send(*recipients)
        raise error

    async with app:
        app.enqueue(invoice)
        await app.retry(3)
        assert (len(runs) > 1, len(await app.incidents())) == (is_repeated, not is_repeated)


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize("has_thread", [False, True])
async def test_the_mails_of_logging_and_of_hooks_do_not_count(app_db, has_thread):
    app, server, runs, threads = SampleApp(app_db), MailServer(), [], []
    logger, handler = logging.Logger("shop"), logging.Handler()  # noqa: LOG001

    def send_in_thread(_record) -> None:
        threads.append(threading.Thread(target=server.send, args=["admin"]))
        threads[-1].start()
        threads[-1].join()

    handler.emit = send_in_thread if has_thread else lambda _record: server.send("admin")
    logger.addHandler(handler)

    @app.landed.around
    def mail_admins(attempt):
        try:
            yield
        finally:
            server.send("admin")

    @app.landed.job
    def export(db: Session) -> None:
        runs.append(logger.error("the index is down"))
        raise ConnectionError

    async with app:
        app.enqueue(export)
        await app.retry(2)
        assert (len(runs) > 1, server.accepted) == (True, ["admin"] * 2 * len(runs))


def in_executor(*call):
    loop = asyncio.get_running_loop()

    def call_once_awaited():
        # This server has no network, so its whole mail could precede the return of run_in_executor.
        asyncio.run_coroutine_threadsafe(asyncio.sleep(0), loop).result()
        call[0](*call[1:])

    return loop.run_in_executor(None, call_once_awaited)


def gathered(*call):
    return asyncio.gather(in_executor(*call))


async def awaited_after_its_end(send, *to):
    may_send, is_sent = threading.Event(), threading.Event()
    future = asyncio.get_running_loop().run_in_executor(
        None, lambda: (may_send.wait(30), send(*to), is_sent.set())
    )
    may_send.set()
    is_sent.wait(30)  # blocks the loop
    await future


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize("atomic", [True, False])
@pytest.mark.parametrize(
    "in_thread", [asyncio.to_thread, in_executor, gathered, awaited_after_its_end]
)
async def test_the_mail_of_a_thread_counts_for_its_own_async_job(app_db, atomic, in_thread):
    app, server, runs = SampleApp(app_db, "sqlite+aiosqlite"), MailServer(), []

    async def invoice(to: str) -> None:
        runs.append(to)
        await in_thread(server.send, *to.split())
        raise KeyError

    async def in_session(db: AsyncSession, to: str) -> None:
        await invoice(to)

    job = app.landed.job(atomic=atomic)(in_session if atomic else invoice)
    async with app:
        async with app.sessions.begin() as db:
            await job.later_many(db, [("ann",), ("",)])
        await app.retry(2)
        assert (server.accepted, runs.count("") > 1) == (["ann"], True)


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize("way", ["own pool", "shared pool", "thread", "forgotten"])
async def test_the_mail_of_a_thread_counts_for_the_job_that_starts_it_or_waits_for_it(
    app_db, way, request
):
    # Over a real network, the job would be waiting long before the mail's last command.
    request.addfinalizer(partial(sys.setswitchinterval, sys.getswitchinterval()))
    sys.setswitchinterval(5)
    app, server, has_ended = SampleApp(app_db), MailServer(), threading.Event()

    @app.landed.around
    def end_run(attempt):
        try:
            yield
        finally:
            has_ended.set()

    @app.landed.job
    def invoice(db: Session) -> None:
        if way == "own pool":
            with ThreadPoolExecutor() as pool:
                pool.submit(server.send, "ann")
        elif way == "shared pool":
            wait([shared.submit(server.send, "ann")])
        elif way == "thread":
            (thread := threading.Thread(target=server.send, args=["ann"])).start()
            thread.join()
        else:
            threading.Thread(target=lambda: has_ended.wait(30) and server.send("ann")).start()
        raise KeyError

    with ThreadPoolExecutor(1) as shared:
        shared.submit(int).result()
        async with app:
            app.enqueue(invoice)
            await app.retry(2)
            assert (server.accepted, len(await app.incidents())) == (["ann"], 1)


@on_sqlite
async def test_the_mail_of_a_route_does_not_count_for_a_job_beside_it(app_db):
    app, server, runs = SampleApp(app_db), MailServer(), []
    has_started, is_sent = threading.Event(), threading.Event()

    @app.landed.job
    def export(db: Session) -> None:
        with ThreadPoolExecutor() as downloads:
            runs.append(downloads.submit(lambda: has_started.set() or is_sent.wait(30)).result())
        raise ConnectionError

    def route():
        has_started.wait(30)
        with ThreadPoolExecutor() as pool:
            pool.submit(server.send, "ann")
        is_sent.set()

    async with app:
        app.enqueue(export)
        await asyncio.gather(in_executor(route), app.retry(2))
        assert (server.accepted, len(runs) > 1, await app.incidents()) == (["ann"], True, [])


@on_sqlite
async def test_the_mail_of_an_async_route_does_not_count_for_a_job_on_its_loop(app_db):
    app, server, runs = SampleApp(app_db), MailServer(), []
    has_started, is_sent = asyncio.Event(), asyncio.Event()

    @app.landed.job(atomic=False)
    async def export() -> None:
        has_started.set()
        runs.append(await is_sent.wait())
        raise ConnectionError

    async def route():
        await has_started.wait()
        server.send("ann")
        is_sent.set()

    async with app:
        app.enqueue(export)
        await asyncio.gather(route(), app.retry(2))
        assert (len(runs) > 1, await app.incidents()) == (True, [])


@on_sqlite
async def test_an_effects_mail_about_its_failed_write_does_not_end_its_retries(app_db):
    app, server, statuses = SampleApp(app_db), MailServer(), [200, 429]
    app.responses = lambda _: httpx.Response(statuses.pop())

    @app.landed.effect(app.api, key=None)
    def charge(api) -> None:
        if api.post("/charges").is_error:
            server.send("admin")

    async with app:
        app.enqueue(charge)
        await app.retry(3)
        assert (statuses, await app.incidents()) == ([], [])


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize("kind", ["job", "effect"])
@pytest.mark.parametrize("in_thread", [asyncio.to_thread, in_executor])
async def test_a_mail_that_is_on_its_way_when_another_fails_is_not_repeated(
    app_db, kind, in_thread
):
    app, server = SampleApp(app_db, "sqlite+aiosqlite"), MailServer(REPLIES)
    has_connected, has_failed = threading.Event(), threading.Event()

    def send_slowly() -> None:
        with server.connect() as smtp:
            smtp.ehlo()
            has_connected.set()
            has_failed.wait(30)
            smtp.sendmail("shop", "ann", "Your invoice")

    def fail() -> None:
        has_connected.wait(30)
        server.send("busy")

    async def invoices() -> None:
        try:
            await asyncio.gather(in_thread(send_slowly), in_thread(fail))
        finally:
            asyncio.get_running_loop().call_later(0.05, has_failed.set)

    async def effect(api) -> None:
        await invoices()

    task = (
        app.landed.job(atomic=False)(invoices)
        if kind == "job"
        else app.landed.effect(Smtp(), key=None, on_unknown="incident")(effect)
    )
    async with app:
        async with app.sessions.begin() as db:
            await task.later(db)
        await app.retry(2)
        assert (server.accepted, len(await app.incidents())) == (["ann"], 1)


@on_sqlite
async def test_a_refused_mail_is_retried_although_its_thread_has_left_the_connection_open(app_db):
    app, server = SampleApp(app_db), MailServer({"ann": 451})
    smtp = server.connect()

    @app.landed.job(atomic=False)
    async def invoice() -> None:
        try:
            await asyncio.to_thread(smtp.sendmail, "shop", "ann", "Your invoice")
        finally:
            server.replies.clear()

    async with app:
        app.enqueue(invoice)
        await app.retry(2)
        assert (server.accepted, await app.incidents()) == (["ann"], [])


@on_sqlite
async def test_an_effect_does_not_resend_the_mail_of_its_pool(app_db):
    app, server = SampleApp(app_db), MailServer(REPLIES)

    @app.landed.effect(Smtp(), key=None, on_unknown="incident")
    def digest(api) -> None:
        with ThreadPoolExecutor(1) as pool:
            list(pool.map(server.send, ["ann", "busy"]))

    async with app:
        app.enqueue(digest)
        await app.retry(3)
        assert (server.accepted, len(await app.incidents())) == (["ann"], 1)


@on_postgres
async def test_a_batch_that_fails_after_a_mail_does_not_run_its_items_alone(app_db):
    app, server = SampleApp(app_db), MailServer(REPLIES)

    @app.landed.job(batch=10)
    def invoice(batch: Batch[str], db: Session) -> None:
        server.send(*batch)

    async with app:
        with app.sessions.begin() as db:
            invoice.later_many(db, [("ann",), ("busy",), ("bob",)])
        await app.retry(2)
        assert (server.accepted, [one["count"] for one in await app.incidents()]) == (["ann"], [3])


@pytest.mark.slow
@pytest.mark.parametrize("is_mail_first", [True, False])
async def test_a_thread_that_outlasts_its_timeout_causes_no_second_mail(app_db, is_mail_first):
    app, server, may_end, ends = SampleApp(app_db), MailServer(), threading.Event(), []

    @app.landed.job(timeout=0.3)
    def invoice(db: Session) -> None:
        try:
            if is_mail_first:
                server.send("ann")
            may_end.wait(30)
            if not is_mail_first:
                server.send("ann")
        finally:
            ends.append(1)

    async with app:
        app.enqueue(invoice)
        await app.work()
        may_end.set()
        await until(lambda: ends)
        await app.retry(2)
        assert (server.accepted, len(await app.incidents())) == (["ann"], is_mail_first)


@pytest.mark.parametrize("atomic", [True, False])
async def test_a_shutdown_does_not_repeat_a_mail(app_db, atomic):
    driver = "postgresql+asyncpg" if app_db.is_postgres else "sqlite+aiosqlite"
    app, server = SampleApp(app_db, driver), MailServer()

    async def invoice() -> None:
        server.send("ann")
        if len(server.accepted) == 1:
            await asyncio.Event().wait()

    async def in_session(db: AsyncSession) -> None:
        await invoice()

    job = app.landed.job(atomic=atomic)(in_session if atomic else invoice)
    async with app:
        async with app.sessions.begin() as db:
            await job.later(db)
        worker = app.landed.worker(grace=0.01)
        running = asyncio.create_task(worker.run())
        await until(lambda: server.accepted)
        worker.stop()
        await running
        await app.retry()
        assert (server.accepted, [WAITS in one for one in await list_texts(app)]) == (
            ["ann"],
            [True],
        )


@pytest.mark.slow
@pytest.mark.parametrize("workers", [1, 3])
@pytest.mark.parametrize("atomic", [True, False])
def test_an_outage_of_the_database_does_not_repeat_a_mail(simulate, atomic, workers):
    server = MailServer()

    async def start(fleet: Fleet) -> tuple[Process, Any]:
        process = Process(fleet)

        def invoice() -> None:
            server.send("ann")
            if len(server.accepted) == 1:
                fleet.machine.outage_until_s = fleet.machine.now_s() + 40
            with process.sessions() as db:
                db.execute(select(1))

        def in_session(db: Session) -> None:
            invoice()

        job = process.landed.job(atomic=atomic)(in_session if atomic else invoice)
        fleet.processes.append(process)
        await process.call(process.start_worker(is_embedded=False))
        return process, job

    async def scenario(fleet: Fleet) -> None:
        *_, (process, job) = [await start(fleet) for _ in range(workers)]
        with process.sessions.begin() as db:
            job.later(db)
        await asyncio.sleep(120)
        assert (server.accepted, len(await fleet.incidents())) == (["ann"], 1)

    simulate(scenario)


@on_sqlite
@pytest.mark.parametrize("tool", ["harness", "eager"])
async def test_the_testing_tools_do_not_repeat_a_mail(app_db, tool):
    app, server = SampleApp(app_db), MailServer()

    @app.landed.job
    def invoice(db: Session) -> None:
        server.send("ann")
        raise KeyError

    if tool == "eager":
        with eager(app.landed), pytest.raises(KeyError):
            app.enqueue(invoice)
    else:
        with app_db.engine.connect() as conn, conn.begin():
            async with harness(app.landed, conn) as h:
                app.enqueue(invoice)
                with pytest.raises(KeyError):
                    await h.settle()
                await h.settle(after=timedelta(days=4))
    app.sessions.kw["bind"].dispose()
    assert server.accepted == ["ann"]


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize(
    ("recipients", "on_unknown", "accepted", "outcomes"),
    [
        ("ann busy", "incident", ["ann"], []),
        ("ann unknown", "incident", ["ann"], []),
        ("ann caught", "incident", ["ann"], []),
        ("ann unknown", "retry", ["ann"], []),
        ("ann busy", "retry", ["ann", "ann", "busy"], [True]),
        ("busy", "incident", ["busy"], [True]),
        ("closing", "incident", ["closing"], [True]),
        ("caught", "incident", [], [False]),
    ],
)
async def test_an_error_about_an_effects_last_mail_proves_nothing_about_earlier_ones(
    app_db, recipients, on_unknown, accepted, outcomes
):
    app, server, results = SampleApp(app_db), MailServer(REPLIES | {"caught": 550}), []

    @app.landed.effect(Smtp(), key="{to}", on_unknown=on_unknown)
    def digest(api, to: str) -> None:
        try:
            server.send(*to.split())
        except smtplib.SMTPDataError:
            server.replies.clear()
            if "caught" not in to:
                raise
        else:
            return
        raise Rejected("bad_address")

    @digest.done
    def sent(result: Result, db: Session) -> None:
        results.append(result.succeeded)

    async with app:
        app.enqueue(digest, recipients)
        await app.retry(3)
        assert (server.accepted, results) == (accepted, outcomes)
        kinds = [incident["kind"] for incident in await app.incidents()]
        assert kinds == ([] if outcomes else ["error_after_mail"])


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize("status", [429, 200])
@pytest.mark.parametrize("options", [{}, {"retries": 5}, {"on_unknown": "retry"}])
async def test_an_effect_that_mails_before_its_write_is_repeated_only_if_it_allows_that(
    app_db, status, options
):
    app, server, statuses = SampleApp(app_db), MailServer(), [200, status]
    app.responses = lambda _: httpx.Response(statuses.pop())

    @app.landed.effect(app.api, key=None, **options)
    def welcome(api) -> None:
        server.send("ann")
        api.post("/contacts")

    async with app:
        app.enqueue(welcome)
        await app.retry(3)
        kinds = [incident["kind"] for incident in await app.incidents()]
    has_failed = status != 200
    assert len(server.accepted) == 1 + (has_failed and bool(options))
    assert kinds == ["error_after_mail"] * (has_failed and not options)


@on_sqlite
async def test_a_mail_about_a_decline_leaves_an_sdks_rejection_final(app_db):
    app, server = SampleApp(app_db), MailServer()

    @app.landed.effect(app.api, key=None, on_unknown="incident")
    def charge(api) -> None:
        server.send("ann")
        raise Rejected("declined")

    async with app:
        handle = app.enqueue(charge)
        await app.retry(2)
        assert ((await charge.get(handle)).succeeded, server.accepted) == (False, ["ann"])


ENQUEUES = """
import sys
from sqlalchemy import create_engine
from sqlalchemy.orm import sessionmaker
from landed import Landed

hooks = []
sys.addaudithook(lambda event, _: event == "sys.addaudithook" and hooks.append(event))
landed = Landed("tests", sessions := sessionmaker(create_engine(sys.argv[1])))
job = landed.job(name="job", atomic=False)(lambda: None)
with sessions.begin() as db:
    job.later(db), job.later(db)
print(len(hooks))
import asyncio
asyncio.run(landed.worker().run_until_idle())
print(len(hooks))
"""


@pytest.mark.slow
@on_sqlite
def test_only_a_process_that_runs_a_task_gets_the_audit_hook(app_db):
    command = [sys.executable, "-c", ENQUEUES, app_db.url]
    assert subprocess.check_output(command, text=True).split() == ["0", "1"]
