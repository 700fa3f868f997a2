"""``AggregateStore``, which runs functions on aggregates at most once per idempotency key.

A command usually needs one write and no read. It runs on the cached states, and the write's
expected versions verify that those states were current.
"""

from __future__ import annotations

import asyncio
import os
import random
import threading
from collections import OrderedDict
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterator, Sequence
from concurrent.futures import Future
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from itertools import compress
from queue import SimpleQueue
from typing import Any, Final, NamedTuple, TypeVar
from uuid import UUID

import msgspec

from landed._internal.clock import SystemClock
from landed._internal.errors import ConfigurationError, LandedError, Rejected, import_optional
from landed.log.aggregates.base import (
    Aggregate,
    add_metadata,
    at_version,
    build_empty,
    copy_of,
    get_pending_events,
    get_tracker,
    parse_id,
    register_with_fastapi,
    replay,
    replay_decision,
    split_event,
)
from landed.log.aggregates.records import (
    Address,
    KeyRecord,
    KnownKinds,
    Names,
    ResponsePurger,
    event_of,
    is_erased,
    mention_part,
    read_record,
    record_part,
)
from landed.log.aggregates.snapshots import EventIdentity, Snapshots
from landed.log.aggregates.trimming import is_checked_trim, trim_history
from landed.log.aggregates.unit import Loaded, Locate, UnitOfWork, check_count
from landed.log.aggregates.values import without_markers
from landed.log.client.base import Log, for_decisions
from landed.log.commands.locks import AggregateLocks, HeldLocks
from landed.log.commands.transitions import StepResult, after_read, after_write
from landed.log.connect import connect
from landed.log.errors import (
    AggregateClosedError,
    AggregateMissingError,
    NoFeedError,
    TrimmedError,
    VersionConflictError,
)
from landed.log.ids import AggregateKey
from landed.log.model import Batch, Event, Part, Read, ReadFilters, Write
from landed.log.model.validation import WRONG_EPOCH, build_epoch_guard
from landed.log.postgres.dsn import require_driver

# --- ``AggregateStore``, which runs functions on aggregates at most once per idempotency key.

T = TypeVar("T")
U = TypeVar("U")

LOCK_TIMEOUT_S: Final = 60.0
"""Maximum wait for an aggregate's lock. The wait does not count against ``DEADLINE_S``."""
DEADLINE_S: Final = 30.0
"""Time limit for all attempts of one request, from the moment it holds its locks."""
ATTEMPT_S: Final = 5.0
"""Timeout for one read or write."""
PAUSE_FIRST_S: Final = 0.01
"""Upper bound of the first backoff delay. It doubles after each attempt."""
PAUSE_MAX_S: Final = 1.0
READS_MAX: Final = 64
"""Maximum number of concurrent reads."""
STATES_MAX: Final = 10_000
"""Maximum number of cached aggregates. An evicted aggregate is reloaded from the log."""
_PERMANENT: Final = frozenset({StepResult.MISSING, StepResult.WRITE_REJECTED})


class Decision(NamedTuple):
    """A request handler's response, and whether to store that response and the new events."""

    response: bytes
    """The encoded response, returned to the caller and to every retry."""
    is_rejection: bool = False
    """If true, the recorded events are discarded but the response is still stored."""
    is_final: bool = True
    """If false, nothing is stored, and a retry runs the function again."""


class Request(NamedTuple):
    """A request's idempotency key and hash, and the aggregates that its handler receives."""

    scope: str
    """The namespace of the idempotency key, which identifies the caller."""
    key: str
    fingerprint: bytes
    """A hash of the request, used to detect a key that is reused for a different request."""
    addresses: Sequence[Address]
    """The aggregates to lock and read in advance. The handler may load and create others."""
    locate: Locate
    caller: str | None = None
    correlation_id: str | None = None
    owner: object = None
    """The ``ApplicationLog`` through which the handler may load aggregates."""


class Outcome(NamedTuple):
    """The response to a request, and whether it is a replay of a stored response."""

    response: bytes
    is_replayed: bool


Decide = Callable[[UnitOfWork], Awaitable[Decision]]
"""A request's handler. It may run several times, each time on fresh copies of the aggregates."""


