"""Operator actions on effects. Each is audited and follows the effect's state machine."""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from typing import NamedTuple
from uuid import UUID

from sqlalchemy import Connection, insert

from landed._internal.task_errors import ActionRejectedError
from landed.db.connection import AppConnection
from landed.db.tables import reconciliations
from landed.effects.rules.contracts import Contract
from landed.effects.rules.states import TERMINAL, Certainty, EffectReason, EffectState, Method
from landed.effects.rules.transitions import EffectTrigger, TransitionKind, decide, situation_of
from landed.effects.store import records, restores, state_changes
from landed.effects.store.records import (
    EFFECT,
    EffectView,
    effect_queue,
    reconcile_queue,
    try_transition,
    view,
)
from landed.ops.audit import Action, ActionResult, Details, perform
from landed.worker.store import claims, incidents
from landed.worker.transaction.sessions import Cause


class EffectToChange(NamedTuple):
    """The id of the effect that an operator acts on, and its API's settings."""

    effect_id: UUID
    contract: Contract
    """The contract that was stored with the effect."""
    delays: state_changes.Delays
    """Its delays, and the ``done`` functions to run when it completes."""


def retry(db: AppConnection, action: Action, target: EffectToChange) -> ActionResult:
    """Send an effect that is known not to have been executed, as soon as possible."""
    effect = view(db.conn, target.effect_id)
    if effect is not None and effect.state is EffectState.REJECTED:
        return repeat(db, action, target)
    if effect is None or effect.state is not EffectState.RETRY:
        return requeue(db, action, target)

    def work(effect: EffectView) -> tuple[Details, Details]:
        claims.make_due(db, [effect.effect_id])
        return _states(effect, effect.state)

    return _act(db, action, "effect.retry", target, work)


def requeue(db: AppConnection, action: Action, target: EffectToChange) -> ActionResult:
    """Retry an effect (outgoing API call) that is no longer retried automatically.

    The effect's retry count is reset.
    """

    def work(effect: EffectView) -> tuple[Details, Details]:
        verdict = decide(EffectTrigger.REQUEUE, situation_of(effect.history, target.contract))
        if verdict.kind is not TransitionKind.MOVE:
            raise _rejection(
                effect,
                "requeue",
                "Only a parked effect (one whose automatic retries have stopped) can be retried "
                "manually.",
            )
        if effect.is_contradicted:
            raise _rejection(
                effect,
                "requeue",
                "There is proof that it was executed, so a retry could execute it twice. "
                "Run a lookup instead to get its outcome.",
            )
        _move(
            db.conn,
            effect,
            verdict.to,
            {"reason": None, "awaits_operator": False, "retry_budget_start": effect.attempt_no},
        )
        _due(db, effect, effect_queue(effect.api))
        incidents.mark_retrying(db.conn, [effect.effect_id], action.action_id)
        return _states(effect, verdict.to)

    return _act(db, action, "effect.requeue", target, work)


def repeat(db: AppConnection, action: Action, target: EffectToChange) -> ActionResult:
    """Enqueue a rejected effect (outgoing API call) again, as a copy with a new idempotency key."""

    def work(effect: EffectView) -> tuple[Details, Details]:
        locked = records.locked_view(db, effect.effect_id)
        effect = effect if locked is None else locked[0]
        if effect.is_cancel_requested or not (effect.is_held or effect.reason is None):
            raise _rejection(effect, "retry", "It was cancelled, or its rejection was accepted.")
        cause = Cause(kind="operator", id=str(action.action_id), since_us=effect.finished_at)
        made = records.repeat(db, effect, cause)
        incidents.transfer(db.conn, effect.effect_id, made.effect_id, action.action_id)
        before, after = _states(effect, effect.state)
        return before, {**after, "repeated_as": str(made.effect_id)}

    return _act(db, action, "effect.repeat", target, work)


def accept(db: AppConnection, action: Action, target: EffectToChange) -> ActionResult:
    """Make an unexpected rejection final, so that the effect's ``done`` functions receive it."""

    def work(effect: EffectView) -> tuple[Details, Details]:
        if not state_changes.end_hold(
            db, effect, EffectReason.OPERATOR, target.delays.done_handlers
        ):
            raise _rejection(effect, "accept", "It no longer waits for a decision.")
        _close(db, action, effect)
        return _states(effect, effect.state)

    return _act(db, action, "effect.accept", target, work)


def give_up(db: AppConnection, action: Action, target: EffectToChange) -> ActionResult:
    """Stop trying to find out whether an effect was executed.

    The effect is not sent again and its incident is closed, but it is not recorded as failed.
    """

    def work(effect: EffectView) -> tuple[Details, Details]:
        verdict = decide(EffectTrigger.GIVEN_UP, situation_of(effect.history, target.contract))
        if verdict.kind is not TransitionKind.MOVE:
            raise _rejection(
                effect, "give up", "Only an effect with an unknown outcome can be given up."
            )
        values = {
            "reason": EffectReason.GIVEN_UP.value,
            **state_changes.terminal_values(db, None, Certainty.MANUAL),
        }
        _move(db.conn, effect, verdict.to, values)
        _close(db, action, effect)
        state_changes.after_move(db, effect, target.contract, verdict.to, delays=target.delays)
        return _states(effect, verdict.to)

    return _act(db, action, "effect.give_up", target, work)


