"""What follows a move of an effect, in the same transaction: schedule, settlement, review, order."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Final
from uuid import UUID

from msgspec import Struct
from msgspec.structs import replace
from sqlalchemy import Connection, func, select, update

from landed.effects.database.receiving_time import ingest_us
from landed.effects.database.session import AppConnection
from landed.effects.database.tables import attempts, effect_causes, effects
from landed.effects.queue import outbox, reviews, schedule
from landed.effects.queue.subscriptions import Subscribers, effect_topic
from landed.effects.records.effect_view import EffectView, is_unsettled, moved, view_by_key, views
from landed.effects.records.effects import EFFECT, effect_queue, reconcile_queue
from landed.effects.rules.answers import (
    DEFERRED,
    Abandoned,
    Ambiguous,
    AttemptAnswer,
    KeyConflict,
    NotExecuted,
)
from landed.effects.rules.contract import Contract
from landed.effects.rules.doubt import may_settle_itself, situation_of
from landed.effects.rules.ordering import OrderPolicy
from landed.effects.rules.states import TERMINAL, Certainty, EffectReason, EffectState
from landed.effects.rules.transitions import EffectSituation, Happening, VerdictKind, decide

CALL: Final = "call"
"""The cause of an effect whose answer a caller waits for."""
DOUBT: Final = "unknown_outcome"
"""The review of an effect of which nothing but a person can say what became."""


class Delays(Struct, frozen=True, kw_only=True):
    """When to come again, microseconds; and which handlers are told of settlements."""

    retry_us: int = 1_000_000
    question_us: int = 1_000_000
    settled_handlers: tuple[str, ...] = ()
    """Names of the handlers of this effect type's settlements; none: no settlement row."""


def terminal_values(
    db: AppConnection, result: bytes | None, certainty: Certainty
) -> dict[str, object]:
    """The columns that a terminal state brings with it."""
    values: dict[str, object] = {
        "settled_at": db.now,
        "settled_ingest_us": ingest_us(),
        "certainty": certainty.value,
        "first_unknown_attempt": None,
    }
    if result is not None:
        values["result"] = result
        values["result_digest"] = db.context.content_digest(result)
    return values


class Moved(Struct, frozen=True, gc=False):
    """One move that was written."""

    effect: EffectView
    """As it was before."""
    contract: Contract
    to: EffectState
    delays: Delays
    answer: AttemptAnswer | None = None


def after_move(
    db: AppConnection,
    effect: EffectView,
    contract: Contract,
    to: EffectState,
    *,
    delays: Delays,
    answer: AttemptAnswer | None = None,
) -> None:
    """Write what a move brings with it. ``effect`` is the effect as it was before."""
    after_moves(db, [Moved(effect, contract, to, delays, answer)])


def after_moves(db: AppConnection, moves: Sequence[Moved]) -> None:
    """Write what several moves bring with them; those that settle share their statements."""
    settled = _with_subscribers(db.conn, [move for move in moves if move.to in TERMINAL])
    schedule.drop_all(db.conn, kind=EFFECT, subject_ids=[move.effect.effect_id for move in settled])
    over = [move.effect for move in settled if move.to is not EffectState.REJECTED]
    asked = [effect.effect_id for effect in over if _may_need_person(effect)]
    reviews.close_subjects(db, asked)
    outbox.add(db, [message for move in settled for message in _announced(move)])
    for move in settled:
        if move.to is EffectState.REJECTED:
            _tell_refused(db, move)
        if (
            move.to is EffectState.CONFIRMED
            and move.effect.order_policy == OrderPolicy.LATEST_WINS.value
        ):
            _supersede_older(db, move.effect, move.contract, move.delays)
    for move in moves:
        if move.to not in TERMINAL:
            _go_on(db, move)


