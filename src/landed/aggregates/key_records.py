"""Where a program's aggregates and keys lie in the log.

Each write of a decision also makes a *key record*: an aggregate of its own, named after the caller and
the key, with one event that holds the answer. It is made at expected version 0, so a key lands once, on
any replica, for any number of aggregates, for good; and a caller that lost the answer reads it there.
"""

from __future__ import annotations

from functools import lru_cache
from typing import Final
from uuid import UUID, uuid5

import msgspec

from landed.log.rules import Event, Part
from landed.shared.ids import AggregateKey, ClientId, EventId, dashed_uuid

KEY_RECORDS: Final = UUID("6c616e64-6564-4000-8000-00000000006b")
"""The aggregate type of all key records, in every program."""
_PROGRAMS: Final = UUID("6c616e64-6564-4000-8000-000000000000")
_EVENT_TYPE: Final = 1
_KEY_TYPE: Final = 2
_REMEMBERED: Final = 10_000
"""Places that need not be computed again: two hashes for each."""


def is_key_record(key: AggregateKey) -> bool:
    """Say whether a change in the feed is only a key that was used, or a kept state: most readers pass it over."""
    return key.type == KEY_RECORDS


class KeyRecord(msgspec.Struct, frozen=True, array_like=True):
    """What one request was, and what it was answered."""

    fingerprint: bytes
    answer: bytes | None
    """None: it was erased."""


_ENCODE: Final = msgspec.msgpack.Encoder().encode
_DECODE: Final = msgspec.msgpack.Decoder(KeyRecord).decode


class Names:
    """From a program's names to keys of the log: the same on every replica, for ever."""

    def __init__(self, program: str) -> None:
        self.org = uuid5(_PROGRAMS, program)
        self.client_id = ClientId(self.org)
        self.aggregate = lru_cache(_REMEMBERED)(self._aggregate)
        """Where an aggregate is, by its kind and id. A UUID is taken as it is, in any letter case."""
        self.mentions = lru_cache(_REMEMBERED)(self._mentions)
        """The list of requests that read an aggregate without changing it, which erasure needs."""

    def _aggregate(self, kind: str, id: str) -> AggregateKey:
        return AggregateKey(
            self.org, uuid5(self.org, kind), dashed_uuid(id) or uuid5(self.org, f"{kind}/{id}")
        )

    def key_record(self, scope: str, key: str) -> AggregateKey:
        """Where a caller's key is."""
        return AggregateKey(self.org, KEY_RECORDS, uuid5(self.org, f"{len(scope)}:{scope}:{key}"))

    def is_ours(self, key: AggregateKey) -> bool:
        """Whether this program wrote it."""
        return key.org == self.org

    def erased_answers(self) -> AggregateKey:
        """Where it stands how far old answers are erased."""
        return AggregateKey(self.org, KEY_RECORDS, uuid5(self.org, "erased answers"))

    def kinds(self) -> AggregateKey:
        """Where the names of all kinds are."""
        return AggregateKey(self.org, KEY_RECORDS, uuid5(self.org, "kinds"))

    def snapshots(self, place: AggregateKey) -> AggregateKey:
        """Where the kept states of an aggregate are."""
        return AggregateKey(self.org, KEY_RECORDS, uuid5(self.org, f"snapshots/{place}"))

    def _mentions(self, place: AggregateKey) -> AggregateKey:
        return AggregateKey(self.org, KEY_RECORDS, uuid5(self.org, f"mentions/{place}"))


def mention_part(mentions: AggregateKey, record: AggregateKey) -> Part:
    """Return the part that links a stored response to an aggregate that received no event from it."""
    return Part(mentions, (event_of(record, b""),), None, True, False)


def record_part(record: AggregateKey, kept: KeyRecord) -> Part:
    """The part of a write that takes the key, or refuses the whole if it is taken."""
    return Part(record, (event_of(record, _ENCODE(kept), type_major=_KEY_TYPE),), 0, True, False)


def emptied_part(record: AggregateKey, kept: KeyRecord) -> Part:
    """The part of a write that leaves of an answer only that there was one."""
    event = event_of(record, _ENCODE(KeyRecord(kept.fingerprint, None)), type_major=_KEY_TYPE)
    return Part(record, (event,), 1, False, False)


def is_key(event: Event) -> bool:
    """Whether an event is the answer under a key."""
    return event.type_major == _KEY_TYPE


def read_record(event: Event) -> KeyRecord:
    """Read it back."""
    return _DECODE(event.value)


def event_of(
    record: AggregateKey, value: bytes, *, type_major: int = _EVENT_TYPE, event_ms: int = 0
) -> Event:
    """An event of a decision; its event id leads to the key record."""
    return Event.new(
        type_major, value, client_seq=0, event_id=EventId(record.id), event_ms=event_ms
    )
