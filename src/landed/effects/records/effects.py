"""One effect row per meaning: found or created in the caller's own transaction.

effect_view.py reads them, and moves them on.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple
from uuid import UUID

from msgspec import Struct
from sqlalchemy import (
    literal,
    select,
    update,
)
from sqlalchemy.types import TypeEngine

from landed.effects.database.metadata import installation
from landed.effects.database.payload_type import PAYLOAD
from landed.effects.database.session import AppConnection
from landed.effects.database.statements import (
    BYTES,
    FLAG,
    ID,
    NUMBER,
    TEXT,
    Each,
    Insert,
    Prepared,
    StatementParts,
)
from landed.effects.database.tables import effect_causes, effects
from landed.effects.errors import ActionRejectedError, EffectInProgressError, PayloadMismatchError
from landed.effects.queue import schedule
from landed.effects.records import orders, origins
from landed.effects.records.effect_view import EffectView, view, view_by_identity
from landed.effects.rules.keys import idempotency_key, key_after
from landed.effects.rules.ordering import OrderPolicy
from landed.effects.rules.states import TERMINAL, EffectState
from landed.effects.transactions.tx import Cause
from landed.shared.fingerprint import Fingerprint
from landed.shared.payload_keys import StoredPayload

Ordered = orders.OrderedEffect
EFFECT = "effect"
"""The schedule's word for an effect as a subject."""


def effect_queue(recipient: str) -> str:
    """Where effects of a recipient wait for their next attempt."""
    return f"effect:{recipient}"


def reconcile_queue(recipient: str) -> str:
    """Where effects of a recipient wait for their next question."""
    return f"reconcile:{recipient}"


class EffectRequest(Struct, frozen=True, kw_only=True):
    """What is asked for. The payload bytes are what will be sent, for ever."""

    recipient: str
    effect_type: str
    effect_key: str
    payload: StoredPayload
    fingerprint: Fingerprint
    contract_digest: bytes
    cause: Cause
    order: Ordered | None = None
    after_us: int | None = None
    """How long from now on it must not be begun."""
    not_after_us: int | None = None
    correlation: str = "{}"
    after: EffectView | None = None
    """The refused one that this is done again for."""


class EffectRef(NamedTuple):
    """One effect. Provisional until your commit; it has no method that sends."""

    effect_id: UUID
    key: str
    idempotency_key: UUID
    state: EffectState
    is_created: bool
    """False: it was there already, and is shared."""


def request(db: AppConnection, intent: EffectRequest) -> EffectRef:
    """Find or create the one effect of a type and key, before any call can exist.

    Transaction: effect, cause, order head and schedule row, or nothing; inside the caller's.

    Raises:
        PayloadMismatchError: the key is known with another payload; nothing was written.
        OrderConflictError: another effect has this version; nothing was written.
        CeilingReachedError: of the run that this is part of; roll the item back.
    """
    identity = _identity(db, intent)
    if intent.order is not None:
        # An ordered effect takes the head's lock, so look before, lest a repeat waits for it.
        found = view_by_identity(db.conn, identity)
        if found is not None:
            return _found(db, intent, found)
    placed = None if intent.order is None else orders.take_version(db.conn, intent.order)
    effect_id = db.new_id()
    version = None if placed is None else placed.version
    values = {
        "effect_id": effect_id,
        "recipient": intent.recipient,
        "effect_type": intent.effect_type,
        "effect_key": intent.effect_key,
        "payload": intent.payload,
        "payload_form": intent.fingerprint.form,
        "fingerprint": _fingerprint(db, intent),
        "idempotency_key": identity,
        "contract_digest": intent.contract_digest,
        "order_domain": None if intent.order is None else intent.order.domain,
        "order_key": None if intent.order is None else intent.order.key,
        "version": version,
        "order_policy": None if intent.order is None else intent.order.policy.value,
        "is_behind_head": placed is not None and placed.is_behind_head,
        "after_us": intent.after_us,
        "not_after": intent.not_after_us,
        "correlation": intent.correlation,
        "supersedes": None if intent.after is None else intent.after.effect_id,
        "origin": intent.cause.origin,
    }
    if not _insert_once(db, values):
        found = view_by_identity(db.conn, identity)
        assert found is not None, (
            "a row that hindered an insert can be read in the same transaction"
        )
        return _found(db, intent, found)
    if placed is not None and intent.order is not None and version is not None:
        orders.record_version(
            db.conn, intent.order, version, effect_id, is_newest=not placed.is_behind_head
        )
    origins.count_effect(db.conn, intent.cause.origin)
    group = _group(intent.order)
    work = schedule.ScheduledWork(
        effect_queue(intent.recipient),
        EFFECT,
        effect_id,
        group_key=group,
        group_seq=version if group else None,
        delay_us=intent.after_us or 0,
    )
    _add_causes(db, [(effect_id, intent.cause)])
    schedule.put(db, [work])
    return EffectRef(effect_id, intent.effect_key, identity, EffectState.PENDING, is_created=True)