class Change(NamedTuple):
    """One event in an aggregate's history."""

    version: int
    at: datetime
    """The time at which the log stored the event, in UTC."""
    event: str
    arguments: dict[str, Any]
    """The event's arguments as JSON values."""
    request: UUID
    """An id shared by all events of one request."""
    caller: str | None
    """The request's caller, such as ``7`` or ``Customer:7``. None if it had none or was anonymous."""
    correlation_id: str
    """The request's correlation id. If it had none, ``request`` as a string."""


def read_changes(batch: Batch) -> Iterator[Change]:
    """Yield the events of one write to a typed aggregate."""
    at = datetime.fromtimestamp(batch.server_ms / 1000, UTC)
    for event in batch.events:
        assert event.event_id is not None, "commands and queues give every event one"
        name, data, _, _, caller, correlation_id, _ = split_event(event.value)
        arguments = msgspec.json.decode(without_markers(data))
        origin = event.event_id, caller, correlation_id or str(event.event_id)
        yield Change(batch.version, at, name, arguments, *origin)


@dataclass(slots=True)
class _Command:
    request: Request
    record: AggregateKey
    addresses: Sequence[Address]
    """The request's aggregates, and those that its latest run used."""
    held_locks: HeldLocks = ()
    erased: frozenset[AggregateKey] = frozenset()
    """Aggregates that stay empty forever. They need no guard, and the log accepts none."""