def _with_subscribers(conn: Connection, moves: Sequence[Moved]) -> list[Moved]:
    """Add the ``done`` functions that only other releases have."""
    subscribers = Subscribers(conn, {effect_topic(move.effect.effect_type) for move in moves})
    found = []
    for move in moves:
        topic = effect_topic(move.effect.effect_type)
        handlers = subscribers.including(move.delays.settled_handlers, topic)
        found.append(replace(move, delays=replace(move.delays, settled_handlers=handlers)))
    return found


def _tell_refused(db: AppConnection, move: Moved) -> None:
    """A refusal that no function of the program hears of, and no caller waits for, needs a person."""
    effect, kind = move.effect, EffectState.REJECTED.value
    called = select(effect_causes.c.effect_id).where(
        effect_causes.c.effect_id == effect.effect_id, effect_causes.c.cause_kind == CALL
    )
    is_heard = bool(move.delays.settled_handlers) or db.conn.execute(called).first() is not None
    if not is_heard:
        review(
            db,
            effect,
            kind,
            f"{effect.recipient} refused it, and no function of the program hears of that",
            severity="warning",
            cause=reviews.cause_of(kind, effect.recipient, effect.effect_type),
        )
    if _may_need_person(effect):
        id = effect.effect_id
        reviews.close_subjects(db, [id], but="" if is_heard else kind)


def _may_need_person(effect: EffectView) -> bool:
    """Whether a review may be open: not of an effect that is settled by its first answer."""
    is_first_answer = effect.attempt_no == 1 and effect.state is EffectState.SENDING
    return not is_first_answer or effect.lookup_count > 0 or effect.supersedes is not None


def _go_on(db: AppConnection, move: Moved) -> None:
    """Say when, and in which queue, an effect comes again that is not settled."""
    effect, contract, to = move.effect, move.contract, move.to
    delays, answer = move.delays, move.answer
    if to is EffectState.RETRY and _cancel_if_asked(db, replace(effect, state=to), delays):
        return
    if to is EffectState.RETRY:
        wait = answer.retry_after_s if isinstance(answer, NotExecuted) else None
        delay = delays.retry_us if wait is None else max(delays.retry_us, int(wait * 1_000_000))
        if _non_acts(db.conn, effect.effect_id) >= contract.failed_attempts_max:
            _park(db, replace(effect, state=to))
            return
        _come_again(db, effect, effect_queue(effect.recipient), delay, answer)
        return
    wait = getattr(answer, "retry_after_s", None)
    delay = delays.question_us if wait is None else max(delays.question_us, int(wait * 1_000_000))
    _come_again(db, effect, reconcile_queue(effect.recipient), delay, answer)
    halt = getattr(answer, "halt", None)
    # A lookup that finds the first write says nothing about the one that was blocked.
    needs_operator = halt is EffectReason.BLOCKED_WRITE or not may_settle_itself(
        contract, effect.effect_type, is_halted=halt is not None
    )
    if to is EffectState.UNKNOWN and needs_operator:
        cause = _shared_cause(effect, answer)
        ask_person(db, effect, why="only an operator can resolve it", cause=cause)
    if isinstance(answer, KeyConflict):
        note = "the recipient knows this key with another payload; nothing is sent again"
        review(db, effect, EffectReason.KEY_CONFLICT.value, note)


def _shared_cause(effect: EffectView, answer: AttemptAnswer | None) -> str:
    """Group effects that raised the same error on the same line, so that one decision releases them.

    A lost response is never grouped, because each one may or may not have been executed.
    """
    grouped = (EffectReason.FUNCTION_ERROR, EffectReason.NO_SINGLE_WRITE)
    if not isinstance(answer, Ambiguous) or answer.halt not in grouped:
        return ""
    error_type, line = answer.detail.partition(":")[0], answer.detail.rpartition(", at ")[2]
    return reviews.cause_of(
        str(answer.halt), effect.recipient, effect.effect_type, error_type, answer.code, line
    )


