"""Encoding and checksums for the ``meta`` and ``sequences`` tables.

Every row has a CRC-32 of its contents. A row that fails the check is never returned.
"""

from __future__ import annotations

import struct
from collections.abc import Sequence
from functools import lru_cache
from typing import Any, Final
from uuid import UUID
from zlib import crc32

from landed.log.storage.sqlite.format.schema import from_column, to_column
from landed.shared.errors import StorageDamagedError

ALLOW_RECREATE: Final = 2
ALLOW_CONTINUATION: Final = 4

_PAIR: Final = struct.Struct(">Q16s")
_SEQUENCE: Final = struct.Struct("<24sq")
MALFORMED: Final = (
    AttributeError,
    struct.error,
    TypeError,
    ValueError,
    OverflowError,
    IndexError,
)
"""Exceptions raised when a corrupt row has a value of the wrong type or size."""


def encode_pair(aggregate: int, client: bytes) -> bytes:
    """Return the ``sequences`` key, which sorts by aggregate number and then by client."""
    return _PAIR.pack(aggregate, client)


def decode_aggregate_number(pair: bytes) -> int:
    """Return the aggregate number from a verified ``sequences`` key."""
    number: int = _PAIR.unpack(pair)[0]
    return number


def sequence_row(pair: bytes, highest_seq: int) -> tuple[bytes, int, int]:
    """Return a ``sequences`` row with its checksum."""
    column = to_column(highest_seq)
    return (pair, column, crc32(_SEQUENCE.pack(pair, column)))


def decode_sequence(row: Sequence[Any]) -> int:
    """Verify a ``sequences`` row (pair, highest_seq, row_check) and return its sequence.

    Raises:
        StorageDamagedError: The row is corrupt.
    """
    pair, column, row_check = row
    try:
        if len(pair) == _PAIR.size and crc32(_SEQUENCE.pack(pair, column)) == row_check:
            return from_column(column)
    except MALFORMED:
        pass
    raise StorageDamagedError(corruption_message("a highest sequence"))


def meta_row(name: str, value: str) -> tuple[str, str, int]:
    """Return a ``meta`` row with its checksum."""
    return (name, value, crc32(f"{name}={value}".encode()))


def decode_meta(row: Sequence[Any]) -> tuple[str, str]:
    """Verify a ``meta`` row and return its name and value.

    Raises:
        StorageDamagedError: The row is corrupt.
    """
    name, value, row_check = row
    if crc32(f"{name}={value}".encode()) != row_check:
        raise StorageDamagedError(corruption_message(f"the setting {name!r}"))
    return name, value


@lru_cache(4096)
def decode_id(column: bytes) -> UUID:
    """Return the UUID stored in a column. Cached, because many rows share a client or user."""
    return UUID(bytes=column)


@lru_cache(4096)
def encode_id(number: int) -> bytes:
    """Return the column value for a UUID given as ``UUID.int``."""
    return number.to_bytes(16)


def corruption_message(what: str) -> str:
    """Return the error message for a corrupt record. The advice follows the semicolon."""
    return (
        f"{what} is corrupt; stop the log and run `landed log verify PATH` to check for "
        "further damage"
    )