def revise(db: AppConnection, previous: UUID, intent: EffectRequest) -> EffectRef:
    """Record a changed intention as an effect of its own, linked to the one before.

    Raises:
        EffectInProgressError: the one before may still act.
    """
    before = view(db.conn, previous)
    if before is None:
        raise ActionRejectedError(f"there is no effect {previous} to revise")
    never_begun = before.state is EffectState.PENDING and before.attempt_no == 0
    if before.state not in TERMINAL and not never_begun:
        raise EffectInProgressError(
            f"effect {before.effect_key!r} is {before.state}: it may still act; settle, seal or "
            "cancel it first"
        )
    requested = request(db, intent)
    db.conn.execute(
        update(effects)
        .where(effects.c.effect_id == previous)
        .values(superseded_by=requested.effect_id)
    )
    db.conn.execute(
        update(effects)
        .where(effects.c.effect_id == requested.effect_id)
        .values(supersedes=previous)
    )
    return requested


def repeat(db: AppConnection, refused: EffectView, cause: Cause) -> EffectRef:
    """Do again what its recipient refused: an effect of its own, which everybody who asks for the key gets.

    It has a new idempotency key, since under the old one the recipient may give its old answer again.

    Raises:
        ActionRejectedError: it was not refused, or cannot be done again as it was.
    """
    if refused.state is not EffectState.REJECTED or refused.superseded_by is not None:
        raise ActionRejectedError("only what was refused, and not done again since, is done again")
    if refused.payload is None or refused.effect_key is None or refused.order_key is not None:
        raise ActionRejectedError(
            "its content is erased, or what came after it in its order went on: ask for it anew, under "
            "another key"
        )
    mine = effects.c.effect_id == refused.effect_id
    form = db.conn.execute(select(effects.c.payload_form).where(mine)).scalar_one()
    intent = EffectRequest(
        recipient=refused.recipient,
        effect_type=refused.effect_type,
        effect_key=refused.effect_key,
        payload=refused.payload,
        fingerprint=Fingerprint(form, refused.fingerprint),
        contract_digest=refused.contract_digest,
        cause=cause,
        correlation=refused.correlation,
        after=refused,
    )
    requested = request(db, intent)
    db.conn.execute(update(effects).where(mine).values(superseded_by=requested.effect_id))
    return requested


def _identity(db: AppConnection, intent: EffectRequest) -> UUID:
    if intent.after is not None:
        return key_after(intent.after.idempotency_key)
    made_at = installation(db)
    return idempotency_key(made_at, intent.recipient, intent.effect_type, intent.effect_key)


def _fingerprint(db: AppConnection, intent: EffectRequest) -> bytes:
    """What the payload is compared by; of one that is done again it is known."""
    if intent.after is not None:
        return intent.after.fingerprint
    return db.context.content_digest(intent.fingerprint.digest)


def _insert_once(db: AppConnection, values: Mapping[str, object]) -> bool:
    return _INSERT.execute(db, **values).first() is not None


def _inserting(shape: StatementParts) -> Insert:
    return shape.insert(
        effects,
        state=literal(EffectState.PENDING.value, TEXT),
        is_absence_final=literal(value=False),
        has_late_success=literal(value=False),
        is_contradicted=literal(value=False),
        is_cancel_requested=literal(value=False),
        not_before=shape.at + shape["after_us"],
        created_at=shape.at,
    ).on_conflict_do_nothing(index_elements=["idempotency_key"])


_NEW: Final[Mapping[str, TypeEngine[Any]]] = {
    "effect_id": ID,
    "recipient": TEXT,
    "effect_type": TEXT,
    "effect_key": TEXT,
    "payload": PAYLOAD,
    "payload_form": TEXT,
    "fingerprint": BYTES,
    "idempotency_key": ID,
    "contract_digest": BYTES,
    "order_domain": TEXT,
    "order_key": TEXT,
    "version": NUMBER,
    "order_policy": TEXT,
    "is_behind_head": FLAG,
    "after_us": NUMBER,
    "not_after": NUMBER,
    "correlation": TEXT,
    "supersedes": ID,
    "origin": TEXT,
}
_INSERT: Final = Prepared(lambda shape: _inserting(shape).returning(effects.c.effect_id), **_NEW)
_CAUSE: Final = Each(
    lambda each: each.insert(effect_causes, requested_at=each.at).on_conflict_do_nothing(),
    effect_id=ID,
    cause_kind=TEXT,
    cause_id=TEXT,
    handler=TEXT,
    origin=TEXT,
)


def _found(db: AppConnection, intent: EffectRequest, found: EffectView) -> EffectRef:
    fingerprint = _fingerprint(db, intent)
    if found.fingerprint != fingerprint:
        raise PayloadMismatchError(
            intent.effect_type,
            intent.effect_key,
            recorded=found.fingerprint,
            requested=fingerprint,
        )
    _add_causes(db, [(found.effect_id, intent.cause)])
    return EffectRef(
        found.effect_id,
        intent.effect_key,
        found.idempotency_key,
        found.state,
        is_created=False,
    )


def _add_causes(db: AppConnection, added: Sequence[tuple[UUID, Cause]]) -> None:
    _CAUSE.run(
        db,
        [
            {
                "effect_id": effect_id,
                "cause_kind": cause.kind,
                "cause_id": cause.id,
                "handler": cause.handler,
                "origin": cause.origin,
            }
            for effect_id, cause in added
        ],
    )


def _group(order: Ordered | None) -> str | None:
    """Only strictly ordered effects wait for each other on the schedule."""
    if order is None or order.policy is not OrderPolicy.STRICT:
        return None
    return f"{order.domain}/{order.key}"
