"""``landed dev``, which runs an application locally without accounts or secrets."""

from __future__ import annotations

import json
import os
from typing import Annotated, Any

import typer

from landed.base.errors import ConfigurationError
from landed.base.settings import dev_token
from landed.cli.app import echo
from landed.cli.options import import_target


def dev(
    app: Annotated[
        str, typer.Argument(metavar="MODULE:APP", help="Your ASGI application, as for uvicorn.")
    ],
    *,
    port: Annotated[int, typer.Option(min=1, max=65535, help="The port on 127.0.0.1.")] = 8000,
    reload: Annotated[bool, typer.Option(help="Restart when a file is saved.")] = True,
    send: Annotated[
        str | None,
        typer.Option(
            metavar="SOURCE:TYPE", help="Send a test event to the running application, and exit."
        ),
    ] = None,
    data: Annotated[
        str, typer.Option(metavar="JSON", help="With --send: the value of event.object.")
    ] = "{}",
) -> None:
    """Run your application locally, without accounts or secrets.

    A source without a secret accepts webhooks only from the development page and from --send. Calls
    to an API without a key are printed and succeed. The printed link, which contains a token, opens
    a page that shows each event and how your application handled it.

    Example: landed dev shop:app

    In another terminal: landed dev shop:app --send stripe:charge.refunded --data '{"id": "ch_1"}'
    """
    if send is not None:
        _send_test_event(port, send, data)
        return
    if data != "{}":
        raise typer.BadParameter("This option requires --send.", param_hint="--data")
    import uvicorn

    os.environ["LANDED_DEV"] = "1"
    has_events_page = _check_asgi_app(app)
    url = f"http://127.0.0.1:{port}"
    events = f"   events: {url}/landed/dev?token={dev_token()}" if has_events_page else ""
    typer.echo(f"application: {url}{events}")
    uvicorn.run(app, host="127.0.0.1", port=port, reload=reload, log_level="warning")


def _check_asgi_app(target: str) -> bool:
    """Check an ASGI application and its database before Uvicorn starts it.

    Uvicorn would print a traceback, and its reloader would then wait for a file to change.

    Return ``False`` if it has no page of events, as with only a ``Store`` or ``run``.
    """
    from landed.app import Landed
    from landed.db.connections.engines import close_engine
    from landed.db.migrations import CORE, read_usable_schema, run_at_startup

    module, asgi_app = import_target(target)
    if not callable(asgi_app) or isinstance(asgi_app, type):
        raise ConfigurationError(
            f"{target} is not an ASGI application. Name your FastAPI object, such as "
            f"{module.__name__}:app."
        )
    applications = [value for value in vars(module).values() if isinstance(value, Landed)]
    runtimes = [
        application.runtime for application in applications if application._resources.has_runtime
    ]
    for runtime in runtimes:
        try:
            runtime.database.ping()
            run_at_startup(runtime.engine, lambda conn: read_usable_schema(conn, CORE))
        finally:
            close_engine(runtime.engine)
    return bool(runtimes) or not applications  # another module may have the Landed object


def _send_test_event(port: int, event_name: str, data: str) -> None:
    import httpx

    source, _, type = event_name.partition(":")
    try:
        body: Any = {"source": source, "type": type, "data": json.loads(data)}
    except ValueError as e:
        raise ConfigurationError(f"--data is not valid JSON: {e}") from None
    url = f"http://127.0.0.1:{port}/landed/api/events"
    token = {"token": dev_token()}
    try:
        response = httpx.post(url, json=body, params=token, trust_env=False, timeout=30)
    except httpx.TransportError:
        raise ConfigurationError(
            f"Nothing is listening on port {port}. Run `landed dev MODULE:APP` first."
        ) from None
    if response.status_code != 200:
        raise ConfigurationError(
            f"{event_name} was rejected ({response.status_code}): {response.text[:500]}"
        )
    event = response.json()
    typer.echo(f"sent {event_name}")
    for line in event["timeline"]:
        echo(f"  {line['text']}" + (f": {line['detail']}" if line["detail"] else ""))
    if event["state"] in ("waiting", "ignored"):
        echo(f"  {event['description']}")
