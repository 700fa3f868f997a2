"""Records the start and the end of each attempt.

Several end in one transaction, by the same statements as one.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Any, Final, NamedTuple, TypeVar
from uuid import UUID

from msgspec import Struct
from msgspec.structs import replace
from sqlalchemy import (
    Update,
    and_,
    case,
    exists,
    func,
    or_,
    select,
    update,
)

from landed._internal.task_errors import RetryTransactionError
from landed.db.connection import AppConnection
from landed.db.database import ingest_us
from landed.db.statements import BYTES, FLAG, ID, NUMBER, TEXT, Each, StatementParts, Values
from landed.db.tables import attempts, effects
from landed.db.types import PAYLOAD, PAYLOAD_TEXT, storable
from landed.effects import completion
from landed.effects.contracts import Contract
from landed.effects.models import (
    TERMINAL,
    Abandoned,
    Accepted,
    AttemptOutcome,
    Certainty,
    EffectReason,
    EffectState,
    Fenced,
    InFlight,
    KeyConflict,
    NotExecuted,
    NotSent,
    RejectedByRecipient,
    Success,
)
from landed.effects.records import EffectView, is_not_terminal, moved, view, views
from landed.effects.transitions import (
    EffectSituation,
    LateMove,
    OrderPolicy,
    TransitionKind,
    Trigger,
    decide,
    first_unknown_after,
    late,
    late_target,
    reason_of,
    resend_limit_us,
    situation_of,
    trigger_of,
    weakest,
)

# --- What is kept of the answers of recipients, and of the functions that asked them.

A = TypeVar("A", bound=tuple[Any, ...])
RETRY_AFTER_S_MAX: Final = 86_400.0
"""A recipient is left alone for no longer, whatever it asks for."""


def sanitize(outcome: A) -> A:
    """The answer as both databases can hold it.

    What a recipient says may be anything, and that it said it must not be lost for that: characters
    that cannot be stored become question marks, and a time to wait becomes one of at most a day.

    Raises:
        TypeError, ValueError: a value in it is of no use at all.
    """
    values = {
        name: _sanitize_field(name, value)
        for name, value in zip(outcome._fields, outcome, strict=True)  # type: ignore[attr-defined]
    }
    return type(outcome)(**values)


def _sanitize_field(name: str, value: Any) -> Any:
    if name == "result":
        if not isinstance(value, bytes | bytearray | memoryview | None):
            raise TypeError(f"its result is {type(value).__name__}, not bytes")
        return bytes(value or b"")
    if value is None:
        return None
    if name == "retry_after_s":
        seconds = float(value)
        return None if math.isnan(seconds) else min(max(0.0, seconds), RETRY_AFTER_S_MAX)
    return value if name in ("finality", "halt") else storable(str(value))


def outcome_of(outcome: AttemptOutcome) -> str:
    """The word under which an attempt records an answer."""
    match outcome:
        case Success():
            return "success"
        case Accepted():
            return "accepted"
        case RejectedByRecipient():
            return "rejected"
        case Fenced():
            return "fenced"
        case NotExecuted():
            return "not_executed"
        case NotSent():
            return "not_sent"
        case InFlight():
            return "in_flight"
        case KeyConflict():
            return "key_conflict"
        case Abandoned():
            return "abandoned"
        case _:
            return "ambiguous"


def evidence_of(db: AppConnection, outcome: AttemptOutcome) -> dict[str, object]:
    """The columns of evidence; None where the answer has none."""
    result = getattr(outcome, "result", None)
    return {
        "response_code": getattr(outcome, "code", "") or None,
        "response_digest": None if result is None else db.context.content_digest(result),
        "error": getattr(outcome, "detail", "")[:500] or None,
    }


# --- Attempts begin: on record, durably, before the first byte may leave.
#
# Several begin in one transaction, by the same statements as one.

_BEGUN: Final = decide(
    Trigger.BEGIN, EffectSituation(state=EffectState.PENDING, has_unknown_attempt=False)
).to
"""The state of an effect whose attempt begins, by the table."""


class BegunAttempt(Struct, frozen=True, gc=False):
    """The attempt is durable once the caller has committed; only then may a byte leave."""

    effect: EffectView
    attempt_no: int
    send_deadline_us: int


class AttemptNotBegun(NamedTuple):
    """It has moved meanwhile, is held, waits for an older one, or may not be sent. Drop it."""

    effect: EffectView | None


class _Opened(Struct, frozen=True):
    """The columns of an effect that the database decides when an attempt begins."""

    effect_id: UUID
    attempt_no: int
    first_started_at: int
    last_started_at: int
    key_known_since: int
    send_deadline: int


def begin(
    db: AppConnection, effect: EffectView, contract: Contract, *, worker: str
) -> BegunAttempt | AttemptNotBegun:
    """Open the next attempt of an effect that was read a moment ago.

    Transaction: effect to ``sending`` and its attempt row, or nothing.
    """
    return begin_all(db, [(effect, contract)], worker=worker)[0]


def begin_all(
    db: AppConnection, requested: Sequence[tuple[EffectView, Contract]], *, worker: str
) -> list[BegunAttempt | AttemptNotBegun]:
    """Open the next attempt of several effects, each under its own guard.

    One that cannot be begun hinders no other. Returns what became of each, in the order given.
    """
    # Whether the contract allows a resend does not change while state and attempt stand still; only
    # its time runs out, and that is compared by the database below.
    tried = {
        effect.effect_id: (effect, contract)
        for effect, contract in requested
        if decide(Trigger.BEGIN, situation_of(effect.history, contract, now_us=0)).kind
        is TransitionKind.MOVE
    }
    rows = [
        {
            "effect_id": effect_id,
            "state": effect.state.value,
            "attempt_no": effect.attempt_no,
            "begin_before": _begin_before(effect, contract),
            "timeout_us": int(contract.timeout_s * 1_000_000),
        }
        for effect_id, (effect, contract) in tried.items()
    ]
    opened = {row.effect_id: row for row in _open(db, rows)}
    _RECORD.run(
        db,
        [
            {
                "effect_id": effect_id,
                "attempt_no": row.attempt_no,
                "started_at": row.last_started_at,
                "worker": worker,
            }
            for effect_id, row in opened.items()
        ],
    )
    missed = {
        found.effect_id: found for found in views(db.conn, list(tried.keys() - opened.keys()))
    }
    return [
        BegunAttempt(
            replace(
                effect,
                state=_BEGUN,
                attempt_no=row.attempt_no,
                reason=None,
                is_absence_final=False,
                first_started_at=row.first_started_at,
                last_started_at=row.last_started_at,
                key_known_since=row.key_known_since,
                send_deadline=row.send_deadline,
            ),
            row.attempt_no,
            row.send_deadline,
        )
        if (row := opened.get(effect.effect_id)) is not None
        else AttemptNotBegun(missed.get(effect.effect_id) if effect.effect_id in tried else effect)
        for effect, _ in requested
    ]


def _open(db: AppConnection, rows: Sequence[Values]) -> list[_Opened]:
    """Move effects to ``sending``; those whose guard no longer holds are left alone."""
    # In one order everywhere, or two workers that meet could wait for each other.
    in_order = sorted(rows, key=lambda row: row["effect_id"].int)
    return [_Opened(*row) for row in _OPEN.returned(db, in_order)]


def _opening(each: StatementParts) -> Update:
    older = effects.alias("older")
    waits_for_older = and_(
        effects.c.order_policy == OrderPolicy.STRICT.value,
        exists().where(
            older.c.order_domain == effects.c.order_domain,
            older.c.order_key == effects.c.order_key,
            older.c.version < effects.c.version,
            is_not_terminal(older.c.state),
        ),
    )
    return (
        update(effects)
        .where(
            effects.c.effect_id == each["effect_id"],
            effects.c.state == each["state"],
            effects.c.attempt_no == each["attempt_no"],
            effects.c.held_by.is_(None),
            effects.c.is_cancel_requested.is_(False),
            or_(effects.c.not_before.is_(None), effects.c.not_before <= each.at),
            or_(effects.c.not_after.is_(None), effects.c.not_after > each.at),
            or_(each["begin_before"].is_(None), each["begin_before"] > each.at),
            ~func.coalesce(waits_for_older, False),
        )
        .values(
            state=_BEGUN.value,
            attempt_no=effects.c.attempt_no + 1,
            reason=None,
            is_absence_final=False,
            first_started_at=func.coalesce(effects.c.first_started_at, each.at),
            last_started_at=each.at,
            key_known_since=func.coalesce(effects.c.key_known_since, each.at),
            send_deadline=each.at + each["timeout_us"],
        )
        .returning(*(effects.c[name] for name in _Opened.__struct_fields__))
    )


_OPEN: Final = Each(
    _opening, effect_id=ID, state=TEXT, attempt_no=NUMBER, begin_before=NUMBER, timeout_us=NUMBER
)
_RECORD: Final = Each(
    lambda each: each.insert(attempts),
    effect_id=ID,
    attempt_no=NUMBER,
    started_at=NUMBER,
    worker=TEXT,
)


def _begin_before(effect: EffectView, contract: Contract) -> int | None:
    """The last moment of a resend in doubt; None where there is no doubt, or no end."""
    if effect.first_unknown_attempt is None or effect.is_absence_final:
        return None
    return resend_limit_us(effect.history, contract)


# --- Answers to attempts that are no longer open: recorded always, applied by the late rules.

_READS_MAX: Final = 8
"""Reads of an effect that moves in between; its other workers have got further by then."""


def end_late(
    db: AppConnection,
    effect_id: UUID,
    contract: Contract,
    outcome: AttemptOutcome,
    *,
    attempt_no: int,
    delays: completion.Delays,
) -> EffectState:
    """Record an answer on its attempt, and apply it; returns the state of the effect.

    Raises:
        RetryTransactionError: it was moved again and again meanwhile; begin the transaction anew.
    """
    evidence = {
        name: value for name, value in evidence_of(db, outcome).items() if value is not None
    }
    db.conn.execute(
        update(attempts)
        .where(
            attempts.c.effect_id == effect_id,
            attempts.c.attempt_no == attempt_no,
            attempts.c.late_outcome.is_(None),
        )
        .values(late_outcome=outcome_of(outcome), late_at=db.now, **evidence)
    )
    for _ in range(_READS_MAX):
        effect = view(db.conn, effect_id)
        assert effect is not None, "effects are never deleted"
        state = _apply(db, effect, contract, outcome, attempt_no, delays)
        if state is not None:
            return state
    raise RetryTransactionError(f"effect {effect_id} moved {_READS_MAX} times meanwhile")


def _apply(
    db: AppConnection,
    effect: EffectView,
    contract: Contract,
    outcome: AttemptOutcome,
    attempt_no: int,
    delays: completion.Delays,
) -> EffectState | None:
    """Apply a late answer to an effect as it was seen; None if it has moved since."""
    result = outcome.result if isinstance(outcome, Success) else None
    is_same = (
        result is None
        or effect.result_digest is None
        or not contract.is_response_final_for_all
        or db.context.content_digest(result) == effect.result_digest
    )
    step = late(
        trigger_of(outcome),
        effect.state,
        is_newest=attempt_no == effect.attempt_no,
        is_same_result=is_same,
    )
    if step is LateMove.CONFIRM and effect.reason == EffectReason.MARKED_FAILED.value:
        # A person said that it did not act, and it did: an incident, never a silent change.
        step = LateMove.CONTRADICT
    match step:
        case LateMove.CONFIRM:
            values = {
                "first_unknown_attempt": None,
                "reason": None,
                **completion.terminal_values(db, result, Certainty.PROVEN),
            }
            to = late_target(step, effect.state)
            if not moved(db.conn, effect, to, values):
                return None
            completion.after_move(db, effect, contract, to, outcome=outcome, delays=delays)
            return to
        case LateMove.NOTE_SUCCESS:
            if not moved(db.conn, effect, effect.state, {"has_late_success": True}):
                return None
        case LateMove.CONTRADICT:
            completion.contradict(db, effect, f"attempt {attempt_no} answered late: it acted")
        case LateMove.RECORD:
            pass
    return effect.state


# --- Attempts end: with an answer, once; or by their deadline, and then the outcome is unknown.

GRACE_US: Final = 5_000_000
"""After the send deadline, before the rescuer calls an attempt abandoned."""


class FinishedAttempt(Struct, frozen=True, gc=False):
    """An attempt and what came back, by the contract's meaning."""

    effect: EffectView
    """As ``begin`` returned it, or as read since."""
    contract: Contract
    outcome: AttemptOutcome
    delays: completion.Delays
    """When to come again."""
    attempt_no: int

    @property
    def is_newest(self) -> bool:
        return (
            self.effect.state is EffectState.SENDING and self.attempt_no == self.effect.attempt_no
        )


