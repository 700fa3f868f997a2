"""Idempotency keys: ``@landed.once`` for any route, and ``landed.run`` for one transaction.

This package exports the types of key lookups, and the contract that a service publishes.
"""

from landed.idempotency.contract import contract_from
from landed.idempotency.records import KeyState, KeyStatus, StoredResponse

__all__ = ["KeyState", "KeyStatus", "StoredResponse", "contract_from"]
