"""Idempotent routes, a webhook inbox and a transactional outbox, in your own database.

Start with :class:`Landed`. ``@landed.once`` makes a route idempotent, ``landed.webhooks`` receives
webhooks, ``@landed.job`` runs background work, and ``@landed.effect`` calls an external API.
See docs/tutorial.md for an example that uses them together.

Event-sourced aggregates are in ``landed.aggregates``. The event log is in ``landed.log``.
Names are imported on first use, so that ``import landed`` is fast.
"""

from typing import TYPE_CHECKING

from landed._internal.exports import import_on_use
from landed._internal.version import __version__ as __version__

if TYPE_CHECKING:
    from landed._internal.errors import (
        ConfigurationError,
        KeyProblem,
        LandedError,
        Problem,
        Rejected,
        StorageError,
    )
    from landed._internal.operators import Operator
    from landed._internal.task_errors import (
        KeyEndedError,
        NotReplaceableError,
        PayloadMismatchError,
    )
    from landed.app import Landed
    from landed.effects.api import Api
    from landed.effects.client import ApiClient, SyncApiClient
    from landed.effects.effect import Effect, Result
    from landed.effects.findings import Found, InProgress, NotFound, Tombstoned
    from landed.idempotency.keys import Key
    from landed.worker.attempt_scope import Attempt
    from landed.worker.batches import Batch
    from landed.worker.jobs import Job
    from landed.worker.registry import ReceivedEvent
    from landed.worker.tenants import Tenants


__all__ = [
    "Api",
    "ApiClient",
    "Attempt",
    "Batch",
    "ConfigurationError",
    "Effect",
    "Found",
    "InProgress",
    "Job",
    "Key",
    "KeyEndedError",
    "KeyProblem",
    "Landed",
    "LandedError",
    "NotFound",
    "NotReplaceableError",
    "Operator",
    "PayloadMismatchError",
    "Problem",
    "ReceivedEvent",
    "Rejected",
    "Result",
    "StorageError",
    "SyncApiClient",
    "Tenants",
    "Tombstoned",
]

__getattr__ = import_on_use(
    __name__,
    {
        "landed._internal.errors": [
            "ConfigurationError",
            "KeyProblem",
            "LandedError",
            "Problem",
            "Rejected",
            "StorageError",
        ],
        "landed._internal.operators": ["Operator"],
        "landed._internal.task_errors": [
            "KeyEndedError",
            "NotReplaceableError",
            "PayloadMismatchError",
        ],
        "landed.app": ["Landed"],
        "landed.effects.api": ["Api"],
        "landed.effects.client": ["ApiClient", "SyncApiClient"],
        "landed.effects.effect": ["Effect", "Result"],
        "landed.effects.findings": ["Found", "InProgress", "NotFound", "Tombstoned"],
        "landed.idempotency.keys": ["Key"],
        "landed.worker.attempt_scope": ["Attempt"],
        "landed.worker.batches": ["Batch"],
        "landed.worker.jobs": ["Job"],
        "landed.worker.registry": ["ReceivedEvent"],
        "landed.worker.tenants": ["Tenants"],
    },
)
