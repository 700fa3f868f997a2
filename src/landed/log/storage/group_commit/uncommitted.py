"""The writer's in-memory state: visible heads and accepted but uncommitted changes.

Aggregate states and highest sequences are bounded LRU caches in front of the store. A missing entry
raises ``CacheMiss`` and is never assumed to be empty.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Sequence
from functools import lru_cache
from itertools import islice
from typing import Final, TypeVar

from landed.log.ids import AggregateKey, ClientId
from landed.log.limits import EVENTS_MAX, Limits
from landed.log.model import (
    NEVER,
    AggregateClosed,
    AggregateMissing,
    Appended,
    Delete,
    Event,
    FeedKind,
    Head,
    Lifecycle,
    LogResponse,
    Mutation,
    Rejection,
    TooLarge,
    Trim,
    TrimBeyondEnd,
    Write,
)
from landed.log.model.requests import PlainWrite, keys_of
from landed.log.model.validation import AdmittedChanges, check_version_and_sequence
from landed.log.protocol.codec import encode_events, encode_request
from landed.log.storage.interface import AggregateState, ResponseCallback, Staged, Stored

# --- LRU eviction for dictionaries whose entries are reinserted on each use.

_K = TypeVar("_K")
_V = TypeVar("_V")

SLACK: Final = 16
"""A cache may exceed its limit by 1/SLACK, because eviction copies the dictionary."""


def evict_oldest(cache: dict[_K, _V], bound: int) -> dict[_K, _V]:
    """Return a copy of an LRU cache with only its newest ``bound`` entries.

    To avoid frequent copying, the cache is returned unchanged until it exceeds ``bound`` by more
    than 1/16. Copying is used because deleting in place makes a dictionary larger and slower.
    """
    if len(cache) <= bound + bound // SLACK:
        return cache
    return dict(islice(cache.items(), len(cache) - bound, None))


# --- Interning of client ids.

WRITERS_MAX: Final = 1024
"""Maximum number of interned ids. Exceeding it only increases memory use."""

_new_tuple = tuple.__new__  # bypasses the constructor on the hot path


class ClientIdCache:
    """A cache that lets all writes of one client share a single client id object.

    Each decoded request has its own id object, and each cached aggregate references the id of its
    last write. Without sharing, that costs about 100 bytes per aggregate.
    """

    def __init__(self) -> None:
        # Keyed by integer, because UUID.__hash__ is implemented in Python.
        self._known: dict[int, ClientId] = {}

    def shared(self, write: Write) -> Write:
        """Return an equal write that reuses the cached client id object, to save memory."""
        client_id = write.client_id
        cached_id = self._known.setdefault(client_id.int, client_id)
        if cached_id is client_id:
            if len(self._known) > WRITERS_MAX:
                self._known.clear()
            return write
        return _new_tuple(Write, (cached_id, write.parts, write.user_id))


# --- A group of accepted changes that share one flush, with their callbacks.

WriterOfAggregate = tuple[bytes, int]
"""A packed aggregate key and a client id as an integer. Built-in types hash faster."""

EVENT_OVERHEAD: Final = 64
"""Approximate size of an event without its payload, in memory and on disk."""
VALUE: Final = 6
"""Index of the payload in an event tuple."""
_MANY_EVENTS: Final = EVENT_OVERHEAD * EVENTS_MAX
"""Minimum size of a request that has more than ``EVENTS_MAX`` events."""

_KIND_WRITTEN: Final = FeedKind.WRITTEN  # enum member lookups are slow

_new = tuple.__new__


class CommitGroup:
    """A set of changes that are committed in one transaction, and succeed or fail together."""

    __slots__ = (
        "_gathered",
        "_seqs",
        "bytes",
        "callbacks",
        "deferred",
        "has_removals",
        "responses",
        "staged",
    )

    def __init__(self) -> None:
        self.staged: list[Staged] = []
        """The changes, in the order in which they were accepted."""
        self.responses: list[LogResponse] = []
        """The responses to send once the group is durable."""
        self.callbacks: list[ResponseCallback] = []
        """The callback for each response."""
        self.deferred: list[tuple[Mutation, ResponseCallback]] = []
        """Requests to validate again because their result depends on this group (rule W19)."""
        self.bytes = 0
        self.has_removals = False
        """Whether the group contains a trim or delete."""
        self._seqs: dict[WriterOfAggregate, int] = {}
        self._gathered = 0

    @property
    def heads(self) -> dict[bytes, Head]:
        """The version and status that each changed aggregate will have after this commit.

        The dictionary is keyed by the aggregate key in bytes.
        """
        return {staged.key.packed: staged.head for staged in self.staged}

    def highest_seq(self, pair: WriterOfAggregate) -> int | None:
        """Return the highest sequence number that a client uses on an aggregate in this commit.

        ``pair`` is (aggregate key, client id). Return None if this commit has no such write. The
        value is computed on demand, because most commits never need it.
        """
        seqs = self._seqs
        for staged in self.staged[self._gathered :]:
            if staged.appended is not None:
                staged_pair = (staged.key.packed, staged.client_id.int)
                seqs[staged_pair] = max(seqs.get(staged_pair, 0), staged.highest_seq)
        self._gathered = len(self.staged)
        return seqs.get(pair)

    def add_write(
        self,
        write: Write,
        steps: AdmittedChanges,
        states: Sequence[AggregateState],
        position: int,
    ) -> int:
        """Add a validated write to this commit, and return the last log position that it uses."""
        parts = write.parts
        if len(steps) < len(parts):
            parts = tuple([part for part in parts if part.events])  # the rest are guards
        for part, step, state in zip(parts, steps, states, strict=True):
            _, head, highest_seq = step
            position += 1
            events = part.events
            numbered = _number_events(events, head.event_seq - len(events))
            self.staged.append(
                Staged(state.key, _KIND_WRITTEN, position, head, numbered, highest_seq, state)
            )
            self.bytes += size_of(events)
        return position

    def add_other(
        self,
        change: Trim | Delete,
        steps: AdmittedChanges,
        states: Sequence[AggregateState],
        position: int,
    ) -> int:
        """Add a validated trim or delete to this commit, and return its last log position."""
        self.has_removals = True
        kind = FeedKind.TRIMMED if type(change) is Trim else FeedKind.DELETED
        for step, state in zip(steps, states, strict=True):
            position += 1
            self.staged.append(Staged(step.key, kind, position, step.head, None, 0, state))
            self.bytes += EVENT_OVERHEAD
        return position


@lru_cache(4096)
def appended_response(version: int) -> Appended:
    """Return the success response for a write that brought one aggregate to ``version``.

    The objects are cached, because most versions are small numbers.
    """
    return _new(Appended, ((version,),))


def size_of(events: Sequence[Event]) -> int:
    """Return the approximate total size of the events in bytes, including per-event overhead."""
    if len(events) == 1:
        return len(events[0].value) + EVENT_OVERHEAD
    return sum([len(event.value) for event in events]) + EVENT_OVERHEAD * len(events)


def _number_events(events: tuple[Event, ...], event_seq: int) -> tuple[Event, ...]:
    """Return copies of the events with consecutive sequence numbers, from ``event_seq + 1``.

    The server assigns these numbers, so any ``event_seq`` that the client sent is overwritten.
    """
    numbered = []
    for client_seq, _, event_id, event_ms, type_major, type_minor, value, iv in events:
        event_seq += 1
        event = (client_seq, event_seq, event_id, event_ms, type_major, type_minor, value, iv)
        numbered.append(_new(Event, event))
    return tuple(numbered)


def largest_value(limits: Limits) -> int:
    """Return the payload size, in bytes, up to which one event always fits the server's limits."""
    return limits.max_request_size // 3 - EVENT_OVERHEAD


