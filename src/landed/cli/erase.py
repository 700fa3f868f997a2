"""``landed erase``: preview and erase the stored data about a subject."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any, Final
from uuid import uuid5

import typer

from landed.base.errors import ConfigurationError
from landed.cli.operator import (
    CommandResult,
    check_database_exists,
    connect,
    show_progress,
    with_options,
)

if TYPE_CHECKING:
    from landed.app import Landed
    from landed.cli.database import OpenedDatabase
    from landed.db.connections.connection import AppConnection
    from landed.db.connections.database import Database
    from landed.ops.audit import Action

PREVIEW_ROWS_MAX: Final = 20
"""The maximum number of rows in the preview."""
_RESPONSES_AT_ONCE: Final = 500
_NOT_REACHED: Final = "Not covered: other payloads that mention it, your own tables, backups, and data sent to other systems"
STILL_IN_FILE: Final = (
    "The old data is still in SQLite's -wal file, because another process is reading. Run this "
    "command again. Stop a replicator such as Litestream first."
)
_STILL_IN_LOG: Final = (
    "The aggregate can no longer be read, but its data has not left the log's storage. Run this "
    "command again. On SQLite, stop a replicator such as Litestream first."
)
_NOUNS: Final = {
    "receipts": "event",
    "effects": "effect",
    "messages": "job",
    "flows": "flow",
    "responses": "response",
    "aggregates": "aggregate",
}


def _erase(
    db: OpenedDatabase | None,
    app: Landed | None,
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
            help="Erase all stored responses to this caller, such as 481, or user,481 "
            "for a tuple. With tenants, it needs --tenant.",
        ),
    ] = None,
    tenant: Annotated[
        str | None,
        typer.Option(
            "--tenant",
            help="Only this tenant's events, effects, jobs and aggregates. Without it, a subject is erased in "
            "all tenants. Also the tenant of --caller.",
        ),
    ] = None,
    is_aggregate: Annotated[
        bool,
        typer.Option(
            "--aggregate",
            help="SUBJECT is an aggregate such as card/7. Also delete its events. Needs --app.",
        ),
    ] = False,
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
    """Erase the payloads of the events, effects, jobs and flows with a subject, key or id, and of what they caused.

    Without --yes, this only shows a preview. Payloads are not searched, so a value that is only
    inside a payload is not found. Digests are retained, so duplicates are still detected.
    Unfinished work keeps its payload, so run the command again when it has finished. The exit code
    is 1 if nothing matches, if --caller has no response, or if data was left despite --yes.
    You can interrupt this command and run it again.

    It misses work that has the value only in its payload, result, error or order key. Unless their own keys
    match, it also misses a message that was published outside a matching handler or job, work that an effect's
    function enqueued or that a task started with `now`, and a debounced job into which a call was merged.
    Of a flow, it misses the events that sent its signals. Erase these by their ids.

    It cannot follow a link through work that retention has deleted. Once the payload is gone, it cannot split an
    ambiguous key, such as ann-marie-2 under {user}-{plan}, so pass --names the first time. That option does not
    reach a tenant's name, a fence's key, an aggregate's id in a projection, or an operator's reason for a pause
    or a whole incident.

    A redelivery of an erased event is not stored. The exception, without --names, is an event that was ignored
    at first and has a handler by then. If events have no subjects, an erasure covers all conflicts under their id.

    If your application uses only `landed.run`, pass --app instead of --database.

    Example: landed erase order/77 --database sqlite:///app.db --yes --reason "request of May 3"

    Example: landed erase card/7 --aggregate --app shop:landed --yes

    Example: landed erase --caller 481 --app shop:landed --yes
    """
    from landed.db.connections.database import Database
    from landed.db.connections.engines import overwrite_erased

    what = what.strip()
    if not what and (caller is None or is_aggregate):
        raise ConfigurationError(
            "No subject was specified. Pass one such as order/77, or pass only --caller."
        )
    may_have_keys = app is not None and app._resources.has_database
    works_without_tables = is_aggregate if caller is None else may_have_keys
    if db is None and not works_without_tables:
        raise ConfigurationError(
            "No database was specified. Pass --database URL or --app MODULE:APP."
            if app is None
            else f"{app.name} has no database with Landed's tables. For an aggregate, pass --aggregate."
        )
    counts = dict.fromkeys(_NOUNS, 0)
    remarks: list[str] = []
    lines: list[str] = []
    if is_aggregate:  # first, because its last events are copied to the database for their handlers
        store = None if app is None else app._resources.store
        if store is None:
            raise ConfigurationError(
                "--aggregate needs an application that has a Store. Pass --app MODULE:APP."
            )
        counts["aggregates"], has_remains = store.erase(
            what, tenant, lines, is_confirmed=is_confirmed
        )
        if has_remains:
            remarks.append(_STILL_IN_LOG)
    if db is None and caller is None:
        remarks.append(
            "Only the log was searched, because there is no database with Landed's tables"
        )
    else:
        if what and db is not None:
            erase_options = {"with_names": with_names} if is_confirmed else None
            counts |= _erase_in_database(db, action, what, tenant, lines, remarks, erase_options)
        with ExitStack() as stack:
            # An application that uses only `run` has no tables but those of its keys.
            database = db or Database(
                stack.enter_context(connect(None, app))[0], allows_slow_statements=True
            )
            check_database_exists(database.engine)
            if caller is not None:
                owner = app if db is None else db.context
                assert owner is not None, "checked above"
                counts["responses"] = _erase_responses(
                    database,
                    owner.name,
                    None if db is None else action,
                    caller,
                    tenant,
                    remarks,
                    is_confirmed=is_confirmed,
                )
            if is_confirmed and not overwrite_erased(database.engine):
                remarks.append(STILL_IN_FILE)
    if not any(counts.values()):
        nothing = (
            f"Nothing matches {what or caller}. Only subjects, keys and ids are compared, and payloads "
            "are not searched. It may also have been erased or deleted already"
        )
        return CommandResult(counts, [nothing, *remarks], is_success=False)
    shown = [name for name in _NOUNS if counts[name] or name != "flows"]
    summary = ", ".join(_format_count(counts[name], _NOUNS[name]) for name in shown)
    remarks.append(
        _NOT_REACHED if is_aggregate else f"{_NOT_REACHED}. For an aggregate, pass --aggregate"
    )
    if caller is not None:
        remarks.append("An aggregate's events keep their caller until that aggregate is erased")
    is_caller_found = caller is None or counts["responses"] > 0
    if is_confirmed:
        is_overwritten = STILL_IN_FILE not in remarks and _STILL_IN_LOG not in remarks
        is_complete = is_caller_found and not counts.get("needed") and is_overwritten
        return CommandResult(
            counts, [f"Erased the data in {summary}", *lines, *remarks], is_success=is_complete
        )
    first = f"Would erase the data in {summary}"
    last = "To erase it, run the same command with --yes"
    return CommandResult(counts, [first, *lines, *remarks, last], is_success=is_caller_found)


erase = with_options(_erase, why="erasure request")


def _format_count(count: int, noun: str) -> str:
    return f"1 {noun}" if count == 1 else f"{count:,} {noun}s"


def _erase_in_database(
    db: OpenedDatabase,
    action: Action,
    what: str,
    tenant: str | None,
    lines: list[str],
    remarks: list[str],
    erase_options: dict[str, bool] | None,
) -> dict[str, Any]:
    """Count, and optionally erase, the events, effects and jobs of a name such as ``order/77``.

    ``erase_options`` holds the options for the erasure; with ``None``, nothing is erased. The matches are
    appended to ``lines``, and warnings to ``remarks``.
    """
    from landed.ops.data.erasure import find_matches, forget
    from landed.ops.history.timeline import load_timelines

    matches = db.in_background().read_sync(lambda tx: find_matches(tx, what, tenant))
    newest = sorted(matches.ids, reverse=True)[:PREVIEW_ROWS_MAX]
    for timeline in db.read_sync(lambda tx: load_timelines(tx, newest)).values():
        note = " (unfinished)" if timeline.id in matches.needed else ""
        lines.append(f"  {timeline.kind} {timeline.id} about {timeline.subject}{note}")
    if len(matches.ids) > PREVIEW_ROWS_MAX:
        lines.append(f"  and {len(matches.ids) - PREVIEW_ROWS_MAX:,} more")
    counts: dict[str, Any] = {
        name: len(getattr(matches, name))
        for name in ("receipts", "effects", "messages", "flows", "needed")
    }
    if erase_options is not None:
        counts |= forget(
            db, action, what, matches, tenant=tenant, on_progress=show_progress, **erase_options
        ).after
    if counts.get("decisions"):
        lines.append(f"  decisions on its incidents in the audit log: {counts['decisions']:,}")
    if counts["needed"]:
        remarks.append(
            f"Unfinished: {counts['needed']:,}. Their payloads are still needed. Run "
            "this command again when they have finished (see `landed incidents list`)"
        )
    return counts


def _erase_responses(
    db: Database,
    application: str,
    action: Action | None,
    caller: str,
    tenant: str | None,
    remarks: list[str],
    *,
    is_confirmed: bool,
) -> int:
    """Return the number of a caller's stored responses, and erase them if ``is_confirmed``.

    ``action`` is ``None`` if the application has no audit log.
    """
    from landed.db.migrations import read_version
    from landed.idempotency.key_store import scope_of
    from landed.idempotency.keys import format_caller
    from landed.idempotency.records import erase_responses, find_responses
    from landed.idempotency.tables import TABLES
    from landed.ops.audit import Details, perform

    # A name such as "user,7" can be a tuple's, or a string that contains a comma.
    scopes = {scope_of(application, name, tenant) for name in (caller, format_caller(caller))}
    digests = db.read_sync(
        lambda tx: find_responses(tx.conn, scopes) if read_version(tx.conn, TABLES) else ()
    )

    def erase(page: Sequence[bytes], tx: AppConnection) -> None:
        def work() -> tuple[Details, Details]:
            return {}, {"responses": erase_responses(tx.conn, page)}

        if action is None:
            work()
            return
        reason = action.reason.replace(caller, "[erased]")
        erase_action = replace(
            action, action_id=uuid5(action.action_id, f"responses/{page[0].hex()}"), reason=reason
        )
        subject = f"caller/{tx.context.content_digest(caller.encode()).hex()[:16]}"
        perform(tx, erase_action, "responses.erase", subject, work)

    if not digests:
        remarks.append(
            f"No stored response belongs to the caller {caller}. If caller= returns a tuple, "
            "join its ids with commas: --caller user,481. With tenants, pass --tenant"
        )
    elif is_confirmed:
        for start in range(0, len(digests), _RESPONSES_AT_ONCE):
            if start:
                show_progress(start, len(digests) - start)
            db.transact_page(partial(erase, digests[start : start + _RESPONSES_AT_ONCE]))
    return len(digests)
