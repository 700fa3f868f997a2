"""The loop that sends queued events in order, with their stored sequences and no expected version."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from enum import StrEnum
from functools import partial
from random import Random
from typing import Final, NamedTuple, Protocol

from landed.base.durations import to_seconds
from landed.base.errors import (
    ConfigurationError,
    LandedError,
    Outcome,
    OutcomeUnknownError,
    RetryAction,
    StorageError,
)
from landed.base.instrumentation import EventCallback
from landed.log.celeriant.precautions import write_after_read
from landed.log.client.base import Log
from landed.log.errors import (
    AggregateMissingError,
    BusyError,
    IdentityRejectedError,
    LocalProtocolError,
    LogRejectedError,
    NotAllowedError,
    PoolClosedError,
    RequestTooLargeError,
    SequenceTakenError,
    TrimmedError,
    VersionConflictError,
)
from landed.log.ids import AggregateKey, ClientId, EventId
from landed.log.model import ANY, Read, ReadFilters, Write
from landed.log.offline.models import (
    UNKNOWN_OUTCOME_REASON,
    Blocked,
    ConfirmedRun,
    QueueLimits,
    Recovered,
    Run,
    SendingFaultError,
)
from landed.log.offline.repairs import plan_repair
from landed.log.offline.store import QueueStore

# --- Classification of write errors for the queue's sender.
#
# A queue sends no expected version, so a version conflict indicates a bug.

_AGGREGATE_FORBIDDEN: Final = 10007
"""The error code for a known device that may not write to this aggregate."""


class SendAction(StrEnum):
    """The action to take after an attempt to send queued events to the log has failed."""

    CHECK = "the sequence is taken: check which events were committed"
    REPEAT = "back off, then resend the same events with the same sequences"
    BLOCK = "block the aggregate and report it"
    FAULT = "stop: a bug in Landed"
    RAISE = "the log is closed or misconfigured: raise the error"


def choose_action(error: LandedError) -> SendAction:
    """Return the action to take when sending queued events to the log raises this error.

    A write that may or may not have been stored is retried.
    """
    match error:
        case SequenceTakenError():
            return SendAction.CHECK
        case VersionConflictError():
            return SendAction.FAULT
        case PoolClosedError() | ConfigurationError():
            return SendAction.RAISE
        case StorageError() | IdentityRejectedError():
            return SendAction.REPEAT
        case NotAllowedError() if error.code != _AGGREGATE_FORBIDDEN:
            # The server did not accept the device's identity. The event itself is valid.
            return SendAction.REPEAT
        case LocalProtocolError():
            return SendAction.BLOCK
        case _:
            pass
    if error.outcome is Outcome.UNKNOWN or error.retry_action is not RetryAction.GIVE_UP:
        return SendAction.REPEAT
    return SendAction.BLOCK


# --- Interpreting a "sequence taken" rejection (code 2002) by comparing sent events with the log.


class Regressed(NamedTuple):
    """A sync failure caused by a queue file that was copied or restored from a backup.

    The log has events from this device that the queue has no record of sending.
    """

    highest_seq: int
    detail: str


class NotVisible(NamedTuple):
    """A sync result that leaves it unknown whether an event was committed.

    The log reported the event's sequence number as already used, but no event with that number can
    be read. It may have been trimmed or deleted.
    """


class Contradiction(NamedTuple):
    """A sync result that shows that the log's response contradicts itself.

    The log rejected a sequence number as already used, but reported that the highest used number is
    lower.
    """

    highest_seq: int


def classify_taken(
    run: Run[AggregateKey], highest_seq: int, owners: Mapping[int, EventId | None]
) -> ConfirmedRun | Regressed | NotVisible | Contradiction:
    """Determine which events the log has stored, after it rejected a request as a duplicate.

    Args:
        run: The events that were sent.
        highest_seq: The highest sequence number that the log has from this client.
        owners: The event id for each sequence number that is readable in the log.

    Returns:
        ``ConfirmedRun`` for the events up to the last one found in the log, or ``NotVisible`` if
        none was found. ``Regressed`` if another copy of this queue has written to the log.
        ``Contradiction`` if ``highest_seq`` is too low for the request to be a duplicate.
    """
    if highest_seq < run.first:
        return Contradiction(highest_seq)
    if highest_seq > run.attempted_seq:
        return Regressed(highest_seq, "")
    for entry in run.entries:
        if entry.client_seq > highest_seq:
            break
        if owners.get(entry.client_seq, entry.event_id) != entry.event_id:
            return Regressed(
                highest_seq, f", and sequence {entry.client_seq} belongs to another event"
            )
    visible = [
        entry.client_seq for entry in run.entries if owners.get(entry.client_seq) == entry.event_id
    ]
    return ConfirmedRun(run, max(visible)) if visible else NotVisible()


async def owners_of(
    log: Log,
    key: AggregateKey,
    *,
    client_id: ClientId,
    first: int,
    last: int | None = None,
    is_all_needed: bool = False,
) -> dict[int, EventId | None]:
    """Return a dict of sequence number to event id for one client's events on an aggregate.

    Only the sequence numbers from ``first`` to ``last`` are included. Events that were removed from
    the log are left out, so a missing number may still have been used.

    Raises:
        TrimmedError: The aggregate's oldest events were removed, and ``is_all_needed`` is true.
        LandedError: The read failed. Retry the call.
    """
    filters = ReadFilters(include_client=client_id, min_client_seq=first, max_client_seq=last)
    try:
        return await _read_owners(log, Read(key, filters))
    except AggregateMissingError:
        return {}
    except TrimmedError as trim_error:
        if is_all_needed:
            raise
        if trim_error.first_version is None:
            return {}
        filters = filters._replace(from_version=trim_error.first_version)
    try:
        return await _read_owners(log, Read(key, filters))
    except AggregateMissingError, TrimmedError:
        return {}


async def _read_owners(log: Log, read: Read) -> dict[int, EventId | None]:
    owners: dict[int, EventId | None] = {}
    async for batch in log.read_all(read):
        if batch.client_id == read.filters.include_client:
            owners.update((event.client_seq, event.event_id) for event in batch.events)
    return owners


# --- Appending a run of events and determining its outcome.


class Committed(NamedTuple):
    """Confirmation that the log has stored the sent events up to sequence number ``upto``."""

    upto: int
    version: int | None
    """The aggregate's new version, or None if an earlier attempt had already written the events."""


