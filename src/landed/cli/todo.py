"""``landed todo``: everything that needs a person, and the command that ends each."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from landed.cli.operator import Answer, OpenedDatabase, with_options

if TYPE_CHECKING:
    from landed.devices import DeviceQueues
    from landed.webhooks.operations.actions import Action

Json = dict[str, Any]


def _todo(
    db: OpenedDatabase | None,
    action: Action,
    about: Annotated[
        str | None, typer.Argument(help="Which one: order/77, or any id that is shown.")
    ] = None,
    decision: Annotated[str | None, typer.Argument(help="One of the words listed with it.")] = None,
    queue: Annotated[
        list[Path] | None,
        typer.Option("--queue", metavar="FILE", help="A device's queue on this machine, too."),
    ] = None,
    after: Annotated[str, typer.Option(help="The next page, as the last one said.")] = "",
) -> Answer:
    """List what needs a person, oldest first, each with the commands that end it; or decide one.

    Leaves with 1 while anything is left. What is tried again by itself is listed apart, and not counted.

    Example: landed todo order/77 happened --why "it is in their list" --ledger app:app
    """
    from landed.devices import DeviceQueues
    from landed.shared.errors import ConfigurationError

    if missing := [path for path in queue or [] if not path.is_file()]:
        raise ConfigurationError(f"there is no queue at {missing[0]}")
    devices = DeviceQueues(queue or [])
    if db is None:
        if not queue:
            raise ConfigurationError(
                "say which database: --database URL, or --ledger module:app; or a device's --queue FILE"
            )
        return _devices_alone(devices, about, decision, action)
    if about is None:
        name = db.ledger_context.ledger
        document = db.read(lambda conn: _todo_of(db, conn, devices).document(name, "", after))
        return Answer(document, _lines(document), is_good=document["total"] == 0)
    found = db.read(lambda conn: _todo_of(db, conn, devices).named(about))
    if decision is None:
        told = [line for entry in found for line in _told(entry, is_long=True)]
        return Answer(found, told or [f"nothing of {about} needs a person"], is_good=not found)
    if len(found) != 1:
        ids = ", ".join(f"{entry['id']} ({entry['what']})" for entry in found)
        raise ConfigurationError(
            f"{about} names {len(found)} things that need a person: say which, {ids}"
            if found
            else f"nothing of {about} needs a person: landed todo lists what does"
        )
    entry = found[0]
    is_irreversible = decision in ("redo", "happened", "reject", "both")
    if entry["count"] > 1 and about != entry["id"] and is_irreversible:
        raise ConfigurationError(
            f"{about} is one of {entry['about']} that are resolved together. To resolve all of "
            f"them, use the incident's id: {entry['id']}"
        )
    return _decided(_decide(db, found[0], decision, action, devices))


todo = with_options(_todo, why="")


def _todo_of(db: OpenedDatabase, conn: Any, devices: DeviceQueues) -> Any:
    from landed.webhooks.todo import Todo

    return Todo(db.ledger_context.on(conn), devices)


def _devices_alone(
    devices: DeviceQueues, about: str | None, decision: str | None, action: Action
) -> Answer:
    """Queues of a machine without a database, where what is decided is kept in the queue alone."""
    from landed.shared.clock import SystemClock
    from landed.shared.errors import ConfigurationError
    from landed.webhooks.todo.reading import entry_of

    now_us = int(SystemClock().wall_ms()) * 1000
    listed = [entry_of(e.id, e.since, e.size, e.told, now_us=now_us) for e in devices.entries()]
    found = [entry for entry in listed if about in (None, entry["id"], entry["about"])]
    if decision is None:
        document = {"total": len(found), "matters": found, "next": None, "retrying": []}
        return Answer(document, _lines(document), is_good=not found)
    if len(found) != 1 or decision not in ("resume", "drop"):
        raise ConfigurationError(
            f'{about}: decide resume, or drop --why "…", of one that is listed'
        )
    devices.decide(found[0]["id"], decision, action.reason)
    return _decided(found[0])


def _decide(
    db: OpenedDatabase, entry: Json, do: str, action: Action, devices: DeviceQueues
) -> Json:
    from landed.shared.errors import ConfigurationError
    from landed.webhooks.todo import Press, decide

    words = [way["do"] for way in entry["ways"]]
    if do not in words:
        raise ConfigurationError(f"{entry['about']} {entry['what']}: decide {' or '.join(words)}")
    press = Press(
        do=do,
        why=action.reason,
        who=action.actor,
        key=str(action.action_id),
        seen_us=entry["version"],
    )
    registry = None if db.ledger is None else db.ledger.registry
    return db.transact(
        lambda conn: decide(db.ledger_context.on(conn), registry, entry["id"], press, devices)
    )


def _decided(entry: Json) -> Answer:
    ended = entry.get("ended")
    told = f"{ended['by']} {ended['did']}" if ended else "under way: it is listed until it is done"
    return Answer(entry, [f"{entry['about']} {entry['what']}: {told}"])


def _lines(document: Json) -> list[str]:
    total = document["total"]
    lines = [line for entry in document["matters"] for line in _told(entry)]
    if document["next"]:
        lines.append(f"the next ones: landed todo --after {document['next']}")
    if document["retrying"]:
        lines += ["", "Tried again by itself, and not counted:"]
        lines += [f"  {one['about']} {one['what']}: {one['error']}" for one in document["retrying"]]
    count = {0: "Nothing needs you", 1: "One thing needs you"}.get(
        total, f"{total} things need you"
    )
    return [count, *lines]


def _told(entry: Json, *, is_long: bool = False) -> list[str]:
    """One entry for people: what, since when, why, and what ends it."""
    since = entry["since"][:16].replace("T", " ")
    lines = ["", f"{entry['about']} {entry['what']}  (since {since}Z, {entry['id']})"]
    lines.append(f"  {entry['says']}")
    if entry["error"]:
        where = entry["error"].get("where")
        lines.append(f"  {entry['error']['text']}" + (f"  ({where})" if where else ""))
    lines += [f"  {name}: {value}" for name, value in entry["facts"]]
    lines += [f"  {entry['note']['text']}"] if entry["note"] else []
    if progress := entry.get("progress"):
        lines.append(f"  running again: {progress['done']} of {progress['of']} are done")
    name = entry["command"].split()[2]
    queue = "".join(entry["command"].partition(" --queue ")[1:])
    commands = [
        (
            f"landed todo {name} {way['do']}" + (' --why "…"' if "ask" in way else "") + queue,
            way["label"],
        )
        for way in entry["ways"]
    ]
    width = max((len(command) for command, _ in commands), default=0)
    lines += [f"    {command:{width}}  {label}" for command, label in commands]
    if is_long and entry["story"]:
        lines += [f"  {at['at'][:19]}  {at['text']}  {at['detail']}" for at in entry["story"]]
    return lines