def cancel(db: AppConnection, action: Action, target: EffectToChange) -> ActionResult:
    """Cancel an effect (outgoing API call), unless the external API has already executed it.

    An effect that is known not to have been executed is cancelled immediately. If its outcome is
    unknown, a worker first asks the API to reject any later request with the effect's idempotency
    key. If a request is in progress, the effect is cancelled only if the API turns out not to have
    executed that request.
    """

    def work(effect: EffectView) -> tuple[Details, Details]:
        checked = restores.recheck(db, effect, target.contract, is_cancelling=True)
        if checked is not effect:
            before, after = _states(effect, checked.state)
            return before, {**after, "is_cancel_requested": True}
        verdict = decide(EffectTrigger.CANCEL, situation_of(effect.history, target.contract))
        if verdict.kind is TransitionKind.MOVE:
            values = {
                "reason": EffectReason.OPERATOR.value,
                **state_changes.terminal_values(db, None, Certainty.PROVEN),
            }
            _move(db.conn, effect, verdict.to, values)
            _close(db, action, effect)
            state_changes.after_move(db, effect, target.contract, verdict.to, delays=target.delays)
            return _states(effect, verdict.to)
        if effect.state is EffectState.UNKNOWN:
            if target.contract.tombstone is None:
                raise _rejection(
                    effect,
                    "cancel",
                    (
                        f"It may already have been executed, and {effect.api} does not "
                        "support tombstones (blocking an idempotency key). Run a lookup "
                        "(a status query to the provider) or resolve the effect manually."
                    ),
                )
            _flag(db.conn, effect, is_cancel_requested=True)
            _due(db, effect, reconcile_queue(effect.api))
        elif verdict.kind is TransitionKind.STAY:
            _flag(db.conn, effect, is_cancel_requested=True)
        else:
            raise _rejection(
                effect, "cancel", "Only an effect that was not executed can be cancelled."
            )
        before, after = _states(effect, effect.state)
        return before, {**after, "is_cancel_requested": True}

    return _act(db, action, "effect.cancel", target, work)


def reconcile(db: AppConnection, action: Action, target: EffectToChange) -> ActionResult:
    """Schedule an immediate lookup that asks an external API whether it executed a call."""

    def work(effect: EffectView) -> tuple[Details, Details]:
        can_look_up = effect.state in (EffectState.UNKNOWN, EffectState.ACCEPTED) or (
            effect.state is EffectState.PARKED and effect.is_contradicted
        )
        if not can_look_up:
            raise _rejection(
                effect,
                "reconcile",
                "Only an effect with an unknown outcome can be looked up at the provider.",
            )
        _due(db, effect, reconcile_queue(effect.api))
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
    """Record an operator's decision on whether an effect (outgoing API call) was executed.

    The effect's outcome must be unknown. An effect that is marked as not executed is not retried
    automatically.

    Args:
        has_acted: Whether the external API executed the call.
        evidence: The basis of the decision, such as a bank statement or a support ticket.
        result: The call's result, if it is known.
        approved_by: The name of a second operator who approved the decision, if any. It must
            differ from ``action.actor``.
    """
    if approved_by is not None and approved_by == action.actor:
        raise ActionRejectedError(
            f"The approver must be someone other than the actor, but both are {approved_by!r}."
        )

    def work(effect: EffectView) -> tuple[Details, Details]:
        if not evidence.strip():
            raise _rejection(
                effect,
                "decide",
                "The decision needs evidence, such as a bank statement or a support ticket.",
            )
        happening = EffectTrigger.DECIDED_SUCCEEDED if has_acted else EffectTrigger.DECIDED_ABSENT
        verdict = decide(happening, situation_of(effect.history, target.contract))
        if verdict.kind is not TransitionKind.MOVE:
            raise _rejection(effect, "decide", "Only an unknown outcome can be resolved manually.")
        values: dict[str, object] = {"first_unknown_attempt": None}
        if verdict.to in TERMINAL:
            values |= {"reason": None}
            values |= state_changes.terminal_values(db, result, Certainty.MANUAL)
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
            state_changes.after_move(db, effect, target.contract, verdict.to, delays=target.delays)
        else:
            claims.drop(db.conn, effect.effect_id)
            description = f"Marked as failed by {action.actor}: {action.reason}"
            _open_incident(db, effect, EffectReason.MARKED_FAILED.value, description)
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
            raise ActionRejectedError(f"There is no effect {target.effect_id}.")
        return work(effect)

    return perform(db, action, verb, f"{EFFECT}/{target.effect_id}", on_effect)


def _move(conn: Connection, effect: EffectView, to: EffectState, values: dict[str, object]) -> None:
    if not try_transition(conn, effect, to, values):
        raise ActionRejectedError(
            f"Effect {effect.effect_id} was {effect.state.value} and has changed since it was "
            "read, so the action was not applied. Review it again."
        )


def _flag(conn: Connection, effect: EffectView, **values: object) -> None:
    """Update columns of an effect's row without changing its state.

    Raises ``ActionRejectedError`` if the effect has changed since it was read.
    """
    _move(conn, effect, effect.state, values)


def _due(db: AppConnection, effect: EffectView, queue: str) -> None:
    claims.move(db, effect.effect_id, queue=queue, delay_us=0)


def _close(db: AppConnection, action: Action, effect: EffectView) -> None:
    incidents.close_subject(db, subject_id=effect.effect_id, by=action.actor, note=action.reason)


def _open_incident(db: AppConnection, effect: EffectView, kind: str, note: str) -> None:
    """Open an incident as a reminder that an operator must still decide about this effect.

    No alert is sent, because the operator's own action caused it.
    """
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
            finality="none",
            evidence_digest=hashlib.sha256(evidence.encode()).digest(),
            evidence=evidence[:2000],
            decision=to.value,
        )
    )


def _states(effect: EffectView, to: EffectState) -> tuple[Details, Details]:
    return {"state": effect.state.value}, {"state": to.value}


def _rejection(effect: EffectView, verb: str, explanation: str) -> ActionRejectedError:
    return ActionRejectedError(
        f"Cannot {verb} effect {effect.effect_id}: it is {effect.reported_state}. {explanation}"
    )
