"""The ``landed log restored`` command."""

from __future__ import annotations

from typing import Annotated
from urllib.parse import unquote

import typer

from landed.base.errors import ConfigurationError
from landed.log.cli.output import JsonOption, show


def restored(
    log: Annotated[
        str,
        typer.Argument(
            metavar="LOG", help="The path of a SQLite log, or postgresql://user@host/name."
        ),
    ],
    as_json: JsonOption = False,
) -> None:
    """Mark a log as restored from a backup.

    Run this before any process uses the restored log. It raises the restore epoch, so that handlers,
    projections and cached states are compared with the events that are left.

    Every SQLite log needs it. On PostgreSQL, it is for a disk's snapshot of a database that has only
    the log. In your application's database, `landed restore` marks the log.

    Example: landed log restored log.db
    """
    epoch = _raise_epoch(log)
    show({"restore_epoch": epoch}, [f"restore epoch: {epoch - 1} -> {epoch}"], as_json=as_json)


def _raise_epoch(log: str) -> int:
    from landed.log.postgres.dsn import LOG_OPTIONS, SCHEME, parse_dsn

    scheme, separator, address = log.partition("://")
    if separator and scheme in {"postgresql", "postgres"}:
        dsn = parse_dsn(SCHEME + address, own=LOG_OPTIONS)
        from landed.log.storage.postgres import raise_restore_epoch as raise_in_database

        return raise_in_database(dsn)
    path = unquote(log.removeprefix("sqlite:///")) if log.startswith("sqlite:///") else log
    if separator and path == log:
        # The URL is not quoted, because a password cannot be found in a malformed one.
        raise ConfigurationError(
            "Only a log on SQLite or PostgreSQL can be marked as restored. Pass the path of its "
            "file, or postgresql://user@host/database."
        )
    from landed.log.storage.sqlite.file import raise_restore_epoch

    return raise_restore_epoch(path)
