"""``landed erase``: preview and erase the stored data about a subject."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Annotated, Any, Final

import typer

from landed._internal.process import run_coroutine
from landed.cli.operator import CommandResult, with_options

if TYPE_CHECKING:
    from landed.cli.database import OpenedDatabase
    from landed.db.connection import AppConnection
    from landed.ops.audit import Action

SHOWN: Final = 20
"""The maximum number of rows in the preview."""
_NOT_REACHED: Final = "Not covered: your own tables, backups, and data sent to other systems"
STILL_IN_FILE: Final = (
    "The old data is still in SQLite's -wal file, because another process is reading. Run this "
    "command again."
)
_STILL_ON_SERVER: Final = (
    "The aggregate can no longer be read, but its data stays in the log server's storage for up to "
    "reclaim_after_s (60 seconds by default)"
)
_WORDS: Final = {
    "receipts": "event",
    "effects": "effect",
    "messages": "job",
    "responses": "response",
    "aggregates": "aggregate",
}


def _erase(
    db: OpenedDatabase | None,
    action: Action,
    what: Annotated[
        str,
        typer.Argument(
            metavar="SUBJECT",
            help="order/77, or a customer's id or email address as it appears in events.",
        ),
    ],
    caller: Annotated[
        str | None,
        typer.Option(
            "--caller",
            help="Also erase all stored responses to this caller, such as 481 or User:481.",
        ),
    ] = None,
    tenant: Annotated[
        str | None,
        typer.Option(
            "--tenant",
            help="Only this tenant's events, effects, jobs and aggregates. Also the tenant of --caller.",
        ),
    ] = None,
    log: Annotated[
        str | None,
        typer.Option(
            "--log", metavar="URL", help="Also erase the subject's aggregate in this event log."
        ),
    ] = None,
    app_name: Annotated[
        str | None,
        typer.Option(
            "--app-name", metavar="NAME", help="The application's name, if you pass only --log."
        ),
    ] = None,
    with_names: Annotated[
        bool,
        typer.Option(
            "--names",
            help="Also erase readable identities, such as an email address used as a key.",
        ),
    ] = False,
    is_confirmed: Annotated[
        bool, typer.Option("--yes", help="Erase the data. Without this, only show a preview.")
    ] = False,
) -> CommandResult:
    """Erase the payloads of all events, effects, jobs and responses that mention a subject.

    Without --yes, this only shows a preview. All stored payloads are searched. Digests are
    retained, so duplicates are still detected. Unfinished work keeps its payload, so run the
    command again when it has finished. With --yes, the exit code is 1 if data was left, or if
    payloads could not be searched.

    Example: landed erase order/77 --database sqlite:///app.db --yes --reason "request of May 3"
    """
    from landed._internal.errors import ConfigurationError

    name = app_name or (None if db is None else db.context.name)
    if name is None or (db is None and log is None):
        raise ConfigurationError(
            "No database or log was specified. Pass --database URL, --app MODULE:APP, or "
            "--log URL with --app-name NAME."
        )
    if db is None and (caller is not None or with_names):
        raise ConfigurationError("--caller and --names need --app or --database.")
    found = dict.fromkeys(_WORDS, 0)
    remarks: list[str] = []
    lines: list[str] = []
    if db is not None:
        scope = None if caller is None else (name, caller)
        erasing = {"with_names": with_names} if is_confirmed else None
        found |= _in_database(db, action, what, tenant, scope, lines, remarks, erasing)
    if log is not None:
        found["aggregates"] = run_coroutine(
            _in_log(log, name, what, tenant, lines, remarks, is_confirmed=is_confirmed)
        )
    summary = ", ".join(
        f"{found[one]:,} {word}{'s' * (found[one] != 1)}" for one, word in _WORDS.items()
    )
    remarks.append(
        _NOT_REACHED if log else f"{_NOT_REACHED}. To include aggregates, pass --log URL"
    )
    if caller is not None:
        remarks.append("An aggregate's events keep their caller until that aggregate is erased")
    if is_confirmed:
        gaps = ("needed", "unreadable", "binary", "kept", "is_too_short")
        is_whole = not any(map(found.get, gaps)) and STILL_IN_FILE not in remarks
        return CommandResult(
            found, [f"Erased the data in {summary}", *remarks], is_success=is_whole
        )
    first = f"Would erase the data in {summary}"
    return CommandResult(
        found, [first, *lines, *remarks, "To erase it, run the same command with --yes"]
    )


erase = with_options(_erase, why="erasure request")


def _in_database(
    db: OpenedDatabase,
    action: Action,
    what: str,
    tenant: str | None,
    caller: tuple[str, str] | None,
    lines: list[str],
    remarks: list[str],
    erasing: dict[str, bool] | None,
) -> dict[str, Any]:
    """Count, and optionally erase, the stored payloads that mention the identifier ``what``.

    ``what`` is a name such as ``order/77``. Events, external calls, jobs and responses are
    searched. ``erasing`` holds the options for the erasure; with ``None``, nothing is erased.
    Output is appended to ``lines``, and warnings to ``remarks``.
    """
    from sqlalchemy import select

    from landed._internal.mentions import reference_pattern
    from landed.db.engines import overwrite_erased
    from landed.db.migrations import version
    from landed.idempotency.key_store import name_of, scope_of
    from landed.idempotency.models import TABLES, keys, scope_digest
    from landed.idempotency.status import find_responses, purge_responses
    from landed.ops.erasure import find_mentions, find_postponed, forget
    from landed.ops.timeline import load_timelines

    # A name such as "Customer:7" can be an object's, or a string that contains a colon.
    names = () if caller is None else (caller[1], name_of(caller[1]))
    scopes = {scope_of(caller[0], name, tenant) for name in names if caller is not None}

    def read_responses(tx: AppConnection) -> tuple[list[bytes], int]:
        if not version(tx.conn, TABLES):
            return [], 0
        theirs = select(1).where(keys.c.scope_digest.in_(map(scope_digest, scopes))).limit(1)
        if caller is not None and tx.conn.scalar(theirs) is None:
            remarks.append(
                f"No stored response belongs to the caller {caller[1]}. If caller= returns an object, "
                "as in Django, add its class: --caller User:481. With tenants, pass --tenant"
            )
        return find_responses(tx.conn, reference_pattern(what), scopes=scopes)

    mentions = db.read_sync(
        lambda tx: find_mentions(tx.conn, what, tenant, known=find_postponed(tx, what))
    )
    given, unreadable = db.read_sync(read_responses)
    unreadable += mentions.unreadable
    found: dict[str, Any] = {
        "receipts": len(mentions.receipts),
        "effects": len(mentions.effects),
        "messages": len(mentions.messages),
        "needed": len(mentions.needed),
        "responses": len(given),
        "unreadable": unreadable,
    }
    if reference_pattern(what) is None:
        found["is_too_short"] = True
        remarks.append(
            f"Payloads were not searched, because {what} would match unrelated values. Name its "
            f"field too, as in customer/{what}"
        )
    if erasing is not None:
        found |= db.act(forget, action, what, mentions, tenant=tenant, **erasing).after
        now_us = time.time_ns() // 1_000
        found["responses"] = db.transact_sync(
            lambda tx: purge_responses(tx.conn, given, now_us=now_us)
        )
        if not overwrite_erased(db.engine):
            remarks.append(STILL_IN_FILE)
    else:
        newest = sorted(mentions.ids, reverse=True)[:SHOWN]
        summary = db.read_sync(lambda tx: load_timelines(tx, newest))
        lines += [
            f"  {timeline.kind} {timeline.id} about {timeline.subject}"
            for timeline in summary.values()
        ]
        lines += [f"  and {len(mentions.ids) - SHOWN:,} more"] if len(mentions.ids) > SHOWN else []
    if found["needed"]:
        remarks.append(
            f"Unfinished: {found['needed']:,} of these. Their payloads are still needed. Run "
            "this command again when they have finished (see `landed incidents list`)"
        )
    if found.get("kept"):
        remarks.append(f"Landed cannot erase the subject from {', '.join(found['kept'])}")
    if tenant is not None and given:
        remarks.append("Stored responses that mention the subject are included for all tenants")
    if mentions.binary:
        found["binary"] = len(mentions.binary)
        remarks.append(
            f"Binary events: {found['binary']:,} did not match, but numbers and compressed data "
            "in them cannot be searched. Erase such an event by its id"
        )
    if unreadable:
        remarks.append(
            f"Not searched, because their encryption key is missing: {unreadable:,} payloads"
        )
    return found


async def _in_log(
    url: str,
    app_name: str,
    what: str,
    tenant: str | None,
    lines: list[str],
    remarks: list[str],
    *,
    is_confirmed: bool,
) -> int:
    """Find the aggregate named ``what``, such as ``order/77``, in the event log at ``url``.

    Append its description to ``lines``, and erase it if ``is_confirmed``. Return 1 if it was found,
    or else 0.
    """
    from landed import connect
    from landed.log.aggregates.records import erase_aggregate, find_aggregate

    async with await connect(url) as log:
        mentions = await find_aggregate(log, app_name, what, tenant)
        if mentions is not None:
            lines.append(
                f"  aggregate {mentions.name} with {mentions.events:,} events and "
                f"{len(mentions.records):,} stored responses"
            )
            if is_confirmed:
                await erase_aggregate(log, app_name, mentions)
        elif "/" not in what:
            remarks.append(f"The log was not searched. Name the class too, as in Order/{what}")
        # Also if nothing was found, because an earlier run may have been interrupted here.
        if is_confirmed and not await log.reclaim():
            remarks.append(_STILL_ON_SERVER)
        return int(mentions is not None)
