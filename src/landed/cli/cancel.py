"""``landed cancel``: preview and cancel the waiting work of a function."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated

import msgspec
import typer

from landed.base.threads import quote_argument
from landed.cli.app import PROGRAM, TARGET
from landed.cli.operator import CommandResult, command, report_interruption, run_pages
from landed.cli.pauses import NameArgument

if TYPE_CHECKING:
    from landed.cli.database import OpenedDatabase
    from landed.ops.audit import Action
    from landed.ops.triage.cancellation import Preview

cancel = typer.Typer()


@command(cancel, why="")
def function(
    db: OpenedDatabase,
    action: Action,
    name: NameArgument,
    as_of: Annotated[
        int | None,
        typer.Option(
            metavar="VERSION",
            min=0,
            help="Leave out work that was enqueued later. The preview prints the value.",
        ),
    ] = None,
    at_most: Annotated[
        int | None,
        typer.Option(
            metavar="COUNT",
            min=0,
            help="Change nothing if more calls are unfinished. The preview prints the value.",
        ),
    ] = None,
    is_confirmed: Annotated[
        bool, typer.Option("--yes", help="Cancel the work. Without this, only show a preview.")
    ] = False,
) -> CommandResult:
    """Cancel the waiting work of a job, effect, flow or handler.

    This covers all tenants, and includes delayed and failed work. It cannot be undone, and needs --reason. An
    effect's `done` functions are called. Running work and effects that may have been executed are left as they are.
    Running flows are abandoned, without any compensation. A debounced job has no preview, because later calls join its waiting ones.

    Pause the function first, or workers keep starting its work. You can interrupt this command and run it again.

    The preview prints a command with --as-of and --at-most, which limit it to the calls that were counted. Those
    are cancelled even if they were rescheduled or enqueued again since. On PostgreSQL, the preview leaves out work
    that is newer than an open transaction of the same role that has enqueued work. The work of any other open
    transaction, as on SQLite, is cancelled too, unless it raises the count above --at-most.

    Example: landed cancel function remind --app shop:landed --reason "enqueued twice" --yes
    """
    from landed.ops.triage import cancellation

    registry = db.registry
    if not is_confirmed:
        preview = db.read_sync(lambda tx: cancellation.preview(tx, registry, name, as_of))
        return _format_preview(preview)
    db.detect_restore()
    pages = db.act(cancellation.begin, registry, action, name, as_of, at_most)
    progress = run_pages(db, pages, action)
    if progress.left:
        return report_interruption(progress, action, function=name)
    lines = [f"Cancelled {progress.applied:,} of the waiting calls of {name}."]
    if progress.skipped:
        lines.append(
            f"Skipped {progress.skipped:,} that had started, had ended or may have been executed."
        )
    return CommandResult({"function": name, **progress.to_json()}, lines)


def _format_preview(preview: Preview) -> CommandResult:
    name = preview.function
    lines = [f"Waiting calls of {name}: {preview.waiting:,}"]
    if preview.sent:
        lines.append(f"Not cancelled, because they may have been executed: {preview.sent:,} more")
    if preview.newer:
        lines.append(
            f"Left out, because they are too recent: {preview.newer:,} more. A preview ends where the oldest open "
            "transaction that has enqueued work began. Repeat it later, or pass --yes without --as-of to cancel all."
        )
    if preview.warning:
        lines.append(preview.warning)
    if preview.waiting:
        if not preview.is_paused:
            lines.append("It is not paused, so workers keep starting its work. See `landed pause`.")
        lines.append(
            f"To cancel the waiting calls, run: {PROGRAM.get()} cancel function {quote_argument(name)} "
            f"--as-of {preview.as_of} --at-most {preview.waiting + preview.sent} "
            f'--reason "…" --yes{TARGET.get()}'
        )
    return CommandResult(msgspec.to_builtins(preview), lines)
