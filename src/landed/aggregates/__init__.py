"""Event-sourced aggregates, and commands that are safe to retry.

``Aggregate`` and ``event`` define entities for use with ``@landed.once``. ``SafeLoop`` is the
lower-level API, which executes a ``Command`` against your own event encoding and projection.
"""

from landed.aggregates.aggregate import Aggregate, event
from landed.aggregates.commands.command import Accept, Command, Decision, NewEvent, Reject
from landed.aggregates.commands.fingerprint import FINGERPRINT_VERSION, fingerprint
from landed.aggregates.commands.identity import ServiceIdentity
from landed.aggregates.commands.loop import SafeLoop
from landed.aggregates.commands.outcomes import (
    Applied,
    CommandOutcome,
    CommandRejected,
    Conflicted,
    Done,
    Fault,
    FaultKind,
    KeyReused,
    ResponseSource,
    StateAt,
    Unavailable,
    Unresolved,
)
from landed.aggregates.commands.retry_policy import RetryPolicy
from landed.aggregates.deciding import Change
from landed.aggregates.key_records import is_key_record

__all__ = [
    "FINGERPRINT_VERSION",
    "Accept",
    "Aggregate",
    "Applied",
    "Change",
    "Command",
    "CommandOutcome",
    "CommandRejected",
    "Conflicted",
    "Decision",
    "Done",
    "Fault",
    "FaultKind",
    "KeyReused",
    "NewEvent",
    "Reject",
    "ResponseSource",
    "RetryPolicy",
    "SafeLoop",
    "ServiceIdentity",
    "StateAt",
    "Unavailable",
    "Unresolved",
    "event",
    "fingerprint",
    "is_key_record",
]
