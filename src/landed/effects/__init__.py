"""Effects: external calls that are executed once, or recorded as unknown and reconciled.

Start with effect.py for the API, and transitions.py for the state machine.
"""

from landed._internal.task_errors import EffectInProgressError, NotReplaceableError
from landed.effects.api import Api
from landed.effects.client import ApiClient, SyncApiClient
from landed.effects.contracts import (
    Ambiguity,
    Contract,
    Expiry,
    Fence,
    KeySupport,
    Lookup,
    PayloadEquality,
    SameKey,
    StatusMap,
    StoredErrors,
    Tombstone,
)
from landed.effects.effect import Effect, Result
from landed.effects.findings import Found, InProgress, NotFound, Tombstoned
from landed.effects.models import EffectState, Finality
from landed.effects.recording import BlockedWriteError

__all__ = [
    "Ambiguity",
    "Api",
    "ApiClient",
    "BlockedWriteError",
    "Contract",
    "Effect",
    "EffectInProgressError",
    "EffectState",
    "Expiry",
    "Fence",
    "Finality",
    "Found",
    "InProgress",
    "KeySupport",
    "Lookup",
    "NotFound",
    "NotReplaceableError",
    "PayloadEquality",
    "Result",
    "SameKey",
    "StatusMap",
    "StoredErrors",
    "SyncApiClient",
    "Tombstone",
    "Tombstoned",
]
