"""What may be written, trimmed and deleted: every rule, in the order in which it is checked.

Each function takes a request and the state that all accepted changes make, durable or not. It
returns what the change would make of each aggregate, or why not. Nothing is changed here: the
engine stores the result, so a refusal leaves no trace.
"""

from __future__ import annotations

from typing import NamedTuple, Protocol

from msgspec.structs import replace

from landed.log.rules.answers import (
    AggregateClosed,
    AggregateMissing,
    NoEvents,
    Rejection,
    ReservedType,
    SequenceInFlight,
    SequenceJump,
    SequenceTaken,
    TrimBeyondEnd,
    VersionConflict,
)
from landed.log.rules.events import Event
from landed.log.rules.head import Head, Lifecycle
from landed.log.rules.writes import Delete, DeletePart, Part, Trim, Write
from landed.shared.ids import AggregateKey, ClientId


class KnownState(Protocol):
    """Every accepted change, durable or not (rule W9)."""

    def head(self, key: AggregateKey) -> Head:
        """The aggregate's head; ``NEVER`` if it was never written."""

    def highest_seq(self, key: AggregateKey, client_id: ClientId) -> int:
        """The highest client_seq that the client ever committed to the aggregate; 0 if none."""

    def in_flight(self, key: AggregateKey, client_id: ClientId) -> int | None:
        """The highest client_seq of the client that is accepted and not yet durable; None if none."""


class AggregateChange(NamedTuple):
    """What an admitted change makes of one aggregate."""

    key: AggregateKey
    head: Head
    highest_seq: int
    """The highest client_seq of the new batch; 0 for trims and deletes, which have none (rule I16)."""


AdmittedChanges = tuple[AggregateChange, ...]
"""One for each part of the request that changes its aggregate. Empty: admitted, and nothing changes."""


def validate_write(
    write: Write, state: KnownState, *, now_ms: int, seq_jump_max: int
) -> AdmittedChanges | Rejection:
    """Say whether a write may be appended, and what it makes of each aggregate.

    All parts are judged before any is appended, and the first that fails is the answer (rules M1,
    M3).

    Args:
        write: one or more parts, each for another aggregate.
        state: what is accepted so far; it knows every aggregate and client that the write names.
        now_ms: server time to stamp, milliseconds since 1970.
        seq_jump_max: how far above the highest sequence the next one may lie; 0 for no bound.
    """
    refusal = _check_form(write)
    if refusal is not None:
        return refusal
    changes = []
    for part in write.parts:
        head = state.head(part.key)
        lowest, highest = _sequences(part.events)
        refusal = _check_existence(part, head)
        if refusal is None:
            key, taken, in_flight = part.key, None, None
            if part.enforce_sequence:
                taken = state.highest_seq(key, write.client_id)
                in_flight = state.in_flight(key, write.client_id)
            refusal = check_version_and_sequence(
                key,
                part.expected_version,
                head.version,
                lowest,
                highest,
                taken,
                in_flight,
                seq_jump_max,
            )
        if refusal is not None:
            return _with_others(refusal, write.parts, state)
        if part.events:
            changes.append(AggregateChange(part.key, _appended(head, part, write, now_ms), highest))
    return tuple(changes)


def check_version_and_sequence(
    key: AggregateKey,
    expected_version: int | None,
    version: int,
    lowest: int,
    highest: int,
    taken: int | None,
    in_flight: int | None,
    seq_jump_max: int,
) -> Rejection | None:
    """Say whether an aggregate's newest version and a writer's sequences let a part in.

    Plain numbers, because the commonest write is judged by them alone.

    Args:
        key: only to be named in a refusal.
        expected_version: by the writer; None if any version will do (rule W5).
        version: the newest one; of a deleted aggregate, the one at deletion (rule W6).
        lowest: of the part's sequences.
        highest: likewise.
        taken: the writer's highest sequence that is durable, 0 if none; None if the sequence is
            not enforced, and so not judged.
        in_flight: its highest sequence that is accepted and not durable yet; None if none.
        seq_jump_max: as for ``validate_write``.
    """
    # Before the sequence: a writer with a stale view must learn of the conflict, not of a
    # duplicate. Obeying the wrong one doubles the write (rules W3, I13).
    if expected_version is not None and expected_version != version:
        return VersionConflict(key, expected_version, version)
    if taken is None:
        return None
    known = taken if in_flight is None or in_flight < taken else in_flight
    # "Already written" would be untrue if the flush fails (rules I3, I9).
    if in_flight is not None and in_flight >= lowest:
        return SequenceInFlight(key, known, lowest)
    if taken and lowest <= taken:  # 0 is not a sequence (rule I8)
        return SequenceTaken(key, taken, lowest)
    # The highest sequence never falls: one absurd number would close the aggregate to the client.
    if seq_jump_max and highest > known + seq_jump_max:
        return SequenceJump(key, known, highest)
    return None


