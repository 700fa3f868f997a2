"""Operation codes, and the messages that exist only in the wire protocol.

The log's own requests and responses are sent as they are, without separate wire types.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import IntEnum
from struct import Struct
from typing import Final, NamedTuple
from uuid import UUID

from landed.log.ids import AggregateKey, ClientId
from landed.log.model import Delete, GetDetails, LogResponse, Read, Trim, Write
from landed.log.model.types import U64


class Operation(IntEnum):
    """A request's message type."""

    DETAILS = 1
    READ = 2
    WRITE = 3
    TRIM = 4
    DELETE = 5
    LIST_AGGREGATES = 9
    IDENTIFY = 14


MUTATIONS = frozenset({Operation.WRITE, Operation.TRIM, Operation.DELETE})
"""Operations that change the log. Without a response, their outcome is unknown."""


class Identify(NamedTuple):
    """A client's request to authenticate with the log server.

    If sent, it must be the connection's first message. It can carry an API key, an RSA signature,
    or both. A server that has no API keys configured ignores ``api_key``. The signature is checked
    only if ``public_key``, ``nonce`` and ``signature`` are all set.
    """

    public_key: str | None = None
    """Padded base64 of the DER SubjectPublicKeyInfo of an RSA key."""
    nonce: str | None = None
    """Milliseconds since 1970 as a decimal number."""
    signature: str | None = None
    """Padded base64 of the RSA signature of the nonce's bytes."""
    api_key: str | None = None
    """Padded base64 of 32 bytes."""
    known_dict_sha256: str | None = None
    """Hash of the client's cached compression dictionary. Landed's client has none."""

    def __repr__(self) -> str:
        """Return the names of the fields that are set.

        Values are omitted because some are secret.
        """
        names = ", ".join(name for name, value in self._asdict().items() if value is not None)
        return f"Identify({names})"


class AccessLevel(IntEnum):
    """The permissions of an API key."""

    READ_WRITE = 1
    READ_ONLY = 2


class Identified(NamedTuple):
    """Response to a successful authentication, with the client's ID and access level."""

    client_id: ClientId | None = None
    """The verified client ID. ``None`` without an RSA proof."""
    access_level: AccessLevel | None = None
    """``None`` if the node has no API keys."""
    dictionary_sha256: str | None = None
    """Hash of the dictionary that the node compresses responses with."""
    dictionary: bytes | None = None


class ListAggregates(NamedTuple):
    """Request for a page of aggregates, optionally filtered by organization and type."""

    shard: U64 = 0
    org: UUID | None = None
    type: UUID | None = None
    cursor: U64 | None = None


class ListedAggregate(NamedTuple):
    """One aggregate in a listing."""

    key: AggregateKey
    is_deleted: bool
    version: int


class ListedAggregates(NamedTuple):
    """One page of the response to ``ListAggregates``. The last page has no cursor."""

    rows: tuple[ListedAggregate, ...]
    next_cursor: int | None


class ErrorResponse(NamedTuple):
    """An error response that has no class of its own, identified only by its error code.

    ``codes.error_of`` converts it to an exception.
    """

    code: int
    fields: Mapping[str, object] = {}
    """The detail fields. Empty if the message was not a JSON object."""
    text: str = ""
    """The raw message, if it was not a JSON object. For display only."""


class NotUnderstood(NamedTuple):
    """A response that means that the server could not decode the request.

    The server did nothing and closes the connection.
    """


WireRequest = Write | Trim | Delete | Read | GetDetails | Identify | ListAggregates
WireResponse = LogResponse | Identified | ListedAggregates

_OPERATIONS: Mapping[type, Operation] = {
    GetDetails: Operation.DETAILS,
    Read: Operation.READ,
    Write: Operation.WRITE,
    Trim: Operation.TRIM,
    Delete: Operation.DELETE,
    Identify: Operation.IDENTIFY,
    ListAggregates: Operation.LIST_AGGREGATES,
}


def operation_of(request: WireRequest) -> Operation:
    """Return the message type of a request, such as ``Operation.WRITE`` for a ``Write``."""
    return _OPERATIONS[type(request)]


# --- The 17-byte frame header, and the buffer that splits a byte stream into frames.

HEADER: Final = Struct("<IIIIB")
"""Version, message type, compressed length, uncompressed length, compression; little-endian."""
HEADER_SIZE: Final = HEADER.size
FIXED_BODY_MAX: Final = 1007
"""Maximum body size of a fixed-size frame: 1024 bytes minus the header."""

CLIENT_VERSIONS: Final = (5, 3)
"""The versions that the client supports, newest first. Their requests differ only in the header."""
_PLAIN: Final = 0
_COMPRESSED: Final = 1

_new = tuple.__new__  # bypasses the constructor for speed

PROTOCOL_ERROR_TYPE: Final = 6
ERROR_TYPE: Final = 7


RESPONSE_TYPES: Final = {
    Operation.DETAILS: 1,
    Operation.READ: 2,
    Operation.WRITE: 3,
    Operation.TRIM: 4,
    Operation.DELETE: 5,
    Operation.LIST_AGGREGATES: 11,
    Operation.IDENTIFY: 16,
}
"""The message type of each operation's success response."""

CONFLICT_TYPES: Final = {Operation.WRITE: 13, Operation.DELETE: 14}
"""The message type of a version conflict, in version 5."""

RESPONSES_VARIABLE: Final = frozenset({2, 11, 13, 14, 16})
"""Response types that may be larger than ``FIXED_BODY_MAX``."""


class Header(NamedTuple):
    """The 17-byte header before each message: protocol version, type, lengths and compression."""

    version: int
    type: int
    length: int
    """Body size on the wire."""
    plain_length: int
    """Body size after decompression."""
    compression: int

    def find_problem(self, *, body_max: int, may_compress: bool = False) -> str | None:
        """Validate the header, and return a description of the problem, or ``None`` if it is valid.

        ``body_max`` is the maximum body size in bytes. A compressed body is invalid unless
        ``may_compress`` is true.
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


def frame(type: int, body: bytes, *, version: int) -> bytes:
    """Return the body with a frame header prepended."""
    size = len(body)
    return HEADER.pack(version, type, size, size, _PLAIN) + body


def in_version(frame: bytes, version: int) -> bytes:
    """Return a copy of a request frame whose header specifies another protocol version."""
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
        """Append a copy of received bytes to the buffer, and free the bytes already consumed."""
        if self._start:
            self._compact()
        self._data += data

    def header(self) -> Header | None:
        """Return the next header without consuming it, or ``None`` if it is incomplete."""
        data = self._data
        start = self._start
        if len(data) - start < HEADER_SIZE:
            if start:
                self._compact()
            return None
        return _new(Header, HEADER.unpack_from(data, start))

    def take(self, length: int) -> bytes | None:
        """Consume the next frame and return its body, or ``None`` if it is incomplete."""
        data = self._data
        start = self._start + HEADER_SIZE
        end = start + length
        if len(data) < end:
            return None
        body = memoryview(data)[start:end].tobytes()
        self._start = end
        if length > _LARGE_BYTES or end == len(data):
            self._compact()  # free the memory now, because the next call may be much later
        return body

    def clear(self) -> None:
        """Discard all buffered bytes, including any partly received frame."""
        self._data.clear()
        self._start = 0

    def _compact(self) -> None:
        """Drop consumed bytes. Deleting from the front of a bytearray does not move the rest."""
        del self._data[: self._start]
        self._start = 0
