"""Changes that the application makes to an enqueued effect, in its own transaction."""

from __future__ import annotations

from sqlalchemy import update

from landed.effects.database.session import AppConnection
from landed.effects.database.tables import effects as effect_rows
from landed.effects.errors import EffectInProgressError, NotReplaceableError
from landed.effects.queue import reviews, schedule
from landed.effects.records import effects, settle
from landed.effects.records.effect_view import EffectView, moved, view, view_by_key
from landed.effects.rules.states import TERMINAL, EffectState

_WAITING = (EffectState.PENDING, EffectState.RETRY)


def reschedule(db: AppConnection, recipient: str, name: str, key: str, *, after_us: int) -> bool:
    """Set the time of the next attempt. Return ``False`` if the effect is not waiting for one."""
    effect = _locked(db, recipient, name, key)
    if effect is None or effect.state not in _WAITING:
        return False
    if not moved(db.conn, effect, effect.state, {"not_before": db.now + after_us}):
        return False
    queue = effects.effect_queue(recipient)
    schedule.move(
        db, kind=effects.EFFECT, subject_id=effect.effect_id, queue=queue, delay_us=after_us
    )
    return True


def replace(db: AppConnection, old_key: str, request: effects.EffectRequest) -> effects.EffectRef:
    """Cancel an effect and enqueue another in its place, so that at most one of them is executed.

    Raises:
        EffectInProgressError: The old effect is being sent, or its outcome is unknown.
        NotReplaceableError: It does not exist, was executed, or already has another replacement.
        PayloadMismatchError: The new key is in use with other arguments.
    """
    recipient, name = request.recipient, request.effect_type
    old = _locked(db, recipient, name, old_key)
    existing = view_by_key(db, recipient, name, request.effect_key)
    prefix = f"{name} {old_key!r} cannot be replaced:"
    if old is None:
        raise NotReplaceableError(f"{prefix} no effect has this key.")
    if existing is not None and old.superseded_by == existing.effect_id:
        return effects.request(db, request)
    if existing is not None:
        raise NotReplaceableError(
            f"{prefix} the key {request.effect_key!r} is in use. A replacement needs a new key, such as "
            'one with a revision number: key="{order}/{revision}".'
        )
    if old.superseded_by is not None:
        raise NotReplaceableError(f"{prefix} it already has a replacement. Replace that one.")
    if old.state is EffectState.CONFIRMED or old.is_contradicted or old.is_given_up:
        raise NotReplaceableError(
            f"{prefix} it was, or may have been, executed. To execute another one, omit replaces=."
        )
    if old.state not in (*TERMINAL, *_WAITING, EffectState.PARKED):
        raise EffectInProgressError(
            f"{prefix} it is {old.state.value} and may have been executed. Wait for its result."
        )
    settle.cancel(db, recipient, name, old_key)
    reviews.close_subject(db, subject_id=old.effect_id, note="replaced")
    return effects.revise(db, old.effect_id, request)


def _locked(db: AppConnection, recipient: str, name: str, key: str) -> EffectView | None:
    """Read an effect, and keep workers from changing it until the transaction ends."""
    found = view_by_key(db, recipient, name, key)
    if found is None:
        return None
    # An update, because SQLite has no FOR UPDATE and its driver begins a transaction only to write.
    is_it = effect_rows.c.effect_id == found.effect_id
    db.conn.execute(update(effect_rows).where(is_it).values(reason=effect_rows.c.reason))
    return view(db.conn, found.effect_id)
