"""What the log may answer: yes, one of the noes, or nobody knows. Closed unions."""

from __future__ import annotations

from typing import NamedTuple, TypeVar

from landed.log.rules.events import Batch, FeedEntry
from landed.shared.ids import AggregateKey, ClientId, UserId

_Kind = TypeVar("_Kind", bound=type)


def _distinct_type(kind: _Kind) -> _Kind:
    """Make an answer equal only to its own kind.

    A named tuple equals any tuple of the same values: a sequence in flight would equal one that is
    taken, and every answer without fields would equal every other.
    """
    kind.__eq__ = _equals  # type: ignore[assignment,method-assign]
    kind.__ne__ = _differs  # type: ignore[assignment,method-assign]
    kind.__hash__ = tuple.__hash__  # type: ignore[assignment,method-assign]
    return kind


def _equals(answer: tuple[object, ...], other: object) -> bool:
    return type(answer) is type(other) and tuple.__eq__(answer, other)


def _differs(answer: tuple[object, ...], other: object) -> bool:
    return not _equals(answer, other)


# --- Yes ----------------------------------------------------------------------------------------


@_distinct_type
class Appended(NamedTuple):
    """The write is durable and readable. One new version a part with events, in their order."""

    versions: tuple[int, ...]
    """Over the wire a write of several parts is not told its versions (rule W12): then empty."""


@_distinct_type
class Trimmed(NamedTuple):
    """The trim holds, or held already."""


@_distinct_type
class Deleted(NamedTuple):
    """Every aggregate named is deleted."""


@_distinct_type
class Page(NamedTuple):
    """A prefix of what the read selects, in ascending version order."""

    batches: tuple[Batch, ...]
    next_version: int | None
    """Where to go on. Its absence, not an empty page, ends the reading (rule R10)."""


@_distinct_type
class Details(NamedTuple):
    """An aggregate's state without its events. Deleted ones answer too."""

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
    """Entries after the position asked for, in feed order."""

    entries: tuple[FeedEntry, ...]
    next_after: int
    """What to ask after next; past entries that are gone, never past one that may still come."""
    is_at_end: bool
    """Nothing more was durable when the page was read."""


# --- No: this attempt changed nothing -----------------------------------------------------------
# `key` names the part at fault; it does not travel over the wire (rule M3), so a client has None.
# A number is None where a node did not say it; None is never 0 (rule A3).


@_distinct_type
class NoEvents(NamedTuple):
    key: AggregateKey | None


@_distinct_type
class ReservedType(NamedTuple):
    """An event has major type 0."""

    key: AggregateKey | None
    client_seq: int | None


@_distinct_type
class SequenceTaken(NamedTuple):
    """At or below the highest sequence, durably. By whom is another question (rule I12)."""

    key: AggregateKey | None
    highest_seq: int | None
    attempted_seq: int | None


@_distinct_type
class SequenceInFlight(NamedTuple):
    """At or below a sequence that is accepted but not yet durable (rule I9)."""

    key: AggregateKey | None
    highest_seq: int | None
    attempted_seq: int | None


@_distinct_type
class TooLarge(NamedTuple):
    """More than a request may have. Too many bytes could never be sent to a reader either."""

    size: int | None
    allowed: int | None
    detail: str = "bytes"
    """Of what: bytes or events."""


@_distinct_type
class SequenceJump(NamedTuple):
    """So far above the highest sequence that it looks like a mistake; it would close off all in between."""

    key: AggregateKey | None
    highest_seq: int | None
    attempted_seq: int | None


@_distinct_type
class VersionConflict(NamedTuple):
    key: AggregateKey | None
    expected: int | None
    actual: int | None
    others: tuple[tuple[AggregateKey, int, int], ...] = ()
    """The same of every other part whose expected version is another one."""


@_distinct_type
class AggregateMissing(NamedTuple):
    """Never written, or deleted, and the request does not create it."""

    key: AggregateKey | None


@_distinct_type
class AggregateClosed(NamedTuple):
    """Deleted for good."""

    key: AggregateKey | None


@_distinct_type
class BelowFirstVersion(NamedTuple):
    """A read from below the first version left."""

    requested: int | None
    first_version: int | None


@_distinct_type
class TrimBeyondEnd(NamedTuple):
    requested: int | None
    version: int | None


@_distinct_type
class Misrouted(NamedTuple):
    """The keys lie on several shards, or there is nothing to route by."""

    is_nothing: bool
    num_shards: int | None
    detail: str


@_distinct_type
class Busy(NamedTuple):
    """Shedding load; nothing was accepted."""


@_distinct_type
class NotLoaded(NamedTuple):
    """The store is damaged or refuses, until it is mended; nothing was accepted."""

    detail: str


@_distinct_type
class NotLeader(NamedTuple):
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

# --- Nobody knows -------------------------------------------------------------------------------


@_distinct_type
class Unknown(NamedTuple):
    """The step that makes it durable failed; it may or may not come to light.

    For a read: the store could not be read; nothing was changed.
    """

    detail: str


LogSuccess = Appended | Trimmed | Deleted | Page | Details | FeedPage
LogResponse = LogSuccess | Rejection | Unknown
