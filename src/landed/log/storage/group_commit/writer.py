"""The writer that validates, stages, flushes, publishes and acknowledges every change.

Changes are validated in order of arrival against the uncommitted state. One group is flushed while
the next one forms. No step overtakes an earlier one (rule C1).
"""

from __future__ import annotations

import asyncio
import os
from collections import deque
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import cast

from landed._internal.clock import Clock, ServerTime, WallMs
from landed._internal.errors import StorageError
from landed._internal.instrumentation import EventCallback, ignore_event
from landed._internal.process import close_on
from landed.log.limits import Limits
from landed.log.model import (
    Appended,
    Busy,
    Delete,
    Deleted,
    Lifecycle,
    LogResponse,
    Mutation,
    NotLoaded,
    Rejection,
    Request,
    Trim,
    Trimmed,
    Unknown,
    VersionConflict,
    Write,
)
from landed.log.model.requests import PlainWrite
from landed.log.model.validation import (
    AdmittedChanges,
    check_epoch_guard,
    check_routing,
    validate_delete,
    validate_trim,
    validate_write,
)
from landed.log.storage.group_commit.reads import CacheLoader, Damaged, LogReader
from landed.log.storage.group_commit.scheduling import (
    CommitDelay,
    Committer,
    FlushGate,
    Reclaimer,
    Waiting,
    WaitingChange,
    WaitingChanges,
    WaitingPlain,
)
from landed.log.storage.group_commit.uncommitted import (
    EVENT_OVERHEAD,
    VALUE,
    CacheMiss,
    ClientIdCache,
    CommitGroup,
    UncommittedState,
    appended_response,
    check_size,
    largest_value,
)
from landed.log.storage.interface import LogIdentity, LogStore, ResponseCallback


