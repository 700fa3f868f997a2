"""Identifier types for aggregates, clients, events and users."""

from __future__ import annotations

import re
from typing import Final, NewType
from uuid import UUID, SafeUUID, uuid5

ClientId = NewType("ClientId", UUID)
"""A writer's permanent ID. It identifies the service, not a replica or a request."""

EventId = NewType("EventId", UUID)
"""An event ID chosen by the caller. The log stores it without interpreting it."""

UserId = NewType("UserId", UUID)
"""The user on whose behalf an event was written. Used only for filtering."""

_DASHED: Final = re.compile(r"[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}")
_APPLICATIONS: Final = UUID("6c616e64-6564-4000-8000-000000000000")
_PART_BYTES: Final = 16
PACKED_BYTES: Final = 3 * _PART_BYTES

_new = object.__new__  # bypasses the constructor for speed
_set = object.__setattr__
_UNKNOWN: Final = SafeUUID.unknown


def organisation_of(application: str) -> UUID:
    """Return the id that an application's aggregates use as both organization and client. It must never change."""
    return uuid5(_APPLICATIONS, application)


def dashed_uuid(text: str) -> UUID | None:
    """Parse a UUID in dashed form, in either case. Return ``None`` for any other string."""
    return UUID(text) if _DASHED.fullmatch(text) else None


def _uuid(packed: bytes) -> UUID:
    """Return the same as ``UUID(bytes=packed)``, but about twice as fast."""
    uuid = _new(UUID)
    _set(uuid, "int", int.from_bytes(packed))
    _set(uuid, "is_safe", _UNKNOWN)
    return uuid


class AggregateKey:
    """An aggregate's key: the UUIDs of its organization, type and instance.

    Any 128-bit value is valid in each part, including zero. The key is stored as 48 bytes, because
    it is hashed, compared and serialized far more often than its parts are read.
    """

    __slots__ = ("packed",)

    packed: bytes
    """48 bytes: the three parts, big-endian, one after another."""

    def __init__(self, org: UUID, type: UUID, id: UUID) -> None:
        self.packed = org.bytes + type.bytes + id.bytes

    @classmethod
    def from_packed(cls, packed: bytes) -> AggregateKey:
        """Build a key from 48 bytes: the organization, type and instance UUIDs, concatenated.

        Raises:
            ValueError: ``packed`` is not 48 bytes long.
        """
        if len(packed) != PACKED_BYTES:
            raise ValueError(
                f"A packed aggregate key must have {PACKED_BYTES} bytes, not {len(packed)}."
            )
        key = _new(cls)
        key.packed = packed
        return key

    @property
    def org(self) -> UUID:
        """The organization ID."""
        return _uuid(self.packed[:16])

    @property
    def type(self) -> UUID:
        """The aggregate type ID."""
        return _uuid(self.packed[16:32])

    @property
    def id(self) -> UUID:
        """The aggregate ID."""
        return _uuid(self.packed[32:])

    def __eq__(self, other: object) -> bool:
        return isinstance(other, AggregateKey) and self.packed == other.packed

    def __lt__(self, other: AggregateKey) -> bool:
        return self.packed < other.packed

    def __hash__(self) -> int:
        return hash(self.packed)  # bytes cache their hash

    def __reduce__(self) -> tuple[object, ...]:
        return (AggregateKey.from_packed, (self.packed,))

    def __repr__(self) -> str:
        return f"AggregateKey(org={self.org}, type={self.type}, id={self.id})"

    def __str__(self) -> str:
        return f"{self.org}/{self.type}/{self.id}"

    @classmethod
    def parse(cls, text: str) -> AggregateKey:
        """Parse a key in ``org/type/id`` form.

        Raises:
            ValueError: The string is not three UUIDs separated by slashes.
        """
        parts = text.split("/")
        if len(parts) != 3:
            raise ValueError(
                f"An aggregate key must be three UUIDs in the form org/type/id, not {text!r}."
            )
        org, type_, id_ = (UUID(part) for part in parts)
        return cls(org, type_, id_)
