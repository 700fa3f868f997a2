"""Incidents for blocked events in device queues on this machine."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from landed._internal.task_errors import ActionRejectedError
from landed.log.offline.store import BlockedEvent, list_blocked_events, open_unlocked
from landed.ops.triage.incident_text import SubjectInfo, plain_values
from landed.ops.triage.incidents import DerivedIncident

_NO_ID: Final = re.compile(r"[^\w.-]+")


class DeviceQueues:
    """A view of this machine's offline queue files, for operators to resolve rejected events.

    The applications that own the files need not be running.

    Args:
        paths: The queue files. Files that do not exist yet are ignored.
    """

    def __init__(self, paths: Sequence[str | Path]) -> None:
        self._paths = [Path(path) for path in paths]

    def entries(self) -> list[DerivedIncident]:
        """Return one incident for each queued event that the log rejected and that blocks syncing."""
        return [_entry(path, one) for path, one in self._blocked()]

    def decide(self, id: str, do: str, why: str) -> None:
        """Retry or abandon a queued event that the log rejected, as chosen by an operator.

        Args:
            id: The incident's id, as returned by ``entries``.
            do: ``"resume"`` to send the event again on the next sync. Any other value abandons it.
            why: The reason to record if the event is abandoned.

        Raises:
            ActionRejectedError: No rejected event has this id, for example because it was resolved.
        """
        for path, one in self._blocked():
            if _id(path, one) == id:
                with open_unlocked(path) as queue:
                    if do == "resume":
                        queue.unblock(one.key)
                    else:
                        queue.abandon(one.event.client_seq, why)
                return
        raise ActionRejectedError("The event is no longer blocked, so your action was not applied.")

    def _blocked(self) -> list[tuple[Path, BlockedEvent]]:
        there = [path for path in self._paths if path.is_file()]
        return [(path, one) for path in there for one in list_blocked_events(path)]


def _id(path: Path, one: BlockedEvent) -> str:
    return f"device.{_NO_ID.sub('-', path.stem)}.{one.event.client_seq}"


def _entry(path: Path, one: BlockedEvent) -> DerivedIncident:
    behind = one.queued - 1
    waiting = {0: "No later events are waiting", 1: "One later event is waiting"}.get(
        behind, f"{behind:,} later events of the same aggregate are waiting"
    )
    info = SubjectInfo(
        "device",
        f"{path.stem}/{one.event.client_seq}",
        {
            "detail": f"The server rejected the event. {waiting} on the device",
            "options": f"--queue {path}",
        },
        {"text": one.reason, "where": None},
        plain_values(one.event.value),
    )
    return DerivedIncident(_id(path, one), one.event.event_ms * 1000, 1, info)
