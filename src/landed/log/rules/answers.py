"""Responses of the log: a success, a rejection or an unknown outcome."""

from __future__ import annotations

from typing import NamedTuple, TypeVar

from landed.log.rules.events import Batch, FeedEntry
from landed.shared.ids import AggregateKey, ClientId, UserId

_Kind = TypeVar("_Kind", bound=type)


def _distinct_type(kind: _Kind) -> _Kind:
    """Make instances of a named tuple equal only to instances of the same class.

    By default, a named tuple equals any tuple with the same values. ``SequenceInFlight`` would then
    equal ``SequenceTaken``, and all responses without fields would be equal.
    """
    kind.__eq__ = _equals  # type: ignore[assignment,method-assign]
    kind.__ne__ = _differs  # type: ignore[assignment,method-assign]
    kind.__hash__ = tuple.__hash__  # type: ignore[assignment,method-assign]
    return kind


def _equals(response: tuple[object, ...], other: object) -> bool:
    return type(response) is type(other) and tuple.__eq__(response, other)


def _differs(response: tuple[object, ...], other: object) -> bool:
    return not _equals(response, other)


# --- Successes ---


@_distinct_type
class Appended(NamedTuple):
    """Response to a write that is durable and readable."""

    versions: tuple[int, ...]
    """The new version of each part that has events, in order.

    Empty for a multi-part write sent to a server, because the protocol does not return those
    versions (rule W12).
    """


@_distinct_type
class Trimmed(NamedTuple):
    """Response to a trim that was applied, now or earlier."""


@_distinct_type
class Deleted(NamedTuple):
    """Response to a delete that removed all of its aggregates."""


@_distinct_type
class Page(NamedTuple):
    """One page of the batches that match a read, in ascending version order."""

    batches: tuple[Batch, ...]
    next_version: int | None
    """First version of the next page, or ``None`` on the last page.

    An empty page is not necessarily the last (rule R10).
    """


@_distinct_type
class Details(NamedTuple):
    """An aggregate's metadata, without its events. Also available for deleted aggregates."""

    first_version: int
    """The first readable version; 0 if deleted."""
    version: int
    event_seq: int
    is_deleted: bool
    allow_recreate: bool
    allow_continuation: bool
    last_server_ms: int
    last_client_id: ClientId
    last_user_id: UserId | None


@_distinct_type
class FeedPage(NamedTuple):
    """One page of feed entries after the requested position, in feed order."""

    entries: tuple[FeedEntry, ...]
    next_after: int
    """Value of ``after`` for the next request.

    It skips removed entries, but never an entry that may still be committed.
    """
    is_at_end: bool
    """``True`` if no further entry was durable when the page was read."""


# --- Rejections: the attempt changed nothing ---
# `key` identifies the rejected part. It is not transmitted (rule M3), so it is None on a client.
# A number is None, never 0, if the node did not report it (rule A3).


@_distinct_type
class NoEvents(NamedTuple):
    """Rejection of a write that has a part without events."""

    key: AggregateKey | None


@_distinct_type
class ReservedType(NamedTuple):
    """Rejection of an event with the reserved major type 0."""

    key: AggregateKey | None
    client_seq: int | None


@_distinct_type
class SequenceTaken(NamedTuple):
    """Rejection of a client sequence at or below the highest durable one.

    The earlier write may be a different request (rule I12).
    """

    key: AggregateKey | None
    highest_seq: int | None
    attempted_seq: int | None


@_distinct_type
class SequenceInFlight(NamedTuple):
    """Rejection of a client sequence at or below one that is not yet durable (rule I9)."""

    key: AggregateKey | None
    highest_seq: int | None
    attempted_seq: int | None


@_distinct_type
class TooLarge(NamedTuple):
    """Rejection of a request that exceeds the limit on bytes or events."""

    size: int | None
    allowed: int | None
    detail: str = "bytes"
    """The unit of ``size`` and ``allowed``: "bytes" or "events"."""


@_distinct_type
class SequenceJump(NamedTuple):
    """Rejection of a client sequence that is implausibly far above the highest one.

    Accepting it would make all sequences in between unusable.
    """

    key: AggregateKey | None
    highest_seq: int | None
    attempted_seq: int | None


@_distinct_type
class VersionConflict(NamedTuple):
    """Rejection of a request whose expected version differs from the current version."""

    key: AggregateKey | None
    expected: int | None
    actual: int | None
    others: tuple[tuple[AggregateKey, int, int], ...] = ()
    """``(key, expected, actual)`` for each other part that also has a conflict."""


@_distinct_type
class AggregateMissing(NamedTuple):
    """Rejection because the aggregate does not exist and the request does not create it."""

    key: AggregateKey | None


@_distinct_type
class AggregateClosed(NamedTuple):
    """Rejection because the aggregate was deleted and cannot be recreated."""

    key: AggregateKey | None


@_distinct_type
class BelowFirstVersion(NamedTuple):
    """Rejection of a read that starts at a trimmed version."""

    requested: int | None
    first_version: int | None


@_distinct_type
class TrimBeyondEnd(NamedTuple):
    """Rejection of a trim beyond the aggregate's current version."""

    requested: int | None
    version: int | None


@_distinct_type
class Misrouted(NamedTuple):
    """Rejection of a request whose keys span several shards or cannot be routed."""

    is_nothing: bool
    num_shards: int | None
    detail: str


@_distinct_type
class Busy(NamedTuple):
    """Rejection because the node is overloaded."""


@_distinct_type
class NotLoaded(NamedTuple):
    """Rejection because the store is damaged or rejects writes until it is repaired."""

    detail: str


@_distinct_type
class NotLeader(NamedTuple):
    """Rejection because the node is not the leader."""

    leader_address: str | None


Rejection = (
    NoEvents
    | ReservedType
    | SequenceTaken
    | SequenceInFlight
    | SequenceJump
    | TooLarge
    | VersionConflict
    | AggregateMissing
    | AggregateClosed
    | BelowFirstVersion
    | TrimBeyondEnd
    | Misrouted
    | Busy
    | NotLoaded
    | NotLeader
)

# --- Unknown outcome ---


@_distinct_type
class Unknown(NamedTuple):
    """Response to a failed commit. The change may or may not have been stored.

    For a read, it means that the store could not be read.
    """

    detail: str


LogSuccess = Appended | Trimmed | Deleted | Page | Details | FeedPage
LogResponse = LogSuccess | Rejection | Unknown
