"""Which number stands for which of the log's refusals, and the other way round.

Only the numbers that this product sends itself have a value; every other one stays a Failure, so
that its number is not lost. The text of an error frame is made and read here as well.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, cast

import msgspec

from landed.log.protocol.messages import Failure, Operation, WireAnswer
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
"""What each number stands for in answer to an operation: this product's own refusals."""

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
"""What travels of each refusal: the protocol's names of its last fields. A field before them, such as
the key at fault, stays here."""


JUMP_ALLOWED_BY: Final = (
    "client_seq_jump_max=0 lifts this bound, for writers that number by the clock: an option of the log's "
    "URL, or landed serve --set"
)


def number_of(fields: Fields, name: str) -> int | None:
    """Take an unsigned 64-bit number out of detail fields.

    Returns:
        None if it is missing or anything else, never 0: "the highest sequence is 0" and "the node
        did not say" lead to different moves (rule A3).
    """
    value = fields.get(name)
    if isinstance(value, int) and not isinstance(value, bool) and 0 <= value <= U64_MAX:
        return value
    return None


def text_of(fields: Fields, name: str) -> str | None:
    """Take a string out of detail fields; None if it is missing or anything else."""
    value = fields.get(name)
    return value if isinstance(value, str) else None


def failure_of(operation: Operation, answer: WireAnswer) -> Failure:
    """Give a refusal its number and its detail fields. What is not known is left out.

    Raises:
        TypeError: it is a success, or no answer to such an operation; that is a bug.
    """
    code = _CODES[operation].get(type(answer))
    if code is None:
        raise TypeError(f"{type(answer).__name__} is no refusal of {operation.name}")
    if isinstance(answer, Misrouted) and answer.is_nothing:
        code = _NOTHING_TO_ROUTE_BY
    names = _FIELDS[type(answer)]
    # An error tells of one conflict; versions 4 and 5 have a message for all of them.
    told = answer[:3] if isinstance(answer, VersionConflict) else answer
    values = told[len(told) - len(names) :]
    # An empty text says no more than a missing one.
    fields = {n: v for n, v in zip(names, values, strict=True) if v is not None and v != ""}
    if isinstance(answer, SequenceJump):
        fields["detail"] = JUMP_ALLOWED_BY
    return Failure(code, fields)


def answer_of(operation: Operation, failure: Failure) -> Rejection | Unknown | Failure:
    """Turn a number into the refusal it stands for in answer to this operation.

    Returns:
        The failure itself where there is no such refusal; ``codes.error_of`` knows what to do.
    """
    kind = VALUES[operation].get(failure.code)
    if kind is None:
        return failure
    told = [_field(failure.fields, name) for name in _FIELDS[kind]]
    if kind is Misrouted:
        return Misrouted(failure.code == _NOTHING_TO_ROUTE_BY, *told)
    has_key = len(kind._fields) > len(told)
    return cast("Rejection | Unknown", kind(None, *told) if has_key else kind(*told))


def _field(fields: Fields, name: str) -> Any:
    if name == "detail":
        return text_of(fields, name) or ""
    if name == "leader_address":
        # An unknown leader is an empty object; an empty address says no more.
        return text_of(fields, name) or None
    return number_of(fields, name)


# --- The text of an error frame -------------------------------------------------------------------

_FREE_TEXT: Final = frozenset({"detail", "parse_error", "validation_error", "compilation_error"})
"""Fields that only people read, and which may therefore be cut. A cut address would mislead."""


def _room(failure: Failure, body_max: int, *, has_correlation: bool) -> int:
    """What the envelope leaves: array header, correlation id or nil, code, header of the text."""
    return body_max - 1 - (18 if has_correlation else 1) - (3 if failure.code < 2**16 else 5) - 3


def text_for(failure: Failure, *, body_max: int, has_correlation: bool) -> str:
    """Write the text of an error frame: compact JSON, cut to fit.

    The published Rust client looks for ``"leader_address":"`` byte for byte, so no blanks. Free
    text is cut where it is too long; should that not do, fields that only people need go first
    and the rest after them. The result is valid JSON unless the failure came with other text.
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
    """Replace what UTF-8 cannot say, such as undecodable bytes in a file's name."""
    return value.encode(errors="replace").decode() if isinstance(value, str) else value


def _shorten(fields: dict[str, object], excess: int) -> None:
    """Cut the longest free text, or drop the longest field if none is left."""
    texts = {
        name: value
        for name, value in fields.items()
        if name in _FREE_TEXT and isinstance(value, str) and value
    }
    if texts:
        name = max(texts, key=lambda name: len(texts[name]))
        # A character takes six bytes of JSON at most: this cuts too little, never too much.
        fields[name] = texts[name][: -(excess // 6 + 1)]
        return
    del fields[max(fields, key=lambda name: len(msgspec.json.encode(fields[name])) + len(name))]


def failure_from(code: int, text: str) -> Failure:
    """Read an error frame. Text that is no JSON object never hides the code (rule A4)."""
    try:
        fields = msgspec.json.decode(text)
    except (msgspec.DecodeError, RecursionError):
        fields = None
    if isinstance(fields, dict):
        return Failure(code, fields)
    return Failure(code, {}, text)
