"""One connection's protocol, without the connection: bytes in, messages out, and the reverse.

What may come when is a table; a frame that breaks it ends the connection. Both sides hold at most
one incomplete frame besides what a single ``receive`` brought, provided that the caller takes
messages until ``NEED_DATA`` before it receives more.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from enum import Enum
from typing import Final, Literal, NamedTuple

from msgspec import Struct

from landed.log.errors import LocalProtocolError, RemoteProtocolError, RequestTooLargeError
from landed.log.limits import AGGREGATES_MAX, EVENTS_MAX, Limits
from landed.log.protocol import codec
from landed.log.protocol.compression import decompressor
from landed.log.protocol.frames import (
    ANSWER_TYPES,
    ANSWERS_VARIABLE,
    CLIENT_VERSIONS,
    CONFLICT_TYPES,
    ERROR_TYPE,
    FIXED_BODY_MAX,
    HEADER,
    HEADER_SIZE,
    PROTOCOL_ERROR_TYPE,
    REQUESTS_FIXED,
    VERSION,
    FrameBuffer,
    Header,
    frame,
)
from landed.log.protocol.messages import (
    Failure,
    Identified,
    NotUnderstood,
    Operation,
    WireAnswer,
    WireRequest,
    operation_of,
)
from landed.log.protocol.msgpack_reader import MalformedBodyError
from landed.log.protocol.refusals import answer_of, failure_from, failure_of, text_for
from landed.log.protocol.versions import OURS, VERSIONS, ProtocolVersion
from landed.log.rules import Appended, Unknown, VersionConflict, Write
from landed.log.rules.writes import PlainWrite


class NeedData(Enum):
    """Nothing whole has arrived; receive more."""

    NEED_DATA = "need data"


NEED_DATA: Final = NeedData.NEED_DATA

_new = tuple.__new__  # past the constructor, as in packing.py


class ConnectionState(Enum):
    """The life of a connection, the same on both sides."""

    FRESH = "fresh"
    """No request yet."""
    OPEN = "open"
    BROKEN = "broken"
    """The protocol was violated; nothing can be trusted any more."""


_IDENTIFY: Final = Operation.IDENTIFY  # an enumeration's members are looked up slowly
_WRITE: Final = Operation.WRITE
_WRITE_TYPE: Final = int(_WRITE)
_header_at: Final = HEADER.unpack_from
_OPEN: Final = ConnectionState.OPEN
_BROKEN: Final = ConnectionState.BROKEN
_ALWAYS: Final = frozenset(Operation) - {Operation.IDENTIFY}  # who is calling is said first
NEXT_STATE: Final[Mapping[ConnectionState, Mapping[Operation, ConnectionState]]] = {
    ConnectionState.FRESH: dict.fromkeys(Operation, ConnectionState.OPEN),
    ConnectionState.OPEN: dict.fromkeys(_ALWAYS, ConnectionState.OPEN),
    ConnectionState.BROKEN: {},
}
"""What a request makes of a connection. One that is not here is a violation."""
_IDENTIFY_FIRST: Final = {Operation.IDENTIFY: ConnectionState.OPEN}
"""In place of the first row, from version 4 on."""


class Received(NamedTuple):
    """A whole request."""

    request: WireRequest
    correlation: bytes | None
    """16 bytes to be echoed, or nothing."""
    operation: Operation
    size: int
    """Bytes of the frame, header included."""
    version: ProtocolVersion = OURS
    """In which it is answered too."""


class ReceivedPlain(Struct, frozen=True, gc=False):
    """A whole request that is the commonest write; the fields mean what those of ``Received`` do."""

    request: PlainWrite
    correlation: bytes | None
    operation: Operation
    size: int
    version: ProtocolVersion


class ProtocolViolation(NamedTuple):
    """The client broke the protocol. Answer what came before, send the farewell, drain, close."""

    reason: str
    farewell: bytes | None
    """A whole ProtocolError frame: it tells the client that its request was not applied. None
    where the header itself is broken, so that nobody knows what would understand it."""
    still_to_come: int
    """Bytes of the offending frame that have yet to come; closing with unread input can destroy
    the farewell, so read and discard them, bounded in time."""


class ServerConnection:
    """The server's side of one connection."""

    __slots__ = ("_buffer", "_limits", "_next", "_state", "_version", "_violation", "request_max")

    request_max: int
    """The largest body of a request; the server lowers it for as long as it does not know the caller."""

    def __init__(self, limits: Limits) -> None:
        self._limits = limits
        self.request_max = limits.max_request_size
        self._buffer = FrameBuffer()
        self._state = ConnectionState.FRESH
        self._next = NEXT_STATE[ConnectionState.FRESH]
        self._version = OURS
        self._violation: ProtocolViolation | None = None

    @property
    def unread(self) -> int:
        """Bytes received and not yet taken as requests."""
        return len(self._buffer)

    def receive(self, data: bytes | bytearray | memoryview) -> None:
        """Take bytes from the socket; they are copied, so the caller may reuse the buffer.

        Nothing is kept after a violation.
        """
        if self._violation is None:
            self._buffer.receive(data)

    def discard(self) -> None:
        """Forget what was received and not taken."""
        self._buffer.clear()

    def plain_writes(self, count_max: int, size_max: int) -> list[ReceivedPlain]:
        """Take the commonest writes that come next, in one pass; frames of up to ``size_max`` bytes.

        It stops before any other frame, right or wrong: that one is for ``next_request``.
        """
        found: list[ReceivedPlain] = []
        version = self._version
        number = version.number
        if self._state is not _OPEN or number not in CLIENT_VERSIONS:  # those in MessagePack
            return found
        data, start = self._buffer.rest(), 0
        received = len(data)
        while count_max > 0 and (body_at := start + HEADER_SIZE) <= received:
            its_number, type, length, plain_length, compression = _header_at(data, start)
            size, end = HEADER_SIZE + length, body_at + length
            if (
                type != _WRITE_TYPE
                or its_number != number
                or compression
                or length != plain_length
                or size > size_max
                or length > self.request_max
                or end > received
                or (read := codec.read_plain_write(data[body_at:end])) is None
            ):
                break
            found.append(ReceivedPlain(read[0], read[1], _WRITE, size, version))
            start = end
            count_max -= 1
        del data[:start]
        return found

    def next_request(self) -> Received | Literal[NeedData.NEED_DATA] | ProtocolViolation:
        """Take the next request in arrival order. After a Violation it stays a Violation."""
        if self._violation is not None:
            return self._violation
        header = self._buffer.header()
        if header is None:
            return NEED_DATA
        number, type, length, plain_length, compression = header
        version = self._version
        if number != version.number:
            if not self._may_speak(number):
                return self._violated(f"protocol version {number}", None)
            version = self._version
        known = version.requests.get(type)
        if known is None:
            return self._refuse(header)
        operation, read, is_fixed = known
        # This says, faster, that ``Header.flaw`` would find nothing.
        if (
            compression
            or length != plain_length
            or length > (FIXED_BODY_MAX if is_fixed else self.request_max)
        ):
            return self._refuse(header)
        body = self._buffer.take(length)
        if body is None:
            return NEED_DATA
        state = self._next.get(operation)
        if state is not self._state:
            if state is None:
                return self._violated(
                    f"{operation.name} is not allowed now", version.not_understood
                )
            self._state, self._next = state, NEXT_STATE[state]
        try:
            request, correlation = read(body)
        except MalformedBodyError as error:
            return self._violated(f"{operation.name}: {error}", version.not_understood)
        return _new(Received, (request, correlation, operation, HEADER_SIZE + length, version))

    def answer(self, received: Received | ReceivedPlain, answer: WireAnswer | Failure) -> bytes:
        """Make the whole frame that answers a request. Answers go out in request order."""
        correlation, operation, version = received.correlation, received.operation, received.version
        if type(received) is ReceivedPlain and type(answer) is Appended:
            told = codec.encode_appended((correlation, answer.versions[0]))
            return HEADER.pack(version.number, ANSWER_TYPES[_WRITE], len(told), len(told), 0) + told
        body = version.encode_answer(answer, correlation)
        if body is None:
            if version.encode_conflict is not None and isinstance(answer, VersionConflict):
                body = version.encode_conflict(answer, correlation)
                return frame(CONFLICT_TYPES[operation], body, version=version.number)
            refused = answer if isinstance(answer, Failure) else failure_of(operation, answer)
            return _error_frame(refused, correlation, version)
        if len(body) > self._limits.max_frame_size:
            # Only a single batch can be so large, and only if a limit was lowered after it landed.
            detail = f"the answer has {len(body)} bytes; no client takes so many"
            unreadable = failure_of(operation, Unknown(detail))
            return _error_frame(unreadable, correlation, version)
        return frame(ANSWER_TYPES[operation], body, version=version.number)

    def _may_speak(self, number: int) -> bool:
        """Change over to another version, if there is one and the connection may."""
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

    def _refuse(self, header: Header) -> ProtocolViolation:
        """Say why a header ends the connection, and whether the client is told."""
        flaw = header.flaw(body_max=self._body_max(header.type))
        arrived = len(self._buffer) - HEADER_SIZE
        still_to_come = max(0, header.length - arrived)
        if flaw is not None:
            # One that is only too large was understood: its sender must hear that it was not
            # applied, or it would take the outcome for unknown and send it for ever.
            is_understood = not header.flaw(body_max=2**32)
            farewell = self._version.not_understood if is_understood else None
            return self._violated(flaw, farewell, still_to_come=still_to_come)
        reason = f"unknown message type {header.type}"
        return self._violated(reason, self._version.not_understood, still_to_come=still_to_come)

    def _violated(
        self, reason: str, farewell: bytes | None, *, still_to_come: int = 0
    ) -> ProtocolViolation:
        self._state, self._next = ConnectionState.BROKEN, NEXT_STATE[ConnectionState.BROKEN]
        self._buffer.clear()
        self._violation = ProtocolViolation(reason, farewell, still_to_come)
        return self._violation