def check_size(change: Mutation, limits: Limits) -> TooLarge | None:
    """Return ``TooLarge`` for a write that exceeds the server's limits, otherwise None.

    Without this check, an in-process caller could store a batch that a server cannot return.
    """
    allowed = limits.max_request_size
    if not isinstance(change, Write):
        return None
    # The encoded size is under three times the estimate, so few writes need encoding here.
    estimate = size_of_change(change)
    if 3 * estimate <= allowed and estimate < _MANY_EVENTS:
        return None
    events = sum(len(part.events) for part in change.parts)
    if events > EVENTS_MAX:
        return TooLarge(events, EVENTS_MAX, "events")
    size = len(encode_request(change, bytes(16)))
    return TooLarge(size, allowed) if size > allowed else None


def size_of_change(change: Mutation | PlainWrite) -> int:
    """Return the approximate size of a request in bytes."""
    if type(change) is PlainWrite:
        return len(change.event[VALUE]) + EVENT_OVERHEAD
    if isinstance(change, Write):
        return sum(size_of(part.events) for part in change.parts)
    return EVENT_OVERHEAD


# --- The writer's state

# Enum member lookups are slow.
_LIVE: Final = Lifecycle.LIVE
_WRITTEN: Final = FeedKind.WRITTEN


class CacheMiss(Exception):  # noqa: N818  # control flow, not an error
    """Raised when an aggregate's version or a client's sequence number is not in the cache.

    Nothing was changed. The caller loads the value from the database and tries again.
    """