class AggregateStore:
    """The aggregates of one application. Use an instance from a single event loop.

    Args:
        application: Application name. It is part of every key, so it must not change.
        log: The log that stores the aggregates.
        rng: Source of randomness for backoff jitter.
    """

    def __init__(self, application: str, log: Log, *, rng: random.Random | None = None) -> None:
        self._names = Names(application)
        self._log = for_decisions(log)
        self._rng = rng or random.Random()  # noqa: S311  # jitter is not security-sensitive
        self._locks = AggregateLocks()
        self._snapshots = Snapshots(self._names, self._log)
        self._kinds = KnownKinds(self._names, self._log)
        self._states: OrderedDict[bytes, Loaded] = OrderedDict()
        """An LRU cache. It is keyed by packed key, because bytes are hashed and compared in C."""
        self._epoch_guard: tuple[Part, ...] | None = None
        self._clock = SystemClock()

    @property
    def log(self) -> Log:
        """The client for the event log in which the aggregates are stored."""
        return self._log

    async def get(self, address: Address) -> Aggregate:
        """Return a read-only copy of an aggregate's current state.

        Raises:
            LandedError: The log cannot be read.
        """
        return copy_of((await self._catch_up(address)).state)

    async def get_many(self, addresses: Sequence[Address]) -> list[Aggregate]:
        """Return read-only copies of several aggregates, which are not a consistent snapshot."""
        return await _map_concurrently(self.get, addresses)

    async def get_at(self, address: Address, version: int) -> Aggregate:
        """Return an aggregate's state at a version, by replaying its events up to that version.

        Raises:
            Rejected: The aggregate has no such version.
            LandedError: The log cannot be read.
        """
        await self._kinds.check(address)
        state = build_empty(address.kind, address.id)
        if 0 < version < 2**63:
            with suppress(AggregateMissingError):
                key = self._names.key_of(address)
                replay(state, await self._batches(key, 1, last_version=version))
        if state.version != version:
            raise Rejected("not_found", f"The {state._name} has no version {version}.", status=404)
        return state

    async def history(self, address: Address) -> list[Change]:
        """Return all events of an aggregate, oldest first. The list is empty if it does not exist.

        Raises:
            LandedError: The log cannot be read.
        """
        await self._kinds.check(address)
        with suppress(AggregateMissingError):
            batches = await self._batches(self._names.key_of(address), 1)
            return [change for batch in batches for change in read_changes(batch)]
        return []

    async def trim(self, address: Address, keep_from: int) -> None:
        """Remove an aggregate's versions before ``keep_from``. See ``trim_history``."""
        history: list[Batch] = []
        if 0 < keep_from < 2**63:
            with suppress(AggregateMissingError):
                key = self._names.key_of(address)
                history = await self._batches(key, 1, last_version=keep_from)
        await trim_history(self._log, self._names, address, history, keep_from)

    async def list_ids(self, kind: type[Aggregate], tenant: str | None) -> list[str]:
        """Return the sorted ids of a tenant's aggregates of one class.

        Raises:
            LandedError: The log cannot be read.
        """

        async def read_id(found: tuple[AggregateKey, int]) -> str | None:
            key, version = found  # the key is a hash, so the id is read from an event
            with suppress(AggregateMissingError):  # deleted meanwhile
                batches = await self._batches(key, version, last_version=version)
                stored = split_event(batches[0].events[0].value)
                return (stored.id or str(key.id)) if stored.tenant == tenant else None
            return None

        sample = Address(kind, "", tenant)
        await self._kinds.check(sample)
        listing = self._log.aggregates(org=self._names.org, type=self._names.key_of(sample).type)
        return sorted(
            filter(None, await _map_concurrently(read_id, [one async for one in listing]))
        )

    @asynccontextmanager
    async def lock(self, address: Address) -> AsyncIterator[Aggregate]:
        """Lock an aggregate against other writers in this process, and yield a copy of its current state.

        Raises:
            Rejected: The wait timed out.
            LandedError: The log cannot be read.
        """
        held_locks = await self._acquire([self._names.key_of(address)])
        try:
            yield await self.get(address)
        finally:
            self._locks.release(held_locks)

    async def _acquire(self, keys: Sequence[AggregateKey]) -> HeldLocks:
        held_locks = await self._locks.acquire(keys, timeout_s=LOCK_TIMEOUT_S)
        if held_locks is None:
            raise _retry_later("Timed out waiting for other requests to the same aggregate")
        return held_locks

    async def remember_kind(self, address: Address) -> None:
        """Store the name of an aggregate class in the log, so that a later rename can be detected."""
        await self._kinds.remember(address)

    async def purge_responses(self, before_ms: int) -> int:
        """Erase old responses that were stored for idempotent retries, and return the count.

        A response is erased if it was stored before ``before_ms``, a Unix time in milliseconds.
        """
        return await ResponsePurger(self._names, self._log).erase(before_ms)

    async def decide_once(self, request: Request, decide: Decide) -> Outcome:
        """Run the request handler ``decide``, and commit its events and its response together.

        This commit happens at most once per idempotency key. A retry of the request gets the stored
        response. ``decide`` runs again after a version conflict.

        Raises:
            Rejected: The key was used for a different request, or it has too many aggregates. Also
                raised with status 503 when the deadline passes. The outcome is then unknown, and a
                retry with the same key resolves it.
            Exception: Any exception that ``decide`` raises when its aggregates are up to date.
                Nothing is stored.
        """
        check_count(len(request.addresses))
        record = self._names.key_record(request.scope, request.key)
        command = _Command(request, record, request.addresses)
        now = asyncio.get_running_loop().time
        deadline_at, pause_s, is_fresh = now() + DEADLINE_S, PAUSE_FIRST_S, False
        try:
            while True:
                if not self._try_lock(command):
                    # Waiting while holding other locks could deadlock, so all are taken anew.
                    self._locks.release(command.held_locks)
                    command.held_locks, waiting_since = (), now()
                    keys = list(map(self._names.key_of, command.addresses))
                    command.held_locks = await self._acquire(keys)
                    deadline_at += now() - waiting_since
                try:
                    return await self._attempt(command, decide, is_fresh=is_fresh)
                except _TransientError as failure:
                    if now() + pause_s > deadline_at:
                        raise _retry_later(str(failure)) from failure.__cause__
                is_fresh = True
                await asyncio.sleep(self._rng.uniform(0, pause_s))
                pause_s = min(PAUSE_MAX_S, 2 * pause_s)
        finally:
            self._locks.release(command.held_locks)

    def _try_lock(self, command: _Command) -> bool:
        """Take the locks that a command lacks without waiting, and return whether it has them all."""
        held = {key.packed for key in command.held_locks}
        keys = [key for key in map(self._names.key_of, command.addresses) if key.packed not in held]
        if is_locked := self._locks.try_acquire(keys):
            command.held_locks = [*command.held_locks, *keys]
        return is_locked

    async def _attempt(self, command: _Command, decide: Decide, *, is_fresh: bool) -> Outcome:
        """Run the request handler ``decide`` on cached aggregates, and try to commit its result.

        If the cache may be stale, read the aggregates from the log and run the handler again.
        """
        if not is_fresh:
            unit = await self._begin(command, is_fresh=False)
            try:
                decision = await _run(command, decide, unit)
            except Exception:  # noqa: BLE001  # the cache may be stale, so run it again below
                decision = None
            # A rejection must be based on current states. For a write, the expected versions check
            # this.
            if decision is not None and not decision.is_rejection and unit.has_events():
                # a stale cache can also cause the log to reject the write
                with suppress(LandedError):
                    return await self._write(command, unit, decision)
        # Check the key first. A retry of a committed request must not be rejected because of its
        # own events.
        record_value = await self._find_response(command)
        if record_value is not None:
            return record_value
        unit = await self._begin(command, is_fresh=True)
        decision = await _run(command, decide, unit)
        if not decision.is_final:
            return Outcome(decision.response, is_replayed=False)
        return await self._write(command, unit, decision)

    async def _begin(self, command: _Command, *, is_fresh: bool) -> UnitOfWork:
        """Read the aggregates that a command is known to use, and return the unit for its next run."""
        if (guard := self._epoch_guard) is None:
            async with _reading():
                guard = await self._get_epoch_guard()
        load = partial(self._load, is_fresh=is_fresh)
        request, loaded = command.request, await load(command.addresses)
        return UnitOfWork(request.owner, request.locate, load, loaded, guard)

    async def _find_response(self, command: _Command) -> Outcome | None:
        """Return the response stored for the request's idempotency key, or None."""
        try:
            async with _reading():
                page = await self._log.read(Read(command.record), timeout_s=ATTEMPT_S)
        except AggregateMissingError:
            return None
        except TrimmedError:
            erased = Read(command.record, ReadFilters(2))
            async with _reading():
                page = await self._log.read(erased, timeout_s=ATTEMPT_S)
        record_value = read_record(page.batches[0].events[0])
        if record_value.fingerprint != command.request.fingerprint:
            raise Rejected(
                "idempotency_key_reused",
                "This idempotency key was already used for a different request.",
                status=422,
            )
        if record_value.response is None:
            raise Rejected(
                "response_expired",
                "This request was already processed, but its response is no longer stored.",
                status=409,  # a 410 would promise that it was never executed
            )
        return Outcome(record_value.response, is_replayed=True)

    async def _write(self, command: _Command, unit: UnitOfWork, decision: Decision) -> Outcome:
        """Write a request's response and its new events to the log in one atomic commit."""
        request, record = command.request, command.record
        parts = [record_part(record, KeyRecord(request.fingerprint, decision.response))]
        is_changed = not decision.is_rejection and unit.has_events()
        if is_changed and not self._try_lock(command):
            raise _TransientError("Other requests are changing the same aggregates")
        changed: dict[Address, Loaded] = {}
        now_ms = self._clock.wall_ms()
        states, order = list(unit.states.items()), {}
        if sum(bool(get_pending_events(state)) for _, state in states) > 1:
            order = unit.order  # the log groups the events by aggregate
            states.sort(key=lambda item: order.get((id(item[1]), 0), 0))
        for address, state in states:
            aggregate_key, before = self._names.key_of(address), unit.loaded[address]
            after = before.state
            events: tuple[Event, ...] = ()
            if not decision.is_rejection:
                after = replay_decision(before.state, state)
                metadata = address.id, address.tenant, request.caller, request.correlation_id
                values = [
                    add_metadata(one, *metadata, order=order.get((id(state), index)))
                    for index, one in enumerate(get_pending_events(state))
                ]
                events = tuple([event_of(record, value, event_ms=now_ms) for value in values])
            if is_changed and (events or state.version or aggregate_key not in command.erased):
                # An aggregate that was only read must not have changed either.
                parts.append(Part(aggregate_key, events, state.version, bool(events), False))
            if events:
                if not state.version:  # it may have been created without a read
                    async with _reading():
                        await self._kinds.check(address)
                at_version(after, state.version + 1)
                changed[address] = Loaded(after, EventIdentity.of(events[-1]), before.epoch_guard)
            else:
                parts.append(mention_part(self._names.mentions(aggregate_key), record))
        if any(unit.loaded[address].epoch_guard != unit.epoch_guard for address in unit.states):
            raise _TransientError("The log was restored from a backup during the request")
        await self._send(command, Write(self._names.client_id, (*parts, *unit.epoch_guard)))
        for address, committed in changed.items():
            self._cache(self._names.key_of(address), committed)
        for address, (state, last_event, _) in changed.items():
            await self._kinds.remember(address)
            if last_event is not None and state.version % self._snapshots.every == 0:
                await self._snapshots.save(self._names.key_of(address), state, last_event)
        return Outcome(decision.response, is_replayed=False)

    async def _send(self, command: _Command, write: Write) -> None:
        try:
            await self._log.write(write, timeout_s=ATTEMPT_S)
        except AggregateClosedError as error:
            reason = "The aggregate was permanently deleted, and its id cannot be reused."
            raise Rejected("deleted", reason, status=410) from error
        except AggregateMissingError as error:
            guarded = [part.key for part in write.parts if not part.events]
            async with _reading():
                found = await _map_concurrently(partial(is_erased, self._log), guarded)
            if not any(found):
                raise
            command.erased |= frozenset(compress(guarded, found))
            raise _TransientError("An aggregate that the request reads was erased") from error
        except LandedError as error:
            if after_write(error) in _PERMANENT:
                raise
            if isinstance(error, VersionConflictError) and error.actual == WRONG_EPOCH:
                self._epoch_guard = None
                self._states.clear()
            raise _TransientError(str(error)) from error

    async def _load(self, addresses: Sequence[Address], *, is_fresh: bool) -> dict[Address, Loaded]:
        """Return the committed states of aggregates. Cached ones are used unless ``is_fresh`` is true."""
        loaded = {}
        for address in () if is_fresh else addresses:
            if (cached := self._get_cached(self._names.key_of(address), address.kind)) is not None:
                loaded[address] = cached
        if missing := [address for address in addresses if address not in loaded]:
            async with _reading():
                found = await _map_concurrently(self._catch_up, missing)
            loaded.update(zip(missing, found, strict=True))
        return loaded

    async def _catch_up(self, address: Address) -> Loaded:
        """Apply an aggregate's new events from the log, and return its current state."""
        aggregate_key, kind = self._names.key_of(address), address.kind
        guard, snapshots = await self._get_epoch_guard(), self._snapshots
        empty = Loaded(build_empty(kind, address.id), None, guard)
        start = self._get_cached(aggregate_key, kind)
        batches: list[Batch] | None = None
        try:
            if start is None:
                await self._kinds.check(address)
                first = await self._batches(aggregate_key, 1, last_version=snapshots.lookup_after)
                if first and first[-1].version < snapshots.lookup_after:
                    start, batches = empty, first
                elif snapshot := await snapshots.load(aggregate_key, kind):
                    start = Loaded(*snapshot, guard)
            if batches is None and start is not None:
                batches = await self._read_after(aggregate_key, start)
            if batches is None or start is None:
                self._states.pop(aggregate_key.packed, None)
                start, batches = empty, await self._batches(aggregate_key, 1)
        except AggregateMissingError:
            self._states.pop(aggregate_key.packed, None)
            start, batches = empty, []
        state, last_event, _ = start
        if batches:
            state = copy_of(state)
            replay(state, batches)
            last_event = EventIdentity.of(batches[-1].events[-1])
            if len(batches) >= snapshots.every:
                await snapshots.save(aggregate_key, state, last_event)
        loaded = Loaded(state, last_event, guard)
        self._cache(aggregate_key, loaded)
        return loaded

    async def _read_after(self, aggregate_key: AggregateKey, start: Loaded) -> list[Batch] | None:
        """Read the event batches that were written after ``start``, an aggregate's cached state.

        Return None if the cached state no longer matches the log, for example after a restore from
        a backup. The caller must then discard the cached state.
        """
        if start.last_event is None:
            return await self._batches(aggregate_key, 1)
        try:
            batches = await self._batches(aggregate_key, start.state.version)
        except TrimmedError as trimmed:  # the state cannot be verified any more
            if trimmed.first_version != start.state.version + 1:
                return None
            return await self._batches(aggregate_key, start.state.version + 1)
        if batches and EventIdentity.of(batches[0].events[-1]) == start.last_event:
            return batches[1:]
        return None

    async def _get_epoch_guard(self) -> tuple[Part, ...]:
        if self._epoch_guard is None:
            try:
                log_id, epoch, _ = await self._log.info(timeout_s=ATTEMPT_S)
                self._epoch_guard = (build_epoch_guard(self._names.org, log_id, epoch),)
            except NoFeedError:
                self._epoch_guard = ()
        return self._epoch_guard

    async def _batches(
        self, aggregate_key: AggregateKey, first_version: int, *, last_version: int | None = None
    ) -> list[Batch]:
        """Read an aggregate's events in a range of versions, and return one batch per write.

        After a trim that was checked, version 1 stands for the first remaining version.
        """
        found: list[Batch] = []
        next_version: int | None = first_version
        while next_version is not None:
            read = Read(aggregate_key, ReadFilters(next_version, last_version))
            try:
                page = await self._log.read(read, timeout_s=ATTEMPT_S)
            except TrimmedError as trimmed:
                found, next_version = [], trimmed.first_version or 0
                if first_version != 1 or not await is_checked_trim(
                    self._log, self._names, aggregate_key, next_version
                ):
                    raise
            else:
                found += page.batches
                next_version = page.next_version
        return found

    def _get_cached(self, aggregate_key: AggregateKey, kind: type[Aggregate]) -> Loaded | None:
        cached = self._states.get(aggregate_key.packed)
        return cached if cached is not None and type(cached.state) is kind else None

    def _cache(self, aggregate_key: AggregateKey, loaded: Loaded) -> None:
        if loaded.epoch_guard != self._epoch_guard:
            return  # the epoch changed while it was being loaded
        cached = self._get_cached(aggregate_key, type(loaded.state))
        if cached is None or cached.state.version <= loaded.state.version:
            self._states[aggregate_key.packed] = loaded
        self._states.move_to_end(aggregate_key.packed)
        if len(self._states) > STATES_MAX:
            self._states.popitem(last=False)


