"""Conversion between messages and plain tuples in wire order, with semantic validation."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import lru_cache
from typing import Any, Final
from uuid import UUID

from landed.log.ids import AggregateKey, ClientId
from landed.log.model import (
    Appended,
    Batch,
    Delete,
    Deleted,
    DeletePart,
    Details,
    FeedEntry,
    FeedKind,
    FeedPage,
    FeedRead,
    GetDetails,
    Page,
    Part,
    Read,
    ReadFilters,
    Trim,
    Trimmed,
    VersionConflict,
    Write,
)
from landed.log.protocol.fields import MalformedBodyError
from landed.log.protocol.messages import (
    AccessLevel,
    Changes,
    Identified,
    Identify,
    ListAggregates,
    ListedAggregate,
    ListedAggregates,
    ListedOrgs,
    ListedTypes,
    ListOrgs,
    ListTypes,
    Probe,
    ProbedLog,
    WatchChanges,
    WireRequest,
)

Correlation = bytes | None
Decoded = tuple[WireRequest, Correlation]

# Hot paths bypass the named tuple constructor, which takes as long as decoding the bytes.
_new = tuple.__new__
_new_object = object.__new__
_KINDS: Final = {kind.value: kind for kind in FeedKind}
_LEVELS: Final = {level.value: level for level in AccessLevel}
_WRITERS_MAX: Final = 1024
"""Size of the cache of parsed client IDs."""

# --- Plain tuples to values -----------------------------------------------------------------------


def details_request(raw: Any) -> Decoded:
    """Convert the decoded fields of an AggregateDetailsRequest message to ``GetDetails``."""
    correlation, key = raw
    return GetDetails(_key(key)), correlation


def read_request(raw: Any) -> Decoded:
    """Convert the decoded fields of a ReadRequest message to ``Read``."""
    correlation, key, filters = raw
    from_version, to_version, types, *rest = filters
    if types is not None:
        types = tuple(types)
    return Read(_key(key), ReadFilters(from_version, to_version, types, *rest)), correlation


def write_request(raw: Any) -> Decoded:
    """Convert the decoded fields of a WriteRequest message to ``Write``."""
    correlation, client_id, user_id, writes = raw
    parts = []
    for key, (events, allow_create, expected_version, enforce_sequence) in writes.items():
        part = (_key(key), tuple(events), expected_version, allow_create, enforce_sequence)
        parts.append(_new(Part, part))
    return _new(Write, (client_id_from_bytes(client_id), tuple(parts), user_id)), correlation


@lru_cache(_WRITERS_MAX)
def client_id_from_bytes(data: bytes) -> ClientId:
    """Convert the 16 bytes of a UUID to a ``ClientId``. Results are cached."""
    return ClientId(UUID(bytes=data))


def trim_request(raw: Any) -> Decoded:
    """Convert the decoded fields of a TrimStartRequest message to ``Trim``."""
    correlation, key, keep_from, client_id, user_id = raw
    return Trim(_key(key), keep_from, client_id, user_id), correlation


def delete_request(raw: Any) -> Decoded:
    """Convert the decoded fields of a DeleteRequest message to ``Delete``."""
    correlation, client_id, user_id, parts = raw
    delete_parts = tuple([_delete_part(key, fields) for key, fields in parts.items()])
    return Delete(client_id, delete_parts, user_id), correlation


def _delete_part(key: tuple[bytes, bytes, bytes], raw: Any) -> DeletePart:
    allow_recreate, allow_continuation, expected_version = raw
    return DeletePart(_key(key), expected_version, allow_recreate, allow_continuation)


def identify_request(raw: Any) -> Decoded:
    """Convert the decoded fields of an IdentifyRequest message to ``Identify``."""
    correlation, *fields = raw
    return Identify(*fields), correlation


def list_request(kind: Callable[..., WireRequest]) -> Callable[[Any], Decoded]:
    """Return a function that converts decoded message fields to a list request of this type."""

    def build(raw: Any) -> Decoded:
        correlation, *fields = raw
        return kind(*fields), correlation

    return build


def watch_request(raw: Any) -> Decoded:
    """Convert the decoded fields of a WatchRequest message to ``WatchChanges``."""
    correlation, latency_ms, shard, *sets = raw
    filters = [None if members is None else frozenset(members) for members in sets]
    return WatchChanges(latency_ms, shard, *filters), correlation


def listed_aggregates(_correlation: Correlation, rows: Any, cursor: int | None) -> ListedAggregates:
    """Convert the decoded fields of a ListAggregatesResponse message to ``ListedAggregates``.

    Of each aggregate's statistics, only the version range and the last change time are kept.
    """
    aggregates = [
        ListedAggregate(_key((org, kind, id_)), is_deleted, numbers[3], numbers[4], numbers[8])
        for is_deleted, org, kind, id_, *numbers in rows
    ]
    return ListedAggregates(tuple(aggregates), cursor)


def feed_request(raw: Any) -> Decoded:
    """Convert the decoded fields of a FeedRequest message to ``FeedRead``."""
    correlation, *fields = raw
    return FeedRead(*fields), correlation


def probe_request(raw: Any) -> Decoded:
    """Convert the decoded fields of a ProbeRequest message to ``Probe``."""
    (correlation,) = raw
    return Probe(), correlation


def _key(ids: tuple[bytes, bytes, bytes]) -> AggregateKey:
    # skips ``from_packed``, because the lengths are already checked
    key = _new_object(AggregateKey)
    key.packed = b"".join(ids)
    return key


def _batch(raw: Any) -> Batch:
    version, client_id, user_id, server_ms, events = raw
    return _new(Batch, (version, client_id, user_id, server_ms, tuple(events)))


def appended(_correlation: Correlation, version: int | None) -> Appended:
    """Build an ``Appended`` result from the decoded fields of a write response.

    ``version`` is the aggregate's new version, or None if the write involved several aggregates.
    """
    return Appended(() if version is None else (version,))


def page(_correlation: Correlation, batches: list[Any], next_version: int | None) -> Page:
    """Convert the decoded fields of a ReadResponse message to ``Page``."""
    return Page(tuple([_batch(batch) for batch in batches]), next_version)


def identified(_correlation: Correlation, *fields: Any) -> Identified:
    """Convert the decoded response to an authentication request to ``Identified``.

    Raises:
        MalformedBodyError: The access level is unknown.
    """
    client_id, level, sha256, dictionary = fields
    if level is not None and level not in _LEVELS:
        raise MalformedBodyError(
            f"The server reported an unknown access level {level} for this client. "
            "Check that the client and server versions are compatible."
        )
    return Identified(
        client_id,
        None if level is None else _LEVELS[level],
        sha256,
        None if dictionary is None else bytes(dictionary),
    )


def feed_page(
    _correlation: Correlation, entries: list[Any], next_after: int, is_at_end: bool
) -> FeedPage:
    """Convert the decoded response to a feed read to ``FeedPage``.

    Raises:
        MalformedBodyError: An entry has an unknown kind, or a missing or unexpected batch.
    """
    return FeedPage(tuple([_feed_entry(entry) for entry in entries]), next_after, is_at_end)


def _feed_entry(raw: Any) -> FeedEntry:
    position, key, kind, version, batch = raw
    if kind not in _KINDS:
        raise MalformedBodyError(
            f"The response has an unknown feed entry kind {kind}. "
            "Check that the client and server versions are compatible."
        )
    if (kind == FeedKind.WRITTEN) != (batch is not None):
        raise MalformedBodyError(
            "The response is invalid: a feed entry must have a batch of events if it is a "
            "write, and none otherwise."
        )
    return FeedEntry(
        position, _key(key), _KINDS[kind], None if batch is None else _batch(batch), version
    )


# --- Values to plain tuples -----------------------------------------------------------------------


def _ids(key: AggregateKey) -> tuple[bytes, bytes, bytes]:
    packed = key.packed
    return packed[:16], packed[16:32], packed[32:]


def _check_distinct(count: int, parts: dict[Any, Any]) -> dict[Any, Any]:
    if len(parts) != count:
        raise MalformedBodyError("An aggregate key occurs twice in the request.")
    return parts


def request_tuple(request: WireRequest, correlation: Correlation) -> tuple[Any, ...]:
    """Return a request's fields as a tuple, in the order in which the protocol sends them.

    Raises:
        MalformedBodyError: The request names the same aggregate twice.
    """
    match request:
        case Write(client_id, parts, user_id):
            writes = {
                _ids(part.key): (
                    part.events,
                    part.allow_create,
                    part.expected_version,
                    part.enforce_sequence,
                )
                for part in parts
            }
            return correlation, client_id, user_id, _check_distinct(len(parts), writes)
        case Read(key, filters):
            return correlation, _ids(key), filters
        case GetDetails(key):
            return correlation, _ids(key)
        case Trim(key, keep_from, client_id, user_id):
            return correlation, _ids(key), keep_from, client_id, user_id
        case Delete(client_id, delete_parts, user_id):
            deletes = {
                _ids(part.key): (
                    part.allow_recreate,
                    part.allow_continuation,
                    part.expected_version,
                )
                for part in delete_parts
            }
            return correlation, client_id, user_id, _check_distinct(len(delete_parts), deletes)
        case WatchChanges():
            lists = [None if members is None else sorted(members) for members in request[2:]]
            return (correlation, *request[:2], *lists)
        case FeedRead() | Identify() | Probe() | ListOrgs() | ListTypes() | ListAggregates():
            return (correlation, *request)


def conflict_elements(conflict: VersionConflict, correlation: Correlation) -> tuple[Any, ...]:
    """Return the fields of a version conflict response in the order in which they are encoded.

    These are the correlation ID and a sorted list of ``(key, expected, actual)``.
    """
    key, expected, actual, others = conflict
    assert key is not None  # the key is None only on a client
    conflicts = [(_ids(key), expected, actual), *[(_ids(key), *rest) for key, *rest in others]]
    return correlation, sorted(conflicts)


def version_conflict(
    correlation: Correlation, conflicts: Any
) -> tuple[VersionConflict, Correlation]:
    """Convert the decoded fields of a ConflictResponse message to ``VersionConflict``.

    Raises:
        MalformedBodyError: The list of conflicts is empty.
    """
    if not conflicts:
        raise MalformedBodyError(
            "The server reported a version conflict, but the list of conflicts is empty."
        )
    (key, expected, actual), *others = [
        (AggregateKey.from_packed(b"".join(ids)), *rest) for ids, *rest in conflicts
    ]
    return VersionConflict(key, expected, actual, tuple(others)), correlation


def _appended_elements(response: Appended, correlation: Correlation) -> tuple[Any, ...]:
    versions = response.versions
    return correlation, versions[0] if len(versions) == 1 else None


def _feed_elements(response: FeedPage, correlation: Correlation) -> tuple[Any, ...]:
    entries = [
        (entry.position, _ids(entry.key), entry.kind, entry.version, entry.batch)
        for entry in response.entries
    ]
    return correlation, entries, response.next_after, response.is_at_end


def _changes_elements(response: Changes, _correlation: Correlation) -> tuple[Any, ...]:
    return ([(*_ids(key), *rest) for key, *rest in response.changes],)


def _listed_elements(response: ListedAggregates, correlation: Correlation) -> tuple[Any, ...]:
    rows = []
    for key, is_deleted, first, version, last_ms in response.rows:
        count = version - first + 1 if version else 0
        numbers = (count, 0, 0, first, version, 0, 0, 0, last_ms, 0, 0)
        rows.append((is_deleted, *_ids(key), *numbers))
    return correlation, rows, response.next_cursor


def _identified_elements(response: Identified, correlation: Correlation) -> tuple[Any, ...]:
    client_id, level, sha256, dictionary = response
    return correlation, client_id, level, sha256, None if dictionary is None else list(dictionary)


def _same_elements(response: tuple[Any, ...], correlation: Correlation) -> tuple[Any, ...]:
    return (correlation, *response)


ELEMENTS: Final[Mapping[type, Callable[[Any, Correlation], tuple[Any, ...]]]] = {
    Appended: _appended_elements,
    Page: _same_elements,
    Details: _same_elements,
    Trimmed: _same_elements,
    Deleted: _same_elements,
    FeedPage: _feed_elements,
    Identified: _identified_elements,
    ProbedLog: _same_elements,
    Changes: _changes_elements,
    ListedOrgs: _same_elements,
    ListedTypes: _same_elements,
    ListedAggregates: _listed_elements,
}
"""For each success response type, the function that returns its elements in wire order."""
