"""The outcome table, which classifies one attempt of an effect function.

The row numbers in the comments are those of the table in docs/guides/effects.md.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final, NamedTuple

from landed.effects.contracts import Ambiguity, Contract
from landed.effects.models import (
    Accepted,
    Ambiguous,
    AttemptOutcome,
    EffectReason,
    InFlight,
    KeyConflict,
    NotExecuted,
    NotSent,
    RejectedByRecipient,
    Success,
)

EXECUTED: Final = (Success, Accepted)
NOT_EXECUTED: Final = (NotSent, NotExecuted)
UNKNOWN: Final = (Ambiguous, InFlight, KeyConflict)


class Send(NamedTuple):
    """The result of sending an effect's write request once."""

    outcome: AttemptOutcome
    is_replay: bool = False
    """The provider marked its response as the stored response of an earlier request."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Attempt:
    """The observations from one call of an effect function, which determine its outcome.

    Attributes:
        contract: The provider's declared guarantees.
        number: The attempt number, from 1.
        follows_unknown: An earlier attempt may have been executed.
        single_write: The application states that the function makes one write, as its last call.
        sends: The result of each write request made with the ``api`` client, in order.
        blocked: The reason why the ``api`` client blocked a write, or ``""``.
        is_unawaited: The function returned without awaiting a request.
        is_key_read: The function read ``api.key``.
        is_read_outage: The function failed because a read request met a provider outage.
        error: A description of the exception that the function raised.
        claim: The outcome that the function stated by raising ``Rejected`` or ``NotSentError``.
        is_claim_indirect: That exception was raised while handling another exception, or after
            another request, so it may not describe the write request.
        unrecorded: The result inferred from the exception or response of another HTTP client.
    """

    contract: Contract
    number: int = 1
    follows_unknown: bool = False
    single_write: bool = False
    sends: tuple[Send, ...] = ()
    blocked: str = ""
    is_unawaited: bool = False
    is_key_read: bool = False
    is_read_outage: bool = False
    error: str = ""
    claim: AttemptOutcome | None = None
    is_claim_indirect: bool = False
    unrecorded: Send | None = None

    @property
    def is_keyed(self) -> bool:
        """Whether the effect's request had an idempotency key, and the provider ignores duplicates."""
        return self.contract.is_same_key_safe and (bool(self.sends) or self.is_key_read)


def classify_attempt(attempt: Attempt) -> AttemptOutcome:
    """Decide whether one call of an effect function succeeded, failed or has an unknown outcome.

    Return an outcome such as ``Success``, ``NotSent`` or ``Ambiguous`` (unknown). An ``Ambiguous``
    has
    its ``halt`` field set if an automatic retry is forbidden.
    """
    if attempt.blocked:  # row 5
        return Ambiguous(attempt.blocked, halt=EffectReason.BLOCKED_WRITE)
    if attempt.is_unawaited:  # row 5
        return Ambiguous("a request was never awaited", halt=EffectReason.NOT_AWAITED)
    send = _classify_recorded(attempt) if attempt.sends else _classify_unrecorded(attempt)
    outcome = _account_for_earlier_sends(attempt, send)
    if isinstance(outcome, RejectedByRecipient):
        outcome = _refine_rejection(outcome, attempt.claim)
    return _limit_retries(attempt, outcome)


def _classify_recorded(attempt: Attempt) -> Send:
    """Classify an attempt by the response to its write request.

    The response takes precedence over what the function returned or raised.
    """
    send = attempt.sends[-1]
    if not attempt.error or not isinstance(send.outcome, EXECUTED):  # rows 1 to 4
        return send
    is_error_in_body = isinstance(attempt.claim, RejectedByRecipient | NotExecuted)
    if attempt.claim is not None and is_error_in_body and not attempt.is_claim_indirect:
        # Row 3. A provider that deduplicates returns the same 2xx body for every repeat.
        return Send(attempt.claim, is_replay=True)
    detail = f"the write returned {send.outcome.code}, then: {attempt.error}"
    halt = None if attempt.is_read_outage else EffectReason.ERROR_AFTER_WRITE  # row 5
    return Send(Ambiguous(detail, halt=halt))


def _classify_unrecorded(attempt: Attempt) -> Send:
    """Determine the outcome of an attempt that bypassed Landed's HTTP client, as an SDK may.

    Landed saw no write request, so it relies on what the function returned or raised.
    """
    seen = attempt.unrecorded
    if not attempt.error and (seen is None or isinstance(seen.outcome, EXECUTED)):  # row 1
        result = b"null" if seen is None else getattr(seen.outcome, "result", b"null")
        return Send(Success(result) if attempt.contract.statuses.is_success_durable else Accepted())
    if attempt.is_read_outage and not attempt.is_key_read:  # row 2
        return Send(NotSent(f"a read failed before the write: {attempt.error or 'outage'}"))
    if seen is not None and isinstance(seen.outcome, UNKNOWN):  # row 4; it outranks a claim
        return seen
    if seen is not None and (attempt.single_write or attempt.is_keyed):
        code = getattr(seen.outcome, "code", "")
        may_hide_a_send = isinstance(seen.outcome, NOT_EXECUTED) or code == "409"
        if attempt.contract.is_same_key_safe and may_hide_a_send:
            # Row 4. The SDKs of such providers retry by themselves and report only the last error.
            wait_s = getattr(seen.outcome, "retry_after_s", None)
            return Send(Ambiguous(attempt.error, code, retry_after_s=wait_s))
        return seen  # rows 2 and 3
    if attempt.claim is not None:  # rows 2 and 3
        return Send(attempt.claim)
    code = "" if seen is None else getattr(seen.outcome, "code", "")
    return Send(Ambiguous(attempt.error or f"the function returned a {code} response", code))


