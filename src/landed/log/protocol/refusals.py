"""Conversion between the log's rejections and the protocol's error responses.

Codes that Landed servers never send remain a ``Failure``, which preserves the code.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, cast

import msgspec

from landed.log.protocol.messages import Failure, Operation, WireResponse
from landed.log.rules import (
    AggregateClosed,
    AggregateMissing,
    BelowFirstVersion,
    Busy,
    Misrouted,
    NoEvents,
    NotLeader,
    NotLoaded,
    Rejection,
    ReservedType,
    SequenceInFlight,
    SequenceJump,
    SequenceTaken,
    TooLarge,
    TrimBeyondEnd,
    Unknown,
    VersionConflict,
)

Fields = Mapping[str, object]

U64_MAX: Final = 2**64 - 1

_EVERYWHERE: Final[Mapping[type, int]] = {Busy: 11000, Misrouted: 9001}
_NOTHING_TO_ROUTE_BY: Final = 9002

_CODES: Final[Mapping[Operation, Mapping[type, int]]] = {
    Operation.WRITE: {
        NoEvents: 2000,
        ReservedType: 2001,
        SequenceTaken: 2002,
        VersionConflict: 2003,
        AggregateMissing: 2005,
        AggregateClosed: 2006,
        Unknown: 2008,
        NotLoaded: 2010,
        NotLeader: 2011,
        SequenceInFlight: 2013,
        SequenceJump: 2900,
        TooLarge: 2901,
        **_EVERYWHERE,
    },
    Operation.TRIM: {
        AggregateMissing: 3000,
        NotLoaded: 3001,
        Unknown: 3003,
        TrimBeyondEnd: 3004,
        NotLeader: 3005,
        **_EVERYWHERE,
    },
    Operation.DELETE: {
        AggregateMissing: 4000,
        VersionConflict: 4002,
        NotLoaded: 4003,
        Unknown: 4005,
        NotLeader: 4006,
        **_EVERYWHERE,
    },
    Operation.READ: {
        BelowFirstVersion: 1000,
        AggregateMissing: 1001,
        Unknown: 1004,
        NotLeader: 2011,
        **_EVERYWHERE,
    },
    Operation.DETAILS: {AggregateMissing: 7001, Unknown: 7002, NotLeader: 2011, **_EVERYWHERE},
    Operation.FEED: {Unknown: 1004, NotLeader: 2011, **_EVERYWHERE},
    Operation.PROBE: {Unknown: 1004, NotLeader: 2011, **_EVERYWHERE},
    Operation.WATCH: {Unknown: 8004, **_EVERYWHERE},
    Operation.LIST_ORGS: {Unknown: 5000, **_EVERYWHERE},
    Operation.LIST_TYPES: {Unknown: 5001, **_EVERYWHERE},
    Operation.LIST_AGGREGATES: {Unknown: 5002, **_EVERYWHERE},
    Operation.IDENTIFY: {**_EVERYWHERE},
}

VALUES: Final[Mapping[Operation, Mapping[int, Any]]] = {
    operation: {code: kind for kind, code in codes.items()} | {_NOTHING_TO_ROUTE_BY: Misrouted}
    for operation, codes in _CODES.items()
}
"""The rejection type for each error code, by operation."""

_SEQUENCES: Final = ("last_client_seq", "attempted_client_seq")
_FIELDS: Final[Mapping[type, tuple[str, ...]]] = {
    NoEvents: (),
    ReservedType: ("client_seq",),
    SequenceTaken: _SEQUENCES,
    SequenceInFlight: _SEQUENCES,
    SequenceJump: _SEQUENCES,
    TooLarge: ("size", "allowed", "detail"),
    VersionConflict: ("expected_version", "current_aggregate_version"),
    AggregateMissing: (),
    AggregateClosed: (),
    BelowFirstVersion: ("requested", "minimum_available"),
    TrimBeyondEnd: ("requested", "max_aggregate_version"),
    Misrouted: ("num_shards", "detail"),
    Busy: (),
    NotLeader: ("leader_address",),
    NotLoaded: ("detail",),
    Unknown: ("detail",),
}
"""The protocol names of each rejection's trailing fields.

