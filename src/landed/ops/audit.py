"""The audit log of operator actions and payload access.

An action can only make a valid state transition of an effect, a task or a quarantined event. Its id
is an idempotency key, so a retry changes nothing and returns the first result.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from typing import Any, Final, NamedTuple
from uuid import UUID, uuid5

from sqlalchemy import Connection, RowMapping, select

from landed._internal.keys import StoredPayload, get_encryption_keys, readable
from landed._internal.task_errors import ActionRejectedError, RetryTransactionError
from landed.db.connection import AppConnection, insert_into
from landed.db.tables import audit_log, effects, receipts
from landed.inbox import quarantine as quarantined_events
from landed.inbox.classification import SourceConfig
from landed.inbox.receipts import Routes
from landed.worker.store.tasks import all_tasks

# --- Operator actions (rule H42)

Details = Mapping[str, object]


@dataclass(frozen=True, slots=True, kw_only=True)
class Action:
    """Who performs an operator action and why, as recorded in the audit log.

    ``action_id`` is an idempotency key: repeating an action with the same id changes nothing.
    """

    action_id: UUID
    actor: str
    reason: str


class ActionResult(NamedTuple):
    """The affected record's state before and after an operator action, as in the audit log.

    ``is_repeat`` is true if the action had already been performed and was not run again.
    """

    before: Details
    after: Details
    is_repeat: bool = False


def perform(
    db: AppConnection,
    action: Action,
    verb: str,
    subject: str,
    work: Callable[[], tuple[Details, Details]],
) -> ActionResult:
    """Perform an operator's action, and write its audit record in the same transaction.

    If ``action.action_id`` is already in the audit log, return the recorded result instead.

    Args:
        verb: The action's name, such as ``effect.cancel``.
        subject: The action's target, such as ``effect/<id>``.
        work: A function that performs the action, and returns the target's state before and
            after.

    Raises:
        ActionRejectedError: The actor or reason is empty, the action id was used for a different
            action, or ``work`` rejects the target's current state.
        RetryTransactionError: The same action ran concurrently. Retry the transaction.
    """
    if not action.reason.strip() or not action.actor.strip():
        raise ActionRejectedError("An action needs an actor and a reason for the audit log.")
    known = find_same(db.conn, action.action_id, verb, subject)
    if known is not None:
        return ActionResult(details_of(known["before"]), details_of(known["after"]), is_repeat=True)
    try:
        before, after = work()
    except ActionRejectedError:
        if find(db.conn, action.action_id) is not None:
            # A concurrent duplicate has committed. The retry returns its result.
            raise _concurrent_error(action) from None
        raise
    written = db.conn.execute(
        insert_into(db.conn, audit_log)
        .values(
            action_id=action.action_id,
            actor=action.actor,
            action=verb,
            subject=subject,
            reason=action.reason,
            before=json.dumps(before),
            after=json.dumps(after),
            at=db.now,
        )
        .on_conflict_do_nothing()
        .returning(audit_log.c.action_id)
    ).first()
    if written is None:
        raise _concurrent_error(action)
    return ActionResult(before, after)


def details_of(stored: str) -> Mapping[str, Any]:
    """Parse the ``before`` or ``after`` of an audit record. It is empty if it has been erased."""
    details: Mapping[str, Any] = json.loads(stored or "{}")
    return details


def _concurrent_error(action: Action) -> RetryTransactionError:
    return RetryTransactionError(f"Action {action.action_id} was performed concurrently.")


def find(conn: Connection, action_id: UUID) -> RowMapping | None:
    """Return an action's audit record, or ``None`` if there is none."""
    return (
        conn.execute(select(audit_log).where(audit_log.c.action_id == action_id)).mappings().first()
    )


def find_same(conn: Connection, action_id: UUID, verb: str, subject: str) -> RowMapping | None:
    """Return the audit record of the operator action ``action_id``, or ``None`` if there is none.

    Raises:
        ActionRejectedError: ``action_id`` was already used with a different ``verb`` or
            ``subject``.
    """
    known = find(conn, action_id)
    if known is not None and (known["action"], known["subject"]) != (verb, subject):
        raise ActionRejectedError(
            f"Action id {action_id} was already used for {known['action']} on "
            f"{known['subject']}. Use a new id."
        )
    return known


