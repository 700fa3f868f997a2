"""The ``landed log queue`` commands, which inspect, sync and repair a device queue."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from landed.cli.operator import CommandResult, command, key_of

if TYPE_CHECKING:
    from landed.log.offline import AsyncQueue, Status, Synced

queue = typer.Typer()

_Store = Annotated[Path, typer.Argument(help="Path of the queue file.", metavar="STORE")]
_Log = Annotated[
    str, typer.Option("--log", help="URL of the log: landed://host:port or sqlite:///path.")
]


@command(queue)
def status(store: _Store) -> CommandResult:
    """Show queued events and blocked aggregates.

    This works while the application has the queue open.

    Example: landed log queue status notes.db
    """
    from landed.log.offline.schema import status_of

    found = status_of(store)
    lines = [
        (
            f"{found.queued} queued ({found.attempted} of them may be in the log), {found.synced} "
            f"synced, {found.abandoned} abandoned; {found.used_bytes} bytes"
        ),
        f"client id {found.client_id}, next number {found.next_seq}",
        *map(_blocked_line, found.blocked),
    ]
    return CommandResult(_status_fields(found), lines)


@command(queue)
def sync(
    store: _Store,
    log: _Log,
    timeout: Annotated[
        float, typer.Option(min=0, help="Seconds to keep retrying. 0 means no limit.")
    ] = 60.0,
) -> CommandResult:
    """Send the queued events to the log, in order.

    Interrupting the command never loses or duplicates an event. Exits with 1 if events remain
    queued.

    Example: landed log queue sync notes.db --log landed://log.example:10000
    """
    from rich.console import Console
    from rich.progress import Progress

    from landed.log.offline.schema import status_of

    console = Console(stderr=True)
    queued = status_of(store).queued if store.is_file() else 0
    with Progress(console=console, transient=True, disable=not console.is_terminal) as bar:
        task = bar.add_task("sending", total=queued)

        def on_event(name: str, fields: Any) -> None:
            if name == "offline.landed":
                bar.update(task, advance=fields["events"], description="sending")
            elif name == "offline.held":
                bar.update(task, description=f"waiting: {fields['reason'][:60]}")

        async def send(device: AsyncQueue, opened: Any) -> Synced:
            return await device.sync(opened, timeout_s=timeout or None)

        synced: Synced = _with_queue(store, log, send, on_event=on_event)
    lines = [f"{synced.landed} landed, {synced.left} left", *map(_blocked_line, synced.blocked)]
    if any(synced.recovered):
        lines.append(
            f"this queue had been restored or copied: {len(synced.recovered.synced)} events were "
            "found in the log"
        )
        lines += [f"number {old} is {new} now" for old, new in synced.recovered.renumbered]
    if not synced.is_in_time:
        lines.append(f"timed out; last error: {synced.last_error or 'none'}")
    document = {
        "landed": synced.landed,
        "left": synced.left,
        "blocked": [_blocked_fields(one) for one in synced.blocked],
        "in_time": synced.is_in_time,
        "last_error": synced.last_error,
        "recovered": synced.recovered._asdict(),
    }
    return CommandResult(document, lines, is_success=not synced.left)


@command(queue)
def abandon(
    store: _Store,
    number: Annotated[int, typer.Option(help="Sequence number of the event.")],
    reason: Annotated[str, typer.Option(help="Reason, stored with the event.")],
) -> CommandResult:
    """Permanently abandon a queued event.

    The event is not sent again, and the events after it can be sent.

    Example: landed log queue abandon notes.db --number 17 --reason "the form no longer exists"
    """
    from landed.log.offline import DeviceQueue

    _require_file(store)
    with DeviceQueue.open(store) as device:
        device.abandon(number, reason)
    return CommandResult({"abandoned": number}, [f"number {number} is abandoned"])


@command(queue)
def unblock(
    store: _Store,
    key: Annotated[str, typer.Option(help="The aggregate key: ORG/TYPE/ID, as three UUIDs.")],
) -> CommandResult:
    """Retry a blocked aggregate at the next sync.

    Example: landed log queue unblock notes.db --key ORG/TYPE/ID
    """
    from landed.log.offline import DeviceQueue

    aggregate = key_of(key)
    _require_file(store)
    with DeviceQueue.open(store) as device:
        was_blocked = device.unblock(aggregate)
    line = "will be tried again" if was_blocked else "it was not blocked"
    return CommandResult({"key": key, "was_blocked": was_blocked}, [line])


def _with_queue(store: Path, url: str, work: Any, **options: Any) -> Any:
    import asyncio

    from landed.log.connect import connect
    from landed.log.offline import AsyncQueue

    _require_file(store)

    async def run() -> Any:
        async with await AsyncQueue.open(store, **options) as device, await connect(url) as log:
            return await work(device, log)

    return asyncio.run(run())


def _require_file(store: Path) -> None:
    """Reject a missing file, so that a mistyped path does not create a new queue."""
    from landed._internal.errors import ConfigurationError

    if not store.is_file():
        raise ConfigurationError(f"There is no queue at {store}. Check the path.")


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
