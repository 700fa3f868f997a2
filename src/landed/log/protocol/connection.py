"""Sans-I/O state machines for the server and client sides of a connection.

A frame that is not allowed in the current state ends the connection. Each side buffers at most one
incomplete frame plus the data of one ``receive``, provided that the caller takes messages until
``NEED_DATA`` before receiving more.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from enum import Enum
from typing import Final, Literal, NamedTuple

from msgspec import Struct

from landed._internal.errors import import_optional, install_hint
from landed.log.errors import LocalProtocolError, RemoteProtocolError, RequestTooLargeError
from landed.log.limits import AGGREGATES_MAX, EVENTS_MAX, Limits
from landed.log.model import Appended, Unknown, VersionConflict, Write
from landed.log.model.requests import PlainWrite
from landed.log.protocol import codec, fixed_width
from landed.log.protocol.codes import failure_from, failure_of, rejection_of, text_for
from landed.log.protocol.fields import MalformedBodyError
from landed.log.protocol.messages import (
    CLIENT_VERSIONS,
    CONFLICT_TYPES,
    ERROR_TYPE,
    EXTENSIONS,
    FIXED_BODY_MAX,
    HEADER,
    HEADER_SIZE,
    PROTOCOL_ERROR_TYPE,
    REQUESTS_FIXED,
    RESPONSE_TYPES,
    RESPONSES_VARIABLE,
    VERSION,
    ErrorResponse,
    FrameBuffer,
    Header,
    Identified,
    NotUnderstood,
    Operation,
    WireRequest,
    WireResponse,
    frame,
    operation_of,
)
from landed.log.protocol.packing import Correlation, Decoded

# --- Decompression of responses. Landed's own servers never compress.


def decompressor(dictionary: bytes) -> Callable[[bytes, int], bytes]:
    """Return a function that decompresses a body, given its declared uncompressed size.

    Raises:
        MalformedBodyError: ``zstandard`` is not installed. The returned function raises it for a
            corrupt body.
    """
    zstandard = import_optional("zstandard")
    if zstandard is None:
        raise MalformedBodyError(
            "Cannot read the response, because the server compresses its responses: "
            f"{install_hint('zstandard')}"
        )
    reader = zstandard.ZstdDecompressor(dict_data=zstandard.ZstdCompressionDict(dictionary))

    def decompress(body: bytes, size: int) -> bytes:
        try:
            # zstandard ignores max_output_size if the frame declares its own size.
            if zstandard.frame_content_size(body) not in (-1, size):
                raise MalformedBodyError(
                    "The body's decompressed size differs from the size in its header."
                )
            decompressed: bytes = reader.decompress(body, max_output_size=size)
        except zstandard.ZstdError as error:
            raise MalformedBodyError(f"The message body cannot be decompressed: {error}") from None
        if len(decompressed) != size:
            raise MalformedBodyError(
                "The body's decompressed size differs from the size in its header."
            )
        return decompressed

    return decompress


# --- The supported protocol versions.
#
# Versions 2 and 4 use fixed-width bodies, and versions 3 and 5 use MessagePack. From version 4 on, a
# connection must start with ``Identify`` and cannot change its version, and version conflicts have
# their own message type.

RequestForm = tuple[Operation, Callable[[bytes], Decoded], bool]
"""A request's operation, its decoder, and whether it uses a fixed-size frame."""


class ProtocolVersion(NamedTuple):
    """The server's encoders and decoders for one protocol version."""

    number: int
    requests: Mapping[int, RequestForm]
    """By message type."""
    encode_response: Callable[[WireResponse | ErrorResponse, Correlation], bytes | None]
    encode_error: Callable[[int, str, Correlation], bytes]
    encode_conflict: Callable[[VersionConflict, Correlation], bytes] | None
    """``None`` if this version reports conflicts as ordinary errors."""
    error_bytes: int
    """Extra bytes of overhead in an error body, compared with version 3."""
    not_understood: bytes
    """The complete ProtocolError frame."""

    @property
    def begins_with_identify(self) -> bool:
        """Whether a client must send the ``Identify`` handshake first in this protocol version.

        If so, the connection cannot switch to another protocol version later.
        """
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

