"""Let any service act once for each ``Idempotency-Key``, inside its own transaction.

Start with guard.py. ``Landed.once`` builds on it.
"""

from landed.shared.extras import missing_extra_error

try:
    import sqlalchemy as _  # noqa: F401  # asked for here, so that its lack is one sentence
except ModuleNotFoundError as error:
    raise missing_extra_error(error) from None

from landed.effects.rules.headers import FenceText
from landed.idempotency.contract import WELL_KNOWN, Capabilities, contract_from, describe
from landed.idempotency.guard import Guard, GuardedOperation, StoredResponse, guard
from landed.idempotency.refusals import IdempotencyError, RejectionReason
from landed.idempotency.request import KeyedRequest, keyed_request, request_fingerprint
from landed.idempotency.status import KeyState, KeyStatus, erase, key_status, tombstone
from landed.idempotency.tables import create_tables

__all__ = [
    "WELL_KNOWN",
    "Capabilities",
    "FenceText",
    "Guard",
    "GuardedOperation",
    "IdempotencyError",
    "KeyState",
    "KeyStatus",
    "KeyedRequest",
    "RejectionReason",
    "StoredResponse",
    "contract_from",
    "create_tables",
    "describe",
    "erase",
    "guard",
    "key_status",
    "keyed_request",
    "request_fingerprint",
    "tombstone",
]
