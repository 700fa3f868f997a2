"""The dispatcher's side of one queue. ``Feeder._run_claims`` takes claimed tasks to the queue's runner."""

from __future__ import annotations

import asyncio
import time
from collections import Counter
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress

from landed.queue.dispatch.loops import POSTPONED_CLAIM_S, WorkerRun
from landed.queue.dispatch.queue_runner import QueueRunner, load_and_hold, renewing_leases
from landed.queue.dispatch.wakeups import DEBOUNCE_S, Notify, Signal, notify_noop
from landed.queue.store.claims import Claim, ClaimRequest


class Feeder[T]:
    """The part of the dispatcher that passes claimed tasks to one runner, and decides when it needs more."""

    def __init__(
        self, runner: QueueRunner[T], worker_run: WorkerRun, notify_remote: Notify
    ) -> None:
        self.runner = runner
        self.policy = runner.admission.policy
        self._worker_run = worker_run
        self._notify_remote = notify_remote
        self._request: ClaimRequest | None = None
        """This queue's part of the dispatcher's claim in progress."""
        self._groups: set[asyncio.Task[None]] = set()
        """One asyncio task for each claim, which loads and runs the claimed tasks."""
        self._last_claims: Sequence[Claim] = ()
        self._loaded = Signal()
        self._is_loading = False
        self._has_missed_claim = False
        """Whether the dispatcher was woken, perhaps for a new task, while the runner was loading."""
        self._has_finished = False
        """Whether a call of ``_on_finished`` is scheduled."""
        self._backlog: set[str] | None = set()
        """The functions that reached their limit in the last claim, so more of their tasks may be due.

        ``None`` if that may be true of any function, because the claim reached its total limit or left out
        this queue.
        """

    # --- The path of claimed tasks

    async def _run_claims(self, claims: Sequence[Claim]) -> None:
        """Admit the tasks of one claim, load them together, and run each in its own asyncio task."""
        runner = self.runner
        try:
            claims = await runner.admission.admit(claims)
            items = await load_and_hold(runner, claims)
        except Exception as e:  # noqa: BLE001  # one queue's failure must not stop the others
            runner.leases.report_and_abandon(claims, e)
            return
        finally:
            self._is_loading = False
            self._loaded.wake()
        # The next claim usually follows the end of a task. Schedule one here if that is not enough: loading
        # left nothing to run (and may have unblocked an order key), no task is held, or a limit needs a timed wait.
        if (claims and not items) or not runner.leases.held or self._wait_s() is not None:
            self._worker_run.dispatcher.wake_later()
        if claims or self._has_missed_claim:
            self._refill()
        await runner.running.run_all(items, self._run_item)

    async def _run_item(self, item: T) -> None:
        claim = self.runner.running.claims_of(item)[0]
        started_s = time.monotonic()
        try:
            if claim.expired_leases and (wait_s := self.policy.takeover_wait_s(claim)):
                await asyncio.sleep(wait_s)
            await self.runner.work(item)
        finally:
            self._worker_run.record_task(time.monotonic() - started_s)
            # Tasks often end together, so one call of `_on_finished` serves all of them.
            if not self._has_finished:
                self._has_finished = True
                asyncio.get_running_loop().call_soon(self._on_finished)

    # --- What the dispatcher calls, in this order

    @asynccontextmanager
    async def serving(self) -> AsyncIterator[None]:
        """Renew the queue's leases in the block, and claim again when the runner reports free capacity."""
        self.runner.admission.on_capacity = self._refill
        try:
            async with renewing_leases(self.runner):
                yield
        finally:
            self.runner.admission.on_capacity = notify_noop

    def begin_claim(self) -> bool:
        """Return whether this queue takes part in the next claim. ``end_claim`` follows either way."""
        self._has_missed_claim = self._is_loading
        self._request = self._build_request()
        if self._request is None:
            self._backlog = None
        return self._request is not None

    async def plan_claim(self) -> ClaimRequest:
        """Return this queue's part of the claim, with the tenants whose turn it is."""
        assert self._request is not None
        turns = self.runner.admission.tenant_turns
        self._request = await turns.plan(self.runner.leases.database, self._request)
        return self._request

    def end_claim(self, claims: Sequence[Claim]) -> float | None:
        """Start the claimed tasks. If there are none, return any wait for a limit, in seconds."""
        request = self._request
        self._request = None
        if request is not None:
            self._remember_backlog(request, claims)
            claims = self.runner.admission.tenant_turns.record(request, claims)
        self._last_claims = claims
        if claims:
            self._is_loading = True
            group = asyncio.create_task(self._run_claims(claims))
            self._groups.add(group)
            group.add_done_callback(self._groups.discard)
            return None
        wait_s = None if self.is_caught_up else self._wait_s()
        self._refill()  # tasks may have finished during the claim
        return wait_s

    def is_busy_with_last_claim(self) -> bool:
        """Return whether a task of the last claim has yet to end."""
        return self._is_loading or not self.runner.leases.claims.isdisjoint(self._last_claims)

    def is_running_low(self) -> bool:
        """Return whether the tasks that were claimed ahead may run out, although more are waiting."""
        return self.policy.claims_ahead and self._can_refill()

    async def wind_down(self, stopped_s: float) -> None:
        """Wait for the running items from the loop time ``stopped_s``, and cut off those that take too long."""
        grace = self._worker_run.grace
        # Loading starts an effect's attempt, so the shutdown first waits for a load in progress.
        with suppress(TimeoutError):
            async with asyncio.timeout(grace.short_s):
                while self._is_loading:
                    await self._loaded.next.wait()
        await self.runner.running.wind_down(grace, stopped_s)

    def cancel_all(self) -> list[asyncio.Task[None]]:
        """Cancel all that is loading or running, and return the cancelled tasks."""
        self.runner.running.cancel_all(self._worker_run.grace)
        for group in self._groups:
            group.cancel()
        return [*self.runner.running.tasks, *self._groups]

    # --- When to claim again

    @property
    def is_caught_up(self) -> bool:
        """Whether the last claim had room for more tasks of every function."""
        return self._backlog == set()

    def _build_request(self) -> ClaimRequest | None:
        if self._is_loading:
            return None
        return self.runner.admission.build_request(self.runner.capacity)

    def _wait_s(self) -> float | None:
        """Return the seconds until more tasks may run although none has finished, or ``None``."""
        waits = self.runner.paused_for_s(), self.runner.admission.limits.wait_s()
        return min(filter(None, waits), default=None)

    def _remember_backlog(self, request: ClaimRequest, claims: Sequence[Claim]) -> None:
        if len(claims) >= request.limit:
            self._backlog = None
            return
        counts = Counter(claim.function for claim in claims)
        self._backlog = {name for name, limit in request.limits.items() if counts[name] >= limit}

    def _can_refill(self) -> bool:
        """Return whether tasks may still be waiting and this worker has room to take more."""
        # If capacity becomes free during a claim, `end_claim` checks it. Waking the dispatcher now
        # would cause a second claim at once, in which this queue could not take part.
        if self._request is not None or self.is_caught_up:
            return False
        request = self._build_request()
        if request is None:
            return False
        return self._backlog is None or any(request.limits.get(name) for name in self._backlog)

    def _refill(self) -> None:
        if self._can_refill():
            self._worker_run.dispatcher.wake()

    def _on_finished(self) -> None:
        self._has_finished = False
        worker_run = self._worker_run
        held = self.runner.leases.held
        # If a task enqueued work outside its own transaction, that commit has sent a wake-up.
        has_follow_up = self.policy.pop_has_follow_up() or worker_run.dispatcher.is_debouncing
        # If tasks are short and none has a follow-up, the claim is delayed. It is not dropped,
        # because it finds steady traffic where no notification arrives.
        can_wait = worker_run.has_short_tasks and not has_follow_up
        # There are three cases:
        # 1. Claim now if the worker holds no task and the claim cannot wait, or if it has room for a backlog.
        # 2. Do not claim if it still holds tasks during a backlog, and no ended task had a follow-up. The
        #    end of a later task makes room, which is case 1.
        # 3. Otherwise claim after a delay, so that one claim also serves the tasks that end meanwhile.
        if not (held or can_wait) or self._can_refill():
            worker_run.dispatcher.wake()
        elif has_follow_up or self.is_caught_up or not held:
            worker_run.dispatcher.wake_later(POSTPONED_CLAIM_S if can_wait else DEBOUNCE_S)
        worker_run.loops.wake_debounced()
        self._notify_remote()
