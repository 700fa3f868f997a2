"""The one writer in which every change of a log is judged, staged, flushed, published, answered.

The same for every store. Changes are judged when they are submitted, in the order of arrival,
against the uncommitted state; one group of admitted changes at a time is on its way to the disk
while the next one forms. No step overtakes an earlier one (rule C1).
"""

from __future__ import annotations

import asyncio
import os
from collections import deque
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import cast

from landed.log.limits import Limits
from landed.log.rules import (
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
from landed.log.rules.epochs import check_epoch_guard
from landed.log.rules.judge import AdmittedChanges, validate_delete, validate_trim, validate_write
from landed.log.rules.shards import check_routing
from landed.log.rules.writes import PlainWrite
from landed.log.storage.group_commit.committer import Committer
from landed.log.storage.group_commit.flush_gate import FlushGate
from landed.log.storage.group_commit.group import (
    EVENT_OVERHEAD,
    VALUE,
    Group,
    appended,
    largest_value,
    too_large,
)
from landed.log.storage.group_commit.interned import ClientIdCache
from landed.log.storage.group_commit.loader import CacheLoader, Damaged
from landed.log.storage.group_commit.reads import LogReader
from landed.log.storage.group_commit.reclaim import Reclaimer
from landed.log.storage.group_commit.timing import CommitDelay
from landed.log.storage.group_commit.uncommitted import CacheMiss, UncommittedState
from landed.log.storage.group_commit.waiting import (
    Waiting,
    WaitingChange,
    WaitingChanges,
    WaitingPlain,
)
from landed.log.storage.interface import LogIdentity, LogStore, OnAnswer
from landed.shared.clock import Clock, ServerTime, WallMs
from landed.shared.errors import StorageError
from landed.shared.instrumentation import EventCallback, ignore_event


class GroupCommitWriter:
    """An engine: one store behind the uncommitted state and the group commit. See ``Engine``.

    Memory is bounded by the cache and queue limits, not by the size of the log.
    """

    not_leader = None

    def __init__(
        self,
        store: LogStore,
        *,
        limits: Limits,
        clock: Clock,
        on_event: EventCallback = ignore_event,
    ) -> None:
        """Nothing is opened yet: ``await open()`` first. The writer owns the store from here on."""
        self._store = store
        self._limits = limits
        self._clock = clock
        self._on_event = on_event
        self.gate = FlushGate(os.environ)
        """For tests: hold, slow or fail a flush."""
        self._uncommitted = UncommittedState(
            heads_max=limits.cached_heads_max, sequences_max=limits.cached_sequences_max
        )
        self._delay = CommitDelay()
        # Read for every write, and an attribute of an attribute is dearer.
        self._writes_max = limits.group_writes_max
        self._bytes_max = limits.group_bytes_max
        self._jump_max = limits.client_seq_jump_max
        self._value_max = largest_value(limits)
        self._writer = ThreadPoolExecutor(1, "landed-commit")
        self._committer = Committer(
            store, self._writer, self.gate, clock=clock, inline_ms=limits.inline_commit_ms
        )
        self._readers = ThreadPoolExecutor(limits.readers_max, "landed-read")
        # Lookups have a thread of their own: changes must not queue behind large reads.
        self._lookups = ThreadPoolExecutor(1, "landed-load")
        self._arrivals: WaitingChanges[Waiting] = WaitingChanges(limits)
        self._writers = ClientIdCache()
        self._groups: deque[Group] = deque()
        self._forming: Group | None = None
        self._is_flushing = False
        self._stopped: Unknown | None = None
        self._drained: asyncio.Future[None] | None = None
        self._closed: asyncio.Future[None] | None = None

    async def open(self) -> None:
        """Open the store and take up where it ended.

        Raises:
            StorageInUseError, StorageForeignError, StorageDamagedError: the file is not usable.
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
        """The stamp that the next plain write shares, if any."""
        self._loader = CacheLoader(
            self._store,
            self._uncommitted,
            self._lookups,
            self._loaded,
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
            settled=self._check_drained,
            position=position,
        )
        self._reclaimer = Reclaimer(
            self._store.reclaim,
            self._writer,
            interval_s=self._limits.reclaim_after_s,
            on_event=self._on_event,
            began=self._reads.reclaiming,
            settled=self._check_drained,
        )

    @property
    def identity(self) -> LogIdentity:
        return self._store.identity

    @property
    def position(self) -> int:
        """The newest feed position that is durable and visible; 0 of an empty log."""
        return self._reads.position

    @property
    def is_stopped(self) -> bool:
        """A commit's outcome is unknown; every answer is ``Unknown`` from then on (C7)."""
        return self._stopped is not None

    def submit(self, request: Request, done: OnAnswer, /) -> None:
        """Take a request; call ``done`` exactly once with its answer. See ``Engine.submit``."""
        if type(request) is Write and len(parts := request.parts) == 1:
            part = parts[0]
            if len(events := part.events) == 1 and part.enforce_sequence:
                key, version, may_create = part.key.packed, part.expected_version, part.allow_create
                client_id, user_id = request.client_id, request.user_id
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
        self, write: PlainWrite, done: OnAnswer, whole: Write | None = None, /
    ) -> None:
        """Judge and stage it in one step if that can be done. See ``Engine.submit_plain``.

        ``whole`` is ``write.as_write()``, if that is at hand.
        """
        arrivals, is_large = self._arrivals, len(write.event[VALUE]) > self._value_max
        if self._stopped or self._closed or is_large or arrivals.is_full():
            self._submit_any(whole or write.as_write(), done)
        elif arrivals.waiting or not self._stage_plain(write, done):
            if self._loader.want_for(write) or arrivals.waiting:
                arrivals.wait(WaitingPlain(write, done))
            else:
                self._judge(whole or write.as_write(), done, is_again=False)

    async def close(self) -> None:
        """Finish what was submitted, then let go of the store. Idempotent."""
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
            await self._loop.run_in_executor(self._writer, self._store.close)
        finally:
            self._shut_down()

    async def reclaim(self) -> int:
        """Free the space of dead batches, a bounded slice; returns how many it dropped (C13)."""
        return await self._reclaimer.run()

    # --- judging

    def _stamp_turn(self) -> int:
        """Look at the clock once for a turn of the loop: that takes as long as judging a write."""
        if not self._is_flushing:
            return self._time.stamp()  # perhaps it stays alone
        self._now_ms = self._time.stamp()
        self._loop.call_soon(setattr, self, "_now_ms", 0)
        return self._now_ms

    def _submit_any(self, request: Request, done: OnAnswer) -> None:
        if self._stopped is not None or self._closed is not None:
            done(self._stopped or Busy())
        elif isinstance(request, (Write, Trim, Delete)):
            self._submit_change(request, done)
        else:
            self._reads.submit(request, done)

    def _submit_change(self, change: Mutation, done: OnAnswer) -> None:
        arrivals = self._arrivals
        refusal: Rejection | None = None
        if not isinstance(change, Trim) and len(change.parts) != 1:
            refusal = check_routing(change, self._limits)
        if refusal is None:
            refusal = too_large(change, self._limits)
        if refusal is None and arrivals.is_full():
            refusal = Busy()
        if refusal is not None:
            done(refusal)
            return
        if not arrivals.waiting:
            try:
                self._judge(change, done, is_again=False)
            except CacheMiss:
                pass
            else:
                return
        self._wait(WaitingChange(change, done, is_again=False))

    def _wait(self, arrival: WaitingChange) -> None:
        """Queue a change for a lookup, or behind one that waits: none overtakes another."""
        self._arrivals.wait(arrival)
        self._loader.want_for(arrival.change)

    def _judge(self, change: Mutation, done: OnAnswer, *, is_again: bool) -> None:
        """Judge one change and stage it, in one step (rule W16). Raises CacheMiss."""
        now_ms, self._now_ms = self._time.stamp(), 0  # no later write has an earlier stamp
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
            self._refuse(change, cast("Rejection", result), done, is_again=is_again)
        elif result:
            self._stage(change, cast("AdmittedChanges", result), done)
        else:
            self._leave(cast("Trim", change), done)

    def _refuse(
        self, change: Mutation, refusal: Rejection, done: OnAnswer, *, is_again: bool
    ) -> None:
        if not is_again and self._uncommitted.may_withdraw(refusal, change):
            self._arrivals.put_off(change, done, self._groups[-1])
        else:
            self._answer([(done, refusal)])

    def _leave(self, trim: Trim, done: OnAnswer) -> None:
        """Answer a trim that changes nothing, once the first version it rests on is durable (C5, T3)."""
        visible = self._uncommitted.visible(trim.key)
        if visible.lifecycle is Lifecycle.LIVE and trim.keep_from <= visible.first_version:
            self._answer([(done, Trimmed())])
        else:
            self._arrivals.put_off(trim, done, self._groups[-1])

    def _judge_again(self, groups: Iterable[Group]) -> None:
        for group in groups:
            for arrival in self._arrivals.bring_back(group):
                self._wait(arrival)
        self._judge_waiting()

    def _loaded(self, error: BaseException | None, damaged: Damaged) -> None:
        """Go on where the order of arrival stopped for a lookup."""
        self._reads.loaded(error, damaged)
        if error is None:
            if damaged:
                self._refuse_damaged(damaged)
            self._judge_waiting()
        else:
            failed = self._arrivals.take_all()
            self._on_event("writer.load_failed", {"error": repr(error), "changes": len(failed)})
            self._answer([(arrival.done, Busy()) for arrival in failed])
        self._check_drained()

    def _refuse_damaged(self, damaged: Damaged) -> None:
        """Tell the requests that need what is damaged; sending it again would not help (rule C12)."""
        refused = self._arrivals.take_naming(damaged)
        told = "; ".join(map(str, damaged.values()))
        self._on_event("writer.load_failed", {"error": told, "changes": len(refused)})
        self._answer([(done, NotLoaded(str(damaged[key]))) for done, key in refused])

    def _judge_waiting(self) -> None:
        """Judge the requests that wait, in order, up to the first that must wait on."""
        waiting = self._arrivals.waiting
        while waiting and not self._loader.want_for(waiting[0].change):
            arrival = self._arrivals.take()
            if not isinstance(arrival, WaitingPlain):
                self._judge(arrival.change, arrival.done, is_again=arrival.is_again)
            elif not self._stage_plain(arrival.change, arrival.done):
                self._judge(arrival.change.as_write(), arrival.done, is_again=False)
        self._uncommitted.evict(self._arrivals.needed())

    # --- staging and flushing

    def _stage_plain(self, write: PlainWrite, done: OnAnswer) -> bool:
        """Judge and stage the commonest write; False if it is not one for ``accept_plain``."""
        now_ms = self._now_ms or self._stamp_turn()
        staged = self._uncommitted.accept_plain(write, now_ms, self._position + 1, self._jump_max)
        if staged is None:
            return False
        self._position = staged.position
        size = len(write.event[VALUE]) + EVENT_OVERHEAD
        group, arrivals = self._open_group(), self._arrivals
        group.staged.append(staged)
        group.answers.append(appended(staged.head.version))
        group.dones.append(done)
        group.bytes += size
        arrivals.count += 1
        arrivals.bytes += size
        if not self._is_flushing:
            self._begin_flushing()
        return True

    def _stage(self, change: Mutation, steps: AdmittedChanges, done: OnAnswer) -> None:
        group = self._open_group()
        before = group.bytes
        answer: LogResponse
        if isinstance(change, Write):
            states = self._uncommitted.accept(steps, change.client_id)
            self._position = group.add_write(change, steps, states, self._position)
            answer = Appended(tuple([step.head.version for step in steps]))
        else:
            states = self._uncommitted.accept(steps, None)
            self._position = group.add_other(change, steps, states, self._position)
            answer = Trimmed() if isinstance(change, Trim) else Deleted()
        group.answers.append(answer)
        group.dones.append(done)
        arrivals = self._arrivals
        arrivals.count += len(steps)
        arrivals.bytes += group.bytes - before
        if not self._is_flushing:
            self._begin_flushing()

    def _open_group(self) -> Group:
        """The group that is forming, or a new one if there is none or it is full."""
        group = self._forming
        if group is None or len(group.staged) >= self._writes_max or group.bytes >= self._bytes_max:
            group = self._forming = Group()
            self._groups.append(group)
            self._uncommitted.begin(group)
        return group

    def _begin_flushing(self) -> None:
        """Flush at the end of this loop turn.

        What arrives together shares a flush, and a lone write waits for no other (rule C4).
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
        future.add_done_callback(self._settle)

    def _settle(self, future: asyncio.Future[None]) -> None:
        error = future.exception()
        if error is None:
            self._publish()
        elif isinstance(error, StorageError) and error.is_outcome_known:
            self._roll_back(error)
        else:
            self._stop(error)
        self._check_drained()

    def _publish(self) -> None:
        """Make the group visible, answer what waits, and see to the next one (C1, C2)."""
        group = self._groups.popleft()
        self._uncommitted.publish(group)
        self._settled(group)
        if group.has_ends:
            self._reclaimer.expect()
        self._delay.last_count = count = len(group.staged)
        # Under load the disk is kept busy. But a commit on this thread would hold up the answers.
        is_due = bool(self._groups) and len(self._groups[0].staged) >= count
        if is_begun := is_due and not self._committer.timing.is_fast:
            self.gate.enter(self._loop, self._flush)
        try:
            self._on_event("writer.committed", {"changes": count, "bytes": group.bytes})
            self._reads.published(group)
            self._answer(zip(group.dones, group.answers, strict=True))
            self._judge_again([group])
        finally:  # those call others' code, whose fault must not end all flushing
            if not self._groups:
                self._is_flushing = False
            elif not is_begun:
                self._begin_flushing()

    def _roll_back(self, error: StorageError) -> None:
        """Fail the group and everything judged on top of it; the numbers are free again (C6)."""
        groups = self._take_groups()
        self._uncommitted.roll_back()
        self._is_flushing = False
        failed = sum(len(group.staged) for group in groups)
        self._on_event("writer.flush_failed", {"error": str(error), "changes": failed})
        unknown = Unknown(f"the flush failed: {error}")
        self._answer([(done, unknown) for group in groups for done in group.dones])
        self._judge_again(groups)

    def _stop(self, error: BaseException) -> None:
        """Nobody knows what the commit left behind: take nothing more, claim nothing more (C7)."""
        self._stopped = Unknown(f"the engine stopped, its last commit is in doubt: {error}")
        self._on_event("writer.stopped", {"error": repr(error)})
        groups = self._take_groups()
        dones = [done for group in groups for done in group.dones]
        for group in groups:
            dones += [arrival.done for arrival in self._arrivals.bring_back(group)]
        dones += [arrival.done for arrival in self._arrivals.take_all()]
        self._reads.end_waiting()
        self._reclaimer.close()
        self._answer([(done, self._stopped) for done in dones])

    def _take_groups(self) -> Iterable[Group]:
        groups, self._groups, self._forming = self._groups, deque(), None
        for group in groups:
            self._settled(group)
        return groups

    def _settled(self, group: Group) -> None:
        self._arrivals.count -= len(group.staged)
        self._arrivals.bytes -= group.bytes

    def _answer(self, answers: Iterable[tuple[OnAnswer, LogResponse]]) -> None:
        """Answer in order. A ``done`` that raises is told to the loop, and delays no other answer."""
        for done, answer in answers:
            try:
                done(answer)
            except Exception as error:  # noqa: BLE001  # its caller's fault
                context = {"message": "an answer was not taken", "exception": error}
                self._loop.call_exception_handler(context)

    # --- the end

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
