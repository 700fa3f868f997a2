"""The ``python -m demo`` command."""

from __future__ import annotations

import asyncio
import logging
import signal
import sys
from importlib.util import find_spec
from pathlib import Path
from typing import Annotated

import typer

from demo.http import HOST
from demo.run import prepare, run_demo
from landed import ConfigurationError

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

    It runs a service with and without Landed, a sender of webhooks, banks that drop responses, and
    two replicas that share an event log.

    Data is stored in ./.landed-demo between runs. Stop the demo with Ctrl-C or SIGTERM.

    Example: python -m demo --port 8300
    """
    _check_extras()
    logging.basicConfig(format="demo: %(message)s", level="INFO" if verbose else "WARNING")
    prepare(FOLDER)
    asyncio.run(_demo(port))


def _check_extras() -> None:
    """Fail early if FastAPI is missing. Otherwise each child process would fail separately."""
    if find_spec("fastapi") is None:
        raise ConfigurationError(
            "FastAPI is not installed. Run `make demo` or `uv run python -m demo`."
        )


async def _demo(port: int) -> None:
    loop = asyncio.get_running_loop()
    ending: asyncio.Future[None] = loop.create_future()

    def end() -> None:
        if not ending.done():
            ending.set_result(None)

    if sys.platform == "win32":
        for number in (signal.SIGINT, signal.SIGBREAK):
            signal.signal(number, lambda *_: loop.call_soon_threadsafe(end))
    else:
        for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
            loop.add_signal_handler(number, end)
    await run_demo(
        FOLDER,
        port,
        ending=ending,
        on_ready=lambda bound: typer.echo(f"demo ready at http://{HOST}:{bound}"),
    )
