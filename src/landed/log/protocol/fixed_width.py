"""The untagged, little-endian, fixed-width encoding of protocol versions 2 and 4."""

from __future__ import annotations

from collections.abc import Callable
from struct import Struct
from typing import Any, Final, NamedTuple
from uuid import UUID

from landed.log.limits import AGGREGATES_MAX, EVENTS_MAX
from landed.log.model import Appended, Deleted, Details, Event, Page, Trimmed, VersionConflict
from landed.log.protocol import packing
from landed.log.protocol.fields import MalformedBodyError
from landed.log.protocol.messages import (
    Changes,
    Identified,
    ListAggregates,
    ListedAggregates,
    ListedOrgs,
    ListedTypes,
    ListOrgs,
    ListTypes,
    Operation,
)


class Body:
    """A sequential reader of a message body. It checks every length before allocating memory."""

    __slots__ = ("_at", "_data", "_elements")

    def __init__(self, data: bytes) -> None:
        self._data = data
        self._at = 0
        self._elements = 0

    def take(self, size: int) -> bytes:
        """Consume and return ``size`` bytes."""
        end = self._at + size
        if end > len(self._data):
            raise MalformedBodyError("The message body ends too early, in the middle of a value.")
        data = self._data[self._at : end]
        self._at = end
        return data

    def count(self) -> int:
        """Read and return the 8-byte length that precedes a variable-length field.

        Raises ``MalformedBodyError`` if the length exceeds the bytes left in the message.
        """
        count = int.from_bytes(self.take(8), "little")
        if count > len(self._data) - self._at:
            raise MalformedBodyError(
                f"The message declares {count} elements, more than the body holds. "
                "It is truncated or corrupt."
            )
        return count

    def elements(self) -> int:
        """Read and return the length of a list.

        All lists in one message may have at most ``EVENTS_MAX`` elements in total, because elements
        are slow to decode.
        """
        count = self.count()
        self._elements += count
        if self._elements > EVENTS_MAX:
            raise MalformedBodyError(
                f"The message is too large: it has {self._elements} events in one request. "
                f"The limit is {EVENTS_MAX}."
            )
        return count


class Form(NamedTuple):
    """A pair of functions that decode and encode one field type in the fixed-width format."""

    read: Callable[[Body], Any]
    write: Callable[[bytearray, Any], None]


def _number(layout: str) -> Form:
    form = Struct(layout)
    return Form(
        lambda body: form.unpack(body.take(form.size))[0],
        lambda out, value: out.extend(form.pack(value)),
    )


def _read_flag(body: Body) -> bool:
    byte = body.take(1)[0]
    if byte > 1:
        raise MalformedBodyError(f"A boolean field in the message is neither 0 nor 1, but {byte}.")
    return byte == 1


def _write_bytes(out: bytearray, value: Any) -> None:
    out += len(value).to_bytes(8, "little") + bytes(value)


def _read_text(body: Body) -> str:
    try:
        return body.take(body.count()).decode()
    except UnicodeDecodeError:
        raise MalformedBodyError("A string in the message is not UTF-8.") from None


U32 = _number("<I")
U64 = _number("<Q")
FLAG = Form(_read_flag, lambda out, value: out.append(value))
ID = Form(
    lambda body: UUID(bytes=body.take(16)[::-1]), lambda out, value: out.extend(value.bytes[::-1])
)
ID_BYTES = Form(lambda body: body.take(16)[::-1], lambda out, value: out.extend(value[::-1]))
DATA = Form(lambda body: body.take(body.count()), _write_bytes)
TEXT = Form(_read_text, lambda out, value: _write_bytes(out, value.encode()))
IV = Form(lambda body: body.take(12), lambda out, value: out.extend(value))
# Access levels start at 0 here, and at 1 in versions 3 and 5.
ACCESS_LEVEL = Form(lambda body: U32.read(body) + 1, lambda out, value: U32.write(out, value - 1))


def maybe(form: Form) -> Form:
    """Return the decoder and encoder for a field that may be ``None``."""

    def write(out: bytearray, value: Any) -> None:
        out.append(value is not None)
        if value is not None:
            form.write(out, value)

    return Form(lambda body: form.read(body) if _read_flag(body) else None, write)


def list_of(form: Form) -> Form:
    """Return the decoder and encoder for a list, which is stored as its length and its elements."""

    def write(out: bytearray, values: Any) -> None:
        out += len(values).to_bytes(8, "little")
        for value in values:
            form.write(out, value)

    return Form(lambda body: [form.read(body) for _ in range(body.elements())], write)


def struct(*forms: Form, make: Callable[[Any], Any] = tuple) -> Form:
    """Return the decoder and encoder for a record whose fields are stored one after another."""

    def write(out: bytearray, values: Any) -> None:
        for form, value in zip(forms, values, strict=True):
            form.write(out, value)

    return Form(lambda body: make([form.read(body) for form in forms]), write)


