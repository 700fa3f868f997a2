"""The outcome of an attempt, from its recorded requests and from what its function returned or raised."""

from __future__ import annotations

import functools
from typing import Any

import httpx

from landed.base.causes import iter_causes
from landed.base.errors import NotSentError, Rejected
from landed.effects.api import Api, Smtp, summarize_error
from landed.effects.call.object_statuses import (
    ObjectStatus,
    Progress,
    StatusReader,
    outcome_of_status,
)
from landed.effects.call.recorder import Exchange, RequestRecorder
from landed.effects.call.results import (
    NOTHING,
    encode_body,
    encode_excerpt,
    encode_rejection,
    encode_result,
    to_utf8,
)
from landed.effects.call.sdk_errors import (
    body_of,
    describe_returned_error,
    has_lost_response,
    is_network_error,
    is_throttling,
    status_of,
    status_of_error,
    wrapped_error_of,
)
from landed.effects.rules import lookup_results
from landed.effects.rules.lookup_results import Found
from landed.effects.rules.outcomes import (
    EXECUTED,
    NOT_EXECUTED,
    UNKNOWN,
    ObservedAttempt,
    classify_attempt,
)
from landed.effects.rules.states import (
    Accepted,
    Ambiguous,
    AttemptOutcome,
    NotExecuted,
    NotSent,
    RejectedByApi,
    Success,
)
from landed.effects.rules.transitions import may_have_forgotten_key
from landed.effects.store.restores import may_have_had_another_key
from landed.effects.store.views import EffectView


def conclude_attempt(
    recorder: RequestRecorder,
    effect: EffectView,
    *,
    earlier_codes: frozenset[str | None],
    has_on_unknown: bool,
    has_predicate: bool,
    expected_statuses: frozenset[str],
    declared_outcome: NotSent | RejectedByApi | None = None,
    has_sent_mail: bool = False,
    return_value: Any,
    error: BaseException | None,
) -> AttemptOutcome:
    """Return the outcome of one call of an effect function, such as ``Success`` or ``NotSent``.

    This also closes ``recorder``, so that the function can send no more requests.

    Args:
        recorder: The HTTP requests that the function made.
        effect: The effect's row from when the attempt began.
        earlier_codes: The response codes of the earlier attempts whose outcome is unknown.
        has_on_unknown: Whether the application set ``on_unknown``.
        has_predicate: Whether ``fail_on`` is a function.
        expected_statuses: The status codes that the application treats as business rejections.
        declared_outcome: The meaning of ``error`` according to ``retry_on`` and ``fail_on``.
        has_sent_mail: Whether a mail server may have accepted one of the function's mails.
        return_value: The function's return value.
        error: The exception that the function raised, or the timeout error.
    """
    sends = recorder.close()
    contract = recorder.contract
    first_unknown = effect.first_unknown_attempt
    is_found = isinstance(return_value, Found)
    despite = (return_value.despite if is_found else None) or ()
    is_accepted = isinstance(return_value, lookup_results.Accepted)
    return_value = return_value.value if is_found or is_accepted else return_value
    is_chained = error is not None and (error.__cause__ or error.__context__) is not None
    # An unrecorded client may have written before a read failed, so a retry could write twice.
    is_unobserved = has_on_unknown and not (recorder.via or contract.is_same_key_safe)
    may_follow_write = is_unobserved and not sends and contract.ambiguity == "manual"
    read = recorder.last_read
    # An SDK reports a status in its exception. Another exception may be that of a later, unrecorded write.
    needs_status = has_on_unknown or (
        read is not None and read.is_sdk and not contract.is_same_key_safe
    )
    is_read_outage = _is_ended_by_outage(read, error, return_value, needs_status=needs_status)
    expects_write = not (is_found or is_read_outage)
    statuses = [*map(status_of_error, iter_causes(error)), status_of(return_value)]
    is_rejected = bool(sends) and isinstance(sends[-1].outcome, RejectedByApi)
    response = sends[-1].outcome if sends else None
    executed = response if isinstance(response, EXECUTED) else None
    encode_value = functools.partial(_encode_return_value, return_value, executed, recorder.api)
    if isinstance(error, Rejected) and executed and not recorder.blocked:
        # The money may still move, whatever the function has concluded from the status.
        status = _read_status(recorder, executed, None)
        if status is not None and status.progress is Progress.PENDING:
            pending = outcome_of_status(
                status,
                executed.code,
                encode_rejection(error, is_awaited=effect.is_awaited),
                is_handled=False,
                is_rejection=True,
            )
            assert pending is not None, "a pending object is accepted"
            return pending
    if sends:  # a mail that follows a failed write reports that failure, and may be repeated
        has_sent_mail = recorder.is_write_after_mail
    elif isinstance(declared_outcome or _outcome_stated_by(error), RejectedByApi):
        has_sent_mail &= isinstance(
            recorder.api, Smtp
        )  # another API's rejection is not about the mail
    reported = None
    if error is None and (executed or not sends):
        code = executed.code if executed else ""
        if status := _read_status(recorder, executed, return_value):
            reported = outcome_of_status(
                status, code, encode_value(), is_handled=is_found or is_accepted
            )
        if is_accepted and reported is None:
            reported = Accepted(code, encode_value())
    outcome = classify_attempt(
        ObservedAttempt(
            contract=contract,
            number=effect.counted_attempts,
            age_us=effect.retried_for_us,
            follows_unknown=first_unknown is not None and first_unknown < recorder.attempt_no,
            is_key_forgotten=may_have_had_another_key(effect)
            or may_have_forgotten_key(effect.history, contract, at_us=effect.last_started_at or 0),
            checks_key_first=recorder.api.checks_key_first,
            follows_key_check=not sends
            and error is not None
            and recorder.api.follows_key_check(error, recorder.key),
            earlier_codes=earlier_codes,
            is_same_write=recorder.is_same_write if is_rejected else None,
            has_on_unknown=has_on_unknown,
            sends=sends,
            blocked=recorder.blocked,
            blocked_reason=recorder.blocked_reason,
            is_unawaited=error is None
            and recorder.has_unawaited_request(expects_write=expects_write),
            is_key_read=recorder.is_key_read,
            is_read_outage=is_read_outage and not may_follow_write,
            error="" if error is None else summarize_error(error),
            stated=_outcome_stated_by(error),
            is_rejection_chained=is_chained and isinstance(error, Rejected),
            found_despite=tuple(despite) if isinstance(despite, tuple | list | set) else (despite,),
            reported=reported,
            has_later_read=recorder.last_read is not None,
            declared=declared_outcome,
            has_sent_mail=has_sent_mail,
            has_predicate=has_predicate,
            expected_statuses=expected_statuses,
            is_lost=has_lost_response(error),
            is_network_error=is_network_error(error),
            error_status=next(filter(None, statuses), None),
            returned_error="" if sends else describe_returned_error(return_value),
            other_host=recorder.other_host,
        )
    )
    if isinstance(outcome, NotSent) and (is_throttling(error) or (read and read.status == 429)):
        return outcome._replace(is_throttled=True)
    if outcome is reported:
        return outcome
    if isinstance(outcome, RejectedByApi):
        if isinstance(error, Rejected) and outcome.result == error.document():
            return outcome._replace(result=encode_rejection(error, is_awaited=effect.is_awaited))
        return outcome._replace(result=encode_excerpt(outcome.result))
    return outcome._replace(result=encode_value()) if isinstance(outcome, EXECUTED) else outcome


