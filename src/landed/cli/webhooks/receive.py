"""``landed receive``: receive webhooks on a port."""

from __future__ import annotations

import asyncio
import os
from typing import TYPE_CHECKING, Annotated, Any, Final

import typer

from landed.cli.addresses import ListenAddress, parse_address
from landed.cli.loading import AppArgument, load_app
from landed.cli.log_lines import LogFormat

if TYPE_CHECKING:
    from landed.app import Landed
    from landed.shared.instrumentation import EventCallback
    from landed.webhooks.receiving import WebhookApp

DEFAULT_LISTEN: Final = "127.0.0.1:8080"
_GRACE_S: Final = 10
_CONNECTIONS_MAX: Final = 1000


def receive(
    target: AppArgument,
    *,
    listen: Annotated[
        str,
        typer.Option(
            "--listen", envvar="LANDED_LISTEN", metavar="HOST:PORT", help="Port 0 picks one."
        ),
    ] = DEFAULT_LISTEN,
    insecure: Annotated[
        bool,
        typer.Option(
            "--insecure",
            "--trust-network",
            help="Listen beyond loopback without TLS: a proxy in front ends it, or the network is "
            "trusted.",
        ),
    ] = False,
    group: Annotated[
        bool, typer.Option("--group/--no-group", help="Share a commit between waiting requests.")
    ] = True,
    no_migrate: Annotated[
        bool, typer.Option("--no-migrate", help="Do not apply missing migrations at startup.")
    ] = False,
    log_format: Annotated[
        LogFormat,
        typer.Option(
            "--log-format", envvar="LANDED_LOG_FORMAT", help="Form of the log on standard error."
        ),
    ] = LogFormat.TEXT,
    verbose: Annotated[bool, typer.Option("--verbose", help="Log every delivery as well.")] = False,
) -> None:
    """Receive webhooks, and keep each event once, until SIGTERM or Ctrl-C.

    Each source is served at /NAME. A 2xx means that the event is stored; `landed worker` handles it. Any number of
    processes may receive for one application.

    Example: landed receive shop:landed --listen 127.0.0.1:8080
    """
    from landed.cli.log_lines import log_to
    from landed.shared.clock import SystemClock

    address = parse_address(listen, "--listen")
    _refuse_open_address(address, is_trusted=insecure)
    app = load_app(target)
    note = _quiet(log_to(log_format, SystemClock(), is_verbose=verbose), is_verbose=verbose)
    asyncio.run(_receive(app, address, note, is_grouping=group, auto_migrate=not no_migrate))


async def _receive(
    app: Landed,
    address: ListenAddress,
    note: EventCallback,
    *,
    is_grouping: bool,
    auto_migrate: bool,
) -> None:
    runtime = app.runtime
    runtime.note = note
    runtime.auto_migrate &= auto_migrate
    runtime.load_secrets(os.environ, is_sending=False)
    try:
        await runtime.off_loop(runtime.prepare)
        await _serve(app.intake.open(is_grouping=is_grouping), address)
    finally:
        await app.close()


async def _serve(app: WebhookApp, address: ListenAddress) -> None:
    from landed.shared.errors import ConfigurationError
    from landed.shared.http_server import serve
    from landed.shared.listening import bind

    try:
        listening = bind(address.host, address.port)
    except OSError as e:
        raise ConfigurationError(f"cannot listen on {address}: {e}") from None
    with listening:
        bound = ListenAddress(address.host, listening.getsockname()[1])
        await serve(
            app,
            listening,
            on_ready=lambda: typer.echo(f"landed receive: listening on http://{bound}"),
            grace_s=_GRACE_S,
            connections_max=_CONNECTIONS_MAX,
        )


def _refuse_open_address(address: ListenAddress, *, is_trusted: bool) -> None:
    """Listen on this machine only, unless the user accepts the risk."""
    from landed.shared.errors import ConfigurationError

    if not is_trusted and not address.is_local:
        raise ConfigurationError(
            f"{address} can be reached from other machines, and this port has no encryption: "
            "signatures are checked, but payloads can be read on their way. Listen on 127.0.0.1 "
            "behind a proxy, or say --trust-network (or --insecure)"
        )


def _quiet(note: EventCallback, *, is_verbose: bool) -> EventCallback:
    def noting(name: str, fields: Any) -> None:
        if is_verbose or name not in ("intake.received", "crash_point"):
            note(name, fields)

    return noting
