"""Periodic maintenance: deadlines, old unknown outcomes, retention and gauges.

It resolves no unknown outcome and sends nothing itself. It may schedule a lookup, which the reconciler runs.
"""

from __future__ import annotations

import asyncio
import logging
from functools import partial
from typing import Final
from uuid import UUID

from sqlalchemy import ColumnElement, literal_column, select

from landed.base.durations import to_seconds
from landed.base.errors import StorageError
from landed.db import saved_clock
from landed.db.connections.connection import AppConnection
from landed.db.schema.tables import effects
from landed.db.statements import StatementParts
from landed.effects.loops.backoff import delays_of
from landed.effects.loops.executor import mismatch_of
from landed.effects.loops.reconciler import schedule_added_lookups
from landed.effects.registry import effects_of
from landed.effects.rules.states import EffectState
from landed.effects.store import accepted, deadlines, state_changes
from landed.effects.store.contracts import bound_contract
from landed.effects.store.next_step import is_routinely_unknown
from landed.effects.store.views import EffectView, view, views
from landed.incidents import alerts
from landed.incidents import store as incidents
from landed.jobs.cron import forget_removed_schedules
from landed.ops import releases, unrunnable
from landed.ops.data import retention
from landed.ops.data.retention import policy_of
from landed.ops.triage import unknown_requests
from landed.queue.dispatch.dispatcher import ConditionalLoop
from landed.queue.dispatch.stalls import excluding_from_round
from landed.queue.store import blocking
from landed.queue.store.subscriptions import display_name
from landed.queue.store.tasks import HANDLE_QUEUE, queue_of
from landed.runtime.functions.queues import ALL_QUEUES, QueueSelection
from landed.runtime.worker_context import WorkerContext
from landed.worker import unserved
from landed.worker.clock_steps import check_clock
lazy from landed.effects.runnable import find_effect

BATCH: Final = 100
_UNBLOCKED: Final = (
    "The task %s was blocked without a predecessor, and can now run. Unless Landed's tables were "
    "changed with their triggers disabled, please report this as a bug."
)
_LOG: Final = logging.getLogger("landed.blocking")


