"""The MessagePack schema of every message.

Each field type has a type for msgspec and a fallback decoder. Both produce the same tuples, lists
and dicts, in wire order.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Annotated, Any, Final, NamedTuple
from uuid import UUID

from msgspec import Meta

from landed.log.limits import AGGREGATES_MAX
from landed.log.protocol.msgpack_reader import Cursor, MalformedBodyError
from landed.log.rules import events


class FieldType(NamedTuple):
    """The schema of one value in a body."""

    name: str
    fast: Any
    """The type for msgspec.

    It is too lenient, so the codec verifies the result by re-encoding it.
    """
    read: Callable[[Cursor], Any]
    """The fallback decoder, which accepts every valid encoding."""


_FastIdBytes = Annotated[bytes, Meta(min_length=16, max_length=16)]


def _number(name: str, fast: Any, bits: int) -> FieldType:
    def read(cursor: Cursor) -> int:
        value = cursor.integer()
        if value >> bits:
            raise MalformedBodyError(f"{value} does not fit {bits} bits")
        return value

    return FieldType(name, fast, read)


def _iv(cursor: Cursor) -> bytes:
    data = cursor.payload()
    if len(data) != 12:
        raise MalformedBodyError("an iv must have 12 bytes")
    return data


U8: Final = _number("u8", Annotated[int, Meta(ge=0, le=2**8 - 1)], 8)
U32: Final = _number("u32", Annotated[int, Meta(ge=0, le=2**32 - 1)], 32)
U64: Final = _number("u64", events.U64, 64)
ID: Final = FieldType("u128", UUID, Cursor.id)
_ID_BYTES: Final = FieldType("u128", _FastIdBytes, Cursor.id_bytes)
BOOL: Final = FieldType("bool", bool, Cursor.flag)
TEXT: Final = FieldType("string", str, Cursor.text)
BYTES: Final = FieldType("bytes", bytes, Cursor.payload)
IV: Final = FieldType("12 bytes", events.Iv, _iv)
BYTE_LIST: Final = FieldType("list of u8", list[U8.fast], Cursor.byte_list)  # type: ignore[name-defined]  # built at run time


def maybe(shape: FieldType) -> FieldType:
    """Return the schema of a nullable value."""
    return FieldType(
        shape.name + "?",
        shape.fast | None,
        lambda cursor: None if cursor.is_nil() else shape.read(cursor),
    )


def list_of(shape: FieldType) -> FieldType:
    """Return the schema of a homogeneous array.

    msgspec decodes it as a list, because it would preallocate a tuple of the untrusted length.
    """
    item_type, read_item = shape.fast, shape.read
    return FieldType(
        "list of " + shape.name,
        list[item_type],  # type: ignore[valid-type]  # built at run time
        lambda cursor: [read_item(cursor) for _ in range(cursor.array())],
    )


def map_of(key: FieldType, value: FieldType) -> FieldType:
    """Return the schema of a map with at most ``AGGREGATES_MAX`` unique keys (rule M9)."""
    key_type, value_type = key.fast, value.fast

    def read(cursor: Cursor) -> dict[Any, Any]:
        entries: dict[Any, Any] = {}
        if (count := cursor.map()) > AGGREGATES_MAX:
            raise MalformedBodyError(f"{count} aggregates in one request")
        for _ in range(count):
            name = key.read(cursor)
            if name in entries:
                raise MalformedBodyError("a key occurs twice")
            entries[name] = value.read(cursor)
        return entries

    return FieldType(
        f"map of {key.name} to {value.name}",
        Annotated[dict[key_type, value_type], Meta(max_length=AGGREGATES_MAX)],  # type: ignore[valid-type]  # built at run time
        read,
    )


def struct(name: str, *fields: tuple[str, FieldType], optional_last: int = 0) -> FieldType:
    """Return the schema of an array of fields. The last ``optional_last`` may be missing."""
    shapes = [shape for _, shape in fields]
    at_least, at_most = len(shapes) - optional_last, len(shapes)

    def read(cursor: Cursor) -> tuple[Any, ...]:
        count = cursor.array()
        if not at_least <= count <= at_most:
            raise MalformedBodyError(f"{name} has {at_most} fields, not {count}")
        found = [shape.read(cursor) for shape in shapes[:count]]
        return (*found, *[None] * (at_most - count))

    fast = tuple[tuple(shape.fast for shape in shapes)]  # type: ignore[misc,valid-type]  # built at run time
    return FieldType(name, fast, read)


# --- Shared structures -----------------------------------------------------------------------------

CORRELATION: Final = ("correlation_id", maybe(_ID_BYTES))

KEY: Final = struct(
    "AggregateKey",
    ("org_id", _ID_BYTES),
    ("aggregate_type_id", _ID_BYTES),
    ("aggregate_id", _ID_BYTES),
)


_EVENT: Final = struct(
    "WireEvent",
    ("client_seq", U64),
    ("event_seq", U64),
    ("event_id", maybe(ID)),
    ("event_timestamp", U64),
    ("event_type_major", U64),
    ("event_type_minor", U64),
    ("event_value", BYTES),
    ("iv", maybe(IV)),
    optional_last=1,
)

# msgspec builds ``Event`` objects directly.
EVENT: Final = FieldType(
    "WireEvent", events.Event, lambda cursor: events.Event._make(_EVENT.read(cursor))
)

EVENTS: Final = list_of(EVENT)

BATCH: Final = struct(
    "EventBatch",
    ("aggregate_version", U64),
    ("client_id", ID),
    ("user_id", maybe(ID)),
    ("server_timestamp", U64),
    ("events", EVENTS),
)

FILTERS: Final = struct(
    "ReadFilters",
    ("from_aggregate_version", U64),
    ("to_aggregate_version", maybe(U64)),
    ("include_event_types", maybe(list_of(U64))),
    ("exclude_client_id", maybe(ID)),
    ("include_client_id", maybe(ID)),
    ("exclude_user_id", maybe(ID)),
    ("include_user_id", maybe(ID)),
    ("min_server_timestamp", maybe(U64)),
    ("max_server_timestamp", maybe(U64)),
    ("min_client_seq", maybe(U64)),
    ("max_client_seq", maybe(U64)),
    ("min_event_timestamp", maybe(U64)),
    ("max_event_timestamp", maybe(U64)),
    ("min_event_seq", maybe(U64)),
    ("max_event_seq", maybe(U64)),
)

WRITE_PART: Final = struct(
    "SingleAggregateWrite",
    ("events", EVENTS),
    ("allow_create", BOOL),
    ("expected_version", maybe(U64)),
    ("enforce_client_idempotency", BOOL),
)

DELETE_PART: Final = struct(
    "SingleAggregateDelete",
    ("allow_recreate", BOOL),
    ("allow_sequence_continuation", BOOL),
    ("expected_version", maybe(U64)),
)

# --- Requests -----------------------------------------------------------------------------------

DETAILS_REQUEST: Final = struct("AggregateDetailsRequest", CORRELATION, ("aggregate_key", KEY))

READ_REQUEST: Final = struct(
    "ReadRequest", CORRELATION, ("aggregate_key", KEY), ("filters", FILTERS)
)

WRITE_REQUEST: Final = struct(
    "WriteRequest",
    CORRELATION,
    # Decoded as bytes, which are the key of the client ID cache.
    ("client_id", _ID_BYTES),
    ("user_id", maybe(ID)),
    ("writes", map_of(KEY, WRITE_PART)),
)

_PlainEvent = tuple[
    events.U64, events.U64, _FastIdBytes | None, events.U64, events.U64, events.U64, bytes, events.Iv | None
]  # fmt: skip
_PlainPart = tuple[tuple[_PlainEvent], bool, events.U64 | None, bool]
_PlainKey = tuple[_FastIdBytes, _FastIdBytes, _FastIdBytes]
_OnePart = Annotated[dict[_PlainKey, _PlainPart], Meta(min_length=1, max_length=1)]
PlainWriteRequest = tuple[_FastIdBytes | None, _FastIdBytes, UUID | None, _OnePart]
"""The msgspec type of a ``WRITE_REQUEST`` with a single event."""

TRIM_REQUEST: Final = struct(
    "TrimStartRequest",
    CORRELATION,
    ("aggregate_key", KEY),
    ("keep_from_aggregate_version", U64),
    ("client_id", ID),
    ("user_id", maybe(ID)),
)

DELETE_REQUEST: Final = struct(
    "DeleteRequest",
    CORRELATION,
    ("client_id", ID),
    ("user_id", maybe(ID)),
    ("deletes", map_of(KEY, DELETE_PART)),
)

IDENTIFY_REQUEST: Final = struct(
    "IdentifyRequest",
    CORRELATION,
    ("public_key", maybe(TEXT)),
    ("nonce", maybe(TEXT)),
    ("signature", maybe(TEXT)),
    ("api_key", maybe(TEXT)),
    ("known_dict_sha256", maybe(TEXT)),
    optional_last=1,
)

_PAGE_OF: Final = (CORRELATION, ("shard_id", U64))
_ORG: Final = ("org_id", maybe(ID))
_CURSOR: Final = ("cursor", maybe(U64))
WATCH_REQUEST: Final = struct(
    "WatchRequest",
    CORRELATION,
    ("requested_latency_ms", maybe(U64)),
    ("shard_id", maybe(U64)),
    ("orgs", maybe(list_of(ID))),
    ("aggregate_types", maybe(list_of(ID))),
    ("aggregates", maybe(list_of(ID))),
    ("operation_types", maybe(list_of(U8))),
)
LIST_ORGS_REQUEST: Final = struct("ListOrgsRequest", *_PAGE_OF, _CURSOR)
LIST_TYPES_REQUEST: Final = struct("ListAggregateTypesRequest", *_PAGE_OF, _ORG, _CURSOR)
LIST_AGGREGATES_REQUEST: Final = struct(
    "ListAggregatesRequest", *_PAGE_OF, _ORG, ("aggregate_type_id", maybe(ID)), _CURSOR
)

FEED_REQUEST: Final = struct(
    "FeedRequest", CORRELATION, ("after", U64), ("limit", U64), ("wait_ms", U64)
)

PROBE_REQUEST: Final = struct("ProbeRequest", CORRELATION)

# --- Responses ---

DETAILS_RESPONSE: Final = struct(
    "AggregateDetailsResponse",
    CORRELATION,
    ("min_aggregate_version", U64),
    ("max_aggregate_version", U64),
    ("max_event_seq", U64),
    ("is_deleted", BOOL),
    ("allow_recreate", BOOL),
    ("allow_sequence_continuation", BOOL),
    ("last_server_timestamp", U64),
    ("last_client_id", ID),
    ("last_user_id", maybe(ID)),
)

READ_RESPONSE: Final = struct(
    "ReadResponse",
    CORRELATION,
    ("event_batches", list_of(BATCH)),
    ("next_aggregate_version", maybe(U64)),
)

WRITE_RESPONSE: Final = struct("WriteResponse", CORRELATION, ("max_aggregate_version", maybe(U64)))

TRIM_RESPONSE: Final = struct("TrimStartResponse", CORRELATION)

DELETE_RESPONSE: Final = struct("DeleteResponse", CORRELATION)

PROTOCOL_ERROR: Final = struct("ProtocolErrorResponse")

ERROR_RESPONSE: Final = struct(
    "ErrorResponse", CORRELATION, ("error_code", U32), ("error_message", TEXT)
)

CONFLICT_RESPONSE: Final = struct(
    "ConflictResponse",
    CORRELATION,
    ("conflicts", list_of(struct("Conflict", ("key", KEY), ("expected", U64), ("current", U64)))),
)

IDENTIFY_RESPONSE: Final = struct(
    "IdentifyResponse",
    CORRELATION,
    ("client_id", maybe(ID)),
    ("access_level", maybe(U8)),
    ("compression_dict_sha256", maybe(TEXT)),
    ("compression_dict_bytes", maybe(BYTE_LIST)),
    optional_last=2,
)

_NEXT: Final = ("next_cursor", maybe(U64))
_WATCH_EVENT: Final = struct(
    "WatchEvent",
    ("org_id", _ID_BYTES),
    ("aggregate_type_id", _ID_BYTES),
    ("aggregate_id", _ID_BYTES),
    ("operation", U8),
    ("from_aggregate_version", maybe(U64)),
    ("to_aggregate_version", maybe(U64)),
    ("keep_from_aggregate_version", maybe(U64)),
)
WATCH_RESPONSE: Final = struct("WatchResponse", ("events", list_of(_WATCH_EVENT)))
LIST_ORGS_RESPONSE: Final = struct(
    "ListOrgsResponse", CORRELATION, ("orgs", list_of(struct("OrgItem", ("org_id", ID)))), _NEXT
)
_TYPE_ITEM: Final = struct("TypeItem", ("org_id", ID), ("aggregate_type_id", ID))
LIST_TYPES_RESPONSE: Final = struct(
    "ListAggregateTypesResponse", CORRELATION, ("aggregate_types", list_of(_TYPE_ITEM)), _NEXT
)
_STATISTICS: Final = (
    "event_batch_count",
    "min_event_timestamp",
    "max_event_timestamp",
    "min_aggregate_version",
    "max_aggregate_version",
    "min_event_seq",
    "max_event_seq",
    "min_server_timestamp",
    "max_server_timestamp",
    "compressed_size",
    "uncompressed_size",
)
LISTED_AGGREGATE: Final = struct(
    "AggregateItem",
    ("is_deleted", BOOL),
    ("org_id", _ID_BYTES),
    ("aggregate_type_id", _ID_BYTES),
    ("aggregate_id", _ID_BYTES),
    *[(name, U64) for name in _STATISTICS],
)
LIST_AGGREGATES_RESPONSE: Final = struct(
    "ListAggregatesResponse", CORRELATION, ("aggregates", list_of(LISTED_AGGREGATE)), _NEXT
)

FEED_ENTRY: Final = struct(
    "FeedEntry",
    ("position", U64),
    ("aggregate_key", KEY),
    ("kind", U8),
    ("version", U64),
    ("batch", maybe(BATCH)),
)

FEED_RESPONSE: Final = struct(
    "FeedResponse",
    CORRELATION,
    ("entries", list_of(FEED_ENTRY)),
    ("next_after", U64),
    ("is_at_end", BOOL),
)

PROBE_RESPONSE: Final = struct(
    "ProbeResponse", CORRELATION, ("log_id", ID), ("restore_epoch", U64), ("position", U64)
)