class GroupCommitWriter:
    """A storage engine that commits concurrent writes to a ``LogStore`` in shared transactions.

    Its memory use depends on the cache and queue limits, not on the size of the log.
    """

    def __init__(
        self,
        store: LogStore,
        *,
        limits: Limits,
        clock: Clock,
        on_event: EventCallback = ignore_event,
    ) -> None:
        """Create a writer that owns ``store``. Call ``await open()`` before using it."""
        self._store = store
        self._limits = limits
        self._clock = clock
        self._on_event = on_event
        self.gate = FlushGate(os.environ)
        """Test hook to pause, delay or fail a flush."""
        self._uncommitted = UncommittedState(
            heads_max=limits.cached_heads_max, sequences_max=limits.cached_sequences_max
        )
        self._delay = CommitDelay()
        # Copied from limits to save an attribute lookup on every write.
        self._writes_max = limits.group_writes_max
        self._bytes_max = limits.group_bytes_max
        self._jump_max = limits.client_seq_jump_max
        self._value_max = largest_value(limits)
        self._writer = ThreadPoolExecutor(1, "landed-commit")
        self._committer = Committer(
            store, self._writer, self.gate, clock=clock, inline_ms=limits.inline_commit_ms
        )
        self._readers = ThreadPoolExecutor(limits.readers_max, "landed-read")
        # Lookups have their own thread, so that changes do not queue behind large reads.
        self._lookups = ThreadPoolExecutor(1, "landed-load")
        self._arrivals: WaitingChanges[Waiting] = WaitingChanges(limits)
        self._writers = ClientIdCache()
        self._groups: deque[CommitGroup] = deque()
        self._forming: CommitGroup | None = None
        self._is_flushing = False
        self._stopped: Unknown | None = None
        self._drained: asyncio.Future[None] | None = None
        self._closed: asyncio.Future[None] | None = None

    async def open(self) -> None:
        """Open the store and continue from its last position.

        Raises:
            StorageInUseError, IncompatibleStorageError, StorageDamagedError: The store cannot be used.
        """
        self._loop = asyncio.get_running_loop()
        try:
            position, last_ms = await self._loop.run_in_executor(self._writer, self._store.open)
        except BaseException:
            self._shut_down()
            raise
        self._position = position
        self._time = ServerTime(self._clock, not_below=WallMs(last_ms))
        self._now_ms = 0
        """The timestamp shared by fast-path writes in this loop iteration, or 0."""
        self._loader = CacheLoader(
            self._store,
            self._uncommitted,
            self._lookups,
            self._on_loaded,
            clock=self._clock,
            inline_ms=self._limits.inline_lookup_ms,
        )
        self._reads = LogReader(
            self._store,
            self._uncommitted,
            self._loader,
            self._readers,
            limits=self._limits,
            on_event=self._on_event,
            on_finished=self._check_drained,
            position=position,
        )
        self._reclaimer = Reclaimer(
            self._store.reclaim,
            self._writer,
            interval_s=self._limits.reclaim_after_s,
            on_event=self._on_event,
            on_finished=self._check_drained,
        )

    @property
    def identity(self) -> LogIdentity:
        """The log's UUID and its restore epoch, which counts restores from a backup."""
        return self._store.identity

    @property
    def position(self) -> int:
        """The position of the last committed entry in the log, or 0 if the log is empty."""
        return self._reads.position

    @property
    def is_stopped(self) -> bool:
        """Whether the writer has stopped because it cannot tell if its last commit succeeded.

        A stopped writer responds to every request with ``Unknown``.
        """
        return self._stopped is not None

    def submit(self, request: Request, done: ResponseCallback, /) -> None:
        """Submit a request and call ``done`` once with the response. See ``Engine.submit``."""
        if type(request) is Write and len(parts := request.parts) == 1:
            part = parts[0]
            if len(events := part.events) == 1 and part.enforce_sequence:
                key = part.key.packed
                version = part.expected_version
                may_create = part.allow_create
                client_id = request.client_id
                user_id = request.user_id
                plain = PlainWrite(key, client_id, user_id, version, may_create, events[0])
                self.submit_plain(plain, done, request)
                return
        if type(request) is Write:
            checked = check_epoch_guard(request, *self.identity)
            if isinstance(checked, VersionConflict):
                done(checked)
                return
            request = checked
        self._submit_any(request, done)

    def submit_plain(
        self, write: PlainWrite, done: ResponseCallback, whole: Write | None = None, /
    ) -> None:
        """Submit a write that appends one event, and call ``done`` with the response.

        This is faster than ``submit``. If you already have the same write as a ``Write`` object,
        pass it as ``whole`` to avoid building it again.
        """
        arrivals = self._arrivals
        is_large = len(write.event[VALUE]) > self._value_max
        if self._stopped or self._closed or is_large or arrivals.is_full():
            self._submit_any(whole or write.as_write(), done)
        elif arrivals.waiting or not self._stage_plain(write, done):
            if self._loader.request_for(write) or arrivals.waiting:
                arrivals.wait(WaitingPlain(write, done))
            else:
                self._validate(whole or write.as_write(), done, is_revalidation=False)

    async def close(self) -> None:
        """Complete pending requests, then close the store. Idempotent."""
        self._closed = self._closed or self._loop.create_task(self._close())
        if not self._closed.done():
            await asyncio.shield(self._closed)

    async def _close(self) -> None:
        self._reads.end_waiting()
        self._reclaimer.close()
        self.gate.release()
        if not self._is_idle():
            self._drained = self._loop.create_future()
            await self._drained
        try:
            await close_on(self._writer, self._store.close)
        finally:
            self._shut_down()

    async def reclaim(self) -> int:
        """Free storage by removing some events that were already trimmed or deleted.

        Return the number of batches removed. A batch holds the events that one write appended to
        one aggregate.
        """
        return await self._reclaimer.run(partial(self._store.reclaim, is_thorough=True))

    # --- validation

    def _cached_timestamp(self) -> int:
        """Return the current Unix time in milliseconds, for timestamping writes.

        While a commit is pending, the time is also saved until the next event loop iteration. Other
        writes can then reuse it instead of reading the clock.
        """
        if not self._is_flushing:
            return self._time.stamp()  # probably a single write
        self._now_ms = self._time.stamp()
        self._loop.call_soon(setattr, self, "_now_ms", 0)
        return self._now_ms

    def _submit_any(self, request: Request, done: ResponseCallback) -> None:
        if self._stopped is not None or self._closed is not None:
            done(self._stopped or Busy())
        elif isinstance(request, (Write, Trim, Delete)):
            self._submit_change(request, done)
        else:
            self._reads.submit(request, done)

    def _submit_change(self, change: Mutation, done: ResponseCallback) -> None:
        arrivals = self._arrivals
        rejection: Rejection | None = None
        if not isinstance(change, Trim) and len(change.parts) != 1:
            rejection = check_routing(change, self._limits)
        if rejection is None:
            rejection = check_size(change, self._limits)
        if rejection is None and arrivals.is_full():
            rejection = Busy()
        if rejection is not None:
            done(rejection)
            return
        if not arrivals.waiting:
            try:
                self._validate(change, done, is_revalidation=False)
            except CacheMiss:
                pass
            else:
                return
        self._wait(WaitingChange(change, done, is_revalidation=False))

    def _wait(self, arrival: WaitingChange) -> None:
        """Queue a write, trim or delete, and load any state needed to validate it."""
        self._arrivals.wait(arrival)
        self._loader.request_for(arrival.change)

    def _validate(self, change: Mutation, done: ResponseCallback, *, is_revalidation: bool) -> None:
        """Validate a write, trim or delete, and either add it to the next commit or reject it.

        Raises ``CacheMiss`` if the state that it needs is not cached. See rule W16 in docs/development/rules.
        """
        now_ms = self._time.stamp()
        self._now_ms = 0  # so that no later write gets an older, cached timestamp
        result: AdmittedChanges | Rejection
        if isinstance(change, Write):
            change = self._writers.shared(change)
            result = validate_write(
                change, self._uncommitted, now_ms=now_ms, seq_jump_max=self._jump_max
            )
        elif isinstance(change, Trim):
            result = validate_trim(change, self._uncommitted, now_ms=now_ms)
        else:
            result = validate_delete(change, self._uncommitted, now_ms=now_ms)
        if type(result) is not tuple:
            self._reject(change, cast("Rejection", result), done, is_revalidation=is_revalidation)
        elif result:
            self._stage(change, cast("AdmittedChanges", result), done)
        else:
            self._acknowledge_noop_trim(cast("Trim", change), done)

    def _reject(
        self,
        change: Mutation,
        rejection: Rejection,
        done: ResponseCallback,
        *,
        is_revalidation: bool,
    ) -> None:
        if not is_revalidation and self._uncommitted.depends_on_uncommitted(rejection, change):
            self._arrivals.defer(change, done, self._groups[-1])
        else:
            self._respond([(done, rejection)])

    def _acknowledge_noop_trim(self, trim: Trim, done: ResponseCallback) -> None:
        """Respond to a request to trim (remove) old events that an earlier request already trimmed.

        If the earlier request is not committed yet, it could still fail. The new request then waits
        for that commit and is validated again.
        """
        visible = self._uncommitted.visible(trim.key)
        if visible.lifecycle is Lifecycle.LIVE and trim.keep_from <= visible.first_version:
            self._respond([(done, Trimmed())])
        else:
            self._arrivals.defer(trim, done, self._groups[-1])

    def _revalidate(self, groups: Iterable[CommitGroup]) -> None:
        for group in groups:
            for arrival in self._arrivals.take_deferred(group):
                self._wait(arrival)
        self._validate_waiting()

    def _on_loaded(self, error: BaseException | None, damaged: Damaged) -> None:
        """Resume the requests that were waiting for their state to be loaded into the cache."""
        self._reads.on_loaded(error, damaged)
        if error is None:
            if damaged:
                self._reject_damaged(damaged)
            self._validate_waiting()
        else:
            failed = self._arrivals.take_all()
            self._on_event("writer.load_failed", {"error": repr(error), "changes": len(failed)})
            self._respond([(arrival.done, Busy()) for arrival in failed])
        self._check_drained()

    def _reject_damaged(self, damaged: Damaged) -> None:
        """Fail the queued requests that involve an aggregate whose stored data is corrupt."""
        rejected = self._arrivals.take_affecting(damaged)
        message = "; ".join(map(str, damaged.values()))
        self._on_event("writer.load_failed", {"error": message, "changes": len(rejected)})
        self._respond([(done, NotLoaded(str(damaged[key]))) for done, key in rejected])

    def _validate_waiting(self) -> None:
        """Validate queued changes in order, stopping at the first whose state is not cached."""
        waiting = self._arrivals.waiting
        while waiting and not self._loader.request_for(waiting[0].change):
            arrival = self._arrivals.take()
            if not isinstance(arrival, WaitingPlain):
                self._validate(
                    arrival.change, arrival.done, is_revalidation=arrival.is_revalidation
                )
            elif not self._stage_plain(arrival.change, arrival.done):
                self._validate(arrival.change.as_write(), arrival.done, is_revalidation=False)
        self._uncommitted.evict(self._arrivals.needed())

    # --- staging and flushing

    def _stage_plain(self, write: PlainWrite, done: ResponseCallback) -> bool:
        """Try the fast validation for a one-event write, and add the write to the next commit.

        Return False, changing nothing, if the write must go through full validation instead.
        """
        now_ms = self._now_ms or self._cached_timestamp()
        staged = self._uncommitted.accept_plain(write, now_ms, self._position + 1, self._jump_max)
        if staged is None:
            return False
        self._position = staged.position
        size = len(write.event[VALUE]) + EVENT_OVERHEAD
        group = self._open_group()
        arrivals = self._arrivals
        group.staged.append(staged)
        group.responses.append(appended_response(staged.head.version))
        group.callbacks.append(done)
        group.bytes += size
        arrivals.count += 1
        arrivals.bytes += size
        if not self._is_flushing:
            self._begin_flushing()
        return True

    def _stage(self, change: Mutation, steps: AdmittedChanges, done: ResponseCallback) -> None:
        group = self._open_group()
        before = group.bytes
        response: LogResponse
        if isinstance(change, Write):
            states = self._uncommitted.accept(steps, change.client_id)
            self._position = group.add_write(change, steps, states, self._position)
            response = Appended(tuple([step.head.version for step in steps]))
        else:
            states = self._uncommitted.accept(steps, None)
            self._position = group.add_other(change, steps, states, self._position)
            response = Trimmed() if isinstance(change, Trim) else Deleted()
        group.responses.append(response)
        group.callbacks.append(done)
        arrivals = self._arrivals
        arrivals.count += len(steps)
        arrivals.bytes += group.bytes - before
        if not self._is_flushing:
            self._begin_flushing()

    def _open_group(self) -> CommitGroup:
        """Return the group of changes that will be committed next, creating it if needed."""
        group = self._forming
        if group is None or len(group.staged) >= self._writes_max or group.bytes >= self._bytes_max:
            group = CommitGroup()
            self._forming = group
            self._groups.append(group)
            self._uncommitted.begin(group)
        return group

    def _begin_flushing(self) -> None:
        """Schedule a commit of the validated changes for the next event loop iteration.

        Writes that arrive in the same iteration share that commit.
        """
        self._is_flushing = True
        self._delay.begin()
        self._loop.call_soon(self._gather)

    def _gather(self) -> None:
        if self._delay.is_arriving(len(self._groups[0].staged)):
            self._loop.call_soon(self._gather)
        else:
            self.gate.enter(self._loop, self._flush)

    def _flush(self) -> None:
        group = self._groups[0]
        if group is self._forming:
            self._forming = None
        future = self._committer.begin(group, is_store_free=self._reclaimer.is_idle)
        future.add_done_callback(self._on_commit_done)

    def _on_commit_done(self, future: asyncio.Future[None]) -> None:
        error = future.exception()
        if error is None:
            self._publish()
        elif isinstance(error, StorageError) and error.is_outcome_known:
            self._roll_back(error)
        else:
            self._stop(error)
        self._check_drained()

    def _publish(self) -> None:
        """Make a finished commit visible to readers, and respond to the requests that it contained.

        If more changes are waiting, start the next commit.
        """
        group = self._groups.popleft()
        self._uncommitted.publish(group)
        self._on_finished(group)
        if group.has_removals:
            self._reclaimer.expect()
        count = len(group.staged)
        self._delay.last_count = count
        # Under load, start the next flush first, unless it would run on this thread and delay the
        # responses.
        is_due = bool(self._groups) and len(self._groups[0].staged) >= count
        is_begun = is_due and not self._committer.timing.is_fast
        if is_begun:
            self.gate.enter(self._loop, self._flush)
        try:
            self._on_event("writer.committed", {"changes": count, "bytes": group.bytes})
            self._reads.on_published(group)
            self._respond(zip(group.callbacks, group.responses, strict=True))
            self._revalidate([group])
        finally:  # an exception in a callback must not stop flushing
            if not self._groups:
                self._is_flushing = False
            elif not is_begun:
                self._begin_flushing()

    def _roll_back(self, error: StorageError) -> None:
        """Discard all uncommitted changes after a failed commit, and respond with ``Unknown``.

        This includes the changes that were waiting for a later commit. The aggregate versions and
        client sequence numbers that the changes reserved can be used again.
        """
        groups = self._take_groups()
        self._uncommitted.roll_back()
        self._is_flushing = False
        failed = sum(len(group.staged) for group in groups)
        self._on_event("writer.flush_failed", {"error": str(error), "changes": failed})
        unknown = Unknown(f"the flush failed: {error}")
        self._respond([(done, unknown) for group in groups for done in group.callbacks])
        self._revalidate(groups)

    def _stop(self, error: BaseException) -> None:
        """Stop the writer permanently, because it cannot tell whether its last commit succeeded.

        All pending writes and later requests get the response ``Unknown``.
        """
        self._stopped = Unknown(
            f"The engine stopped because the outcome of its last commit is unknown: {error}"
        )
        self._on_event("writer.stopped", {"error": repr(error)})
        groups = self._take_groups()
        callbacks = [done for group in groups for done in group.callbacks]
        for group in groups:
            callbacks += [arrival.done for arrival in self._arrivals.take_deferred(group)]
        callbacks += [arrival.done for arrival in self._arrivals.take_all()]
        self._reads.end_waiting()
        self._reclaimer.close()
        self._respond([(done, self._stopped) for done in callbacks])

    def _take_groups(self) -> Iterable[CommitGroup]:
        groups = self._groups
        self._groups = deque()
        self._forming = None
        for group in groups:
            self._on_finished(group)
        return groups

    def _on_finished(self, group: CommitGroup) -> None:
        self._arrivals.count -= len(group.staged)
        self._arrivals.bytes -= group.bytes

    def _respond(self, responses: Iterable[tuple[ResponseCallback, LogResponse]]) -> None:
        """Pass each response to its callback, in order.

        If a callback raises, the exception goes to the event loop's exception handler.
        """
        for done, response in responses:
            try:
                done(response)
            except Exception as error:  # noqa: BLE001  # raised by the caller's callback
                context = {
                    "message": "A log response callback raised an exception",
                    "exception": error,
                }
                self._loop.call_exception_handler(context)

    # --- shutdown

    def _is_idle(self) -> bool:
        return (
            not (self._groups or self._arrivals.waiting)
            and self._reads.is_idle
            and self._reclaimer.is_idle
        )

    def _check_drained(self) -> None:
        drained = self._drained
        if drained is not None and not drained.done() and self._is_idle():
            drained.set_result(None)

    def _shut_down(self) -> None:
        for executor in (self._writer, self._readers, self._lookups):
            executor.shutdown(wait=True)
