"""The layout of an application's aggregates and idempotency keys in the log.

Every write also creates a *key record*. This is an aggregate whose id is derived from the caller
and the idempotency key, with one event that holds the response. It is written with expected version
0, so a key is committed at most once across all replicas. A retry reads the response from it.
"""

from __future__ import annotations

from functools import lru_cache
from typing import Final
from uuid import UUID, uuid5

import msgspec

from landed.log.rules import Event, Part
from landed.shared.ids import AggregateKey, ClientId, EventId, dashed_uuid

KEY_RECORDS: Final = UUID("6c616e64-6564-4000-8000-00000000006b")
"""The aggregate type of key records and of Landed's other internal records."""
_APPLICATIONS: Final = UUID("6c616e64-6564-4000-8000-000000000000")
_EVENT_TYPE: Final = 1
_KEY_TYPE: Final = 2
_CACHE_SIZE: Final = 10_000
"""Size of the caches of aggregate keys. Computing a key takes two hashes."""


def is_key_record(key: AggregateKey) -> bool:
    """Return True for internal records, such as key records and snapshots.

    Most readers of the change feed should skip them.
    """
    return key.type == KEY_RECORDS


class KeyRecord(msgspec.Struct, frozen=True, array_like=True):
    """The fingerprint of a request and its stored response."""

    fingerprint: bytes
    response: bytes | None
    """None if the response was erased."""


_ENCODE: Final = msgspec.msgpack.Encoder().encode
_DECODE: Final = msgspec.msgpack.Decoder(KeyRecord).decode


class Names:
    """The mapping from an application's names to log keys. The mapping must never change."""

    def __init__(self, application: str) -> None:
        self.org = uuid5(_APPLICATIONS, application)
        self.client_id = ClientId(self.org)
        self.aggregate = lru_cache(_CACHE_SIZE)(self._aggregate)
        """Returns the key for a class name and an id. An id that is a UUID is used directly."""
        self.mentions = lru_cache(_CACHE_SIZE)(self._mentions)
        """The list of requests that read an aggregate without changing it, which erasure needs."""

    def _aggregate(self, kind: str, id: str) -> AggregateKey:
        return AggregateKey(
            self.org, uuid5(self.org, kind), dashed_uuid(id) or uuid5(self.org, f"{kind}/{id}")
        )

    def key_record(self, scope: str, key: str) -> AggregateKey:
        """Return the key of the record for a caller's idempotency key."""
        return AggregateKey(self.org, KEY_RECORDS, uuid5(self.org, f"{len(scope)}:{scope}:{key}"))

    def owns(self, key: AggregateKey) -> bool:
        """Return True if the key belongs to this application."""
        return key.org == self.org

    def purge_cursor(self) -> AggregateKey:
        """Return the key of the record that tracks the progress of purging responses."""
        return AggregateKey(self.org, KEY_RECORDS, uuid5(self.org, "erased answers"))

    def kinds(self) -> AggregateKey:
        """Return the key of the record that lists the aggregate class names."""
        return AggregateKey(self.org, KEY_RECORDS, uuid5(self.org, "kinds"))

    def snapshots(self, place: AggregateKey) -> AggregateKey:
        """Return the key under which an aggregate's snapshots are stored."""
        return AggregateKey(self.org, KEY_RECORDS, uuid5(self.org, f"snapshots/{place}"))

    def _mentions(self, place: AggregateKey) -> AggregateKey:
        return AggregateKey(self.org, KEY_RECORDS, uuid5(self.org, f"mentions/{place}"))


def mention_part(mentions: AggregateKey, record: AggregateKey) -> Part:
    """Return the part that links a stored response to an aggregate that received no event from it."""
    return Part(mentions, (event_of(record, b""),), None, True, False)


def record_part(record: AggregateKey, stored: KeyRecord) -> Part:
    """Return the part that creates a key record. The whole write fails if the record exists."""
    return Part(record, (event_of(record, _ENCODE(stored), type_major=_KEY_TYPE),), 0, True, False)


def erased_record_part(record: AggregateKey, stored: KeyRecord) -> Part:
    """Return the part that supersedes a key record with one that has no response."""
    event = event_of(record, _ENCODE(KeyRecord(stored.fingerprint, None)), type_major=_KEY_TYPE)
    return Part(record, (event,), 1, False, False)


def is_key(event: Event) -> bool:
    """Return True if the event holds a key record."""
    return event.type_major == _KEY_TYPE


def read_record(event: Event) -> KeyRecord:
    """Decode the key record in an event."""
    return _DECODE(event.value)


def event_of(
    record: AggregateKey, value: bytes, *, type_major: int = _EVENT_TYPE, event_ms: int = 0
) -> Event:
    """Build an event whose event id refers to the given record."""
    return Event.new(
        type_major, value, client_seq=0, event_id=EventId(record.id), event_ms=event_ms
    )
