"""``landed log``: back up a log file, check it, and the few things an operator may change in it."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated
from uuid import UUID

import typer

from landed.cli.operator import Answer, ByOption, actor_of, command, key_of

log = typer.Typer()

_Log = Annotated[Path, typer.Argument(help="The log file.", metavar="PATH")]
_Reason = Annotated[str, typer.Option(help="Why. Kept with the log.")]


@command(log)
def verify(path: _Log) -> Answer:
    """Check every entry and every index. Exits with 1 if anything is damaged.

    Example: landed log verify log.db
    """
    from rich.console import Console
    from rich.progress import Progress

    from landed.log.storage.sqlite.tools.verify import verify as check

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
    return Answer(document, [*report.findings, f"{counts}: {verdict}"], is_good=report.is_sound)


@command(log)
def backup(
    path: _Log,
    target: Annotated[Path, typer.Argument(metavar="TO", help="The copy; nothing yet.")],
) -> Answer:
    """Copy a file while it is in use, as it is at one moment.

    Writers do not wait. Works for an offline queue or a ledger on SQLite as well. Do not use `cp`:
    the newest writes are in a second file. After putting a log back: landed log restored PATH.

    Example: landed log backup log.db /backups/monday.db
    """
    from landed.shared.sqlite_files import back_up

    size = back_up(path, target)
    return Answer({"bytes": size}, [f"{target}: {size} bytes"])


@command(log)
def lower_sequence(
    path: _Log,
    key: Annotated[str, typer.Option(help="The aggregate: org/type/id, three UUIDs.")],
    client_id: Annotated[UUID, typer.Option(help="The client id whose sequence is wrong.")],
    to: Annotated[int, typer.Option(min=0, help="The new highest sequence; 0: it never wrote.")],
    reason: _Reason,
    by: ByOption = None,
) -> Answer:
    """Correct a sequence that is far too high.

    A client that once wrote an absurdly high sequence on an aggregate cannot write there any more. This
    lowers the highest sequence that the log remembers of it.

    Rejected below a sequence that can still be read. Sequences of trimmed or deleted events become free
    again: be sure that they are not sent again.

    Example: landed log lower-sequence log.db --key ORG/TYPE/ID --client-id
    5b0c64f7-6a0b-4b1f-9d55-5f3f5d1f4f0e --to 41 --reason "a test sent 2^60"
    """
    from landed.log.storage.sqlite.tools import repair
    from landed.shared.clock import SystemClock
    from landed.shared.ids import ClientId

    change = repair.lower_sequence(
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
def restored(path: _Log, reason: _Reason, by: ByOption = None) -> Answer:
    """Tell projections that the file was restored from a backup.

    Example: landed log restored log.db --reason "the disk failed, backup of Monday"
    """
    from landed.log.storage.sqlite.tools import repair
    from landed.shared.clock import SystemClock

    change = repair.raise_restore_epoch(
        path, reason=reason, at_ms=SystemClock().wall_ms(), by=actor_of(by)
    )
    return _changed("restore epoch", change.before, change.after)


@command(log)
def repairs(path: _Log) -> Answer:
    """List what operators changed in the file, and why.

    Example: landed log repairs log.db
    """
    from landed.log.storage.sqlite.tools import repair

    recorded = repair.repairs(path)
    lines = [
        f"{item.at_ms}  {item.action}  {item.subject}  {item.before} -> {item.after}  {item.by}: {item.reason}"
        for item in recorded
    ]
    return Answer([item._asdict() for item in recorded], lines)


def _changed(what: str, before: int, after: int) -> Answer:
    return Answer({"before": before, "after": after}, [f"{what}: {before} -> {after}"])
