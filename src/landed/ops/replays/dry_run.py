"""Dry runs of backfills and replays, and the replay of a single event from the dashboard.

A dry run handles each event in a transaction that is rolled back (rule H33).
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple
from uuid import UUID, uuid4

from sqlalchemy import Connection, exists, select

from landed._internal.task_errors import ActionRejectedError
from landed._internal.tenants import format_subject
from landed.db.connection import AppConnection
from landed.db.sessions import CommitGuard
from landed.db.tables import effect_causes, receipts
from landed.db.tables import effects as effect_rows
from landed.inbox.admission import AdmittedDelivery
from landed.inbox.events import RejectedDelivery
from landed.inbox.receipts import StoredReceipt, identity_of
from landed.inbox.tasks import StoredEvent, event_of, stored_rows
from landed.ops.audit import Action, Details, perform
from landed.ops.replays import plans
from landed.ops.replays.execution import (
    DeliveryFile,
    HandledEvents,
    ReplayContext,
    chosen_handlers,
    run_replay,
    store_admitted,
)
from landed.worker.derived_ids import DerivedIds
from landed.worker.handlers import run_discarded
from landed.worker.transactions import LIVE, AsyncHandler, Cause, Tx

# --- Dry runs

_CallHandler = Callable[[Any, Tx, Any], None]
_BACKFILL_COUNTS = ("accepted", "duplicates", "ignored", "quarantined", "conflicts", "rejected")


class Preview(NamedTuple):
    """What a replay or backfill would do, as found by running it and rolling it back.

    Attributes:
        counts: ``events`` for a replay. For a backfill, how many events would be accepted,
            duplicates, rejected and so on.
        effects: The effects that would be enqueued, such as ``refund/77``.
        tasks: What would happen to jobs and outbox messages, such as ``new job expire``.
        failures: The exceptions that handlers raised, each with its event id and handler name.
    """

    counts: Mapping[str, int]
    effects: tuple[str, ...]
    tasks: tuple[str, ...]
    failures: tuple[str, ...]

    def to_json(self) -> dict[str, Any]:
        """Return a dry run's counts, new work and failures as a JSON object."""
        return {
            **self.counts,
            "effects": self.effects,
            "tasks": self.tasks,
            "failures": self.failures,
        }


async def preview(
    replay_context: ReplayContext, plan: plans.ReplayPlan, items: DeliveryFile | HandledEvents
) -> Preview:
    """Run a planned replay with all changes rolled back, and return what a real run would do."""
    run = _DryRun(replay_context, plan)
    if isinstance(items, HandledEvents):
        await run.replay(items)
    else:
        await run.backfill(items)
    return Preview(run.counts, tuple(run.effects), tuple(run.tasks), tuple(run.failures))


class _RollbackError(Exception):
    """An exception raised on purpose, to roll back the changes that a dry run made."""


class _DryRun:
    def __init__(self, replay_context: ReplayContext, plan: plans.ReplayPlan) -> None:
        self._context = replay_context
        self._plan = plan
        self._fingerprints: dict[bytes, bytes] = {}
        self.counts: dict[str, int] = {}
        self.effects: dict[str, None] = {}
        self.tasks: list[str] = []
        self.failures: list[str] = []

    async def replay(self, items: HandledEvents) -> None:
        self.counts = {"events": items.total}
        for receipt_id in items.read(0, items.total):
            await self._run_and_roll_back(partial(self._replay_event, receipt_id))

    async def backfill(self, items: DeliveryFile) -> None:
        self.counts = dict.fromkeys(_BACKFILL_COUNTS, 0)
        verifier = await asyncio.to_thread(self._context.verifier)
        for start in range(0, items.total, self._context.batch):
            for item in items.read(start, self._context.batch):
                delivery = item.admit(
                    verifier,
                    source=self._plan.source,
                    origin=LIVE,
                    is_stale_approved=self._plan.is_stale_approved,
                )
                if isinstance(delivery, RejectedDelivery):
                    self.counts["rejected"] += 1
                else:
                    await self._run_and_roll_back(partial(self._receive, delivery))

    async def _run_and_roll_back(self, work: Callable[[AppConnection, _CallHandler], None]) -> None:
        """Run ``work`` in a transaction that is always rolled back.

        The transaction uses an async session if the application has an async handler.
        """
        context = self._context
        for handler in context.registry.handlers.values():
            if isinstance(handler.function, AsyncHandler):
                sessions, bind = handler.function.sessions, context.database.context.on
                await run_discarded(sessions, lambda conn, call: work(bind(conn), call))  # noqa: B023  # awaited at once
                return

        def run(db: AppConnection) -> None:
            work(db, _call_sync)
            raise _RollbackError

        with suppress(_RollbackError):
            # It calls the application's handlers, which may take any time.
            await context.database.with_patience().transact(run)

    def _replay_event(self, receipt_id: UUID, db: AppConnection, call: _CallHandler) -> None:
        row = stored_rows(db.conn, [receipt_id])[receipt_id]
        handlers = chosen_handlers(db.conn, self._context.registry, row, self._plan.selection)
        self._handle(db, call, row, [handler.name for handler in handlers])

    def _receive(self, delivery: AdmittedDelivery, db: AppConnection, call: _CallHandler) -> None:
        results, rejected = store_admitted(self._context, db, delivery)
        self.counts["rejected"] += len(rejected)
        arrivals = [one for one in delivery.arrivals if not isinstance(one, RejectedDelivery)]
        if len(arrivals) != len(results):
            return
        for arrival, result in zip(arrivals, results, strict=True):
            identity = identity_of(db, arrival)
            first = self._fingerprints.get(identity)
            self._fingerprints.setdefault(identity, arrival.fingerprint.digest)
            (disposition,) = [name for name, count in plans.tally_of([result]).items() if count]
            if isinstance(result, StoredReceipt) and first is not None:
                # A real run would have stored the earlier delivery of this event in the file.
                disposition = "duplicates" if first == arrival.fingerprint.digest else "conflicts"
            elif isinstance(result, StoredReceipt) and result.disposition == "accepted":
                row = stored_rows(db.conn, [result.receipt_id])[result.receipt_id]
                self._handle(db, call, row, arrival.handlers)
            self.counts[disposition] += 1

    def _handle(
        self, db: AppConnection, call: _CallHandler, row: StoredEvent, handlers: Iterable[str]
    ) -> None:
        registry, receipt_id = self._context.registry, str(row.receipt_id)
        existing = _effects_caused_only_by(db.conn, receipt_id)
        for name in handlers:
            handler = registry.handlers[name]
            savepoint = db.conn.begin_nested()
            try:
                event = event_of(row, registry, handler)
                ids = DerivedIds(row.identity_digest, name)
                cause = Cause(
                    kind="receipt", id=receipt_id, handler=name, tenant=event.tenant, ids=ids
                )
                call(handler.function, Tx(db, cause=cause, event=event), event)
                savepoint.commit()
                self.tasks += ids.report
            except Exception as e:  # noqa: BLE001  # a handler's exception is part of the result
                savepoint.rollback()
                self.failures.append(f"{row.event_id}: {name}: {type(e).__name__}: {e}"[:500])
        created = _effects_caused_only_by(db.conn, receipt_id) - existing
        self.effects.update(dict.fromkeys(sorted(created)))


