"""What people do to effects: hold, release, requeue, cancel, ask, decide. All by the table."""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from typing import Final, NamedTuple
from uuid import UUID

from sqlalchemy import Connection, insert

from landed._internal.task_errors import ActionRejectedError
from landed.db.connection import AppConnection
from landed.db.tables import reconciliations
from landed.effects import completion, records
from landed.effects.contracts import Contract
from landed.effects.models import TERMINAL, Certainty, EffectReason, EffectState, Finality, Method
from landed.effects.records import EFFECT, EffectView, effect_queue, moved, reconcile_queue, view
from landed.effects.transitions import TransitionKind, Trigger, decide, situation_of
from landed.ops.audit import Action, ActionResult, Details, perform
from landed.worker import incidents
from landed.worker import queue as task_queue
from landed.worker.transactions import Cause

HELD: Final = "held"


class EffectToChange(NamedTuple):
    """The effect that an operator acts on, with what its type brings along."""

    effect_id: UUID
    contract: Contract
    """The one it is bound to (``contracts.load``)."""
    delays: completion.Delays
    """Which handlers are told of its settlement."""


def hold(db: AppConnection, action: Action, target: EffectToChange) -> ActionResult:
    """``effect.hold``: nothing of it is begun until it is released. Stops no answer, no question."""

    def work(effect: EffectView) -> tuple[Details, Details]:
        if effect.state in TERMINAL:
            raise _refused(effect, "hold", "it is settled; only an open effect can be held")
        _flag(db.conn, effect, held_by=action.actor, held_reason=action.reason)
        _ask(db, effect, HELD, f"{action.actor} holds it: {action.reason}")
        return {"held_by": effect.held_by}, {"held_by": action.actor}

    return _act(db, action, "effect.hold", target, work)


def release(db: AppConnection, action: Action, target: EffectToChange) -> ActionResult:
    """``effect.release``: end a hold; what is due is due at once."""

    def work(effect: EffectView) -> tuple[Details, Details]:
        if effect.held_by is None:
            raise _refused(effect, "release", "it is not held")
        _flag(db.conn, effect, held_by=None, held_reason=None)
        _close(db, action, effect)
        if effect.state in (EffectState.PENDING, EffectState.RETRY):
            _due(db, effect, effect_queue(effect.recipient))
        return {"held_by": effect.held_by}, {"held_by": None}

    return _act(db, action, "effect.release", target, work)


def requeue(db: AppConnection, action: Action, target: EffectToChange) -> ActionResult:
    """``effect.requeue``: a parked effect may be sent again, with a fresh budget."""

    def work(effect: EffectView) -> tuple[Details, Details]:
        verdict = decide(Trigger.REQUEUE, situation_of(effect.history, target.contract))
        if verdict.kind is not TransitionKind.MOVE:
            raise _refused(effect, "requeue", "only a parked effect can be sent again by a person")
        if effect.is_contradicted:
            raise _refused(effect, "requeue", "there is proof that it acted; reconcile it instead")
        _move(
            db.conn,
            effect,
            verdict.to,
            {"reason": None, "retry_budget_start": effect.attempt_no},
        )
        _due(db, effect, effect_queue(effect.recipient))
        incidents.mark_retrying(db.conn, [effect.effect_id], action.action_id)
        return _states(effect, verdict.to)

    return _act(db, action, "effect.requeue", target, work)


def repeat(db: AppConnection, action: Action, target: EffectToChange) -> ActionResult:
    """``effect.repeat``: what its recipient refused is done again, under a new idempotency key."""

    def work(effect: EffectView) -> tuple[Details, Details]:
        cause = Cause(kind="operator", id=str(action.action_id))
        made = records.repeat(db, effect, cause)
        incidents.transfer(db.conn, effect.effect_id, made.effect_id, action.action_id)
        before, after = _states(effect, effect.state)
        return before, {**after, "repeated_as": str(made.effect_id)}

    return _act(db, action, "effect.repeat", target, work)


