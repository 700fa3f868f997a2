"""``landed offline``: look at a device's queue, send it, and the few things a person decides."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from landed.cli.operator import Answer, command, key_of

if TYPE_CHECKING:
    from landed.offline import AsyncQueue, Status, Synced

offline = typer.Typer()

_Store = Annotated[Path, typer.Argument(help="The queue's file.", metavar="STORE")]
_Log = Annotated[str, typer.Option("--log", help="The log: landed://host:port, or sqlite:///path.")]


@command(offline)
def status(store: _Store) -> Answer:
    """Show what is queued, and what is blocked and why.

    Works while the application has the queue open.

    Example: landed offline status notes.db
    """
    from landed.offline import status_of

    found = status_of(store)
    lines = [
        (
            f"{found.queued} queued ({found.attempted} of them may be in the log), {found.synced} "
            f"synced, {found.abandoned} abandoned; {found.used_bytes} bytes"
        ),
        f"client id {found.client_id}, next number {found.next_seq}",
        *map(_blocked_line, found.blocked),
    ]
    return Answer(_status_fields(found), lines)


@command(offline)
def sync(
    store: _Store,
    log: _Log,
    timeout: Annotated[
        float, typer.Option(min=0, help="Seconds to keep trying; 0 for ever.")
    ] = 60.0,
) -> Answer:
    """Send what is queued, in order. Stopping it at any moment loses and doubles nothing.

    Exits with 1 if anything is left.

    Example: landed offline sync notes.db --log landed://log.example:10000
    """
    from rich.console import Console
    from rich.progress import Progress

    from landed.offline import status_of

    console = Console(stderr=True)
    queued = status_of(store).queued if store.is_file() else 0
    with Progress(console=console, transient=True, disable=not console.is_terminal) as bar:
        task = bar.add_task("sending", total=queued)

        def note(name: str, fields: Any) -> None:
            if name == "offline.landed":
                bar.update(task, advance=fields["events"], description="sending")
            elif name == "offline.held":
                bar.update(task, description=f"waiting: {fields['reason'][:60]}")

        async def send(queue: AsyncQueue, opened: Any) -> Synced:
            return await queue.sync(opened, timeout_s=timeout or None)

        synced: Synced = _with_queue(store, log, send, note=note)
    lines = [f"{synced.landed} landed, {synced.left} left", *map(_blocked_line, synced.blocked)]
    if any(synced.recovered):
        lines.append(
            "this queue had been restored or copied: "
            f"{len(synced.recovered.synced)} events were found in the log"
        )
        lines += [f"number {old} is {new} now" for old, new in synced.recovered.renumbered]
    if not synced.is_in_time:
        lines.append(f"the time was up; last trouble: {synced.last_trouble or 'none'}")
    document = {
        "landed": synced.landed,
        "left": synced.left,
        "blocked": [_blocked_fields(one) for one in synced.blocked],
        "in_time": synced.is_in_time,
        "last_trouble": synced.last_trouble,
        "recovered": synced.recovered._asdict(),
    }
    return Answer(document, lines, is_good=not synced.left)


@command(offline)
def abandon(
    store: _Store,
    number: Annotated[int, typer.Option(help="The event's number.")],
    reason: Annotated[str, typer.Option(help="Why. Kept with the event.")],
) -> Answer:
    """Give up one queued event; later ones are sent. Not undone.

    Example: landed offline abandon notes.db --number 17 --reason "the form no longer exists"
    """
    from landed.offline import DeviceQueue

    _insist_on(store)
    with DeviceQueue.open(store) as queue:
        queue.abandon(number, reason)
    return Answer({"abandoned": number}, [f"number {number} is abandoned"])


@command(offline)
def unblock(
    store: _Store,
    key: Annotated[str, typer.Option(help="The aggregate: org/type/id, three UUIDs.")],
) -> Answer:
    """Try a blocked aggregate again at the next sync.

    Example: landed offline unblock notes.db --key ORG/TYPE/ID
    """
    from landed.offline import DeviceQueue

    aggregate = key_of(key)
    _insist_on(store)
    with DeviceQueue.open(store) as queue:
        was_blocked = queue.unblock(aggregate)
    line = "will be tried again" if was_blocked else "it was not blocked"
    return Answer({"key": key, "was_blocked": was_blocked}, [line])


def _with_queue(store: Path, url: str, work: Any, **options: Any) -> Any:
    import asyncio

    from landed.log.connect import connect
    from landed.offline import AsyncQueue

    _insist_on(store)

    async def run() -> Any:
        async with await AsyncQueue.open(store, **options) as queue, await connect(url) as log:
            return await work(queue, log)

    return asyncio.run(run())


def _insist_on(store: Path) -> None:
    """A mistyped path must not make a new, empty queue with an identity of its own."""
    from landed.shared.errors import ConfigurationError

    if not store.is_file():
        raise ConfigurationError(f"there is no queue at {store}")


def _status_fields(found: Status) -> dict[str, object]:
    fields = found._asdict()
    fields.pop("limit_bytes")
    fields["client_id"] = str(found.client_id)
    fields["blocked"] = [_blocked_fields(one) for one in found.blocked]
    return fields


def _blocked_fields(blocked: Any) -> dict[str, object]:
    return {**blocked._asdict(), "key": str(blocked.key)}


def _blocked_line(blocked: Any) -> str:
    code = f" ({blocked.code})" if blocked.code else ""
    return (
        f"blocked: {blocked.key} at number {blocked.client_seq}, {blocked.queued} waiting: "
        f"{blocked.reason}{code}"
    )
