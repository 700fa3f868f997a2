"""``python -m demo``: the main job on one machine, and a page to try it on."""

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
            help="Of the page. Port 0 picks one.",
        ),
    ] = 8300,
    verbose: Annotated[bool, typer.Option("--verbose", help="Log what happens.")] = False,
) -> None:
    """Lose an answer, and see on a page whether the money moved.

    A service with Landed and one without, a shop, banks that lose answers, and a log with two replicas.

    Data lies under ./.landed-demo and is kept. Ctrl-C or SIGTERM ends it all.

    Example: python -m demo --port 8300
    """
    _check_extras()
    from demo.run import prepare

    prepare(FOLDER)
    asyncio.run(_demo(port, is_verbose=verbose))


def _check_extras() -> None:
    """Only the processes of the demo import these, and would fail one by one."""
    for module in ("fastapi", "uvicorn", "sqlalchemy", "httpx", "cryptography"):
        if find_spec(module) is None:
            raise ModuleNotFoundError(name=module)


async def _demo(port: int, *, is_verbose: bool) -> None:
    from demo.run import HOST, run_demo
    from landed._internal.clock import SystemClock
    from landed.cli.options import LogFormat, log_to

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
        note=_telling(log_to(LogFormat.TEXT if is_verbose else LogFormat.NONE, SystemClock())),
    )


def _telling(note: EventCallback) -> EventCallback:
    """Tell people of a part that does not come back, whatever is logged; the same thing once."""
    told: set[tuple[object, object]] = set()

    def tell(name: str, fields: Mapping[str, object]) -> None:
        note(name, fields)
        what = (fields.get("name"), fields.get("error"))
        if name == "child.failed" and what not in told:
            told.add(what)
            typer.echo(
                f"demo: {what[0]} did not start again, which is tried further: {what[1]} "
                f"(its output is in {FOLDER / f'{what[0]}.log'})",
                err=True,
            )

    return tell
