"""``landed receive``: receive webhooks on a port."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Annotated, Any, Final

import typer

from landed.cli.addresses import ListenAddress, parse_address
from landed.cli.log_lines import LogFormat

if TYPE_CHECKING:
    from landed.shared.instrumentation import Note
    from landed.webhooks.receiving import WebhookApp

DEFAULT_LISTEN: Final = "127.0.0.1:8080"
_GRACE_S: Final = 10
_CONNECTIONS_MAX: Final = 1000


def receive(
    target: Annotated[
        str, typer.Argument(metavar="MODULE:LEDGER", help="Where the ledger is declared.")
    ],
    *,
    listen: Annotated[
        str, typer.Option("--listen", metavar="HOST:PORT", help="Port 0 picks one.")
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
    database: Annotated[
        str | None, typer.Option(metavar="URL", help="In place of the one that is declared.")
    ] = None,
    group: Annotated[
        bool, typer.Option("--group/--no-group", help="Share a commit between waiting requests.")
    ] = True,
    migrate: Annotated[
        bool, typer.Option("--migrate/--no-migrate", help="Apply missing migrations at the start.")
    ] = True,
    log_format: Annotated[
        LogFormat, typer.Option("--log-format", help="Form of the log on standard error.")
    ] = LogFormat.TEXT,
    verbose: Annotated[bool, typer.Option("--verbose", help="Log every delivery as well.")] = False,
) -> None:
    """Receive webhooks, and keep each event once, until SIGTERM or Ctrl-C.

    A 202 says that the event is stored. `landed work` handles it. Any number of processes may receive for one ledger.

    Example: landed receive app:ledger --listen 127.0.0.1:8080
    """
    from landed.cli.loading import load_ledger
    from landed.cli.log_lines import log_to
    from landed.shared.clock import SystemClock
    from landed.webhooks.receiving import Receiver, WebhookApp

    address = parse_address(listen, "--listen")
    _refuse_open_address(address, is_trusted=insecure)
    ledger = load_ledger(target, database, is_working=True, is_migrating=migrate, calls_apis=False)
    note = _quiet(log_to(log_format, SystemClock(), is_verbose=verbose), is_verbose=verbose)
    ledger.prepare(is_migrating=migrate)
    try:
        receiver = Receiver(
            ledger.engine, ledger.ledger_context, ledger.registry, note=note, is_grouping=group
        )
        asyncio.run(_serve(WebhookApp(receiver), address))
    finally:
        ledger.close()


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


def _quiet(note: Note, *, is_verbose: bool) -> Note:
    def noting(name: str, fields: Any) -> None:
        if is_verbose or name not in ("intake.received", "crash_point"):
            note(name, fields)

    return noting