class AttemptEnd(NamedTuple):
    """What the answer made of the effect."""

    state: EffectState
    was_late: bool


def end(
    db: AppConnection,
    effect: EffectView,
    contract: Contract,
    outcome: AttemptOutcome,
    *,
    delays: completion.Delays,
    attempt_no: int | None = None,
) -> AttemptEnd:
    """Close an attempt with its answer and move the effect, or record the answer as late.

    Args:
        effect: as ``begin`` returned it, or as read since.
        contract: the one it is bound to.
        answer: by the contract's meaning.
        delays: when to come again.
        attempt_no: which attempt is answered; the effect's newest by default.
    """
    number = effect.attempt_no if attempt_no is None else attempt_no
    return end_all(db, [FinishedAttempt(effect, contract, outcome, delays, number)])[0]


def end_all(db: AppConnection, finished: Sequence[FinishedAttempt]) -> list[AttemptEnd]:
    """Close several attempts, each by its own answer and under its own guard.

    Transaction: attempt, effect, result, doubt, schedule, settlement, review, or nothing.
    Returns what each answer made of its effect, in the order given.
    """
    closed = _close(db, finished)
    in_time = [
        one.is_newest and (one.effect.effect_id, one.attempt_no) in closed for one in finished
    ]
    moved = _move(db, [one for one, is_open in zip(finished, in_time, strict=True) if is_open])
    ended = []
    for one, is_open in zip(finished, in_time, strict=True):
        to = moved.get(one.effect.effect_id) if is_open else None
        if is_open and to is None:
            to = _move_again(db, one)
        ended.append(_late(db, one) if to is None else AttemptEnd(to, was_late=False))
    return ended