def _error_frame(failure: Failure, correlation: bytes | None, version: ProtocolVersion) -> bytes:
    body_max = FIXED_BODY_MAX - version.error_bytes
    text = text_for(failure, body_max=body_max, has_correlation=correlation is not None)
    body = version.encode_error(failure.code, text, correlation)
    return frame(ERROR_TYPE, body, version=version.number)


class AnswerReceived(NamedTuple):
    """A whole answer."""

    answer: WireAnswer | Failure | NotUnderstood
    correlation: bytes | None
    """As echoed; None from a NotUnderstood, which echoes nothing. Compare it (rule P8)."""


class ClientConnection:
    """The client's side of one connection."""

    __slots__ = ("_buffer", "_decompress", "_flaw", "_limits", "_next", "_state", "_version")

    def __init__(self, limits: Limits, version: int = VERSION) -> None:
        """``version`` is one of ``CLIENT_VERSIONS``."""
        self._version = version
        self._decompress: Callable[[bytes, int], bytes] | None = None
        self._limits = limits
        self._buffer = FrameBuffer()
        self._state = ConnectionState.FRESH
        self._next = NEXT_STATE[ConnectionState.FRESH]
        self._flaw = ""

    @property
    def has_unread(self) -> bool:
        """True if bytes are left over: of the next answer, or unsolicited (rule P9)."""
        return len(self._buffer) > 0

    def request(self, request: WireRequest, correlation: bytes | None) -> bytes:
        """Make the whole frame of a request.

        Raises:
            RequestTooLargeError: larger than the protocol or ``max_request_size`` allows; split it.
            LocalProtocolError: the protocol cannot say it (a key twice, a number out of range,
                an iv that has not 12 bytes, Identify not first). Nothing was sent.
        """
        operation = operation_of(request)
        state = self._next.get(operation)
        if state is None:
            raise LocalProtocolError(
                f"{operation.name} cannot be sent on a {self._state.value} one"
            )
        try:
            body = codec.encode_request(request, correlation)
        except MalformedBodyError as error:
            raise LocalProtocolError(str(error)) from None
        if len(body) > codec.MANY_BYTES and isinstance(request, Write):
            events = sum(len(part.events) for part in request.parts)
            if events > EVENTS_MAX or len(request.parts) > AGGREGATES_MAX:
                raise RequestTooLargeError(
                    f"{events} events for {len(request.parts)} aggregates; {EVENTS_MAX} and "
                    f"{AGGREGATES_MAX} are allowed: split it"
                )
        is_fixed = operation in REQUESTS_FIXED
        body_max = FIXED_BODY_MAX if is_fixed else self._limits.max_request_size
        if len(body) > body_max:
            raise RequestTooLargeError(
                f"{operation.name} has {len(body)} bytes; {body_max} are allowed"
            )
        if state is not self._state:
            self._state, self._next = state, NEXT_STATE[state]
        return frame(operation, body, version=self._version)

    def receive(self, data: bytes | bytearray | memoryview) -> None:
        """Take bytes from the socket; they are copied, so the caller may reuse the buffer."""
        if self._state is not _BROKEN:
            self._buffer.receive(data)

    def next_answer(self, operation: Operation) -> AnswerReceived | Literal[NeedData.NEED_DATA]:
        """Take the next answer, which must be one to ``operation``.

        Raises:
            RemoteProtocolError: the answer cannot be trusted; close the connection. The outcome of
                a change is unknown. It stays so.
        """
        if self._state is _BROKEN:
            raise RemoteProtocolError(self._flaw)
        header = self._buffer.header()
        if header is None:
            return NEED_DATA
        version, type, length, plain_length, compression = header
        is_success = type == ANSWER_TYPES[operation]
        # Says, faster, that ``_flaw_of`` would find nothing.
        if (
            not is_success
            or version != self._version
            or compression
            or length != plain_length
            or length > FIXED_BODY_MAX
        ) and (flaw := self._flaw_of(header, operation)):
            raise self._broken(flaw)
        body = self._buffer.take(length)
        if body is None:
            return NEED_DATA
        try:
            if compression and self._decompress is not None:
                body = self._decompress(body, plain_length)
            if is_success:
                answered = _new(AnswerReceived, codec.decode_answer(operation, body))
                if operation is _IDENTIFY:
                    self._identified(answered.answer)
                return answered
            return self._answered(type, body, operation)
        except MalformedBodyError as error:
            raise self._broken(f"answer to {operation.name}: {error}") from None

    def _identified(self, answer: WireAnswer | Failure | NotUnderstood) -> None:
        """A node that showed its dictionary may compress from now on."""
        if isinstance(answer, Identified) and answer.dictionary is not None:
            self._decompress = decompressor(answer.dictionary)

    def _answered(self, type: int, body: bytes, operation: Operation) -> AnswerReceived:
        """What is no success."""
        if type == CONFLICT_TYPES.get(operation):
            return AnswerReceived(*codec.decode_conflict(body))
        if type == ERROR_TYPE:
            code, text, correlation = codec.decode_error(body)
            return AnswerReceived(answer_of(operation, failure_from(code, text)), correlation)
        codec.check_protocol_error(body)
        self._broken("the node could not read a request and closes the connection")
        return AnswerReceived(NotUnderstood(), None)

    def _flaw_of(self, header: Header, operation: Operation) -> str | None:
        if header.version != self._version:
            return f"an answer in protocol version {header.version}"
        known = {ANSWER_TYPES[operation], ERROR_TYPE, PROTOCOL_ERROR_TYPE}
        if self._version > VERSION:
            known.add(CONFLICT_TYPES.get(operation, ERROR_TYPE))
        if header.type not in known:
            return f"message type {header.type} in answer to {operation.name}"
        is_variable = header.type in ANSWERS_VARIABLE
        body_max = self._limits.max_frame_size if is_variable else FIXED_BODY_MAX
        may_compress = is_variable and self._decompress is not None
        return header.flaw(body_max=body_max, may_compress=may_compress)

    def _broken(self, flaw: str) -> RemoteProtocolError:
        self._state, self._next = _BROKEN, NEXT_STATE[_BROKEN]
        self._flaw = flaw
        self._buffer.clear()
        return RemoteProtocolError(flaw)
