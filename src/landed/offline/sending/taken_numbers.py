"""Interpreting a "sequence taken" rejection (code 2002) by comparing sent events with the log."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from landed.log.client.log import Log
from landed.log.errors import AggregateMissingError, TrimmedError
from landed.log.rules import Read, ReadFilters
from landed.offline.entries import ConfirmedRun, Run
from landed.shared.ids import AggregateKey, ClientId, EventId


class Regressed(NamedTuple):
    """The log has events under this client id that this queue did not send."""

    highest_seq: int
    detail: str


class NotVisible(NamedTuple):
    """The event at the first sequence is not visible, because it was trimmed or deleted."""


class Contradiction(NamedTuple):
    """The log reported a sequence as taken, but also reported a lower highest sequence."""

    highest_seq: int


def classify_taken(
    run: Run, highest_seq: int, owners: Mapping[int, EventId | None]
) -> ConfirmedRun | Regressed | NotVisible | Contradiction:
    """Determine how much of a rejected run is already in the log (rules Q13 and Q15).

    Another copy of this queue must have written any sequence above those ever sent, or any sequence
    that holds a different event. An event counts as committed only if it or a later event of the
    run is visible in ``owners``. Absence from ``owners`` proves nothing.
    """
    if highest_seq < run.first:
        return Contradiction(highest_seq)
    if highest_seq > run.attempted_seq:
        return Regressed(highest_seq, "")
    for entry in run.entries:
        if entry.client_seq > highest_seq:
            break
        if owners.get(entry.client_seq, entry.event_id) != entry.event_id:
            return Regressed(
                highest_seq, f", and sequence {entry.client_seq} belongs to another event"
            )
    visible = [e.client_seq for e in run.entries if owners.get(e.client_seq) == e.event_id]
    return ConfirmedRun(run, max(visible)) if visible else NotVisible()


async def owners_of(
    log: Log,
    key: AggregateKey,
    *,
    client_id: ClientId,
    first: int,
    last: int | None = None,
    is_all_needed: bool = False,
) -> dict[int, EventId | None]:
    """Return the event id for each of a client's sequences from ``first`` to ``last``.

    A trimmed aggregate is read from its first remaining version, unless ``is_all_needed`` is set. A
    missing aggregate yields an empty result, which does not prove that the sequences are unused.

    Raises:
        LandedError: The read failed. Retry the call.
    """
    filters = ReadFilters(include_client=client_id, min_client_seq=first, max_client_seq=last)
    try:
        return await _owners(log, Read(key, filters))
    except AggregateMissingError:
        return {}
    except TrimmedError as trimmed:
        if is_all_needed:
            raise
        if trimmed.first_version is None:
            return {}
        filters = filters._replace(from_version=trimmed.first_version)
    try:
        return await _owners(log, Read(key, filters))
    except (AggregateMissingError, TrimmedError):
        return {}


async def _owners(log: Log, read: Read) -> dict[int, EventId | None]:
    owners: dict[int, EventId | None] = {}
    async for batch in log.read_all(read):
        if batch.client_id == read.filters.include_client:
            owners.update((event.client_seq, event.event_id) for event in batch.events)
    return owners
