"""The ``landed log`` commands that back up, verify and repair a SQLite log file."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated
from uuid import UUID

import typer

from landed.cli.log.entries import log
from landed.cli.operator import ByOption, CommandResult, actor_of, command, key_of

_Log = Annotated[Path, typer.Argument(help="Path of the log file.", metavar="PATH")]
_Reason = Annotated[str, typer.Option(help="Reason, stored in the log's repair history.")]


@command(log)
def verify(path: _Log) -> CommandResult:
    """Check all entries and indexes of a log file.

    Exits with 1 if anything is damaged.

    Example: landed log verify log.db
    """
    from rich.console import Console
    from rich.progress import Progress

    from landed.log.storage.sqlite.maintenance import verify as check

    console = Console(stderr=True)
    with Progress(console=console, transient=True, disable=not console.is_terminal) as bar:
        task = bar.add_task("checking", total=None)
        report = check(
            path, progress=lambda done, all_: bar.update(task, completed=done, total=all_)
        )
    verdict = "sound" if report.is_sound else f"{len(report.findings)} findings"
    counts = f"{report.entries} entries, {report.aggregates} aggregates"
    document = {
        "sound": report.is_sound,
        "entries": report.entries,
        "aggregates": report.aggregates,
        "sequences": report.sequences,
        "findings": report.findings,
    }
    return CommandResult(
        document, [*report.findings, f"{counts}: {verdict}"], is_success=report.is_sound
    )


@command(log)
def backup(
    path: _Log,
    target: Annotated[
        Path, typer.Argument(metavar="TO", help="Path of the backup. It must not exist yet.")
    ],
) -> CommandResult:
    """Make a consistent backup of a file that is in use.

    Writers are not blocked. This also works for a device queue or an application's SQLite database.
    Do not use `cp`, which misses the latest writes in the WAL file. After restoring a log, run
    landed log restored PATH.

    Example: landed log backup log.db /backups/monday.db
    """
    from landed._internal.process import require_posix
    from landed._internal.sqlite_files import back_up

    require_posix("landed log backup")
    size = back_up(path, target)
    return CommandResult({"bytes": size}, [f"{target}: {size} bytes"])


@command(log)
def lower_sequence(
    path: _Log,
    key: Annotated[str, typer.Option(help="The aggregate key: ORG/TYPE/ID, as three UUIDs.")],
    client_id: Annotated[UUID, typer.Option(help="The client id whose sequence is wrong.")],
    to: Annotated[
        int, typer.Option(min=0, help="New highest sequence. 0 means that the client never wrote.")
    ],
    reason: _Reason,
    by: ByOption = None,
) -> CommandResult:
    """Lower a client's highest sequence on an aggregate.

    A client that wrote a far too high sequence by mistake can no longer write to that aggregate.
    This command lowers the highest sequence that the log has recorded for the client.

    The value cannot be below the sequence of a stored event. Sequences of trimmed or deleted events
    become usable again, so make sure that those events are not resent.

    Example: landed log lower-sequence log.db --key ORG/TYPE/ID --client-id
    5b0c64f7-6a0b-4b1f-9d55-5f3f5d1f4f0e --to 41 --reason "a test sent 2^60"
    """
    from landed._internal.clock import SystemClock
    from landed.log.ids import ClientId
    from landed.log.storage.sqlite import maintenance

    change = maintenance.lower_sequence(
        path,
        key=key_of(key),
        client_id=ClientId(client_id),
        to=to,
        reason=reason,
        at_ms=SystemClock().wall_ms(),
        by=actor_of(by),
    )
    return _changed("highest sequence", change.before, change.after)


@command(log)
def restored(path: _Log, reason: _Reason, by: ByOption = None) -> CommandResult:
    """Mark a log file as restored from a backup.

    This raises the restore epoch, so that projections are recomputed.

    Example: landed log restored log.db --reason "the disk failed, backup of Monday"
    """
    from landed._internal.clock import SystemClock
    from landed.log.storage.sqlite import maintenance

    change = maintenance.raise_restore_epoch(
        path, reason=reason, at_ms=SystemClock().wall_ms(), by=actor_of(by)
    )
    return _changed("restore epoch", change.before, change.after)


@command(log)
def repairs(path: _Log) -> CommandResult:
    """List the repairs that operators made to a log file.

    Example: landed log repairs log.db
    """
    from landed.log.storage.sqlite import maintenance

    recorded = maintenance.repairs(path)
    lines = [
        f"{item.at_ms}  {item.action}  {item.subject}  {item.before} -> {item.after}  {item.by}: {item.reason}"
        for item in recorded
    ]
    return CommandResult([item._asdict() for item in recorded], lines)


def _changed(what: str, before: int, after: int) -> CommandResult:
    return CommandResult({"before": before, "after": after}, [f"{what}: {before} -> {after}"])
