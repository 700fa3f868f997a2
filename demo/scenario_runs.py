"""The runs of the webhook scenarios. They continue without their page, so a reload strands nothing."""

from __future__ import annotations

import asyncio
import logging
from typing import Final
from uuid import uuid4

from demo.recipients import Recipients
from demo.scenario_results import Run
from demo.shops import Shops

logger: Final = logging.getLogger(__name__)

RUNNING_MAX: Final = 6
"""Bounds the number of processes, because a run can have one of its own."""
TIMEOUT_S: Final = 120
"""Allows for a slow machine, and for an effect whose worker another visitor has killed."""
_RETAINED_MAX: Final = 200


class ScenarioRuns:
    """Starts scenarios, and retains the latest runs by id."""

    def __init__(self, shops: Shops, recipients: Recipients) -> None:
        self.runs: dict[str, Run] = {}
        self._shops = shops
        self._recipients = recipients
        self._tasks: set[asyncio.Task[None]] = set()

    def start(self, name: str) -> str | None:
        """Start a scenario and return its run's id, or ``None`` if too many are running."""
        if len(self._tasks) >= RUNNING_MAX:
            return None
        if len(self.runs) >= _RETAINED_MAX:
            del self.runs[next(iter(self.runs))]
        run = self.runs[id_ := uuid4().hex] = Run()
        task = asyncio.create_task(self._play(name, run))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return id_

    async def close(self) -> None:
        """Cancel the runs, and wait until their processes have ended."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def _play(self, name: str, run: Run) -> None:
        from demo.scenarios import play  # its imports would delay the demo's start

        try:
            async with asyncio.timeout(TIMEOUT_S):
                run.verdict = await play(name, run, self._shops, self._recipients)
        except Exception:
            logger.exception("the scenario %s did not finish", name)
            run.error = "The scenario did not finish. The demo's terminal shows why."
