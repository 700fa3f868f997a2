"""The log in PostgreSQL: an engine that many processes run on one database at once.

This is the side of the event loop: changes queue in the order of arrival, one group at a time is on
its way on the committing thread, and answers come back in order. What the rules need to know is
read under locks, inside the group's transaction (commit.py); nothing is trusted from memory.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from landed.log.limits import Limits
from landed.log.rules import (
    Busy,
    Delete,
    Mutation,
    NotLoaded,
    Rejection,
    Request,
    SequenceInFlight,
    Trim,
    Unknown,
    VersionConflict,
    Write,
)
from landed.log.rules.epochs import check_epoch_guard
from landed.log.rules.judge import validate_write
from landed.log.rules.shards import check_routing
from landed.log.rules.writes import PlainWrite, keys_of
from landed.log.storage.group_commit.flush_gate import FlushGate
from landed.log.storage.group_commit.group import size_of_change, too_large
from landed.log.storage.group_commit.reclaim import Reclaimer
from landed.log.storage.group_commit.uncommitted import CacheMiss, UncommittedState
from landed.log.storage.group_commit.waiting import WaitingChange, WaitingChanges
from landed.log.storage.interface import LogIdentity, OnAnswer
from landed.log.storage.postgres.commit import LOCKS_MAX, Committer, EpochChangedError, GroupEnd
from landed.log.storage.postgres.judge_group import AnswerWhen, ChangeVerdict, Judged
from landed.log.storage.postgres.reads import Readers
from landed.log.storage.postgres.reclaim import reclaim
from landed.log.storage.postgres.schema import PARTS_MAX
from landed.log.storage.postgres.sessions import Sessions
from landed.shared.clock import Clock
from landed.shared.errors import (
    ConfigurationError,
    IncompatibleStorageError,
    StorageDamagedError,
    StorageError,
    StorageRejectedError,
)
from landed.shared.ids import AggregateKey
from landed.shared.instrumentation import EventCallback

_SLOW_S: Final = 0.05
"""A commit that takes longer may take for ever: then what can be answered does not wait."""


_LASTING: Final = (
    ConfigurationError,
    StorageRejectedError,
    IncompatibleStorageError,
    StorageDamagedError,
)


def _refusal_for(error: BaseException) -> Busy | NotLoaded:
    """Nothing was kept: busy if that may pass by itself, and otherwise what is to be changed."""
    return NotLoaded(str(error)) if isinstance(error, _LASTING) else Busy()


class PostgresEngine:
    """An engine on one PostgreSQL database. See ``Engine``.

    It never stops for good: after a lost connection the next group opens another one, and begins by
    reading what is true. A commit whose answer was lost is unknown to those who asked for it.
    """

    not_leader = None

    def __init__(
        self, sessions: Sessions, *, limits: Limits, clock: Clock, on_event: EventCallback
    ) -> None:
        """Nothing is opened yet: ``await open()`` first."""
        self._sessions = sessions
        self._limits = limits
        self._clock = clock
        self._on_event = on_event
        self.gate = FlushGate(os.environ)
        """For tests: hold, slow or fail a commit."""
        self._writer = ThreadPoolExecutor(1, "landed-commit")
        self._arrivals: WaitingChanges[WaitingChange] = WaitingChanges(limits)
        self._running: list[WaitingChange] = []
        self._uncommitted: UncommittedState | None = None
        """Of the group under way, once it is judged."""
        self._is_running = False
        self._is_slow = False
        self._is_stuck = False
        self._position = 0
        self._drained: asyncio.Future[None] | None = None
        self._closed: asyncio.Future[None] | None = None

    async def open(self) -> None:
        """Connect, make or migrate the tables, and take up where the log ends.

        Raises:
            ConfigurationError: the server is too old, read-only, or may lose acknowledged writes.
            StorageForeignError: the tables are a newer version's, or placed by other shards.
            StorageError: no connection, a right is missing, or the database failed.
        """
        self._loop = asyncio.get_running_loop()
        self._readers = Readers(
            self._sessions,
            limits=self._limits,
            on_event=self._on_event,
            settled=self._check_drained,
            told=self._show,
        )
        self._committer = Committer(
            self._sessions,
            limits=self._limits,
            clock=self._clock,
            gate=self.gate,
            on_event=self._on_event,
        )
        try:
            self._position = await self._loop.run_in_executor(self._writer, self._committer.open)
        except BaseException:
            self._readers.shut_down()
            self._writer.shutdown(wait=True)
            raise
        self._reclaimer = Reclaimer(
            lambda: reclaim(self._committer.connect()),
            self._writer,
            interval_s=self._limits.reclaim_after_s,
            on_event=self._on_event,
            began=lambda: None,
            settled=self._check_drained,
        )

    @property
    def identity(self) -> LogIdentity:
        assert self._committer.identity is not None, "open it first"
        return self._committer.identity

    @property
    def position(self) -> int:
        """The newest feed position that this process committed or was shown; 0 of an empty log."""
        return self._position

    @property
    def is_stopped(self) -> bool:
        """Never: what is true is in the database, and every group begins by reading it."""
        return False

    def submit(self, request: Request, done: OnAnswer, /) -> None:
        """Take a request; call ``done`` exactly once with its answer. See ``Engine.submit``."""
        if self._closed is not None:
            done(Busy())
        elif isinstance(request, (Write, Trim, Delete)):
            if isinstance(request, Write):
                checked = check_epoch_guard(request, *self.identity)
                if isinstance(checked, VersionConflict):
                    done(checked)
                    return
                request = checked
            refusal = self._refusal(request)
            if refusal is not None:
                done(refusal)
                return
            self._arrivals.wait(WaitingChange(request, done, is_again=False))
            self._wake()
        else:
            self._readers.submit(request, done)

    def submit_plain(self, write: PlainWrite, done: OnAnswer, /) -> None:
        """See ``Engine.submit_plain``."""
        self.submit(write.as_write(), done)

    async def close(self) -> None:
        """Finish what was submitted, then let go of the connections. Idempotent.

        A commit that is still not through after ``shutdown_grace_s``, for want of a standby
        perhaps, is left to the server: it is not cancelled, and its callers are told that its
        outcome is unknown.
        """
        self._closed = self._closed or self._loop.create_task(self._close())
        if not self._closed.done():
            await asyncio.shield(self._closed)

    async def _close(self) -> None:
        self._readers.end_waiting()
        self._reclaimer.close()
        self.gate.release()
        if not self._is_idle():
            self._drained = self._loop.create_future()
            leaving = self._loop.call_later(self._limits.shutdown_grace_s, self._leave)
            await self._drained
            leaving.cancel()
        try:
            await self._loop.run_in_executor(self._writer, self._committer.close)
        finally:
            self._writer.shutdown(wait=True)
            self._readers.shut_down()

    async def reclaim(self) -> int:
        """Free the space of dead batches, a bounded slice; returns how many it dropped (C13)."""
        return await self._reclaimer.run()

    # --- taking changes

    def _refusal(self, change: Mutation) -> Rejection | None:
        """Say why a change is not taken; None if it is."""
        if not isinstance(change, Trim) and len(change.parts) != 1:
            refusal = check_routing(change, self._limits)
            if refusal is not None:
                return refusal
        if too := too_large(change, self._limits):
            return too
        if self._is_stuck or self._arrivals.is_full():
            return Busy()
        return self._in_flight(change) if self._is_slow else None

    def _in_flight(self, change: Mutation) -> SequenceInFlight | None:
        """Say whether a change repeats a sequence of the very group that is being committed."""
        if self._uncommitted is None or not isinstance(change, Write):
            return None
        try:
            result = validate_write(change, self._uncommitted, now_ms=0, seq_jump_max=0)
        except CacheMiss:
            return None
        return result if isinstance(result, SequenceInFlight) else None

    def _wake(self) -> None:
        """Begin a group at the end of this loop turn.

        What arrives together shares a commit, and a lone write waits for no other (rule C4).
        """
        if not self._is_running:
            self._is_running = True
            self._loop.call_soon(self._begin)

    # --- one group

    def _begin(self) -> None:
        group = self._running = self._take()
        if not group:
            self._is_running = False
            self._check_drained()
            return
        self._slow_timer = self._loop.call_later(_SLOW_S, self._get_slow)
        future = self._loop.run_in_executor(self._writer, self._run, group)
        future.add_done_callback(self._ran)

    def _take(self) -> list[WaitingChange]:
        """Take out the next group, in order, bounded in number, bytes and parts."""
        arrivals, limits = self._arrivals, self._limits
        group: list[WaitingChange] = []
        size = parts = 0
        keys: set[AggregateKey] = set()
        while arrivals.waiting and len(group) < limits.group_writes_max:
            change = arrivals.waiting[0].change
            more = 1 if isinstance(change, Trim) else len(change.parts)
            keys.update(keys_of(change))
            is_full = size >= limits.group_bytes_max or parts + more > PARTS_MAX
            if group and (is_full or len(keys) > LOCKS_MAX):
                break
            size += size_of_change(change)
            parts += more
            group.append(arrivals.take())
        # Until it has settled, it counts as queued.
        arrivals.count += len(group)
        arrivals.bytes += size
        self._running_bytes = size
        return group

    def _run(self, group: list[WaitingChange]) -> tuple[Judged, GroupEnd | None]:
        """On the committing thread: both halves, unless a test stands in between."""
        judged = self._committer.judge(group)
        if not judged.group.staged:
            return judged, GroupEnd(None, 0)
        self._loop.call_soon_threadsafe(self._judged, judged)
        if not self.gate.is_open:
            return judged, None
        return judged, self._committer.commit(judged)

    def _judged(self, judged: Judged) -> None:
        """Answer what does not depend on the commit."""
        self._uncommitted = judged.uncommitted
        self._answer(v for v in judged.verdicts if v.fate is AnswerWhen.REFUSED)

    def _ran(self, future: asyncio.Future[tuple[Judged, GroupEnd | None]]) -> None:
        error = future.exception()
        if error is not None:
            self._fail(error)
            return
        judged, settled = future.result()
        if settled is None:
            self.gate.enter(self._loop, lambda: self._commit(judged))
        else:
            self._settle(judged, settled)

    def _commit(self, judged: Judged) -> None:
        future = self._loop.run_in_executor(self._writer, self._committer.commit, judged)
        future.add_done_callback(lambda future: self._committed(judged, future))

    def _committed(self, judged: Judged, future: asyncio.Future[GroupEnd]) -> None:
        error = future.exception()
        if error is None:
            self._settle(judged, future.result())
        else:
            self._settle(judged, GroupEnd(StorageError(repr(error), is_outcome_known=False), 0))

    def _settle(self, judged: Judged, settled: GroupEnd) -> None:
        """Answer a group that was judged: what was admitted landed, or did not, or nobody knows."""
        error = settled.error
        verdicts = judged.verdicts
        if error is None:
            if judged.group.staged:
                verdicts = [v for v in verdicts if v.fate is not AnswerWhen.REFUSED]
                self._note_committed(judged)
                self._show(settled.position)
            self._end_group(len(verdicts))
            self._answer(iter(verdicts))
            self._readers.published()
            return
        self._on_event(
            "writer.flush_failed", {"error": str(error), "changes": len(judged.group.staged)}
        )
        answer = (
            _refusal_for(error)
            if error.is_outcome_known
            else Unknown(f"the commit failed: {error}")
        )
        failed = [v._replace(answer=answer) for v in verdicts if v.fate is AnswerWhen.ADMITTED]
        # What leaned on it is judged again, before all that came later.
        again = [v.arrival for v in verdicts if v.fate is AnswerWhen.LEANING]
        self._put_back(again)
        self._end_group(0)
        self._answer(iter(failed))

    def _fail(self, error: BaseException) -> None:
        """Answer a group that was not even judged: nothing was sent that could be committed."""
        group = self._running
        self._on_event(
            "writer.load_failed", {"error": str(error) or repr(error), "changes": len(group)}
        )
        answer = _refusal_for(error)
        if isinstance(error, EpochChangedError):  # their guards were checked against the old epoch
            group = [*group, *self._arrivals.take_all()]
        self._end_group(0)
        self._answer(iter([ChangeVerdict(one, answer, AnswerWhen.REFUSED) for one in group]))

    def _end_group(self, answered: int) -> None:
        """Be ready for the next group, and begin it if a request waits."""
        self._arrivals.count -= len(self._running)
        self._arrivals.bytes -= self._running_bytes
        self._running = []
        self._uncommitted = None
        self._is_slow = self._is_stuck = False
        self._slow_timer.cancel()
        if len(self._arrivals.waiting) >= max(answered, 1):
            self._begin()
        else:
            # Those answered now may join the next one.
            self._loop.call_soon(self._begin)

    def _get_slow(self) -> None:
        """Tell those behind a slow commit what need not wait for it (rules I9, I20)."""
        self._is_slow = True
        self._slow_timer = self._loop.call_later(self._limits.commit_wait_s, self._get_stuck)
        told = []
        for arrival in self._arrivals.take_all():
            in_flight = self._in_flight(arrival.change)
            if in_flight is None:
                self._arrivals.wait(arrival)
            else:
                told.append(ChangeVerdict(arrival, in_flight, AnswerWhen.REFUSED))
        self._answer(told)

    def _put_back(self, arrivals: Iterable[WaitingChange]) -> None:
        waiting = self._arrivals.take_all()
        for arrival in [*arrivals, *waiting]:
            self._arrivals.wait(arrival)

    def _get_stuck(self) -> None:
        """The commit is not through in time: nothing waits behind it without a bound."""
        self._is_stuck = True
        waiting = self._arrivals.take_all()
        self._on_event(
            "engine.commit_stuck", {"changes": len(self._running), "behind": len(waiting)}
        )
        self._answer(
            iter([ChangeVerdict(arrival, Busy(), AnswerWhen.REFUSED) for arrival in waiting])
        )

    def _answer(self, verdicts: Iterable[ChangeVerdict]) -> None:
        """Answer in order. One ``done`` that raises must not keep the others from their answers."""
        left: Iterator[ChangeVerdict] = iter(verdicts)
        try:
            for verdict in left:
                verdict.arrival.done(verdict.answer)
        finally:
            if following := next(left, None):
                self._loop.call_soon(self._answer, [following, *left])

    def _note_committed(self, judged: Judged) -> None:
        group = judged.group
        self._on_event("writer.committed", {"changes": len(group.staged), "bytes": group.bytes})
        if any(staged.batch is None for staged in group.staged):
            self._reclaimer.expect()

    def _show(self, position: int) -> None:
        self._position = max(self._position, position)

    # --- the end

    def _is_idle(self) -> bool:
        return not self._is_running and self._readers.is_idle and self._reclaimer.is_idle

    def _check_drained(self) -> None:
        drained = self._drained
        if drained is not None and not drained.done() and self._is_idle():
            drained.set_result(None)

    def _leave(self) -> None:
        """Stop waiting for the server: hang up, which takes nothing back."""
        self._on_event("engine.left", {"changes": len(self._running)})
        self._get_stuck()
        self._committer.hang_up()
        self._readers.hang_up()
