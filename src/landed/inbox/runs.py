"""Runs: labelled, approved, rate-limited batches of events.

A run never bypasses anything: its items go through the functions of live traffic, and are counted in
the transaction that keeps them.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final
from uuid import UUID

from sqlalchemy import Connection, RowMapping, insert, select, update

from landed._internal.fingerprint import Json, canonical_json, fingerprint_raw
from landed._internal.task_errors import (
    ActionRejectedError,
    ApprovalMissingError,
    CeilingReachedError,
)
from landed.db.connection import AppConnection, is_postgres
from landed.db.tables import replays
from landed.inbox.receipts import ConflictingReceipt, DuplicateReceipt, ReceiptResult

BACKFILL: Final = "backfill"
REPROCESS: Final = "reprocess"
RERUN: Final = "rerun"
_MILLI: Final = 1000
_MILLITOKEN_US: Final = 1000
"""At one token a second, one thousandth of it takes a thousand microseconds."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Ceilings:
    """What a run may do at most; None: no bound."""

    events: int | None = None
    receipts: int | None = None
    effects: int | None = None
    quarantines: int | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class RunPlan:
    """What a run would do. Its digest is what a person approves; another plan needs another one."""

    kind: str
    """``backfill``: events from outside that we may not have; ``reprocess``: events that were set aside;
    ``rerun``: events that were handled."""
    label: str
    namespace: str
    source: str
    selection: Mapping[str, Json] = field(default_factory=dict)
    ceilings: Ceilings = field(default_factory=Ceilings)
    rate_per_s: float | None = None
    """Items a second over all workers, with bursts of one second."""
    is_stale_approved: bool = False
    """Old attempt times pass, marked as such. A signature that does not verify never does."""
    is_sensitive: bool = False
    """Another person than the requester must approve it."""

    def declaration(self) -> bytes:
        """The plan as canonical bytes."""
        bounds = self.ceilings
        return canonical_json(
            {
                "kind": self.kind,
                "label": self.label,
                "namespace": self.namespace,
                "source": self.source,
                "selection": dict(self.selection),
                "ceilings": [bounds.events, bounds.receipts, bounds.effects, bounds.quarantines],
                "rate_per_s": self.rate_per_s,
                "is_stale_approved": self.is_stale_approved,
                "is_sensitive": self.is_sensitive,
            }
        )

    def digest(self) -> bytes:
        """SHA-256 over the plan, 32 bytes."""
        return fingerprint_raw(self.declaration()).digest


def create(db: AppConnection, plan: RunPlan, *, by: str, why: str) -> UUID:
    """Write down a run as a draft. It does nothing before it is approved."""
    if plan.kind not in (BACKFILL, REPROCESS, RERUN):
        raise ActionRejectedError(f"a run is {BACKFILL}, {REPROCESS} or {RERUN}, not {plan.kind!r}")
    replay_id = db.new_id()
    at = db.now
    db.conn.execute(
        insert(replays).values(
            replay_id=replay_id,
            requested_by=by,
            reason=_stated(why),
            state="draft",
            created_at=at,
            changed_at=at,
            **_planned(plan),
        )
    )
    return replay_id


def approve(db: AppConnection, replay_id: UUID, *, by: str, plan_digest: bytes) -> None:
    """Approve exactly the plan with this digest (rule H29).

    Raises:
        ApprovalMissingError: the plan is another one, or its requester may not approve it.
        ActionRejectedError: it is not a draft.
    """
    run = load(db.conn, replay_id)
    if run["plan_digest"] != plan_digest:
        raise ApprovalMissingError(
            f"the plan of run {replay_id} is {run['plan_digest'].hex()[:16]} now; look at it again"
        )
    if json.loads(run["plan"])["is_sensitive"] and by == run["requested_by"]:
        raise ApprovalMissingError(
            f"{run['namespace']} is sensitive: another person than {by} must approve the run"
        )
    _change(db, replay_id, frm=("draft",), to="approved", approved_by=by, verb="be approved")