def _read_status(
    recorder: RequestRecorder, executed: Success | Accepted | None, return_value: Any
) -> ObjectStatus | None:
    """Return the state of the object that a call's write has started, if its API knows such states."""
    api = recorder.api
    if not isinstance(api, StatusReader):
        return None
    if executed is not None and recorder.last_write is not None:
        return api.read_write(recorder.last_write, executed.result)
    return api.read_returned(return_value) if recorder.is_key_read else None


def _encode_return_value(value: Any, executed: Success | Accepted | None, api: Api) -> bytes:
    """Return the stored form of what a function has returned. ``executed`` is the outcome of its recorded write."""
    if value is None:
        return NOTHING
    response_body = None if executed is None else executed.result
    if response_body and api.public_only:  # a customer's endpoint could fill the database
        response_body = encode_excerpt(response_body)
    if (body := body_of(value)) is None:
        return encode_result(value, response_body or b"")
    if response_body is not None:
        return response_body
    return encode_body(to_utf8(body, getattr(value, "headers", None)))


def has_api_failed(
    recorder: RequestRecorder, error: BaseException | None, *, has_on_unknown: bool, uses_api: bool
) -> bool:
    """Return whether a failed call points to the API or the network, and not to the function.

    ``uses_api`` means that the function writes through its first argument.
    """
    if uses_api and not (recorder.api.url or recorder.is_key_read or recorder.has_entered_host):
        return False  # it would count against every host
    exchanges = recorder.writes[-1:]
    if recorder.last_read is not None:
        exchanges.append(recorder.last_read)
    causes = [*iter_causes(error), *(exchange.error for exchange in exchanges)]
    if any(isinstance(cause, httpx.InvalidURL | httpx.UnsupportedProtocol) for cause in causes):
        return False
    if any(isinstance(exchange.outcome, Ambiguous | NotSent) for exchange in exchanges):
        return True
    if error is None:  # the function may have returned another client's error response
        return not exchanges
    # An SDK that Landed does not record reports outages with classes of its own.
    is_from_sdk = has_on_unknown and not exchanges and type(error).__module__ != "builtins"
    return is_from_sdk or any(
        isinstance(cause, NotSentError | ConnectionError | TimeoutError)
        or (status_of_error(cause) or 0) >= 500
        for cause in iter_causes(error)
    )


def _outcome_stated_by(error: BaseException | None) -> AttemptOutcome | None:
    if isinstance(error, NotSentError):
        return NotSent(summarize_error(error))
    if not isinstance(error, Rejected):
        return None
    code = f"code {error.code}" if error.code.isdecimal() else error.code  # digits mean a status
    return NotExecuted(code=code) if error.retryable else RejectedByApi(error.document(), code)


def _is_ended_by_outage(
    read: Exchange | None, error: BaseException | None, return_value: Any, *, needs_status: bool
) -> bool:
    """Return whether an effect function failed because its last read request met an outage."""
    if read is None or not isinstance(read.outcome, NOT_EXECUTED + UNKNOWN):
        return False
    if read.is_open:  # the function timed out while it waited for the read
        return isinstance(error, TimeoutError)
    if read.error is not None:
        for cause in iter_causes(error):
            if cause is read.error:
                return True
            if wrapped_error_of(cause) is None and _outcome_stated_by(cause) is None:
                return False  # a handler for the read's error went on, and failed by itself
        return False
    # The function may have ignored the read's status, and failed in another client.
    if 300 <= read.status < 400 or has_lost_response(error):
        return False
    if error is None:
        return status_of(return_value) == read.status
    statuses = [
        status_of_error(cause)
        for cause in iter_causes(error)
        if status_of_error(cause) or isinstance(cause, OSError | httpx.HTTPError)
    ]
    return all(status == read.status for status in statuses) and (
        bool(statuses) or not needs_status
    )