class UncommittedState:
    """An in-memory cache that lets the writer validate writes while earlier ones are uncommitted.

    Each aggregate has an ``AggregateState`` entry with two views of its version and status.
    ``accepted`` includes uncommitted changes and is used to validate writes. ``visible`` includes
    only committed changes and is used for reads. If nothing is uncommitted, they are the same
    object.

    To detect duplicate writes, the cache also holds each client's highest sequence number per
    aggregate. The entry has room for the last client that wrote. The other clients' numbers are in
    ``_sequences``.
    """

    def __init__(self, *, heads_max: int, sequences_max: int) -> None:
        # Dicts in order of use. An OrderedDict would need 100 more bytes per aggregate.
        self._states: dict[bytes, AggregateState] = {}
        self._sequences: dict[WriterOfAggregate, int] = {}
        self._pending: deque[CommitGroup] = deque()
        """Groups of accepted changes that are not yet visible, in order."""
        self._lookups = 0
        self._heads_max = heads_max
        self._sequences_max = sequences_max
        self._published: list[CommitGroup] | None = None

    # --- state for validation

    def head(self, key: AggregateKey) -> Head:
        """Return the aggregate's version and status, including uncommitted changes.

        Raises ``CacheMiss`` if the aggregate is not cached.
        """
        state = self._states.get(key.packed)
        if state is None:
            raise CacheMiss
        return state.accepted

    def highest_seq(self, key: AggregateKey, client_id: ClientId) -> int:
        """Return the highest sequence number that a client has committed to an aggregate, or 0.

        Validation uses it to detect duplicate writes. Raises ``CacheMiss`` if it is not cached.
        """
        highest_seq = self._known_seq(key.packed, client_id.int)
        if highest_seq is None:
            raise CacheMiss
        return highest_seq

    def _known_seq(self, packed: bytes, client: int) -> int | None:
        state = self._states.get(packed)
        if state is not None and state.client == client:
            return state.highest_seq
        is_new = state is not None and state.visible.lifecycle is Lifecycle.NEVER
        return self._sequences.get((packed, client), 0 if is_new else None)

    def in_flight(self, key: AggregateKey, client_id: ClientId) -> int | None:
        """Return the highest sequence number in a client's uncommitted writes to an aggregate.

        Return None if the client has no such writes.
        """
        state = self._states.get(key.packed)
        if state is None or state.accepted is state.visible:
            return None
        if state.pending_client == client_id.int:
            return state.pending_seq
        pair = (key.packed, client_id.int)
        seqs = [group.highest_seq(pair) for group in self._pending]
        return max([seq for seq in seqs if seq is not None], default=None)

    # --- state for readers

    def visible(self, key: AggregateKey) -> Head:
        """Return the aggregate's committed version and status, which readers see.

        Raises ``CacheMiss`` if the aggregate is not cached.
        """
        state = self._states.get(key.packed)
        if state is None:
            raise CacheMiss
        self._use(state)
        return state.visible

    def has_pending(self, key: AggregateKey) -> bool:
        """Return whether the aggregate has uncommitted changes."""
        state = self._states.get(key.packed)
        return state is not None and state.accepted is not state.visible

    def depends_on_uncommitted(self, rejection: Rejection, change: Mutation) -> bool:
        """Return whether a request may have been rejected only because of an uncommitted change.

        For example, a write is rejected because its aggregate was deleted, but the delete could
        still fail to commit. If the rejection is a version conflict, the result is always False.
        """
        may_change = isinstance(rejection, AggregateClosed | AggregateMissing | TrimBeyondEnd)
        return may_change and any(map(self.has_pending, keys_of(change)))

    # --- changes

    def begin(self, group: CommitGroup) -> None:
        """Start tracking ``group``, a set of log changes that will be committed together."""
        self._pending.append(group)

    def accept_plain(
        self, write: PlainWrite, now_ms: int, position: int, seq_jump_max: int
    ) -> Staged | None:
        """Validate a request to append one event and add it to the cache, using a fast path.

        The fast path applies if the aggregate is new. It also applies if the same client made the
        aggregate's last write and all of its uncommitted changes.

        Args:
            now_ms: Server time in milliseconds since the Unix epoch.
            position: The position in the log to assign to the write.
            seq_jump_max: How far the client's sequence number may exceed its previous one.

        Returns:
            The change to commit, or None if the write needs full validation. In that case the
            cache is unchanged.
        """
        state = self._states.get(write.packed_key)
        if state is None:
            return None
        before = state.accepted
        client = write.client_id.int
        version = before.version
        last_client = before.last_client
        if before is NEVER and write.allow_create:
            last_client = write.client_id
        elif before.lifecycle is not _LIVE or state.client != client or last_client.int != client:
            return None
        in_flight = None
        if before is not state.visible:
            if state.pending_client != client:
                return None
            in_flight = state.pending_seq
        seq, _, event_id, event_ms, type_major, type_minor, value, iv = write.event
        if type_major == 0:
            return None
        key = state.key
        committed_seq = state.highest_seq
        rejection = check_version_and_sequence(
            key, write.expected_version, version, seq, seq, committed_seq, in_flight, seq_jump_max
        )
        if rejection is not None:
            return None
        event_seq = before.event_seq + 1
        event = (seq, event_seq, event_id, event_ms, type_major, type_minor, value, iv)
        try:
            body = encode_events((event,))
        except (TypeError, OverflowError):
            return None  # the general path reports the error
        if state.used_in != self._lookups:
            self._use(state)
        head = Head(
            _LIVE,
            before.generation or 1,
            version + 1,
            event_seq,
            before.first_version or 1,
            False,
            False,
            now_ms,
            last_client,
            write.user_id,
        )
        state.accepted = head
        state.pending_client = client
        state.pending_seq = seq
        return Staged(key, _WRITTEN, position, head, body, seq, state)

    def accept(self, steps: AdmittedChanges, client_id: ClientId | None) -> list[AggregateState]:
        """Apply validated changes to the cache, and return the affected aggregates' entries.

        ``client_id`` is None for a trim or delete. The caller adds the changes to the next commit.
        """
        client = None if client_id is None else client_id.int
        states = []
        for key, head, highest_seq in steps:
            state = self._states[key.packed]
            self._use(state)
            if state.accepted is state.visible:
                state.pending_client = client
            elif state.pending_client != client or highest_seq < state.pending_seq:
                state.pending_client = None
            state.pending_seq = highest_seq
            state.accepted = head
            states.append(state)
        return states

    def publish(self, group: CommitGroup) -> None:
        """Make all changes in ``group``, the oldest pending commit, visible to readers at once.

        Call this only after the commit is durable, so that readers never see data that a crash
        could lose.
        """
        self._pending.popleft()
        if self._published is not None:
            self._published.append(group)
        for staged in group.staged:
            state = staged.state
            head = staged.head
            highest_seq = staged.highest_seq
            if staged.appended is not None:
                client_id = head.last_client
                if state.client != client_id.int:
                    self._update_other_client(state, staged.key, client_id, highest_seq)
                elif highest_seq > state.highest_seq:
                    state.highest_seq = highest_seq
            state.visible = head

    def _update_other_client(
        self, state: AggregateState, key: AggregateKey, client_id: ClientId, seq: int
    ) -> None:
        """Cache a client's highest sequence number on an aggregate, after its write was committed.

        Used when the aggregate's cache entry, ``state``, currently tracks a different client.
        Nothing is cached if the database could hold a number higher than ``seq`` for this client.
        """
        highest_seq = self._sequences.pop((key.packed, client_id.int), None)
        if highest_seq is None:
            if state.visible.lifecycle is not Lifecycle.NEVER:
                return
            highest_seq = 0
        self._cache_sequence(state, key, client_id, max(highest_seq, seq))

    def _cache_sequence(
        self, state: AggregateState, key: AggregateKey, client_id: ClientId, highest_seq: int
    ) -> None:
        """Store a client's highest sequence number in the aggregate's cache entry.

        The entry has room for one client, so another client's number is moved to ``_sequences``.
        """
        if state.client is not None and state.client != client_id.int:
            self._sequences[key.packed, state.client] = state.highest_seq
        state.client = client_id.int
        state.highest_seq = highest_seq

    def roll_back(self) -> None:
        """Remove all uncommitted changes from the writer's cache after a failed commit."""
        for group in self._pending:
            for staged in group.staged:
                staged.state.accepted = staged.state.visible
        self._pending.clear()

    # --- caching

    def uncached_parts(
        self, request: Mutation | PlainWrite
    ) -> tuple[list[AggregateKey], list[tuple[AggregateKey, ClientId]]]:
        """Return the cache entries that must be loaded before a request can be validated.

        The first list has the aggregates whose version is missing. The second has the (aggregate,
        client) pairs whose highest sequence number is missing.
        """
        if isinstance(request, PlainWrite):
            state = self._states.get(request.packed_key)
            client_id = request.client_id
            key = request.key if state is None else state.key
            is_known = self._known_seq(request.packed_key, client_id.int) is not None
            return ([key] if state is None else []), ([] if is_known else [(key, client_id)])
        if isinstance(request, Trim):
            return ([] if self._is_warm(request.key) else [request.key]), []
        if isinstance(request, Delete):
            return [part.key for part in request.parts if not self._is_warm(part.key)], []
        keys = []
        pairs = []
        client = request.client_id.int
        for part in request.parts:
            if not self._is_warm(part.key):
                keys.append(part.key)
            if part.enforce_sequence and self._known_seq(part.key.packed, client) is None:
                pairs.append((part.key, request.client_id))
        return keys, pairs

    def _use(self, state: AggregateState) -> None:
        """Mark an aggregate as recently used, so that it is evicted from the cache last."""
        if state.used_in != self._lookups:
            state.used_in = self._lookups
            self._states[state.key.packed] = self._states.pop(state.key.packed)

    def _is_warm(self, key: AggregateKey) -> bool:
        return key.packed in self._states

    def begin_lookup(self) -> None:
        """Start recording the commits that finish while a query is loading data into the cache.

        The query may not see those commits, so ``finish_lookup`` merges them into its results.
        """
        self._published = []

    def cancel_lookup(self) -> None:
        """Stop recording the commits made during a database lookup, because that lookup failed."""
        self._published = None

    def finish_lookup(
        self,
        keys: Iterable[AggregateKey],
        pairs: Iterable[tuple[AggregateKey, ClientId]],
        stored: Stored,
    ) -> None:
        """Cache the aggregate versions and client sequence numbers that a database lookup returned.

        An aggregate that was not found is cached as never written. If a client committed a higher
        sequence number while the lookup was running, the higher number is cached.
        """
        self._lookups += 1
        for key in keys:
            self._states[key.packed] = AggregateState(key, stored.heads.get(key, NEVER))
        published = self._published or ()
        for key, client_id in pairs:
            pair = (key.packed, client_id.int)
            highest_seq = stored.sequences.get((key, client_id), 0)
            for group in published:
                highest_seq = max(highest_seq, group.highest_seq(pair) or 0)
            state = self._states.get(key.packed)
            if state is None:
                self._sequences[pair] = highest_seq
            else:
                self._sequences.pop(pair, None)
                self._cache_sequence(state, key, client_id, highest_seq)
        self._published = None

    def evict(self, needed: Iterable[WriterOfAggregate] = ()) -> None:
        """Evict the least recently used entries that exceed the cache limits.

        Aggregates with uncommitted changes are kept. So are the (aggregate key, client id) pairs in
        ``needed``, which queued requests will use.
        """
        states = evict_oldest(self._states, self._heads_max)
        sequences = evict_oldest(self._sequences, self._sequences_max)
        if states is self._states and sequences is self._sequences:
            return
        for group in self._pending:
            for staged in group.staged:
                states.setdefault(staged.key.packed, staged.state)
        for pair in needed:
            if pair[0] in self._states:
                states[pair[0]] = self._states[pair[0]]
            if pair in self._sequences:
                sequences[pair] = self._sequences[pair]
        self._states = states
        self._sequences = sequences
