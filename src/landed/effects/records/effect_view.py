"""Effects as they are now: read by id or by key, and moved on from the state that was read.

Moves go through ``moved`` here, or through the guarded updates of beginning.py and ending.py, towards a
state that the table in rules/transitions.py names.
"""

from __future__ import annotations

from typing import Any, Final
from uuid import UUID

from msgspec import Struct
from sqlalchemy import ColumnElement, Connection, Row, select, update

from landed.effects.database.metadata import installation
from landed.effects.database.session import AppConnection
from landed.effects.database.statements import ID, Prepared, spelled_out
from landed.effects.database.tables import effects
from landed.effects.rules.doubt import Doubt
from landed.effects.rules.keys import idempotency_key, key_after
from landed.effects.rules.states import HALTING, TERMINAL, EffectReason, EffectState
from landed.shared.payload_keys import StoredPayload


class EffectView(Struct, frozen=True, gc=False):
    """One effect, as it is now. Times are microseconds since 1970."""

    effect_id: UUID
    recipient: str
    effect_type: str
    effect_key: str | None
    payload: StoredPayload | None
    fingerprint: bytes
    idempotency_key: UUID
    contract_digest: bytes
    order_domain: str | None
    order_key: str | None
    version: int | None
    order_policy: str | None
    is_behind_head: bool
    state: EffectState
    reason: str | None
    certainty: str | None
    attempt_no: int
    first_unknown_attempt: int | None
    first_started_at: int | None
    last_started_at: int | None
    key_known_since: int | None
    send_deadline: int | None
    not_before: int | None
    not_after: int | None
    is_absence_final: bool
    has_late_success: bool
    is_contradicted: bool
    held_by: str | None
    is_cancel_requested: bool
    result: StoredPayload | None
    result_digest: bytes | None
    recipient_ref: str | None
    correlation: str
    lookup_count: int
    supersedes: UUID | None
    superseded_by: UUID | None
    origin: str
    created_at: int
    settled_at: int | None
    erased_level: int

    @property
    def is_given_up(self) -> bool:
        """Whether an operator ended it while its outcome was unknown."""
        return self.reason == EffectReason.GIVEN_UP.value

    @property
    def doubt(self) -> Doubt:
        """What the rules need of it."""
        return Doubt(
            state=self.state,
            attempt_no=self.attempt_no,
            first_unknown_attempt=self.first_unknown_attempt,
            key_known_since_us=self.key_known_since,
            is_absence_final=self.is_absence_final,
            is_halted=self.reason in HALTING,
        )


_COLUMNS: Final = EffectView.__struct_fields__
_STATE: Final = _COLUMNS.index("state")
_STATES: Final = {state.value: state for state in EffectState}


def view(conn: Connection, effect_id: UUID) -> EffectView | None:
    """Read one effect."""
    return next(iter(views(conn, [effect_id])), None)


def views(conn: Connection, effect_ids: list[UUID]) -> list[EffectView]:
    """Read several effects in one statement, in no particular order."""
    if not effect_ids:
        return []
    return [_view(row) for row in _VIEWS.execute(conn, ids=effect_ids).all()]


def view_by_key(
    db: AppConnection, recipient: str, effect_type: str, effect_key: str
) -> EffectView | None:
    """Read the effect of a type and key, also after its readable key was erased."""
    return view_by_identity(
        db.conn,
        idempotency_key(installation(db), recipient, effect_type, effect_key),
    )


def is_unsettled(state: ColumnElement[str]) -> ColumnElement[bool]:
    """An effect that is not settled: in the words and the order of the index, or no planner uses it."""
    return state.not_in(spelled_out(*(one.value for one in EffectState if one in TERMINAL)))


def moved(conn: Connection, effect: EffectView, to: EffectState, values: dict[str, object]) -> bool:
    """Write one move, guarded by the state and the attempt that were read.

    Returns False if it has moved meanwhile: read again, then apply the late rules or drop the work.
    """
    result = conn.execute(
        update(effects)
        .where(
            effects.c.effect_id == effect.effect_id,
            effects.c.state == effect.state.value,
            effects.c.attempt_no == effect.attempt_no,
            effects.c.has_late_success == effect.has_late_success,
        )
        .values(state=to.value, **values)
    )
    return result.rowcount == 1


def view_by_identity(conn: Connection, identity: UUID) -> EffectView | None:
    """Read the effect of an identity; after a refusal the newest one that a person had done in its place."""
    row = _BY_IDENTITY.execute(conn, identity=identity).first()
    if row is None:
        return None
    found = _view(row)
    again = found.superseded_by and view_by_identity(conn, key_after(identity))
    return again or found


def _view(row: Row[Any]) -> EffectView:
    values = list(row)
    values[_STATE] = _STATES[values[_STATE]]
    return EffectView(*values)


_VIEWS: Final = Prepared(
    lambda shape: select(*(effects.c[name] for name in _COLUMNS)).where(
        shape.among(effects.c.effect_id, "ids")
    )
)
_BY_IDENTITY: Final = Prepared(
    lambda shape: select(*(effects.c[name] for name in _COLUMNS)).where(
        effects.c.idempotency_key == shape["identity"]
    ),
    identity=ID,
)
