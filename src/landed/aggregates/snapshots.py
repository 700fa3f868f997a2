"""Snapshots, which let an aggregate with a long history load without a full replay.

A snapshot never changes a result. It is written only if it can be read back exactly, and it is used
only by the code that wrote it.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Any, Final, NamedTuple, TypeVar
from uuid import UUID

import msgspec

from landed.aggregates.aggregate import Aggregate, attributes_of, from_dict
from landed.aggregates.code_digest import compute_code_digest
from landed.aggregates.key_records import Names, event_of
from landed.aggregates.state_values import find_difference
from landed.log.client.log import Log
from landed.log.rules import Event, Part, Read, ReadFilters, Write
from landed.shared.ids import AggregateKey
from landed.shared.json_values import to_plain

A = TypeVar("A", bound=Aggregate)

TIMEOUT_S: Final = 1.0
"""For one read or write. It is short because a replay gives the same result."""
_ENCODE: Final = msgspec.json.Encoder(enc_hook=to_plain).encode


class EventIdentity(NamedTuple):
    """The identity of an event, which its version alone is not after a restore."""

    event_id: UUID | None
    event_ms: int

    @classmethod
    def of(cls, event: Event) -> EventIdentity:
        """Return the identity of an event."""
        return cls(event.event_id, event.event_ms)


_DECODE: Final = msgspec.json.Decoder(tuple[str, EventIdentity, dict[str, Any]]).decode


class Snapshots:
    """The snapshots of one application, stored in its log."""

    every = 1_000
    """Versions between two snapshots."""
    lookup_after = 100
    """Versions that are read before looking for a snapshot. Most aggregates have fewer."""

    def __init__(self, names: Names, log: Log) -> None:
        self._names = names
        self._log = log
        self._digests: dict[type, str | None] = {}

    async def load(self, place: AggregateKey, kind: type[A]) -> tuple[A, EventIdentity] | None:
        """Return the newest snapshot and its last event, or None if it is missing or unusable."""
        with suppress(Exception):  # the caller replays the history instead
            own = self._names.snapshots(place)
            last = (await self._log.details(own, timeout_s=TIMEOUT_S)).version
            page = await self._log.read(Read(own, ReadFilters(last)), timeout_s=TIMEOUT_S)
            digest, last_event, values = _DECODE(page.batches[-1].events[0].value)
            # During a rolling deploy, the newest snapshot may belong to the other release.
            if digest == self._get_digest(kind):
                return from_dict(kind, values), last_event
        return None

    async def save(self, place: AggregateKey, state: Aggregate, last_event: EventIdentity) -> None:
        """Store a committed state, unless it would be read back differently."""
        with suppress(Exception):  # a missing snapshot only costs time
            digest, values = self._get_digest(type(state)), attributes_of(state)
            stored = _ENCODE([digest, last_event, values])
            restored = from_dict(type(state), _DECODE(stored)[2])
            if find_difference(values, attributes_of(restored)) is None:
                own = self._names.snapshots(place)
                part = Part(own, (event_of(own, stored),), None, True, False)
                await self._log.write(Write(self._names.client_id, (part,)), timeout_s=TIMEOUT_S)

    def _get_digest(self, kind: type) -> str:
        if kind not in self._digests:
            self._digests[kind] = compute_code_digest(kind)
        if (digest := self._digests[kind]) is None:
            raise LookupError(f"the code of {kind.__name__} cannot be identified")
        return digest