def _move_again(db: AppConnection, one: FinishedAttempt) -> EffectState | None:
    """A late success of an earlier attempt was recorded since ``begin``: read the effect again, once."""
    fresh = view(db.conn, one.effect.effect_id)
    if fresh is None or fresh.has_late_success == one.effect.has_late_success:
        return None
    return _move(db, [replace(one, effect=fresh)]).get(fresh.effect_id)


def _late(db: AppConnection, one: FinishedAttempt) -> AttemptEnd:
    stands = end_late(
        db,
        one.effect.effect_id,
        one.contract,
        one.outcome,
        attempt_no=one.attempt_no,
        delays=one.delays,
    )
    return AttemptEnd(stands, was_late=True)


def abandon(
    db: AppConnection, effect: EffectView, contract: Contract, *, delays: completion.Delays
) -> bool:
    """Close an attempt that its worker did not close in time: the effect is unknown, never sendable.

    Transaction: attempt, effect, schedule, or nothing. Returns False if it was closed
    meanwhile. The caller has checked the deadline by the database's clock.
    """
    if effect.state is not EffectState.SENDING:
        return False
    one = FinishedAttempt(effect, contract, Abandoned(), delays, effect.attempt_no)
    if not _close(db, [one]):
        return False
    return effect.effect_id in _move(db, [one])


