"""What this process refuses by itself, the same for every ``Log``."""

from __future__ import annotations

from typing import Final

from landed.log.errors import LocalProtocolError, MalformedWriteError
from landed.log.protocol.codec import check_types, encode_request
from landed.log.protocol.msgpack_reader import MalformedBodyError
from landed.log.rules import Mutation, Read, ReadFilters, Request, Trim, Write

_UNFILTERED: Final = [*ReadFilters()[1:]]


def check_shape(mutation: Mutation) -> None:
    """Refuse a change that no log would take, before anything is sent.

    Raises:
        MalformedWriteError: no aggregate, or no event for one of them; change the request.
        LocalProtocolError: an aggregate named twice, which the protocol cannot say.
    """
    if isinstance(mutation, Trim):
        return
    parts = mutation.parts
    if not parts:
        raise MalformedWriteError("it names no aggregate", code=9002)
    if len(parts) > 1 and len({part.key for part in parts}) < len(parts):
        raise LocalProtocolError("it names an aggregate twice")
    if isinstance(mutation, Write):
        for part in mutation.parts:
            if not part.events and not part.only_expects:
                raise MalformedWriteError(f"no event for {part.key}", code=2000)


def check_values(request: Request) -> None:
    """Refuse values that the protocol cannot say: of another kind, or out of range.

    Over a wire, encoding does that. An engine in this process would find them while it commits,
    together with what others have in the same group, or would keep what no node ever takes.

    Raises:
        LocalProtocolError: the first such value.
    """
    try:
        check_types(request)
        if isinstance(request, Read):
            from_version, *others = request.filters
            if others == _UNFILTERED and from_version < 2**64:
                return  # nearly all of them: encoding would find nothing
        if not isinstance(request, Write):
            encode_request(request, None)
            return
    except MalformedBodyError as error:
        raise LocalProtocolError(str(error)) from None
    # Events are not encoded, which would take longer than to look for what only encoding finds.
    for part in request.parts:
        numbers = part.expected_version or 0
        for client_seq, event_seq, _, event_ms, type_major, type_minor, value, _ in part.events:
            numbers |= client_seq | event_seq | event_ms | type_major | type_minor
            if not isinstance(value, bytes):
                raise LocalProtocolError("an event's value is bytes that cannot change")
        if numbers >= 2**64:
            raise LocalProtocolError(f"a number of {part.key} has more than 64 bits")


def from_the_start(read: Read) -> Read:
    """Map a raw version 0 to 1, as clients do."""
    if read.filters.from_version > 0:
        return read
    return read._replace(filters=read.filters._replace(from_version=1))
