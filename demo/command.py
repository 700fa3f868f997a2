"""The ``python -m demo`` command."""

from __future__ import annotations

import asyncio
import signal
from collections.abc import Mapping
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

if TYPE_CHECKING:
    from landed._internal.instrumentation import EventCallback

FOLDER = Path(".landed-demo")


def demo(
    *,
    port: Annotated[
        int,
        typer.Option(
            "--port",
            envvar="LANDED_DEMO_PORT",
            min=0,
            max=65_535,
            help="The port of the web pages. 0 selects a free port.",
        ),
    ] = 8300,
    verbose: Annotated[bool, typer.Option("--verbose", help="Print log events.")] = False,
) -> None:
    """Serve an interactive demo of lost responses and safe retries.

    It runs a service with and without Landed, a shop, banks that drop responses, and an event log
    with two replicas.

    Data is stored in ./.landed-demo between runs. Stop the demo with Ctrl-C or SIGTERM.

    Example: python -m demo --port 8300
    """
    _check_extras()
    from demo.run import prepare

    prepare(FOLDER)
    asyncio.run(_demo(port, is_verbose=verbose))


def _check_extras() -> None:
    """Fail early if FastAPI is missing. Otherwise each child process would fail separately."""
    if find_spec("fastapi") is None:
        raise ModuleNotFoundError(name="fastapi")


async def _demo(port: int, *, is_verbose: bool) -> None:
    from demo.run import HOST, run_demo
    from landed._internal.clock import SystemClock
    from landed._internal.event_lines import LogFormat, log_to

    loop = asyncio.get_running_loop()
    ending: asyncio.Future[None] = loop.create_future()

    def end() -> None:
        if not ending.done():
            ending.set_result(None)

    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        loop.add_signal_handler(number, end)
    await run_demo(
        FOLDER,
        port,
        ending=ending,
        on_ready=lambda bound: typer.echo(f"demo ready at http://{HOST}:{bound}"),
        on_event=_report_restart_failures(
            log_to(LogFormat.TEXT if is_verbose else LogFormat.NONE, SystemClock())
        ),
    )


def _report_restart_failures(on_event: EventCallback) -> EventCallback:
    """Wrap a callback so that each distinct restart failure is printed once, even without logging."""
    reported: set[tuple[object, object]] = set()

    def report(name: str, fields: Mapping[str, object]) -> None:
        on_event(name, fields)
        what = (fields.get("name"), fields.get("error"))
        if name == "child.failed" and what not in reported:
            reported.add(what)
            typer.echo(
                f"demo: {what[0]} failed to restart and will be retried: {what[1]} "
                f"(its output is in {FOLDER / f'{what[0]}.log'})",
                err=True,
            )

    return report
