"""Questions about effects in doubt, and what an answer proves. Useless answers change nothing."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final, NamedTuple
from uuid import UUID

from sqlalchemy import insert, select, update

from landed.effects.database.session import AppConnection
from landed.effects.database.tables import reconciliations
from landed.effects.records import settle
from landed.effects.records.effect_view import EffectView, moved, view
from landed.effects.rules.answers import (
    Absent,
    AlreadyCompleted,
    Inconclusive,
    InProgress,
    LookupAnswer,
    Present,
    SealAnswer,
    Sealed,
)
from landed.effects.rules.contract import Contract
from landed.effects.rules.doubt import situation_of
from landed.effects.rules.states import (
    TERMINAL,
    Certainty,
    EffectReason,
    EffectState,
    Finality,
    Method,
)
from landed.effects.rules.transitions import Happening, LateMove, VerdictKind, decide, late

REPEATS_KEPT: Final = 10
"""Equal useless answers kept as rows of their own; later ones are counted on the last."""
QUESTIONS_BEFORE_REVIEW: Final = 10
"""Questions without a verdict before a person is asked to look."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Evidence:
    """What an answer rests on. ``text`` is shown to operators; it holds no payload."""

    method: Method
    text: str = ""
    digest: bytes | None = None
    actor: str | None = None


class QuestionResult(NamedTuple):
    """What the answer made of the effect."""

    state: EffectState
    is_settled: bool


def record_lookup(
    db: AppConnection,
    effect: EffectView,
    contract: Contract,
    answer: LookupAnswer,
    *,
    evidence: Evidence,
    delays: settle.Delays,
    certainty: Certainty = Certainty.PROVEN,
) -> QuestionResult:
    """Write a question's answer and what it proves.

    Transaction: reconciliation row, effect state, result, schedule, settlement; or nothing.

    An absence is taken for final only if ``answer.finality`` says why; whether the contract and the
    time allow that is decided before, by ``effects.finality.final_absence``.
    """
    happening = _happening(answer)
    verdict = decide(happening, situation_of(effect.doubt, contract))
    decision = "no_change"
    to = effect.state
    if verdict.kind is VerdictKind.MOVE:
        to = verdict.to
        decision = to.value
    elif verdict.kind is VerdictKind.LATE:
        _late(db, effect, contract, happening, answer)
        decision = "recorded_late"
    _note(db, effect, evidence, answer, decision)
    if verdict.kind is not VerdictKind.MOVE:
        _ask_again(db, effect, contract, delays)
        return QuestionResult(effect.state, is_settled=effect.state in TERMINAL)
    values: dict[str, object] = {"reason": None, "first_unknown_attempt": None, "lookup_count": 0}
    if isinstance(answer, Present | AlreadyCompleted):
        if answer.recipient_ref is not None:
            values["recipient_ref"] = answer.recipient_ref
        values |= settle.terminal_values(db, answer.result, certainty)
    elif to in TERMINAL:
        values |= settle.terminal_values(db, None, certainty)
    else:
        assert isinstance(answer, Absent), "only a final absence makes an effect sendable again"
        values |= {"is_absence_final": True, "key_known_since": None, "certainty": certainty.value}
    if not moved(db.conn, effect, to, values):
        now = view(db.conn, effect.effect_id)
        assert now is not None, "effects are never deleted"
        return QuestionResult(now.state, is_settled=now.state in TERMINAL)
    settle.after_move(db, effect, contract, to, delays=delays)
    return QuestionResult(to, is_settled=to in TERMINAL)


