"""The reconciler: finds out what became of effects in doubt, by the first method there is.

Evidence already received; a look-up; the same key again; a seal where one is wanted; a person.
Nothing gives up on doubt, and nothing but evidence ends it.
"""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, TypeVar
from uuid import UUID

from landed.db.connection import AppConnection
from landed.effects import attempts, completion, evidence
from landed.effects.attempts import AttemptNotBegun, kept
from landed.effects.context import WorkerContext
from landed.effects.contracts import Contract
from landed.effects.executor import UNDECLARED_US, ClaimedEffect, RecipientAgent, mismatch_of
from landed.effects.models import (
    TERMINAL,
    Absent,
    Certainty,
    EffectReason,
    EffectState,
    Finality,
    Inconclusive,
    InProgress,
    LookupAnswer,
    Method,
    Present,
    SealAnswer,
)
from landed.effects.rate_limit import RateLimiter
from landed.effects.records import EFFECT, EffectView, effect_queue, reconcile_queue, view
from landed.effects.transitions import certainty_of, final_absence, may_resend
from landed.worker import queue
from landed.worker.loops import shielded

if TYPE_CHECKING:
    from landed.effects.effect import Effect


# --- The reconciler: finds out what became of effects in doubt, by the first method there is.

A = TypeVar("A", bound=tuple[Any, ...])

_LATER_US: Final = 5_000_000
_HELD_US: Final = 30_000_000
_RECHECK_US: Final = 900_000_000
"""How often to check an effect that waits for an operator, in case a later release adds a lookup."""


@dataclass(frozen=True, slots=True, kw_only=True)
class OpenDoubt:
    """A doubt as it stood before anything was asked. Times are the database's."""

    effect: EffectView
    contract: Contract
    effect_type: Effect[Any]
    asked_us: int
    """When the question is asked: absence is judged by this, never by when it was answered."""
    newer_confirmed_us: int | None
    is_newer_waiting: bool
    is_overtaken: bool
    """It was never begun, and is sealed instead: only that keeps the order there."""
    is_paused: bool
    """A person stopped the sending to this recipient; questions go on."""
    proof: evidence.Proof | None


