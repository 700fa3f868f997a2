"""``landed admin``: maintenance of the queue, of registered names, and of encrypted payloads."""

from __future__ import annotations

from collections import Counter
from functools import partial
from typing import TYPE_CHECKING, Annotated

import typer

from landed.cli.operator import (
    Answer,
    AppOption,
    DatabaseOption,
    OpenedDatabase,
    command,
    connected,
    done,
    refuse_missing,
    when,
)
from landed.cli.webhooks.erase import STILL_IN_FILE

if TYPE_CHECKING:
    from sqlalchemy import Engine

    from landed.effects.database.migrations import TableSet
    from landed.webhooks.operations.actions import Action

admin = typer.Typer()


@command(admin, why="rebuilt by an operator")
def rebuild_queue(db: OpenedDatabase, action: Action) -> Answer:
    """Rebuild the queue from the outbox and the effects.

    Only delays and leases are lost, so work that is in progress may be claimed again.

    Example: landed admin rebuild-queue --app shop:landed
    """
    from landed.webhooks.operations import actions

    result = db.act(actions.rebuild_schedule, action)
    counts = {"put": "?", "removed": "?", "total": "?", **result.after}
    return done(
        result, "Rebuilt: {put} added, {removed} removed, {total} queued".format_map(counts)
    )


@command(admin)
def remove_handler(
    db: OpenedDatabase,
    name: Annotated[str, typer.Argument(help="The name in the startup error.")],
) -> Answer:
    """Confirm that a function was removed, not renamed.

    The application can then start without this handler, job or effect. Its pending work stays queued, and runs
    if a function with that name returns.

    Example: landed admin remove-handler "effect refund" --app shop:landed
    """
    from landed.shared.errors import ConfigurationError
    from landed.webhooks.records import names

    found = db.transact(lambda conn: names.retire(conn, name))
    if not found:
        raise ConfigurationError(f"No function named {name!r} is registered in this database.")
    return Answer({"removed": found}, [f"Removed: {', '.join(found)}"])


@command(admin)
def encrypt(app: AppOption = None, database: DatabaseOption = None) -> Answer:
    """Encrypt stored payloads with the newest key.

    The newest key is the application's first one, or the first of LANDED_ENCRYPTION_KEYS. The application may keep
    running. You can interrupt this command and run it again. Remove an old key once nothing needs it.

    Example: landed admin encrypt --app shop:landed
    """
    with connected(database, app) as (engine, _):
        refuse_missing(engine)
        return _encrypt(engine)


def _encrypt(engine: Engine) -> Answer:
    from landed.effects.database.rewriting import protect_stored
    from landed.effects.database.session import overwrite_erased, ping
    from landed.shared.errors import ConfigurationError
    from landed.shared.payload_keys import ENVIRONMENT, get_encryption_keys

    newest = get_encryption_keys().newest
    if newest is None:
        raise ConfigurationError(f"there is no key: set {ENVIRONMENT} as the program has it")
    written = 0

    def tell(rows: int) -> None:
        nonlocal written
        written += rows
        if rows:
            typer.echo(f"{written:,} rows", err=True)

    ping(engine)
    for tables in _there(engine):
        protect_stored(engine, tables.metadata, tell)
    is_out = overwrite_erased(engine)
    left = keys_needed(engine)
    others = {name: count for name, count in left.items() if name != newest.hex()}
    lines = [f"everything is under key {newest.hex()}"] if not others else sentences(left)
    if not is_out:
        lines.append(STILL_IN_FILE)
    return Answer({"written": written, "keys": dict(left)}, lines, is_good=is_out and not others)


@command(admin)
def digest_key(
    db: OpenedDatabase,
    is_meant: Annotated[
        bool, typer.Option("--export", help="Print the key and delete it from the database.")
    ] = False,
) -> Answer:
    """Move the digest key out of the database.

    Anyone with a copy of the database and this key can guess payloads from their fingerprints. After the export, set
    LANDED_DIGEST_KEY to the printed value before the next start. Do not lose it.

    Example: landed admin digest-key --app shop:landed --export
    """
    from landed.effects.database import metadata
    from landed.effects.database.tables.sending import DIGEST_KEY

    if not is_meant:
        is_there = db.read(lambda conn: metadata.read(conn, DIGEST_KEY)) is not None
        line = "it is kept in this database: --export" if is_there else "it is not in this database"
        return Answer({"is_kept_here": is_there}, [line])
    found = db.transact(metadata.take_out_digest_key)
    line = "it is not in this database" if found is None else f"LANDED_DIGEST_KEY={found}"
    return Answer({"digest_key": found}, [line])


@command(admin)
def audit(
    db: OpenedDatabase,
    what: Annotated[
        str | None, typer.Argument(metavar="WHAT", help="Only at order/77, or any id.")
    ] = None,
    limit: Annotated[int, typer.Option(min=1, help="How many, the newest first.")] = 100,
) -> Answer:
    """List who viewed payloads, when and why.

    Example: landed admin audit order/77 --database sqlite:///app.db
    """
    from landed.webhooks.operations import looking
    from landed.webhooks.operations.lookup import subjects_named

    rows = db.read(
        lambda conn: looking.looks(
            conn, None if what is None else subjects_named(conn, what), limit=limit
        )
    )
    lines = [
        f"{when(row['at'])}  {row['actor']}  {row['subject']}  "
        f"{'its content' if row['verb'] == looking.REVEAL else 'its story'}: {row['reason']}"
        for row in rows
    ]
    return Answer([dict(row) for row in rows], lines or ["nobody did"])


def keys_needed(engine: Engine) -> Counter[str]:
    """How many contents need which key."""
    from landed.effects.database.rewriting import count_by_key
    from landed.effects.database.session import read

    found: Counter[str] = Counter()
    for tables in _there(engine):
        found += read(engine, partial(count_by_key, metadata=tables.metadata))
    return found


def sentences(counts: Counter[str]) -> list[str]:
    """Say so for people."""
    from landed.effects.database.rewriting import PLAIN
    from landed.shared.payload_keys import get_encryption_keys

    told = []
    for name, count in sorted(counts.items()):
        if name == PLAIN:
            told.append(f"{count:,} contents are readable: landed admin encrypt")
        else:
            missing = (
                ""
                if get_encryption_keys().has(name)
                else ", which is missing here: they stay as they are"
            )
            told.append(f"{count:,} contents need key {name}{missing}")
    return told


def _there(engine: Engine) -> list[TableSet]:
    from landed.effects.database import migrations
    from landed.effects.database.session import read
    from landed.idempotency.tables import TABLES

    return [
        tables
        for tables in (migrations.CORE, TABLES)
        if read(engine, partial(migrations.version, tables=tables))
    ]
