"""Write, trim and delete requests."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, NamedTuple
from uuid import UUID

from msgspec import Struct

from landed.log.rules.events import U64, Event
from landed.log.rules.reads import FeedRead, GetDetails, Read
from landed.shared.ids import AggregateKey, ClientId, EventId, UserId

ANY: Final = None
"""Expected version that disables the version check. It must be passed explicitly."""


class Part(NamedTuple):
    """The part of a write that targets one aggregate. It is stored as one batch.

    A part with an expected version, no events and both flags false is a guard. It appends nothing,
    but the whole write is rejected if the aggregate has a different version.
    """

    key: AggregateKey
    events: tuple[Event, ...]
    expected_version: U64 | None
    """The version the aggregate must have.

    Use 0 for a new aggregate and ``ANY`` to skip the check.
    """
    allow_create: bool
    enforce_sequence: bool
    """Reject the write unless its lowest ``client_seq`` is above this client's highest."""

    @property
    def only_expects(self) -> bool:
        """Whether the part is a guard that only checks the version."""
        is_guard = self.expected_version is not None
        return is_guard and not (self.events or self.allow_create or self.enforce_sequence)


class Write(NamedTuple):
    """An atomic write request. Either all parts are appended or none (rule M1)."""

    client_id: ClientId
    parts: tuple[Part, ...]
    """One or more parts with distinct keys."""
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
        """Build a write to a single aggregate."""
        part = Part(key, tuple(events), expected_version, allow_create, enforce_sequence)
        return cls(ClientId(client_id), (part,), None if user_id is None else UserId(user_id))


PlainEvent = tuple[int, int, EventId | bytes | None, int, int, int, bytes, bytes | None]
"""The fields of an ``Event``. The ID may be in its 16-byte encoded form."""


class PlainWrite(Struct, frozen=True, gc=False):
    """A compact form of the most common write: one event with an enforced sequence.

    It is equivalent to ``as_write()``, which takes longer to build than to validate.
    """

    packed_key: bytes
    client_id: ClientId
    user_id: UserId | None
    expected_version: int | None
    allow_create: bool
    event: PlainEvent

    @property
    def key(self) -> AggregateKey:
        """The aggregate's key."""
        return AggregateKey.from_packed(self.packed_key)

    def as_write(self) -> Write:
        """Return the equivalent ``Write``."""
        client_seq, event_seq, event_id = self.event[:3]
        if isinstance(event_id, bytes):
            event_id = EventId(UUID(bytes=event_id))
        event = Event(client_seq, event_seq, event_id, *self.event[3:])
        part = Part(self.key, (event,), self.expected_version, self.allow_create, True)
        return Write(self.client_id, (part,), self.user_id)


class Trim(NamedTuple):
    """Request to make an aggregate's versions below ``keep_from`` unreadable (rule T1)."""

    key: AggregateKey
    keep_from: U64
    client_id: ClientId
    user_id: UserId | None = None


class DeletePart(NamedTuple):
    """The part of a delete that targets one aggregate."""

    key: AggregateKey
    expected_version: U64 | None
    allow_recreate: bool
    allow_continuation: bool
    """If the aggregate is recreated, continue its version numbers instead of restarting at 1."""


class Delete(NamedTuple):
    """Request to delete one or more aggregates atomically."""

    client_id: ClientId
    parts: tuple[DeletePart, ...]
    user_id: UserId | None = None


Mutation = Write | Trim | Delete
Request = Mutation | Read | GetDetails | FeedRead


def keys_of(change: Mutation | PlainWrite) -> list[AggregateKey]:
    """Return the keys of the aggregates in a request."""
    return (
        [change.key]
        if isinstance(change, (Trim, PlainWrite))
        else [part.key for part in change.parts]
    )
