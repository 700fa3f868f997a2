"""Checks that the log and its file contain each write once, complete and in order."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from uuid import UUID

from demo.banking.domain import BankEventType, Transfer, account_key, decode
from landed.log.commands.models import ResponseSource
from landed.log.ids import AggregateKey, ClientId
from landed.log.model import Batch, Delete, Event, FeedKind, Write
from tests.simulation.fleet.actors.foreign_writer import CLIENT
from tests.simulation.fleet.disk.expected_log import LogChange
from tests.simulation.fleet.disk.file_reader import to_row
from tests.simulation.fleet.history import History


def versions_have_no_gap(history: History) -> Iterator[str]:
    """Check that versions and ``event_seq`` count from 1, sequences rise, and timestamps never fall."""
    for key, batches in history.final_log.batches.items():
        name = history.names[key]
        event_seq = 0
        last_ms = 0
        highest: dict[UUID, int] = {}
        for expected, batch in enumerate(batches, start=1):
            if batch.version != expected:
                yield f"{name} has version {batch.version} in place of {expected}"
            if batch.server_ms < last_ms:
                yield f"{name} version {expected} has an earlier timestamp than its predecessor"
            last_ms = batch.server_ms
            lowest = min(event.client_seq for event in batch.events)
            if batch.client_id == history.service and lowest <= highest.get(batch.client_id, 0):
                yield f"{name} version {expected} has sequence {lowest} again"
            for event in batch.events:
                event_seq += 1
                if event.event_seq != event_seq:
                    yield f"{name} version {expected} has event_seq {event.event_seq}"
                known = highest.get(batch.client_id, 0)
                highest[batch.client_id] = max(known, event.client_seq)


def a_request_commits_at_most_once(history: History) -> Iterator[str]:
    """Check that an event id changes each account at most once.

    Callers never retry after the idempotency window, so every duplicate is a violation.
    """
    for key, batches in history.final_log.batches.items():
        versions: Counter[object] = Counter()
        for batch in batches:
            if batch.client_id == history.service:
                for event in batch.events:
                    versions[event.event_id] += 1
        for event_id, count in versions.items():
            if count > 1:
                yield f"event id {event_id} committed {count} times on {history.names[key]}"


def a_transfer_is_atomic(history: History) -> Iterator[str]:
    """Check that a transfer changes both accounts or neither."""
    for request in history.requests:
        if not isinstance(request.order, Transfer):
            continue
        parts = [
            sum(
                decode(event).other == other
                for batch in history.batches_of(key, request.event_id)
                for event in batch.events
            )
            for key, other in zip(
                request.targets, (request.order.target, request.order.source), strict=True
            )
        ]
        if parts[0] != parts[1]:
            yield f"request {request.number} committed {parts[0]} times out and {parts[1]} times in"


def a_guarantor_covers_the_withdrawal(history: History) -> Iterator[str]:
    """Check that a guarantor held the amount when the withdrawal committed, in the order of the feed."""
    balances: Counter[AggregateKey] = Counter()
    for entry in history.final_log.feed:
        if entry.batch is None or entry.key not in history.final_log.batches:
            continue
        for movement in map(decode, entry.batch.events):
            balances[entry.key] += movement.signed_cents
            if movement.kind is BankEventType.WITHDRAWN and movement.other is not None:
                guarantor = account_key(movement.other)
                if balances[guarantor] < movement.amount_cents:
                    yield (
                        f"{movement.amount_cents} cents left {history.names[entry.key]} while its "
                        f"guarantor {history.names[guarantor]} held {balances[guarantor]}"
                    )


def the_feed_agrees_with_the_log(history: History) -> Iterator[str]:
    """Check that positions rise, and that the feed has each account's batches in order."""
    position = 0
    reported: dict[AggregateKey, list[Batch | None]] = {
        key: [] for key in history.final_log.batches
    }
    for entry in history.final_log.feed:
        if entry.position <= position:
            yield f"feed position {entry.position} comes after {position}"
        position = entry.position
        if entry.key in reported:  # random writers trim and delete, and are checked entry by entry
            reported[entry.key].append(entry.batch)
    for key, batches in history.final_log.batches.items():
        if reported[key] != list(batches):
            yield f"the feed has {len(reported[key])} batches of {history.names[key]} that differ from the log"