def start(db: AppConnection, replay_id: UUID) -> None:
    """Let an approved or paused run go on.

    Raises:
        ApprovalMissingError: it is not approved.
        ActionRejectedError: it is over.
    """
    if load(db.conn, replay_id)["state"] == "draft":
        raise ApprovalMissingError(f"run {replay_id} is a draft: it must be approved first")
    _change(
        db,
        replay_id,
        frm=("approved", "paused", "running"),
        to="running",
        pause_reason=None,
        verb="start",
    )


def for_workers(conn: Connection, namespaces: Sequence[str]) -> Sequence[RowMapping]:
    """Runs that are approved or go on, and read no file; the oldest first."""
    found = select(replays).where(
        replays.c.state.in_(("approved", "running")),
        replays.c.kind != BACKFILL,
        replays.c.namespace.in_(namespaces),
    )
    return conn.execute(found.order_by(replays.c.created_at)).mappings().all()


def begin(db: AppConnection, replay_id: UUID) -> None:
    """Let an approved run begin; no other, for it may have been paused since it was looked at."""
    db.conn.execute(
        update(replays)
        .where(replays.c.replay_id == replay_id, replays.c.state == "approved")
        .values(state="running", changed_at=db.now)
    )


def pause(db: AppConnection, replay_id: UUID, *, because: str) -> bool:
    """Stop a run until it is started again. Returns whether it was running."""
    paused = db.conn.execute(
        update(replays)
        .where(replays.c.replay_id == replay_id, replays.c.state == "running")
        .values(state="paused", pause_reason=because[:500], changed_at=db.now)
    )
    return paused.rowcount == 1


def pause_all(db: AppConnection, *, because: str) -> int:
    """Stop every running run, until it is started again; returns how many went."""
    paused = db.conn.execute(
        update(replays)
        .where(replays.c.state == "running")
        .values(state="paused", pause_reason=because[:500], changed_at=db.now)
    )
    return paused.rowcount


def complete(db: AppConnection, replay_id: UUID) -> None:
    """Note that every item was taken."""
    _change(db, replay_id, frm=("running",), to="completed", verb="be completed")


def abort(db: AppConnection, replay_id: UUID, *, because: str) -> None:
    """Give a run up for good; what it did stays, labelled."""
    _change(
        db,
        replay_id,
        frm=("draft", "approved", "running", "paused"),
        to="aborted",
        pause_reason=because[:500],
        verb="be aborted",
    )


def load(conn: Connection, replay_id: UUID) -> RowMapping:
    """One run as it stands.

    Raises:
        ActionRejectedError: there is none.
    """
    row = conn.execute(select(replays).where(replays.c.replay_id == replay_id)).mappings().first()
    if row is None:
        raise ActionRejectedError(f"there is no run {replay_id}")
    return row


def selection_of(run: RowMapping) -> Mapping[str, Json]:
    """Which events a run takes, as its plan says."""
    selection: Mapping[str, Json] = json.loads(run["plan"])["selection"]
    return selection


def all_runs(conn: Connection, *, limit: int = 100) -> list[RowMapping]:
    """Runs, the newest first."""
    return list(
        conn.execute(select(replays).order_by(replays.c.created_at.desc()).limit(limit)).mappings()
    )