class _TransientError(Exception):
    """A transient read or write failure, or a version conflict. The attempt is retried."""


@asynccontextmanager
async def _reading() -> AsyncIterator[None]:
    """Convert transient read failures to ``_TransientError``."""
    try:
        yield
    except (AggregateMissingError, TrimmedError):
        raise
    except LandedError as error:
        if after_read(error) is StepResult.READ_FAILED:
            raise _TransientError(str(error)) from error
        raise


async def _run(command: _Command, decide: Decide, unit: UnitOfWork) -> Decision:
    """Run a request's handler, and note its aggregates, which the next run locks and reads first."""
    try:
        return await decide(unit)
    finally:
        command.addresses = [*dict.fromkeys([*command.request.addresses, *unit.states])]


async def _map_concurrently(read: Callable[[T], Awaitable[U]], items: Sequence[T]) -> list[U]:
    if len(items) == 1:  # without the cost of a task
        return [await read(items[0])]
    found: list[U] = []
    for at in range(0, len(items), READS_MAX):
        found += await asyncio.gather(*map(read, items[at : at + READS_MAX]))
    return found


def _retry_later(reason: str) -> Rejected:
    return Rejected(
        "temporarily_unavailable",
        f"{reason.rstrip('.')}. Retry with the same idempotency key.",
        status=503,
        retryable=True,
    )


