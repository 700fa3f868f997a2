"""Idempotent routes, a webhook inbox and a transactional outbox, in your own database.

Start with :class:`Landed`. ``@landed.once`` makes a route idempotent, ``landed.webhooks`` receives
webhooks, ``@landed.job`` runs background work, and ``@landed.effect`` calls an external API.
See docs/tutorial.md for an example that uses them together.

Event-sourced aggregates are in ``landed.aggregates``. ``connect`` opens an event log directly.
Its types are in ``landed.log``.
"""

from importlib import import_module
from typing import TYPE_CHECKING, Any

from landed._internal.errors import (
    ConfigurationError,
    IncompatibleStorageError,
    KeyProblem,
    LandedError,
    NotSentError,
    Outcome,
    OutcomeUnknownError,
    Problem,
    Rejected,
    StorageError,
    StorageInUseError,
    TenantError,
)
from landed._internal.operators import Operator
from landed._internal.task_errors import (
    HandlingError,
    KeyEndedError,
    PayloadMismatchError,
    ScheduleMismatchError,
)

if TYPE_CHECKING:
    from landed.app import Landed
    from landed.effects.api import Api
    from landed.effects.client import ApiClient, SyncApiClient
    from landed.effects.contracts import Contract, Fence
    from landed.effects.effect import Result
    from landed.effects.findings import Found, InProgress, NotFound, Tombstoned
    from landed.effects.recording import BlockedWriteError
    from landed.idempotency.keys import Key
    from landed.log.connect import connect
    from landed.worker.batches import Batch
    from landed.worker.registry import ReceivedEvent
    from landed.worker.tenants import Tenants

__version__ = "0.1.0rc2"

__all__ = [
    "Api",
    "ApiClient",
    "Batch",
    "BlockedWriteError",
    "ConfigurationError",
    "Contract",
    "Fence",
    "Found",
    "HandlingError",
    "InProgress",
    "IncompatibleStorageError",
    "Key",
    "KeyEndedError",
    "KeyProblem",
    "Landed",
    "LandedError",
    "NotFound",
    "NotSentError",
    "Operator",
    "Outcome",
    "OutcomeUnknownError",
    "PayloadMismatchError",
    "Problem",
    "ReceivedEvent",
    "Rejected",
    "Result",
    "ScheduleMismatchError",
    "StorageError",
    "StorageInUseError",
    "SyncApiClient",
    "TenantError",
    "Tenants",
    "Tombstoned",
    "__version__",
    "connect",
]


_LAZY_IMPORTS = {
    "Batch": "landed.worker.batches",
    "Key": "landed.idempotency.keys",
    "Landed": "landed.app",
    "connect": "landed.log.connect",
    "Api": "landed.effects.api",
    "ApiClient": "landed.effects.client",
    "BlockedWriteError": "landed.effects.recording",
    "SyncApiClient": "landed.effects.client",
    "Found": "landed.effects.findings",
    "InProgress": "landed.effects.findings",
    "NotFound": "landed.effects.findings",
    "Tombstoned": "landed.effects.findings",
    "Contract": "landed.effects.contracts",
    "Fence": "landed.effects.contracts",
    "ReceivedEvent": "landed.worker.registry",
    "Result": "landed.effects.effect",
    "Tenants": "landed.worker.tenants",
}


def __getattr__(name: str) -> Any:
    """Import public names on first use, so that ``import landed`` is fast."""
    if name not in _LAZY_IMPORTS:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(import_module(_LAZY_IMPORTS[name]), name)
