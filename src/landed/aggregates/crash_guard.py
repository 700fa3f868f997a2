"""Detects a projection that kills its process, as a stack overflow or a lack of memory does.

A dead process stores nothing, so a ``CallMark`` is committed before the call, and progress removes it. Only a
worker's first call is marked. If a later one kills it, that call is the first of its successor.

One abandoned mark proves nothing, because anything in the process may have killed it. So a worker that finds
one at its start runs a *trial*: it applies one command at a time, before it starts any other work. Only
crashes in trials raise the count further. A starting worker also waits while another one makes a marked
call, for up to twice the projection's timeout.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from typing import Final

from landed.base.errors import StorageError
from landed.db.connections.database import Database
from landed.ops import projection_cursors
from landed.ops.projection_cursors import CallMark, ProjectionCursor
from landed.queue.dispatch.stalls import excluding_from_round

CRASHES_MAX: Final = 3
CONFIRM_S: Final = 2.0
"""The time that a live process gets between its mark and the lock of its transaction."""
TRIAL_S: Final = 10.0
"""A trial that makes progress starts no call after this time, because all other work waits."""
_POLL_S: Final = 0.1
_UNMARK_S: Final = 2.0


class CrashGuard:
    """One worker's marks and trials for one projection.

    Attributes:
        is_in_trial: Whether the projection is the only work of this worker.
    """

    def __init__(self, name: str, database: Database) -> None:
        self.is_in_trial = False
        self._is_first_call = True
        self._name = name
        self._database = database
        self._abandoned: CallMark | None = None
        self._is_overtaken = False
        self._trial_ends_s = 0.0

    async def run_trial(self, apply_page: Callable[[], Awaitable[int]], timeout_s: float) -> int:
        """Call ``apply_page`` if the projection is suspected, and return its result, or else 0.

        A projection that has stopped gets a trial too, because this code may have the fix. The start
        after a fatal trial has none, and so survives.
        """
        until_s = time.monotonic() + 2 * timeout_s + CONFIRM_S
        while (mark := await self._find_abandoned(until_s)) is not None:
            self._abandoned = mark
            if mark.id is not None and mark.deaths >= CRASHES_MAX - 1:
                break
            self.is_in_trial = True
            self._is_overtaken = False
            self._trial_ends_s = time.monotonic() + TRIAL_S
            try:
                count = await apply_page()
            finally:
                self.is_in_trial = False
            if not self._is_overtaken:
                return count
        return 0

    async def _find_abandoned(self, until_s: float) -> CallMark | None:
        """Wait until no process is making the marked call. Return None if the projection continues."""
        load = partial(projection_cursors.load_cursors, name=self._name)
        previous = None
        quiet_since_s = 0.0
        while time.monotonic() < until_s and (cursors := await self._database.read(load)):
            (cursor,) = cursors
            if cursor.mark is None or cursor.is_paused:
                break
            if previous is not None and previous.revision != cursor.revision:
                break
            if cursor.mark.id is None:  # if that is new, another worker has just had the trial
                return cursor.mark if previous is None else None
            asked_s = time.monotonic()
            is_free = await self._database.transact(
                partial(projection_cursors.lock_if_unchanged, cursor=cursor)
            )
            if not is_free or previous is None or previous.mark != cursor.mark:
                quiet_since_s = time.monotonic()
            elif asked_s - quiet_since_s >= CONFIRM_S:
                return cursor.mark
            previous = cursor
            with excluding_from_round():
                await asyncio.sleep(_POLL_S)
        return None

    async def find_fatal_call(self, cursor: ProjectionCursor) -> str | None:
        """Return the subject of the call at which the projection must stop, if there is one."""
        mark = cursor.mark
        if mark is None or self.is_in_trial:
            return None
        deaths = self._count_crashes(mark)
        if deaths < CRASHES_MAX:
            return None
        # Not before all trials have ended. Two fatal projections would give each other new trials.
        if deaths > mark.deaths:
            await self._replace_mark(cursor, CallMark(None, mark.about, deaths))
        return mark.about

    def _count_crashes(self, mark: CallMark) -> int:
        return mark.deaths + (mark.id is not None and mark == self._abandoned)

    async def run_marked(
        self, cursor: ProjectionCursor, about: str, call: Callable[[], Awaitable[bool]]
    ) -> bool:
        """Run a transaction of the projection, with a mark if it needs one. Return whether it committed."""
        if not self.is_in_trial:
            if not self._is_first_call or cursor.mark is not None:
                return await call()
            deaths = 0
        elif cursor.mark is None:
            if time.monotonic() > self._trial_ends_s:
                return False
            deaths = 1  # the one that led to this trial
        else:
            deaths = self._count_crashes(cursor.mark)
        mark = CallMark(self._database.context.new_id(), about, deaths)
        if cursor.mark not in (None, self._abandoned) or not await self._replace_mark(cursor, mark):
            self._is_overtaken = True
            return False
        if not self.is_in_trial and cursor.state.log is not None:  # a reset does not count
            self._is_first_call = False
        try:
            return await call()
        except BaseException:  # an error or a shutdown is not a death
            unmark = partial(projection_cursors.remove_mark, cursor=cursor._replace(mark=mark))
            with suppress(StorageError, TimeoutError):  # an outage must not delay a shutdown
                async with asyncio.timeout(_UNMARK_S):
                    await self._database.transact(unmark, lock_wait_s=_UNMARK_S)
            raise

    async def _replace_mark(self, cursor: ProjectionCursor, mark: CallMark) -> bool:
        return await self._database.transact(
            lambda db: projection_cursors.replace_mark(db, cursor, mark)
        )
