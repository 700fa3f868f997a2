"""``landed worker``: a worker, until SIGTERM."""

from __future__ import annotations

import asyncio
import json
import os
import signal
import threading
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, suppress
from typing import TYPE_CHECKING, Annotated, Final, NamedTuple

import typer

from landed.cli.loading import AppArgument, load_app
from landed.cli.log_lines import LogFormat
from landed.shared.errors import ConfigurationError, LandedError

if TYPE_CHECKING:
    from landed.app import Landed
    from landed.shared.instrumentation import EventCallback
    from landed.webhooks.worker import Worker

COUNTED_EVERY_S: Final = 15.0
STUCK_S: Final = 5.0
"""How long after the grace the process still waits before it exits anyway."""


class WorkOptions(NamedTuple):
    """What one worker was asked to do."""

    queues: tuple[str, ...] | None
    concurrency: int | None
    is_once: bool
    grace_s: float
    as_json: bool
    admin: str | None = None


def worker(
    target: AppArgument,
    *,
    queues: Annotated[
        str | None,
        typer.Option(
            envvar="LANDED_QUEUES",
            help="Only these, by comma: handle, publish, alert, effect, reconcile, rescue, replay, "
            "housekeeping; effect:NAME is one recipient's.",
        ),
    ] = None,
    concurrency: Annotated[
        int | None,
        typer.Option(
            envvar="LANDED_CONCURRENCY",
            min=1,
            help="Slots for handlers and jobs without their own concurrency= (default 8; SQLite "
            "runs one at a time). Also caps the attempts per API, which Api(concurrency=) sets.",
        ),
    ] = None,
    once: Annotated[bool, typer.Option("--once", help="Do what is due now, and leave.")] = False,
    grace: Annotated[
        float, typer.Option(min=0, help="Seconds that open sends may take after SIGTERM.")
    ] = 10.0,
    no_migrate: Annotated[
        bool, typer.Option("--no-migrate", help="Do not apply missing migrations at startup.")
    ] = False,
    admin: Annotated[
        str | None,
        typer.Option(
            envvar="LANDED_ADMIN",
            metavar="HOST:PORT",
            help="Answer /metrics and /healthz here; port 0 picks one.",
        ),
    ] = None,
    log_format: Annotated[
        LogFormat,
        typer.Option(
            "--log-format", envvar="LANDED_LOG_FORMAT", help="Form of the log on standard error."
        ),
    ] = LogFormat.TEXT,
    verbose: Annotated[bool, typer.Option("--verbose", help="Log gauges as well.")] = False,
    as_json: Annotated[bool, typer.Option("--json", help="Print JSON.")] = False,
) -> None:
    """Run handlers, jobs and effects until SIGTERM or Ctrl-C.

    After the signal it starts nothing new, and waits for running work up to --grace. An effect that is interrupted has an
    unknown outcome, and is reconciled later. Any number of workers may run.

    Example: landed worker shop:landed --queues effect,reconcile
    """
    from landed.cli.log_lines import log_to
    from landed.shared.clock import SystemClock

    if once and admin is not None:
        raise ConfigurationError(
            "--admin serves metrics while a worker runs. Omit --once to use it."
        )
    app = load_app(target)
    app.runtime.load_secrets(os.environ)
    log = log_to(log_format, SystemClock(), is_verbose=verbose)
    app.runtime.note = _both(app.runtime.note, log)
    app.runtime.auto_migrate &= not no_migrate
    options = WorkOptions(
        queues=None if queues is None else tuple(filter(None, map(str.strip, queues.split(",")))),
        concurrency=concurrency,
        is_once=once,
        grace_s=grace,
        as_json=as_json,
        admin=admin,
    )
    with suppress(asyncio.CancelledError):  # by a second signal
        asyncio.run(_work(app, options))


