"""``landed migrate``: create the tables, or bring them up to this version."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Annotated

import typer

from landed.cli.operator import AppOption, DatabaseOption, connected, target_of

if TYPE_CHECKING:
    from landed.app import Landed


def migrate(
    app: AppOption = None,
    database: DatabaseOption = None,
    is_check: Annotated[
        bool, typer.Option("--check", help="Only say what would be applied; 1 if anything.")
    ] = False,
    as_json: Annotated[bool, typer.Option("--json", help="Print JSON.")] = False,
) -> None:
    """Create or update the tables of keys, receipts and effects, and on PostgreSQL those of the log.

    Safe to run from every replica at once, and again at any time.

    Example: landed migrate --app shop:landed
    """
    from landed.effects.database import migrations
    from landed.effects.database.session import ping
    from landed.idempotency.tables import TABLES, create_tables

    with connected(database, app) as (engine, loaded):
        ping(engine)
        if is_check:
            with engine.connect() as conn:
                before = migrations.version(conn) if migrations.version(conn, TABLES) else 0
        else:
            before = migrations.migrate(engine)
            with engine.begin() as conn:
                create_tables(conn)
            log = target_of(database, app)[0] if loaded is None else _log_of(loaded)
            if log is not None and log.startswith("postgres"):
                _make_log(log)
    newest = migrations.CORE.newest
    steps = list(range(before + 1, newest + 1))
    if as_json:
        typer.echo(
            json.dumps(
                {
                    "schema": before if is_check else newest,
                    "applied": [] if is_check else steps,
                    "missing": steps if is_check else [],
                }
            )
        )
    elif steps:
        typer.echo(f"schema {before}, {'needs' if is_check else 'now'} {newest}")
    else:
        typer.echo(f"up to date: schema {before}")
    if is_check and steps:
        raise typer.Exit(1)


def _log_of(app: Landed) -> str | None:
    """Return the URL of the application's log, or ``None`` if it uses no aggregates."""
    return None if app._log is None else app._log._resolve_url()


def _make_log(database: str) -> None:
    from landed.log.storage.postgres.schema import PART, STEPS
    from landed.log.storage.postgres.sessions import OPTIONS
    from landed.shared.postgres.checks import open_connection
    from landed.shared.postgres.dsn import SCHEME, parse_dsn, without_password
    from landed.shared.postgres.migrate import migrate as apply

    url, password = without_password(SCHEME + database.partition("://")[2])
    with open_connection(parse_dsn(url, own=OPTIONS, password=password)) as connection:
        apply(connection, PART, STEPS)