def release_quarantine(
    db: AppConnection,
    action: Action,
    receipt_id: UUID,
    *,
    source_config: SourceConfig,
    routes: Routes,
) -> ActionResult:
    """Pass a quarantined event to its handlers.

    The action is recorded in the audit log as ``quarantine.release``.
    """

    def work() -> tuple[Details, Details]:
        released = quarantined_events.release(
            db,
            receipt_id,
            by=action.actor,
            why=action.reason,
            source_config=source_config,
            routes=routes,
        )
        return {"decision": "open"}, {
            "decision": "released",
            "handlings": [str(task_id) for task_id in released.task_ids],
        }

    return perform(db, action, "quarantine.release", f"receipt/{receipt_id}", work)


def reject_quarantine(db: AppConnection, action: Action, receipt_id: UUID) -> ActionResult:
    """Permanently reject a quarantined event.

    The action is recorded in the audit log as ``quarantine.reject``.
    """

    def work() -> tuple[Details, Details]:
        quarantined_events.reject(db, receipt_id, by=action.actor, why=action.reason)
        return {"decision": "open"}, {"decision": "rejected"}

    return perform(db, action, "quarantine.reject", f"receipt/{receipt_id}", work)


# --- Payload access (rule H44)

REVEAL: Final = "payload.reveal"
"""The audit action for showing a payload."""
TIMELINE: Final = "payload.timeline"
"""The audit action for showing a timeline, whose errors may quote a payload."""
AGGREGATE: Final = "aggregate"
"""The kind of subject whose payloads are in the event log."""
_CONTENTS: Final = {
    "receipt": ((receipts.c.receipt_id, receipts.c.body),),
    "effect": ((effects.c.effect_id, effects.c.payload), (effects.c.effect_id, effects.c.result)),
    "task": ((all_tasks.c.task_id, all_tasks.c.body),),
}

KINDS: Final = tuple(_CONTENTS)
"""The kinds of subjects that have payloads."""


def reveal(db: AppConnection, action: Action, kind: str, id: UUID) -> list[bytes]:
    """Return decrypted payloads for an operator to view, and record the access in the audit log.

    ``kind`` is ``receipt`` for a received event's body, ``effect`` for an effect's arguments and
    result, or ``task`` for a job's arguments or a message's body. Erased payloads are omitted.

    Raises:
        PayloadUnreadableError: An encryption key is missing.
    """
    found: list[bytes] = []

    def work() -> tuple[Details, Details]:
        for column, content in _CONTENTS[kind]:
            stored: StoredPayload | None = db.conn.execute(
                select(content).where(column == id)
            ).scalar()
            if (read := readable(stored)) is not None:
                found.append(read)
        return {}, {"bytes": sum(map(len, found))}

    own = Action(
        action_id=uuid5(action.action_id, str(id)), actor=action.actor, reason=action.reason
    )
    perform(db, own, REVEAL, f"{kind}/{id}", work)
    return found


def audit_timelines(db: AppConnection, action: Action, timelines: Mapping[UUID, str]) -> None:
    """Record in the audit log that an operator viewed the timelines of events, effects or jobs.

    ``timelines`` maps each item's id to its kind. Views are audited because error messages in a
    timeline may quote a payload. Nothing is recorded unless payload encryption is configured.
    """
    if get_encryption_keys().newest is None:
        return
    for id, kind in timelines.items():
        own = uuid5(action.action_id, f"timeline/{id}")
        one = Action(action_id=own, actor=action.actor, reason=action.reason)
        perform(db, one, TIMELINE, f"{kind}/{id}", lambda: ({}, {}))


def list_payload_access(
    conn: Connection, ids: Collection[UUID] | None, *, limit: int
) -> list[RowMapping]:
    """Return the audit records of payload access, newest first, optionally only for ``ids``."""
    query = select(audit_log).where(audit_log.c.action.in_([REVEAL, TIMELINE]))
    if ids is not None:
        subjects = [f"{kind}/{id}" for kind in (*KINDS, AGGREGATE) for id in ids]
        query = query.where(audit_log.c.subject.in_(subjects))
    return list(conn.execute(query.order_by(audit_log.c.at.desc()).limit(limit)).mappings())