DEFAULT_VERSION: Final = VERSIONS[VERSION]
"""The version assumed until a connection's first frame arrives."""


# --- State machines


class NeedData(Enum):
    """A sentinel that means that more bytes must be received before a message can be decoded."""

    NEED_DATA = "need data"


NEED_DATA: Final = NeedData.NEED_DATA

_new = tuple.__new__  # bypasses the constructor for speed


class ConnectionState(Enum):
    """The protocol state of a connection, on either side."""

    FRESH = "fresh"
    """No request yet."""
    OPEN = "open"
    BROKEN = "broken"
    """The protocol was violated, so the connection is unusable."""


_IDENTIFY: Final = Operation.IDENTIFY  # enum member lookup is slow
_WRITE: Final = Operation.WRITE
_WRITE_TYPE: Final = int(_WRITE)
_header_at: Final = HEADER.unpack_from
_OPEN: Final = ConnectionState.OPEN
_BROKEN: Final = ConnectionState.BROKEN
_ALWAYS: Final = frozenset(Operation) - {Operation.IDENTIFY}  # Identify is only allowed first
NEXT_STATE: Final[Mapping[ConnectionState, Mapping[Operation, ConnectionState]]] = {
    ConnectionState.FRESH: dict.fromkeys(Operation, ConnectionState.OPEN),
    ConnectionState.OPEN: dict.fromkeys(_ALWAYS, ConnectionState.OPEN),
    ConnectionState.BROKEN: {},
}
"""State transitions by operation. A missing entry is a protocol violation."""
_IDENTIFY_FIRST: Final = {Operation.IDENTIFY: ConnectionState.OPEN}
"""Replaces the ``FRESH`` transitions from version 4 on."""


class Received(NamedTuple):
    """A request that the server has decoded, with its correlation ID and size."""

    request: WireRequest
    correlation: bytes | None
    """The 16-byte correlation ID to echo, if any."""
    operation: Operation
    size: int
    """Bytes of the frame, header included."""
    version: ProtocolVersion = DEFAULT_VERSION
    """The protocol version of the request and its response."""


class ReceivedPlain(Struct, frozen=True, gc=False):
    """A decoded request to append one event, with its correlation ID and size."""

    request: PlainWrite
    correlation: bytes | None
    operation: Operation
    size: int
    version: ProtocolVersion


class ProtocolViolation(NamedTuple):
    """A report that a client sent invalid data, so the server must close the connection.

    Before closing, the server responds to the earlier requests. If ``farewell`` is set, it then
    sends those bytes as a final error message.
    """

    reason: str
    farewell: bytes | None
    """A ProtocolError frame, which informs the client that its request was not applied.

    ``None`` if the header is invalid, because the client's protocol is then unknown.
    """
    still_to_come: int
    """Bytes of the invalid frame that have not arrived yet.

    Read and discard them for a limited time, because closing with unread input can discard
    ``farewell``.
    """