def _call_sync(function: Any, tx: Tx, event: Any) -> None:
    with CommitGuard(tx.conn):
        function(tx, event)


def _effects_caused_only_by(conn: Connection, receipt_id: str) -> set[str]:
    other = effect_causes.alias("other")
    rows = conn.execute(
        select(effect_rows.c.function, effect_rows.c.effect_key, effect_rows.c.tenant)
        .join(effect_causes, effect_causes.c.effect_id == effect_rows.c.effect_id)
        .where(
            effect_causes.c.cause_kind == "receipt",
            effect_causes.c.cause_id == receipt_id,
            ~exists().where(
                other.c.effect_id == effect_rows.c.effect_id, other.c.cause_id != receipt_id
            ),
        )
    )
    return {format_subject(f"{name}/{key}", tenant) for name, key, tenant in rows}


# --- Replay of a single event, which is planned, approved and started in one step


async def preview_event(replay_context: ReplayContext, actor: str, receipt_id: UUID) -> Preview:
    """Run a stored event's handlers with all changes rolled back, and return what they would do.

    The run is audited, because it calls the application's code and its errors may quote the payload.

    Raises:
        ActionRejectedError: The event does not exist, was not handled, or its payload was erased.
    """
    plan, items = await asyncio.to_thread(_planned, replay_context, receipt_id)
    action = Action(action_id=uuid4(), actor=actor, reason="dry run")
    await replay_context.database.transact(
        lambda db: perform(db, action, "event.preview", f"receipt/{receipt_id}", lambda: ({}, {})),
    )
    return await preview(replay_context, plan, items)


async def replay_event(replay_context: ReplayContext, action: Action, receipt_id: UUID) -> None:
    """Enqueue a stored event so that its handlers run again, and record this in the audit log.

    Calling this again with the same ``action.action_id`` does not enqueue the event twice.

    Raises:
        ActionRejectedError: The event does not exist, was not handled, or its payload was erased.
    """
    plan, items = await asyncio.to_thread(_planned, replay_context, receipt_id)

    def work(db: AppConnection) -> UUID:
        def create() -> tuple[Details, Details]:
            by, why = action.actor, action.reason
            replay_id = plans.create(db, plan, by=by, why=why)
            plans.approve(db, replay_id, by=by, plan_digest=plan.digest())
            return {}, {"replay": str(replay_id)}

        done = perform(db, action, "event.reprocess", f"receipt/{receipt_id}", create)
        return UUID(str(done.after["replay"]))

    replay_id = await replay_context.database.transact(work)
    await run_replay(replay_context, replay_id, items)


def _planned(
    replay_context: ReplayContext, receipt_id: UUID
) -> tuple[plans.ReplayPlan, HandledEvents]:
    query = select(receipts.c.source)
    mine = query.where(receipts.c.receipt_id == receipt_id)
    row = replay_context.database.read_sync(lambda db: db.conn.execute(mine).first())
    if row is None:
        raise ActionRejectedError(
            f"There is no event with the receipt id {receipt_id}. It may be beyond the retention period."
        )
    since_us = (receipt_id.int >> 80) * 1000  # a UUIDv7 starts with its time in milliseconds
    plan = plans.ReplayPlan(
        kind=plans.RERUN,
        label=str(receipt_id),
        source=row.source,
        input="handled",
        selection={
            "since_us": since_us,
            "until_us": since_us + 1000,
            "event": str(receipt_id),
        },
    )
    newest = replay_context.database.context.new_id()
    items = HandledEvents(replay_context.database, plan.source, plan.selection, not_after=newest)
    if not items.total:
        raise ActionRejectedError(
            f"Cannot replay event {receipt_id}: it was not handled, or its payload was erased."
        )
    return plan, items
