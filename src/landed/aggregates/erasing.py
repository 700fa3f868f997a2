"""Erasure of one aggregate, including its events, its snapshots and the related responses."""

from __future__ import annotations

from contextlib import suppress
from typing import Final, NamedTuple

from landed.aggregates.key_records import KEY_RECORDS, Names
from landed.aggregates.old_answers import erase_response
from landed.log.client.log import Log
from landed.log.errors import AggregateMissingError
from landed.log.rules import Batch, Delete, DeletePart, Read, ReadFilters
from landed.shared.ids import AggregateKey

_ERASE_TIMEOUT_S: Final = 10.0
"""Timeout for one read or write."""


class StoredAggregate(NamedTuple):
    """Everything that the log stores about one aggregate."""

    name: str
    """The class name and the id, for example ``Card/7``."""
    deletions: tuple[DeletePart, ...]
    """Its snapshots, its mentions and the aggregate itself, at the versions that were read."""
    events: int
    records: frozenset[AggregateKey]
    """The stored responses of all requests that took the aggregate."""


async def find_aggregate(log: Log, application: str, name: str) -> StoredAggregate | None:
    """Find an aggregate by a name such as ``card/7``, or return None.

    The class name is case-insensitive.

    Raises:
        LandedError: The log cannot be read.
    """
    names = Names(application)
    wanted, _, id = name.partition("/")
    kinds = {
        one.value.decode() for batch in await _read(log, names.kinds()) for one in batch.events
    }
    for kind in sorted(kinds):
        place = names.aggregate(kind, id)
        if not id or kind.lower() != wanted.lower():
            continue
        mentions, snapshots = names.mentions(place), names.snapshots(place)
        found = {key: await _read(log, key) for key in (place, mentions, snapshots)}
        if any(found.values()):
            records = {
                AggregateKey(place.org, KEY_RECORDS, one.event_id)
                for batch in found[place] + found[mentions]
                for one in batch.events
                if one.event_id is not None
            }
            # A later request that only reads the erased id must still be able to store its response.
            deletions = tuple(
                DeletePart(key, batches[-1].version, key == mentions, allow_continuation=False)
                for key, batches in found.items()
                if batches
            )
            events = sum(len(batch.events) for batch in found[place])
            return StoredAggregate(f"{kind}/{id}", deletions, events, frozenset(records))
    return None


async def erase_aggregate(log: Log, application: str, stored: StoredAggregate) -> None:
    """Erase an aggregate and retire its id, so that a stale replica cannot recreate it.

    Responses are erased before events, so an interrupted erasure can be repeated.

    Raises:
        VersionConflictError: The aggregate changed after it was found. Find it again.
        LandedError: The log failed. Retry the call.
    """
    for record in sorted(stored.records, key=str):
        for batch in await _read(log, record):
            await erase_response(log, record, batch)
    await log.delete(
        Delete(Names(application).client_id, stored.deletions), timeout_s=_ERASE_TIMEOUT_S
    )


async def _read(log: Log, place: AggregateKey) -> list[Batch]:
    """Return the remaining batches of an aggregate, or none if it is deleted or missing."""
    found: list[Batch] = []
    with suppress(AggregateMissingError):
        details = await log.details(place, timeout_s=_ERASE_TIMEOUT_S)
        next_version = None if details.is_deleted else details.first_version
        while next_version is not None:
            page = await log.read(
                Read(place, ReadFilters(next_version)), timeout_s=_ERASE_TIMEOUT_S
            )
            found += page.batches
            next_version = page.next_version
    return found