# --- ``ApplicationLog``, which runs an application's log on a dedicated event loop.
#
# A log is bound to one event loop, but an application may have many (one per test) or none (Flask).
# All callers therefore submit their work to one loop in a background thread. A server's loop lasts as
# long as the application, so it can host the log instead and avoid the thread switches.

Work = Callable[[AggregateStore], Coroutine[Any, Any, T]]

_LOOPS: Final = import_optional("uvloop") or asyncio
"""Cross-thread wakeups are half the cost of a request, and uvloop needs fewer system calls for
them.
"""

CallBack = Callable[[Callable[[], Any]], Awaitable[Any]]
"""Runs a function on the thread that waits for the work, and returns its result."""


class ApplicationLog:
    """An application's aggregate store, usable from any thread or event loop.

    The log is opened on first use.

    Args:
        application: Application name. It is part of every key, so it must not change.
        url: A URL accepted by ``landed.connect``, or a function that returns one.
        auto_migrate: Whether to create missing tables on PostgreSQL.
        find_tenant: Returns the current tenant, or None if the application has no tenants.

    Raises:
        ConfigurationError: The URL is for PostgreSQL, and the driver is not installed.
    """

    def __init__(
        self,
        application: str,
        url: str | Callable[[], str],
        *,
        auto_migrate: bool = True,
        find_tenant: Callable[[], str | None] = lambda: None,
    ) -> None:
        if isinstance(url, str) and url.startswith("postgres"):
            require_driver()  # fail at startup instead of on the first request
        self._application = application
        self._url = url
        self._auto_migrate = auto_migrate
        self._starting = threading.Lock()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._thread: threading.Thread | None = None
        self._pid = 0
        self._is_hosted = False
        """True if the log runs on a server's event loop instead of its own."""
        self.on_first_use: list[Callable[[Log], Coroutine[Any, Any, None]]] = []
        """Each runs before any work, until it has succeeded once."""
        self._tasks: set[asyncio.Future[Any]] = set()
        self._kinds: dict[str, type[Aggregate]] = {}
        self.find_tenant = find_tenant

    def register(self, kind: type[Aggregate]) -> None:
        """Validate an aggregate class, and reserve its stored name in this application.

        Raises:
            ConfigurationError: The class is invalid, or another class has the same name.
        """
        if not hasattr(kind, "_methods"):
            raise ConfigurationError(f"Expected a subclass of Aggregate, not {kind!r}.")
        if kind._name not in self._kinds:
            kind.check()
        if (other := self._kinds.setdefault(kind._name, kind)) is not kind:
            raise ConfigurationError(
                f"{other.__module__}.{other.__qualname__} and {kind.__module__}.{kind.__qualname__} "
                f"are both stored as {kind._name!r}, so they would share their events. Give the one "
                f'without stored events another name: class {kind.__name__}(Aggregate, name="...").'
            )

    def locate(self, kind: type[Aggregate], id: object) -> Address:
        """Return the address of an aggregate of the current tenant.

        Raises:
            ConfigurationError: The class or the id's type is invalid, or the tenant is missing.
            Rejected: The id is blank.
        """
        self.register(kind)
        register_with_fastapi(kind)  # here, because FastAPI may be imported after the class
        return Address(kind, parse_id(kind, id), None if kind._is_shared else self.find_tenant())

    @asynccontextmanager
    async def host_on_current_loop(self) -> AsyncIterator[None]:
        """Run the event log's I/O on the current asyncio loop during an ``async with`` block.

        By default, that I/O runs in a background thread, which costs a thread switch per call. An
        in-memory log is not moved, because reopening it would lose its events.
        """
        if self._is_hosted or self._resolve_url().startswith("memory"):
            yield
            return
        await self.close()
        with self._starting:
            self._begin(asyncio.get_running_loop(), threading.current_thread())
            self._is_hosted = True
        try:
            yield
        finally:
            await self.close()

    async def run(self, work: Work[T]) -> T:
        """Call the async function ``work`` with the ``AggregateStore``, and return its result.

        It runs on the event loop that owns the log's connection. Cancelling the caller does not
        cancel it.

        Raises:
            LandedError: The log cannot be opened.
            Exception: Any exception that ``work`` raises.
        """
        running: asyncio.Future[T]
        if self._is_hosted and asyncio.get_running_loop() is self._loop:
            _reject_nested_call()
            running = asyncio.ensure_future(self._with_store(work))
            self._tasks.add(running)  # the event loop holds only weak references to tasks
            running.add_done_callback(self._tasks.discard)
        else:
            running = asyncio.wrap_future(self._submit(work))
        running.add_done_callback(_retrieve_exception)  # the caller may have been cancelled
        return await asyncio.shield(running)

    async def run_on_log(self, work: Callable[[Log], Coroutine[Any, Any, T]]) -> T:
        """Call the async function ``work`` with the open ``Log``, and return its result."""
        return await self.run(lambda store: work(store.log))

    def run_sync(self, work: Work[T]) -> T:
        """Run the async function ``work`` from synchronous code, and return its result.

        ``work`` receives the application's ``AggregateStore``.
        """
        return self._submit(work).result()

    def run_sync_with_callbacks(
        self, work: Callable[[AggregateStore, CallBack], Coroutine[Any, Any, T]]
    ) -> T:
        """Run ``work`` like ``run_sync``, and let it run functions on the calling thread."""
        calls: SimpleQueue[tuple[Callable[[], Any], Future[Any]] | None] = SimpleQueue()

        def call_back(function: Callable[[], Any]) -> Awaitable[Any]:
            result: Future[Any] = Future()
            result.set_running_or_notify_cancel()  # it can no longer be cancelled
            calls.put((function, result))
            return asyncio.wrap_future(result)

        running = self._submit(lambda store: work(store, call_back))
        running.add_done_callback(lambda _: calls.put(None))
        try:
            for function, result in iter(calls.get, None):
                try:
                    result.set_result(function())
                except Exception as e:  # noqa: BLE001  # raised in the work
                    result.set_exception(e)
        except BaseException:
            running.cancel()  # otherwise it would wait for this thread, and never release its locks
            raise
        return running.result()

    async def close(self) -> None:
        """Close the log. The next operation reopens it."""
        with self._starting:
            loop, self._loop = self._loop, None
            was_hosted, self._is_hosted = self._is_hosted, False
        if loop is None or loop.is_closed() or self._pid != os.getpid():
            return
        if loop is asyncio.get_running_loop():
            await self._close_log()
        else:
            await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(self._close_log(), loop))
        if not was_hosted:
            loop.call_soon_threadsafe(loop.stop)

    def _submit(self, work: Work[T]) -> Future[T]:
        _reject_nested_call()
        if self._loop is not None and threading.current_thread() is self._thread:
            raise ConfigurationError(
                "A synchronous call would block the event loop that the log runs on. Use "
                "`await landed.run(...)` or `await landed.aggregates.get(...)` here."
            )
        with self._starting:
            # The thread does not survive a fork, and a server's loop may close without notice.
            is_there = self._loop is not None and not self._loop.is_closed()
            if not is_there or self._pid != os.getpid():
                loop, self._is_hosted = _LOOPS.new_event_loop(), False
                thread = threading.Thread(
                    target=_run_event_loop,
                    args=(loop,),
                    name=f"landed {self._application}",
                    daemon=True,
                )
                self._begin(loop, thread)
                thread.start()
            assert self._loop is not None
            return asyncio.run_coroutine_threadsafe(self._with_store(work), self._loop)

    def _begin(self, loop: asyncio.AbstractEventLoop, thread: threading.Thread) -> None:
        self._loop, self._thread, self._pid = loop, thread, os.getpid()
        self._log: Log | None = None
        self._opening = asyncio.Lock()

    async def _with_store(self, work: Work[T]) -> T:
        if self._log is None:
            async with self._opening:
                if self._log is None:
                    log = await self._connect()
                    self._store = AggregateStore(self._application, log)
                    self._log = log
        if self.on_first_use:
            for callback in self.on_first_use:
                await callback(self._store.log)
            self.on_first_use = []
        return await work(self._store)

    def _resolve_url(self) -> str:
        return self._url if isinstance(self._url, str) else self._url()

    async def _connect(self) -> Log:
        url = self._resolve_url()
        if url.startswith("postgres") and not self._auto_migrate:
            return await connect(url, migrate="off")
        return await connect(url)

    async def _close_log(self) -> None:
        async with self._opening:
            if self._log is not None:
                await self._log.close()


def _reject_nested_call() -> None:
    if isinstance(get_tracker(), UnitOfWork):
        raise ConfigurationError(
            "A command can use the event log only through landed.aggregates.get and get_many, "
            "because nothing else commits with it. To reuse another command, call its function "
            "with the aggregates."
        )


def _retrieve_exception(ended: asyncio.Future[Any]) -> None:
    if not ended.cancelled():
        ended.exception()


def _run_event_loop(loop: asyncio.AbstractEventLoop) -> None:
    with asyncio.Runner(loop_factory=lambda: loop):  # cancels what is left, such as a watch
        loop.run_forever()
