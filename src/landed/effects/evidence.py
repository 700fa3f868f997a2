"""Evidence for the outcome of an effect: lookup results, tombstones and webhook events."""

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
from landed.db import markers
from landed.db.connection import AppConnection, is_postgres
from landed.db.lineage import read_restores
from landed.db.tables import effects, payloads, receipts, reconciliations
from landed.db.types import is_protected
from landed.effects import compacted, completion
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
from landed.effects.restores import earliest_delivery_us, restore_before
from landed.effects.transitions import LateMove, TransitionKind, Trigger, decide, late, situation_of

# --- Results of lookups and tombstones

REPEATS_KEPT: Final = 10
"""Identical inconclusive results that get their own row. Later ones only increment a counter."""
LOOKUPS_BEFORE_INCIDENT: Final = 10
"""Inconclusive checks before an incident is opened."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Evidence:
    """A description of how an effect's outcome was determined, such as by a lookup.

    ``text`` is shown to operators and must not contain a payload.
    """

    method: Method
    text: str = ""
    digest: bytes | None = None
    actor: str | None = None


class CheckResult(NamedTuple):
    """An effect's state after a status check with the provider, and whether that state is final."""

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
    """Store the provider's report on whether an effect was executed, and return the effect's state.

    If the report is inconclusive, schedule another check. "Not found" is conclusive only if a
    delayed request can no longer be executed, as ``outcome.finality`` indicates.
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
        assert isinstance(outcome, Absent), "only a final absence allows a retry"
        values |= {"is_absence_final": True, "key_known_since": None, "certainty": certainty.value}
    if not moved(db.conn, effect, to, values):
        now = view(db.conn, effect.effect_id)
        assert now is not None, (
            "an effect outlives its attempts and lookups by the retention period"
        )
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
    """Store the provider's response to a request never to execute an effect (a tombstone).

    Update the effect accordingly, and return its new state.
    """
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
    """Handle a provider's status report that arrived after the effect had finished.

    Open an incident if the report contradicts the effect's stored result.
    """
    is_same = True
    if isinstance(outcome, Present) and effect.result_digest is not None:
        same = db.context.content_digest(outcome.result) == effect.result_digest
        is_same = same or not contract.is_response_final_for_all
    if late(trigger, effect.state, is_newest=True, is_same_result=is_same) is LateMove.CONTRADICT:
        completion.contradict(db, effect, "a lookup found that the effect was executed")


def _schedule_next_check(
    db: AppConnection, effect: EffectView, contract: Contract, delays: completion.Delays
) -> None:
    """Schedule another status check for an effect whose result is still not known.

    The delay grows, but the checks never stop. The tenth check also opens an incident.
    """
    if effect.state in TERMINAL:
        return
    moved(db.conn, effect, effect.state, {"lookup_count": effect.lookup_count + 1})
    completion.after_move(db, effect, contract, effect.state, delays=delays)
    if effect.lookup_count + 1 == LOOKUPS_BEFORE_INCIDENT:
        completion.request_manual_review(
            db, effect, why=f"still {effect.state.value} after {LOOKUPS_BEFORE_INCIDENT} checks"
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
    """Add the result of a status check with the provider to an effect's history.

    After ten inconclusive checks, a repeated result increments a counter instead of adding a row.
    """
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


# --- Webhook events as evidence

_PAGE: Final = 200
"""The most events that are loaded into memory at once."""
_HELD: Final = ("accepted", "released", "ignored")
_PLAIN: Final = re.compile(r"[A-Za-z0-9_-]+")
"""Matches a value that JSON encoders do not escape, so that it can be found in the raw body."""
_WORD: Final = re.compile(_PLAIN.pattern.encode())
LATE_US: Final = 5_000_000
"""How far back each poll looks, to find events whose transaction committed late."""


class Proof(NamedTuple):
    """A received webhook event that proves that an effect was executed."""

    body: bytes
    text: str
    digest: bytes


def proof_of(conn: Connection, effect: EffectView, types: tuple[str, ...]) -> Proof | None:
    """Return a received webhook event that proves that an effect was executed, or ``None``.

    The event must come from the effect's provider, after the first attempt started. Its type must
    be in ``types``, so that a refund's event cannot confirm a charge.

    The event's JSON must contain the effect's idempotency key, or all the arguments that form the
    effect's key, such as an order id. Arguments are not accepted as proof if another effect of the
    same type has the same values, if the event belongs to another tenant, or if it may be about an
    effect with the same values that a restore has lost.
    """
    if not types or effect.first_started_at is None:
        return None
    digest = compacted.correlation_digest(effect)
    is_shared = conn.execute(_SHARING, _identity(effect)).first() or markers.find(conn, digest)
    wanted: Mapping[str, str] = {} if is_shared else json.loads(effect.correlation or "{}")
    # Filter in the database, so that only a few events are parsed here.
    sought = [str(effect.sent_key), *list(wanted.values())[:1]]
    held = _held(effect.recipient, types, effect.first_started_at)
    is_plain = all(map(_PLAIN.fullmatch, sought))
    if is_plain:
        found = [_contains(conn, text) for text in sought]
        held = held.where(or_(*found, is_protected(payloads.c.body)))
    restore = None
    if effect.sent_key != effect.idempotency_key:  # its id may have been used before a restore
        restore = restore_before(effect, read_restores(conn))
    newest = held.order_by(receipts.c.received_at.desc())
    with conn.execute(newest, execution_options={"yield_per": _PAGE}) as rows:
        for row in rows:
            body = if_readable(row.body) or b""
            if is_plain and not any(text.encode() in body for text in sought):
                continue  # the body is encrypted, so the database could not filter it
            is_lost = restore is not None and earliest_delivery_us(row) < restore.at
            is_comparable = row.tenant == effect.tenant and not is_lost
            if _names(body, str(effect.sent_key), wanted if is_comparable else {}):
                return Proof(body, f"{row.type} {row.receipt_id}", hashlib.sha256(body).digest())
    return None


class NewEvidence:
    """A poller that finds new webhook events which may show whether an effect was executed.

    Events that arrived before this process started are found by the effect's next scheduled check.
    """

    def __init__(self, recipient: str, types: tuple[str, ...], *, now_us: int) -> None:
        self.types = types
        self._recipient = recipient
        self._since_us = now_us
        self._seen: frozenset[UUID] = frozenset()

    def skip_before(self, time_us: int) -> None:
        """Ignore webhook events received before ``time_us`` (microseconds since the Unix epoch)."""
        self._since_us = max(self._since_us, time_us)

    def find_effects(self, conn: Connection) -> list[UUID]:
        """Return the ids of effects that webhook events received since the last call may mention.

        Only effects whose result is not known yet are considered.
        """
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
    """Return whether recent webhook events might refer to the effect in ``row``.

    ``words`` is the set of words in the events' bodies. An effect matches if the set contains its
    idempotency key, or the arguments that form its key. False positives are possible.
    """
    if str(row.sent_key).encode() in words:
        return True
    values = list(json.loads(row.correlation or "{}").values())
    return bool(values) and all(
        value.encode() in words for value in values if _PLAIN.fullmatch(value)
    )


def _held(recipient: str, types: tuple[str, ...], since_us: int) -> Select[Any]:
    return (
        select(
            receipts.c.receipt_id,
            receipts.c.type,
            *receipts.c["occurred_at", "signed_at", "received_at", "origin", "tenant"],
            payloads.c.body,
        )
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
    func.coalesce(effects.c.provider_key, effects.c.idempotency_key).label("sent_key"),
    effects.c.correlation,
).where(
    effects.c.recipient == bindparam("recipient"),
    text("state IN ('unknown','accepted')"),  # matches a partial index
)
_SHARING: Final = select(effects.c.effect_id).where(
    effects.c.recipient == bindparam("recipient"),
    effects.c.effect_type == bindparam("effect_type"),
    effects.c.correlation == bindparam("correlation"),
    effects.c.correlation != literal_column("'{}'"),  # matches a partial index
    effects.c.effect_id != bindparam("effect_id"),
    effects.c.tenant.is_not_distinct_from(bindparam("tenant")),
    effects.c.first_started_at.is_not(None),
)


def _identity(effect: EffectView) -> dict[str, object]:
    return {
        name: getattr(effect, name)
        for name in ("recipient", "effect_type", "correlation", "effect_id", "tenant")
    }


def _names(body: bytes, key: str, wanted: Mapping[str, str]) -> bool:
    try:
        document = parse_json(body)
    except ValueError:
        return False
    return _has(document, None, key) or (bool(wanted) and _is_about(document, wanted))


def _is_about(value: Json, wanted: Mapping[str, str]) -> bool:
    """Return whether one object in the JSON ``value`` has all the fields and values in ``wanted``.

    An object also counts as having the fields of its parents. Fields from different items of a list
    are not combined.
    """
    left = {name: text for name, text in wanted.items() if not _has(value, name, text, lists=False)}
    return not left or any(_is_about(item, left) for item in _items(value))


def _has(value: Json, name: str | None, text: str, *, lists: bool = True) -> bool:
    """Return whether a JSON document has a field ``name`` equal to ``text``, at any depth.

    If ``name`` is ``None``, the field may have any name.
    """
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
    """Yield the items of every list in a JSON value, without descending into those items."""
    if isinstance(value, list):
        yield from value
    elif isinstance(value, dict):
        for inner in value.values():
            yield from _items(inner)
