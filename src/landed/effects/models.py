"""The states of an effect, and the outcomes of its attempts and lookups."""

from __future__ import annotations

from enum import StrEnum
from typing import Final, NamedTuple

# --- The states of an effect, and how sure we are of them.


class EffectState(StrEnum):
    """The state of an effect. Only the last four are terminal, and nothing leaves those."""

    PENDING = "pending"
    """Recorded, never begun."""
    SENDING = "sending"
    """An attempt is open."""
    RETRY = "retry"
    """Proven not to have acted; due again."""
    ACCEPTED = "accepted"
    """The recipient durably took it; the result is to come."""
    UNKNOWN = "unknown"
    """In doubt: at least one attempt may have acted, and nothing has settled it."""
    PARKED = "parked"
    """No doubt, but it needs a person."""
    CONFIRMED = "confirmed"
    REJECTED = "rejected"
    FENCED = "fenced"
    CANCELLED = "cancelled"


TERMINAL: Final = frozenset(
    {EffectState.CONFIRMED, EffectState.REJECTED, EffectState.FENCED, EffectState.CANCELLED}
)


class Certainty(StrEnum):
    """How sure a terminal state is: the weakest step it rests on."""

    PROVEN = "proven"
    CONTRACTUAL = "contractual"
    """It rests on something the recipient only declared, such as quiescence."""
    MANUAL = "manual"
    """A person said so."""


class EffectReason(StrEnum):
    """Why an effect is unknown, or why it was cancelled or parked."""

    NO_RESPONSE = "no_response"
    ABANDONED = "abandoned"
    IN_FLIGHT = "in_flight"
    AMBIGUOUS_RESPONSE = "ambiguous_response"
    KEY_CONFLICT = "key_conflict"
    KEY_EXPIRED = "key_expired"
    CONTRADICTION = "contradiction"
    EXPIRED = "expired"
    SUPERSEDED = "superseded"
    TOMBSTONED = "tombstoned"
    OPERATOR = "operator"
    APPLICATION = "application"
    GIVEN_UP = "given_up"
    """An operator ended the effect while its outcome was unknown. It may have been executed."""
    RETRIES_EXHAUSTED = "retries_exhausted"
    MARKED_FAILED = "marked_failed"
    BLOCKED_WRITE = "blocked_write"
    REDIRECTED = "redirected"
    NOT_AWAITED = "not_awaited"
    ERROR_AFTER_WRITE = "error_after_write"
    FUNCTION_ERROR = "function_error"
    NO_SINGLE_WRITE = "no_single_write"
    UNRECORDED_ERROR = "unrecorded_error"
    REJECTED_REPEAT = "rejected_repeat"
    UNKNOWN_AFTER_RETRIES = "unknown_after_retries"


HALTING: Final = frozenset(
    {
        EffectReason.BLOCKED_WRITE,
        EffectReason.REDIRECTED,
        EffectReason.NOT_AWAITED,
        EffectReason.ERROR_AFTER_WRITE,
        EffectReason.FUNCTION_ERROR,
        EffectReason.NO_SINGLE_WRITE,
        EffectReason.UNRECORDED_ERROR,
        EffectReason.REJECTED_REPEAT,
        EffectReason.UNKNOWN_AFTER_RETRIES,
    }
)
"""Reasons for which an unknown effect is not retried, even if its provider deduplicates."""


class Finality(StrEnum):
    """Why an absence can be believed for good. Time alone is never a reason."""

    NONE = "none"
    EXPIRY = "expiry"
    TOMBSTONE = "tombstone"
    FENCE = "fence"
    QUIESCENCE = "quiescence"


class Method(StrEnum):
    """How a doubt was looked into."""

    LOOKUP = "lookup"
    RESEND = "resend"
    TOMBSTONE = "tombstone"
    EVENT = "event"
    OPERATOR = "operator"
    APPLICATION = "application"


# --- What a recipient may have answered, as closed unions. The third answer has its own value.

# --- to an attempt ------------------------------------------------------------------------------


class Success(NamedTuple):
    """It acted, and says so durably (else the contract turns it into ``Accepted``)."""

    result: bytes
    recipient_ref: str | None = None
    code: str = ""


class Accepted(NamedTuple):
    """It durably took the request; the result is to come."""

    recipient_ref: str | None = None
    code: str = ""


class RejectedByRecipient(NamedTuple):
    """It proves, with authority, that no effect occurred and none will."""

    result: bytes = b""
    code: str = ""


class Fenced(NamedTuple):
    """A newer version has passed there, or the identity is sealed."""

    code: str = ""


class NotExecuted(NamedTuple):
    """This attempt did not execute, says the contract (a rate limit, for example)."""

    retry_after_s: float | None = None
    code: str = ""


DEFERRED: Final = "deferred"
"""The code of a ``NotExecuted`` attempt that Landed itself held back. It does not count as a retry."""


class NotSent(NamedTuple):
    """Proof that no byte of the request can have left."""

    detail: str = ""


class InFlight(NamedTuple):
    """The same key is being worked on there. Not a failure."""

    retry_after_s: float | None = None
    code: str = ""


class KeyConflict(NamedTuple):
    """The key was used there with another payload."""

    code: str = ""


class Ambiguous(NamedTuple):
    """An unknown outcome. Every result that is not one of the others is this."""

    detail: str = ""
    code: str = ""
    retry_after_s: float | None = None
    halt: EffectReason | None = None
    """Why the effect must not be retried automatically, whatever the contract allows."""


class Abandoned(NamedTuple):
    """Nobody closed the attempt before its deadline (written by the rescuer, never by a sender)."""


AttemptOutcome = (
    Success
    | Accepted
    | RejectedByRecipient
    | Fenced
    | NotExecuted
    | NotSent
    | InFlight
    | KeyConflict
    | Ambiguous
    | Abandoned
)

# --- to a look-up -------------------------------------------------------------------------------


class Present(NamedTuple):
    """It acted. The result is the evidence found, not a guess at the first answer."""

    result: bytes
    recipient_ref: str | None = None


class InProgress(NamedTuple):
    """It is still working on it."""


class Absent(NamedTuple):
    """It has no trace of the key. Proof only if ``finality`` says why."""

    finality: Finality = Finality.NONE


class Inconclusive(NamedTuple):
    """The question itself got no usable answer."""

    detail: str = ""


LookupOutcome = Present | InProgress | Absent | Inconclusive

# --- to a seal ----------------------------------------------------------------------------------


class TombstoneWritten(NamedTuple):
    """It never acted under this identity, and never will."""


class AlreadyCompleted(NamedTuple):
    result: bytes
    recipient_ref: str | None = None


TombstoneOutcome = TombstoneWritten | AlreadyCompleted | Inconclusive
