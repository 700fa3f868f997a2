"""Turns the record of an attempt, and how its function ended, into the input of the outcome table."""

from __future__ import annotations

import logging
from typing import Any, Final

import msgspec

from landed.effects.records.effect_view import EffectView
from landed.effects.rules.answers import (
    AttemptAnswer,
    NotExecuted,
    NotSent,
    RejectedByRecipient,
    Success,
)
from landed.effects.rules.outcome import NOT_EXECUTED, UNKNOWN, Attempt, Send, classify_attempt
from landed.effects.sending.api import Api, told
from landed.effects.sending.client import Exchange, Recorder
from landed.effects.sending.sdk_errors import (
    RESULT_BYTES_MAX,
    classify_error,
    classify_returned,
    iter_causes,
    omit_result,
)
from landed.shared.errors import NotSentError
from landed.shared.refused import Rejected

_LOG: Final = logging.getLogger("landed")


def conclude_attempt(
    recorder: Recorder,
    effect: EffectView,
    provider: Api | None,
    *,
    single_write: bool,
    returned: Any,
    error: BaseException | None,
) -> AttemptAnswer:
    """Close the recorder and return the attempt's outcome, with the result to store.

    Args:
        recorder: The attempt's record.
        effect: The effect as it was when the attempt began.
        provider: The declared provider, if there is one.
        single_write: See ``Attempt``.
        returned: The function's return value.
        error: The exception that the function raised, or its timeout.
    """
    sends, contract = recorder.close(), recorder.contract
    first_unknown = effect.first_unknown_attempt
    if error is None:
        unrecorded = classify_returned(provider, contract, returned)
    else:
        unrecorded = classify_error(provider, contract, error)
    is_chained = error is not None and (error.__cause__ or error.__context__) is not None
    answer = classify_attempt(
        Attempt(
            contract=contract,
            number=recorder.attempt_no,
            follows_unknown=first_unknown is not None and first_unknown < recorder.attempt_no,
            single_write=single_write,
            sends=sends,
            blocked=recorder.blocked,
            is_unawaited=error is None and recorder.has_unawaited_request,
            is_key_read=recorder.is_key_read,
            is_read_outage=_ended_by_outage(recorder.last_read, error, unrecorded),
            error="" if error is None else told(error),
            claim=_read_claim(error),
            is_claim_indirect=is_chained or recorder.last_read is not None,
            unrecorded=unrecorded,
        )
    )
    if isinstance(answer, Success) and returned is not None and unrecorded is None:
        return answer._replace(result=encode_result(returned))
    return answer


def encode_result(value: Any) -> bytes:
    """Return a function's return value as JSON, or a placeholder if it cannot be stored."""
    try:
        data = msgspec.json.encode(value, enc_hook=_to_builtins)
        if len(data) <= RESULT_BYTES_MAX:
            return data
        reason = f"the return value has {len(data)} bytes, and the limit is {RESULT_BYTES_MAX}"
    except Exception as e:  # noqa: BLE001  # the write has been executed all the same
        reason = f"the return value is not JSON: {type(e).__name__}: {e}"[:200]
    _LOG.warning("An effect succeeded, but its result is not stored: %s", reason)
    return omit_result(reason.encode(errors="replace").decode())


def _to_builtins(value: Any) -> Any:
    if hasattr(value, "model_dump"):  # pydantic
        return value.model_dump(mode="json")
    if hasattr(value, "to_dict"):  # Stripe, and many generated SDKs
        return value.to_dict()
    raise TypeError(f"cannot encode {type(value).__name__}")


def _read_claim(error: BaseException | None) -> AttemptAnswer | None:
    if isinstance(error, NotSentError):
        return NotSent(told(error))
    if not isinstance(error, Rejected):
        return None
    if error.retryable:
        return NotExecuted(code=error.code)
    return RejectedByRecipient(error.document(), error.code)


def _ended_by_outage(read: Exchange | None, error: BaseException | None, seen: Send | None) -> bool:
    """Return whether the last read met an outage, and no other client failed after it."""
    if read is None or not isinstance(read.answer, NOT_EXECUTED + UNKNOWN):
        return False
    status = getattr(read.answer, "code", "")
    if read.is_open:  # the function timed out while it waited for the read
        return isinstance(error, TimeoutError)
    if read.error is not None:
        for one in iter_causes(error):
            if one is read.error:
                return True
            if one.__cause__ is None and _read_claim(one) is None:
                return False  # a handler for the read's error went on, and failed by itself
        return False
    is_same_response = seen is None or getattr(seen.answer, "code", "") == status
    return is_same_response and not status.startswith("3")
