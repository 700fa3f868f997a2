"""An append-only event log with storage engines, a server and a client.

Open a log with ``landed.connect``. This package exports its requests, responses and errors.
"""

from landed._internal.errors import NotSentError, OutcomeUnknownError, RetryAction
from landed.log.client.base import Log, LogInfo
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
from landed.log.ids import AggregateKey, ClientId, EventId, UserId
from landed.log.model import (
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
