"""The audit log of operator actions and payload access.

Actions obey the table of an effect's moves and the states of outbox and quarantine; there is no "set
state". The action id makes each idempotent: a repeat changes nothing and answers as the first did.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from typing import Final, NamedTuple
from uuid import UUID, uuid5

from sqlalchemy import Connection, RowMapping, select

from landed._internal.keys import StoredPayload, get_encryption_keys, readable
from landed._internal.task_errors import ActionRejectedError, RetryTransactionError
from landed.db.connection import AppConnection, insert_into
from landed.db.tables import audit_log, effects, payloads, quarantine
from landed.inbox import quarantine as quarantined_events
from landed.inbox import runs
from landed.inbox.classification import SourceConfig
from landed.inbox.receipts import Routes
from landed.ops import invariants
from landed.worker import incidents
from landed.worker import queue as task_queue

# --- What people do, each a row: who, when, what, why, and what it changed (rule H42).

Details = Mapping[str, object]


@dataclass(frozen=True, slots=True, kw_only=True)
class Action:
    """Who acts and why. ``action_id`` is the caller's own key for this act."""

    action_id: UUID
    actor: str
    reason: str


class ActionResult(NamedTuple):
    """What an action changed. ``is_repeat``: it was done before, and nothing happened now."""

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
    """Do something once, and write down that it was done; in one transaction.

    Args:
        verb: of the closed list, ``effect.cancel`` for example.
        subject: what it is done to.
        work: does it, and says what was before and what is after.

    Raises:
        ActionRejectedError: who or why is missing, the id belongs to another act, or ``work`` says
            which state it found and what would make it possible.
        RetryTransactionError: the same act ran at the same time; run the transaction again.
    """
    if not action.reason.strip() or not action.actor.strip():
        raise ActionRejectedError("say who and why: both are kept with every action")
    known = find_same(db.conn, action.action_id, verb, subject)
    if known is not None:
        return ActionResult(json.loads(known["before"]), json.loads(known["after"]), is_repeat=True)
    try:
        before, after = work()
    except ActionRejectedError:
        if find(db.conn, action.action_id) is not None:
            # The same act was committed while this one waited: run again, and find it done.
            raise _at_the_same_time(action) from None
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
        raise _at_the_same_time(action)
    return ActionResult(before, after)


def _at_the_same_time(action: Action) -> RetryTransactionError:
    return RetryTransactionError(f"action {action.action_id} was done at the same time")


def find(conn: Connection, action_id: UUID) -> RowMapping | None:
    """One action as it was written down."""
    return (
        conn.execute(select(audit_log).where(audit_log.c.action_id == action_id)).mappings().first()
    )


def find_same(conn: Connection, action_id: UUID, verb: str, subject: str) -> RowMapping | None:
    """The same act as it was written down.

    Raises:
        ActionRejectedError: the id belongs to another act, whose answer is no answer to this one.
    """
    known = find(conn, action_id)
    if known is not None and (known["action"], known["subject"]) != (verb, subject):
        raise ActionRejectedError(
            f"action {action_id} was {known['action']} of {known['subject']}; give this one "
            "an id of its own"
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
    """``quarantine.release``: see ``quarantine.release``."""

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
            "handlings": [str(handling) for handling in released.handlings],
        }

    return perform(db, action, "quarantine.release", f"receipt/{receipt_id}", work)


def release_previewed(
    db: AppConnection,
    action: Action,
    *,
    source_config: SourceConfig,
    reason: str | None,
    digest: bytes,
    routes: Routes,
) -> ActionResult:
    """``quarantine.release_all``: release exactly the set that was looked at, or nothing (rule H43).

    Raises:
        ActionRejectedError: the set changed since its preview, or one of it is still not acceptable.
    """

    def work() -> tuple[Details, Details]:
        found = quarantined_events.preview(db.conn, source_config.namespace, reason=reason)
        if found.digest != digest:
            raise ActionRejectedError(
                f"the set changed since it was looked at: it has {len(found.receipt_ids)} events now; "
                "look at it again"
            )
        for receipt_id in found.receipt_ids:
            quarantined_events.release(
                db,
                receipt_id,
                by=action.actor,
                why=action.reason,
                source_config=source_config,
                routes=routes,
            )
        return {"open": len(found.receipt_ids)}, {"released": len(found.receipt_ids)}

    subject = f"quarantine/{source_config.namespace}/{digest.hex()[:16]}"
    return perform(db, action, "quarantine.release_all", subject, work)