class ServerConnection:
    """A server's decoder of requests and encoder of responses for one connection, without I/O."""

    __slots__ = ("_buffer", "_limits", "_next", "_state", "_version", "_violation", "request_max")

    request_max: int
    """Maximum request body size. The server lowers it until the client has authenticated."""

    def __init__(self, limits: Limits) -> None:
        self._limits = limits
        self.request_max = limits.max_request_size
        self._buffer = FrameBuffer()
        self._state = ConnectionState.FRESH
        self._next = NEXT_STATE[ConnectionState.FRESH]
        self._version = DEFAULT_VERSION
        self._violation: ProtocolViolation | None = None

    @property
    def unread(self) -> int:
        """The number of buffered bytes not yet decoded."""
        return len(self._buffer)

    def receive(self, data: bytes | bytearray | memoryview) -> None:
        """Buffer a copy of received bytes. Does nothing after a protocol violation."""
        if self._violation is None:
            self._buffer.receive(data)

    def discard(self) -> None:
        """Discard the bytes that were received from the client but not decoded yet."""
        self._buffer.clear()

    def plain_writes(self, count_max: int, size_max: int) -> list[ReceivedPlain]:
        """Decode the requests at the start of the buffer that each append a single event.

        Stops after ``count_max`` requests, or at a request that is larger than ``size_max`` bytes
        or of any other kind. Use ``next_request`` to decode that one.
        """
        writes: list[ReceivedPlain] = []
        version = self._version
        number = version.number
        if self._state is not _OPEN or number not in CLIENT_VERSIONS:  # the MessagePack versions
            return writes
        data = self._buffer.rest()
        start = 0
        received = len(data)
        while count_max > 0 and (body_at := start + HEADER_SIZE) <= received:
            frame_version, type, length, plain_length, compression = _header_at(data, start)
            size = HEADER_SIZE + length
            end = body_at + length
            if (
                type != _WRITE_TYPE
                or frame_version != number
                or compression
                or length != plain_length
                or size > size_max
                or length > self.request_max
                or end > received
                or (read := codec.read_plain_write(data[body_at:end])) is None
            ):
                break
            writes.append(ReceivedPlain(read[0], read[1], _WRITE, size, version))
            start = end
            count_max -= 1
        del data[:start]
        return writes

    def next_request(self) -> Received | Literal[NeedData.NEED_DATA] | ProtocolViolation:
        """Decode and return the next buffered request, or ``NEED_DATA`` if it is incomplete.

        Invalid data yields a ``ProtocolViolation``, which every later call returns too.
        """
        if self._violation is not None:
            return self._violation
        header = self._buffer.header()
        if header is None:
            return NEED_DATA
        number, type, length, plain_length, compression = header
        version = self._version
        if number != version.number:
            if not self._switch_version(number):
                return self._record_violation(f"protocol version {number}", None)
            version = self._version
        request_form = version.requests.get(type)
        if request_form is None:
            return self._reject(header)
        operation, read, is_fixed = request_form
        # Inlined equivalent of ``Header.flaw``, for speed.
        if (
            compression
            or length != plain_length
            or length > (FIXED_BODY_MAX if is_fixed else self.request_max)
        ):
            return self._reject(header)
        body = self._buffer.take(length)
        if body is None:
            return NEED_DATA
        state = self._next.get(operation)
        if state is not self._state:
            if state is None:
                return self._record_violation(
                    f"{operation.name} is not allowed in this connection state",
                    version.not_understood,
                )
            self._state = state
            self._next = NEXT_STATE[state]
        try:
            request, correlation = read(body)
        except MalformedBodyError as error:
            return self._record_violation(f"{operation.name}: {error}", version.not_understood)
        return _new(Received, (request, correlation, operation, HEADER_SIZE + length, version))

    def response(
        self, received: Received | ReceivedPlain, response: WireResponse | ErrorResponse
    ) -> bytes:
        """Encode a response as the bytes to send. Responses must be sent in request order."""
        correlation = received.correlation
        operation = received.operation
        version = received.version
        if type(received) is ReceivedPlain and type(response) is Appended:
            encoded = codec.encode_appended((correlation, response.versions[0]))
            return (
                HEADER.pack(version.number, RESPONSE_TYPES[_WRITE], len(encoded), len(encoded), 0)
                + encoded
            )
        body = version.encode_response(response, correlation)
        if body is None:
            if version.encode_conflict is not None and isinstance(response, VersionConflict):
                body = version.encode_conflict(response, correlation)
                return frame(CONFLICT_TYPES[operation], body, version=version.number)
            failure = (
                response if isinstance(response, ErrorResponse) else failure_of(operation, response)
            )
            return _error_frame(failure, correlation, version)
        if len(body) > self._limits.max_frame_size:
            # This needs a single oversized batch, which exists only if a limit was lowered later.
            detail = f"the response has {len(body)} bytes, which exceeds max_frame_size"
            unreadable = failure_of(operation, Unknown(detail))
            return _error_frame(unreadable, correlation, version)
        return frame(RESPONSE_TYPES[operation], body, version=version.number)

    def _switch_version(self, number: int) -> bool:
        """Switch to another protocol version. Return ``False`` if that is not allowed."""
        version = VERSIONS.get(number)
        if version is None:
            return False
        if self._state is ConnectionState.FRESH:
            if version.begins_with_identify:
                self._next = _IDENTIFY_FIRST
        elif version.begins_with_identify or self._version.begins_with_identify:
            return False
        self._version = version
        return True

    def _body_max(self, type: int) -> int:
        return FIXED_BODY_MAX if type in REQUESTS_FIXED else self.request_max

    def _reject(self, header: Header) -> ProtocolViolation:
        """Return the ``ProtocolViolation`` for a request with an invalid header or unknown type."""
        flaw = header.flaw(body_max=self._body_max(header.type))
        arrived = len(self._buffer) - HEADER_SIZE
        still_to_come = max(0, header.length - arrived)
        if flaw is not None:
            # The sender of an oversized request must learn that it was not applied. Otherwise, it
            # would treat the outcome as unknown and retry indefinitely.
            is_understood = not header.flaw(body_max=2**32)
            farewell = self._version.not_understood if is_understood else None
            return self._record_violation(flaw, farewell, still_to_come=still_to_come)
        reason = f"unknown message type {header.type}"
        return self._record_violation(
            reason, self._version.not_understood, still_to_come=still_to_come
        )

    def _record_violation(
        self, reason: str, farewell: bytes | None, *, still_to_come: int = 0
    ) -> ProtocolViolation:
        self._state = ConnectionState.BROKEN
        self._next = NEXT_STATE[ConnectionState.BROKEN]
        self._buffer.clear()
        self._violation = ProtocolViolation(reason, farewell, still_to_come)
        return self._violation


