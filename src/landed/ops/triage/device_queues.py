"""Incidents for blocked events in device queues on this machine."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from landed._internal.task_errors import ActionRejectedError
from landed.log.offline.store import BlockedEvent, list_blocked_events, open_unlocked
from landed.ops.triage.incident_text import SubjectInfo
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
        return [_to_incident(path, blocked) for path, blocked in self._list_blocked()]

    def decide(self, id: str, action: str, reason: str) -> None:
        """Retry or abandon a queued event that the log rejected, as chosen by an operator.

        Args:
            id: The incident's id, as returned by ``entries``.
            action: ``"resume"`` to send the event again on the next sync. Any other value abandons it.
            reason: The reason to record if the event is abandoned.

        Raises:
            ActionRejectedError: No rejected event has this id, for example because it was resolved.
        """
        for path, blocked in self._list_blocked():
            if _incident_id(path, blocked) == id:
                with open_unlocked(path) as queue:
                    if action == "resume":
                        queue.unblock(blocked.key)
                    else:
                        queue.abandon(blocked.event.client_seq, reason)
                return
        raise ActionRejectedError("The event is no longer blocked, so your action was not applied.")

    def _list_blocked(self) -> list[tuple[Path, BlockedEvent]]:
        existing_paths = [path for path in self._paths if path.is_file()]
        return [(path, blocked) for path in existing_paths for blocked in list_blocked_events(path)]


def _incident_id(path: Path, blocked: BlockedEvent) -> str:
    return f"device.{_NO_ID.sub('-', path.stem)}.{blocked.event.client_seq}"


def _to_incident(path: Path, blocked: BlockedEvent) -> DerivedIncident:
    later_count = blocked.queued - 1
    if later_count == 0:
        waiting = "No later events are waiting"
    elif later_count == 1:
        waiting = "One later event is waiting"
    else:
        waiting = f"{later_count:,} later events of the same aggregate are waiting"
    info = SubjectInfo(
        "device",
        f"{path.stem}/{blocked.event.client_seq}",
        {
            "detail": f"The server rejected the event. {waiting} on the device",
            "options": f"--queue {path}",
        },
        {"text": blocked.reason, "where": None},
    )
    return DerivedIncident(_incident_id(path, blocked), blocked.event.event_ms * 1000, 1, info)
