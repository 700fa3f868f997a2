"""The executor: takes due effects of one recipient and makes their attempts.

Claim and begin in one durable transaction, send with no transaction open, end. A claim says
only who works next; what is begun is guarded by the effect's own row.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final, TypeGuard, TypeVar

from msgspec import Struct
from msgspec.structs import replace

from landed._internal.keys import UnreadablePayload, if_readable
from landed.db.connection import AppConnection
from landed.effects import attempts, completion
from landed.effects.attempts import GRACE_US, BegunAttempt
from landed.effects.context import WorkerContext
from landed.effects.contracts import Contract
from landed.effects.models import TERMINAL, EffectState
from landed.effects.rate_limit import RateLimiter
from landed.effects.records import EffectView, effect_queue, reconcile_queue, view, views
from landed.effects.sending import Attempts
from landed.effects.transitions import OrderPolicy
from landed.worker import incidents, queue
from landed.worker.incidents import wait_for_key
from landed.worker.loops import QueueRunner

if TYPE_CHECKING:
    from landed.effects.effect import Effect

W = TypeVar("W")

UNDECLARED_US: Final = 60_000_000
"""How long an effect waits whose type or contract this program does not know."""
UNDECLARED_CLAIMS: Final = 6
"""How often such an effect is postponed before it becomes an incident. That takes about a minute."""
WAIT_US: Final = 1_000_000
"""How long a newer effect waits before it is looked at again behind an older one."""
HOSTS_MAX: Final = 32
"""Hosts of one recipient that can each use their full concurrency at the same time."""
MISMATCH: Final = "arguments_mismatch"
"""The incident of an effect whose stored arguments do not match the function of this release."""

BATCH_MAX: Final = 100
"""Effects begun in one transaction: enough for its cost to be shared, few enough for it to be short."""


class ClaimedEffect(Struct, frozen=True, gc=False):
    """A claimed effect as it stood when it was claimed."""

    claim: queue.Claim
    effect: EffectView | None


class AttemptToSend(Struct, frozen=True, gc=False):
    """A claimed effect, and the attempt that was begun for it, if it could be."""

    claim: queue.Claim
    effect: EffectView | None
    begun: BegunAttempt | None
    contract: Contract | None
    effect_type: Effect[Any] | None
    started_ms: float
    """On the monotonic clock, before it was begun."""
    mismatch: str | None = None
    """Why this release cannot execute it."""
    is_host_blocked: bool = False


class RecipientAgent(QueueRunner[W]):
    """An agent that calls one recipient, in as many slots as its contract allows."""

    queue_of: Callable[[str], str]
    """The queue of a recipient."""
    calls_max = 1
    """For one item of work: so much longer is its lease."""

    def __init__(
        self,
        worker_context: WorkerContext,
        recipient: str,
        rate_limiter: RateLimiter,
        *,
        slots: int | None = None,
    ) -> None:
        declared = worker_context.registry.recipients[recipient]
        super().__init__(
            type(self).queue_of(recipient),
            slots=declared.concurrency if slots is None else min(slots, declared.concurrency),
            note=worker_context.note,
        )
        self._worker_context = worker_context
        self._rate_limiter = rate_limiter
        self._attempts = Attempts(worker_context, rate_limiter)
        kinds = worker_context.registry.effect_types_of(recipient)
        timeout_s = max((k.adjust(k.contract).timeout_s for k in kinds), default=declared.timeout_s)
        lease_s = worker_context.worker_settings.lease_s + self.calls_max * timeout_s
        self._lease_us = int(lease_s * 1_000_000)

    def _claim(
        self, db: AppConnection, limit: int, excluded: tuple[str, ...] = ()
    ) -> list[ClaimedEffect]:
        """Claim and read the oldest due effects of the queue, except those with an excluded name."""
        if queue.pause_reason_of(db.conn, self.name) is not None:
            return []
        claims = queue.claim(
            db,
            queue=self.name,
            owner=self._worker_context.worker,
            limit=limit,
            lease_us=self._lease_us,
            is_idle=self.is_idle,
            only=queue.ExcludedEffects(excluded) if excluded else None,
        )
        found = {one.effect_id: one for one in views(db.conn, [c.subject_id for c in claims])}
        if claims:
            self._worker_context.crash_point("crash-13")
        return [ClaimedEffect(one, found.get(one.subject_id)) for one in claims]


class Executor(RecipientAgent[AttemptToSend]):
    """The agent of the queue ``effect:<recipient>``."""

    queue_of = staticmethod(effect_queue)

    def __init__(
        self,
        worker_context: WorkerContext,
        recipient: str,
        rate_limiter: RateLimiter,
        *,
        slots: int | None = None,
    ) -> None:
        super().__init__(worker_context, recipient, rate_limiter, slots=slots)
        self._total_max = self.slots * HOSTS_MAX if slots is None else slots
        rate_limiter.on_moved = self.notify_room

    def room(self, held: int) -> int:
        """Return the free slots. An attempt that has moved to another host holds none."""
        return min(self.slots + self._rate_limiter.elsewhere, self._total_max) - held

    async def take(self, limit: int) -> Sequence[AttemptToSend]:
        """Claim and begin what may be sent now; nothing while the recipient is left alone.

        Each attempt that is begun has its right to one call, so that none has to wait.

        Raises:
            StorageError: nothing was begun; or it is not known whether it was (crash-15), and then
                nothing is sent either: the attempts are rescued.
        """
        taken = self._rate_limiter.take_some(min(limit, BATCH_MAX))
        if not taken:
            return ()
        begun = 0
        free = self._rate_limiter.reserve_types()
        started_ms = self._worker_context.database.monotonic_ms()
        try:
            made = await self._worker_context.transact(
                lambda db: self._begun(db, taken, free, started_ms)
            )
            begun = sum(one.begun is not None for one in made)
            if begun:
                self._worker_context.crash_point("crash-15")
            for one in made:
                if one.begun is not None and one.begun.effect.effect_type in free:
                    free[one.begun.effect.effect_type] -= 1
        except BaseException:
            begun = 0
            raise
        finally:
            self._rate_limiter.release(taken - begun)
            self._rate_limiter.release_types(free)
        self.is_alone = any(one.claim.expired_leases for one in made)
        return made

    async def work(self, attempt: AttemptToSend) -> None:
        """Send what was begun, and end it; or put what could not be begun where it belongs."""
        worker_context, effect = self._worker_context, attempt.effect
        if effect is None:
            await worker_context.transact(lambda db: queue.finish(db.conn, [attempt.claim]))
            return
        if attempt.contract is None or attempt.effect_type is None:
            worker_context.note(
                "effect.undeclared", {"recipient": effect.recipient, "type": effect.effect_type}
            )
            await worker_context.transact(lambda db: self._postpone(db, attempt.claim, effect))
            return
        if attempt.begun is None:
            await worker_context.transact(lambda db: self._reschedule(db, attempt, effect))
            return
        try:
            await self._attempts.finish(
                attempt.begun, attempt.contract, attempt.effect_type, started_ms=attempt.started_ms
            )
        finally:
            self._rate_limiter.release_types({effect.effect_type: 1})

    def _begun(
        self, db: AppConnection, limit: int, free: Mapping[str, int], started_ms: float
    ) -> list[AttemptToSend]:
        """Claim effects, and begin an attempt of each that may be sent."""
        worker_context = self._worker_context
        excluded = tuple(sorted(name for name, slots in free.items() if not slots))
        claimed = self._claim(db, limit, excluded)
        claimed = _within_limits(db, claimed, dict(free))
        made = {one.claim.work_id: self._inspect(db, one, started_ms) for one in claimed}
        ready = [
            (one, one.effect, one.contract)
            for one in _newest(list(made.values()))
            if one.effect is not None
            and one.contract is not None
            and one.effect_type is not None
            and one.mismatch is None
            and not one.is_host_blocked
            and not isinstance(one.effect.payload, UnreadablePayload)
            and not completion.is_overtaken(db.conn, one.effect, one.contract)
        ]
        begun = attempts.begin_all(
            db, [(effect, contract) for _, effect, contract in ready], worker=worker_context.worker
        )
        for (one, _, _), attempt in zip(ready, begun, strict=True):
            if isinstance(attempt, BegunAttempt):
                made[one.claim.work_id] = replace(one, begun=attempt)
        # They had waited for the key of their payload: nothing else holds up a first attempt and tells a person.
        waited = [
            one.effect.effect_id
            for one, _, _ in ready
            if one.effect is not None and one.claim.claims > 1 and one.effect.attempt_no == 0
        ]
        incidents.close_subjects(db, waited)
        retried = [effect.effect_id for _, effect, _ in ready if effect.attempt_no > 0]
        incidents.close_subjects(db, retried, only=MISMATCH)
        if any(one.begun is not None for one in made.values()):
            worker_context.crash_point("crash-14")
        return list(made.values())

    def _inspect(
        self, db: AppConnection, claimed: ClaimedEffect, started_ms: float
    ) -> AttemptToSend:
        """Load what an attempt needs, and check whether it can be made."""
        effect = claimed.effect
        if effect is None:
            return AttemptToSend(claimed.claim, None, None, None, None, started_ms)
        effect_type = self._worker_context.effect_type(effect)
        return AttemptToSend(
            claimed.claim,
            effect,
            None,
            self._worker_context.contract(db.conn, effect),
            effect_type,
            started_ms,
            mismatch=mismatch_of(effect, effect_type),
            is_host_blocked=self._rate_limiter.is_host_blocked(effect.effect_id),
        )

    def _postpone(self, db: AppConnection, claim: queue.Claim, seen: EffectView) -> None:
        """Leave an effect that this release does not have to another release."""
        effect = view(db.conn, seen.effect_id)
        if effect is None or effect.state in TERMINAL:
            queue.finish(db.conn, [claim])
            return
        if self._retry_soon(db, claim) and claim.claims - effect.attempt_no > UNDECLARED_CLAIMS:
            report_undeclared(db, effect)

    def _retry_soon(self, db: AppConnection, claim: queue.Claim) -> bool:
        # Soon at first: during a rolling deploy, a worker of the other release can execute it.
        longest_us = min(WAIT_US << min(claim.claims - 1, 32), UNDECLARED_US)
        delay_us = self._worker_context.rng.randint(longest_us // 2, longest_us)
        return queue.requeue(db, claim, delay_us=delay_us)

    def _reschedule(self, db: AppConnection, attempt: AttemptToSend, seen: EffectView) -> None:
        """Say where claimed work belongs that could not be begun, by what stands now."""
        worker_context, claim = self._worker_context, attempt.claim
        effect = view(db.conn, seen.effect_id)
        if effect is None or effect.state in TERMINAL or effect.state is EffectState.PARKED:
            queue.finish(db.conn, [claim])
            return
        now_us = db.now_us()
        contract = worker_context.contract(db.conn, effect)
        if contract is not None and completion.expire(
            db, effect, contract, now_us=now_us, delays=worker_context.delays(effect)
        ):
            return
        if effect.state in (EffectState.UNKNOWN, EffectState.ACCEPTED):
            queue.requeue(db, claim, delay_us=0, queue=reconcile_queue(effect.recipient))
        elif effect.state is EffectState.SENDING:
            # The end of its attempt moves this row; else the rescuer does.
            until_us = max(0, (effect.send_deadline or now_us) - now_us) + GRACE_US
            queue.requeue(db, claim, delay_us=until_us, is_untouched=True)
        elif effect.not_before is not None and effect.not_before > now_us:
            # A schedule that was made anew knows no delays.
            queue.requeue(db, claim, delay_us=effect.not_before - now_us)
        elif effect.held_by is not None:
            # In place; the release makes it due.
            queue.requeue(db, claim, delay_us=None)
        elif contract is not None and completion.is_overtaken(db.conn, effect, contract):
            # The reconciler seals it.
            queue.requeue(db, claim, delay_us=0, queue=reconcile_queue(effect.recipient))
        elif isinstance(effect.payload, UnreadablePayload):
            wait_for_key(db, claim, effect.payload.why)
        elif attempt.mismatch is not None or attempt.is_host_blocked:
            if attempt.mismatch is not None:
                cause = incidents.cause_digest(MISMATCH, effect.recipient, effect.effect_type)
                completion.open_incident(
                    db, effect, MISMATCH, attempt.mismatch, severity="warning", cause=cause
                )
            self._retry_soon(db, claim)
        else:
            if contract is not None and contract.tombstone is not None:
                completion.wake_older(db, effect)
            queue.requeue(db, claim, delay_us=WAIT_US)


def _within_limits(
    db: AppConnection, claimed: Sequence[ClaimedEffect], free: dict[str, int]
) -> list[ClaimedEffect]:
    """Release the claims that exceed an effect's own ``concurrency``, and return the others."""
    kept, excess = [], []
    for one in claimed:
        name = "" if one.effect is None else one.effect.effect_type
        if free.get(name) == 0:
            excess.append(one.claim)
            continue
        kept.append(one)
        if name in free:
            free[name] -= 1
    queue.release(db.conn, excess)
    return kept


def report_undeclared(db: AppConnection, effect: EffectView) -> None:
    """Open an incident for an effect that this release does not have. Effects of one type share it."""
    note = f"This release has no effect {effect.effect_type} for {effect.recipient}. Deploy one that has it"
    cause = incidents.cause_digest(MISMATCH, effect.recipient, effect.effect_type)
    completion.open_incident(db, effect, MISMATCH, note, severity="warning", cause=cause)


def mismatch_of(effect: EffectView, effect_type: Effect[Any] | None) -> str | None:
    """Return why this release cannot execute an effect, or ``None`` if it can."""
    if effect_type is None:
        return None
    payload = if_readable(effect.payload)
    return None if payload is None else effect_type.mismatch(payload)


def _newest(made: Sequence[AttemptToSend]) -> list[AttemptToSend]:
    """Leave out older versions where the latest wins: once it has, they are not needed."""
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