class Housekeeper(ConditionalLoop):
    """A worker loop that runs periodic database maintenance.

    It cancels expired effects, opens incidents and deletes data past its retention period.
    ``queues`` is the work that its own worker serves.
    """

    name = "housekeeping"

    def __init__(self, worker_context: WorkerContext, queues: QueueSelection = ALL_QUEUES) -> None:
        self._worker_context = worker_context
        self._left_to_others = list(unserved.list_unselected(worker_context.registry, queues))
        self._unserved: set[str] = set()
        self.interval_s = worker_context.worker_settings.gauge_every_s
        self._policy = policy_of(worker_context.registry)
        self._missing = _MissingFunctions(worker_context)
        self._unclaimed_positions: unrunnable.Positions = {}
        self._last_scheduled_id: UUID | None = None
        self._swept_ms: float | None = None
        self._position = retention.SweepPosition()
        self._shares_one_writer = not worker_context.database.is_postgres
        self._gauged_ms: float | None = None
        self._last_checked_id: UUID | None = None
        self._last_checked_key = blocking.OrderKey()
        self._warnings: set[str] = set()

    def condition(self, parts: StatementParts) -> ColumnElement[bool]:
        """Return a SQL condition that is true if an effect is past its deadline."""
        # For EXISTS, PostgreSQL expects an early match, and scans the table if many have a deadline.
        earliest = select(effects.c.not_after).where(deadlines.is_expired(parts.now))
        earliest = earliest.order_by(effects.c.not_after).limit(literal_column("1"))
        return earliest.scalar_subquery().is_not(None)

    async def run_once(self) -> int:
        """Run the database maintenance tasks that are due, and return how many rows changed."""
        changed = await self._expire()
        if self._is_due(self._gauged_ms, self._worker_context.worker_settings.gauge_every_s):
            self._gauged_ms = self._now_ms()
            changed += await self._check_unknown_outcomes()
            changed += await self._worker_context.database.transact(
                self._report_unclaimed_effects, by_key=True
            )
            await self._missing.begin_pass()
            if self._left_to_others:
                check = partial(
                    unserved.check, functions=self._left_to_others, suspects=self._unserved
                )
                self._unserved = await self._worker_context.database.transact(check, by_key=True)
            forget = partial(forget_removed_schedules, registry=self._worker_context.registry)
            await self._worker_context.database.transact(forget)
            await self._warn_of_unimported()
            await self._report_gauges()
            changed += await self._unblock_stranded()
            changed += await unknown_requests.sweep(self._worker_context.database)
        changed += await self._missing.run_page()
        if self._is_due(self._swept_ms, self._worker_context.worker_settings.sweep_every_s):
            # A sweep may be long, and each of its batches has a deadline.
            with excluding_from_round():
                changed += await self._erase()
        return changed

    def _report_unclaimed_effects(self, db: AppConnection) -> int:
        apis = effects_of(self._worker_context.registry).apis
        return unrunnable.report_unclaimed_effects(db, apis, self._unclaimed_positions, limit=BATCH)

    async def _warn_of_unimported(self) -> None:
        # Not only at startup, because the process that has imported the module may start later.
        database = self._worker_context.database
        for message in await database.read(lambda db: releases.describe_unimported(db.conn)):
            if message not in self._warnings:
                self._warnings.add(message)
                self._worker_context.on_event("app.warned", {"message": message})

    async def _unblock_stranded(self) -> int:
        database = self._worker_context.database
        await database.transact(blocking.consume_changes, by_key=True, is_read_committed=True)
        check = partial(blocking.unblock_stranded, after=self._last_checked_key)
        ids, self._last_checked_key = await database.transact(
            check, by_key=True, is_read_committed=True
        )
        for task_id in ids:
            _LOG.warning(_UNBLOCKED, task_id)
        return len(ids)

    # --- Deadlines

    async def _expire(self) -> int:
        """Cancel the effects (outgoing API calls) that were not sent before their deadline."""
        worker_context = self._worker_context
        ids = await worker_context.database.read(lambda db: deadlines.find_expired(db, limit=BATCH))
        expired = 0
        for effect_id in ids:
            expired += await worker_context.database.transact(
                partial(self._expire_effect, effect_id=effect_id)
            )
        return expired

    def _expire_effect(self, db: AppConnection, *, effect_id: UUID) -> bool:
        worker_context = self._worker_context
        effect = view(db.conn, effect_id)
        if effect is None:
            return False
        contract = bound_contract(db.conn, worker_context.registry, effect)
        if contract is None:
            return False
        return deadlines.expire(
            db, effect, contract, now_us=db.now_us(), delays=delays_of(worker_context, effect)
        )

    # --- Unknown outcomes

    async def _check_unknown_outcomes(self) -> int:
        """Open incidents for effects whose outcome has been unknown for too long.

        Each call checks one batch, and returns the number of effects that it reported, or that it
        made due for a newly added lookup.
        """
        worker_context = self._worker_context
        ids = await worker_context.database.read(
            lambda db: deadlines.find_unresolved(db.conn, limit=BATCH, after=self._last_checked_id)
        )
        self._last_checked_id = ids[-1] if len(ids) == BATCH else None
        if not ids:
            return 0

        def _work(db: AppConnection) -> int:
            now_us = db.now_us()
            reported = sum(self._check_age(db, effect, now_us) for effect in views(db.conn, ids))
            scheduled, self._last_scheduled_id = schedule_added_lookups(
                db, effects_of(worker_context.registry), self._last_scheduled_id
            )
            return reported + scheduled

        return await worker_context.database.transact(_work, by_key=True)

    def _check_age(self, db: AppConnection, effect: EffectView, now_us: int) -> bool:
        worker_context = self._worker_context
        contract = bound_contract(db.conn, worker_context.registry, effect)
        if contract is None or effect.state not in (EffectState.UNKNOWN, EffectState.ACCEPTED):
            return False
        is_key_expired = state_changes.is_key_expired(effect, contract, now_us=now_us)
        if is_key_expired and state_changes.report_expired_key(db, effect):
            return True
        since_us = effect.key_known_since or effect.created_at
        if effect.state is EffectState.ACCEPTED and effect.lookup_count:
            if not accepted.is_overdue(effect, now_us):  # its lookups report any other problem
                return False
        elif now_us - since_us < int(to_seconds(contract.retry_window) * 1_000_000):
            return False
        definition = find_effect(worker_context.registry, effect)
        can_run = definition is not None and mismatch_of(effect, definition) is None
        if can_run and is_routinely_unknown(effect, contract):
            return False
        hours = (now_us - since_us) / 3_600_000_000
        return state_changes.report_unknown(
            db, effect.effect_id, why=f"unresolved for {hours:.1f} h"
        )

    # --- Retention

    async def _erase(self) -> int:
        """Continue the retention sweep until a batch deletes something. Return how many records.

        The worker calls this again at once, until the sweep has reached its end.
        """
        worker_context = self._worker_context
        deleted = 0
        while not deleted:
            batch = partial(retention.sweep, policy=self._policy, position=self._position)
            started_ms = self._now_ms()
            deleted, position = await worker_context.database.transact(batch, by_key=True)
            if self._shares_one_writer and position and position.stage == self._position.stage:
                # SQLite's lock is not fair, so consecutive batches would lock out other processes.
                await asyncio.sleep((self._now_ms() - started_ms) / 1000)
            self._position = position or retention.SweepPosition()
            if position is None:
                self._swept_ms = self._now_ms()
                return 0
        worker_context.on_event("retention.erased", {"rows": deleted})
        return deleted

    # --- Gauges

    async def _report_gauges(self) -> None:
        worker_context = self._worker_context

        def _work(db: AppConnection) -> tuple[list[deadlines.UnresolvedAge], int]:
            check_clock(db)
            saved_clock.save_clock(db)
            return (
                list(deadlines.get_unresolved_ages(db)),
                alerts.overdue_us(db),
            )

        ages, alert_us = await worker_context.database.transact(_work)
        worker_context.on_event("landed.alert.age.max", {"seconds": alert_us / 1_000_000})
        ages_by_api = {age.api: age for age in ages}
        for api in sorted({*effects_of(worker_context.registry).apis, *ages_by_api}):
            age = ages_by_api.get(api)
            worker_context.on_event(
                "landed.unknown.age.max",
                {
                    "api": api,
                    "seconds": 0.0 if age is None else age.age_us / 1_000_000,
                    "count": 0 if age is None else age.effects,
                },
            )

    def _is_due(self, last_ms: float | None, every_s: float) -> bool:
        return last_ms is None or self._now_ms() - last_ms >= every_s * 1000

    def _now_ms(self) -> float:
        return self._worker_context.database.monotonic_ms()


