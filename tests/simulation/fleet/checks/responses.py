"""Checks that responses are true, the same for every duplicate, and final."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import Any

from demo.banking.domain import decode, order_of
from landed.log.commands.models import Applied, KeyReused, ResponseSource
from landed.log.ids import AggregateKey
from landed.log.model import Event
from tests.simulation.fleet.history import CallerRequest, History, RecordedCall

# --- Is every success in the log, with the reported version and balance?


def every_success_is_in_the_log(history: History) -> Iterator[str]:
    """A success speaks of an event that is there, is this order's, and adds up to the balance."""
    balances = {key: balances_of(history, key) for key in history.final_log.batches}
    for call in history.calls:
        done = call.done
        if done is None:
            continue
        if (guarantor := call.request.guarantor) is not None:
            seen = done.results[-1]
            if (seen.aggregate_version, seen.balance_cents) not in enumerate(
                balances[guarantor], 1
            ):
                yield f"call {call.number} returned {seen} for its guarantor, which never held that"
        for key, response in zip(call.request.targets, done.results, strict=False):
            reported = f"call {call.number} returned version {response.aggregate_version} of {history.names[key]}"
            committed = history.batches_of(key, call.request.event_id)
            if not any(_matches_order(call, key, batch.events) for batch in committed):
                yield f"{reported}, but no event of request {call.request.number} is in the log"
                continue
            known = balances[key]
            if not 1 <= response.aggregate_version <= len(known):
                yield f"{reported}, but it has {len(known)} versions"
            elif known[response.aggregate_version - 1] != response.balance_cents:
                yield (
                    f"{reported} with balance {response.balance_cents}, "
                    f"but it was {known[response.aggregate_version - 1]}"
                )
            elif response.aggregate_version < committed[0].version:
                yield f"{reported}, which is older than the event at version {committed[0].version}"
            elif (
                done.source is not ResponseSource.REBUILT
                and response.aggregate_version != committed[0].version
            ):
                yield f"{reported}, but the event is at version {committed[0].version}"


def balances_of(history: History, key: AggregateKey) -> list[int]:
    """The balance after each version, from the log's bytes alone."""
    balance = 0
    balances = []
    for batch in history.final_log.batches[key]:
        for event in batch.events:
            balance += decode(event).signed_cents
        balances.append(balance)
    return balances


def _matches_order(call: RecordedCall, key: AggregateKey, events: tuple[Event, ...]) -> bool:
    return any(order_of(key.id, decode(event)) == call.request.order for event in events)


# --- Does every balance fold from the log, and does it keep the domain's one rule?


def balances_fold_from_the_log(history: History) -> Iterator[str]:
    """What a replica showed at a version is what the log adds up to there; never below zero."""
    for key in history.final_log.batches:
        name = history.names[key]
        balances = balances_of(history, key)
        for version, balance in enumerate(balances, start=1):
            if balance < 0:
                yield f"{name} is at {balance} cents at version {version}"
        for read in history.reads:
            if read.key != key:
                continue
            if read.version > len(balances):
                yield f"{read.replica} showed version {read.version} of {name}, which is not there"
            elif read.balance_cents != (balances[read.version - 1] if read.version else 0):
                yield (
                    f"{read.replica} showed {read.balance_cents} at version {read.version} of "
                    f"{name}, the log says {balances[read.version - 1]}"
                )


# --- Does a retried request get its original response?


def a_retry_gets_the_original_response(history: History) -> Iterator[str]:
    """Within the window every completed call of one request returns the same, on any replica.

    Behind the window a scan may still recognise the request; the response is then rebuilt from a
    later state, and is marked as such.

    Once a call has succeeded, no later call may get any final response but that
    success: a committed withdrawal never gets "insufficient funds".
    """
    for request in history.requests:
        yield from _check_retries(history, request)


def _check_retries(history: History, request: CallerRequest) -> Iterator[str]:
    calls = [call for call in history.calls if call.request is request and call.outcome is not None]
    calls.sort(key=lambda call: call.ended_at or 0.0)
    original: RecordedCall | None = None
    succeeded: RecordedCall | None = None
    for call in calls:
        if call.done is not None:
            succeeded = succeeded or call
            if _is_rebuilt_after_window(history, call):
                continue
            original = original or call
            assert original.done is not None
            changed = len(request.targets)  # a retry gets the guarantor's current state
            if call.done.results[:changed] != original.done.results[:changed]:
                yield (
                    f"request {request.number}: call {original.number} returned "
                    f"{original.done.results}, call {call.number} {call.done.results}"
                )
        elif succeeded is not None and _is_final(call) and _is_after(call, succeeded):
            yield (
                f"request {request.number}: call {succeeded.number} succeeded, "
                f"but the later call {call.number} returned {call.outcome}"
            )


def _is_final(call: RecordedCall) -> bool:
    return call.outcome is not None and not call.outcome.is_retryable


def _is_after(call: RecordedCall, earlier: RecordedCall) -> bool:
    return earlier.ended_at is not None and call.began_at >= earlier.ended_at


def _is_rebuilt_after_window(history: History, call: RecordedCall) -> bool:
    if call.done is None or call.done.source is not ResponseSource.REBUILT or call.ended_at is None:
        return False
    return call.ended_at > call.request.began_at + history.window_s


# --- Is there no event for a request that was reported as not applied?

_Sent = tuple[Any, Any]
"""An event id, and what a write with it insists on: for each part its key, expected version and sequence."""


