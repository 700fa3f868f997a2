"""Records lookups and webhook events that prove the outcome of an effect."""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final, NamedTuple
from uuid import UUID

from sqlalchemy import (
    ColumnElement,
    Connection,
    LargeBinary,
    Select,
    bindparam,
    func,
    insert,
    literal,
    literal_column,
    or_,
    select,
    text,
    update,
)

from landed._internal.fingerprint import Json, parse_json
from landed._internal.keys import if_readable
from landed.db.connection import AppConnection, is_postgres
from landed.db.tables import effects, payloads, receipts, reconciliations
from landed.db.types import is_protected
from landed.effects import completion
from landed.effects.contracts import Contract
from landed.effects.models import (
    TERMINAL,
    Absent,
    AlreadyCompleted,
    Certainty,
    EffectReason,
    EffectState,
    Finality,
    Inconclusive,
    InProgress,
    LookupOutcome,
    Method,
    Present,
    TombstoneOutcome,
    TombstoneWritten,
)
from landed.effects.records import EffectView, moved, view
from landed.effects.transitions import LateMove, TransitionKind, Trigger, decide, late, situation_of

# --- Questions about effects in doubt, and what an answer proves. Useless answers change nothing.

REPEATS_KEPT: Final = 10
"""Equal useless answers kept as rows of their own; later ones are counted on the last."""
LOOKUPS_BEFORE_INCIDENT: Final = 10
"""Questions without a verdict before a person is asked to look."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Evidence:
    """What an answer rests on. ``text`` is shown to operators; it holds no payload."""

    method: Method
    text: str = ""
    digest: bytes | None = None
    actor: str | None = None


class CheckResult(NamedTuple):
    """What the answer made of the effect."""

    state: EffectState
    is_terminal: bool


def record_lookup(
    db: AppConnection,
    effect: EffectView,
    contract: Contract,
    outcome: LookupOutcome,
    *,
    evidence: Evidence,
    delays: completion.Delays,
    certainty: Certainty = Certainty.PROVEN,
) -> CheckResult:
    """Write a question's answer and what it proves.

    Transaction: reconciliation row, effect state, result, schedule, settlement; or nothing.

    An absence is taken for final only if ``outcome.finality`` says why; whether the contract and the
    time allow that is decided before, by ``effects.finality.final_absence``.
    """
    trigger = _trigger_of(outcome)
    transition = decide(trigger, situation_of(effect.history, contract))
    decision = "no_change"
    to = effect.state
    if transition.kind is TransitionKind.MOVE:
        to = transition.to
        decision = to.value
    elif transition.kind is TransitionKind.LATE:
        _late(db, effect, contract, trigger, outcome)
        decision = "recorded_late"
    _store_check(db, effect, evidence, outcome, decision)
    if transition.kind is not TransitionKind.MOVE:
        _schedule_next_check(db, effect, contract, delays)
        return CheckResult(effect.state, is_terminal=effect.state in TERMINAL)
    values: dict[str, object] = {"reason": None, "first_unknown_attempt": None, "lookup_count": 0}
    if isinstance(outcome, Present | AlreadyCompleted):
        if outcome.recipient_ref is not None:
            values["recipient_ref"] = outcome.recipient_ref
        values |= completion.terminal_values(db, outcome.result, certainty)
    elif to in TERMINAL:
        values |= completion.terminal_values(db, None, certainty)
    else:
        assert isinstance(outcome, Absent), "only a final absence makes an effect sendable again"
        values |= {"is_absence_final": True, "key_known_since": None, "certainty": certainty.value}
    if not moved(db.conn, effect, to, values):
        now = view(db.conn, effect.effect_id)
        assert now is not None, "effects are never deleted"
        return CheckResult(now.state, is_terminal=now.state in TERMINAL)
    completion.after_move(db, effect, contract, to, delays=delays)
    return CheckResult(to, is_terminal=to in TERMINAL)


def record_tombstone(
    db: AppConnection,
    effect: EffectView,
    contract: Contract,
    outcome: TombstoneOutcome,
    *,
    is_cancelling: bool,
    delays: completion.Delays,
) -> CheckResult:
    """Write what a seal answered: never acted and never will, or acted already."""
    evidence = Evidence(method=Method.TOMBSTONE)
    if isinstance(outcome, AlreadyCompleted):
        present = Present(outcome.result, outcome.recipient_ref)
        return record_lookup(db, effect, contract, present, evidence=evidence, delays=delays)
    if isinstance(outcome, Inconclusive):
        return record_lookup(db, effect, contract, outcome, evidence=evidence, delays=delays)
    transition = decide(
        Trigger.TOMBSTONED, situation_of(effect.history, contract, is_cancelling=is_cancelling)
    )
    _store_check(db, effect, evidence, outcome, transition.to.value, finality=Finality.TOMBSTONE)
    if transition.kind is not TransitionKind.MOVE:
        return CheckResult(effect.state, is_terminal=effect.state in TERMINAL)
    values = {
        "reason": EffectReason.TOMBSTONED.value,
        "first_unknown_attempt": None,
        **completion.terminal_values(db, None, Certainty.PROVEN),
    }
    if moved(db.conn, effect, transition.to, values):
        completion.after_move(db, effect, contract, transition.to, delays=delays)
    return CheckResult(transition.to, is_terminal=True)


def _trigger_of(outcome: LookupOutcome) -> Trigger:
    match outcome:
        case Present():
            return Trigger.PRESENT
        case InProgress():
            return Trigger.IN_PROGRESS
        case Absent(finality=Finality.NONE):
            return Trigger.ABSENT
        case Absent(finality=Finality.FENCE):
            return Trigger.ABSENT_FENCED
        case Absent():
            return Trigger.ABSENT_FINAL
        case Inconclusive():
            return Trigger.ABSENT


def _late(
    db: AppConnection,
    effect: EffectView,
    contract: Contract,
    trigger: Trigger,
    outcome: LookupOutcome,
) -> None:
    """An answer about an effect that is terminal already."""
    is_same = True
    if isinstance(outcome, Present) and effect.result_digest is not None:
        same = db.context.content_digest(outcome.result) == effect.result_digest
        is_same = same or not contract.is_response_final_for_all
    if late(trigger, effect.state, is_newest=True, is_same_result=is_same) is LateMove.CONTRADICT:
        completion.contradict(db, effect, "a look-up finds that it acted")


def _schedule_next_check(
    db: AppConnection, effect: EffectView, contract: Contract, delays: completion.Delays
) -> None:
    """Come back later, ever more slowly: a doubt is never given up."""
    if effect.state in TERMINAL:
        return
    moved(db.conn, effect, effect.state, {"lookup_count": effect.lookup_count + 1})
    completion.after_move(db, effect, contract, effect.state, delays=delays)
    if effect.lookup_count + 1 == LOOKUPS_BEFORE_INCIDENT:
        completion.request_manual_review(
            db, effect, why=f"still {effect.state.value} after {LOOKUPS_BEFORE_INCIDENT} questions"
        )


def _store_check(
    db: AppConnection,
    effect: EffectView,
    evidence: Evidence,
    outcome: LookupOutcome | TombstoneOutcome,
    decision: str,
    *,
    finality: Finality | None = None,
) -> None:
    """Keep the answer as a row; equal useless ones after the tenth are counted."""
    label = _label(outcome)
    why = finality or (outcome.finality if isinstance(outcome, Absent) else Finality.NONE)
    if decision == "no_change" and effect.lookup_count >= REPEATS_KEPT:
        last: UUID | None = db.conn.execute(
            select(reconciliations.c.reconciliation_id)
            .where(
                reconciliations.c.effect_id == effect.effect_id,
                reconciliations.c.result == label,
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
            result=label,
            finality=why.value,
            evidence_digest=None
            if evidence.digest is None
            else db.context.content_digest(evidence.digest),
            evidence=evidence.text[:2000] or None,
            decision=decision,
        )
    )


def _label(outcome: LookupOutcome | TombstoneOutcome) -> str:
    match outcome:
        case Present():
            return "present"
        case InProgress():
            return "in_progress"
        case Absent():
            return "absent"
        case TombstoneWritten():
            return "tombstoned"
        case AlreadyCompleted():
            return "already_completed"
        case Inconclusive():
            return "inconclusive"


# --- Events that prove what became of an effect, among the receipts already held.

_PAGE: Final = 200
"""Events that are held in memory at once."""
_HELD: Final = ("accepted", "released", "ignored")
_PLAIN: Final = re.compile(r"[A-Za-z0-9_-]+")
"""A value that stands in JSON in one way only."""
_WORD: Final = re.compile(_PLAIN.pattern.encode())
LATE_US: Final = 5_000_000
"""Events whose transactions were open for so long are still seen as new."""


class Proof(NamedTuple):
    """The event that proves that an effect acted."""

    body: bytes
    text: str
    digest: bytes


def proof_of(conn: Connection, effect: EffectView, types: tuple[str, ...]) -> Proof | None:
    """Find an accepted event of the recipient that proves that an effect acted.

    The recipient speaks as the producer of its own name. The event must be received after the effect's
    first attempt, and its JSON must carry the idempotency key, or every correlation value recorded at the
    request. Values that another effect of the type has as well say nothing about either.

    Args:
        effect: the one in doubt.
        types: of the events that prove an effect of its type (``Contract.evidence_of``): a charge and a
            refund of one order may have the same correlation values.
    """
    if not types or effect.first_started_at is None:
        return None
    is_shared = conn.execute(_SHARING, _identity(effect)).first() is not None
    wanted: Mapping[str, str] = {} if is_shared else json.loads(effect.correlation or "{}")
    # The database looks for the values, so that of many events only a few are read here.
    sought = [str(effect.idempotency_key), *list(wanted.values())[:1]]
    held = _held(effect.recipient, types, effect.first_started_at)
    is_plain = all(map(_PLAIN.fullmatch, sought))
    if is_plain:
        found = [_contains(conn, text) for text in sought]
        held = held.where(or_(*found, is_protected(payloads.c.body)))
    newest = held.order_by(receipts.c.received_at.desc())
    with conn.execute(newest, execution_options={"yield_per": _PAGE}) as rows:
        for row in rows:
            body = if_readable(row.body) or b""
            if is_plain and not any(text.encode() in body for text in sought):
                continue  # the database could not look through it
            if _names(body, str(effect.idempotency_key), wanted):
                return Proof(body, f"{row.type} {row.receipt_id}", hashlib.sha256(body).digest())
    return None


class NewEvidence:
    """Notices events that may end a doubt, so that it is asked about at once and not at its next turn.

    What came before this process began is found at that turn.
    """

    def __init__(self, recipient: str, types: tuple[str, ...], *, now_us: int) -> None:
        self.types = types
        self._recipient = recipient
        self._since_us = now_us
        self._seen: frozenset[UUID] = frozenset()

    def find_effects(self, conn: Connection) -> list[UUID]:
        """The doubts that events since the last look seem to name."""
        held = _held(self._recipient, self.types, self._since_us - LATE_US)
        rows = conn.execute(held.order_by(receipts.c.received_at)).all()
        new = [row for row in rows if row.receipt_id not in self._seen]
        self._seen = frozenset(row.receipt_id for row in rows)
        self._since_us = max([self._since_us, *(row.received_at for row in rows)])
        if not new:
            return []
        words = {label for row in new for label in _WORD.findall(if_readable(row.body) or b"")}
        open_ = conn.execute(_UNRESOLVED, {"recipient": self._recipient})
        return [row.effect_id for row in open_ if _may_be_named(row, words)]


def _may_be_named(row: Any, words: set[bytes]) -> bool:
    """A first sieve, without reading the JSON."""
    if str(row.idempotency_key).encode() in words:
        return True
    values = list(json.loads(row.correlation or "{}").values())
    return bool(values) and all(
        value.encode() in words for value in values if _PLAIN.fullmatch(value)
    )


def _held(recipient: str, types: tuple[str, ...], since_us: int) -> Select[Any]:
    return (
        select(receipts.c.receipt_id, receipts.c.type, receipts.c.received_at, payloads.c.body)
        .join(payloads, payloads.c.receipt_id == receipts.c.receipt_id)
        .where(
            receipts.c.namespace == recipient,
            receipts.c.type.in_(types),
            receipts.c.disposition.in_(_HELD),
            receipts.c.received_at >= since_us,
            payloads.c.body.is_not(None),
        )
    )


def _contains(conn: Connection, value: str) -> ColumnElement[bool]:
    sought = literal(value.encode(), LargeBinary)
    if is_postgres(conn.dialect):
        return func.pg_catalog.position(payloads.c.body, sought) > 0
    return func.instr(payloads.c.body, sought) > 0


_UNRESOLVED: Final = select(
    effects.c.effect_id,
    effects.c.idempotency_key,
    effects.c.correlation,
).where(
    effects.c.recipient == bindparam("recipient"),
    text("state IN ('unknown','accepted')"),  # as its index has it
)
_SHARING: Final = select(effects.c.effect_id).where(
    effects.c.recipient == bindparam("recipient"),
    effects.c.effect_type == bindparam("effect_type"),
    effects.c.correlation == bindparam("correlation"),
    effects.c.correlation != literal_column("'{}'"),  # as its index has it
    effects.c.effect_id != bindparam("effect_id"),
    effects.c.first_started_at.is_not(None),
)


def _identity(effect: EffectView) -> dict[str, object]:
    return {
        name: getattr(effect, name)
        for name in ("recipient", "effect_type", "correlation", "effect_id")
    }


def _names(body: bytes, key: str, wanted: Mapping[str, str]) -> bool:
    try:
        document = parse_json(body)
    except ValueError:
        return False
    return _has(document, None, key) or (bool(wanted) and _is_about(document, wanted))


def _is_about(value: Json, wanted: Mapping[str, str]) -> bool:
    """Whether one thing in a document has all values: the items of a list are different things."""
    left = {name: text for name, text in wanted.items() if not _has(value, name, text, lists=False)}
    return not left or any(_is_about(item, left) for item in _items(value))


def _has(value: Json, name: str | None, text: str, *, lists: bool = True) -> bool:
    """Whether a text or a number is there under a name, at any depth; None: under any name."""
    if isinstance(value, dict):
        return any(
            (name in (None, member) and _is(inner, text)) or _has(inner, name, text, lists=lists)
            for member, inner in value.items()
        )
    return lists and isinstance(value, list) and any(_has(v, name, text) for v in value)


def _is(value: Json, text: str) -> bool:
    if isinstance(value, list):
        return any(_is(item, text) for item in value)
    return (
        isinstance(value, str | int | float) and not isinstance(value, bool) and str(value) == text
    )


def _items(value: Json) -> Iterator[Json]:
    """The items of the lists of a document that are in no other list."""
    if isinstance(value, list):
        yield from value
    elif isinstance(value, dict):
        for inner in value.values():
            yield from _items(inner)