def take_tokens(db: AppConnection, replay_id: UUID, *, wanted: int) -> int:
    """Take leave for so many items from the run's bucket; returns how many were given.

    The bucket lives in the database and is shared by all workers; a restart does not refill it. It
    holds one second's worth at most, and starts empty.
    """
    statement = select(
        replays.c.state,
        replays.c.rate_millitokens,
        replays.c.bucket_millitokens,
        replays.c.bucket_at,
        db.now.label("at"),
    ).where(replays.c.replay_id == replay_id)
    if is_postgres(db.conn.dialect):
        statement = statement.with_for_update()
    row = db.conn.execute(statement).one()
    if row.state != "running":
        return 0
    if row.rate_millitokens is None:
        return wanted
    passed_us = 0 if row.bucket_at is None else max(0, row.at - row.bucket_at)
    gained = passed_us * row.rate_millitokens // (_MILLI * _MILLITOKEN_US)
    held = min(max(row.rate_millitokens, _MILLI), row.bucket_millitokens + gained)
    given = min(wanted, held // _MILLI)
    db.conn.execute(
        update(replays)
        .where(replays.c.replay_id == replay_id)
        .values(bucket_millitokens=held - given * _MILLI, bucket_at=row.at)
    )
    return int(given)


def count_items(
    db: AppConnection,
    replay_id: UUID,
    *,
    cursor_from: int,
    cursor_to: int,
    taken: Sequence[ReceiptResult],
    rejected: int = 0,
) -> None:
    """Count items and move the cursor, in the transaction that keeps them (rule H30).

    Args:
        db: the transaction of ``receipts.store_receipts``.
        replay_id: whose items they are.
        cursor_from: where the caller read from: another worker's progress refuses it.
        cursor_to: the first item that is still to be taken.
        taken: what ``receipts.store_receipts`` returned.
        rejected: items refused before receipt.

    Raises:
        CeilingReachedError: roll back, then pause the run.
        ActionRejectedError: the run does not run, or another worker moved its cursor.
    """
    tally = tally_of(taken)
    counted = db.conn.execute(
        update(replays)
        .where(
            replays.c.replay_id == replay_id,
            replays.c.state == "running",
            replays.c.cursor == cursor_from,
        )
        .values(
            cursor=cursor_to,
            accepted=replays.c.accepted + tally["accepted"],
            duplicates=replays.c.duplicates + tally["duplicates"],
            ignored=replays.c.ignored + tally["ignored"],
            quarantined=replays.c.quarantined + tally["quarantined"],
            conflicts=replays.c.conflicts + tally["conflicts"],
            rejected=replays.c.rejected + rejected,
            changed_at=db.now,
        )
        .returning(
            replays.c.accepted,
            replays.c.ignored,
            replays.c.quarantined,
            replays.c.events_max,
            replays.c.receipts_max,
            replays.c.quarantines_max,
        )
    ).first()
    if counted is None:
        raise ActionRejectedError(
            f"run {replay_id} does not run, or its cursor is not {cursor_from}"
        )
    receipts_made = counted.accepted + counted.ignored + counted.quarantined
    for name, done, most in (
        ("events", cursor_to, counted.events_max),
        ("receipts", receipts_made, counted.receipts_max),
        ("quarantines", counted.quarantined, counted.quarantines_max),
    ):
        if most is not None and done > most:
            raise CeilingReachedError(
                f"run {replay_id} may have {most} {name}; this would be {done}"
            )


def tally_of(taken: Sequence[ReceiptResult]) -> dict[str, int]:
    """Count what became of items, in the words of a run's counters."""
    tally = dict.fromkeys(("accepted", "duplicates", "ignored", "quarantined", "conflicts"), 0)
    for item in taken:
        if isinstance(item, DuplicateReceipt):
            tally["duplicates"] += 1
        elif isinstance(item, ConflictingReceipt):
            tally["conflicts"] += 1
        else:
            tally[item.disposition] += 1
    return tally


def _planned(plan: RunPlan) -> dict[str, object]:
    return {
        "kind": plan.kind,
        "label": plan.label,
        "namespace": plan.namespace,
        "source": plan.source,
        "plan": plan.declaration().decode(),
        "plan_digest": plan.digest(),
        "events_max": plan.ceilings.events,
        "receipts_max": plan.ceilings.receipts,
        "effects_max": plan.ceilings.effects,
        "quarantines_max": plan.ceilings.quarantines,
        "rate_millitokens": None if plan.rate_per_s is None else int(plan.rate_per_s * _MILLI),
    }


def _change(
    db: AppConnection,
    replay_id: UUID,
    *,
    frm: tuple[str, ...],
    to: str,
    verb: str,
    **values: object,
) -> None:
    changed = db.conn.execute(
        update(replays)
        .where(replays.c.replay_id == replay_id, replays.c.state.in_(frm))
        .values(state=to, changed_at=db.now, **values)
    )
    if changed.rowcount != 1:
        raise _refused(db.conn, replay_id, verb)


def _refused(conn: Connection, replay_id: UUID, verb: str) -> ActionRejectedError:
    return ActionRejectedError(
        f"run {replay_id} is {load(conn, replay_id)['state']}: it cannot {verb}"
    )


def _stated(why: str) -> str:
    if not why.strip():
        raise ActionRejectedError("say why: a reason is kept with every run")
    return why
