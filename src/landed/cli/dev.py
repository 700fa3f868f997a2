"""``landed dev``: a program with its worker and its page, on the machine in front of you."""

from __future__ import annotations

import json
import os
import sys
from pathlib import Path
from typing import Annotated, Any

import typer


def dev(
    app: Annotated[str, typer.Argument(metavar="MODULE:APP", help="As for uvicorn.")],
    *,
    port: Annotated[int, typer.Option(min=1, max=65535, help="On 127.0.0.1.")] = 8000,
    reload: Annotated[bool, typer.Option(help="Start again when a file is saved.")] = True,
    send: Annotated[
        str | None,
        typer.Option(
            metavar="VENDOR:TYPE", help="Do not start: send the running program an event."
        ),
    ] = None,
    data: Annotated[str, typer.Option(metavar="JSON", help="What the event is about.")] = "{}",
) -> None:
    """Run your program on this machine. It needs no account and no secret.

    Webhooks without a secret are taken from the page and from --send only. Calls to an API without a key are
    printed, and succeed. /landed/dev shows the events that arrive and what your program makes of them.

    Example: landed dev shop:app

    In another terminal: landed dev shop:app --send stripe:charge.refunded --data '{"id": "ch_1"}'
    """
    if send is not None:
        _send(port, send, data)
        return
    if data != "{}":
        raise typer.BadParameter("it applies only with --send", param_hint="--data")
    import uvicorn

    os.environ["LANDED_DEV"] = "1"
    sys.path.insert(0, str(Path.cwd()))
    typer.echo(
        f"your program: http://127.0.0.1:{port}   its events: http://127.0.0.1:{port}/landed/dev"
    )
    uvicorn.run(app, host="127.0.0.1", port=port, reload=reload, log_level="warning")


def _send(port: int, what: str, data: str) -> None:
    import httpx

    from landed.shared.errors import ConfigurationError

    vendor, _, type = what.partition(":")
    try:
        body: Any = {"provider": vendor, "type": type, "data": json.loads(data)}
    except ValueError as e:
        raise ConfigurationError(f"--data is no JSON: {e}") from None
    url = f"http://127.0.0.1:{port}/landed/api/events"
    try:
        answer = httpx.post(url, json=body, trust_env=False, timeout=30)
    except httpx.TransportError:
        raise ConfigurationError(
            f"nothing answers on port {port}: start it first, with `landed dev MODULE:APP`"
        ) from None
    if answer.status_code != 200:
        raise ConfigurationError(
            f"{what} was not taken ({answer.status_code}): {answer.text[:500]}"
        )
    event = answer.json()
    typer.echo(f"sent {what}")
    for line in event["timeline"]:
        typer.echo(f"  {line['text']}" + (f": {line['detail']}" if line["detail"] else ""))
    if event["state"] in ("waiting", "ignored"):
        typer.echo(f"  {event['description']}")
