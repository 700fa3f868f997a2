"""The ``landed restore`` command."""

from __future__ import annotations

from collections import Counter
from functools import partial
from typing import TYPE_CHECKING, Annotated, Final

import typer

from landed.base.errors import ConfigurationError, StorageError
from landed.base.task_errors import RetryTransactionError
from landed.cli.operator import CommandResult, format_time, parse_time, with_options

if TYPE_CHECKING:
    from collections.abc import Callable
    from uuid import UUID

    from landed.cli.database import OpenedDatabase
    from landed.db.connections.connection import AppConnection
    from landed.ops.audit import Action
    from landed.ops.controls.restores import RestoreHistory

_MINUTES_MAX: Final = 30 * 24 * 60
_OUTCOMES: Final = {
    "retry": "retried with the same idempotency key",
    "lookup": "looked up at the provider",
    "incident": "to be resolved by an operator",
}
_TO_APPLY: Final = "Nothing was changed. To apply this, run the same command with --yes."


def _restore(
    db: OpenedDatabase,
    action: Action,
    is_confirmed: Annotated[
        bool, typer.Option("--yes", help="Apply the changes. Without this, only show a preview.")
    ] = False,
    is_dry_run: Annotated[
        bool, typer.Option("--dry-run", help="Only show a preview, even with --yes.")
    ] = False,
    is_lossless: Annotated[
        bool,
        typer.Option(
            "--nothing-lost",
            help="No committed transaction was lost, as after pg_upgrade or a power cut.",
        ),
    ] = False,
    backup_time: Annotated[
        str | None,
        typer.Option(
            metavar="TIME",
            help="When the backup was started, such as 2026-05-03T04:00Z. Default: the last time "
            "that a worker ran before it.",
        ),
    ] = None,
    suspect_for: Annotated[
        int,
        typer.Option(
            metavar="MINUTES",
            min=0,
            max=_MINUTES_MAX,
            help="Also treat every effect that is enqueued in the next MINUTES as unknown, while "
            "clients retry lost requests.",
        ),
    ] = 0,
) -> CommandResult:
    """Prepare a database that was restored from a backup. Run this before workers start.

    Effects that may have run since the backup are marked as unknown. New effects get new idempotency keys, so
    a reused id cannot receive a lost effect's result. You can interrupt this command and run it again.

    Run it even if Landed has detected no restore. Detection misses a loss of less than 15 seconds before a crash,
    and the disk snapshot of a PostgreSQL server that was shut down, unless a worker stays running. On SQLite, it can
    miss a backup that is restored with its -landed file, and a file that is mounted without its directory.

    Example: landed restore --app shop:landed --reason "disk failure, backup of Monday" --yes
    """
    from landed.ops.controls import restores

    is_dry_run = is_dry_run or not is_confirmed
    if is_lossless:
        if backup_time is not None or suspect_for:
            raise ConfigurationError(
                "--nothing-lost cannot be combined with --backup-time or --suspect-for."
            )
        result = _record(db, partial(restores.dismiss, action=action), is_dry_run=is_dry_run).result
        was_paused = result.before["is_paused"]
        line = "Effects resume unchanged." if was_paused else "No restore has paused effects."
        document = {"is_dry_run": is_dry_run, "was_paused": was_paused}
        return CommandResult(document, [line, _TO_APPLY] if is_dry_run and was_paused else [line])
    confirm = partial(
        restores.confirm,
        action=action,
        backup_us=None if backup_time is None else parse_time(backup_time, "--backup-time"),
        suspect_us=suspect_for * 60_000_000,
    )
    history = _record(db, confirm, is_dry_run=is_dry_run)
    counts = _mark(db, history, is_dry_run=is_dry_run)
    last = history.restores[-1]
    lines = [
        f"Transactions between {format_time(last.lost_from)} and {format_time(last.at)} may be lost.",
        f"Effects {'to mark' if is_dry_run else 'marked'} as unknown: {counts.total():,}",
        *(f"  {counts[name]:,} {text}" for name, text in _OUTCOMES.items() if counts[name]),
        _TO_APPLY
        if is_dry_run
        else "Start the workers, and recover that interval's events. For Stripe, run `landed catch-up`.",
    ]
    unknown = {name: counts[name] for name in restores.OUTCOMES}
    document = {"is_dry_run": is_dry_run, **history.result.after, "unknown": unknown}
    return CommandResult(document, lines)


restore = with_options(_restore)


def _record(
    db: OpenedDatabase, record: Callable[[AppConnection], RestoreHistory], *, is_dry_run: bool
) -> RestoreHistory:
    from landed.restores import lineage

    def work(tx: AppConnection) -> RestoreHistory:
        savepoint = tx.conn.begin_nested()
        history = record(tx)
        if is_dry_run:
            savepoint.rollback()
        else:
            savepoint.commit()
        return history

    history = db.transact_sync(work)
    if not is_dry_run:
        lineage.cache_state(db.context, history.state)
    return history


def _mark(db: OpenedDatabase, history: RestoreHistory, *, is_dry_run: bool) -> Counter[str]:
    from landed.ops.controls import restores

    ids = db.read_sync(restores.find_open)
    registry = None if db.app is None else db.registry
    counts: Counter[str] = Counter()

    def mark(batch: list[UUID]) -> Counter[str]:
        return db.act(restores.mark, batch, history.restores, registry, is_dry_run=is_dry_run)

    for start in range(0, len(ids), restores.BATCH):
        batch = ids[start : start + restores.BATCH]
        try:
            counts += mark(batch)
        except RetryTransactionError, StorageError:
            # A running worker marks the same effects, so a whole batch can conflict every time.
            for effect_id in batch:
                counts += mark([effect_id])
        if len(ids) > restores.BATCH:
            typer.echo(f"{start + len(batch):,} of {len(ids):,} open effects", err=True)
    return counts