def a_request_reported_not_applied_has_no_event(history: History) -> Iterator[str]:
    """If every call made under an event id ended "not applied", nothing of it is in the log.

    An outcome covers the attempts of its own call, so one call that was cut off, that succeeded or
    whose outcome is unknown excuses the event. So does a pool that sends again by itself: the loop
    sees only the response to the second request.
    """
    for event_id in {request.event_id: None for request in history.requests}:
        calls = history.calls_of(event_id)
        if not all(_is_reported_not_applied(call) for call in calls):
            continue
        for key in history.final_log.batches:
            for batch in history.batches_of(key, event_id):
                yield (
                    f"all {len(calls)} calls of event id {event_id} returned 'not applied', but it "
                    f"is version {batch.version} of {history.names[key]}"
                )


def a_call_reported_not_applied_did_not_commit(history: History) -> Iterator[str]:
    """Of a call that ended "not applied" no write is in the log, whatever later calls return.

    A write is known by its event id, expected versions and sequences. One that another call handed
    over as well, or that was sent again behind the caller's back, may be there on their account.
    """
    not_applied: dict[object, RecordedCall] = {
        call.number: call for call in history.calls if _is_reported_not_applied(call)
    }
    senders: defaultdict[_Sent, set[object]] = defaultdict(set)
    for entry in history.entries:
        if entry.name in {"log.write", "log.duplicated"}:
            sender = entry.fields["call"] if entry.name == "log.write" else None
            senders[entry.fields["event_id"], entry.fields["parts"]].add(sender)
    for (event_id, parts), calls in senders.items():
        call = not_applied.get(next(iter(calls)))
        if len(calls) > 1 or call is None:
            continue
        # The log does not show which version of a guarantor a write expected.
        written = [part for part in parts if part[2]]
        if len(written) < len(parts) and any(
            other_id == event_id and other_parts[0] == parts[0] and others != calls
            for (other_id, other_parts), others in senders.items()
        ):
            continue
        # Every part: another attempt may have shared one of them and differ in the next.
        if all(_is_committed(history, call, *part) for part in written):
            at = ", ".join(
                f"of {history.names[key]} behind version {expected}" for key, expected, _ in parts
            )
            yield f"call {call.number} returned 'not applied', but its write is there: {at}"


def _is_committed(
    history: History, call: RecordedCall, key: AggregateKey, expected: int | None, client_seq: int
) -> bool:
    """Not if another intent under the same key is there, because its conditions may be the same."""
    return any(
        expected in (None, batch.version - 1)
        and batch.events[0].client_seq == client_seq
        and _matches_order(call, key, batch.events)
        for batch in history.batches_of(key, call.request.event_id)
    )


def _is_reported_not_applied(call: RecordedCall) -> bool:
    """Whether a call without hidden resends was reported as not applied."""
    outcome = call.outcome
    return not call.is_resent and outcome is not None and outcome.applied is Applied.NOT_APPLIED


# --- Is "this key is used for another request" returned only for keys that were?


def key_reused_is_reported_only_for_reused_keys(history: History) -> Iterator[str]:
    """A caller that used its key for only one intent never gets a key conflict."""
    for call in history.calls:
        if not isinstance(call.outcome, KeyReused):
            continue
        event_id = call.request.event_id
        intents = {other.request.order for other in history.calls_of(event_id)}
        if len(intents) == 1:
            yield f"call {call.number} reported that its key is reused, and no other request used it"


# --- Is "taken" returned only to writers whose expected version was right?


def expected_version_is_checked_before_sequence(history: History) -> Iterator[str]:
    """The expected version comes before the sequence.

    A write with an expected version that gets "taken" (2002) thus stood at exactly its expected
    version, so the number it carries was used by the fleet at or below that version. Otherwise, a
    writer with a stale view learns of a duplicate where it should learn of a conflict.
    """
    for entry in history.entries:
        if entry.name != "log.wrote" or entry.fields["response"] != "SequenceTaken":
            continue
        parts = entry.fields["parts"]
        assert isinstance(parts, tuple)
        if any(
            expected is None or key not in history.final_log.batches for key, expected, _ in parts
        ):
            continue
        if not any(0 < seq <= _highest(history, key, expected) for key, expected, seq in parts):
            yield f"call {entry.fields['call']} returned 'taken' for {parts}, whose expected version was stale"


def _highest(history: History, key: AggregateKey, version: int) -> int:
    """The fleet's highest sequence at or below a version."""
    return max(
        (
            event.client_seq
            for batch in history.final_log.batches.get(key, ())[:version]
            if batch.client_id == history.service
            for event in batch.events
        ),
        default=0,
    )


# --- Does a read that begins after a response see that write?


def a_read_sees_acknowledged_writes(history: History) -> Iterator[str]:
    """A success is durable and readable: a later read, on any replica, shows its version."""
    for read in history.reads:
        for call in history.calls:
            done = call.done
            if done is None or call.ended_at is None or call.ended_at > read.began_at:
                continue
            for key, version in zip(call.request.targets, done.versions, strict=False):
                if key == read.key and version > read.version:
                    yield (
                        f"call {call.number} returned version {version} of "
                        f"{history.names[key]}; {read.replica} then showed {read.version}"
                    )


# --- Does every request get its response once the faults have ended?


def every_request_completes_without_faults(history: History) -> Iterator[str]:
    """Once nothing is delayed, a retried request gets a final response, and so does a new one.

    Safety alone is easy: a log that rejects everything has it.
    """
    for call in history.calls:
        if call.is_after_faults and (call.outcome is None or call.outcome.is_retryable):
            yield (
                f"call {call.number} asked for request {call.request.number} without faults and "
                f"returned {call.outcome}"
            )
