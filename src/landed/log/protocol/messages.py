"""What goes over a connection besides the log's own requests and answers.

The log's values travel as they are: there is no request twin. This module adds the few messages
that only a connection knows, and names every operation by its number in the protocol.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import IntEnum
from typing import NamedTuple
from uuid import UUID

from landed.log.rules import Delete, FeedRead, GetDetails, LogResponse, Read, Request, Trim, Write
from landed.log.rules.events import U64
from landed.shared.ids import AggregateKey, ClientId


class Operation(IntEnum):
    """What a request asks for. The value is the request's message type.

    Ids from 1000 are extensions of this product; a node without them does not know the type.
    """

    DETAILS = 1
    READ = 2
    WRITE = 3
    TRIM = 4
    DELETE = 5
    WATCH = 6
    LIST_ORGS = 7
    LIST_TYPES = 8
    LIST_AGGREGATES = 9
    IDENTIFY = 14
    FEED = 1000
    PROBE = 1001


MUTATIONS = frozenset({Operation.WRITE, Operation.TRIM, Operation.DELETE})
"""Operations that change the log, so that a missing answer leaves the outcome unknown."""

EXTENSIONS = frozenset({Operation.FEED, Operation.PROBE})
"""Operations that only this product's nodes know."""


class Identify(NamedTuple):
    """Who is calling. If sent at all, the first message of a connection.

    A node without API keys ignores the key; a proof is complete or counts as none.
    """

    public_key: str | None = None
    """Padded base64 of the DER SubjectPublicKeyInfo of an RSA key."""
    nonce: str | None = None
    """Milliseconds since 1970 as a decimal number."""
    signature: str | None = None
    """Padded base64 of the RSA signature of the nonce's bytes."""
    api_key: str | None = None
    """Padded base64 of 32 bytes."""
    known_dict_sha256: str | None = None
    """Of the compression dictionary the caller holds; this product holds none."""

    def __repr__(self) -> str:
        """Name what is there, never what it says: these are secrets (rule A6)."""
        given = ", ".join(name for name, value in self._asdict().items() if value is not None)
        return f"Identify({given})"


class AccessLevel(IntEnum):
    """What an API key allows."""

    READ_WRITE = 1
    READ_ONLY = 2


class Identified(NamedTuple):
    """The node knows the caller as far as it could be told."""

    client_id: ClientId | None = None
    """The verified one; None unless an RSA proof was given."""
    access_level: AccessLevel | None = None
    """None where the node has no API keys."""
    dictionary_sha256: str | None = None
    """A dictionary's name: the node may compress from now on. This product offers none."""
    dictionary: bytes | None = None


class Probe(NamedTuple):
    """Ask which log this is, and whether the node has a feed (extension)."""


class ProbedLog(NamedTuple):
    """Which log answered a probe, and how far it is."""

    log_id: UUID
    restore_epoch: int
    """Raised whenever the log is restored from a backup."""
    position: int
    """Of the newest feed entry; 0 of an empty log."""


class ListOrgs(NamedTuple):
    """Ask for a page of the organisations that have aggregates."""

    shard: U64 = 0
    cursor: U64 | None = None
    """``next_cursor`` of the page before."""


class ListTypes(NamedTuple):
    """Ask for a page of aggregate types, of one organisation or of all."""

    shard: U64 = 0
    org: UUID | None = None
    cursor: U64 | None = None


class ListAggregates(NamedTuple):
    """Ask for a page of aggregates, of one organisation, one type, both or all."""

    shard: U64 = 0
    org: UUID | None = None
    type: UUID | None = None
    cursor: U64 | None = None


class ListedOrgs(NamedTuple):
    """A page. An organisation may be on several; only a cursor that is None ends the list."""

    rows: tuple[tuple[UUID], ...]
    next_cursor: int | None


class ListedTypes(NamedTuple):
    """The same of organisations and types."""

    rows: tuple[tuple[UUID, UUID], ...]
    next_cursor: int | None


class ListedAggregate(NamedTuple):
    """An aggregate as lists tell of it."""

    key: AggregateKey
    is_deleted: bool
    first_version: int
    version: int
    last_ms: int


class ListedAggregates(NamedTuple):
    """The same of aggregates."""

    rows: tuple[ListedAggregate, ...]
    next_cursor: int | None


class ChangeKind(IntEnum):
    """What happened to an aggregate, by the protocol's number."""

    DELETED = 0
    WRITTEN = 1
    TRIMMED = 3
    CREATED = 5
    """Told besides the write, of each first version."""


class WatchChanges(NamedTuple):
    """Be told of changes until the connection ends. Sets are ANDed; None does not restrict."""

    latency_ms: U64 | None = None
    """Changes of so long come together."""
    shard: U64 | None = None
    orgs: frozenset[UUID] | None = None
    types: frozenset[UUID] | None = None
    ids: frozenset[UUID] | None = None
    """Of aggregates."""
    kinds: frozenset[int] | None = None


class Change(NamedTuple):
    """What happened to an aggregate since the last time; its events are not told."""

    key: AggregateKey
    kind: ChangeKind
    first: int | None = None
    last: int | None = None
    """Versions that were written."""
    keep_from: int | None = None


class Changes(NamedTuple):
    """What a watcher is told. Without any: it is heard, and nothing has happened."""

    changes: tuple[Change, ...]


class Failure(NamedTuple):
    """An error answer for which the log has no value of its own; ``codes.error_of`` reads it."""

    code: int
    fields: Mapping[str, object] = {}
    """The detail fields; empty where the text was no JSON object."""
    text: str = ""
    """The text as it came, where it was no JSON object. For people only."""


class NotUnderstood(NamedTuple):
    """The node could not read the request (a ProtocolError frame).

    It did nothing, and it closes the connection now. In answer to ``FeedRead`` or ``Probe`` it
    means that the node lacks the extension.
    """


ListRequest = ListOrgs | ListTypes | ListAggregates
Listed = ListedOrgs | ListedTypes | ListedAggregates
WireRequest = Request | Identify | Probe | ListOrgs | ListTypes | ListAggregates | WatchChanges
WireAnswer = (
    LogResponse | Identified | ProbedLog | ListedOrgs | ListedTypes | ListedAggregates | Changes
)

_OPERATIONS: Mapping[type, Operation] = {
    GetDetails: Operation.DETAILS,
    Read: Operation.READ,
    Write: Operation.WRITE,
    Trim: Operation.TRIM,
    Delete: Operation.DELETE,
    Identify: Operation.IDENTIFY,
    FeedRead: Operation.FEED,
    Probe: Operation.PROBE,
    WatchChanges: Operation.WATCH,
    ListOrgs: Operation.LIST_ORGS,
    ListTypes: Operation.LIST_TYPES,
    ListAggregates: Operation.LIST_AGGREGATES,
}


def operation_of(request: WireRequest) -> Operation:
    """Name the operation that a request asks for."""
    return _OPERATIONS[type(request)]