def overdue(db: AppConnection, *, limit: int) -> list[UUID]:
    """Effects whose open attempt is past its deadline and grace, oldest first."""
    rows = db.conn.execute(
        select(effects.c.effect_id)
        .where(
            effects.c.state == "sending",
            effects.c.send_deadline + GRACE_US < db.now,
        )
        .order_by(effects.c.send_deadline)
        .limit(limit)
    )
    return list(rows.scalars())


def _close(db: AppConnection, finished: Sequence[FinishedAttempt]) -> set[tuple[UUID, int]]:
    """Write answers to open attempts; returns which were open."""
    rows = [
        {
            "effect_id": one.effect.effect_id,
            "attempt_no": one.attempt_no,
            "outcome": outcome_of(one.outcome),
            **evidence_of(db, one.outcome),
        }
        for one in finished
    ]
    return {(effect_id, number) for effect_id, number in _CLOSE.returned(db, rows)}


def _closing(each: StatementParts) -> Update:
    return (
        update(attempts)
        .where(
            attempts.c.effect_id == each["effect_id"],
            attempts.c.attempt_no == each["attempt_no"],
            attempts.c.ended_at.is_(None),
        )
        .values(
            ended_at=each.at,
            outcome=each["outcome"],
            response_code=each["response_code"],
            response_digest=each["response_digest"],
            error=each["error"],
        )
        .returning(attempts.c.effect_id, attempts.c.attempt_no)
    )


_CLOSE: Final = Each(
    _closing,
    effect_id=ID,
    attempt_no=NUMBER,
    outcome=TEXT,
    response_code=TEXT,
    response_digest=BYTES,
    error=PAYLOAD_TEXT,
)


class _Target(Struct, frozen=True, gc=False):
    """The next state of an effect, and what its row holds then."""

    to: EffectState
    first_unknown_attempt: int | None
    reason: str | None
    is_proven_unsent: bool
    """Proven unsent: the recipient cannot have seen the key in this attempt."""
    recipient_ref: str | None
    certainty: Certainty | None
    """Of a terminal state."""
    result: bytes | None


