"""Incidents for work that the running release has no function for, or cannot read."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final
from uuid import UUID

from sqlalchemy import ColumnElement, and_, exists, select, update

from landed.effects.database.session import AppConnection, uuid_text
from landed.effects.database.tables import outbox as outbox_rows
from landed.effects.database.tables import reviews as review_rows
from landed.effects.database.tables import schedule
from landed.effects.queue import outbox, reviews
from landed.effects.records.effect_view import views
from landed.effects.records.effects import effect_queue
from landed.effects.sending.executor import MISMATCH, report_undeclared
from landed.webhooks.records import names
from landed.webhooks.records.receipts import HANDLE_QUEUE

UNREADABLE: Final = "unreadable"
"""The kind of these incidents."""
GRACE_US: Final = 60_000_000
"""How long a worker of another release has to claim the work."""


def report_unclaimed(db: AppConnection, known: Collection[str], *, limit: int) -> int:
    """Open incidents for overdue work whose destination is not ``known``. Return how many were opened."""
    # A scalar subquery keeps the planner on the queue, which is small, and away from the outbox.
    destination = (
        select(outbox_rows.c.destination)
        .where(outbox_rows.c.outbox_id == schedule.c.subject_id, outbox_rows.c.state == "queued")
        .scalar_subquery()
    )
    overdue = db.conn.execute(
        select(schedule.c.subject_id, destination)
        .where(
            schedule.c.queue == HANDLE_QUEUE,
            destination.not_in([*known, ""]),
            _is_overdue_and_unreported(db, UNREADABLE),
        )
        .limit(limit)
    ).all()
    for outbox_id, found in overdue:
        name = found.removeprefix("handler:")
        error = (
            f"No running worker has {name}. Deploy a release that has it. If it was deleted on purpose, "
            f'run `landed admin remove-handler "{name}"` and discard this work.'
        )
        outbox.note_failure(db.conn, outbox_id, error, attempts=0)
        report_unrunnable(db, outbox_id, found, error)
    return len(overdue)


def report_unclaimed_effects(db: AppConnection, known: Collection[str], *, limit: int) -> int:
    """Open incidents for overdue effects whose provider is not ``known``. Return how many were opened.

    No executor of this release polls their queue. It reports unknown effects of known providers itself.
    """
    overdue = db.conn.execute(
        select(schedule.c.work_id, schedule.c.subject_id)
        .where(
            schedule.c.queue.startswith(effect_queue("")),
            schedule.c.queue.not_in([effect_queue(name) for name in known]),
            _is_overdue_and_unreported(db, MISMATCH),
        )
        .limit(limit)
    ).all()
    if not overdue:
        return 0
    for effect in views(db.conn, [row.subject_id for row in overdue]):
        report_undeclared(db, effect)
    # An executor closes the incident only if the effect was claimed before.
    db.conn.execute(
        update(schedule)
        .where(schedule.c.work_id.in_([row.work_id for row in overdue]))
        .values(claims=schedule.c.claims + 1)
    )
    return len(overdue)


def _is_overdue_and_unreported(db: AppConnection, kind: str) -> ColumnElement[bool]:
    return and_(
        schedule.c.ready_at < db.now - GRACE_US,
        schedule.c.lease_until.is_(None) | (schedule.c.lease_until < db.now),
        ~exists().where(
            reviews.IS_OPEN,
            review_rows.c.subject_id == uuid_text(db.conn, schedule.c.subject_id),
            review_rows.c.kind == kind,
            review_rows.c.state == "open",
        ),
    )


def report_unrunnable(db: AppConnection, outbox_id: UUID, destination: str, error: str) -> None:
    """Open an incident for one outbox row. All rows of one function share it."""
    reviews.open_review(
        db,
        reviews.Review(
            kind=UNREADABLE,
            subject_kind=outbox.OUTBOX,
            subject_id=str(outbox_id),
            severity="warning",
            note=f"{names.release()}: {error}",
            cause=reviews.cause_of(UNREADABLE, destination),
        ),
    )
