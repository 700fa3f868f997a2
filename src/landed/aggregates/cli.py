"""``landed aggregates``, and ``landed projection``, which lists, rebuilds and removes projections."""

from __future__ import annotations

import time
from functools import partial
from typing import TYPE_CHECKING, Annotated, Final

import typer

from landed.aggregates.handlers import find_followed_log, move_cursor_to_end
from landed.aggregates.store import find_store
from landed.base.blocking import run_blocking
from landed.base.errors import ConfigurationError
from landed.base.threads import run_coroutine
from landed.cli.operator import AppOption, CommandResult, command, format_time, target_of
from landed.cli.options import load_app
from landed.ops import projection_cursors

if TYPE_CHECKING:
    from landed.aggregates.projections import RebuildProgress, TableProjection
    from landed.app import Landed
    from landed.cli.database import OpenedDatabase

aggregates = typer.Typer(no_args_is_help=True, rich_markup_mode=None)
projection = typer.Typer(no_args_is_help=True, rich_markup_mode=None)

_PROGRESS_S: Final = 1.0
_Name = Annotated[str, typer.Argument(metavar="NAME", help="The projection's name.")]
_Yes = Annotated[bool, typer.Option("--yes", help="Do it. Without this, only show a preview.")]


@command(aggregates, "list")
def list_aggregates(
    name: Annotated[
        str | None, typer.Argument(metavar="NAME", help="Only this kind, such as account.")
    ] = None,
    app: AppOption = None,
    limit: Annotated[int, typer.Option(min=1, help="The maximum number of aggregates.")] = 1000,
) -> CommandResult:
    """Show each aggregate's name, version and last change. Pass a name to landed explain.

    This reads the log's whole feed, which can take long.

    Example: landed aggregates list account --app shop:landed
    """
    _, target = target_of(None, app)
    if target is None:
        raise ConfigurationError("This command needs your application. Pass --app MODULE:APP.")
    landed = load_app(target)
    if (store := find_store(landed)) is None:
        raise ConfigurationError(f"{landed.name} has no Store, and therefore no aggregates.")
    try:
        aggregates_read = run_blocking(store._inspector.list_aggregates(name, limit + 1))
    finally:
        landed.close_sync()
    listed = aggregates_read[:limit]
    lines = [
        f"{aggregate.subject}  version {aggregate.version}  {format_time(aggregate.changed_us)}"
        for aggregate in listed
    ]
    if len(aggregates_read) > limit:
        typer.echo(f"There are more than {limit:,}. Raise --limit to see the others.", err=True)
    return CommandResult(
        [aggregate._asdict() for aggregate in listed], lines or ["There are no aggregates."]
    )


@command(aggregates)
def skip_events(db: OpenedDatabase, is_confirmed: _Yes = False) -> CommandResult:
    """Let the handlers of @store.on continue at the log's end.

    They never get the skipped events. Projections, and events that are already queued, are not affected.

    Run it after you have replaced the log on purpose. Or run it before you add a handler to an
    application that has had none for a while, with the version that does not have the handler yet.

    Example: landed aggregates skip-events --app shop:landed --yes
    """
    if db.app is None:
        raise ConfigurationError("This command needs your application. Pass --app MODULE:APP.")
    if (store := find_store(db.app)) is None:
        raise ConfigurationError(f"{db.app.name} has no Store, and therefore no aggregates.")
    try:
        followed = db.read_sync(find_followed_log)
        if followed is None:
            line = "No handler has started on this database. The first one starts at the log's end."
            return CommandResult({"is_skipped": False}, [line])
        info = run_blocking(store._log.read_info())
        # Skipping would also pass the erasures that wait until their events are queued.
        if followed == info.log_id and any(map(store._has_handler, store._aggregates.values())):
            raise ConfigurationError(
                f"{db.app.name} has handlers that follow this log, and they would miss events. To add "
                "a handler at the log's end, run this with the version that has no handler yet."
            )
        if not is_confirmed:
            lines = [
                "Would move the handlers' position to the end of the log",
                "To do that, run the same command with --yes",
            ]
            return CommandResult({"is_skipped": False}, lines)
        db.transact_sync(partial(move_cursor_to_end, info))
    finally:
        db.app.close_sync()
    return CommandResult({"is_skipped": True}, ["Handlers continue at the end of the log"])


