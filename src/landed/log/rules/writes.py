"""What a writer may ask for: write, trim, delete. And every request the log takes, as one union."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, NamedTuple
from uuid import UUID

from msgspec import Struct

from landed.log.rules.events import U64, Event
from landed.log.rules.reads import FeedRead, GetDetails, Read
from landed.shared.ids import AggregateKey, ClientId, EventId, UserId

ANY: Final = None
"""The expected version of a writer that does not care. It must be said: there is no default."""


class Part(NamedTuple):
    """A write's part for one aggregate; it becomes one batch.

    Without events, with an expected version and without the two permissions, it adds nothing: it
    refuses the whole write if the aggregate has another version.
    """

    key: AggregateKey
    events: tuple[Event, ...]
    expected_version: U64 | None
    """The version the aggregate must have; 0: it was never written; ANY: whatever version it has."""
    allow_create: bool
    enforce_sequence: bool
    """Refuse the write unless its lowest client_seq is above the highest one seen."""

    @property
    def only_expects(self) -> bool:
        """Whether it adds nothing on purpose."""
        is_guard = self.expected_version is not None
        return is_guard and not (self.events or self.allow_create or self.enforce_sequence)


class Write(NamedTuple):
    """One all-or-nothing request: every part lands, or none does (rule M1)."""

    client_id: ClientId
    parts: tuple[Part, ...]
    """One or more, each key once."""
    user_id: UserId | None = None

    @classmethod
    def to(
        cls,
        key: AggregateKey,
        events: Iterable[Event],
        *,
        client_id: UUID,
        expected_version: int | None,
        allow_create: bool = True,
        enforce_sequence: bool = True,
        user_id: UUID | None = None,
    ) -> Write:
        """Make a write of one part."""
        part = Part(key, tuple(events), expected_version, allow_create, enforce_sequence)
        return cls(ClientId(client_id), (part,), None if user_id is None else UserId(user_id))


PlainEvent = tuple[int, int, EventId | bytes | None, int, int, int, bytes, bytes | None]
"""The fields of an ``Event``; its id may still be the 16 bytes that it is on the wire and on the disk."""


class PlainWrite(Struct, frozen=True, gc=False):
    """The commonest write, one event to one aggregate under an enforced sequence, as plain values.

    It means what ``as_write`` returns, whose seven objects take longer to make than to judge.
    """

    packed_key: bytes
    client_id: ClientId
    user_id: UserId | None
    expected_version: int | None
    allow_create: bool
    event: PlainEvent

    @property
    def key(self) -> AggregateKey:
        return AggregateKey.from_packed(self.packed_key)

    def as_write(self) -> Write:
        """The same write in the form that every write can have."""
        client_seq, event_seq, event_id = self.event[:3]
        if isinstance(event_id, bytes):
            event_id = EventId(UUID(bytes=event_id))
        event = Event(client_seq, event_seq, event_id, *self.event[3:])
        part = Part(self.key, (event,), self.expected_version, self.allow_create, True)
        return Write(self.client_id, (part,), self.user_id)


class Trim(NamedTuple):
    """Make every version below ``keep_from`` of one aggregate unreadable (rule T1)."""

    key: AggregateKey
    keep_from: U64
    client_id: ClientId
    user_id: UserId | None = None


class DeletePart(NamedTuple):
    """A delete's part for one aggregate."""

    key: AggregateKey
    expected_version: U64 | None
    allow_recreate: bool
    allow_continuation: bool
    """After a recreate, go on counting instead of starting at 1 again."""


class Delete(NamedTuple):
    """End the present life of one or more aggregates, all or none."""

    client_id: ClientId
    parts: tuple[DeletePart, ...]
    user_id: UserId | None = None


Mutation = Write | Trim | Delete
Request = Mutation | Read | GetDetails | FeedRead


def keys_of(change: Mutation | PlainWrite) -> list[AggregateKey]:
    """The aggregates that a change names."""
    return (
        [change.key]
        if isinstance(change, (Trim, PlainWrite))
        else [part.key for part in change.parts]
    )