def the_file_holds_acknowledged_writes(history: History) -> Iterator[str]:
    """Compare the file's rows with the engine's responses, unless the log is in memory.

    The other checks read through the engine, which could make the same mistake in a write and a read.
    """
    file_rows = history.final_log.file_rows
    if file_rows is None:
        return
    for key, batches in history.final_log.batches.items():
        rows = file_rows.get(key.packed, [])
        if rows != [to_row(batch) for batch in batches]:
            yield (
                f"the file holds versions {[row.version for row in rows]} of {history.names[key]}, "
                f"and {[batch.version for batch in batches]} are shown, or their events differ"
            )
    for call in history.calls:
        done = call.done
        if done is None or done.source is ResponseSource.REBUILT:
            continue
        for key, version in zip(call.request.targets, done.versions, strict=False):
            if all(row.version != version for row in file_rows.get(key.packed, [])):
                yield (
                    f"call {call.number} returned version {version} of {history.names[key]}, "
                    "which is not in the file"
                )


def a_write_is_sent_at_most_once(history: History) -> Iterator[str]:
    """Check that a write reaches the engine at most as often as it was passed to a pool.

    A pool must never resend a write that may have been received. Injected duplicates count as sends.
    """
    sent: Counter[object] = Counter()
    for entry in history.entries:
        # "Busy" proves that the write was not applied, so the pool may resend it.
        if entry.name in {"log.write", "log.duplicated", "engine.busy"}:
            sent[entry.fields["parts"], entry.fields["event_id"]] += 1
        elif entry.name == "engine.received":
            write = (entry.fields["parts"], entry.fields["event_id"])
            sent[write] -= 1
            if sent[write] < 0:
                yield f"a write with event id {write[1]} reached the engine once too often"


def an_unguarded_write_commits_once(history: History) -> Iterator[str]:
    """Check that client sequences alone deduplicate and order the foreign writer's events."""
    for key, batches in history.final_log.batches.items():
        committed = [
            (event.client_seq, event.event_id)
            for batch in batches
            if batch.client_id == CLIENT
            for event in batch.events
        ]
        numbers = [number for number, _ in committed]
        if numbers != sorted(set(numbers)):
            yield f"the foreign writer's sequences on {history.names[key]} are {numbers}"
        for foreign in history.foreign_events:
            if foreign.key == key and (foreign.client_seq, foreign.event_id) not in committed:
                yield f"the foreign writer's event {foreign.client_seq} is not on {history.names[key]}"


_Part = tuple[AggregateKey, ClientId, tuple[tuple[object, ...], ...]]
"""The identity of one part of a write. It excludes the numbers that the log assigns."""


def acknowledged_random_writes_are_stored(history: History) -> Iterator[str]:
    """Check that random writes are atomic, stored if acknowledged, and deduplicated by sequence.

    A batch that was later trimmed or deleted counts as stored.
    """
    operations = history.final_log.operations
    counts = Counter(_part_of(operation) for operation in operations if operation.batch is not None)
    enforced: set[_Part] = set()
    for operation in history.random_writes:
        write = operation.request
        if not isinstance(write, Write):
            continue
        parts = [_part(part.key, write.client_id, part.events) for part in write.parts]
        names = " and ".join(history.names[part.key] for part in write.parts)
        if len({bool(counts[part]) for part in parts}) > 1:
            yield f"a write on {names} committed on some of its parts and not on others"
        if operation.is_acknowledged and not all(counts[part] for part in parts):
            yield f"a write on {names} was acknowledged and is not in the log"
        if any(part.enforce_sequence for part in write.parts):
            enforced.update(parts)
    for part in enforced:
        if counts[part] > 1:
            yield f"a write with an enforced sequence committed {counts[part]} times on {history.names[part[0]]}"
    yield from _check_deletes(history)


def _check_deletes(history: History) -> Iterator[str]:
    ended = {
        operation.key
        for operation in history.final_log.operations
        if operation.kind is FeedKind.DELETED
    }
    for operation in history.random_writes:
        if operation.is_acknowledged and isinstance(operation.request, Delete):
            for part in operation.request.parts:
                if part.key not in ended:
                    yield f"{history.names[part.key]} was reported as deleted, and no delete of it is in the log"


def _part_of(operation: LogChange) -> _Part:
    assert operation.batch is not None
    return _part(operation.key, operation.batch.client_id, operation.batch.events)


def _part(key: AggregateKey, client_id: ClientId, events: tuple[Event, ...]) -> _Part:
    return key, client_id, tuple([(event.client_seq, event.event_id) for event in events])
