"""Requests, webhooks and calls to other systems that act once, in your own database.

Start with ``Landed``: ``@landed.once`` lets a route act once, ``landed.webhooks`` takes events, ``landed.effect`` does
something at another system. ``help(landed.Landed)`` tells more, and README.md shows three whole programs.

``connect`` opens an event log by itself; what is written to it and read from it has its types in ``landed.log``.
What needs more than that is loaded when it is asked for.
"""

from importlib import import_module
from typing import TYPE_CHECKING, Any

from landed.shared.errors import (
    ConfigurationError,
    LandedError,
    NotSentError,
    Outcome,
    OutcomeUnknownError,
)
from landed.shared.extras import missing_extra_error
from landed.shared.refused import Rejected

if TYPE_CHECKING:
    from landed.aggregate_events import AggregateEvent
    from landed.aggregates import Aggregate, event
    from landed.app import Landed
    from landed.log.connect import connect
    from landed.webhooks import (
        Api,
        ApiClient,
        BlockedWriteError,
        Contract,
        Fence,
        Found,
        InProgress,
        NotFound,
        ReceivedEvent,
        Result,
        SyncApiClient,
        Tombstoned,
    )

__version__ = "0.1.0"

__all__ = [
    "Aggregate",
    "AggregateEvent",
    "Api",
    "ApiClient",
    "BlockedWriteError",
    "ConfigurationError",
    "Contract",
    "Fence",
    "Found",
    "InProgress",
    "Landed",
    "LandedError",
    "NotFound",
    "NotSentError",
    "Outcome",
    "OutcomeUnknownError",
    "ReceivedEvent",
    "Rejected",
    "Result",
    "SyncApiClient",
    "Tombstoned",
    "__version__",
    "connect",
    "event",
]


_LOADED_LATER = {
    "Aggregate": "landed.aggregates",
    "AggregateEvent": "landed.aggregate_events",
    "event": "landed.aggregates",
    "Landed": "landed.app",
    "connect": "landed.log.connect",
    "Api": "landed.webhooks",
    "ApiClient": "landed.webhooks",
    "BlockedWriteError": "landed.webhooks",
    "SyncApiClient": "landed.webhooks",
    "Found": "landed.webhooks",
    "InProgress": "landed.webhooks",
    "NotFound": "landed.webhooks",
    "Tombstoned": "landed.webhooks",
    "Contract": "landed.webhooks",
    "Fence": "landed.webhooks",
    "ReceivedEvent": "landed.webhooks",
    "Result": "landed.webhooks",
}


def __getattr__(name: str) -> Any:
    """Load what needs an extra, or more than a log does, when it is asked for."""
    if name not in _LOADED_LATER:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    try:
        return getattr(import_module(_LOADED_LATER[name]), name)
    except ModuleNotFoundError as e:
        raise missing_extra_error(e) from None
