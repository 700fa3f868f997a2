"""An append-only event log, with a write loop for commands and a queue for offline devices.

Start with :func:`connect`. ``SafeLoop`` is the specification's write loop.

This module is provisional: a minor release may change it without a deprecation. The offline queues are
stable: :class:`DeviceQueue`, :class:`AsyncQueue`, and their transactions, limits, results and errors.
"""

from typing import TYPE_CHECKING

from landed._internal.exports import import_on_use

if TYPE_CHECKING:
    from landed._internal.errors import NotSentError, OutcomeUnknownError
    from landed.log.client.base import Log
    from landed.log.commands.loop import SafeLoop
    from landed.log.commands.models import (
        Accept,
        Command,
        CommandFailed,
        CommandRejected,
        Done,
        NewEvent,
        Reject,
        RetryPolicy,
        ServiceIdentity,
        fingerprint,
    )
    from landed.log.errors import (
        AggregateMissingError,
        BusyError,
        LogRejectedError,
        SequenceInFlightError,
        SequenceTakenError,
        TrimmedError,
        UndecodableEventError,
        VersionConflictError,
    )
    from landed.log.factory import connect
    from landed.log.ids import AggregateKey
    from landed.log.model import (
        Delete,
        DeletePart,
        Event,
        FeedRead,
        Part,
        Read,
        ReadFilters,
        Trim,
        Write,
    )
    from landed.log.offline.models import QueueFullError
    from landed.log.offline.queue import AsyncQueue, DeviceQueue
    from landed.log.offline.sequences import Sequence, SequencedWriter, assert_restart_stable
    from landed.log.offline.store import QueueTransaction
    from landed.log.projections.postgres import PostgresProjection

__all__ = [
    "Accept",
    "AggregateKey",
    "AggregateMissingError",
    "AsyncQueue",
    "BusyError",
    "Command",
    "CommandFailed",
    "CommandRejected",
    "Delete",
    "DeletePart",
    "DeviceQueue",
    "Done",
    "Event",
    "FeedRead",
    "Log",
    "LogRejectedError",
    "NewEvent",
    "NotSentError",
    "OutcomeUnknownError",
    "Part",
    "PostgresProjection",
    "QueueFullError",
    "QueueTransaction",
    "Read",
    "ReadFilters",
    "Reject",
    "RetryPolicy",
    "SafeLoop",
    "Sequence",
    "SequenceInFlightError",
    "SequenceTakenError",
    "SequencedWriter",
    "ServiceIdentity",
    "Trim",
    "TrimmedError",
    "UndecodableEventError",
    "VersionConflictError",
    "Write",
    "assert_restart_stable",
    "connect",
    "fingerprint",
]

__getattr__ = import_on_use(
    __name__,
    {
        "landed._internal.errors": ["NotSentError", "OutcomeUnknownError"],
        "landed.log.client.base": ["Log"],
        "landed.log.commands.loop": ["SafeLoop"],
        "landed.log.commands.models": [
            "Accept",
            "Command",
            "CommandFailed",
            "CommandRejected",
            "Done",
            "NewEvent",
            "Reject",
            "RetryPolicy",
            "ServiceIdentity",
            "fingerprint",
        ],
        "landed.log.errors": [
            "AggregateMissingError",
            "BusyError",
            "LogRejectedError",
            "SequenceInFlightError",
            "SequenceTakenError",
            "TrimmedError",
            "UndecodableEventError",
            "VersionConflictError",
        ],
        "landed.log.factory": ["connect"],
        "landed.log.ids": ["AggregateKey"],
        "landed.log.model": [
            "Delete",
            "DeletePart",
            "Event",
            "FeedRead",
            "Part",
            "Read",
            "ReadFilters",
            "Trim",
            "Write",
        ],
        "landed.log.offline.models": ["QueueFullError"],
        "landed.log.offline.queue": ["AsyncQueue", "DeviceQueue"],
        "landed.log.offline.sequences": ["Sequence", "SequencedWriter", "assert_restart_stable"],
        "landed.log.offline.store": ["QueueTransaction"],
        "landed.log.projections.postgres": ["PostgresProjection"],
    },
)
