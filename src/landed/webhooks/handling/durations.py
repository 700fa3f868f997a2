"""How long handlers take, and therefore which handlings may share a transaction."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from landed.webhooks.handling.in_session import InSession
from landed.webhooks.handling.jobs import Job

GROUP_MAX: Final = 100
"""Handlings in one transaction: enough for its cost to be shared, few enough to do again one by one."""
GROUP_S: Final = 0.25
"""How long the handlers of one group may take: so long do its rows stay locked for others."""
_NEW_WEIGHT: Final = 0.3


class HandlerDurations:
    """What handlers took lately, in seconds, by their name."""

    def __init__(self, *, is_serial: bool) -> None:
        """``is_serial``: handlings run one after the other also if each has a transaction of its own."""
        self._is_serial = is_serial
        self._transaction_s: float | None = None
        self._seconds: dict[str, float] = {}
        self._meets_known: set[str] = set()
        self._alone: set[str] = set()

    def add(self, job: Job, seconds: float) -> None:
        """A handler was run."""
        before = self._seconds.get(job.handler.name, seconds)
        self._seconds[job.handler.name] = before + (seconds - before) * _NEW_WEIGHT

    def add_transaction(self, seconds: float, *, is_shared: bool) -> None:
        """A transaction took so long besides its handlers. A shared one only shows that no more is needed."""
        before = seconds if self._transaction_s is None else self._transaction_s
        if is_shared:
            self._transaction_s = min(before, seconds)
        else:
            self._transaction_s = before + (seconds - before) * _NEW_WEIGHT

    def is_worth_sharing(self, cost_s: float) -> bool:
        """Whether a handler costs less than its transaction: a slower one gains more beside others than behind them."""
        return self._is_serial or cost_s < (self._transaction_s or 0.0)

    def forget(self, job: Job) -> None:
        """A handler failed: what it takes is unknown, so that its next handling is one by itself."""
        self._seconds.pop(job.handler.name, None)

    def asks_again(self, jobs: Sequence[Job]) -> None:
        """Some of these asked for effects that are known: from now on they are looked for at once."""
        self._meets_known |= {job.handler.name for job in jobs}

    def keep_alone(self, handler: str) -> None:
        """This handler shares no transaction from now on."""
        self._alone.add(handler)

    def may_gather(self, jobs: Sequence[Job]) -> bool:
        """Whether what these ask for may be taken for new, until it is written."""
        return len(jobs) > 1 and all(job.handler.name not in self._meets_known for job in jobs)

    def fitting(self) -> int:
        """How many handlings of the slowest handler one group has room for; 0 if none is known."""
        slowest = max(self._seconds.values(), default=GROUP_S)
        return min(GROUP_MAX, int(GROUP_S / max(slowest, GROUP_S / GROUP_MAX)))

    def grouped(self, jobs: Sequence[Job]) -> list[Sequence[Job]]:
        """Put together what is quick, in the order given.

        Alone stays what was tried before, what writes in a session of the program, and whatever belongs to a slow
        handler or to one of unknown cost.
        """
        groups: list[Sequence[Job]] = []
        open_: list[Job] = []
        left_s = GROUP_S
        for job in jobs:
            cost_s = self._seconds.get(job.handler.name)
            is_alone = (
                isinstance(job.handler.function, InSession) or job.handler.name in self._alone
            )
            if (
                is_alone
                or cost_s is None
                or job.row.tries
                or job.claim.claims > 1
                or not self.is_worth_sharing(cost_s)
            ):
                groups.append([job])
                continue
            if not open_ or cost_s > left_s or len(open_) >= GROUP_MAX:
                open_, left_s = [], GROUP_S
                groups.append(open_)
            open_.append(job)
            left_s -= cost_s
        return groups
