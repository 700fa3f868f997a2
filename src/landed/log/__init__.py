"""An append-only event log with storage engines, a server and a client.

Open a log with ``landed.connect``. This package exports its requests, responses and errors.
"""

from landed.log.client.log import Log, LogInfo
from landed.log.errors import (
    AggregateClosedError,
    AggregateMissingError,
    BusyError,
    InvalidWriteError,
    LogRejectedError,
    ReadFailedError,
    SequenceInFlightError,
    SequenceTakenError,
    TrimmedError,
    VersionConflictError,
)
from landed.log.rules import (
    ANY,
    Appended,
    Batch,
    Delete,
    DeletePart,
    Details,
    Event,
    FeedEntry,
    FeedKind,
    FeedPage,
    FeedRead,
    Page,
    Part,
    Read,
    ReadFilters,
    Trim,
    Write,
)
from landed.shared.errors import NotSentError, OutcomeUnknownError, RetryAction
from landed.shared.ids import AggregateKey, ClientId, EventId, UserId

__all__ = [
    "ANY",
    "AggregateClosedError",
    "AggregateKey",
    "AggregateMissingError",
    "Appended",
    "Batch",
    "BusyError",
    "ClientId",
    "Delete",
    "DeletePart",
    "Details",
    "Event",
    "EventId",
    "FeedEntry",
    "FeedKind",
    "FeedPage",
    "FeedRead",
    "InvalidWriteError",
    "Log",
    "LogInfo",
    "LogRejectedError",
    "NotSentError",
    "OutcomeUnknownError",
    "Page",
    "Part",
    "Read",
    "ReadFailedError",
    "ReadFilters",
    "RetryAction",
    "SequenceInFlightError",
    "SequenceTakenError",
    "Trim",
    "TrimmedError",
    "UserId",
    "VersionConflictError",
    "Write",
]