class _MissingFunctions:
    """A scan that opens incidents for tasks whose function this release lacks.

    One pass covers the backlogs of all such functions, and each call of ``run_page`` checks one page of tasks.
    A worker's first pass also closes the incidents of jobs that its release registers again.
    """

    def __init__(self, worker_context: WorkerContext) -> None:
        self._database = worker_context.database
        registrations = worker_context.registry.all_registrations()
        self._functions = {
            (HANDLE_QUEUE, name) for registration in registrations for name in registration.names
        }
        self._functions |= {
            (queue_of("message", name), name) for name in worker_context.registry.destinations
        }
        self._pending: list[unrunnable.Backlog] = []
        self._starts: dict[tuple[str, str], unrunnable.Backlog] = {}
        """Where the next pass starts in each function's backlog, so that it skips the pages that are done."""
        self._rechecked_ms: float | None = None

    async def begin_pass(self) -> None:
        """Find the backlogs of the next pass, unless one is in progress."""
        if self._pending:
            return
        backlogs = await self._database.read(self._find_backlogs)
        now_ms = self._database.monotonic_ms()
        if self._rechecked_ms is None or now_ms - self._rechecked_ms > unrunnable.RECHECK_S * 1000:
            self._rechecked_ms = now_ms
            self._starts.clear()
        self._pending = [self._starts.setdefault(backlog.function, backlog) for backlog in backlogs]

    def _is_registered(self, backlog: unrunnable.Backlog) -> bool:
        queue, name = backlog.function
        return (queue, display_name(name) if backlog.kind == "message" else name) in self._functions

    def _find_backlogs(self, db: AppConnection) -> list[unrunnable.Backlog]:
        is_first = self._rechecked_ms is None
        return [
            backlog
            for backlog in unrunnable.list_backlogs(db)
            if not self._is_registered(backlog)
            or (
                is_first
                and backlog.kind == "job"
                and incidents.is_unregistered(db.conn, backlog.name)
            )
        ]

    async def run_page(self) -> int:
        """Work on the next page. Return the number of changed tasks, and at least 1 if the pass continues."""
        if not self._pending:
            return 0
        backlog = self._pending[0]

        def work(db: AppConnection) -> unrunnable.PageResult:
            if self._is_registered(backlog):
                return unrunnable.close_returned(db, backlog)
            return unrunnable.report_unclaimed(db, backlog, {name for _, name in self._functions})

        started_ms = self._database.monotonic_ms()
        try:
            changed, rest, is_complete = await self._database.transact(work)
        except StorageError:
            # A new first pass follows later. Repeating the page in each round would hold up retention.
            self._pending.clear()
            self._rechecked_ms = None
            raise
        del self._pending[0]
        if rest is not None:
            self._pending.append(rest)  # last, so that a large backlog does not delay the others
            if is_complete and self._starts[backlog.function] == backlog:
                self._starts[backlog.function] = rest
            if not self._database.is_postgres:  # SQLite's lock is not fair
                await asyncio.sleep((self._database.monotonic_ms() - started_ms) / 1000)
        return max(changed, len(self._pending))
