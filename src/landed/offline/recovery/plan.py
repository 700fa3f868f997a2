"""Planning the repair of a queue that was restored from a backup or copied."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from landed.offline.entries import QueuedEvent
from landed.shared.ids import AggregateKey, EventId


class Recovered(NamedTuple):
    """The changes made to a queue that was restored or copied. Show them to the user."""

    synced: tuple[int, ...]
    """The sequences of events that were already in the log."""
    renumbered: tuple[tuple[int, int], ...]
    """The old and new sequence of each event that had not been committed."""
    stuck: tuple[int, ...]
    """The sequences of events with an unknown outcome. Their aggregates are blocked."""


class AggregateRepair(NamedTuple):
    """The repair plan for one aggregate."""

    aggregate: int
    key: AggregateKey
    entries: tuple[QueuedEvent, ...]
    highest_seq: int
    """The highest sequence that the log is known to have seen for this client id."""
    synced: tuple[int, ...]
    """Events that are in the log, possibly under a sequence assigned by an earlier recovery."""
    renumber: tuple[int, ...]
    """Events that were not committed, and whose sequences can no longer be used."""
    stuck_at: int | None
    """The first event with an unknown outcome."""


def plan_repair(
    aggregate: int,
    key: AggregateKey,
    entries: tuple[QueuedEvent, ...],
    *,
    owners: Mapping[int, EventId | None],
    reported: int,
) -> AggregateRepair:
    """Compare an aggregate's queued events with the log, and return a repair plan (rule Q18).

    Events are matched by id, because an earlier recovery may have renumbered them.

    If another event holds an event's sequence, that event was not committed, and neither was any
    later one. Events are sent in order and the log checks a request's lowest sequence, so no later
    event could have been accepted. The same applies after an event that was never sent. All these
    events are renumbered to preserve their order.

    An event that was sent but is not visible may be in trimmed history, so it needs manual review.

    Args:
        aggregate: The aggregate's row id in the queue file.
        key: The aggregate's key.
        entries: The queued events, in order.
        owners: The event id for each sequence that is visible in the log.
        reported: The highest sequence in the log's rejection, or 0 if it had none.
    """
    highest_seq = max(reported, *owners) if owners else reported
    there = set(owners.values())
    synced: list[int] = []
    renumber: list[int] = []
    stuck_at: int | None = None
    is_moving = False
    for entry in entries:
        seq = entry.client_seq
        if entry.event_id in there:
            synced.append(seq)
        elif is_moving or seq in owners or (seq <= highest_seq and not entry.is_attempted):
            is_moving = True
            renumber.append(seq)
        elif seq > highest_seq:
            break
        elif stuck_at is None:
            stuck_at = seq
    return AggregateRepair(
        aggregate, key, entries, highest_seq, tuple(synced), tuple(renumber), stuck_at
    )
