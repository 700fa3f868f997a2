"""Events, batches and feed entries."""

from __future__ import annotations

from enum import IntEnum
from typing import Annotated, NamedTuple
from uuid import UUID

from msgspec import Meta

from landed.shared.ids import AggregateKey, ClientId, EventId, UserId

U64 = Annotated[int, Meta(ge=0)]
"""An unsigned 64-bit integer.

The upper bound is checked during encoding, because msgspec does not support bounds above 2**63.
"""
Iv = Annotated[bytes, Meta(min_length=12, max_length=12)]


class Event(NamedTuple):
    """An immutable event in the log. Fields are in protocol order.

    The writer sets every field except ``event_seq``, which the log overwrites (rule W11). This is a
    named tuple because a page can hold 100,000 events.
    """

    client_seq: U64
    """The writer's per-aggregate sequence number, used for deduplication.

    Starts at 1. 0 means none.
    """
    event_seq: U64
    """Position among the events of its aggregate, 1-based; assigned by the log."""
    event_id: EventId | None
    """An ID chosen by the caller. The log does not interpret it or require it to be unique."""
    event_ms: U64
    """The writer's timestamp, by convention in Unix milliseconds.

    Not validated or used for ordering.
    """
    type_major: U64
    """The event type, 1 or greater."""
    type_minor: U64
    value: bytes
    """The payload, opaque to the log; may be empty."""
    iv: Iv | None = None
    """The 12-byte initialization vector, if the payload is encrypted."""

    @classmethod
    def new(
        cls,
        type_major: int,
        value: bytes,
        *,
        client_seq: int,
        event_id: UUID | None,
        type_minor: int = 0,
        event_ms: int = 0,
        iv: bytes | None = None,
    ) -> Event:
        """Build an event to write.

        Pass ``client_seq=0`` or ``event_id=None`` to leave them unset.
        """
        return cls(
            client_seq,
            0,
            None if event_id is None else EventId(event_id),
            event_ms,
            type_major,
            type_minor,
            value,
            iv,
        )


class Batch(NamedTuple):
    """The events that one write appended to one aggregate, as read back."""

    version: int
    """Starts at 1 and has no gaps within one generation of the aggregate."""
    client_id: ClientId
    user_id: UserId | None
    server_ms: int
    """Time the log accepted the batch, in Unix milliseconds. Not used for ordering."""
    events: tuple[Event, ...]


class FeedKind(IntEnum):
    """The type of change in a feed entry."""

    DELETED = 0
    WRITTEN = 1
    TRIMMED = 3


class FeedEntry(NamedTuple):
    """One change to one aggregate, with its position in the log."""

    position: int
    """Starts at 1 and increases, possibly with gaps. Never reused or reordered."""
    key: AggregateKey
    kind: FeedKind
    batch: Batch | None
    """The batch written; None for the other kinds."""
    version: int
    """WRITTEN: the batch's version. TRIMMED: the first version left. DELETED: the last version."""