Leading fields, such as the key, are not transmitted.
"""


JUMP_ALLOWED_BY: Final = (
    "If your writers use timestamps as sequences, set client_seq_jump_max=0 in the log's "
    "URL "
    "or with `landed log serve --set`."
)


def number_of(fields: Fields, name: str) -> int | None:
    """Return an unsigned 64-bit detail field, or ``None`` if it is missing or invalid.

    A missing field must not become 0, because the two lead to different retry actions (rule A3).
    """
    value = fields.get(name)
    if isinstance(value, int) and not isinstance(value, bool) and 0 <= value <= U64_MAX:
        return value
    return None


def text_of(fields: Fields, name: str) -> str | None:
    """Return a string detail field, or ``None`` if it is missing or not a string."""
    value = fields.get(name)
    return value if isinstance(value, str) else None


def failure_of(operation: Operation, response: WireResponse) -> Failure:
    """Convert a rejection to an error code and detail fields, omitting unknown values.

    Raises:
        TypeError: The response is not a valid rejection of this operation.
    """
    code = _CODES[operation].get(type(response))
    if code is None:
        raise TypeError(f"{type(response).__name__} is not a rejection of {operation.name}")
    if isinstance(response, Misrouted) and response.is_nothing:
        code = _NOTHING_TO_ROUTE_BY
    names = _FIELDS[type(response)]
    # An error response holds one conflict. Versions 4 and 5 have a message that lists all.
    details = response[:3] if isinstance(response, VersionConflict) else response
    values = details[len(details) - len(names) :]
    # An empty string is equivalent to a missing field.
    fields = {n: v for n, v in zip(names, values, strict=True) if v is not None and v != ""}
    if isinstance(response, SequenceJump):
        fields["detail"] = JUMP_ALLOWED_BY
    return Failure(code, fields)


def rejection_of(operation: Operation, failure: Failure) -> Rejection | Unknown | Failure:
    """Convert an error response to its rejection type, or return it unchanged if it has none."""
    kind = VALUES[operation].get(failure.code)
    if kind is None:
        return failure
    details = [_field(failure.fields, name) for name in _FIELDS[kind]]
    if kind is Misrouted:
        return Misrouted(failure.code == _NOTHING_TO_ROUTE_BY, *details)
    has_key = len(kind._fields) > len(details)
    return cast("Rejection | Unknown", kind(None, *details) if has_key else kind(*details))


def _field(fields: Fields, name: str) -> Any:
    if name == "detail":
        return text_of(fields, name) or ""
    if name == "leader_address":
        # An empty address also means that the leader is unknown.
        return text_of(fields, name) or None
    return number_of(fields, name)


# --- Error messages ---

_FREE_TEXT: Final = frozenset({"detail", "parse_error", "validation_error", "compilation_error"})
"""Human-readable fields, which may be truncated. A truncated address would be misleading."""


def _room(failure: Failure, body_max: int, *, has_correlation: bool) -> int:
    """Return the bytes left after the array header, correlation ID, code and string header."""
    return body_max - 1 - (18 if has_correlation else 1) - (3 if failure.code < 2**16 else 5) - 3


def text_for(failure: Failure, *, body_max: int, has_correlation: bool) -> str:
    """Return an error frame's message as compact JSON, truncated to fit.

    There is no whitespace, because the published Rust client searches for the exact bytes
    ``"leader_address":"``. Free text is truncated first, and then whole fields are dropped. The
    result is valid JSON unless the failure has a non-JSON message.
    """
    room = _room(failure, body_max, has_correlation=has_correlation)
    fields = {name: _printable(value) for name, value in failure.fields.items()}
    if not fields and failure.text:
        return str(_printable(failure.text)).encode()[:room].decode(errors="ignore")
    encoded = msgspec.json.encode(fields)
    while len(encoded) > room:
        _shorten(fields, len(encoded) - room)
        encoded = msgspec.json.encode(fields)
    return encoded.decode()


def _printable(value: object) -> object:
    """Replace characters that UTF-8 cannot encode, such as surrogates in file names."""
    return value.encode(errors="replace").decode() if isinstance(value, str) else value


def _shorten(fields: dict[str, object], excess: int) -> None:
    """Truncate the longest free-text field, or drop the longest field if there is none."""
    texts = {
        name: value
        for name, value in fields.items()
        if name in _FREE_TEXT and isinstance(value, str) and value
    }
    if texts:
        name = max(texts, key=lambda name: len(texts[name]))
        # A character takes at most six bytes of JSON, so this never removes too much.
        fields[name] = texts[name][: -(excess // 6 + 1)]
        return
    del fields[max(fields, key=lambda name: len(msgspec.json.encode(fields[name])) + len(name))]


def failure_from(code: int, text: str) -> Failure:
    """Parse an error frame's message. The code is kept even if it is not JSON (rule A4)."""
    try:
        fields = msgspec.json.decode(text)
    except (msgspec.DecodeError, RecursionError):
        fields = None
    if isinstance(fields, dict):
        return Failure(code, fields)
    return Failure(code, {}, text)