class RunRejected(NamedTuple):
    """The result of an upload of queued events whose first event the log permanently rejected."""

    code: int
    """The protocol error code, or 0 if there is none."""
    reason: str


async def append_run(
    log: Log,
    run: Run[AggregateKey],
    *,
    client_id: ClientId,
    timeout_s: float,
) -> Committed | RunRejected | Regressed | NotVisible:
    """Append consecutive queued events to the log, without duplicating any that it already has.

    If the log rejects the write, only the first half of the events is sent again. This repeats
    until a write succeeds or a single event is rejected.

    Raises:
        SendingFaultError: The log's response violates the protocol.
        LandedError: The write failed temporarily, or may have been stored. Resend the same events.
    """
    write = Write.to(
        run.key,
        [entry.event() for entry in run.entries],
        client_id=client_id,
        expected_version=ANY,
    )
    fewer = run.entries[: len(run.entries) // 2]
    try:
        appended = await write_after_read(log, write, timeout_s=timeout_s)
    except SequenceTakenError as taken_error:
        if taken_error.highest_seq is not None or not fewer:
            return await _resolve_taken(log, run, client_id, taken_error)
        # the server omitted the highest sequence, so check one event at a time
        fewer = run.entries[:1]
    except LandedError as error:
        action = choose_action(error)
        if action is SendAction.FAULT:
            raise SendingFaultError(
                "The log reported a version conflict for a write without an expected version, "
                f"which indicates a bug: {error}. Nothing was marked as synced."
            ) from error
        if action is not SendAction.BLOCK:
            raise
        if not fewer:
            if run.entries[0].is_attempted and await _is_visible(log, run, client_id):
                return Committed(run.first, None)
            code = error.code if isinstance(error, LogRejectedError) else 0
            is_large = isinstance(error, RequestTooLargeError)
            return RunRejected(code, "too large" if is_large else str(error))
    else:
        return Committed(run.last, appended.versions[0])
    shorter_run = run._replace(entries=fewer)
    return await append_run(log, shorter_run, client_id=client_id, timeout_s=timeout_s)


async def _is_visible(log: Log, run: Run[AggregateKey], client_id: ClientId) -> bool:
    """Return whether an earlier attempt has committed a run's first event, as far as the log shows it."""
    try:
        owners = await owners_of(log, run.key, client_id=client_id, first=run.first)
    except LandedError as error:
        if choose_action(error) is SendAction.BLOCK:  # the device may not read the aggregate either
            return False
        raise
    return run.entries[0].event_id in owners.values()


async def _resolve_taken(
    log: Log, run: Run[AggregateKey], client_id: ClientId, error: SequenceTakenError
) -> Committed | Regressed | NotVisible:
    highest = error.highest_seq or run.first
    owners = await owners_of(log, run.key, client_id=client_id, first=run.first, last=run.last)
    match classify_taken(run, highest, owners):
        case ConfirmedRun(upto=upto):
            return Committed(upto, None)
        case Contradiction():
            raise SendingFaultError(
                f"The log's response is inconsistent. It rejected sequence number {run.first} as "
                f"already used, but reported that the highest used number is {highest}. "
                "Nothing was marked as synced."
            ) from error
        case verdict:
            return verdict


# --- The sender


_DISCONNECT_REASONS: Final = frozenset({"eof", "reset"})


class InThread(Protocol):
    """A callable that runs a function in the thread that accesses the queue file."""

    def __call__[T](self, work: Callable[[], T], /) -> Awaitable[T]:
        """Run ``work`` and return its result."""


@dataclass(frozen=True, slots=True)
class Synced:
    """The result of sending a queue to the log: how many events were stored and how many remain."""

    landed: int
    """The number of events that this sync confirmed to be in the log."""
    left: int
    """The number of events still queued, including blocked ones."""
    blocked: tuple[Blocked, ...]
    is_in_time: bool
    """False if the sync timed out before all unblocked events were sent."""
    last_error: str | None
    """The reason for the last failed request, or None."""
    recovered: Recovered
    """The repairs made because the queue was restored from a backup or copied. The gateway needs none."""
    deferred: tuple[Blocked, ...] = ()
    """The aggregates whose oldest event is newer than the server. The next sync tries them again."""
    needs_login: bool = False
    """Whether the sync has stopped because the client is not signed in as the queue's user and tenant."""


class DirectSender:
    """The task that sends a device queue's events to a log.

    A queue runs only one sender at a time.
    """

    def __init__(
        self,
        store: QueueStore,
        log: Log,
        *,
        in_thread: InThread,
        limits: QueueLimits,
        rng: Random,
        on_event: EventCallback,
        connected: asyncio.Event,
    ) -> None:
        self._store = store
        self._log = log
        self._in_thread = in_thread
        self._limits = limits
        self._rng = rng
        self._on_event = on_event
        self._connected = connected
        self._failures = 0
        self._isolated_until: dict[int, int] = {}
        """Aggregates that are sent one event at a time up to a sequence, to isolate a failing
        event.
        """
        self._last_disconnect: tuple[int, int] | None = None
        """The aggregate and first sequence of the last request, if its connection closed without a
        response.
        """
        self.landed = 0
        self.last_error: str | None = None
        self.recovered = Recovered((), (), ())

    async def run(self) -> None:
        """Send the offline queue's events to the log until no more can be sent.

        If the log permanently rejects an event, that event and the later events of the same
        aggregate stay in the queue.

        Raises:
            SendingFaultError: The log's response violates the protocol.
            PoolClosedError: The log client was closed.
        """
        confirmed: ConfirmedRun | None = None
        after = 0
        while True:
            run = await self._take_run(confirmed, after)
            if run is None:
                await self._in_thread(self._store.renew_identity)
                return
            after = run.aggregate
            confirmed = await self._send(run)

    async def _take_run(
        self, confirmed: ConfirmedRun | None, after: int
    ) -> Run[AggregateKey] | None:
        store = self._store
        run_events_max = self._store.limits.run_events_max
        # If one aggregate is sent event by event, all are. This is rare and brief.
        events_max = 1 if self._isolated_until else run_events_max
        return await self._in_thread(
            lambda: store.take(confirmed, after=after, events_max=events_max)
        )

    async def _send(self, run: Run[AggregateKey]) -> ConfirmedRun | None:
        timeout_s = to_seconds(self._limits.attempt_timeout)
        try:
            result = await append_run(
                self._log, run, client_id=self._store.client_id, timeout_s=timeout_s
            )
        except LandedError as error:
            if isinstance(error, SendingFaultError) or choose_action(error) is SendAction.RAISE:
                raise
            await self._pause(error, self._isolate_failing_event(run, error))
            return None
        match result:
            case Committed(upto, version):
                return self._confirm(run, upto, "taken" if version is None else "fresh")
            case RunRejected(code, reason):
                await self._block(run, code=code, reason=reason)
            case NotVisible():
                await self._block(run, code=0, reason=UNKNOWN_OUTCOME_REASON)
            case Regressed():
                await self._recover(run, result)
        return None

    def _confirm(self, run: Run[AggregateKey], upto: int, how: str) -> ConfirmedRun:
        count = sum(entry.client_seq <= upto for entry in run.entries)
        self._failures = 0
        self.landed += count
        if upto >= self._isolated_until.get(run.aggregate, upto + 1):
            del self._isolated_until[run.aggregate]
        fields = {"key": str(run.key), "first": run.first, "last": upto, "events": count}
        self._on_event("offline.landed", {**fields, "how": how})
        return ConfirmedRun(run, upto)

    def _isolate_failing_event(self, run: Run[AggregateKey], error: LandedError) -> str:
        """Track repeated disconnects to find an event that causes them, such as an oversized one.

        If the same write causes two disconnects in a row, its events are then sent one at a time.
        Return a description of the offending event, or an empty string if none is identified yet.
        """
        is_disconnect = (
            isinstance(error, OutcomeUnknownError) and error.reason in _DISCONNECT_REASONS
        )
        disconnect = (run.aggregate, run.first) if is_disconnect else None
        previous_disconnect = self._last_disconnect
        self._last_disconnect = disconnect
        if disconnect is None or disconnect != previous_disconnect:
            return ""
        self._isolated_until.setdefault(run.aggregate, run.last)
        if len(run.entries) > 1:
            return ""
        size = len(run.entries[0].value)
        return f" (repeatedly for event {run.first} of {run.key}, sent alone with {size} bytes)"

    async def _block(self, run: Run[AggregateKey], *, code: int, reason: str) -> None:
        await self._in_thread(lambda: self._store.block(run, code=code, reason=reason))
        self._isolated_until.pop(run.aggregate, None)
        fields = {"key": str(run.key), "client_seq": run.first, "code": code, "reason": reason}
        self._on_event("offline.blocked", fields)

    # --- retries and recovery ---

    async def _pause(self, error: LandedError, about: str = "") -> None:
        """Wait with exponential backoff after a failure.

        The wait ends early if the application signals that the network is back.
        """
        self._failures += 1
        self.last_error = f"{error}{about}"
        max_s = to_seconds(self._limits.backoff_max)
        pause_s = self._limits.backoff_s(self._failures, self._rng.random())
        if isinstance(error, BusyError):
            pause_s = max(pause_s, min(error.retry_after_s or 0.0, max_s))
        self._on_event("offline.held", {"reason": self.last_error, "pause_s": round(pause_s, 3)})
        try:
            async with asyncio.timeout(pause_s):
                await self._connected.wait()
        except TimeoutError:
            return
        self._connected.clear()
        self._failures = 0

    async def _recover(self, run: Run[AggregateKey], regression: Regressed) -> None:
        """Repair one aggregate's queued events after the queue file was copied or restored.

        Events that the log already has are marked as sent. Events whose sequence numbers were
        already used get new numbers.
        """
        store = self._store
        key = run.key
        fields = {"key": str(key), "sent": run.attempted_seq, "seen": regression.highest_seq}
        self._on_event("offline.regressed", fields)
        await self._in_thread(lambda: store.record_rejection(run))
        pending = await self._in_thread(lambda: store.pending(key))
        entries = tuple([entry for _, entry in pending])
        read = partial(
            owners_of, self._log, key, client_id=store.client_id, first=entries[0].client_seq
        )
        try:
            try:
                owners = await read(is_all_needed=True)
                is_whole = True
            except TrimmedError:
                owners = await read()
                is_whole = False
        except LandedError as error:
            await self._pause(error)
            return
        repair = plan_repair(
            run.aggregate,
            key,
            entries,
            owners=owners,
            reported=regression.highest_seq,
            is_whole=is_whole,
        )
        recovered = await self._in_thread(lambda: store.repair(repair))
        before = self.recovered
        self.recovered = Recovered(
            before.synced + recovered.synced,
            before.renumbered + recovered.renumbered,
            before.stuck + recovered.stuck,
        )
        for old, new in recovered.renumbered:
            self._on_event("offline.renumbered", {"old": old, "new": new})