def _account_for_earlier_sends(attempt: Attempt, send: Send) -> AttemptOutcome:
    """Return the outcome of the last request, taking earlier requests into account.

    If an earlier request had an unknown outcome, a failed retry does not prove that the effect was
    not executed.
    """
    outcome = send.outcome
    is_repeat = any(isinstance(one.outcome, UNKNOWN) for one in attempt.sends[:-1])
    if not (is_repeat or attempt.follows_unknown) or isinstance(outcome, EXECUTED + UNKNOWN):
        return outcome
    if isinstance(outcome, NOT_EXECUTED):
        # Across attempts, the state machine keeps the effect unknown.
        wait_s = getattr(outcome, "retry_after_s", None)
        detail = "a response was lost, and the repeat was not executed"
        return Ambiguous(detail, retry_after_s=wait_s) if is_repeat else outcome
    if not isinstance(outcome, RejectedByRecipient):
        return Ambiguous("a response was lost, and the repeat was fenced") if is_repeat else outcome
    if attempt.is_keyed and (outcome.code == "402" or send.is_replay):
        return outcome
    if attempt.is_keyed and outcome.code == "409":
        return InFlight(code="409")
    detail = f"the repeat was rejected ({outcome.code}), but an earlier send may have been executed"
    return Ambiguous(detail, outcome.code, halt=EffectReason.REJECTED_REPEAT)


def _refine_rejection(outcome: RejectedByRecipient, claim: AttemptOutcome | None) -> AttemptOutcome:
    """Combine a provider's rejection with the exception that the effect function raised.

    The function may add details to the rejection, or mark it as temporary.
    """
    if isinstance(claim, RejectedByRecipient):
        return outcome._replace(result=claim.result)
    return claim if isinstance(claim, NotExecuted) else outcome


def _limit_retries(attempt: Attempt, outcome: AttemptOutcome) -> AttemptOutcome:
    """Return an attempt's outcome, marked to stop automatic retries where necessary.

    Only an effect that may have been executed is marked. Reasons include a redirected write
    request, a retry limit that was reached, and a write that Landed could not observe.
    """
    stays_unknown = attempt.follows_unknown and isinstance(outcome, NOT_EXECUTED)
    if not (stays_unknown or isinstance(outcome, UNKNOWN)) or getattr(outcome, "halt", None):
        return outcome
    contract = attempt.contract
    detail, code = getattr(outcome, "detail", ""), getattr(outcome, "code", "")
    if isinstance(outcome, Ambiguous) and len(code) == 3 and code.startswith("3"):  # row 5
        return Ambiguous(f"the write was redirected ({code})", code, halt=EffectReason.REDIRECTED)
    if attempt.is_keyed or (stays_unknown and contract.is_same_key_safe):
        # An outage passes, but the function's own error would recur until the key expires.
        is_explained = attempt.sends or attempt.unrecorded or attempt.is_read_outage
        is_own_error = not is_explained or outcome is attempt.claim
        limit = contract.failed_attempts_max if is_own_error else contract.sends_max
        if limit is None or attempt.number < limit:
            return outcome
        return Ambiguous(detail, code, halt=EffectReason.UNKNOWN_AFTER_RETRIES)
    if contract.ambiguity is Ambiguity.DUPLICATES_TOLERATED:
        if attempt.number < contract.failed_attempts_max:
            return outcome
        return Ambiguous(detail, code, halt=EffectReason.UNKNOWN_AFTER_RETRIES)
    if attempt.sends or stays_unknown:
        return outcome  # the contract allows no retry
    return Ambiguous(detail, code, halt=_explain_halt(attempt))


def _explain_halt(attempt: Attempt) -> EffectReason:
    """Return the reason, shown to operators, for not retrying an unknown outcome.

    Used when the effect function failed without writing through Landed's HTTP client, so that
    Landed cannot tell what was sent.
    """
    seen = attempt.unrecorded
    if attempt.follows_unknown:
        return EffectReason.UNRECORDED_ERROR
    if seen is None:
        return EffectReason.FUNCTION_ERROR
    if isinstance(seen.outcome, UNKNOWN) or attempt.single_write:
        return EffectReason.UNRECORDED_ERROR
    return EffectReason.NO_SINGLE_WRITE
