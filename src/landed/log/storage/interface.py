"""The ``Engine`` and ``LogStore`` protocols and their data types."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from types import MethodType
from typing import NamedTuple, Protocol
from uuid import UUID

from msgspec import Struct

from landed.log.ids import AggregateKey, ClientId
from landed.log.model import (
    AggregateMissing,
    Batch,
    BelowFirstVersion,
    Event,
    FeedKind,
    FeedPage,
    FeedRead,
    Head,
    LogResponse,
    Page,
    Read,
    Request,
)
from landed.log.model.requests import PlainWrite
from landed.log.protocol.codec import decode_events, encode_events

# --- Cached state of one aggregate.
#
# With many aggregates, each dictionary lookup causes several CPU cache misses. A write therefore
# looks up one object and passes it along until the commit.


class AggregateState:
    """An in-memory cache entry with one aggregate's committed and uncommitted versions.

    The writer validates new writes against it without querying the database.
    """

    __slots__ = (
        "accepted",
        "client",
        "highest_seq",
        "key",
        "number",
        "pending_client",
        "pending_seq",
        "used_in",
        "visible",
    )

    key: AggregateKey
    """The aggregate's key. All requests for the aggregate share this object."""
    visible: Head
    """The head that readers see. It includes durable changes only."""
    accepted: Head
    """The head including uncommitted changes. The same object as ``visible`` if there are none."""
    pending_client: int | None
    """The client that made all uncommitted changes with rising sequences, otherwise None."""
    pending_seq: int
    """The highest uncommitted client_seq of ``pending_client``."""
    client: int | None
    """The client (as ``UUID.int``) that ``highest_seq`` belongs to. Usually the only writer."""
    highest_seq: int
    """The highest committed client_seq of ``client``."""
    number: int
    """The store's number for the aggregate, or 0. Only ``LogStore.commit`` uses it."""
    used_in: int
    """The lookup count when this entry was last marked as recently used, or -1."""

    def __init__(self, key: AggregateKey, head: Head) -> None:
        self.key = key
        self.visible = head
        self.accepted = head
        self.pending_client = None
        self.client = None
        self.pending_seq = 0
        self.highest_seq = 0
        self.number = 0
        self.used_in = -1


# --- Protocols

ResponseCallback = Callable[[LogResponse], None]


class LogIdentity(NamedTuple):
    """A log's unique id and a counter of how often it was restored from a backup.

    Readers save both with their position, to detect that the log was replaced or restored.
    """

    log_id: UUID
    restore_epoch: int
    """Incremented each time the log is restored from a backup, where its history may diverge."""


class Engine(Protocol):
    """A durable event log that processes requests in order of arrival."""

    @property
    def identity(self) -> LogIdentity:
        """The log's UUID and its restore epoch, which counts restores from a backup."""

    @property
    def position(self) -> int:
        """The position of the last committed entry in the log, or 0 if the log is empty."""

    @property
    def is_stopped(self) -> bool:
        """Whether the engine has stopped because it cannot tell if its last commit succeeded.

        A stopped engine does not restart, and responds to all pending writes with ``Unknown``. A
        log server does not send these responses to its clients. It closes their connections
        instead.
        """

    def submit(self, request: Request, done: ResponseCallback, /) -> None:
        """Submit a request to the log, and call ``done`` with the response.

        This method never raises or blocks. ``done`` is called exactly once, on the event loop. The
        request is executed even if the caller stops waiting for it.

        Writes, trims and deletes are validated in submission order, taking earlier uncommitted
        changes into account. If one is accepted, ``done`` is called once it is durable. If it is
        rejected, ``done`` may be called before ``submit`` returns.
        """

    def submit_plain(self, write: PlainWrite, done: ResponseCallback, /) -> None:
        """Submit a write that appends one event, and call ``done`` with the response.

        This is a faster equivalent of ``submit(write.as_write(), done)``.
        """

    async def reclaim(self) -> int:
        """Remove some trimmed or deleted events from storage, and return the number of batches."""

    async def close(self) -> None:
        """Complete pending requests, then release the storage. Idempotent."""


class Staged(Struct, frozen=True, gc=False):
    """A validated append, trim or delete on one aggregate that is waiting to be committed.

    Its version and its position in the log are already assigned.
    """

    key: AggregateKey
    kind: FeedKind
    position: int
    """Position in the feed. Positions always increase and are never reused."""
    head: Head
    """The head after the change."""
    appended: tuple[Event, ...] | bytes | None
    """The numbered events, a single already encoded event, or None for a trim or delete."""
    highest_seq: int
    """The batch's highest client_seq, or 0 if the change does not affect the client's sequence.

    A store must save the maximum of this and the stored value. A client's highest sequence never
    decreases (rule I5), and writes that do not enforce their sequence are staged without looking it
    up (I18).
    """
    state: AggregateState
    """The aggregate's cache entry, shared by all its pending changes."""

    @property
    def client_id(self) -> ClientId:
        """The id of the client that sent this append, trim or delete."""
        return self.head.last_client

    @property
    def events(self) -> tuple[Event, ...] | None:
        """The appended events, decoded."""
        return decode_events(self.appended) if isinstance(self.appended, bytes) else self.appended

    @property
    def body(self) -> bytes | None:
        """The appended events, encoded for storage."""
        return encode_events(self.appended) if isinstance(self.appended, tuple) else self.appended

    @property
    def batch(self) -> Batch | None:
        """The appended events with their version, author and time. None for a trim or delete."""
        if (events := self.events) is None:
            return None
        head = self.head
        return Batch(head.version, head.last_client, head.last_user, head.last_ms, events)


