"""``landed erase``: preview and erase the stored data about a subject."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Annotated, Any, Final
from uuid import uuid5

import typer

from landed._internal.process import run_coroutine
from landed.cli.operator import CommandResult, with_options

if TYPE_CHECKING:
    from landed.cli.database import OpenedDatabase
    from landed.db.connection import AppConnection
    from landed.ops.audit import Action

SHOWN: Final = 20
"""The maximum number of rows in the preview."""
_NOT_REACHED: Final = "Not covered: other payloads that mention it, your own tables, backups, and data sent to other systems"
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
            metavar="[SUBJECT]",
            help="An event's subject or id, an effect's or a job's key such as order/77, or an id "
            "that the dashboard shows.",
            show_default=False,
        ),
    ] = "",
    caller: Annotated[
        str | None,
        typer.Option(
            "--caller",
            help="Erase all stored responses to this caller, such as 481 or User:481.",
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
            help="Also erase subjects, keys and operators' notes, such as an email address used as a key.",
        ),
    ] = False,
    is_confirmed: Annotated[
        bool, typer.Option("--yes", help="Erase the data. Without this, only show a preview.")
    ] = False,
) -> CommandResult:
    """Erase the payloads of the events, effects and jobs with a subject, key or id, and of what they caused.

    Without --yes, this only shows a preview. Payloads are not searched, so a value that is only
    inside a payload is not found. Digests are retained, so duplicates are still detected.
    Unfinished work keeps its payload, so run the command again when it has finished. The exit code
    is 1 if nothing matches, or if data was left despite --yes.

    Example: landed erase order/77 --database sqlite:///app.db --yes --reason "request of May 3"

    Example: landed erase --caller 481 --database sqlite:///app.db --yes
    """
    from landed._internal.errors import ConfigurationError
    from landed.db.engines import overwrite_erased

    if not (what := what.strip()) and (caller is None or log is not None):
        raise ConfigurationError(
            "No subject was specified. Pass one such as order/77, or pass only --caller."
        )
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
        if what:
            erasing = {"with_names": with_names} if is_confirmed else None
            found |= _in_database(db, action, what, tenant, lines, remarks, erasing)
        if caller is not None:
            found["responses"] = _in_responses(
                db, action, caller, tenant, remarks, is_confirmed=is_confirmed
            )
        if is_confirmed and not overwrite_erased(db.engine):
            remarks.append(STILL_IN_FILE)
    if log is not None:
        found["aggregates"] = run_coroutine(
            _in_log(log, name, what, tenant, lines, remarks, is_confirmed=is_confirmed)
        )
    if not any(found.values()):
        nothing = (
            f"Nothing matches {what or caller}. Only subjects, keys and ids are compared, and payloads "
            "are not searched. It may also have been erased or deleted already"
        )
        return CommandResult(found, [nothing, *remarks], is_success=False)
    summary = ", ".join(
        f"{found[one]:,} {word}{'s' * (found[one] != 1)}" for one, word in _WORDS.items()
    )
    remarks.append(
        _NOT_REACHED if log else f"{_NOT_REACHED}. To include aggregates, pass --log URL"
    )
    if caller is not None:
        remarks.append("An aggregate's events keep their caller until that aggregate is erased")
    if is_confirmed:
        is_whole = not found.get("needed") and STILL_IN_FILE not in remarks
        return CommandResult(
            found, [f"Erased the data in {summary}", *lines, *remarks], is_success=is_whole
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
    lines: list[str],
    remarks: list[str],
    erasing: dict[str, bool] | None,
) -> dict[str, Any]:
    """Count, and optionally erase, the events, effects and jobs of a name such as ``order/77``.

    ``erasing`` holds the options for the erasure; with ``None``, nothing is erased. The matches are
    appended to ``lines``, and warnings to ``remarks``.
    """
    from landed.ops.erasure import find_matches, forget
    from landed.ops.timeline import load_timelines

    matches = db.read_sync(lambda tx: find_matches(tx, what, tenant))
    newest = sorted(matches.ids, reverse=True)[:SHOWN]
    lines += [
        f"  {one.kind} {one.id} about {one.subject}{' (unfinished)' * (one.id in matches.needed)}"
        for one in db.read_sync(lambda tx: load_timelines(tx, newest)).values()
    ]
    lines += [f"  and {len(matches.ids) - SHOWN:,} more"] if len(matches.ids) > SHOWN else []
    found: dict[str, Any] = {
        name: len(getattr(matches, name)) for name in ("receipts", "effects", "messages", "needed")
    }
    if erasing is not None:
        found |= db.act(forget, action, what, matches, tenant=tenant, **erasing).after
    if found.get("decisions"):
        lines.append(f"  decisions on its incidents in the audit log: {found['decisions']:,}")
    if found["needed"]:
        remarks.append(
            f"Unfinished: {found['needed']:,}. Their payloads are still needed. Run "
            "this command again when they have finished (see `landed incidents list`)"
        )
    return found


def _in_responses(
    db: OpenedDatabase,
    action: Action,
    caller: str,
    tenant: str | None,
    remarks: list[str],
    *,
    is_confirmed: bool,
) -> int:
    """Return the number of a caller's stored responses, and erase them if ``is_confirmed``."""
    from landed.db.migrations import version
    from landed.idempotency.key_store import name_of, scope_of
    from landed.idempotency.models import TABLES
    from landed.idempotency.status import find_responses, purge_responses
    from landed.ops.audit import Details, perform

    # A name such as "Customer:7" can be an object's, or a string that contains a colon.
    scopes = {scope_of(db.context.name, name, tenant) for name in (caller, name_of(caller))}
    digests = db.read_sync(
        lambda tx: find_responses(tx.conn, scopes) if version(tx.conn, TABLES) else ()
    )

    def erase(tx: AppConnection) -> None:
        def work() -> tuple[Details, Details]:
            return {}, {"responses": purge_responses(tx.conn, digests, now_us=tx.now_us())}

        reason = action.reason.replace(caller, "[erased]")
        own = replace(action, action_id=uuid5(action.action_id, "responses"), reason=reason)
        subject = f"caller/{tx.context.content_digest(caller.encode()).hex()[:16]}"
        perform(tx, own, "responses.erase", subject, work)

    if not digests:
        remarks.append(
            f"No stored response belongs to the caller {caller}. If caller= returns an object, "
            "as in Django, add its class: --caller User:481. With tenants, pass --tenant"
        )
    elif is_confirmed:
        db.transact_sync(erase)
    return len(digests)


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
