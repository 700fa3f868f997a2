"""The supported protocol versions.

Versions 2 and 4 use fixed-width bodies, and versions 3 and 5 use MessagePack. From version 4 on, a
connection must start with ``Identify`` and cannot change its version, and version conflicts have
their own message type.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from landed.log.protocol import codec, fixed_width
from landed.log.protocol.frames import PROTOCOL_ERROR_TYPE, REQUESTS_FIXED, VERSION, frame
from landed.log.protocol.messages import EXTENSIONS, Failure, Operation, WireResponse
from landed.log.protocol.packing import Correlation, Decoded
from landed.log.rules import VersionConflict

RequestForm = tuple[Operation, Callable[[bytes], Decoded], bool]
"""A request's operation, its decoder, and whether it uses a fixed-size frame."""


class ProtocolVersion(NamedTuple):
    """The server's encoders and decoders for one protocol version."""

    number: int
    requests: Mapping[int, RequestForm]
    """By message type."""
    encode_response: Callable[[WireResponse | Failure, Correlation], bytes | None]
    encode_error: Callable[[int, str, Correlation], bytes]
    encode_conflict: Callable[[VersionConflict, Correlation], bytes] | None
    """``None`` if this version reports conflicts as ordinary errors."""
    error_bytes: int
    """Extra bytes of overhead in an error body, compared with version 3."""
    not_understood: bytes
    """The complete ProtocolError frame."""

    @property
    def begins_with_identify(self) -> bool:
        """Whether a connection must start with ``Identify`` and keep its version."""
        return self.encode_conflict is not None


def _in_msgpack(number: int, *, is_new: bool) -> ProtocolVersion:
    return ProtocolVersion(
        number,
        {
            operation.value: (operation, read, operation in REQUESTS_FIXED)
            for operation, read in codec.REQUEST_READERS.items()
        },
        codec.encode_response,
        codec.encode_error,
        codec.encode_conflict if is_new else None,
        0,
        frame(PROTOCOL_ERROR_TYPE, codec.PROTOCOL_ERROR_BODY, version=number),
    )


def _in_fixed_width(number: int, *, is_new: bool) -> ProtocolVersion:
    return ProtocolVersion(
        number,
        {
            operation.value: (operation, read, operation in REQUESTS_FIXED)
            for operation, read in fixed_width.REQUEST_READERS.items()
            if operation not in EXTENSIONS
        },
        fixed_width.encode_response,
        fixed_width.encode_error,
        fixed_width.encode_conflict if is_new else None,
        8,
        frame(PROTOCOL_ERROR_TYPE, b"", version=number),
    )


VERSIONS: Final[Mapping[int, ProtocolVersion]] = {
    2: _in_fixed_width(2, is_new=False),
    3: _in_msgpack(3, is_new=False),
    4: _in_fixed_width(4, is_new=True),
    5: _in_msgpack(5, is_new=True),
}
"""All versions that the server supports."""

OURS: Final = VERSIONS[VERSION]
"""The version assumed until a connection's first frame arrives."""
