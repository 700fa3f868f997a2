"""``landed erase``: what is kept of a person or a thing, shown first, and erased with ``--yes``."""

from __future__ import annotations

import asyncio
import time
from typing import TYPE_CHECKING, Annotated, Any, Final

import typer

from landed.cli.operator import CommandResult, OpenedDatabase, with_options

if TYPE_CHECKING:
    from sqlalchemy import Connection

    from landed.ops.audit import Action

SHOWN: Final = 20
"""Of a long list."""
_NOT_REACHED: Final = "not reached: your own tables, backups, and what other systems were told"
STILL_IN_FILE: Final = "it still stands in the file beside the database that ends with -wal, for a program is reading: run it again"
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
            metavar="WHAT", help="order/77, or a customer's id or address, as events name it."
        ),
    ],
    caller: Annotated[
        str | None,
        typer.Option("--caller", help="Also every answer to this user, as caller= names them."),
    ] = None,
    log: Annotated[
        str | None,
        typer.Option("--log", metavar="URL", help="Also the aggregate order/77 that lives there."),
    ] = None,
    program: Annotated[
        str | None,
        typer.Option("--app-name", metavar="NAME", help="Whose aggregate, if no database says it."),
    ] = None,
    with_names: Annotated[
        bool,
        typer.Option("--names", help="Also what they are found by, such as an address as a key."),
    ] = False,
    is_meant: Annotated[bool, typer.Option("--yes", help="Erase it.")] = False,
) -> CommandResult:
    """Erase what events, effects, jobs and answers say of a person or a thing. Shows it first.

    All contents are looked through. Identities stay, so that nothing is handled or done twice. What is still to be
    done keeps its content: run it again later.

    Example: landed erase order/77 --database sqlite:///app.db --yes --reason "request of May 3"
    """
    from landed._internal.errors import ConfigurationError

    name = program or (None if db is None else db.app_context.name)
    if name is None or (db is None and log is None):
        raise ConfigurationError(
            "say where to look: --database URL, --app MODULE:APP, or --log URL with --app-name NAME"
        )
    if db is None and (caller is not None or with_names):
        raise ConfigurationError("--caller and --names need --app or --database.")
    found = dict.fromkeys(_WORDS, 0)
    remarks: list[str] = []
    lines: list[str] = []
    if db is not None:
        scope = None if caller is None else (name, caller)
        erasing = {"with_names": with_names} if is_meant else None
        found |= _in_database(db, action, what, scope, lines, remarks, erasing)
    if log is not None:
        found["aggregates"] = asyncio.run(_in_log(log, name, what, lines, is_meant=is_meant))
    told = ", ".join(
        f"{found[one]:,} {word}{'s' * (found[one] != 1)}" for one, word in _WORDS.items()
    )
    remarks.append(_NOT_REACHED if log else f"{_NOT_REACHED}; nor aggregates: say --log URL")
    if is_meant:
        is_whole = not (found.get("needed") or found.get("unreadable"))
        return CommandResult(
            found, [f"erased what was kept in {told}", *remarks], is_success=is_whole
        )
    first = f"would erase what is kept in {told}"
    return CommandResult(found, [first, *lines, *remarks, "to erase it: the same with --yes"])


erase = with_options(_erase, why="asked for")


def _in_database(
    db: OpenedDatabase,
    action: Action,
    what: str,
    caller: tuple[str, str] | None,
    lines: list[str],
    remarks: list[str],
    erasing: dict[str, bool] | None,
) -> dict[str, Any]:
    """Events, effects, jobs and answers; returns how many of each. They are erased unless ``erasing`` is None."""
    from landed._internal.mentions import reference_pattern
    from landed.db.connection import overwrite_erased
    from landed.db.migrations import version
    from landed.idempotency.key_store import name_of, scope_of
    from landed.idempotency.models import TABLES
    from landed.idempotency.status import find_responses, purge_responses
    from landed.ops.erasure import find_mentions, forget
    from landed.ops.timeline import load_timelines

    # A name such as "Customer:7" can be an object's, or a string that contains a colon.
    names = () if caller is None else (caller[1], name_of(caller[1]))
    scopes = {scope_of(caller[0], name) for name in names if caller is not None}

    def answers(conn: Connection) -> tuple[list[bytes], int]:
        if not version(conn, TABLES):
            return [], 0
        return find_responses(conn, reference_pattern(what), scopes=scopes)

    kept = db.read(lambda conn: find_mentions(conn, what))
    given, unreadable = db.read(answers)
    unreadable += kept.unreadable
    found: dict[str, Any] = {
        "receipts": len(kept.receipts),
        "effects": len(kept.effects),
        "messages": len(kept.messages),
        "needed": len(kept.needed),
        "responses": len(given),
        "unreadable": unreadable,
    }
    if erasing is not None:
        found |= db.act(forget, action, what, kept, **erasing).after
        now_us = time.time_ns() // 1_000
        found["responses"] = db.transact(lambda conn: purge_responses(conn, given, now_us=now_us))
        if not overwrite_erased(db.engine):
            remarks.append(STILL_IN_FILE)
    else:
        newest = sorted(kept.ids, reverse=True)[:SHOWN]
        told = db.read(lambda conn: load_timelines(db.app_context.on(conn), newest))
        lines += [
            f"  {timeline.kind} {timeline.id} about {timeline.about}" for timeline in told.values()
        ]
        lines += [f"  and {len(kept.ids) - SHOWN:,} more"] if len(kept.ids) > SHOWN else []
    if found["needed"]:
        remarks.append(
            f"still to be done or decided: {found['needed']:,} of these. They keep what they need: run it again "
            "when they are over (landed incidents list)"
        )
    if unreadable:
        remarks.append(f"not looked through, for their key is missing: {unreadable:,} contents")
    return found


async def _in_log(url: str, program: str, what: str, lines: list[str], *, is_meant: bool) -> int:
    """The aggregate of that name; returns how many there are."""
    from landed import connect
    from landed.log.aggregates.records import erase_aggregate, find_aggregate

    async with await connect(url) as log:
        kept = await find_aggregate(log, program, what)
        if kept is None:
            return 0
        lines.append(
            f"  aggregate {kept.name} with {kept.events:,} events, and {len(kept.records):,} answers about it"
        )
        if is_meant:
            await erase_aggregate(log, program, kept)
        return 1