def map_of(key: Form, value: Form) -> Form:
    """Return the decoder for a map field in a request.

    The accompanying encoder raises ``NotImplementedError``, because no response contains a map.
    """

    def read(body: Body) -> dict[Any, Any]:
        if (count := body.count()) > AGGREGATES_MAX:
            raise MalformedBodyError(
                f"The message is too large: it has {count} aggregates in one request. "
                f"The limit is {AGGREGATES_MAX}."
            )
        entries = {key.read(body): value.read(body) for _ in range(count)}
        if len(entries) < count:
            raise MalformedBodyError("An aggregate key occurs twice in the message.")
        return entries

    def write(out: bytearray, values: Any) -> None:
        raise NotImplementedError

    return Form(read, write)


CORRELATION = maybe(ID_BYTES)
KEY = struct(ID_BYTES, ID_BYTES, ID_BYTES)
EVENT = struct(U64, U64, maybe(ID), U64, U64, U64, DATA, maybe(IV), make=Event._make)
BATCH = struct(U64, ID, maybe(ID), U64, list_of(EVENT))
FILTERS = struct(U64, maybe(U64), maybe(list_of(U64)), *[maybe(ID)] * 4, *[maybe(U64)] * 8)
WRITE_PART = struct(list_of(EVENT), FLAG, maybe(U64), FLAG)
DELETE_PART = struct(FLAG, FLAG, maybe(U64))

PAGE_OF = (CORRELATION, U64)
CURSOR = maybe(U64)

_REQUESTS: Final = {
    Operation.DETAILS: (struct(CORRELATION, KEY), packing.details_request),
    Operation.READ: (struct(CORRELATION, KEY, FILTERS), packing.read_request),
    Operation.WRITE: (
        struct(CORRELATION, ID_BYTES, maybe(ID), map_of(KEY, WRITE_PART)),
        packing.write_request,
    ),
    Operation.TRIM: (struct(CORRELATION, KEY, U64, ID, maybe(ID)), packing.trim_request),
    Operation.DELETE: (
        struct(CORRELATION, ID, maybe(ID), map_of(KEY, DELETE_PART)),
        packing.delete_request,
    ),
    Operation.WATCH: (
        struct(
            CORRELATION, CURSOR, CURSOR, *[maybe(list_of(ID))] * 3, maybe(list_of(_number("<B")))
        ),
        packing.watch_request,
    ),
    Operation.LIST_ORGS: (struct(*PAGE_OF, CURSOR), packing.list_request(ListOrgs)),
    Operation.LIST_TYPES: (struct(*PAGE_OF, maybe(ID), CURSOR), packing.list_request(ListTypes)),
    Operation.LIST_AGGREGATES: (
        struct(*PAGE_OF, maybe(ID), maybe(ID), CURSOR),
        packing.list_request(ListAggregates),
    ),
    Operation.IDENTIFY: (struct(CORRELATION, *[maybe(TEXT)] * 5), packing.identify_request),
}
_RESPONSES: Final[dict[type, Form]] = {
    Details: struct(CORRELATION, U64, U64, U64, FLAG, FLAG, FLAG, U64, ID, maybe(ID)),
    Page: struct(CORRELATION, list_of(BATCH), maybe(U64)),
    Appended: struct(CORRELATION, maybe(U64)),
    Trimmed: struct(CORRELATION),
    Deleted: struct(CORRELATION),
    Changes: struct(list_of(struct(*[ID_BYTES] * 3, _number("<B"), *[maybe(U64)] * 3))),
    ListedOrgs: struct(CORRELATION, list_of(struct(ID)), CURSOR),
    ListedTypes: struct(CORRELATION, list_of(struct(ID, ID)), CURSOR),
    ListedAggregates: struct(
        CORRELATION, list_of(struct(FLAG, *[ID_BYTES] * 3, *[U64] * 11)), CURSOR
    ),
    Identified: struct(CORRELATION, maybe(ID), maybe(ACCESS_LEVEL), maybe(TEXT), maybe(DATA)),
}
_ERROR: Final = struct(CORRELATION, U32, TEXT)
_CONFLICTS: Final = struct(CORRELATION, list_of(struct(KEY, U64, U64)))


def _reader(
    form: Form, build: Callable[[Any], packing.Decoded]
) -> Callable[[bytes], packing.Decoded]:
    read = form.read
    return lambda data: build(read(Body(data)))


REQUEST_READERS: Final = {
    operation: _reader(form, build) for operation, (form, build) in _REQUESTS.items()
}
"""The request decoder for each operation."""


def encode_response(response: Any, correlation: bytes | None) -> bytes | None:
    """Encode the body of a success response. Return ``None`` for any other response."""
    form = _RESPONSES.get(type(response))
    if form is None:
        return None
    return _encode(form, packing.ELEMENTS[type(response)](response, correlation))


def encode_error(code: int, text: str, correlation: bytes | None) -> bytes:
    """Encode the body of an error response. The caller must shorten ``text`` to fit a frame."""
    return _encode(_ERROR, (correlation, code, text))


def encode_conflict(conflict: VersionConflict, correlation: bytes | None) -> bytes:
    """Encode the body of a version conflict response, which lists each conflicting aggregate."""
    return _encode(_CONFLICTS, packing.conflict_elements(conflict, correlation))


def _encode(form: Form, elements: tuple[Any, ...]) -> bytes:
    out = bytearray()
    form.write(out, elements)
    return bytes(out)
