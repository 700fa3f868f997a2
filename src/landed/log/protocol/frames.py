"""The 17-byte frame header, and the buffer that splits a byte stream into frames."""

from __future__ import annotations

from struct import Struct
from typing import Final, NamedTuple

from landed.log.protocol.messages import Operation

HEADER: Final = Struct("<IIIIB")
"""Version, message type, compressed length, uncompressed length, compression; little-endian."""
HEADER_SIZE: Final = HEADER.size
FIXED_BODY_MAX: Final = 1007
"""Maximum body size of a fixed-size frame: 1024 bytes minus the header."""

VERSION: Final = 3
"""The default protocol version."""
CLIENT_VERSIONS: Final = (5, 3)
"""The versions that the client supports, newest first. Their requests differ only in the header."""
_PLAIN: Final = 0
_COMPRESSED: Final = 1

_new = tuple.__new__  # bypasses the constructor for speed

PROTOCOL_ERROR_TYPE: Final = 6
ERROR_TYPE: Final = 7

REQUESTS_FIXED: Final = frozenset({1, 2, 4, 5, 6, 7, 8, 9, 14, 1000, 1001})
"""Request types whose body is limited to ``FIXED_BODY_MAX``."""

RESPONSE_TYPES: Final = {
    Operation.DETAILS: 1,
    Operation.READ: 2,
    Operation.WRITE: 3,
    Operation.TRIM: 4,
    Operation.DELETE: 5,
    Operation.WATCH: 8,
    Operation.LIST_ORGS: 9,
    Operation.LIST_TYPES: 10,
    Operation.LIST_AGGREGATES: 11,
    Operation.IDENTIFY: 16,
    Operation.FEED: 1000,
    Operation.PROBE: 1001,
}
"""The message type of each operation's success response."""

CONFLICT_TYPES: Final = {Operation.WRITE: 13, Operation.DELETE: 14}
"""The message type of a version conflict, from version 4 on."""

RESPONSES_VARIABLE: Final = frozenset({2, 8, 9, 10, 11, 13, 14, 16, 1000})
"""Response types that may be larger than ``FIXED_BODY_MAX``."""


class Header(NamedTuple):
    """A frame header."""

    version: int
    type: int
    length: int
    """Body size on the wire."""
    plain_length: int
    """Body size after decompression."""
    compression: int

    def flaw(self, *, body_max: int, may_compress: bool = False) -> str | None:
        """Return a description of an invalid length or compression field, or ``None``.

        Compression is allowed only after the node has sent its dictionary.
        """
        if self.compression not in {_PLAIN, _COMPRESSED}:
            return f"unknown compression {self.compression}"
        longest = max(self.length, self.plain_length)
        if longest > body_max:
            return f"the body has {longest} bytes, but the limit is {body_max}"
        if self.compression == _COMPRESSED:
            return (
                None if may_compress else "the body is compressed, but no dictionary was negotiated"
            )
        if self.length != self.plain_length:
            return "the two lengths of an uncompressed body differ"
        return None


def frame(type: int, body: bytes, *, version: int = VERSION) -> bytes:
    """Return the body with a frame header prepended."""
    size = len(body)
    return HEADER.pack(version, type, size, size, _PLAIN) + body


def in_version(frame: bytes, version: int) -> bytes:
    """Return a request frame with its version changed to another of ``CLIENT_VERSIONS``."""
    return version.to_bytes(4, "little") + frame[4:]


_LARGE_BYTES: Final = 64 * 1024


class FrameBuffer:
    """A buffer that splits received bytes into frames. Each body is copied once."""

    __slots__ = ("_data", "_start")

    def __init__(self) -> None:
        self._data = bytearray()
        self._start = 0  # where the next frame begins

    def __len__(self) -> int:
        return len(self._data) - self._start

    def receive(self, data: bytes | bytearray | memoryview) -> None:
        """Append a copy of the bytes.

        Consumed bytes are dropped first. Otherwise, a sender that always stays one frame ahead
        would make the buffer grow without limit.
        """
        if self._start:
            self._compact()
        self._data += data

    def header(self) -> Header | None:
        """Return the next header without consuming it, or ``None`` if it is incomplete."""
        data, start = self._data, self._start
        if len(data) - start < HEADER_SIZE:
            if start:
                self._compact()
            return None
        return _new(Header, HEADER.unpack_from(data, start))

    def take(self, length: int) -> bytes | None:
        """Consume the next frame and return its body, or ``None`` if it is incomplete."""
        data, start = self._data, self._start + HEADER_SIZE
        end = start + length
        if len(data) < end:
            return None
        body = memoryview(data)[start:end].tobytes()
        self._start = end
        if length > _LARGE_BYTES or end == len(data):
            self._compact()  # free the memory now, because the next call may be much later
        return body

    def rest(self) -> bytearray:
        """Return the unconsumed bytes. The caller consumes frames by deleting from the front."""
        if self._start:
            self._compact()
        return self._data

    def clear(self) -> None:
        """Discard all bytes. The frame boundaries are lost."""
        self._data.clear()
        self._start = 0

    def _compact(self) -> None:
        """Drop consumed bytes. Deleting from the front of a bytearray does not move the rest."""
        del self._data[: self._start]
        self._start = 0
