"""Devices' queues on this machine, as far as they need a person: beside what the database says does."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from landed.effects.errors import ActionRejectedError
from landed.offline.beside import BlockedEvent, blocked_in, opened_beside
from landed.webhooks.todo.other_entries import OtherEntry
from landed.webhooks.todo.subjects import Told, plain_values

_NO_ID: Final = re.compile(r"[^\w.-]+")


class DeviceQueues:
    """Queues that devices on this machine write, while their programs run or not.

    Args:
        paths: of their files. One that is not there yet has nothing that needs a person.
    """

    def __init__(self, paths: Sequence[str | Path]) -> None:
        self._paths = [Path(path) for path in paths]

    def entries(self) -> list[OtherEntry]:
        """What they cannot send."""
        return [_entry(path, one) for path, one in self._blocked()]

    def decide(self, id: str, do: str, why: str) -> None:
        """Do what a person says; the device's program meets it when it syncs next.

        Raises:
            ActionRejectedError: the event is no longer in the way.
        """
        for path, one in self._blocked():
            if _id(path, one) == id:
                with opened_beside(path) as queue:
                    if do == "resume":
                        queue.unblock(one.key)
                    else:
                        queue.abandon(one.event.client_seq, why)
                return
        raise ActionRejectedError("It has ended by itself since you looked. Yours was not taken.")

    def _blocked(self) -> list[tuple[Path, BlockedEvent]]:
        there = [path for path in self._paths if path.is_file()]
        return [(path, one) for path in there for one in blocked_in(path)]


def _id(path: Path, one: BlockedEvent) -> str:
    return f"device.{_NO_ID.sub('-', path.stem)}.{one.event.client_seq}"


def _entry(path: Path, one: BlockedEvent) -> OtherEntry:
    behind = one.queued - 1
    waiting = {0: "Nothing waits behind it", 1: "One later event waits behind it"}.get(
        behind, f"{behind:,} later events of the same thing wait behind it"
    )
    told = Told(
        "device",
        f"{path.stem}/{one.event.client_seq}",
        {"detail": f"The log refused it. {waiting} on the device", "options": f"--queue {path}"},
        {"text": one.reason, "where": None},
        plain_values(one.event.value),
    )
    return OtherEntry(_id(path, one), one.event.event_ms * 1000, 1, told)
