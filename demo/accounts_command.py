"""``python -m demo accounts``: one replica of the example account service."""

from __future__ import annotations

import asyncio
import os
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import typer

from landed._internal.addresses import ListenAddress, parse_address

if TYPE_CHECKING:
    from uuid import UUID

    from demo.accounts.settings import Settings

_PROJECTION: Final = "Where states are stored: memory, or postgresql://user@host/database."

OtherClientIds = Annotated[
    list[str] | None,
    typer.Option(
        metavar="UUID", help="A previous or upcoming client id of the service. May be repeated."
    ),
]


def accounts(
    *,
    log: Annotated[
        str,
        typer.Option(
            "--log", metavar="URL", help="celeriant://host:port, sqlite:///path or postgresql://…"
        ),
    ],
    client_id: Annotated[
        str,
        typer.Option(
            "--client-id",
            metavar="UUID",
            help=(
                "The service's client id. It must be the same on every replica and after every "
                "restart."
            ),
        ),
    ],
    other_client_id: OtherClientIds = None,
    listen: Annotated[
        str, typer.Option("--listen", metavar="HOST:PORT", help="Port 0 selects a free port.")
    ] = "127.0.0.1:8080",
    projection: Annotated[
        str, typer.Option("--projection", metavar="URL", help=_PROJECTION)
    ] = "memory",
    accept_config: Annotated[
        bool,
        typer.Option(
            "--accept-config",
            help="Overwrite the client id and window that are stored in the database.",
        ),
    ] = False,
    window: Annotated[
        float,
        typer.Option("--window", metavar="S", help="How long an idempotency key is retained."),
    ] = 90.0,
    deadline: Annotated[
        float,
        typer.Option(
            "--deadline", metavar="S", help="The time limit for a request, including retries."
        ),
    ] = 20.0,
    margin: Annotated[
        float,
        typer.Option(
            "--margin", metavar="S", help="Extra retention beyond the window, for safety."
        ),
    ] = 10.0,
    attempt_timeout: Annotated[
        float,
        typer.Option(
            "--attempt-timeout", metavar="S", help="The time limit for each request to the log."
        ),
    ] = 5.0,
    replica: Annotated[
        str, typer.Option("--replica", metavar="NAME", help="The name sent with every response.")
    ] = "",
    caller_header: Annotated[
        str | None,
        typer.Option(
            "--caller-header",
            metavar="NAME",
            help=(
                "The header that identifies the caller. Only your authenticating proxy may set it."
            ),
        ),
    ] = None,
    trust_network: Annotated[
        bool,
        typer.Option("--trust-network", help="Listen beyond loopback without identifying callers."),
    ] = False,
    require_idempotency_key: Annotated[
        bool,
        typer.Option(
            "--require-idempotency-key", help="Respond with 400 to a change without a key."
        ),
    ] = False,
    names: Annotated[
        Path | None,
        typer.Option("--names", metavar="FILE", help='Account names, JSON: {"uuid": "name"}'),
    ] = None,
    verbose: Annotated[bool, typer.Option("--verbose", help="Log more.")] = False,
) -> None:
    """Serve accounts over HTTP, as one of any number of equal replicas, until SIGTERM or Ctrl-C.

    Example: python -m demo accounts --log celeriant://127.0.0.1:10000
    --client-id 5b0c64f7-6a0b-4b1f-9d55-5f3f5d1f4f0e
    """
    address = parse_address(listen, "--listen")
    _require_caller_identity(address, caller_header, trust_network=trust_network)
    shared = _shared_database(projection)
    from demo.accounts.settings import Settings
    from landed.log import RetryPolicy, ServiceIdentity

    settings = Settings(
        identity=ServiceIdentity.from_config(client_id, other_client_ids=other_client_id or ()),
        policy=RetryPolicy(
            window_s=window,
            deadline_s=deadline,
            window_margin_s=margin,
            attempt_timeout_s=attempt_timeout,
        ),
        replica=_header_text(replica or f"accounts-{address.port or os.getpid()}", "--replica"),
        names={} if names is None else _read_names(names),
        caller_header=caller_header and _header_text(caller_header, "--caller-header"),
        is_key_required=require_idempotency_key,
        projection=shared,
        overwrite_config=accept_config,
    )
    asyncio.run(_serve(log, settings, address, is_verbose=verbose))


def _shared_database(projection: str) -> str | None:
    """Return the URL of the shared database, or ``None`` for in-memory projections."""
    from landed import ConfigurationError

    if projection == "memory":
        return None
    if not projection.startswith("postgresql://"):
        raise ConfigurationError(
            "--projection must be memory or postgresql://user@host/database. Other stores "
            "cannot update results and states atomically."
        )
    return projection


async def _serve(log: str, settings: Settings, address: ListenAddress, *, is_verbose: bool) -> None:
    from demo.accounts import AccountService
    from landed._internal.clock import SystemClock
    from landed._internal.errors import ListenFailedError
    from landed._internal.event_lines import LogFormat, log_to
    from landed._internal.http_server import serve
    from landed._internal.sockets import bind

    try:
        listening = bind(address.host, address.port)
    except OSError as e:
        raise ListenFailedError(address.host, address.port, e.strerror or str(e)) from None
    with listening:
        on_event = log_to(LogFormat.TEXT, SystemClock(), is_verbose=is_verbose)
        service = AccountService(log, settings, on_event=on_event)
        bound = ListenAddress(address.host, listening.getsockname()[1])
        await serve(
            service.app,
            listening,
            on_ready=lambda: typer.echo(f"accounts: listening on http://{bound}"),
            on_stop=service.end_streams,
            running=service.running(),
            grace_s=service.stopping_s,
            is_open=address.is_local and settings.caller_header is None,
        )


def _require_caller_identity(
    address: ListenAddress, caller_header: str | None, *, trust_network: bool
) -> None:
    """Reject a public address without caller identities, since callers would share keys."""
    from landed import ConfigurationError

    if caller_header is None and not trust_network and not address.is_local:
        raise ConfigurationError(
            f"{address} is reachable from other machines. Pass --caller-header with the "
            "header that your authenticating proxy sets, or pass --trust-network."
        )


def _header_text(text: str, flag: str) -> str:
    """Validate a value that is sent in a header."""
    from landed import ConfigurationError

    if not (text.isascii() and text.isprintable() and text.strip() == text):
        raise ConfigurationError(f"{flag} must be plain printable text: {text!r}")
    return text


def _read_names(path: Path) -> dict[UUID, str]:
    from demo.accounts.settings import parse_names
    from landed import ConfigurationError

    try:
        return parse_names(path.read_bytes())
    except (OSError, ValueError) as e:
        raise ConfigurationError(f"--names {path}: {e}") from None
