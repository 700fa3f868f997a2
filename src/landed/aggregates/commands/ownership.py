"""Lookups that determine which request holds a client sequence.

They use only the log, so every replica gets the same result.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, TypeVar

from landed.aggregates.projections.fold import fingerprint_in
from landed.aggregates.projections.interface import Domain
from landed.log.errors import AggregateMissingError, ReadFailedError, TrimmedError
from landed.log.rules import Batch, Page, Read, ReadFilters
from landed.shared.ids import AggregateKey, ClientId, EventId

T = TypeVar("T")

ReadPage = Callable[[Read], Awaitable[Page]]
"""Reads one page within the call's remaining time."""

SCAN_SLACK_MS = 1_000
"""Margin for a scan's time bound.

It covers clock drift between leaders, and servers that treat the bound as exclusive.
"""


@dataclass(frozen=True, slots=True)
class OwnEvent:
    """An event in the log that has this request's event id."""

    version: int
    fingerprint: bytes | None


@dataclass(frozen=True, slots=True)
class ForeignEvent:
    """The client sequence belongs to another request's event."""


@dataclass(frozen=True, slots=True)
class Unwritten:
    """No event with the sequence is visible. This does not prove that it is free (rule S22)."""


Owner = OwnEvent | ForeignEvent | Unwritten


async def find_owner(
    read_page: ReadPage,
    key: AggregateKey,
    *,
    client_seq: int,
    client_id: ClientId,
    event_id: EventId,
    domain: Domain[Any],
) -> Owner:
    """Look up the event that holds a client sequence.

    Only batches with this client id count. Another client's event with the same sequence would make
    a committed write look lost, and it would be sent again under a new sequence (rule S21).

    Raises:
        LandedError: The read failed. Retry the call.
    """
    filters = ReadFilters(
        include_client=client_id, min_client_seq=client_seq, max_client_seq=client_seq
    )
    is_written = False

    def match_batch(batch: Batch) -> OwnEvent | None:
        nonlocal is_written
        if batch.client_id != client_id:
            return None
        for event in batch.events:
            if event.client_seq != client_seq:
                continue
            is_written = True
            if event.event_id == event_id:
                return OwnEvent(batch.version, fingerprint_in(batch.events, event_id, key, domain))
        return None

    own_event = await _first(read_page, Read(key, filters), match_batch)
    if own_event is not None:
        return own_event
    return ForeignEvent() if is_written else Unwritten()


async def find_request(
    read_page: ReadPage,
    key: AggregateKey,
    *,
    client_ids: frozenset[ClientId],
    event_id: EventId,
    since_ms: int,
    domain: Domain[Any],
) -> OwnEvent | None:
    """Scan the recent batches of all the service's client ids for a request whose result expired.

    ``since_ms`` is server time, milliseconds since 1970, never a host's clock.

    Raises:
        LandedError: the read failed.
    """
    only_id = next(iter(client_ids)) if len(client_ids) == 1 else None  # a read filters by one id
    filters = ReadFilters(include_client=only_id, min_server_ms=max(0, since_ms - SCAN_SLACK_MS))

    def match_batch(batch: Batch) -> OwnEvent | None:
        if batch.client_id in client_ids and any(
            event.event_id == event_id for event in batch.events
        ):
            return OwnEvent(batch.version, fingerprint_in(batch.events, event_id, key, domain))
        return None

    return await _first(read_page, Read(key, filters), match_batch)


async def _first(
    read_page: ReadPage, read: Read, match_batch: Callable[[Batch], T | None]
) -> T | None:
    """Return the first match in the pages of a read, or None if no visible batch matches.

    After a trim, the read restarts from the first remaining version. It restarts only once, so that
    continuous trimming cannot make it loop forever.
    """
    has_restarted = False
    while True:
        try:
            page = await read_page(read)
        except AggregateMissingError:
            return None
        except TrimmedError as trimmed:
            if has_restarted or trimmed.first_version is None:
                return None
            has_restarted = True
            read = _from(read, trimmed.first_version)
            continue
        for batch in page.batches:
            found = match_batch(batch)
            if found is not None:
                return found
        if page.next_version is None:
            return None
        read = _from(read, page.next_version)


def _from(read: Read, version: int) -> Read:
    if version <= read.filters.from_version:
        raise ReadFailedError(
            f"A page of aggregate {read.key} does not advance: its next version is {version}."
        )
    return Read(read.key, read.filters._replace(from_version=version))
