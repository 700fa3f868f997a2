"""Decides how many tasks a worker claims from one queue, and which of the claimed ones it runs."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from itertools import takewhile

from msgspec.structs import replace

from landed.queue.dispatch.leases import Leases
from landed.queue.dispatch.shared_limits import ConcurrencyLimit, ConcurrencyLimits
from landed.queue.dispatch.tenant_turns import TenantTurns
from landed.queue.dispatch.wakeups import Notify, notify_noop
from landed.queue.store.claims import Claim, ClaimRequest


class ClaimPolicy:
    """The default policy for a queue that claims a task only when it can start it.

    A task runs alone after ``isolates_after`` expired leases in a row, because it may have crashed
    those workers.
    """

    claims_ahead = False
    """Whether the runner requests tasks in groups, before slots are free for them."""

    def __init__(self, leases: Leases, *, isolates_after: int = 1) -> None:
        self._leases = leases
        self._isolates_after = isolates_after
        self.is_isolated = False
        """Whether the task of the last claim must run alone."""

    def choose(self, claims: Sequence[Claim]) -> Sequence[Claim]:
        """Select which of the claimed tasks to run now. The others go back to the queue."""
        limit = self._isolates_after
        fresh_claims = list(takewhile(lambda claim: claim.expired_leases < limit, claims))
        self.is_isolated = bool(claims) and not fresh_claims and not self._leases.held
        return claims[:1] if self.is_isolated else fresh_claims

    async def report_lost(self, claim: Claim, *, is_admitted: bool) -> Claim:
        """Report a claimed task whose previous lease expired, and return its current claim.

        Unless ``is_admitted``, the task then goes back to the queue.
        """
        del is_admitted
        return claim

    def pop_has_follow_up(self) -> bool:
        """Return whether a task that has ended since the last call may have enqueued or unblocked another.

        A queue that does not track this always returns ``True``.
        """
        return True

    def is_full(self) -> bool:
        """Return whether a further task would have to wait for a slot after it is claimed."""
        return False

    def takeover_wait_s(self, claim: Claim) -> float:
        """Return how long a task with an expired lease waits for its last worker to store a failure."""
        del claim
        return 0.0


class Admission:
    """The pauses, the shared limits and the tenants' turns that apply to one queue in this worker.

    Args:
        leases: The queue's leases.
        policy: The queue's own rules for its claims.
        scopes: The scopes of each function, by its name. A scope is a group of tasks that can be paused
            or limited, such as those of one source (see store/pauses.py). The queue itself is always one more.
    """

    def __init__(
        self, leases: Leases, policy: ClaimPolicy, scopes: Mapping[str, Sequence[str]] | None = None
    ) -> None:
        self._leases = leases
        self._scopes = scopes or {}
        self.policy = policy
        self.tenant_turns = TenantTurns(leases.queue)
        self.limits = self.create_limits({})
        """The concurrency limits. A claimed task takes a slot of each before it is loaded."""
        self.paused: frozenset[str] = frozenset()
        """The paused scopes, as of the last claim."""
        self.unpausable: Collection[str] = ()
        """The functions whose tasks are claimed even while they are paused."""
        self.is_draining = False
        """Whether the worker takes no more tasks, and lets the running ones continue."""
        self.has_more = False
        """Whether a claim has left due tasks behind, so that ``run_once`` must be called again."""
        self.on_capacity: Notify = notify_noop
        """Claims again if tasks are waiting. Call it when capacity is free although no task has finished."""

    def create_limits(
        self, slots: Mapping[str, int | None], overdue: Collection[Claim] = ()
    ) -> ConcurrencyLimits:
        """Return limits that all workers share, from the slots of each scope. ``None`` is no limit.

        A task keeps its slots while its lease is renewed, or while it is in ``overdue``.
        """

        def is_running(claim: Claim) -> bool:
            return claim in self._leases.claims or claim in overdue

        by_scope = {
            scope: ConcurrencyLimit(self._leases.database, scope, count, is_running)
            for scope, count in slots.items()
            if count is not None
        }
        return ConcurrencyLimits(by_scope, self._scopes_of)

    def is_paused(self, function: str) -> bool:
        """Return whether an operator has paused the tasks with this name.

        A runner whose claimed tasks wait for a slot must check this before it starts one.
        """
        return bool(self.paused) and not self.paused.isdisjoint(self._scopes_of(function))

    def set_paused(self, paused: frozenset[str]) -> bool:
        """Store the paused scopes, and return whether one was resumed."""
        previously_paused = self.paused
        self.paused = paused
        return bool(previously_paused - paused)

    def build_request(self, capacity: Callable[[], ClaimRequest | None]) -> ClaimRequest | None:
        """Return the part of a runner's ``capacity`` that may be claimed now, or ``None``."""
        leases = self._leases
        if self.is_draining or (self.policy.is_isolated and leases.held):
            return None
        request = capacity()
        if request is not None and self.limits.by_scope:
            request = self.limits.restrict(request, leases.queue, self._scopes)
        if request is None or request.limit <= 0:
            return None
        if leases.queue in self.paused:
            request = ClaimRequest(limit=request.limit)
        elif self.paused:
            paused = dict.fromkeys(filter(self._is_left_in_queue, self._scopes), 0)
            request = replace(request, limits={**request.limits, **paused})
        return replace(
            request,
            held=dict(leases.held + Counter(request.held)),
            lease_us=int(leases.lease_s * 1_000_000),
        )

    async def admit(self, claims: Sequence[Claim]) -> Sequence[Claim]:
        """Return the claimed tasks to run now, and put the others back in the queue."""
        unpaused = [claim for claim in claims if not self._is_left_in_queue(claim.function)]
        admitted = self.policy.choose(unpaused)
        # A task keeps its slot only while its lease is renewed, so it is added before `admit`.
        self._leases.claims.update(admitted)
        try:
            admitted = await self.limits.admit(admitted)
            for lost in [claim for claim in claims if claim.expired_leases]:
                current = await self.policy.report_lost(lost, is_admitted=lost in admitted)
                if current is not lost:
                    admitted = [current if claim == lost else claim for claim in admitted]
            if len(admitted) < len(claims):
                await self._leases.release(list({*claims} - {*admitted}))
        finally:
            self._leases.claims.difference_update(claims)
        return admitted

    def _is_left_in_queue(self, function: str) -> bool:
        return self.is_paused(function) and function not in self.unpausable

    def _scopes_of(self, function: str) -> Sequence[str]:
        return self._leases.queue, *self._scopes.get(function, ())