def validate_delete(
    delete: Delete, state: KnownState, *, now_ms: int
) -> AdmittedChanges | Rejection:
    """Say whether aggregates may be deleted: all or none.

    A missing aggregate anywhere comes before a conflict anywhere (rule D2).
    """
    for part in delete.parts:
        if state.head(part.key).lifecycle is not Lifecycle.LIVE:
            return AggregateMissing(part.key)
    changes = []
    for part in delete.parts:
        head = state.head(part.key)
        if part.expected_version not in (None, head.version):
            conflict = VersionConflict(part.key, part.expected_version, head.version)
            return _with_others(conflict, delete.parts, state)
        # Version and event_seq stay as they are: a later recreate may continue them (rule D4).
        deleted = replace(
            head,
            lifecycle=Lifecycle.DELETED,
            allow_recreate=part.allow_recreate,
            allow_continuation=part.allow_continuation,
            last_ms=now_ms,
            last_client=delete.client_id,
            last_user=delete.user_id,
        )
        changes.append(AggregateChange(part.key, deleted, 0))
    return tuple(changes)


def validate_trim(trim: Trim, state: KnownState, *, now_ms: int) -> AdmittedChanges | Rejection:
    """Say whether the first readable version of an aggregate may rise (rules T1, T3)."""
    head = state.head(trim.key)
    if head.lifecycle is not Lifecycle.LIVE:
        return AggregateMissing(trim.key)
    if trim.keep_from <= head.first_version:
        return ()
    if trim.keep_from > head.version:
        return TrimBeyondEnd(trim.keep_from, head.version)
    trimmed = replace(
        head,
        first_version=trim.keep_from,
        last_ms=now_ms,
        last_client=trim.client_id,
        last_user=trim.user_id,
    )
    return (AggregateChange(trim.key, trimmed, 0),)


def _with_others(
    refusal: Rejection, parts: tuple[Part, ...] | tuple[DeletePart, ...], state: KnownState
) -> Rejection:
    """Name every conflict at once, so that a writer catches up in one step (rule M10)."""
    if not isinstance(refusal, VersionConflict) or len(parts) == 1:
        return refusal
    others = [
        (part.key, part.expected_version, state.head(part.key).version)
        for part in parts
        if part.expected_version is not None and part.key != refusal.key
    ]
    return refusal._replace(others=tuple(other for other in others if other[1] != other[2]))


def _check_form(write: Write) -> Rejection | None:
    """Check what can be said without looking at any aggregate (rule W2)."""
    is_empty = True
    for part in write.parts:
        if part.events:
            is_empty = False
        elif not part.only_expects:
            return NoEvents(part.key)
        for event in part.events:
            if event.type_major == 0:
                return ReservedType(part.key, event.client_seq)
    return NoEvents(write.parts[0].key) if is_empty else None


def _check_existence(part: Part, head: Head) -> Rejection | None:
    """An unknown or deleted aggregate is written, and so created, only if both sides allow it (rule W4)."""
    if head.lifecycle is Lifecycle.LIVE:
        return None
    if not part.events:
        # It creates nothing. A version is expected of an unknown aggregate too: 0 (rule W22).
        return AggregateMissing(part.key) if head.lifecycle is Lifecycle.DELETED else None
    if head.lifecycle is Lifecycle.DELETED and not head.allow_recreate:
        return AggregateClosed(part.key)
    return None if part.allow_create else AggregateMissing(part.key)


def _sequences(events: tuple[Event, ...]) -> tuple[int, int]:
    """The lowest client_seq, which is checked, and the highest, which is remembered (rule I6)."""
    if len(events) == 1:  # most writes: two microseconds less
        return events[0].client_seq, events[0].client_seq
    seqs = [event.client_seq for event in events]
    return min(seqs, default=0), max(seqs, default=0)


def _appended(head: Head, part: Part, write: Write, now_ms: int) -> Head:
    """The head after one more batch (rule W10)."""
    version, event_seq = head.version + 1, head.event_seq + len(part.events)
    generation, first_version = head.generation, head.first_version
    if head.lifecycle is not Lifecycle.LIVE:
        generation += 1
        if not head.allow_continuation:
            version, event_seq = 1, len(part.events)  # rule D9
        first_version = version  # what was there before the delete is gone (rule D11)
    last = (now_ms, write.client_id, write.user_id)
    return Head(Lifecycle.LIVE, generation, version, event_seq, first_version, False, False, *last)
