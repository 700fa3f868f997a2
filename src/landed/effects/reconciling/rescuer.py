"""The rescuer: closes attempts whose workers did not. The effect is then unknown.

It never makes anything sendable: an attempt past its deadline may have acted.
"""

from __future__ import annotations

from typing import Final
from uuid import UUID

from landed.effects.database.session import AppConnection
from landed.effects.records import ending
from landed.effects.records.effect_view import view
from landed.effects.sending.context import WorkerContext

BATCH: Final = 100


class Rescuer:
    """The agent of the queue ``rescue``."""

    name = "rescue"
    is_timed = True

    def __init__(self, worker_context: WorkerContext) -> None:
        self._worker_context = worker_context

    async def run_once(self) -> int:
        """Close what is overdue; returns how many attempts were closed."""
        worker_context = self._worker_context
        overdue = await worker_context.transact(
            lambda db: ending.overdue(db, limit=BATCH), is_durable=False
        )
        rescued = 0
        for effect_id in overdue:
            rescued += await self._rescued(effect_id)
        return rescued

    async def _rescued(self, effect_id: UUID) -> bool:
        worker_context = self._worker_context

        def _work(db: AppConnection) -> bool:
            effect = view(db.conn, effect_id)
            if effect is None or effect.send_deadline is None:
                return False
            if effect.send_deadline + ending.GRACE_US >= db.now_us():
                # A newer attempt was opened since it was found.
                return False
            contract = worker_context.contract(db.conn, effect)
            if contract is None:
                return False
            return ending.abandon(db, effect, contract, delays=worker_context.delays(effect))

        is_rescued = await worker_context.transact(_work)
        worker_context.crash_point("crash-25")
        if is_rescued:
            worker_context.note("attempt.recovered", {"effect_id": str(effect_id)})
        return is_rescued