class Stored(NamedTuple):
    """The committed aggregate versions and client sequence numbers that ``LogStore.load`` found."""

    heads: dict[AggregateKey, Head]
    sequences: dict[tuple[AggregateKey, ClientId], int]


class LogStore(Protocol):
    """Synchronous storage behind a ``GroupCommitWriter``, called on its executor threads.

    Only one thread calls ``commit`` at a time. ``load``, ``read`` and ``feed`` see only durable
    state, and may be called by several threads during a commit.
    """

    @property
    def identity(self) -> LogIdentity:
        """The log's UUID and its restore epoch, which counts restores from a backup."""

    def open(self) -> tuple[int, int]:
        """Open the log, creating it if it does not exist.

        Return the highest log position ever used and the timestamp of the last change, in
        milliseconds since the Unix epoch.
        """

    def load(
        self, keys: Sequence[AggregateKey], pairs: Sequence[tuple[AggregateKey, ClientId]]
    ) -> Stored:
        """Load the stored state that is needed to validate writes.

        The result has the current version of each aggregate in ``keys``. For each (aggregate,
        client) in ``pairs`` it has the client's highest sequence number, which is used to detect
        duplicate writes. Keys that were never written are omitted.
        """

    def try_lock(self) -> bool:
        """Prepare a commit that will not wait for a database lock, and return whether that worked.

        Calling this method is optional. If it returns True, the caller must next call ``commit``.
        """

    def commit(self, group: Sequence[Staged]) -> None:
        """Store a set of changes atomically and durably, with one flush to disk.

        One transaction stores the events, the aggregates' new versions, the clients' highest
        sequence numbers, and any trims and deletes.

        Raises:
            StorageError: The commit failed. If ``is_outcome_known`` is true, nothing was stored.
                Otherwise the outcome is unknown and the engine must stop.
        """

    def read(
        self, read: Read, head: Head, budget: int
    ) -> Page | BelowFirstVersion | AggregateMissing:
        """Return one page of an aggregate's events, limited to ``budget`` encoded bytes.

        It has at most ``PAGE_EVENTS_MAX`` events, unless its only batch is larger.

        ``head`` gives the aggregate's committed version range, and only events in that range are
        returned. If the events have since been trimmed or deleted, return ``BelowFirstVersion`` or
        ``AggregateMissing``.
        """

    def feed(self, read: FeedRead, budget: int) -> FeedPage:
        """Return one page of the changes to all aggregates after position ``read.after``.

        The page is limited to ``read.limit`` events and about ``budget`` bytes, unless its only entry is
        larger. Trimmed and deleted events are omitted.
        """

    def reclaim(self, *, is_thorough: bool = False) -> int:
        """Remove some of what remains in storage of trimmed or deleted events.

        Return the number of batches removed, or 0 once nothing remains. A batch holds the events
        that one write appended to one aggregate. ``is_thorough`` permits work that is too slow for
        the background, because a caller has asked for the removal.
        """

    def close(self) -> None:
        """Release the store's files and connections."""


# --- Awaitable wrappers around the callback-based ``Engine.submit``.


def submit_request(engine: Engine, request: Request) -> asyncio.Future[LogResponse]:
    """Submit a request to a storage engine immediately, and return a future for the response.

    Cancelling the future does not cancel the request.
    """
    future: asyncio.Future[LogResponse] = asyncio.get_running_loop().create_future()

    def done(response: LogResponse) -> None:
        if not future.done():
            future.set_result(response)

    engine.submit(request, done)
    return future


def submit_all(engine: Engine, requests: Sequence[Request]) -> asyncio.Future[list[LogResponse]]:
    """Submit requests in order and return one future for all their responses, in the same order.

    Creates no task or future per request.
    """
    loop = asyncio.get_running_loop()
    future: asyncio.Future[list[LogResponse]] = loop.create_future()
    responses: list[LogResponse | None] = [None] * len(requests)
    missing = len(requests)

    def done(index: int, response: LogResponse) -> None:
        nonlocal missing
        responses[index] = response
        missing -= 1
        if not missing and not future.done():
            future.set_result([response for response in responses if response is not None])

    for index, request in enumerate(requests):
        engine.submit(request, MethodType(done, index))  # cheaper than functools.partial
    if not requests:
        future.set_result([])
    return future
