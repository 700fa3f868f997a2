"""Cancelling the waiting work of one function, such as work that a bad release has enqueued.

Each item is cancelled only if the activity list offers to cancel it alone (``task_actions.py``).
"""

from __future__ import annotations

from functools import partial
from typing import Any, Final
from uuid import UUID

import msgspec
from msgspec import Struct
from sqlalchemy import Select, Subquery, select, union_all

from landed._internal.task_errors import ActionRejectedError
from landed.db.connection import AppConnection
from landed.db.tables import effects
from landed.db.tables import tasks as task_rows
from landed.effects.store import records
from landed.ops import pauses
from landed.ops.activity import Activity
from landed.ops.audit import Action, Details, perform
from landed.ops.triage import bulk, effect_actions
from landed.ops.triage.resolution import (
    REASON_MISSING,
    WHY_CHARS_MIN,
    ReasonMissingError,
    effect_targets,
)
from landed.ops.triage.task_actions import cancel_tasks, may_have_run
from landed.worker.definitions.registry import Registry
from landed.worker.store import tasks
from landed.worker.store.pauses import parse_scope, read_pauses, scope_of
from landed.worker.store.subscriptions import display_name

_UNSENT: Final = ("pending", "retry", "parked")
_SENT: Final = ("sending", "unknown", "accepted")
_CHANGED: Final = "More work has been committed than the preview showed. Review it again."
_DEBOUNCED: Final = (
    "{} is debounced, so a waiting job may also stand for a call that was made after the preview. "
    "Pause it, or cancel single jobs in the activity list."
)
_IS_DEBOUNCED: Final = (task_rows.c.kind == "job") & task_rows.c.order_key.is_not(None)


class Preview(Struct, frozen=True):
    """The unfinished work of a function, in all tenants."""

    function: str
    as_of: int
    """The time of the preview, in microseconds since the Unix epoch."""
    waiting: int
    """The most that a cancellation changes. It includes tasks that are running."""
    sent: int
    """The effects that are being sent or have no known outcome."""
    is_paused: bool


def preview(db: AppConnection, registry: Registry, name: str, as_of: int | None = None) -> Preview:
    """Count a function's work that was enqueued until the time ``as_of``, or until now.

    Raises:
        ActionRejectedError: There is no function with this name, or it has debounced jobs.
    """
    as_of = db.now_us() if as_of is None else min(as_of, db.now_us())
    names, is_paused = _find_function(db, registry, name)
    waiting = bulk.count(db, select(_select_waiting(names, as_of)))
    if db.conn.scalar(select(_select_tasks(names, as_of).where(_IS_DEBOUNCED).exists())):
        raise ActionRejectedError(_DEBOUNCED.format(name))
    sent = bulk.count(db, _select_effects(names, _SENT, as_of))
    return Preview(name, as_of, waiting, sent, is_paused)


def begin(
    db: AppConnection,
    registry: Registry,
    action: Action,
    name: str,
    as_of: int | None,
    count_max: int | None,
) -> bulk.BulkAction:
    """Record the cancellation of a preview's work, and return its pages for the caller to run.

    A repeat with the same ``action.action_id`` keeps the first call's ``as_of``. ``count_max`` is the sum of the
    preview's counts. The time alone would also cover a transaction that was still open during the preview.

    Raises:
        ReasonMissingError: The action has no reason.
        ActionRejectedError: ``preview`` rejects the function, or counts more than ``count_max``.
    """
    if len(action.reason.strip()) < WHY_CHARS_MIN:
        raise ReasonMissingError(REASON_MISSING)

    def work() -> tuple[Details, Details]:
        found = preview(db, registry, name, as_of)
        if count_max is not None and found.waiting + found.sent > count_max:
            raise ActionRejectedError(_CHANGED)
        return msgspec.to_builtins(found), {}

    result = perform(db, action, "function.cancel", f"function/{name}", work)
    seen = msgspec.convert(result.before, Preview)
    names, _ = _find_function(db, registry, name)
    return bulk.BulkAction(
        action=action,
        start=bulk.Progress(left=seen.waiting),
        subjects=_select_waiting(names, seen.as_of),
        change=partial(_cancel_page, registry, action),
        growth_max=seen.sent,  # an effect that was being sent may wait for a retry by now
        changed_message=_CHANGED,
    )


def _find_function(db: AppConnection, registry: Registry, name: str) -> tuple[list[str], bool]:
    """Return the names under which a function has stored work, and whether it is paused.

    A function that this release lacks is found by its work, as after a rollback.
    """
    shown_names = {
        function.name: display_name(function.name) if function.kind == "event" else function.name
        for function in Activity(db).functions
        if function.kind != "publication"
    }
    try:
        target, _ = pauses.find_target(db.conn, registry, "function", name)
    except ActionRejectedError:
        if name not in shown_names.values():
            raise
        target = pauses.PauseTarget("function", name, (scope_of("function", name),))
    aliases = {parse_scope(scope)[1] for scope in target.scopes}
    is_paused = not read_pauses(db.conn).keys().isdisjoint({*target.scopes, target.parent})
    return [stored for stored, shown in shown_names.items() if shown in aliases], is_paused


def _select_waiting(names: list[str], as_of: int) -> Subquery:
    return union_all(_select_tasks(names, as_of), _select_effects(names, _UNSENT, as_of)).subquery()


def _select_tasks(names: list[str], as_of: int) -> Select[Any]:
    return select(*task_rows.c["created_at", "task_id"]).where(
        task_rows.c.kind.in_(("job", "handler", "done")),
        task_rows.c.function.in_(names),
        task_rows.c.created_at <= as_of,
    )


def _select_effects(names: list[str], states: tuple[str, ...], as_of: int) -> Select[Any]:
    return select(*effects.c["created_at", "effect_id"]).where(
        effects.c.function.in_(names), effects.c.state.in_(states), effects.c.created_at <= as_of
    )


def _cancel_page(registry: Registry, action: Action, db: AppConnection, ids: list[UUID]) -> int:
    locked_effects = records.locked_views(db, ids)
    effect_ids = {effect.effect_id for effect in locked_effects}
    idle_ids = tasks.find_unlocked(db.conn, set(ids) - effect_ids)
    items = Activity(db).load([*effect_ids, *idle_ids])
    allowed_ids = {item.position.id for item in items if "cancel" in item.actions}
    task_ids = allowed_ids - effect_ids
    cancel_tasks(db, task_ids, action)
    unsent = [
        effect
        for effect in locked_effects
        if effect.effect_id in allowed_ids and not may_have_run(effect)
    ]
    if unsent:
        targets = effect_targets(db.conn, registry, unsent)
        effect_actions.cancel(db, action.for_item(unsent[0].effect_id), *targets)
    return len(task_ids) + len(unsent)