async def _work(app: Landed, options: WorkOptions) -> None:
    from landed.webhooks.worker import queue_of

    # First of all, so that a signal during the start is handled too.
    ending = _Ending(options.grace_s)
    try:
        await app.start()
        worker = app.worker(
            queues=options.queues, concurrency=options.concurrency, grace_s=options.grace_s
        )
        ending.stops(worker)
        if options.is_once:
            done = await worker.run_until_idle()
            typer.echo(
                json.dumps({"done": done}) if options.as_json else f"landed worker: {done} done"
            )
            return
        names = [queue_of(agent) for agent in worker.agents]
        typer.echo(
            json.dumps({"working": app.name, "queues": names})
            if options.as_json
            else f"landed worker: working for {app.name}"
        )
        async with answering(app, worker, options.admin):
            await worker.run()
    finally:
        await app.close()


@asynccontextmanager
async def answering(app: Landed, worker: Worker, address: str | None) -> AsyncIterator[None]:
    """Answer an operator's questions while the worker runs."""
    if address is None:
        yield
        return
    from http import HTTPStatus

    from landed.cli.addresses import parse_address
    from landed.log.server.admin import PROMETHEUS, Reply, serve_admin
    from landed.webhooks.todo import metrics

    total = await asyncio.to_thread(count_todo, app)

    async def count() -> None:
        nonlocal total
        while True:
            await asyncio.sleep(COUNTED_EVERY_S)
            with suppress(LandedError):  # the last number stands until the database answers
                total = await asyncio.to_thread(count_todo, app)

    def healthz() -> Reply:
        is_healthy = bool(worker.health()["is_healthy"])
        status = HTTPStatus.OK if is_healthy else HTTPStatus.SERVICE_UNAVAILABLE
        return Reply(status, json.dumps(worker.health()) + "\n", "application/json")

    pages = {
        "/metrics": lambda: Reply(HTTPStatus.OK, metrics(total), PROMETHEUS),
        "/healthz": healthz,
    }
    at = parse_address(address, "--admin")
    server = await serve_admin(pages, host=at.host, port=at.port)
    typer.echo(f"landed worker: metrics at http://{server.host}:{server.port}/metrics", err=True)
    counting = asyncio.create_task(count())
    try:
        yield
    finally:
        counting.cancel()
        await server.close()


def count_todo(app: Landed) -> int:
    """How many things need a person."""
    from landed.webhooks.todo import Todo

    return app.runtime.query_sync(lambda db: Todo(db).total())


class _Ending:
    """The first signal stops the worker as described above; a second one does not wait for the grace."""

    def __init__(self, grace_s: float) -> None:
        self._signals = 0
        self._leave_s = grace_s + STUCK_S
        self._worker: Worker | None = None
        self._running = asyncio.current_task()
        loop = asyncio.get_running_loop()
        for number in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(number, self._on_signal)

    def stops(self, worker: Worker) -> None:
        self._worker = worker
        if self._signals:
            worker.stop()

    def _on_signal(self) -> None:
        self._signals += 1
        if self._signals == 1:
            leave_after(self._leave_s)
        if self._worker is not None:
            self._worker.stop()
        if self._signals > 1 and self._running is not None:
            self._running.cancel()


def leave_after(seconds: float) -> None:
    """End the process so many seconds from now if it has not ended by itself.

    A database that neither answers nor closes the connection blocks a thread, and Python waits for its
    threads. Nothing is lost: every step is recorded before it is taken, as for a kill.
    """

    def leave() -> None:
        typer.echo(
            f"landed worker: the database did not answer for {seconds:g} s after the stop; exited "
            "anyway: open requests are asked about later",
            err=True,
        )
        os._exit(1)

    timer = threading.Timer(seconds, leave)
    timer.daemon = True
    timer.start()


def _both(first: EventCallback, second: EventCallback) -> EventCallback:
    def note(name: str, fields: Mapping[str, object]) -> None:
        first(name, fields)
        second(name, fields)

    return note