def reject_quarantine(db: AppConnection, action: Action, receipt_id: UUID) -> ActionResult:
    """``quarantine.reject``: the event is never handled."""

    def work() -> tuple[Details, Details]:
        quarantined_events.reject(db, receipt_id, by=action.actor, why=action.reason)
        return {"decision": "open"}, {"decision": "rejected"}

    return perform(db, action, "quarantine.reject", f"receipt/{receipt_id}", work)


def resume_queue(db: AppConnection, action: Action, queue: str) -> ActionResult:
    """``queue.resume``: a queue that was stopped is worked on again."""

    def work() -> tuple[Details, Details]:
        why = task_queue.pause_reason_of(db.conn, queue)
        if not task_queue.resume(db.conn, queue):
            raise ActionRejectedError(f"cannot resume {queue}: it is not stopped")
        incidents.close_subject(db, subject_id=queue, by=action.actor, note=action.reason)
        return {"stopped_because": why}, {"stopped_because": None}

    return perform(db, action, "queue.resume", f"queue/{queue}", work)


def resume_run(db: AppConnection, action: Action, replay_id: UUID) -> ActionResult:
    """``replay.resume``: a paused run goes on."""

    def work() -> tuple[Details, Details]:
        run = runs.load(db.conn, replay_id)
        if run["state"] != "paused":
            raise ActionRejectedError(
                f"cannot resume: run {replay_id} is {run['state']}; only a paused run is resumed"
            )
        runs.start(db, replay_id)
        return {"state": "paused", "because": run["pause_reason"]}, {"state": "running"}

    return perform(db, action, "replay.resume", f"run/{replay_id}", work)


def rebuild_schedule(db: AppConnection, action: Action) -> ActionResult:
    """``queue.rebuild``: see ``rebuild.rebuild_schedule``."""

    def work() -> tuple[Details, Details]:
        rebuilt = invariants.rebuild_schedule(db)
        return {}, dict(rebuilt._asdict())

    return perform(db, action, "queue.rebuild", "schedule", work)


# --- Looks at contents: each is written down with who, when and which (rule H44), and can be listed.

REVEAL: Final = "payload.reveal"
"""A content was shown."""
TIMELINE: Final = "payload.timeline"
"""A story was shown, whose errors may quote a content. Written down where contents are encrypted."""
_CONTENTS: Final = {
    "receipt": (
        (payloads.c.receipt_id, payloads.c.body),
        (quarantine.c.receipt_id, quarantine.c.payload),
    ),
    "effect": ((effects.c.effect_id, effects.c.payload), (effects.c.effect_id, effects.c.result)),
}

KINDS: Final = tuple(_CONTENTS)
"""What has contents of its own."""


def reveal(db: AppConnection, action: Action, kind: str, id: UUID) -> list[bytes]:
    """``payload.reveal``: the contents of a receipt, or of an effect with its answer; erased ones are left out.

    Raises:
        PayloadUnreadableError: a key is missing.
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


def audit_timelines(db: AppConnection, action: Action, told: Mapping[UUID, str]) -> None:
    """``payload.timeline``: a person reads these stories, by id and kind."""
    if get_encryption_keys().newest is None:
        return
    for id, kind in told.items():
        own = uuid5(action.action_id, f"story/{id}")
        one = Action(action_id=own, actor=action.actor, reason=action.reason)
        perform(db, one, TIMELINE, f"{kind}/{id}", lambda: ({}, {}))


def looks(conn: Connection, ids: Collection[UUID] | None, *, limit: int) -> list[RowMapping]:
    """Who looked at what, the newest first; of some subjects only, if ids are given."""
    query = select(audit_log).where(audit_log.c.action.in_([REVEAL, TIMELINE]))
    if ids is not None:
        subjects = [f"{kind}/{id}" for kind in (*_CONTENTS, "outbox") for id in ids]
        query = query.where(audit_log.c.subject.in_(subjects))
    return list(conn.execute(query.order_by(audit_log.c.at.desc()).limit(limit)).mappings())
