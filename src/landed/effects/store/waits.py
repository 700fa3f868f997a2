"""The wait before an effect's next step, and when an operator's "Try now" may shorten it.

An effect's row in ``tasks`` describes its wait in columns that only jobs use otherwise. A worker of 0.2.0
leaves them unchanged, so they count only for the attempt that they name.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from enum import StrEnum
from functools import cache, partial
from typing import Any, Final
from uuid import UUID

from sqlalchemy import ColumnElement, Row, case, func, select, update

from landed.db import key_values
from landed.db.connection import AppConnection
from landed.db.tables import lineage, tasks
from landed.effects.store.next_step import NextStep, may_be_sent, next_step
from landed.effects.store.records import EffectView, load
from landed.worker.store.claims import Claim
from landed.worker.store.pauses import read_pauses, scope_of
from landed.worker.store.tasks import NO_LEASE

_AFTER_ATTEMPT: Final = tasks.c.attempts
_KIND: Final = tasks.c.type
_RETRY_AFTER: Final = tasks.c.not_before
_PLANNED_AT: Final = tasks.c.triggered_at
"""When the step was due before an operator brought it forward."""
_SAVED_US: Final = tasks.c.delay_us
"""By how much all attempts so far were brought forward."""

_HEAD_START_US: Final = 3_000_000
"""An effect whose early attempt has failed goes later, so that bad data cannot take every probe."""
_PROBE: Final = "probe/"
_PROBE_VALID_US: Final = 60_000_000
"""An older request says nothing about the present outage."""


class Wait(StrEnum):
    """What an effect waits for."""

    BACKOFF = "backoff"
    RETRY_AFTER = "retry_after"
    LAST_ATTEMPT = "last_attempt"
    EXPIRY = "expiry"
    """The deadline passes or the idempotency key expires, so no attempt follows."""


_RUNNING: Final = "A worker is trying it at this moment."
_ONLY_OPERATOR: Final = "Landed has stopped trying, so only an operator can decide."
_OBSTACLES: Final[dict[NextStep | str, str]] = {
    NextStep.NOTHING: "It has finished.",
    NextStep.AWAIT_ATTEMPT: _RUNNING,
    NextStep.CANCEL: "It was cancelled, or its deadline has passed.",
    NextStep.PARK: _ONLY_OPERATOR,
    NextStep.REVIEW: _ONLY_OPERATOR,
    Wait.RETRY_AFTER: "The provider has asked for this wait with Retry-After.",
    Wait.LAST_ATTEMPT: "Its next attempt may be the last, so that attempt keeps its time.",
    Wait.EXPIRY: "Its deadline passes or its idempotency key expires before another attempt is due.",
}


# --- Recording a wait


def sum_saved_us(started_us: int | None) -> ColumnElement[int]:
    """Return the time that early attempts have saved, including one that began at ``started_us``."""
    saved_us = func.coalesce(_SAVED_US, 0)
    if started_us is None:
        return saved_us
    return saved_us + case((started_us < _PLANNED_AT, _PLANNED_AT - started_us), else_=0)


def to_values(
    effect: EffectView, wait: Wait, retry_after_us: int, saved_us: ColumnElement[int]
) -> dict[str, Any]:
    """Return the column values of a new wait. ``retry_after_us`` is a Unix time."""
    return {
        _AFTER_ATTEMPT.name: effect.attempt_no,
        _KIND.name: wait.value,
        _RETRY_AFTER.name: retry_after_us,
        _PLANNED_AT.name: None,
        _SAVED_US.name: saved_us,
    }


# --- Shortening it


def find_obstacles(db: AppConnection, effects: Sequence[EffectView]) -> dict[UUID, str]:
    """Return why their next step cannot be brought forward, for those of the effects that have a reason."""
    query = select(
        *tasks.c["task_id", "ready_at", "lease_token"],
        _AFTER_ATTEMPT.label("after_attempt"),
        _KIND.label("wait"),
    ).where(tasks.c.task_id.in_([effect.effect_id for effect in effects]))
    rows = {row.task_id: row for row in db.conn.execute(query)}
    if effects and db.conn.scalar(select(lineage.c.is_paused)):
        reason = "A restore or a switchover has paused all effects."
        return {effect.effect_id: reason for effect in effects}
    paused = read_pauses(db.conn)
    now_us = db.now_us()
    return {
        effect.effect_id: obstacle
        for effect in effects
        if (obstacle := _find_obstacle(effect, rows.get(effect.effect_id), paused, now_us))
    }


def _find_obstacle(
    effect: EffectView, row: Row[*tuple[Any, ...]] | None, paused: Collection[str], now_us: int
) -> str | None:
    if obstacle := _OBSTACLES.get(next_step(effect, None, now_us=now_us)):
        return obstacle
    if scope_of("function", effect.function) in paused or scope_of("api", effect.api) in paused:
        return "Its function or its API is paused. Resume that first."
    if (effect.not_before or 0) > now_us:
        return "The application has delayed it with after=."
    if row is None or row.ready_at is None:
        return "It waits for an earlier effect with its order key."
    if row.lease_token is not None:
        return _RUNNING
    is_due = row.ready_at <= now_us  # only a circuit breaker or a limit holds it back
    if row.wait is None or row.after_attempt != effect.attempt_no:
        unknown = "The reason for its wait was not recorded, as by a worker of 0.2.0, and may be a Retry-After."
        return None if is_due or not effect.attempt_no else unknown
    return None if is_due and row.wait == Wait.RETRY_AFTER else _OBSTACLES.get(row.wait)


def bring_forward(db: AppConnection, effect_ids: Collection[UUID]) -> None:
    """Make locked effects that have no obstacle due now, or when their ``Retry-After`` ends."""
    is_chosen = tasks.c.task_id.in_(effect_ids)
    least_us = db.conn.scalar(select(func.min(sum_saved_us(None))).where(is_chosen)) or 0
    start_us = db.now + case((least_us < _SAVED_US, _HEAD_START_US), else_=0)
    due_us = case((start_us < _RETRY_AFTER, _RETRY_AFTER), else_=start_us)
    db.conn.execute(
        update(tasks)
        .where(is_chosen, tasks.c.ready_at > due_us)
        .values(
            {tasks.c.ready_at: due_us, _PLANNED_AT: func.coalesce(_PLANNED_AT, tasks.c.ready_at)}
        )
    )


def put_back(db: AppConnection, claim: Claim) -> None:
    """Release an effect whose early attempt could not start, and give it its planned time again."""
    is_held = tasks.c.task_id == claim.task_id, tasks.c.lease_token == claim.token
    db.conn.execute(update(tasks).where(*is_held).values(ready_at=_PLANNED_AT, **NO_LEASE))


def is_early(claim: Claim, now_us: int) -> bool:
    """Return whether a claimed effect is due only because an operator has brought it forward."""
    return (claim.row.triggered_at or 0) > now_us


# --- Circuit breakers, which are in each worker's memory


def request_probes(db: AppConnection, effects: Sequence[EffectView]) -> None:
    """Ask every worker to let one call pass each circuit breaker, for the functions that may send these effects.

    The first attempt of another function is no probe, because a failure might leave it to an operator.
    """
    now_us = db.now_us()
    load_contract = cache(partial(load, db.conn))
    names = {
        f"{_PROBE}{effect.api}/{function}"
        for effect in effects
        if may_be_sent(effect, load_contract(effect.contract_digest), now_us)
        for function in ("", effect.function)
    }
    for name in sorted(names):
        key_values.write(db.conn, name, str(now_us))


def read_probe_request(db: AppConnection, api: str, function: str = "") -> int:
    """Return the time of a recent request for a probe by this function or else by any, or 0."""
    requested_us = int(key_values.read(db.conn, f"{_PROBE}{api}/{function}") or 0)
    return requested_us if requested_us and db.now_us() - requested_us < _PROBE_VALID_US else 0
