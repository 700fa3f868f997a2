"""The ``landed log restored`` command."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from landed.log.cli.output import JsonOption, show


def restored(
    path: Annotated[Path, typer.Argument(help="Path of the log file.", metavar="PATH")],
    as_json: JsonOption = False,
) -> None:
    """Mark a SQLite log file as restored from a backup.

    Run this before any process opens the restored file. It raises the restore epoch, so that
    projections are recomputed.

    Example: landed log restored log.db
    """
    from landed.log.storage.sqlite.file import raise_restore_epoch

    epoch = raise_restore_epoch(path)
    show({"restore_epoch": epoch}, [f"restore epoch: {epoch - 1} -> {epoch}"], as_json=as_json)
