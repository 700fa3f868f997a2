"""What a recipient may say instead of acting: one table of reasons, statuses and sentences."""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from types import MappingProxyType
from typing import Final

from landed.shared.refused import Rejected


class RejectionReason(StrEnum):
    """Why a request did not act. The word is the ``code`` of its answer, and the end of its type."""

    KEY_INVALID = "idempotency_key_invalid"
    """No ``Idempotency-Key``, several, or one that cannot be read."""
    MALFORMED = "malformed"
    """Another header cannot be read, or the body is too large."""
    EXPIRED = "expired"
    TOMBSTONED = "idempotency_key_tombstoned"
    KEY_REUSED = "idempotency_key_reused"
    """The key belongs to another request."""
    FENCED = "fenced"
    """A newer version has passed, or another key has this one."""
    KEY_IN_USE = "idempotency_key_in_use"
    """The first request with this key is still under way."""
    TEMPORARILY_UNAVAILABLE = "temporarily_unavailable"
    """The database is busy."""


STATUS_OF: Final[Mapping[RejectionReason, int]] = MappingProxyType(
    {
        RejectionReason.KEY_INVALID: 400,
        RejectionReason.MALFORMED: 400,
        # Not 410: a deadline is checked before the key record, so this answer speaks for this
        # request alone. An earlier one may have acted; a sealed key certainly never did.
        RejectionReason.EXPIRED: 408,
        RejectionReason.TOMBSTONED: 410,
        RejectionReason.KEY_REUSED: 422,
        RejectionReason.FENCED: 412,
        RejectionReason.KEY_IN_USE: 409,
        RejectionReason.TEMPORARILY_UNAVAILABLE: 503,
    }
)
"""HTTP's number for each reason."""

_RETRYABLE: Final = frozenset({RejectionReason.KEY_IN_USE, RejectionReason.TEMPORARILY_UNAVAILABLE})


class IdempotencyError(Rejected):
    """The request did not act here, and wrote nothing. ``reason`` says what the sender may conclude.

    Args:
        reason: one of ``RejectionReason``.
        detail: for a person; holds nothing of the payload.
        extensions: members of the answer, as the ``current_version`` of the fence that refused it.
    """

    def __init__(self, reason: RejectionReason, detail: str, **extensions: int) -> None:
        super().__init__(
            reason, detail, status=STATUS_OF[reason], retryable=reason in _RETRYABLE, **extensions
        )
        self.reason = reason


def key_in_use() -> IdempotencyError:
    """Build the 409 for a duplicate whose original request is still in progress."""
    return IdempotencyError(
        RejectionReason.KEY_IN_USE,
        "A request with this idempotency key is still in progress. Retry with the same key.",
    )


def database_busy() -> IdempotencyError:
    """Build the 503 for a deadlock, serialization failure, lock timeout or lost connection."""
    return IdempotencyError(
        RejectionReason.TEMPORARILY_UNAVAILABLE,
        "The database is busy. Retry with the same idempotency key.",
    )
