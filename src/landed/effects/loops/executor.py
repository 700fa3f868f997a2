"""The executor, which claims the due effects of one API and runs their attempts.

After the claim, one durable transaction starts the attempts. The request is sent with no transaction
open, and a second transaction stores the outcome. A claim only assigns the work: the effect's own row
guards against a second attempt.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any, Final, TypeGuard, TypeVar

from msgspec import Struct
from msgspec.structs import replace

from landed._internal.durations import to_seconds
from landed._internal.errors import StorageError
from landed._internal.keys import UnreadablePayload, if_readable
from landed.db import lineage
from landed.db.connection import AppConnection
from landed.effects.call.host_limits import CONCURRENCY, HostLimiter
from landed.effects.effect import Effect, find_effect
from landed.effects.loops.attempt_runner import Attempts, describe_attempt
from landed.effects.loops.backoff import delays_of
from landed.effects.registry import effects_of
from landed.effects.rules.contracts import Contract
from landed.effects.rules.states import TERMINAL, EffectState
from landed.effects.rules.transitions import OrderPolicy
from landed.effects.store import attempts, ordering, restores, state_changes
from landed.effects.store.attempts import GRACE_US, BegunAttempt
from landed.effects.store.next_step import Step
from landed.effects.store.records import (
    EffectView,
    bound_contract,
    claimed_views,
    effect_queue,
    lock_leased,
    reconcile_queue,
    view,
    views,
)
from landed.worker.dispatch.context import WorkerContext
from landed.worker.dispatch.dispatcher import QueueRunner
from landed.worker.dispatch.loops import Grace
from landed.worker.dispatch.shared_limits import Permit, RateLimit
from landed.worker.store import claims as queue
from landed.worker.store import incidents
from landed.worker.store.incidents import wait_for_key
from landed.worker.store.pauses import scope_of

W = TypeVar("W")

UNDECLARED_US: Final = 60_000_000
"""The longest delay for an effect whose type or contract this release does not have."""
UNDECLARED_CLAIMS: Final = 6
"""Postponements of such an effect before an incident is opened. They take about a minute."""
WAIT_US: Final = 1_000_000
"""The delay before an effect that could not start is checked again."""
HOSTS_MAX: Final = 32
"""The number of hosts of one API that can each use their full concurrency at once."""
MISMATCH: Final = "arguments_mismatch"
"""The incident kind for stored arguments that do not match the function of this release."""

BATCH_MAX: Final = 100
"""The most attempts that one transaction starts. This amortizes the commit and keeps it short."""


class AttemptToSend(Struct, frozen=True, gc=False):
    """A dequeued effect, with the data that a worker needs to send it.

    ``begun`` is the attempt that was recorded as started, or ``None`` if none could be started.
    """

    claim: queue.Claim
    effect: EffectView | None
    begun: BegunAttempt | None
    contract: Contract | None
    definition: Effect[Any] | None
    started_ms: float
    """The monotonic time just before the attempt was started."""
    mismatch: str | None = None
    """The reason why this release cannot execute the effect."""
    is_host_blocked: bool = False
    permit: Permit | None = None


class ApiLoop(QueueRunner[W]):
    """The base class of worker loops that call one API within its concurrency limit."""

    queue_of: Callable[[str], str]
    """Returns the queue name for an API."""

    def __init__(
        self,
        worker_context: WorkerContext,
        api: str,
        hosts: HostLimiter,
        *,
        slots: int | None = None,
    ) -> None:
        effects = effects_of(worker_context.registry)
        declared = effects.apis[api]
        self._definitions = {one.name: one for one in effects.definitions_of(api)}
        super().__init__(
            type(self).queue_of(api),
            worker_context.database,
            owner=worker_context.worker,
            lease_s=worker_context.worker_settings.lease_s,
            on_event=worker_context.on_event,
            scopes={
                name: (scope_of("function", name), scope_of("api", api))
                for name in self._definitions
            },
        )
        most = declared.concurrency or CONCURRENCY
        self.slots = most if slots is None else min(slots, most)
        # Functions come first, so that one at its own limit takes no slot of the API.
        limits = {
            scope_of("function", name): one.limits.concurrency
            for name, one in self._definitions.items()
        }
        scope = scope_of("api", api)
        rate = declared.rate_limit
        if any(definition.api is not None for definition in self._definitions.values()):
            limits[scope] = declared.concurrency
        self._attempt_limits = self.create_limits(limits)
        self._rate = None if rate is None else RateLimit(self.database, scope, rate)
        shared = self._attempt_limits.by_scope.get(scope)
        self._worker_context = worker_context
        self._is_stopping = False
        self._timeout_max_s = max(
            (to_seconds(effect.contract.timeout) for effect in self._definitions.values()),
            default=0.0,
        )
        """The longest timeout so far. A stored effect keeps that of the release that enqueued it."""
        self._hosts = hosts
        self._attempts = Attempts(
            worker_context, hosts, None if shared is None else shared.move, self._rate
        )

    def set_stopping(self, *, is_stopping: bool) -> None:
        """Set whether the worker is shutting down, and so stores each outcome at once."""
        self._is_stopping = is_stopping
        self._attempts.set_stopping(is_stopping=is_stopping)
        if self._rate is not None:
            self._rate.is_stopping = is_stopping

    def grace_for(self, item: W, grace: Grace) -> float:
        """Return the seconds that a shutdown waits for a call, which its own timeout normally ends."""
        del item
        return self.longest_grace(grace)

    def longest_grace(self, grace: Grace) -> float:
        """Return the most that a shutdown waits for a call to this API."""
        return max(grace.short_s, grace.for_effect(self._timeout_max_s))

    def describe(self, item: W) -> str:
        """Return the function and the key of a running effect."""
        begun = self._find_call(item)
        return super().describe(item) if begun is None else str(describe_attempt(begun))

    def explain_cut_off(self, item: W, grace: Grace) -> str:
        """Return what follows when a shutdown cuts off an effect or its lookup."""
        if self._find_call(item) is None:
            return super().explain_cut_off(item, grace)
        return "Its outcome is unknown, and another worker reconciles it."

    async def record_cut_off(self, item: W) -> None:
        """Store why an attempt has no outcome. It stays open, as its request may still be in progress."""
        if (begun := self._find_call(item)) is not None:
            await self.database.transact(partial(attempts.record_shutdown, begun=begun))

    def _find_call(self, item: W) -> BegunAttempt | None:
        return self._attempts.calling.get(self.claims_of(item)[0].task_id)

    def _awaits_restore(self) -> bool:
        """Return whether a detected restore waits for an operator."""
        return lineage.last_sighting(self.database.context).is_paused


class Executor(ApiLoop[AttemptToSend]):
    """The worker loop that takes one API's due effects from the queue and executes them."""

    queue_of = staticmethod(effect_queue)

    def __init__(
        self,
        worker_context: WorkerContext,
        api: str,
        hosts: HostLimiter,
        *,
        slots: int | None = None,
    ) -> None:
        super().__init__(worker_context, api, hosts, slots=slots)
        self.limits = self._attempt_limits
        self._total_max = self.slots * HOSTS_MAX if slots is None else slots
        declared = effects_of(worker_context.registry).apis[api]
        self._takes_turns = bool(declared.rate_limit or declared.concurrency)
        self._turns_by_start: dict[str, int] = {}
        """The place of each function in the order of their last starts, from 1."""
        hosts.on_moved = lambda: self.on_capacity()  # noqa: PLW0108  # replaced later

    def capacity(self) -> queue.ClaimRequest:
        """Return how many effects this worker may dequeue now without exceeding its limits.

        Both the concurrency limits and the API's rate limit apply.
        """
        if self._awaits_restore():
            return queue.ClaimRequest(limit=0)
        limiter = self._hosts
        free = min(self.slots + limiter.elsewhere, self._total_max) - self.held.total()
        limit = limiter.available(min(free, BATCH_MAX))
        if self._rate is not None:
            limit = min(limit, self._rate.room())
        # Under a limit, a claim may be for one effect. The oldest would always be that of a backlog.
        behind: Mapping[str, int] = self._turns_by_start
        if limiter.is_open:  # the probe goes to the function that has failed least
            behind = limiter.failures_by_type
        return queue.ClaimRequest(limit=limit, default_limit=limit, held=behind)

    def paused_for_s(self) -> float | None:
        """Return the seconds until the API may be called again, or ``None`` if it may be now.

        Calls are paused by the API's rate limit, or by the circuit breaker after repeated
        failures.
        """
        return self._hosts.paused_for_s() or (None if self._rate is None else self._rate.wait_s())

    async def load(self, claims: Sequence[queue.Claim]) -> Sequence[AttemptToSend]:
        """Record the start of an attempt for each dequeued effect, and return the effects to send.

        Rate limit capacity is reserved first, so that a started attempt can be sent immediately.

        Raises:
            StorageError: The transaction failed, or may not have committed. Nothing is sent.
        """
        turns = self._turns_by_start
        claims = sorted(claims, key=lambda claim: turns.get(claim.function, 0))
        permit = None if self._rate is None else await self._rate.take(len(claims))
        taken = self._hosts.take_some(len(claims) if permit is None else permit.calls)
        if self._takes_turns:
            latest = dict.fromkeys(claim.function for claim in claims[:taken])
            names = [*(name for name in turns if name not in latest), *latest]
            self._turns_by_start = {name: place for place, name in enumerate(names, 1)}
        started_ms = self._worker_context.database.monotonic_ms()
        made: list[AttemptToSend] = []
        permitted = 0

        def begin(db: AppConnection) -> None:
            # Resends or other workers may have used up the capacity that was free at the claim.
            queue.release(db.conn, claims[taken:])
            made[:] = self._begun(db, claims[:taken], started_ms) if taken else ()

        try:
            await self.database.transact(begin, by_key=True)
            begun = [one for one in made if one.begun is not None]
            if begun:
                self._worker_context.crash_point("after_attempt_commit")
            permitted = await self._attempts.confirm(permit, len(begun))
        except StorageError as e:
            self._withdraw(() if e.is_outcome_known else made)
            raise
        finally:
            self._hosts.release(taken - permitted)
        late = begun[permitted:]  # the start took so long that another worker has their calls
        self._withdraw(late)
        return (
            made
            if permit is None
            else [replace(one, permit=permit) for one in made if one not in late]
        )

    def _withdraw(self, made: Sequence[AttemptToSend]) -> None:
        for one in made:
            if one.begun is not None and one.contract is not None:
                self._attempts.withdraw_later(one.begun, one.contract)

    def claims_of(self, item: AttemptToSend) -> Sequence[queue.Claim]:
        """Return the lease of an effect, as a sequence of one."""
        return [item.claim]

    async def work(self, attempt: AttemptToSend) -> None:
        """Execute one effect and store its outcome.

        If no attempt could be started, reschedule it instead.
        """
        worker_context = self._worker_context
        effect = attempt.effect
        if effect is None:
            await worker_context.database.transact(
                lambda db: queue.finish(db.conn, [attempt.claim])
            )
            return
        if attempt.contract is None or attempt.definition is None:
            worker_context.on_event(
                "effect.undeclared", {"api": effect.api, "type": effect.function}
            )
            await worker_context.database.transact(
                lambda db: self._postpone(db, attempt.claim, effect)
            )
            return
        if attempt.begun is None:
            await worker_context.database.transact(lambda db: self._reschedule(db, attempt, effect))
            return
        self._timeout_max_s = max(self._timeout_max_s, to_seconds(attempt.contract.timeout))
        await self._attempts.finish(
            attempt.begun,
            attempt.contract,
            attempt.definition,
            attempt.permit,
            started_ms=attempt.started_ms,
        )

    def _begun(
        self, db: AppConnection, claims: Sequence[queue.Claim], started_ms: float
    ) -> list[AttemptToSend]:
        """Record the start of an attempt for each dequeued effect that is ready to be sent."""
        worker_context = self._worker_context
        limited = list(filter(self.limits.apply_to, claims)) if self.limits.by_scope else []
        slotless = {one.task_id for one in limited} - lock_leased(db, limited) if limited else ()
        found = claimed_views(db, claims)
        worker_context.crash_point("after_effect_claim")
        made = {
            one.task_id: self._inspect(db, one, found.get(one.task_id), started_ms)
            for one in claims
        }
        ready = [
            (one, one.effect, one.contract)
            for one in _newest(list(made.values()))
            if one.effect is not None
            and one.contract is not None
            and one.definition is not None
            and one.mismatch is None
            and not one.is_host_blocked
            and one.claim.task_id not in slotless
            and not isinstance(one.effect.payload, UnreadablePayload)
            and not ordering.is_overtaken(db.conn, one.effect, one.contract)
        ]
        begun = attempts.begin_all(
            db, [(effect, contract) for _, effect, contract in ready], worker=worker_context.worker
        )
        for (one, _, _), attempt in zip(ready, begun, strict=True):
            if isinstance(attempt, BegunAttempt):
                made[one.claim.task_id] = replace(one, begun=attempt)
        # Close incidents about a missing encryption key, the only kind that precedes a first
        # attempt.
        waited = [
            one.effect.effect_id
            for one, _, _ in ready
            if one.effect is not None and one.claim.claims > 1 and one.effect.attempt_no == 0
        ]
        incidents.close_subjects(db, waited)
        retried = [effect.effect_id for _, effect, _ in ready if effect.attempt_no > 0]
        incidents.close_subjects(db, retried, only=MISMATCH)
        if any(one.begun is not None for one in made.values()):
            worker_context.crash_point("before_attempt_commit")
        return list(made.values())

    def _inspect(
        self, db: AppConnection, claim: queue.Claim, effect: EffectView | None, started_ms: float
    ) -> AttemptToSend:
        """Load the data needed to send an effect, and check whether it can be sent."""
        if effect is None:
            return AttemptToSend(claim, None, None, None, None, started_ms)
        definition = find_effect(self._worker_context.registry, effect)
        return AttemptToSend(
            claim,
            effect,
            None,
            bound_contract(db.conn, self._worker_context.registry, effect),
            definition,
            started_ms,
            mismatch=mismatch_of(effect, definition),
            is_host_blocked=self._hosts.is_host_blocked(effect.effect_id),
        )

    def _postpone(self, db: AppConnection, claim: queue.Claim, seen: EffectView) -> None:
        """Requeue an effect that has no ``@landed.effect`` definition in this process.

        During a deploy, a worker with another release of the application may be able to run it.
        Open an incident if the effect keeps being requeued.
        """
        effect = view(db.conn, seen.effect_id)
        if effect is None or effect.state in TERMINAL:
            queue.finish(db.conn, [claim])
            return
        if self._retry_soon(db, claim) and claim.claims - effect.attempt_no > UNDECLARED_CLAIMS:
            report_undeclared(db, effect)

    def _retry_soon(self, db: AppConnection, claim: queue.Claim) -> bool:
        # The first delays are short: during a rolling deploy, the other release can execute it.
        longest_us = min(WAIT_US << min(claim.claims - 1, 32), UNDECLARED_US)
        delay_us = self._worker_context.rng.randint(longest_us // 2, longest_us)
        return queue.requeue(db, claim, delay_us=delay_us)

    def _reschedule(self, db: AppConnection, attempt: AttemptToSend, seen: EffectView) -> None:
        """Requeue an effect whose attempt could not start, with a delay that suits the reason.

        If the effect has finished or has run out of retries, remove it from the queue instead.
        """
        worker_context = self._worker_context
        claim = attempt.claim
        effect = view(db.conn, seen.effect_id)
        contract = attempt.contract
        assert contract is not None, "an effect without a contract is postponed"
        if effect is None or effect.state in TERMINAL or effect.state is EffectState.PARKED:
            queue.finish(db.conn, [claim])
            return
        if _sleep_behind_older(db, claim, effect, contract):
            return
        if lineage.is_sending_blocked(db):
            queue.requeue(db, claim, delay_us=WAIT_US)
            return
        now_us = db.now_us()
        effect = restores.recheck(db, effect, contract)
        step = state_changes.step_of(db, effect, contract, now_us)
        if step in (Step.CANCEL, Step.PARK):
            state_changes.schedule(
                db, effect.effect_id, contract, delays_of(worker_context, effect)
            )
        elif step is Step.AWAIT_ATTEMPT:
            # The schedule is updated when the open attempt ends or is recovered.
            until_us = max(0, (effect.send_deadline or now_us) - now_us) + GRACE_US
            queue.requeue(db, claim, delay_us=until_us, keep_expired_leases=True)
        elif step is not Step.SEND:
            queue.requeue(db, claim, delay_us=0, queue=reconcile_queue(effect.api))
        elif effect.not_before is not None and effect.not_before > now_us:
            queue.requeue(db, claim, delay_us=effect.not_before - now_us)
        elif isinstance(effect.payload, UnreadablePayload):
            wait_for_key(db, claim, effect.payload.why)
        elif attempt.mismatch is not None or attempt.is_host_blocked:
            if attempt.mismatch is not None:
                cause = incidents.cause_digest(MISMATCH, effect.api, effect.function)
                state_changes.open_incident(
                    db, effect, MISMATCH, attempt.mismatch, severity="warning", cause=cause
                )
            self._retry_soon(db, claim)
        else:
            queue.requeue(db, claim, delay_us=WAIT_US)


def _sleep_behind_older(
    db: AppConnection, claim: queue.Claim, effect: EffectView, contract: Contract
) -> bool:
    """If an effect must wait for an older one, leave it in the queue until that one wakes it."""
    is_waiting = effect.state in (EffectState.PENDING, EffectState.RETRY)
    if effect.order_policy != OrderPolicy.STRICT.value or not is_waiting:
        return False
    older = list(ordering.lock_older(db.conn, effect, limit=1))
    if not older:
        return False
    queue.requeue(db, claim, delay_us=None)
    if contract.tombstone is not None and views(db.conn, older)[0].state is EffectState.UNKNOWN:
        queue.make_due(db, older)  # a tombstone may now end it
    return True


def report_undeclared(db: AppConnection, effect: EffectView) -> None:
    """Open an incident for an effect that the running code does not define.

    Effects of the same type share one incident.
    """
    note = f"This release has no effect {effect.function} for {effect.api}. Deploy one that has it"
    cause = incidents.cause_digest(MISMATCH, effect.api, effect.function)
    state_changes.open_incident(
        db, effect, MISMATCH, note, severity="warning", cause=cause, is_only=False
    )


def mismatch_of(effect: EffectView, definition: Effect[Any] | None) -> str | None:
    """Return an error message if an effect's stored arguments do not fit its function, or ``None``."""
    if definition is None:
        return None
    payload = if_readable(effect.payload)
    return None if payload is None else definition.mismatch(payload)


def _newest(made: Sequence[AttemptToSend]) -> list[AttemptToSend]:
    """Filter a batch of effects, dropping each one that has a newer version in the batch.

    This applies only to effects with ``latest_wins=True`` and the same ``order_by`` value.
    """
    newest: dict[tuple[str | None, str | None], int] = {}
    for one in made:
        if _is_latest_wins(one.effect):
            order_key = (one.effect.order_domain, one.effect.order_key)
            newest[order_key] = max(newest.get(order_key, 0), one.effect.version or 0)
    return [
        one
        for one in made
        if not _is_latest_wins(one.effect)
        or one.effect.version == newest[one.effect.order_domain, one.effect.order_key]
    ]


def _is_latest_wins(effect: EffectView | None) -> TypeGuard[EffectView]:
    return effect is not None and effect.order_policy == OrderPolicy.LATEST_WINS.value
