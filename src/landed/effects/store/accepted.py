"""Effects that an API has accepted: when following them needs an operator, and when their failure is final."""

from __future__ import annotations

from typing import Any, Final

from sqlalchemy import Select, func, select

from landed.db.connections.connection import AppConnection
from landed.db.schema.tables import attempts, reconciliations
from landed.effects.rules.contracts import Contract
from landed.effects.rules.states import EffectReason
from landed.effects.rules.transitions import may_have_forgotten_key
from landed.effects.store.records import try_transition
from landed.effects.store.restores import may_have_had_another_key
from landed.effects.store.views import EffectView
from landed.incidents import store as incidents
from landed.incidents.kinds import IncidentKind

_SILENCE_MAX_US: Final = 3_600_000_000
"""How long the lookups of an accepted effect may give no result. Its write is safe, so an outage can wait."""
_PROGRESS_MAX_US: Final = 60 * 86_400_000_000
"""How long an accepted effect may be in progress. A bank debit or a refund can take weeks."""


def is_one_operation(db: AppConnection, effect: EffectView, contract: Contract) -> bool:
    """Return whether the requests that may have reached the API count as one there, and so fail together."""
    if may_have_had_another_key(effect):
        return False
    if not may_have_forgotten_key(effect.history, contract, at_us=effect.last_started_at or 0):
        return True
    others = select(attempts.c.attempt_no).where(
        attempts.c.task_id == effect.effect_id,
        attempts.c.ended_at >= (effect.key_known_since or 0),
        attempts.c.outcome.in_(("ambiguous", "in_flight", "key_conflict", "abandoned")),
        # A restore's row stands for any number of attempts.
        (attempts.c.attempt_no < effect.attempt_no) | (attempts.c.worker == "restore"),
    )
    return db.conn.scalar(others.limit(1)) is None


def is_overdue(effect: EffectView, now_us: int) -> bool:
    """Return whether an accepted effect has been in progress for longer than any operation takes."""
    return now_us - (effect.last_started_at or now_us) >= _PROGRESS_MAX_US


def is_silent(db: AppConnection, effect: EffectView, now_us: int) -> bool:
    """Return whether an accepted effect's lookups have shown no progress for too long.

    The time counts from a check without a result, so it leaves out a period in which no worker ran.
    """
    first_silence = select_first_silence(effect.effect_id, effect.last_started_at or 0)
    return now_us - (db.conn.scalar(first_silence) or now_us) >= _SILENCE_MAX_US


def select_first_silence(effect_id: object, started_us: object) -> Select[*tuple[Any, ...]]:
    """Build the query for the time of the first check since an effect was accepted, or last made progress."""
    checks, progress = reconciliations.c, reconciliations.alias("progress").c
    progress_us = select(func.coalesce(func.max(progress.checked_at), 0)).where(
        progress.effect_id == effect_id, progress.result == "in_progress"
    )
    return select(func.min(checks.checked_at)).where(
        checks.effect_id == effect_id,
        checks.checked_at > progress_us.scalar_subquery(),
        checks.checked_at >= started_us,
    )


def record_progress(db: AppConnection, effect: EffectView, contract: Contract, now_us: int) -> None:
    """Close the incident about a missing action or lookups without a result, because the API reports progress."""
    if effect.reason == EffectReason.NEEDS_ACTION:
        if contract.lookup is not None:  # it may report a missing action as progress
            return
        try_transition(db.conn, effect, effect.state, {"reason": EffectReason.TRACKED.value})
    if not (effect.awaits_operator or is_overdue(effect, now_us)):
        incidents.close_subjects(
            db, [effect.effect_id], only=IncidentKind.UNKNOWN_OUTCOME, note="it is in progress"
        )