@command(projection, "list")
def list_projections(db: OpenedDatabase) -> CommandResult:
    """Show each projection's number of applied events and its lag.

    Example: landed projection list --app shop:landed
    """
    cursors = db.read_sync(projection_cursors.load_cursors)
    document = [
        {"name": cursor.name, "events": cursor.state.events, "lag_s": cursor.lag_s}
        for cursor in cursors
    ]
    lines = [
        f"{cursor.name}: {cursor.state.events:,} events, {cursor.lag_s:,.0f} s behind"
        for cursor in cursors
    ]
    return CommandResult(document, lines or ["No projection has started on this database."])


@command(projection)
def rebuild(db: OpenedDatabase, name: _Name, is_confirmed: _Yes = False) -> CommandResult:
    """Reset a projection's tables, and apply the log again.

    This is safe while the application runs, but readers see incomplete tables until it ends. If the
    command is interrupted, the workers finish the rebuild.

    Example: landed projection rebuild balances --app shop:landed --yes
    """
    if db.app is None:
        raise ConfigurationError("This command needs your application. Pass --app MODULE:APP.")
    projections = _find_projections(db.app)
    if name not in projections:
        raise ConfigurationError(
            f"The application has no projection {name!r}. It has: {', '.join(projections) or 'none'}."
        )
    if not is_confirmed:
        lines = [
            f"Would call the reset function of {name}, and apply the log again",
            "To do that, run the same command with --yes",
        ]
        return CommandResult({"name": name}, lines)
    events = run_coroutine(_rebuild(db.app, projections[name]))
    document = {"name": name, "events": events}
    return CommandResult(document, [f"Rebuilt {name} from {events:,} events"])


def _find_projections(app: Landed) -> dict[str, TableProjection]:
    store = find_store(app)
    return {} if store is None else store._projections.by_name


async def _rebuild(app: Landed, table_projection: TableProjection) -> int:
    due_s = 0.0

    def show_progress(progress: RebuildProgress) -> None:
        nonlocal due_s
        if time.monotonic() >= due_s:
            due_s = time.monotonic() + _PROGRESS_S
            total = (
                f" of about {progress.estimate:,}" if progress.estimate > progress.events else ""
            )
            lag_s = progress.lag.total_seconds()
            line = (
                f"{table_projection.name}: {progress.events:,}{total} events, {lag_s:,.0f} s behind"
            )
            typer.echo(line, err=True)

    try:
        return await table_projection.rebuild(show_progress)
    finally:
        await app.close()


@command(projection)
def remove(db: OpenedDatabase, name: _Name, is_confirmed: _Yes = False) -> CommandResult:
    """Delete the cursor of a projection that no deployed version has. Its tables are kept.

    Example: landed projection remove balances --app shop:landed --yes
    """
    if not db.read_sync(lambda tx: projection_cursors.load_cursors(tx, name)):
        raise ConfigurationError(f"There is no projection {name!r}. Run `landed projection list`.")
    if db.app is not None and name in _find_projections(db.app):
        raise ConfigurationError(
            f"The application still has {name}. Remove it from the code first."
        )
    if not is_confirmed:
        lines = [
            f"Would delete the cursor of {name}",
            "To do that, run the same command with --yes",
        ]
        return CommandResult({"name": name, "is_removed": False}, lines)
    count = 0
    while db.transact_page(lambda tx: projection_cursors.remove_page(tx, name)):
        count += projection_cursors.REMOVED_AT_ONCE
        typer.echo(f"{count:,} aggregates", err=True)
    return CommandResult({"name": name, "is_removed": True}, [f"Removed {name}"])