def ask_person(db: AppConnection, effect: EffectView, *, why: str, cause: str = "") -> bool:
    """Open the review of a doubt that nothing settles by itself. Returns whether it was opened."""
    note = f"{effect.recipient}: {why}"
    return review(db, effect, DOUBT, note, severity="warning", cause=cause)


def review(
    db: AppConnection,
    effect: EffectView,
    kind: str,
    note: str,
    *,
    severity: str = "critical",
    cause: str = "",
) -> bool:
    """Have a person look at an effect. Returns whether that is news."""
    return reviews.open_review(
        db,
        reviews.Review(
            kind=kind,
            subject_kind=EFFECT,
            subject_id=str(effect.effect_id),
            severity=severity,
            note=note,
            cause=cause,
        ),
    )


def _cancel_if_asked(db: AppConnection, effect: EffectView, delays: Delays) -> bool:
    """A cancel asked for while it was being sent takes place now that it did not act."""
    verdict = decide(Happening.CANCEL, EffectSituation(state=effect.state, is_in_doubt=False))
    assert verdict.kind is VerdictKind.MOVE, "what may be sent again may be cancelled"
    cancelled = db.conn.execute(
        update(effects)
        .where(
            effects.c.effect_id == effect.effect_id,
            effects.c.state == effect.state.value,
            effects.c.attempt_no == effect.attempt_no,
            effects.c.is_cancel_requested,
        )
        .values(
            state=verdict.to.value,
            reason=EffectReason.OPERATOR.value,
            **terminal_values(db, None, Certainty.PROVEN),
        )
    )
    if cancelled.rowcount != 1:
        return False
    schedule.drop(db.conn, kind=EFFECT, subject_id=effect.effect_id)
    reviews.close_subject(db, subject_id=effect.effect_id)
    announce(db, effect, verdict.to, delays.settled_handlers)
    return True


def cancel(
    db: AppConnection, recipient: str, effect_type: str, key: str, *, has_tombstone: bool = False
) -> bool:
    """Give up an effect for the program that asked for it; returns whether it never happens.

    Its settlement handlers are not told: the program decides it in this very transaction.
    """
    effect = view_by_key(db, recipient, effect_type, key)
    if effect is None:
        return False
    verdict = decide(
        Happening.CANCEL,
        EffectSituation(state=effect.state, is_in_doubt=effect.first_unknown_attempt is not None),
    )
    if verdict.kind is VerdictKind.STAY:
        moved(db.conn, effect, effect.state, {"is_cancel_requested": True})
    if has_tombstone and effect.state is EffectState.UNKNOWN:
        moved(db.conn, effect, effect.state, {"is_cancel_requested": True})
        _come_again(db, effect, reconcile_queue(recipient), 0)
    if verdict.kind is not VerdictKind.MOVE:
        return effect.state is EffectState.CANCELLED and not effect.is_given_up
    values = {
        "reason": EffectReason.APPLICATION.value,
        **terminal_values(db, None, Certainty.PROVEN),
    }
    if not moved(db.conn, effect, verdict.to, values):
        return False
    schedule.drop(db.conn, kind=EFFECT, subject_id=effect.effect_id)
    reviews.close_subject(db, subject_id=effect.effect_id, note="cancelled")
    return True


def announce(
    db: AppConnection, effect: EffectView, to: EffectState, handlers: tuple[str, ...]
) -> None:
    """Tell the settlement handlers, through the outbox, in this very transaction."""
    topic = effect_topic(effect.effect_type)
    handlers = Subscribers(db.conn, [topic]).including(handlers, topic)
    outbox.add(db, _messages(effect, to, handlers))


def _announced(move: Moved) -> list[outbox.OutboxMessage]:
    return _messages(move.effect, move.to, move.delays.settled_handlers)