def give_up(db: AppConnection, action: Action, target: EffectToChange) -> ActionResult:
    """``effect.give_up``: end an effect whose outcome is unknown, without claiming that it failed."""

    def work(effect: EffectView) -> tuple[Details, Details]:
        verdict = decide(Trigger.GIVEN_UP, situation_of(effect.history, target.contract))
        if verdict.kind is not TransitionKind.MOVE:
            raise _refused(effect, "give up", "only an effect with an unknown outcome is given up")
        values = {
            "reason": EffectReason.GIVEN_UP.value,
            **completion.terminal_values(db, None, Certainty.MANUAL),
        }
        _move(db.conn, effect, verdict.to, values)
        _close(db, action, effect)
        completion.after_move(db, effect, target.contract, verdict.to, delays=target.delays)
        return _states(effect, verdict.to)

    return _act(db, action, "effect.give_up", target, work)


def cancel(db: AppConnection, action: Action, target: EffectToChange) -> ActionResult:
    """``effect.cancel``: at once where nothing may have acted; else it is asked for.

    In doubt, only a seal can cancel: the reconciler places it next. While an attempt is open, the
    cancel takes place if the attempt proves not to have acted.
    """

    def work(effect: EffectView) -> tuple[Details, Details]:
        verdict = decide(Trigger.CANCEL, situation_of(effect.history, target.contract))
        if verdict.kind is TransitionKind.MOVE:
            values = {
                "reason": EffectReason.OPERATOR.value,
                **completion.terminal_values(db, None, Certainty.PROVEN),
            }
            _move(db.conn, effect, verdict.to, values)
            _close(db, action, effect)
            completion.after_move(db, effect, target.contract, verdict.to, delays=target.delays)
            return _states(effect, verdict.to)
        if effect.state is EffectState.UNKNOWN:
            if target.contract.tombstone is None:
                raise _refused(
                    effect,
                    "cancel",
                    "it may have acted, and its recipient cannot seal it; ask the recipient, or decide by hand",
                )
            _flag(db.conn, effect, is_cancel_requested=True)
            _due(db, effect, reconcile_queue(effect.recipient))
        elif verdict.kind is TransitionKind.STAY:
            _flag(db.conn, effect, is_cancel_requested=True)
        else:
            raise _refused(effect, "cancel", "only what has not been taken can be cancelled")
        before, after = _states(effect, effect.state)
        return before, {**after, "is_cancel_requested": True}

    return _act(db, action, "effect.cancel", target, work)


def reconcile(db: AppConnection, action: Action, target: EffectToChange) -> ActionResult:
    """``effect.reconcile``: ask the recipient now rather than later."""

    def work(effect: EffectView) -> tuple[Details, Details]:
        may_be_challenge = effect.state in (EffectState.UNKNOWN, EffectState.ACCEPTED) or (
            effect.state is EffectState.PARKED and effect.is_contradicted
        )
        if not may_be_challenge:
            raise _refused(effect, "reconcile", "only an effect in doubt is asked about")
        _due(db, effect, reconcile_queue(effect.recipient))
        return _states(effect, effect.state)

    return _act(db, action, "effect.reconcile", target, work)


