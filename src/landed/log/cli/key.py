"""The ``landed log keygen`` command."""

from __future__ import annotations

import base64
import json
import secrets
from pathlib import Path
from typing import Annotated
from uuid import UUID

import typer

from landed._internal.errors import ConfigurationError


def keygen(
    name: Annotated[str, typer.Argument(help="Name of the caller, as shown in server logs.")],
    program: Annotated[
        str | None,
        typer.Option(
            "--app-name",
            metavar="NAME",
            help="Restrict the caller to the data of the application with this Landed(…) name.",
        ),
    ] = None,
    client_id: Annotated[
        str | None,
        typer.Option(
            "--client-id", metavar="UUID", help="The only client id that the caller may write as."
        ),
    ] = None,
    public_key: Annotated[
        Path | None,
        typer.Option(
            "--public-key",
            metavar="FILE",
            exists=True,
            dir_okay=False,
            help="Authorize this RSA key (PEM) instead of generating an API key.",
        ),
    ] = None,
    read_only: Annotated[bool, typer.Option("--read-only", help="Allow reads only.")] = False,
    allow_delete: Annotated[
        bool,
        typer.Option(
            "--allow-delete",
            help="Also allow trims and deletes. A service needs them for erasure and snapshots.",
        ),
    ] = False,
) -> None:
    """Generate an API key for a caller of the log server.

    The key is printed once, to standard error. The entry for the callers file is printed to
    standard output, so you can append it with >> callers.toml.

    Example: landed log keygen shop-service --app-name shop --allow-delete
    """
    from landed.log.ids import organisation_of
    from landed.log.protocol.key_pair import KeyPair
    from landed.log.server.access import ANYBODY, KEY_BYTES, hash_key

    if read_only and allow_delete:
        raise ConfigurationError("Pass --read-only or --allow-delete, not both.")
    organisation = None if program is None else organisation_of(program)
    try:
        if client_id is None:
            writes_as = str(organisation or ANYBODY)
        else:
            writes_as = ANYBODY if client_id == ANYBODY else str(UUID(client_id))
    except ValueError:
        raise ConfigurationError(
            f"--client-id must be a UUID, or '{ANYBODY}' for a gateway. Got {client_id!r}."
        ) from None

    secret = secrets.token_bytes(KEY_BYTES)
    if public_key is not None:
        pair = KeyPair(public_key.read_bytes())
        secret = pair.public
        writes_as = str(pair.client_id)
    lines = [f'key = "{hash_key(secret)}"', f'client_id = "{writes_as}"']
    if organisation is not None:
        lines.append(f'organisation = "{organisation}"')
    if read_only:
        lines.append('may = "read"')
    if allow_delete:
        lines.append('may = "delete"')
    typer.echo(f"[{json.dumps(name, ensure_ascii=False)}]\n" + "\n".join(lines) + "\n")
    if public_key is None:
        typer.echo(f"LANDED_API_KEY={base64.b64encode(secret).decode()}", err=True)
