"""``landed receive``, which stores webhooks in a process without a web framework."""

from __future__ import annotations

import asyncio
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any, Final

import typer

from landed.base.clock import SystemClock
from landed.base.errors import ConfigurationError
from landed.base.settings import ENVIRON
from landed.base.signals import on_stop_signal
from landed.base.threads import on_thread, run_coroutine
from landed.cli.options import AppArgument, load_app
from landed.cli.serving.addresses import ListenAddress, parse_address
from landed.cli.serving.event_lines import LogFormat, log_to, write_records_as
from landed.cli.serving.options import LogFormatOption, NoMigrateOption

if TYPE_CHECKING:
    from landed.app import Landed
    from landed.base.instrumentation import EventCallback
    from landed.inbox.asgi import WebhookApp


DEFAULT_LISTEN: Final = "127.0.0.1:8080"
_GRACE_S: Final = 10
_CONNECTIONS_MAX: Final = 1000


def receive(
    target: AppArgument,
    *,
    listen: Annotated[
        str,
        typer.Option(
            "--listen",
            envvar="LANDED_LISTEN",
            metavar="HOST:PORT",
            help="The address to listen on. Port 0 picks a free port.",
        ),
    ] = DEFAULT_LISTEN,
    insecure: Annotated[
        bool,
        typer.Option(
            "--insecure",
            "--trust-network",
            help=(
                "Allow a non-loopback address without TLS. Use this behind a TLS proxy or on a "
                "trusted network."
            ),
        ),
    ] = False,
    group: Annotated[
        bool, typer.Option("--group/--no-group", help="Let concurrent requests share one commit.")
    ] = True,
    no_migrate: NoMigrateOption = False,
    log_format: LogFormatOption = LogFormat.TEXT,
    verbose: Annotated[bool, typer.Option("--verbose", help="Log every delivery as well.")] = False,
) -> None:
    """Receive webhooks and store each event once, until SIGTERM or Ctrl-C.

    Each source is served at /NAME. A 2xx means that the event is stored; `landed worker` handles
    it. Any number of processes may receive for one application.

    Example: landed receive shop:landed --listen 127.0.0.1:8080
    """
    write_records_as(log_format)
    address = parse_address(listen, "--listen")
    _check_listen_address(address, is_trusted=insecure)
    app = load_app(target)
    on_event = _skip_routine_events(
        log_to(log_format, SystemClock(), is_verbose=verbose), is_verbose=verbose
    )
    run_coroutine(_receive(app, address, on_event, is_grouping=group, auto_migrate=not no_migrate))


async def _receive(
    app: Landed,
    address: ListenAddress,
    on_event: EventCallback,
    *,
    is_grouping: bool,
    auto_migrate: bool,
) -> None:
    from landed.runtime.startup_attempts import start_when_available  # keeps --help fast

    runtime = app.runtime
    runtime.on_event = on_event
    runtime.startup.auto_migrate &= auto_migrate
    runtime.startup.load_secrets(ENVIRON, is_sending=False)
    try:
        runtime.use_running_loop()
        start = partial(on_thread, runtime.startup.prepare_for_work, name="landed startup")
        startup = asyncio.create_task(start_when_available(start, on_event))
        on_stop_signal(lambda _: startup.cancel())
        await asyncio.wait([startup])
        if not startup.cancelled():
            startup.result()
            await _serve(app.intake.open(is_grouping=is_grouping), address)
    finally:
        await app.close()


async def _serve(app: WebhookApp, address: ListenAddress) -> None:
    from landed.cli.serving.http_server import serve
    from landed.http.sockets import bind

    try:
        listener = bind(address.host, address.port)
    except OSError as e:
        raise ConfigurationError(f"Cannot listen on {address}: {e}") from None
    with listener:
        bound = ListenAddress(address.host, listener.getsockname()[1])
        await serve(
            app,
            listener,
            on_ready=lambda: typer.echo(f"landed receive: listening on http://{bound}"),
            grace_s=_GRACE_S,
            connections_max=_CONNECTIONS_MAX,
        )


def _check_listen_address(address: ListenAddress, *, is_trusted: bool) -> None:
    """Reject an address that other machines can reach, unless ``--insecure`` was passed."""
    if not is_trusted and not address.is_local:
        raise ConfigurationError(
            f"{address} is reachable from other machines, and this server has no TLS, so "
            "payloads could be read in transit. Listen on 127.0.0.1 behind a proxy, or pass "
            "--trust-network (or --insecure)."
        )


def _skip_routine_events(on_event: EventCallback, *, is_verbose: bool) -> EventCallback:
    def filtered(name: str, fields: Any) -> None:
        if is_verbose or name not in ("intake.received", "crash_point"):
            on_event(name, fields)

    return filtered