def resolve_manually(
    db: AppConnection,
    action: Action,
    target: EffectToChange,
    *,
    has_acted: bool,
    evidence: str,
    result: bytes | None = None,
    approved_by: str | None = None,
) -> ActionResult:
    """``effect.decide``: a person says what became of a doubt that nothing else settles.

    "It did not act" sends nothing again: it parks the effect, and requeueing is an act of its own.

    Args:
        has_acted: what the person says.
        evidence: what it rests on: a statement, a ticket, a person at the recipient.
        result: what it answered, if that is known.
        approved_by: a second person, where the installation asks for one; not the actor.
    """
    if approved_by is not None and approved_by == action.actor:
        raise ActionRejectedError("the second person must be another one")

    def work(effect: EffectView) -> tuple[Details, Details]:
        if not evidence.strip():
            raise _refused(effect, "decide", "say what it rests on")
        happening = Trigger.DECIDED_SUCCEEDED if has_acted else Trigger.DECIDED_ABSENT
        verdict = decide(happening, situation_of(effect.history, target.contract))
        if verdict.kind is not TransitionKind.MOVE:
            raise _refused(effect, "decide", "only an effect in doubt is decided by hand")
        values: dict[str, object] = {"first_unknown_attempt": None, "is_cancel_requested": False}
        if verdict.to in TERMINAL:
            values |= {"reason": None}
            values |= completion.terminal_values(db, result, Certainty.MANUAL)
        else:
            values |= {
                "reason": EffectReason.MARKED_FAILED.value,
                "certainty": Certainty.MANUAL.value,
                "key_known_since": None,
            }
        _move(db.conn, effect, verdict.to, values)
        _record_decision(db, effect, verdict.to, evidence, has_acted=has_acted)
        _close(db, action, effect)
        if verdict.to in TERMINAL:
            completion.after_move(db, effect, target.contract, verdict.to, delays=target.delays)
        else:
            task_queue.drop(db.conn, kind=EFFECT, subject_id=effect.effect_id)
            said = f"{action.actor} said so: {action.reason}"
            _ask(db, effect, EffectReason.MARKED_FAILED.value, said)
        before, after = _states(effect, verdict.to)
        return before, {**after, "approved_by": approved_by}

    return _act(db, action, "effect.decide", target, work)


def _act(
    db: AppConnection,
    action: Action,
    verb: str,
    target: EffectToChange,
    work: Callable[[EffectView], tuple[Details, Details]],
) -> ActionResult:
    def on_effect() -> tuple[Details, Details]:
        effect = view(db.conn, target.effect_id)
        if effect is None:
            raise ActionRejectedError(f"there is no effect {target.effect_id}")
        return work(effect)

    return perform(db, action, verb, f"{EFFECT}/{target.effect_id}", on_effect)


def _move(conn: Connection, effect: EffectView, to: EffectState, values: dict[str, object]) -> None:
    if not moved(conn, effect, to, values):
        raise ActionRejectedError(
            f"effect {effect.effect_id} was {effect.state.value} and has moved meanwhile: look again"
        )


def _flag(conn: Connection, effect: EffectView, **values: object) -> None:
    """Change what is not the state, guarded like a move."""
    if not moved(conn, effect, effect.state, values):
        raise ActionRejectedError(
            f"effect {effect.effect_id} was {effect.state.value} and has moved meanwhile: look again"
        )


def _due(db: AppConnection, effect: EffectView, queue: str) -> None:
    task_queue.move(db, kind=EFFECT, subject_id=effect.effect_id, queue=queue, delay_us=0)


def _close(db: AppConnection, action: Action, effect: EffectView) -> None:
    incidents.close_subject(db, subject_id=effect.effect_id, by=action.actor, note=action.reason)


def _ask(db: AppConnection, effect: EffectView, kind: str, note: str) -> None:
    """What a person did leaves another decision open: it is listed until that is made."""
    incidents.open_incident(
        db,
        incidents.NewIncident(
            kind=kind,
            subject_kind=EFFECT,
            subject_id=str(effect.effect_id),
            severity="warning",
            owner="installation",
            description=note,
            is_known=True,
        ),
    )


def _record_decision(
    db: AppConnection, effect: EffectView, to: EffectState, evidence: str, *, has_acted: bool
) -> None:
    db.conn.execute(
        insert(reconciliations).values(
            reconciliation_id=db.new_id(),
            effect_id=effect.effect_id,
            checked_at=db.now,
            method=Method.OPERATOR.value,
            result="present" if has_acted else "absent",
            finality=Finality.NONE.value,
            evidence_digest=hashlib.sha256(evidence.encode()).digest(),
            evidence=evidence[:2000],
            decision=to.value,
        )
    )


def _states(effect: EffectView, to: EffectState) -> tuple[Details, Details]:
    return {"state": effect.state.value}, {"state": to.value}


def _refused(effect: EffectView, verb: str, possible: str) -> ActionRejectedError:
    return ActionRejectedError(f"cannot {verb}: it is {effect.state.value}; {possible}")
