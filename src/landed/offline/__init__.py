"""A durable on-device queue that saves events offline and syncs them in order, exactly once.

Use ``DeviceQueue`` or ``AsyncQueue``. The guarantees are listed in docs/rules/offline.md.
"""

from landed.offline.entries import Blocked, QueuedEvent, QueueLimits, Saved, Status
from landed.offline.outbox import (
    Sequence,
    SequencedWriter,
    Written,
    from_row,
    from_stream,
    from_upstream,
    number_with_data,
)
from landed.offline.queue import AsyncQueue, DeviceQueue
from landed.offline.recovery.plan import Recovered
from landed.offline.restart_check import WorkerFunction, assert_restart_stable
from landed.offline.sending.sender import SendingPolicy, Synced
from landed.offline.status import status_of
from landed.offline.transaction import Saving

__all__ = [
    "AsyncQueue",
    "Blocked",
    "DeviceQueue",
    "QueueLimits",
    "QueuedEvent",
    "Recovered",
    "Saved",
    "Saving",
    "SendingPolicy",
    "Sequence",
    "SequencedWriter",
    "Status",
    "Synced",
    "WorkerFunction",
    "Written",
    "assert_restart_stable",
    "from_row",
    "from_stream",
    "from_upstream",
    "number_with_data",
    "status_of",
]