def _error_frame(
    failure: ErrorResponse, correlation: bytes | None, version: ProtocolVersion
) -> bytes:
    body_max = FIXED_BODY_MAX - version.error_bytes
    text = text_for(failure, body_max=body_max, has_correlation=correlation is not None)
    body = version.encode_error(failure.code, text, correlation)
    return frame(ERROR_TYPE, body, version=version.number)


class ResponseReceived(NamedTuple):
    """A response that the client has decoded, with the correlation ID of its request."""

    response: WireResponse | ErrorResponse | NotUnderstood
    correlation: bytes | None
    """The echoed correlation ID, which the caller must check (rule P8).

    ``None`` for ``NotUnderstood``.
    """


class ClientConnection:
    """A client's encoder of requests and decoder of responses for one connection, without I/O."""

    __slots__ = ("_buffer", "_decompress", "_flaw", "_limits", "_next", "_state", "_version")

    def __init__(self, limits: Limits, version: int = VERSION) -> None:
        """Create the state for a connection. ``version`` must be in ``CLIENT_VERSIONS``."""
        self._version = version
        self._decompress: Callable[[bytes, int], bytes] | None = None
        self._limits = limits
        self._buffer = FrameBuffer()
        self._state = ConnectionState.FRESH
        self._next = NEXT_STATE[ConnectionState.FRESH]
        self._flaw = ""

    @property
    def has_unread(self) -> bool:
        """Whether the buffer holds bytes from the server that have not been decoded yet."""
        return len(self._buffer) > 0

    def request(self, request: WireRequest, correlation: bytes | None) -> bytes:
        """Encode a request as the bytes to send, including the frame header.

        Raises:
            RequestTooLargeError: The request exceeds a protocol limit or ``max_request_size``.
            LocalProtocolError: The request cannot be encoded or is not allowed in this state.
        """
        operation = operation_of(request)
        state = self._next.get(operation)
        if state is None:
            raise LocalProtocolError(
                f"{operation.name} cannot be sent on a connection in state {self._state.value!r}."
            )
        try:
            body = codec.encode_request(request, correlation)
        except MalformedBodyError as error:
            raise LocalProtocolError(str(error)) from None
        if len(body) > codec.MANY_BYTES and isinstance(request, Write):
            events = sum(len(part.events) for part in request.parts)
            if events > EVENTS_MAX or len(request.parts) > AGGREGATES_MAX:
                raise RequestTooLargeError(
                    f"The write has {events} events for {len(request.parts)} aggregates, but "
                    f"the limits are {EVENTS_MAX} events and {AGGREGATES_MAX} aggregates. Split "
                    "it."
                )
        is_fixed = operation in REQUESTS_FIXED
        body_max = FIXED_BODY_MAX if is_fixed else self._limits.max_request_size
        if len(body) > body_max:
            raise RequestTooLargeError(
                f"The {operation.name} request has {len(body)} bytes, but the limit is {body_max}."
            )
        if state is not self._state:
            self._state = state
            self._next = NEXT_STATE[state]
        return frame(operation, body, version=self._version)

    def receive(self, data: bytes | bytearray | memoryview) -> None:
        """Buffer a copy of received bytes."""
        if self._state is not _BROKEN:
            self._buffer.receive(data)

    def next_response(self, operation: Operation) -> ResponseReceived | Literal[NeedData.NEED_DATA]:
        """Decode and return the next buffered response, or ``NEED_DATA`` if it is incomplete.

        ``operation`` is the type of the oldest request that still awaits its response.

        Raises:
            RemoteProtocolError: The response is invalid, so a write's outcome is unknown. Close the
                connection. Later calls raise the same error.
        """
        if self._state is _BROKEN:
            raise RemoteProtocolError(self._flaw)
        header = self._buffer.header()
        if header is None:
            return NEED_DATA
        version, type, length, plain_length, compression = header
        is_success = type == RESPONSE_TYPES[operation]
        # Skip ``_flaw_of`` for the common case, for speed.
        if (
            not is_success
            or version != self._version
            or compression
            or length != plain_length
            or length > FIXED_BODY_MAX
        ):
            flaw = self._flaw_of(header, operation)
            if flaw:
                raise self._mark_broken(flaw)
        body = self._buffer.take(length)
        if body is None:
            return NEED_DATA
        try:
            if compression and self._decompress is not None:
                body = self._decompress(body, plain_length)
            if is_success:
                decoded = _new(ResponseReceived, codec.decode_response(operation, body))
                if operation is _IDENTIFY:
                    self._enable_decompression(decoded.response)
                return decoded
            return self._decode_failure(type, body, operation)
        except MalformedBodyError as error:
            raise self._mark_broken(
                f"The server sent an invalid response to {operation.name}: {error}"
            ) from None

    def _enable_decompression(self, response: WireResponse | ErrorResponse | NotUnderstood) -> None:
        """Enable decompression if the server's handshake included a compression dictionary."""
        if isinstance(response, Identified) and response.dictionary is not None:
            self._decompress = decompressor(response.dictionary)

    def _decode_failure(self, type: int, body: bytes, operation: Operation) -> ResponseReceived:
        """Decode a response that reports a version conflict, an error or an undecodable request."""
        if type == CONFLICT_TYPES.get(operation):
            return ResponseReceived(*codec.decode_conflict(body))
        if type == ERROR_TYPE:
            code, text, correlation = codec.decode_error(body)
            return ResponseReceived(rejection_of(operation, failure_from(code, text)), correlation)
        codec.check_protocol_error(body)
        self._mark_broken("the node could not decode a request and is closing the connection")
        return ResponseReceived(NotUnderstood(), None)

    def _flaw_of(self, header: Header, operation: Operation) -> str | None:
        if header.version != self._version:
            return f"the response uses unexpected protocol version {header.version}"
        expected_types = {RESPONSE_TYPES[operation], ERROR_TYPE, PROTOCOL_ERROR_TYPE}
        if self._version > VERSION:
            expected_types.add(CONFLICT_TYPES.get(operation, ERROR_TYPE))
        if header.type not in expected_types:
            return f"unexpected message type {header.type} in response to {operation.name}"
        is_variable = header.type in RESPONSES_VARIABLE
        body_max = self._limits.max_frame_size if is_variable else FIXED_BODY_MAX
        may_compress = is_variable and self._decompress is not None
        return header.flaw(body_max=body_max, may_compress=may_compress)

    def _mark_broken(self, flaw: str) -> RemoteProtocolError:
        self._state = _BROKEN
        self._next = NEXT_STATE[_BROKEN]
        self._flaw = flaw
        self._buffer.clear()
        return RemoteProtocolError(flaw)