def record_seal(
    db: AppConnection,
    effect: EffectView,
    contract: Contract,
    answer: SealAnswer,
    *,
    is_cancelling: bool,
    delays: settle.Delays,
) -> QuestionResult:
    """Write what a seal answered: never acted and never will, or acted already."""
    evidence = Evidence(method=Method.TOMBSTONE)
    if isinstance(answer, AlreadyCompleted):
        present = Present(answer.result, answer.recipient_ref)
        return record_lookup(db, effect, contract, present, evidence=evidence, delays=delays)
    if isinstance(answer, Inconclusive):
        return record_lookup(db, effect, contract, answer, evidence=evidence, delays=delays)
    verdict = decide(
        Happening.TOMBSTONED, situation_of(effect.doubt, contract, is_cancelling=is_cancelling)
    )
    _note(db, effect, evidence, answer, verdict.to.value, finality=Finality.TOMBSTONE)
    if verdict.kind is not VerdictKind.MOVE:
        return QuestionResult(effect.state, is_settled=effect.state in TERMINAL)
    values = {
        "reason": EffectReason.TOMBSTONED.value,
        "first_unknown_attempt": None,
        **settle.terminal_values(db, None, Certainty.PROVEN),
    }
    if moved(db.conn, effect, verdict.to, values):
        settle.after_move(db, effect, contract, verdict.to, delays=delays)
    return QuestionResult(verdict.to, is_settled=True)


def _happening(answer: LookupAnswer) -> Happening:
    match answer:
        case Present():
            return Happening.PRESENT
        case InProgress():
            return Happening.IN_PROGRESS
        case Absent(finality=Finality.NONE):
            return Happening.ABSENT
        case Absent(finality=Finality.FENCE):
            return Happening.ABSENT_FENCED
        case Absent():
            return Happening.ABSENT_FINAL
        case Inconclusive():
            return Happening.ABSENT


def _late(
    db: AppConnection,
    effect: EffectView,
    contract: Contract,
    happening: Happening,
    answer: LookupAnswer,
) -> None:
    """An answer about an effect that is terminal already."""
    is_same = True
    if isinstance(answer, Present) and effect.result_digest is not None:
        same = db.context.content_digest(answer.result) == effect.result_digest
        is_same = same or not contract.is_response_final_for_all
    if late(happening, effect.state, is_newest=True, is_same_result=is_same) is LateMove.CONTRADICT:
        settle.contradict(db, effect, "a look-up finds that it acted")


def _ask_again(
    db: AppConnection, effect: EffectView, contract: Contract, delays: settle.Delays
) -> None:
    """Come back later, ever more slowly: a doubt is never given up."""
    if effect.state in TERMINAL:
        return
    moved(db.conn, effect, effect.state, {"lookup_count": effect.lookup_count + 1})
    settle.after_move(db, effect, contract, effect.state, delays=delays)
    if effect.lookup_count + 1 == QUESTIONS_BEFORE_REVIEW:
        settle.ask_person(
            db, effect, why=f"still {effect.state.value} after {QUESTIONS_BEFORE_REVIEW} questions"
        )


def _note(
    db: AppConnection,
    effect: EffectView,
    evidence: Evidence,
    answer: LookupAnswer | SealAnswer,
    decision: str,
    *,
    finality: Finality | None = None,
) -> None:
    """Keep the answer as a row; equal useless ones after the tenth are counted."""
    word = _word(answer)
    why = finality or (answer.finality if isinstance(answer, Absent) else Finality.NONE)
    if decision == "no_change" and effect.lookup_count >= REPEATS_KEPT:
        last: UUID | None = db.conn.execute(
            select(reconciliations.c.reconciliation_id)
            .where(
                reconciliations.c.effect_id == effect.effect_id,
                reconciliations.c.result == word,
                reconciliations.c.decision == decision,
            )
            .order_by(reconciliations.c.checked_at.desc())
            .limit(1)
        ).scalar()
        if last is not None:
            db.conn.execute(
                update(reconciliations)
                .where(reconciliations.c.reconciliation_id == last)
                .values(repeats=reconciliations.c.repeats + 1, checked_at=db.now)
            )
            return
    db.conn.execute(
        insert(reconciliations).values(
            reconciliation_id=db.new_id(),
            effect_id=effect.effect_id,
            checked_at=db.now,
            method=evidence.method.value,
            result=word,
            finality=why.value,
            evidence_digest=None
            if evidence.digest is None
            else db.context.content_digest(evidence.digest),
            evidence=evidence.text[:2000] or None,
            decision=decision,
        )
    )


def _word(answer: LookupAnswer | SealAnswer) -> str:
    match answer:
        case Present():
            return "present"
        case InProgress():
            return "in_progress"
        case Absent():
            return "absent"
        case Sealed():
            return "tombstoned"
        case AlreadyCompleted():
            return "already_completed"
        case Inconclusive():
            return "inconclusive"
