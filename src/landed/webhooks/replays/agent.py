"""The agent that carries out approved replays, so that nothing has to be typed after the approval."""

from __future__ import annotations

import asyncio
from functools import partial
from uuid import UUID

from sqlalchemy import Engine, RowMapping

from landed.effects.database.session import read
from landed.effects.sending.context import WorkerContext
from landed.webhooks.receiving.admission import DeliveryVerifier
from landed.webhooks.records import runs
from landed.webhooks.replays.again import HandledEvents
from landed.webhooks.replays.backfill import RunContext, step
from landed.webhooks.replays.sources import ReceiptList


class ReplayAgent:
    """Takes a batch of each run whose events are in the database.

    A backfill reads a file, which a worker may not have: ``landed replay start`` does it where the file is.
    """

    name = "replay"
    is_timed = True

    def __init__(self, worker_context: WorkerContext) -> None:
        self._database = worker_context.database
        self._run_context = RunContext(
            engine=worker_context.engine,
            app_context=worker_context.app_context,
            registry=worker_context.registry,
            note=worker_context.note,
        )
        self._begun: dict[UUID, tuple[DeliveryVerifier, ReceiptList | HandledEvents]] = {}

    async def run_once(self) -> int:
        """Returns how many runs went on; not those that wait for their rate or for live events."""
        context = self._run_context
        look = partial(runs.for_workers, namespaces=list(context.registry.producers))
        rows = await asyncio.to_thread(read, context.engine, look)
        ids = {row["replay_id"] for row in rows}
        self._begun = {id: begun for id, begun in self._begun.items() if id in ids}
        done = 0
        for row in rows:
            async with self._database.turn:
                done += await asyncio.to_thread(self._goes_on, row)
        return done

    def _goes_on(self, run: RowMapping) -> bool:
        context, id = self._run_context, run["replay_id"]
        if id not in self._begun:
            context.transact(lambda db: runs.begin(db, id))
            self._begun[id] = context.verifier(), stored_events(context.engine, run)
        verifier, source = self._begun[id]
        return step(context, verifier, id, source).why is None


def stored_events(engine: Engine, run: RowMapping) -> ReceiptList | HandledEvents:
    """The events of a run that reads no file."""
    if run["kind"] == runs.RERUN:
        selection = runs.selection_of(run)
        return HandledEvents(engine, run["namespace"], selection, not_after=run["replay_id"])
    return ReceiptList(engine, run["namespace"], not_after=run["replay_id"])
