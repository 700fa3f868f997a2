"""A durable on-device queue that saves events offline and syncs them in order, exactly once.

Use ``DeviceQueue`` or ``AsyncQueue``. The guarantees are listed in docs/rules/offline.md.
"""

from landed.offline.entries import Blocked, QueuedEvent, QueueLimits, Saved, Status
from landed.offline.outbox import (
    Sequence,
    SequencedWriter,
    Written,
    allocate_sequence,
    from_row,
    from_stream,
    from_upstream,
)
from landed.offline.queue import AsyncQueue, DeviceQueue
from landed.offline.recovery.plan import Recovered
from landed.offline.restart_check import WorkerFunction, assert_restart_stable
from landed.offline.sending.sender import SendingPolicy, Synced
from landed.offline.status import status_of
from landed.offline.transaction import QueueTransaction

__all__ = [
    "AsyncQueue",
    "Blocked",
    "DeviceQueue",
    "QueueLimits",
    "QueueTransaction",
    "QueuedEvent",
    "Recovered",
    "Saved",
    "SendingPolicy",
    "Sequence",
    "SequencedWriter",
    "Status",
    "Synced",
    "WorkerFunction",
    "Written",
    "allocate_sequence",
    "assert_restart_stable",
    "from_row",
    "from_stream",
    "from_upstream",
    "status_of",
]
