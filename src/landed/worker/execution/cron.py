"""Enqueues the ticks of cron jobs.

Every worker does this, without a leader. A tick is the job's key, so it is enqueued once.
"""

from __future__ import annotations

import logging
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from itertools import islice, takewhile
from typing import Final

from sqlalchemy import delete

from landed.db import key_values
from landed.db.connection import (
    AppConnection,
)
from landed.db.database import Database
from landed.db.lineage import is_sending_blocked, last_sighting
from landed.db.tables import meta
from landed.worker.definitions.registry import CronSchedule, Registry
from landed.worker.jobs import enqueue_tick
from landed.worker.store.pauses import read_pauses, scope_of
from landed.worker.transaction.sessions import (
    Cause,
    Tx,
)

_LOG: Final = logging.getLogger("landed")
_CURSOR: Final = "cron/"
_BATCH: Final = 100
_CURSOR_EVERY: Final = timedelta(minutes=1)
"""Between ticks the cursor advances too, so that a changed expression does not apply to the past."""


@dataclass(frozen=True, slots=True)
class _Position:
    done_until: datetime
    next_check: datetime


def forget_removed_schedules(db: AppConnection, registry: Registry) -> None:
    """Delete the cursors of the jobs that have no ``cron=``, so that a later schedule starts anew.

    Call it periodically, because the previous release writes its cursors until it stops. An unknown
    job keeps its cursor: it may belong to other workers, which are down.
    """
    if names := [_CURSOR + name for name in registry.jobs if name not in registry.schedules]:
        db.conn.execute(delete(meta).where(meta.c.name.in_(names)))


class Scheduler:
    """The worker loop that enqueues cron jobs at their scheduled times.

    The database stores how far each job's schedule has been enqueued. Each worker reads that time
    once, and then tracks its own progress in memory. This way, when a deployment changes a cron
    expression, old workers cannot cause new workers to skip a run.
    """

    name = "cron"
    ignores_wakeups = True

    def __init__(self, database: Database, registry: Registry) -> None:
        self._database = database
        self._registry = registry
        self._positions: dict[str, _Position] = {}
        self._restores = ""
        self.now: Callable[[], datetime] = lambda: datetime.fromtimestamp(
            database.context.wall_us() / 1_000_000, UTC
        )
        """The host's clock. The test harness replaces it."""

    async def run_once(self) -> int:
        """Enqueue the runs of cron jobs that are due, and return their number."""
        count = 0
        if (restores := last_sighting(self._database.context).restores) != self._restores:
            self._restores = restores
            self._positions.clear()  # the restored database lacks the ticks since its backup
        for name, cron in self._registry.schedules.items():
            now = self.now()
            position = self._positions.get(name)
            if position is None or not position.done_until <= now < position.next_check:
                advance = partial(self._advance, name, cron, position, now)
                self._positions[name], enqueued = await self._database.transact(advance)
                count += enqueued
        return count

    def _advance(
        self,
        name: str,
        schedule: CronSchedule,
        position: _Position | None,
        now: datetime,
        db: AppConnection,
    ) -> tuple[_Position, int]:
        if position is None or is_sending_blocked(db):  # a restore moves the stored cursor back
            stored = key_values.write_if_absent(db.conn, _CURSOR + name, now.isoformat())
            start = datetime.fromisoformat(stored)
        else:
            start = position.done_until
        # A start in the future, from a clock that was wrong, yields nothing and is overwritten.
        due = takewhile(lambda tick: tick <= now, schedule.ticks_after(start))
        first = next(schedule.ticks_after(start), now)
        if first <= now and scope_of("function", name) in read_pauses(db.conn):
            return _Position(start, now), 0  # after the pause, its ticks count as missed
        if schedule.run_missed:
            ticks = list(islice(due, _BATCH))
        else:
            ticks = list(deque(due, maxlen=2))
            if len(ticks) > 1:
                _LOG.warning(
                    "Job %s missed several ticks since %s. Only the latest runs; "
                    "set run_missed=True to run them all.",
                    name,
                    start.isoformat(timespec="seconds"),
                )
                del ticks[0]
        until = ticks[-1] if len(ticks) == _BATCH else now
        # The cursor's row lock comes first, so that workers cannot deadlock on the ticks.
        key_values.write(db.conn, _CURSOR + name, until.isoformat())
        for tick in ticks:
            # The latest tick also does the work of those that are skipped.
            since_us = int((tick if schedule.run_missed else first).timestamp() * 1_000_000)
            enqueue_tick(Tx(db, cause=Cause(kind="cron", id=name, since_us=since_us)), name, tick)
        next_check = min([until + _CURSOR_EVERY, *islice(schedule.ticks_after(until), 1)])
        return _Position(until, next_check), len(ticks)
