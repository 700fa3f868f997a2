"""Let any service act once for each ``Idempotency-Key``, inside its own transaction.

Start with guard.py. ``Landed.once`` builds on it.
"""

from landed.shared.extras import missing_extra_error

try:
    import sqlalchemy as _  # noqa: F401  # asked for here, so that its lack is one sentence
except ModuleNotFoundError as error:
    raise missing_extra_error(error) from None

from landed.effects.rules.headers import FenceText
from landed.idempotency.contract import WELL_KNOWN, Promises, contract_from, describe
from landed.idempotency.guard import Guard, GuardedOperation, StoredAnswer, guard
from landed.idempotency.refusals import RefusalReason, RequestRefusedError
from landed.idempotency.request import KeyedRequest, keyed_request, request_fingerprint
from landed.idempotency.status import KeyState, KeyStatus, erase, seal, status
from landed.idempotency.tables import create_tables

__all__ = [
    "WELL_KNOWN",
    "FenceText",
    "Guard",
    "GuardedOperation",
    "KeyState",
    "KeyStatus",
    "KeyedRequest",
    "Promises",
    "RefusalReason",
    "RequestRefusedError",
    "StoredAnswer",
    "contract_from",
    "create_tables",
    "describe",
    "erase",
    "guard",
    "keyed_request",
    "request_fingerprint",
    "seal",
    "status",
]