class Reconciler(RecipientAgent[ClaimedEffect]):
    """The agent of the queue ``reconcile:<recipient>``."""

    queue_of = staticmethod(reconcile_queue)
    calls_max = 2  # a question, then perhaps a resend or a seal

    def __init__(
        self,
        worker_context: WorkerContext,
        recipient: str,
        rate_limiter: RateLimiter,
        *,
        slots: int | None = None,
    ) -> None:
        super().__init__(worker_context, recipient, rate_limiter, slots=slots)
        declared = worker_context.registry.recipients[recipient]
        proving = tuple({event.type for event in declared.evidence_events})
        self._new_evidence = evidence.NewEvidence(
            recipient, proving, now_us=worker_context.app_context.now_us()
        )

    async def take(self, limit: int) -> Sequence[ClaimedEffect]:
        """Claim doubts whose next question is due, or which a new event may end."""
        if self._new_evidence.types:
            await self._worker_context.transact(self._wake_proven, is_durable=False)
        taken = await self._worker_context.transact(
            lambda db: self._claim(db, limit), is_durable=False
        )
        self.is_alone = any(claimed.claim.expired_leases for claimed in taken)
        return taken

    def _wake_proven(self, db: AppConnection) -> None:
        ids = self._new_evidence.doubts(db.conn)
        queue.make_due(db, EFFECT, ids)

    async def work(self, claimed: ClaimedEffect) -> None:
        """Ask once about one effect."""
        doubt = await self._worker_context.transact(lambda db: self._open_doubt(db, claimed))
        if doubt is None:
            return
        if doubt.proof is not None:
            await self._record(
                doubt,
                Present(doubt.proof.body),
                evidence.Evidence(
                    method=Method.EVENT, text=doubt.proof.text, digest=doubt.proof.digest
                ),
            )
            return
        contract = doubt.contract
        if claimed.claim.expired_leases >= queue.EXPIRED_LEASES_MAX:
            await self._worker_context.transact(lambda db: self._set_aside(db, claimed, doubt))
            return
        if doubt.is_overtaken:
            await self._seal(doubt, is_cancelling=False)
            return
        if doubt.effect.is_cancel_requested and contract.tombstone is not None:
            await self._seal(doubt, is_cancelling=True)
            return
        has_asked = contract.lookup is not None and doubt.effect_type.has_lookup
        if has_asked and await self._is_settled_by_lookup(doubt):
            return
        if self._may_resend(doubt) and await self._has_resent(claimed, doubt):
            return
        if doubt.is_newer_waiting and contract.tombstone is not None and contract.fence is None:
            await self._seal(doubt, is_cancelling=False)
            return
        await self._worker_context.transact(
            lambda db: self._left(db, claimed, doubt, has_asked=has_asked)
        )

    # --- What is known before the question -----------------------------------------------------

    def _open_doubt(self, db: AppConnection, claimed: ClaimedEffect) -> OpenDoubt | None:
        worker_context, claim = self._worker_context, claimed.claim
        effect = view(db.conn, claim.subject_id)
        if effect is None or effect.state in TERMINAL:
            queue.finish(db.conn, [claim])
            return None
        if effect.state is EffectState.PARKED and not effect.is_contradicted:
            queue.finish(db.conn, [claim])
            return None
        if effect.state is EffectState.SENDING:
            # Its end, or the rescuer, moves this row.
            queue.requeue(db, claim, delay_us=_LATER_US, is_untouched=True)
            return None
        is_blocked = effect.reason == EffectReason.BLOCKED_WRITE.value
        if effect.state is EffectState.UNKNOWN and is_blocked:
            # Evidence of the first write says nothing about the blocked one. The incident is open.
            queue.requeue(db, claim, delay_us=None)
            return None
        contract = worker_context.contract(db.conn, effect)
        effect_type = worker_context.effect_type(effect)
        is_sendable = effect.state in (EffectState.PENDING, EffectState.RETRY)
        is_overtaken = (
            is_sendable
            and effect.held_by is None
            and contract is not None
            and completion.is_overtaken(db.conn, effect, contract)
        )
        if is_sendable and not is_overtaken:
            queue.requeue(db, claim, delay_us=0, queue=effect_queue(effect.recipient))
            return None
        if contract is None or effect_type is None:
            queue.requeue(db, claim, delay_us=UNDECLARED_US)
            return None
        return OpenDoubt(
            effect=effect,
            contract=contract,
            effect_type=effect_type,
            asked_us=db.now_us(),
            newer_confirmed_us=completion.newer_confirmed_us(db.conn, effect),
            is_newer_waiting=completion.is_newer_waiting(db.conn, effect),
            is_overtaken=is_overtaken,
            is_paused=queue.pause_reason_of(db.conn, effect_queue(effect.recipient)) is not None,
            proof=evidence.proof_of(db.conn, effect, contract.evidence_of(effect.effect_type)),
        )

    # --- Look-up -------------------------------------------------------------------------------

    async def _is_settled_by_lookup(self, doubt: OpenDoubt) -> bool:
        """Ask the recipient. True if nothing else need be tried now."""
        answer = await self._looked_up(doubt)
        if isinstance(answer, Absent):
            # The look-up cannot say whether that is final; the contract and the time do.
            answer = Absent(
                final_absence(
                    doubt.contract,
                    asked_us=doubt.asked_us,
                    last_send_deadline_us=doubt.effect.send_deadline,
                    newer_confirmed_us=doubt.newer_confirmed_us,
                )
            )
        text = answer.detail if isinstance(answer, Inconclusive) else ""
        digest = hashlib.sha256(answer.result).digest() if isinstance(answer, Present) else None
        await self._record(
            doubt, answer, evidence.Evidence(method=Method.LOOKUP, text=text, digest=digest)
        )
        is_final = isinstance(answer, Absent) and answer.finality is not Finality.NONE
        return is_final or isinstance(answer, Present | InProgress)

    async def _looked_up(self, doubt: OpenDoubt) -> LookupAnswer:
        return await self._call(doubt.effect_type.run_lookup, doubt)

    async def _call(
        self, run: Callable[[EffectView, Contract], Awaitable[A]], doubt: OpenDoubt
    ) -> A | Inconclusive:
        """Run a lookup or tombstone function within the rate limit and the timeout."""
        await self._rate_limiter.pace()
        try:
            async with asyncio.timeout(doubt.contract.timeout_s):
                return kept(await run(doubt.effect, doubt.contract))
        except TimeoutError:
            return Inconclusive("no response in time")
        except Exception as e:  # noqa: BLE001  # a failure proves nothing, and the call is repeated
            return kept(Inconclusive(f"{type(e).__name__}: {e}"[:500]))

    async def _record(
        self, doubt: OpenDoubt, answer: LookupAnswer, found: evidence.Evidence
    ) -> evidence.QuestionResult:
        """Write the answer and what follows from it, in one transaction."""
        worker_context = self._worker_context
        certainty = Certainty.PROVEN
        if isinstance(answer, Absent):
            so_far = doubt.effect.certainty
            certainty = certainty_of(
                answer.finality, so_far=None if so_far is None else Certainty(so_far)
            )

        def _work(db: AppConnection) -> evidence.QuestionResult:
            asked = evidence.record_lookup(
                db,
                doubt.effect,
                doubt.contract,
                answer,
                evidence=found,
                delays=worker_context.delays(doubt.effect),
                certainty=certainty,
            )
            worker_context.crash_point("crash-23")
            return asked

        asked = await shielded(worker_context.transact(_work))
        self._note_asked(doubt, found.method, type(answer).__name__, asked)
        return asked

    # --- The same key again --------------------------------------------------------------------

    def _may_resend(self, doubt: OpenDoubt) -> bool:
        effect = doubt.effect
        return (
            effect.state is EffectState.UNKNOWN
            and effect.held_by is None
            and not doubt.is_paused
            and not effect.is_cancel_requested
            # The recipient knows the key with another payload: sending again proves nothing.
            and effect.reason != EffectReason.KEY_CONFLICT.value
            and may_resend(effect.doubt, doubt.contract, now_us=doubt.asked_us)
        )

    async def _has_resent(self, claimed: ClaimedEffect, doubt: OpenDoubt) -> bool:
        """Send again under the same key. True if an attempt was made, or is only put off."""
        limiter, effect = self._rate_limiter, doubt.effect
        if (
            mismatch_of(effect, doubt.effect_type) is None
            and not limiter.is_host_blocked(effect.effect_id)
            and limiter.reserve_type(effect.effect_type)
        ):
            try:
                if await limiter.take_for_resend():
                    # The question may have been counted meanwhile; state and attempt guard the begin.
                    made = await self._attempts.make(
                        effect, doubt.contract, doubt.effect_type, is_resend=True
                    )
                    return not isinstance(made, AttemptNotBegun)
            finally:
                limiter.release_types({effect.effect_type: 1})
        await self._worker_context.transact(
            lambda db: queue.move(
                db,
                kind=claimed.claim.kind,
                subject_id=claimed.claim.subject_id,
                queue=self.name,
                delay_us=self._worker_context.question_us(effect),
                is_crash=None,
            )
        )
        return True

    # --- Seal ----------------------------------------------------------------------------------

    async def _seal(self, doubt: OpenDoubt, *, is_cancelling: bool) -> None:
        worker_context = self._worker_context
        answer = await self._sealed(doubt)
        worker_context.crash_point("crash-24")

        def _work(db: AppConnection) -> evidence.QuestionResult:
            return evidence.record_seal(
                db,
                doubt.effect,
                doubt.contract,
                answer,
                is_cancelling=is_cancelling,
                delays=worker_context.delays(doubt.effect),
            )

        asked = await shielded(worker_context.transact(_work))
        self._note_asked(doubt, Method.TOMBSTONE, type(answer).__name__, asked)

    async def _sealed(self, doubt: OpenDoubt) -> SealAnswer:
        return await self._call(doubt.effect_type.run_tombstone, doubt)

    # --- A person ------------------------------------------------------------------------------

    def _set_aside(self, db: AppConnection, claimed: ClaimedEffect, doubt: OpenDoubt) -> None:
        """Its sender or its look-up ends the process each time: it stays unknown, for a person."""
        completion.ask_person(
            db,
            doubt.effect,
            why=f"{queue.WORKER_DIED}, {claimed.claim.expired_leases} times in a row",
        )
        queue.requeue(db, claimed.claim, delay_us=None)

    def _left(
        self, db: AppConnection, claimed: ClaimedEffect, doubt: OpenDoubt, *, has_asked: bool
    ) -> None:
        """Nothing settled it now: say why, ask a person, and come again later."""
        worker_context = self._worker_context
        effect = view(db.conn, doubt.effect.effect_id)
        if effect is None or effect.state in TERMINAL:
            queue.finish(db.conn, [claimed.claim])
            return
        now_us = db.now_us()
        is_known_otherwise = effect.reason == EffectReason.KEY_CONFLICT.value
        is_resendable = may_resend(effect.doubt, doubt.contract, now_us=now_us) and not (
            is_known_otherwise or effect.is_cancel_requested
        )
        if effect.state is not EffectState.UNKNOWN or effect.held_by is not None or is_resendable:
            # It has moved on, it or its recipient is held up by a person, or it was accepted and there
            # is no look-up.
            if not has_asked:
                delay_us = min(worker_context.worker_settings.question_max_us, _HELD_US)
                queue.requeue(db, claimed.claim, delay_us=delay_us)
            return
        if completion.is_key_forgotten(effect, doubt.contract, now_us=now_us):
            completion.report_forgotten_key(db, effect, doubt.contract)
        if has_asked:
            # The look-up comes again; its record has put the work where it belongs.
            return
        if not is_known_otherwise:
            completion.ask_person(db, effect, why="nothing but a person can settle it")
        later_us: int | None = _RECHECK_US
        if doubt.contract.evidence_of(effect.effect_type):
            later_us = worker_context.worker_settings.question_max_us
        elif doubt.contract.tombstone is not None:
            later_us = None  # a newer effect wakes it, for its tombstone
        queue.requeue(db, claimed.claim, delay_us=later_us)

    def _note_asked(
        self, doubt: OpenDoubt, method: Method, answer: str, asked: evidence.QuestionResult
    ) -> None:
        self._worker_context.note(
            "effect.checked",
            {
                "effect_id": str(doubt.effect.effect_id),
                "recipient": doubt.effect.recipient,
                "method": method.value,
                "answer": answer,
                "state": asked.state.value,
                "is_settled": asked.is_settled,
            },
        )


# --- The rescuer: closes attempts whose workers did not. The effect is then unknown.
#
# It never makes anything sendable: an attempt past its deadline may have acted.

BATCH: Final = 100


class Rescuer:
    """The agent of the queue ``rescue``."""

    name = "rescue"
    ignores_wakeups = True

    def __init__(self, worker_context: WorkerContext) -> None:
        self._worker_context = worker_context

    async def run_once(self) -> int:
        """Close what is overdue; returns how many attempts were closed."""
        worker_context = self._worker_context
        overdue = await worker_context.transact(
            lambda db: attempts.overdue(db, limit=BATCH), is_durable=False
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
            if effect.send_deadline + attempts.GRACE_US >= db.now_us():
                # A newer attempt was opened since it was found.
                return False
            contract = worker_context.contract(db.conn, effect)
            if contract is None:
                return False
            return attempts.abandon(db, effect, contract, delays=worker_context.delays(effect))

        is_rescued = await worker_context.transact(_work)
        worker_context.crash_point("crash-25")
        if is_rescued:
            worker_context.note("attempt.recovered", {"effect_id": str(effect_id)})
        return is_rescued
