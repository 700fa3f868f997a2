"""One handled event again, at the press of a button: a replay that is planned, approved and done at once."""

from __future__ import annotations

import asyncio
from uuid import UUID

from sqlalchemy import select

from landed.effects.database.session import AppConnection, read
from landed.effects.database.tables import receipts
from landed.effects.errors import ActionRejectedError
from landed.webhooks.operations.actions import Action, Facts, perform
from landed.webhooks.records import runs
from landed.webhooks.replays.again import HandledEvents
from landed.webhooks.replays.backfill import RunContext, go
from landed.webhooks.replays.dry_run import Preview, preview


async def foresee(run_context: RunContext, receipt_id: UUID) -> Preview:
    """Say what handling it again would do: by doing it, and keeping nothing.

    Raises:
        ActionRejectedError: there is no such event, or its content is not kept any more.
    """
    plan, source = await asyncio.to_thread(_planned, run_context, receipt_id)
    return await preview(run_context, plan, source)


async def again(run_context: RunContext, action: Action, receipt_id: UUID) -> None:
    """Hand it to its functions again. A repeat of the same act changes nothing.

    Raises:
        ActionRejectedError: there is no such event, or its content is not kept any more.
    """
    plan, source = await asyncio.to_thread(_planned, run_context, receipt_id)

    def work(db: AppConnection) -> UUID:
        def create() -> tuple[Facts, Facts]:
            by, why = action.actor, action.reason
            replay_id = runs.create(db, plan, by=by, why=why)
            runs.approve(db, replay_id, by=by, plan_digest=plan.digest())
            return {}, {"run": str(replay_id)}

        done = perform(db, action, "event.reprocess", f"receipt/{receipt_id}", create)
        return UUID(str(done.after["run"]))

    replay_id = await asyncio.to_thread(run_context.transact, work)
    await go(run_context, replay_id, source)  # a repeat of a press that was cut short goes on


def _planned(run_context: RunContext, receipt_id: UUID) -> tuple[runs.RunPlan, HandledEvents]:
    query = select(receipts.c.event_id, receipts.c.namespace)
    mine = query.where(receipts.c.receipt_id == receipt_id)
    row = read(run_context.engine, lambda conn: conn.execute(mine).first())
    if row is None:
        raise ActionRejectedError("There is no such event.")
    since_us = (receipt_id.int >> 80) * 1000  # an id of version 7 begins with its millisecond
    plan = runs.RunPlan(
        kind=runs.RERUN,
        label=row.event_id or str(receipt_id),
        namespace=row.namespace,
        source="handled",
        selection={
            "since_us": since_us,
            "until_us": since_us + 1000,
            "event": str(receipt_id),
        },
    )
    newest = run_context.app_context.new_id()
    source = HandledEvents(run_context.engine, plan.namespace, plan.selection, not_after=newest)
    if not source.total:
        raise ActionRejectedError("It was not handled, or its content is not kept any more.")
    return plan, source
