"""``python -m demo accounts``: one replica of the example account service."""

from __future__ import annotations

import asyncio
import ipaddress
import logging
import os
import socket
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import typer

from demo.http import listen_on
from landed import ConfigurationError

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
            "--log", metavar="URL", help="sqlite:///path, postgresql://… or celeriant://host:port"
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
        float | None,
        typer.Option("--window", metavar="S", help="Forget an idempotency key after this time."),
    ] = None,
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
    inject_faults: Annotated[
        bool,
        typer.Option(
            "--inject-faults",
            help="For the demo's page: obey the header Demo-Log-Fault, and print each write attempt.",
        ),
    ] = False,
    verbose: Annotated[bool, typer.Option("--verbose", help="Log more.")] = False,
) -> None:
    """Serve accounts over HTTP, as one of any number of equal replicas, until SIGTERM or Ctrl-C.

    Example: python -m demo accounts --log sqlite:///accounts.sqlite
    --client-id 5b0c64f7-6a0b-4b1f-9d55-5f3f5d1f4f0e
    """
    host, port = _parse_address(listen)
    if caller_header is None and not trust_network and not _is_loopback(host):
        # Callers without identities would share their keys.
        raise ConfigurationError(
            f"{listen} is reachable from other machines. Pass --caller-header with the "
            "header that your authenticating proxy sets, or pass --trust-network."
        )
    if inject_faults and not log.startswith("sqlite:"):
        raise ConfigurationError("--inject-faults needs a log in SQLite.")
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
        replica=_header_text(replica or f"accounts-{port or os.getpid()}", "--replica"),
        names={} if names is None else _read_names(names),
        caller_header=caller_header and _header_text(caller_header, "--caller-header"),
        is_key_required=require_idempotency_key,
        projection=shared,
        overwrite_config=accept_config,
    )
    logging.basicConfig(format="%(asctime)s %(message)s", level="INFO" if verbose else "WARNING")
    with listen_on(host, port) as listening:
        asyncio.run(_serve(log, settings, listening, has_faults=inject_faults))


def _shared_database(projection: str) -> str | None:
    """Return the URL of the shared database, or ``None`` for in-memory projections."""
    if projection == "memory":
        return None
    if not projection.startswith("postgresql://"):
        raise ConfigurationError(
            "--projection must be memory or postgresql://user@host/database. Other stores "
            "cannot update results and states atomically."
        )
    return projection


async def _serve(
    log: str, settings: Settings, listening: socket.socket, *, has_faults: bool
) -> None:
    import uvicorn

    from demo.accounts import AccountService
    from demo.faults import FaultyLog, trace_requests
    from demo.serving import Server, require_direct_host
    from landed.log import connect

    async def connect_with_faults() -> FaultyLog:
        return FaultyLog(await connect(log))

    service = AccountService(connect_with_faults if has_faults else log, settings)
    app = trace_requests(service.app, settings.replica) if has_faults else service.app
    is_open = _is_loopback(listening.getsockname()[0]) and settings.caller_header is None
    config = uvicorn.Config(
        require_direct_host(app) if is_open else app,
        lifespan="off",  # so that an error at startup reaches the command
        http="h11",  # httptools does not limit the size of headers
        log_config=None,
        timeout_graceful_shutdown=service.stopping_s,
    )
    async with service.running():
        await Server(config, "accounts", on_stop=service.end_streams).serve([listening])


def _parse_address(text: str) -> tuple[str, int]:
    host, _, port = text.rpartition(":")
    if not (host and port.isdecimal() and int(port) <= 65_535):
        raise ConfigurationError(f"--listen takes HOST:PORT, such as 127.0.0.1:8080, not {text!r}.")
    return host.strip("[]"), int(port)


def _is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def _header_text(text: str, flag: str) -> str:
    """Validate a value that is sent in a header."""
    if not (text.isascii() and text.isprintable() and text.strip() == text):
        raise ConfigurationError(f"{flag} must be plain printable text: {text!r}")
    return text


def _read_names(path: Path) -> dict[UUID, str]:
    from demo.accounts.settings import parse_names

    try:
        return parse_names(path.read_bytes())
    except (OSError, ValueError) as e:
        raise ConfigurationError(f"--names {path}: {e}") from None
