"""What it means that the log calls a number taken (2002).

The store knows what it ever sent, and the log shows which event has the number; both are compared here.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from landed.log.client.log import Log
from landed.log.errors import AggregateMissingError, TrimmedError
from landed.log.rules import Read, ReadFilters
from landed.offline.entries import Run, SettledNumbers
from landed.shared.ids import AggregateKey, ClientId, EventId


class Regressed(NamedTuple):
    """The log knows more under this client id than this store ever sent."""

    highest_seq: int
    detail: str


class NotShown(NamedTuple):
    """The log does not show which event has the first number: its history is trimmed or deleted."""


class Contradiction(NamedTuple):
    """The log calls a number taken, and names a highest sequence below it."""

    highest_seq: int


def judge_taken(
    run: Run, highest_seq: int, owners: Mapping[int, EventId | None]
) -> SettledNumbers | Regressed | NotShown | Contradiction:
    """Say how far a refused run is in the log (rules Q13 and Q15).

    A number above everything ever sent cannot be a lost acknowledgement of ours: another copy of this
    store used it. Nor can a number that holds another event, even if we did try it: after a restore the
    first try may have been refused, and the refusal lost. Only an event that the log shows is ours, and so is what was
    queued before it, since events leave in order. ``owners`` is what the log shows; what it does not show
    proves nothing.
    """
    if highest_seq < run.first:
        return Contradiction(highest_seq)
    if highest_seq > run.attempted_seq:
        return Regressed(highest_seq, "")
    for entry in run.entries:
        if entry.client_seq > highest_seq:
            break
        if owners.get(entry.client_seq, entry.event_id) != entry.event_id:
            return Regressed(highest_seq, f", and number {entry.client_seq} is another event's")
    shown = [e.client_seq for e in run.entries if owners.get(e.client_seq) == e.event_id]
    return SettledNumbers(run, max(shown)) if shown else NotShown()


async def owners_of(
    log: Log,
    key: AggregateKey,
    *,
    client_id: ClientId,
    first: int,
    last: int | None = None,
    is_all_needed: bool = False,
) -> dict[int, EventId | None]:
    """Read back which events have the numbers from ``first`` to ``last`` of a client id.

    A trimmed aggregate is read once more from the first version left, unless ``is_all_needed``. Not
    found shows nothing, which proves nothing.

    Raises:
        LandedError: the read failed; look again.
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
