"""The maintenance commands: ``landed admin`` and ``landed retention``."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any

import typer

from landed.cli.erase import STILL_IN_FILE
from landed.cli.operator import (
    AppOption,
    CommandResult,
    DatabaseOption,
    OpenedDatabase,
    check_database_exists,
    command,
    connected,
    done,
    when,
)
from landed.cli.options import AppArgument, load_app

if TYPE_CHECKING:
    from sqlalchemy import Engine

    from landed._internal.retention_periods import InstallationDelays, RetentionPeriod
    from landed.db.migrations import TableSet
    from landed.ops.audit import Action


# --- ``landed admin``

admin = typer.Typer()


@command(admin, why="rebuilt by an operator")
def rebuild_queue(db: OpenedDatabase, action: Action) -> CommandResult:
    """Rebuild the queue from the outbox and the effects.

    Only delays and leases are lost, so work that is in progress may be claimed again.

    Example: landed admin rebuild-queue --app shop:landed
    """
    from landed.ops import audit as actions

    result = db.act(actions.rebuild_schedule, action)
    counts = {"put": "?", "removed": "?", "total": "?", **result.after}
    return done(
        result, "Rebuilt: {put} added, {removed} removed, {total} queued".format_map(counts)
    )


@command(admin)
def remove_handler(
    db: OpenedDatabase,
    name: Annotated[str, typer.Argument(help="The name in the startup error.")],
) -> CommandResult:
    """Confirm that a function was removed, not renamed.

    The application can then start without this handler, job or effect. Its pending work stays queued, and runs
    if a function with that name returns.

    Example: landed admin remove-handler "effect refund" --app shop:landed
    """
    from landed._internal.errors import ConfigurationError
    from landed.inbox import releases

    found = db.transact(lambda conn: releases.retire(conn, name))
    if not found:
        raise ConfigurationError(
            f"No function named {name!r} is registered in this database. Check the name of the "
            "handler, job or effect."
        )
    return CommandResult({"removed": found}, [f"Removed: {', '.join(found)}"])


@command(admin)
def encrypt(app: AppOption = None, database: DatabaseOption = None) -> CommandResult:
    """Encrypt stored payloads with the newest key.

    The newest key is the application's first one, or the first of LANDED_ENCRYPTION_KEYS. The application may keep
    running. You can interrupt this command and run it again. Remove an old key once nothing needs it.

    Example: landed admin encrypt --app shop:landed
    """
    with connected(database, app) as (engine, _):
        check_database_exists(engine)
        return _encrypt(engine)


def _encrypt(engine: Engine) -> CommandResult:
    from landed._internal.errors import ConfigurationError
    from landed._internal.keys import ENVIRONMENT, get_encryption_keys
    from landed.db.connection import overwrite_erased, ping
    from landed.db.encryption import reencrypt_stored

    newest = get_encryption_keys().newest
    if newest is None:
        raise ConfigurationError(
            f"There is no encryption key. Set {ENVIRONMENT} to the application's keys."
        )
    written = 0

    def show_progress(rows: int) -> None:
        nonlocal written
        written += rows
        if rows:
            typer.echo(f"{written:,} rows", err=True)

    ping(engine)
    for tables in _existing_tables(engine):
        reencrypt_stored(engine, tables.metadata, show_progress)
    is_out = overwrite_erased(engine)
    left = keys_needed(engine)
    others = {name: count for name, count in left.items() if name != newest.hex()}
    lines = (
        [f"All payloads are encrypted with key {newest.hex()}."]
        if not others
        else format_key_counts(left)
    )
    if not is_out:
        lines.append(STILL_IN_FILE)
    return CommandResult(
        {"written": written, "keys": dict(left)}, lines, is_success=is_out and not others
    )


@command(admin)
def digest_key(
    db: OpenedDatabase,
    is_confirmed: Annotated[
        bool, typer.Option("--export", help="Print the key and delete it from the database.")
    ] = False,
) -> CommandResult:
    """Move the digest key out of the database.

    Anyone with a copy of the database and this key can guess payloads from their fingerprints. After the export, set
    LANDED_DIGEST_KEY to the printed value before the next start. Do not lose it.

    Example: landed admin digest-key --app shop:landed --export
    """
    from landed.db import migrations as metadata
    from landed.db.tables import DIGEST_KEY

    if not is_confirmed:
        is_there = db.read(lambda conn: metadata.read(conn, DIGEST_KEY)) is not None
        line = (
            "The digest key is stored in this database. Pass --export to move it out."
            if is_there
            else "The digest key is not in this database."
        )
        return CommandResult({"is_kept_here": is_there}, [line])
    found = db.transact(metadata.export_digest_key)
    line = (
        "The digest key is not in this database." if found is None else f"LANDED_DIGEST_KEY={found}"
    )
    return CommandResult({"digest_key": found}, [line])


@command(admin)
def audit(
    db: OpenedDatabase,
    what: Annotated[
        str | None,
        typer.Argument(metavar="SUBJECT", help="Only this subject: order/77, or any id."),
    ] = None,
    limit: Annotated[
        int, typer.Option(min=1, help="The maximum number of entries, newest first.")
    ] = 100,
) -> CommandResult:
    """List who viewed payloads, when and why.

    Example: landed admin audit order/77 --database sqlite:///app.db
    """
    from landed.ops import audit as audit_log
    from landed.ops.timeline import subjects_named

    rows = db.read(
        lambda conn: audit_log.list_payload_access(
            conn, None if what is None else subjects_named(conn, what), limit=limit
        )
    )
    lines = [
        (
            f"{when(row['at'])}  {row['actor']}  {row['subject']}  "
            f"{'payload' if row['action'] == audit_log.REVEAL else 'timeline'}: {row['reason']}"
        )
        for row in rows
    ]
    return CommandResult([dict(row) for row in rows], lines or ["No payload access is recorded."])


def keys_needed(engine: Engine) -> Counter[str]:
    """Count the stored payloads by the id of the encryption key that is needed to decrypt them."""
    from landed.db.connection import read
    from landed.db.encryption import count_by_key

    found: Counter[str] = Counter()
    for tables in _existing_tables(engine):
        found += read(engine, partial(count_by_key, metadata=tables.metadata))
    return found


def format_key_counts(counts: Counter[str]) -> list[str]:
    """Format the number of stored payloads per encryption key, one key per line."""
    from landed._internal.keys import get_encryption_keys
    from landed.db.encryption import PLAIN

    lines = []
    for name, count in sorted(counts.items()):
        if name == PLAIN:
            lines.append(f"{count:,} payloads are not encrypted. Run `landed admin encrypt`.")
        else:
            missing = (
                ""
                if get_encryption_keys().has(name)
                else ", which is missing here, so they cannot be re-encrypted"
            )
            lines.append(f"{count:,} payloads need key {name}{missing}")
    return lines


def _existing_tables(engine: Engine) -> list[TableSet]:
    from landed.db import migrations
    from landed.db.connection import read
    from landed.idempotency.models import TABLES

    return [
        tables
        for tables in (migrations.CORE, TABLES)
        if read(engine, partial(migrations.version, tables=tables))
    ]


# --- ``landed retention``

DAY_S = 24 * 3600.0

retention = typer.Typer()
BacklogOption = Annotated[
    float | None, typer.Option("--backlog-days", min=0, help="How far handlers may lag behind.")
]
OperatorOption = Annotated[
    float | None,
    typer.Option(
        "--operator-days", min=0, help="How long an operator may take to resolve an incident."
    ),
]
LookBackOption = Annotated[
    float | None, typer.Option("--look-back-days", min=0, help="How far back a backfill may reach.")
]
AuditOption = Annotated[
    float | None, typer.Option("--audit-days", min=0, help="The minimum retention for audits.")
]
LegalOption = Annotated[
    float | None,
    typer.Option("--legal-days", min=0, help="The minimum retention that the law requires."),
]


@command(retention)
def explain(
    target: AppArgument,
    backlog: BacklogOption = None,
    operator: OperatorOption = None,
    look_back: LookBackOption = None,
    audit: AuditOption = None,
    legal: LegalOption = None,
) -> CommandResult:
    """Show each retention period and how it is computed.

    Example: landed retention explain shop:landed --operator-days 30
    """
    from landed.inbox.retention import periods_of

    registry = load_app(target).runtime.registry
    delays = _delays(registry.installation, backlog, operator, look_back, audit, legal)
    periods = periods_of(registry, delays)
    lines: list[str] = []
    for kind, found in (("receipts of", periods.receipts), ("effects at", periods.effects)):
        for name, period in sorted(found.items()):
            lines += _lines(f"{kind} {name}", period, delays)
    return CommandResult(
        {
            "margin_s": delays.margin_s,
            "receipts": {name: _period_json(period) for name, period in periods.receipts.items()},
            "effects": {name: _period_json(period) for name, period in periods.effects.items()},
        },
        lines or ["The application has no webhook sources or effects."],
    )


@command(retention)
def check(
    target: AppArgument,
    receipts: Annotated[
        float | None,
        typer.Option("--receipts-days", min=0, help="Erase event identities after this."),
    ] = None,
    effects: Annotated[
        float | None, typer.Option("--effects-days", min=0, help="Erase effect keys after this.")
    ] = None,
    payloads: Annotated[
        float | None, typer.Option("--payloads-days", min=0, help="Erase payloads after this.")
    ] = None,
    backlog: BacklogOption = None,
    operator: OperatorOption = None,
    look_back: LookBackOption = None,
    audit: AuditOption = None,
    legal: LegalOption = None,
) -> CommandResult:
    """Check whether retention limits are safe. Exits with 1 if one is too short.

    Example: landed retention check shop:landed --receipts-days 60 --effects-days 90
    """
    from landed.inbox.retention import unsafe

    registry = load_app(target).runtime.registry
    limits = replace(
        registry.limits,
        **_given(receipts_s=receipts, effects_s=effects, payloads_s=payloads),
    )
    delays = _delays(registry.installation, backlog, operator, look_back, audit, legal)
    problems = list(unsafe(registry, delays, limits))
    return CommandResult(
        {"is_safe": not problems, "errors": problems},
        [f"unsafe: {reason}" for reason in problems] or ["safe"],
        is_success=not problems,
    )


def _delays(
    declared: InstallationDelays,
    backlog: float | None,
    operator: float | None,
    look_back: float | None,
    audit: float | None,
    legal: float | None,
) -> InstallationDelays:
    """Return the delays in ``declared``, overridden by the command-line options.

    Retention periods are calculated from these delays, such as how late an operator may replay an
    event. The options are in days and are converted to seconds. ``None`` overrides nothing.
    """
    return replace(
        declared,
        **_given(
            backlog_s=backlog,
            operator_s=operator,
            look_back_s=look_back,
            audit_s=audit,
            legal_s=legal,
        ),
    )


def _given(**days: float | None) -> dict[str, float]:
    return {name: span * DAY_S for name, span in days.items() if span is not None}


def _lines(what: str, period: RetentionPeriod, delays: InstallationDelays) -> list[str]:
    from landed.inbox.retention import days

    length = "indefinitely" if period.length_s is None else f"for {days(period.length_s)}"
    lines = [f"{what}: retained {length}"]
    for path in period.paths:
        if path.total_s == 0:
            continue
        parts = " + ".join(f"{name} {days(span)}" for name, span in path.parts)
        star = "*" if path == period.binding else " "
        total = "unbounded" if path.total_s is None else days(path.total_s)
        lines.append(f"  {star} {path.name}: {total} = {parts}")
    lines.append(f"    margin: {days(delays.margin_s)}")
    lines += [f"  unknown: {name}" for name in period.unknown_inputs]
    return lines


def _period_json(period: RetentionPeriod) -> dict[str, Any]:
    return {
        "length_s": period.length_s,
        "binding": period.binding.name,
        "paths": [
            {"name": path.name, "total_s": path.total_s, "parts": dict(path.parts)}
            for path in period.paths
        ],
        "unknown_inputs": list(period.unknown_inputs),
    }