def _target(one: FinishedAttempt) -> _Target:
    """What the table makes of an answer to the open attempt."""
    effect, contract, outcome = one.effect, one.contract, one.outcome
    first_unknown_attempt = first_unknown_after(effect.history, contract, outcome, one.attempt_no)
    transition = decide(
        trigger_of(outcome), situation_of(effect.history, contract, attempt_no=one.attempt_no)
    )
    assert transition.kind is TransitionKind.MOVE, "every answer moves an open attempt"
    to = transition.to
    if effect.has_late_success and to not in TERMINAL:
        # An earlier attempt's success came in while this one was open.
        to, first_unknown_attempt = late_target(LateMove.CONFIRM, to), None
    is_terminal = to in TERMINAL
    return _Target(
        to=to,
        first_unknown_attempt=None if is_terminal else first_unknown_attempt,
        reason=_reason(outcome, to, first_unknown_attempt),
        is_proven_unsent=first_unknown_attempt is None
        and isinstance(outcome, NotSent | NotExecuted),
        recipient_ref=outcome.recipient_ref if isinstance(outcome, Success | Accepted) else None,
        certainty=_certainty(effect, outcome) if is_terminal else None,
        result=outcome.result
        if is_terminal and isinstance(outcome, Success | RejectedByRecipient)
        else None,
    )


def _move(db: AppConnection, finished: Sequence[FinishedAttempt]) -> dict[UUID, EffectState]:
    """Write what the table says of answers to open attempts; left out: what has moved meanwhile."""
    targets = {one.effect.effect_id: _target(one) for one in finished}
    rows = [
        {
            "effect_id": one.effect.effect_id,
            "attempt_no": one.attempt_no,
            "has_late_success": one.effect.has_late_success,
            "to": target.to.value,
            "first_unknown_attempt": target.first_unknown_attempt,
            "reason": target.reason,
            "is_proven_unsent": target.is_proven_unsent,
            "recipient_ref": target.recipient_ref,
            "certainty": None if target.certainty is None else target.certainty.value,
            "result": target.result,
            "result_digest": None
            if target.result is None
            else db.context.content_digest(target.result),
        }
        for one, target in ((one, targets[one.effect.effect_id]) for one in finished)
    ]
    written = {effect_id for (effect_id,) in _MOVE.returned(db, rows)}
    moved = {effect_id: targets[effect_id].to for effect_id in targets if effect_id in written}
    completion.after_moves(
        db,
        [
            completion.Moved(
                one.effect, one.contract, moved[one.effect.effect_id], one.delays, one.outcome
            )
            for one in finished
            if one.effect.effect_id in moved
        ],
    )
    return moved


def _moving(each: StatementParts) -> Update:
    is_terminal = each["certainty"].is_not(None)
    return (
        update(effects)
        .where(
            effects.c.effect_id == each["effect_id"],
            effects.c.state == EffectState.SENDING.value,
            effects.c.attempt_no == each["attempt_no"],
            effects.c.has_late_success == each["has_late_success"],
        )
        .values(
            state=each["to"],
            first_unknown_attempt=each["first_unknown_attempt"],
            reason=each["reason"],
            key_known_since=case((each["is_proven_unsent"], None), else_=effects.c.key_known_since),
            recipient_ref=func.coalesce(each["recipient_ref"], effects.c.recipient_ref),
            certainty=func.coalesce(each["certainty"], effects.c.certainty),
            result=func.coalesce(each["result"], effects.c.result),
            result_digest=func.coalesce(each["result_digest"], effects.c.result_digest),
            settled_at=case((is_terminal, each.at), else_=effects.c.settled_at),
            settled_ingest_us=case((is_terminal, ingest_us()), else_=effects.c.settled_ingest_us),
        )
        .returning(effects.c.effect_id)
    )


_MOVE: Final = Each(
    _moving,
    effect_id=ID,
    attempt_no=NUMBER,
    has_late_success=FLAG,
    to=TEXT,
    first_unknown_attempt=NUMBER,
    reason=TEXT,
    is_proven_unsent=FLAG,
    recipient_ref=TEXT,
    certainty=TEXT,
    result=PAYLOAD,
    result_digest=BYTES,
)


def _certainty(effect: EffectView, outcome: AttemptOutcome) -> Certainty:
    """A success is proof in itself; a no rests on what allowed this attempt as well."""
    if isinstance(outcome, Success) or effect.certainty is None:
        return Certainty.PROVEN
    return weakest(Certainty.PROVEN, Certainty(effect.certainty))


def _reason(
    outcome: AttemptOutcome, to: EffectState, first_unknown_attempt: int | None
) -> str | None:
    if to is not EffectState.UNKNOWN:
        return None
    reason = reason_of(outcome)
    if reason is not None:
        return reason.value
    return EffectReason.NO_RESPONSE.value if first_unknown_attempt is not None else None
