"""Client-side request validation, shared by all ``Log`` implementations."""

from __future__ import annotations

from typing import Final

from landed.log.errors import LocalProtocolError, MalformedWriteError
from landed.log.protocol.codec import check_types, encode_request
from landed.log.protocol.msgpack_reader import MalformedBodyError
from landed.log.rules import Mutation, Read, ReadFilters, Request, Trim, Write

_UNFILTERED: Final = [*ReadFilters()[1:]]


def check_shape(mutation: Mutation) -> None:
    """Reject a structurally invalid request before sending it.

    Raises:
        MalformedWriteError: The request has no aggregates, or a part has no events.
        LocalProtocolError: The request contains the same aggregate twice.
    """
    if isinstance(mutation, Trim):
        return
    parts = mutation.parts
    if not parts:
        raise MalformedWriteError("The request contains no aggregates.", code=9002)
    if len(parts) > 1 and len({part.key for part in parts}) < len(parts):
        raise LocalProtocolError("The request contains the same aggregate twice.")
    if isinstance(mutation, Write):
        for part in mutation.parts:
            if not part.events and not part.only_expects:
                raise MalformedWriteError(
                    f"The write has no events for aggregate {part.key}.", code=2000
                )


def check_values(request: Request) -> None:
    """Reject values that the protocol cannot encode.

    Network clients detect these while encoding. An in-process engine would instead fail a whole
    group commit, or store values that a server rejects.

    Raises:
        LocalProtocolError: A value has the wrong type or is out of range.
    """
    try:
        check_types(request)
        if isinstance(request, Read):
            from_version, *others = request.filters
            if others == _UNFILTERED and from_version < 2**64:
                return  # fast path: nothing can be out of range
        if not isinstance(request, Write):
            encode_request(request, None)
            return
    except MalformedBodyError as error:
        raise LocalProtocolError(str(error)) from None
    # Checking the events directly is faster than encoding them.
    for part in request.parts:
        numbers = part.expected_version or 0
        for client_seq, event_seq, _, event_ms, type_major, type_minor, value, _ in part.events:
            numbers |= client_seq | event_seq | event_ms | type_major | type_minor
            if not isinstance(value, bytes):
                raise LocalProtocolError(
                    f"An event's value must be bytes, not {type(value).__name__}."
                )
        if numbers >= 2**64:
            raise LocalProtocolError(f"A number in the write to {part.key} exceeds 64 bits.")


def from_the_start(read: Read) -> Read:
    """Return the read with ``from_version`` 0 replaced by 1."""
    if read.filters.from_version > 0:
        return read
    return read._replace(filters=read.filters._replace(from_version=1))
