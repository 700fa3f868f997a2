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


def every_success_is_in_the_log(history: History) -> Iterator[str]:
    """Check that each success has its event in the log, with the reported version and balance."""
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
    """Return the balance after each version, computed only from the stored events."""
    balance = 0
    balances = []
    for batch in history.final_log.batches[key]:
        for event in batch.events:
            balance += decode(event).signed_cents
        balances.append(balance)
    return balances


def _matches_order(call: RecordedCall, key: AggregateKey, events: tuple[Event, ...]) -> bool:
    return any(order_of(key.id, decode(event)) == call.request.order for event in events)


def balances_fold_from_the_log(history: History) -> Iterator[str]:
    """Check that each balance that was read is the sum of the events, and that none is negative."""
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


def a_retry_gets_the_original_response(history: History) -> Iterator[str]:
    """Check that all successful calls of a request return the same response, on any replica.

    After the idempotency window, a scan of the log may rebuild the response from a later state. Even
    then, a success must not be followed by a rejection such as "insufficient funds".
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


_Sent = tuple[Any, Any]
"""The event id of a write, and its parts as ``parts_of`` returns them."""


def a_request_reported_not_applied_has_no_event(history: History) -> Iterator[str]:
    """Check that an event id is not in the log if all of its calls ended as "not applied".

    An outcome covers only its own call, so any other outcome allows the event. So does a pool that
    resends automatically, because the command loop sees only the second response.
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
    """Check that no write of a call that ended as "not applied" is in the log.

    A write is identified by its event id, expected versions and sequences. It is skipped if another
    call sent the same write, or if a duplicate of it was injected.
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
        # All parts must match, because another attempt may have one of them in common.
        if all(_is_committed(history, call, *part) for part in written):
            at = ", ".join(
                f"of {history.names[key]} after version {expected}" for key, expected, _ in parts
            )
            yield f"call {call.number} returned 'not applied', but its write is there: {at}"


def _is_committed(
    history: History, call: RecordedCall, key: AggregateKey, expected: int | None, client_seq: int
) -> bool:
    """Return whether a part is in the log. The order is compared too, because a key may be reused."""
    return any(
        expected in (None, batch.version - 1)
        and batch.events[0].client_seq == client_seq
        and _matches_order(call, key, batch.events)
        for batch in history.batches_of(key, call.request.event_id)
    )


def _is_reported_not_applied(call: RecordedCall) -> bool:
    """Return whether a call ended as "not applied", and its pool resent nothing."""
    outcome = call.outcome
    return not call.is_resent and outcome is not None and outcome.applied is Applied.NOT_APPLIED


def key_reused_is_reported_only_for_reused_keys(history: History) -> Iterator[str]:
    """Check that a key that was used for only one request never gets ``KeyReused``."""
    for call in history.calls:
        if not isinstance(call.outcome, KeyReused):
            continue
        event_id = call.request.event_id
        intents = {other.request.order for other in history.calls_of(event_id)}
        if len(intents) == 1:
            yield f"call {call.number} reported that its key is reused, and no other request used it"


def expected_version_is_checked_before_sequence(history: History) -> Iterator[str]:
    """Check that a write with a stale expected version gets a conflict, and never "taken" (2002).

    After "taken", the fleet must therefore have used the sequence at or below the expected version.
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
    """Return the fleet's highest sequence at or below a version."""
    return max(
        (
            event.client_seq
            for batch in history.final_log.batches.get(key, ())[:version]
            if batch.client_id == history.service
            for event in batch.events
        ),
        default=0,
    )


def a_read_sees_acknowledged_writes(history: History) -> Iterator[str]:
    """Check that a read on any replica includes every write that was acknowledged before it began."""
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


def every_request_completes_without_faults(history: History) -> Iterator[str]:
    """Check that retries and new requests get a final response once the faults have ended.

    Without this check, a log that rejects everything would pass.
    """
    for call in history.calls:
        if call.is_after_faults and (call.outcome is None or call.outcome.is_retryable):
            yield (
                f"call {call.number} sent request {call.request.number} without faults and "
                f"returned {call.outcome}"
            )
