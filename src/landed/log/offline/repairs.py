"""Plans the repair of a queue whose sequences differ from those in the log. It does no I/O."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from landed.log.ids import AggregateKey, EventId
from landed.log.offline.models import QueuedEvent


class AggregateRepair(NamedTuple):
    """A plan to fix one aggregate's queued events after the queue file was copied or restored.

    It lists the events that the log already has, and those that need new sequence numbers.
    """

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
    is_whole: bool,
) -> AggregateRepair:
    """Plan how to fix an aggregate's queued events after the queue file was copied or restored.

    Such a queue may reuse sequence numbers, which the log uses to detect duplicate writes. In the
    returned plan:

    - An event whose id is already in the log is marked as synced.
    - An event gets a new number if the log has reached its number, and would show it if it had been
      committed. Later events are renumbered too, to keep their order.
    - Any other event whose number the log has reached needs manual review. It may have been stored
      and later removed as old history, even if the restored file does not know that it was sent.

    Args:
        aggregate: The aggregate's row id in the queue file.
        key: The aggregate's key.
        entries: The queued events, in order.
        owners: A mapping of sequence number to event id, for this device's events in the log.
        reported: The highest used sequence number that the log reported when it rejected a write
            as a duplicate, or 0 if it reported none.
        is_whole: Whether ``owners`` comes from a history that was never trimmed.
    """
    highest_seq = max(reported, *owners) if owners else reported
    # As bytes, because a sender can choose UUIDs with equal hashes.
    committed_ids = {event_id.bytes for event_id in owners.values() if event_id}
    # Sequences increase along a history, so everything after a visible event is visible too. If even
    # the highest one is missing, the aggregate was deleted.
    visible_from = 0 if is_whole and highest_seq in owners else min(owners, default=highest_seq + 1)
    synced: list[int] = []
    renumber: list[int] = []
    stuck_at: int | None = None
    is_renumbering = False
    for entry in entries:
        seq = entry.client_seq
        if entry.event_id.bytes in committed_ids:
            synced.append(seq)
        elif is_renumbering or visible_from <= seq <= highest_seq:
            is_renumbering = True
            renumber.append(seq)
        elif seq > highest_seq:
            break
        elif stuck_at is None:
            stuck_at = seq
    return AggregateRepair(
        aggregate, key, entries, highest_seq, tuple(synced), tuple(renumber), stuck_at
    )