def _messages(
    effect: EffectView, to: EffectState, handlers: tuple[str, ...]
) -> list[outbox.OutboxMessage]:
    return [
        outbox.OutboxMessage(
            kind="settled",
            destination=f"handler:{handler}",
            message_id=f"{effect.effect_id}:{handler}",
            cause_kind=EFFECT,
            cause_id=effect.effect_id,
            type=effect.effect_type,
            body=json.dumps({"effect_id": str(effect.effect_id), "state": to.value}).encode(),
            queue="handle",
        )
        for handler in handlers
    ]


def contradict(db: AppConnection, effect: EffectView, what: str) -> None:
    """A proof that contradicts a terminal state: an incident, and the state stands."""
    db.conn.execute(
        update(effects).where(effects.c.effect_id == effect.effect_id).values(is_contradicted=True)
    )
    note = f"{effect.state.value} on record, yet {what}"
    review(db, effect, EffectReason.CONTRADICTION.value, note)


def _come_again(
    db: AppConnection,
    effect: EffectView,
    queue: str,
    delay_us: int,
    answer: AttemptAnswer | None = None,
) -> None:
    schedule.move(
        db,
        kind=EFFECT,
        subject_id=effect.effect_id,
        queue=queue,
        delay_us=delay_us,
        # Only an attempt that came back shows that its sender does not end its process.
        has_ended_process=None if answer is None else isinstance(answer, Abandoned),
    )


def _non_acts(conn: Connection, effect_id: UUID) -> int:
    """Count the attempts since an operator's last retry. In the state ``retry``, none of them has acted."""
    return conn.execute(
        select(func.count())
        .select_from(attempts.join(effects, effects.c.effect_id == attempts.c.effect_id))
        .where(
            attempts.c.effect_id == effect_id,
            attempts.c.attempt_no > effects.c.retry_budget_start,
            attempts.c.response_code.is_distinct_from(DEFERRED),
        )
    ).scalar_one()


def _park(db: AppConnection, effect: EffectView) -> None:
    """The budget of proven non-acts is spent: no doubt, but a person must look.

    ``effect`` is in the state ``retry`` by now.
    """
    verdict = decide(
        Happening.NON_ACTS_SPENT, EffectSituation(state=effect.state, is_in_doubt=False)
    )
    if verdict.kind is not VerdictKind.MOVE or not moved(
        db.conn, effect, verdict.to, {"reason": EffectReason.RETRIES_EXHAUSTED.value}
    ):
        return
    schedule.drop(db.conn, kind=EFFECT, subject_id=effect.effect_id)
    review(
        db,
        effect,
        EffectReason.RETRIES_EXHAUSTED.value,
        "every attempt was proven not to have acted; it needs a person",
        severity="warning",
        cause=reviews.cause_of("not done", effect.recipient, effect.effect_type),
    )


def _supersede_older(
    db: AppConnection, newer: EffectView, contract: Contract, delays: Delays
) -> None:
    """A newer version is confirmed: older ones never begun are moot, others are asked about."""
    rows = db.conn.execute(
        select(effects.c.effect_id).where(
            effects.c.order_domain == newer.order_domain,
            effects.c.order_key == newer.order_key,
            effects.c.version < newer.version,
            effects.c.recipient == newer.recipient,  # another's order says nothing here
            is_unsettled(effects.c.state),
        )
    )
    for older in views(db.conn, list(rows.scalars())):
        verdict = decide(Happening.SUPERSEDED, situation_of(older.doubt, contract))
        if verdict.kind is VerdictKind.MOVE:
            values = {
                "reason": EffectReason.SUPERSEDED.value,
                "superseded_by": newer.effect_id,
                **terminal_values(db, None, Certainty.PROVEN),
            }
            if moved(db.conn, older, verdict.to, values):
                schedule.drop(db.conn, kind=EFFECT, subject_id=older.effect_id)
                reviews.close_subject(db, subject_id=older.effect_id)
                announce(db, older, verdict.to, delays.settled_handlers)
        elif older.state in (EffectState.UNKNOWN, EffectState.ACCEPTED):
            _come_again(db, older, reconcile_queue(older.recipient), 0)
