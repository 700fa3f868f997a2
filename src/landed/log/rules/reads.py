"""Read requests and the evaluation of their filters."""

from __future__ import annotations

from typing import NamedTuple

from landed.log.rules.answers import AggregateMissing, Details
from landed.log.rules.events import U64, Batch, Event
from landed.log.rules.head import Head, Lifecycle
from landed.shared.ids import AggregateKey, ClientId, UserId


class ReadFilters(NamedTuple):
    """Filters for a read. All must match, and all bounds are inclusive (rule R5).

    Version, client, user and server time filter whole batches. Type, event time, ``event_seq`` and
    ``client_seq`` filter individual events. Fields are in protocol order.
    """

    from_version: U64 = 1
    to_version: U64 | None = None
    include_types: tuple[U64, ...] | None = None
    """Major types to include. ``None`` or empty includes all types."""
    exclude_client: ClientId | None = None
    include_client: ClientId | None = None
    exclude_user: UserId | None = None
    include_user: UserId | None = None
    min_server_ms: U64 | None = None
    max_server_ms: U64 | None = None
    min_client_seq: U64 | None = None
    max_client_seq: U64 | None = None
    min_event_ms: U64 | None = None
    max_event_ms: U64 | None = None
    min_event_seq: U64 | None = None
    max_event_seq: U64 | None = None


class Read(NamedTuple):
    """Request for one page of an aggregate's batches, in version order."""

    key: AggregateKey
    filters: ReadFilters = ReadFilters()


class GetDetails(NamedTuple):
    """Request for an aggregate's metadata."""

    key: AggregateKey


class FeedRead(NamedTuple):
    """Request for the changes to all aggregates after a feed position, in a stable order."""

    after: U64
    """Position of the last entry seen, or 0 to read from the start."""
    limit: U64 = 1_000
    """Maximum number of entries. The page size limit in bytes also applies."""
    wait_ms: U64 = 0
    """Milliseconds to wait if there is no new entry, capped by the server."""


def selects_batch(filters: ReadFilters, batch: Batch) -> bool:
    """Return whether a batch matches the batch filters, ignoring the version range."""
    if filters.include_client is not None and batch.client_id != filters.include_client:
        return False
    if filters.exclude_client is not None and batch.client_id == filters.exclude_client:
        return False
    if filters.include_user is not None and batch.user_id != filters.include_user:
        return False
    if filters.exclude_user is not None and batch.user_id == filters.exclude_user:
        return False
    return _within(batch.server_ms, filters.min_server_ms, filters.max_server_ms)


def has_event_conditions(filters: ReadFilters) -> bool:
    """Return whether any filter applies to individual events."""
    return bool(filters.include_types) or any(bound is not None for bound in filters[9:])


def selects_event(filters: ReadFilters, event: Event) -> bool:
    """Return whether an event matches the event filters (rule R6)."""
    if filters.include_types and event.type_major not in filters.include_types:
        return False
    return (
        _within(event.client_seq, filters.min_client_seq, filters.max_client_seq)
        and _within(event.event_ms, filters.min_event_ms, filters.max_event_ms)
        and _within(event.event_seq, filters.min_event_seq, filters.max_event_seq)
    )


def select(filters: ReadFilters, batch: Batch) -> Batch | None:
    """Return the batch with only its matching events, or ``None`` if nothing matches."""
    if not selects_batch(filters, batch):
        return None
    if not has_event_conditions(filters):
        return batch
    kept = tuple(event for event in batch.events if selects_event(filters, event))
    return batch._replace(events=kept) if kept else None


def _within(value: int, low: int | None, high: int | None) -> bool:
    return (low is None or value >= low) and (high is None or value <= high)


def build_details(key: AggregateKey, head: Head) -> Details | AggregateMissing:
    """Build the response to ``GetDetails`` from a committed head (rules N1, N3)."""
    if head.lifecycle is Lifecycle.NEVER:
        return AggregateMissing(key)
    is_deleted = head.lifecycle is Lifecycle.DELETED
    return Details(
        first_version=0 if is_deleted else head.first_version,
        version=head.version,
        event_seq=head.event_seq,
        is_deleted=is_deleted,
        allow_recreate=is_deleted and head.allow_recreate,
        allow_continuation=is_deleted and head.allow_continuation,
        last_server_ms=head.last_ms,
        last_client_id=head.last_client,
        last_user_id=head.last_user,
    )
