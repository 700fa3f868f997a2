"""What a recipient may say instead of acting: one table of reasons, statuses and sentences."""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from types import MappingProxyType
from typing import Final

from landed.shared.refused import Rejected


class RejectionReason(StrEnum):
    """Why a request did not act. The word is the ``code`` of its answer, and the end of its type."""

    BAD_KEY = "bad-key"
    """No ``Idempotency-Key``, several, or one that cannot be read."""
    MALFORMED = "malformed"
    """Another header cannot be read, or the body is too large."""
    EXPIRED = "expired"
    SEALED = "key-sealed"
    KEY_REUSED = "key-reused"
    """The key belongs to another request."""
    FENCED = "fenced"
    """A newer version has passed, or another key has this one."""
    IN_USE = "key-in-use"
    """The first request with this key is still under way."""
    TRY_AGAIN = "try-again"
    """The database is busy."""


STATUS_OF: Final[Mapping[RejectionReason, int]] = MappingProxyType(
    {
        RejectionReason.BAD_KEY: 400,
        RejectionReason.MALFORMED: 400,
        # Not 410: a deadline is checked before the key record, so this answer speaks for this
        # request alone. An earlier one may have acted; a sealed key certainly never did.
        RejectionReason.EXPIRED: 408,
        RejectionReason.SEALED: 410,
        RejectionReason.KEY_REUSED: 422,
        RejectionReason.FENCED: 412,
        RejectionReason.IN_USE: 409,
        RejectionReason.TRY_AGAIN: 503,
    }
)
"""HTTP's number for each reason."""

_RETRYABLE: Final = frozenset({RejectionReason.IN_USE, RejectionReason.TRY_AGAIN})


class IdempotencyError(Rejected):
    """The request did not act here, and wrote nothing. ``reason`` says what the sender may conclude.

    Args:
        reason: one of ``RejectionReason``.
        detail: for a person; holds nothing of the payload.
        facts: members of the answer, as the ``current_version`` of the fence that refused it.
    """

    def __init__(self, reason: RejectionReason, detail: str, **facts: int) -> None:
        super().__init__(
            reason, detail, status=STATUS_OF[reason], retryable=reason in _RETRYABLE, **facts
        )
        self.reason = reason


def key_in_use() -> IdempotencyError:
    """Build the 409 for a duplicate whose original request is still in progress."""
    return IdempotencyError(
        RejectionReason.IN_USE,
        "A request with this idempotency key is still in progress. Retry with the same key.",
    )


def database_busy() -> IdempotencyError:
    """Build the 503 for a deadlock, serialization failure, lock timeout or lost connection."""
    return IdempotencyError(
        RejectionReason.TRY_AGAIN, "The database is busy. Retry with the same idempotency key."
    )
