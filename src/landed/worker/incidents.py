"""Opens and closes incidents, in the transaction that causes them.

A row ends when its subject needs nobody any more, however that came about: not when a
person pressed a button.
"""

from __future__ import annotations

import hashlib
import json
import os
from collections.abc import Collection
from dataclasses import dataclass
from typing import Final
from uuid import UUID

from sqlalchemy import (
    ColumnElement,
    Connection,
    case,
    literal_column,
    select,
    update,
)

from landed.db.connection import AppConnection, insert_into
from landed.db.tables import alerts, incidents
from landed.db.types import storable
from landed.worker import queue, tasks

# --- What needs a person, one row a subject, and the alert that tells of it; both commit with their cause.

ALERT_QUEUE = "alert"
IS_OPEN: Final[ColumnElement[bool]] = incidents.c.state != literal_column("'closed'")
"""In the words of the indexes, or SQLite does not use them."""
_PAGE: Final = 500
_QUIET_US: Final = 3_600_000_000


@dataclass(frozen=True, slots=True, kw_only=True)
class NewIncident:
    """Something that needs a person. One may be open per kind and subject."""

    kind: str
    subject_kind: str
    subject_id: str
    severity: str
    """``warning`` or ``critical``."""
    description: str
    owner: str = "installation"
    cause: str = ""
    """What it has in common with others that one decision ends (``cause_digest``); empty: it stands alone."""
    is_known: bool = False
    """A person is at it already: no alert."""


def cause_digest(*parts: str) -> str:
    """Name what many subjects have in common, such as a function and the line where it fails."""
    return hashlib.sha256("\n".join(parts).encode()).hexdigest()[:12]


def open_incident(db: AppConnection, review: NewIncident) -> bool:
    """Ask for a person and raise the alert, unless the subject has one already.

    Repeats of one cause join one alert, raised again at 1, 10, 100, ....

    Returns whether it is news: new, or the work was done again and failed again.
    """
    if review.subject_kind == tasks.OUTBOX:  # work waits for one reason at a time
        id, why = review.subject_id, f"now: {review.description}"[:2000]
        close_subjects(db, [id], note=storable(why), but=review.kind)
    at = db.now
    statement = insert_into(db.conn, incidents).values(
        incident_id=db.new_id(),
        kind=review.kind,
        subject_kind=review.subject_kind,
        subject_id=review.subject_id,
        cause=review.cause or review.subject_id,
        severity=review.severity,
        owner=review.owner,
        description=storable(review.description[:2000]),
        opened_at=at,
    )
    opened = db.conn.execute(
        statement.on_conflict_do_update(
            index_elements=[incidents.c.subject_id, incidents.c.kind],
            index_where=IS_OPEN,
            set_={
                "state": "open",
                "description": statement.excluded.description,
                "cause": statement.excluded.cause,
            },
            where=incidents.c.state == "retrying",
        ).returning(incidents.c.incident_id)
    ).first()
    if opened is None:
        return False
    if not review.is_known:
        _enqueue_alert(db, review)
    return True


def is_open(conn: Connection, *, kind: str, subject_id: str) -> bool:
    """Whether a person is asked about this already."""
    found = conn.execute(
        select(incidents.c.incident_id).where(
            IS_OPEN, incidents.c.kind == kind, incidents.c.subject_id == subject_id
        )
    )
    return found.first() is not None


def mark_retrying(conn: Connection, subject_ids: Collection[UUID], decision_id: UUID) -> None:
    """A person had the work of these subjects done again: it is over when the work is."""
    for page in _pages(subject_ids):
        conn.execute(
            update(incidents)
            .where(IS_OPEN, incidents.c.subject_id.in_(page))
            .values(state="retrying", decision_id=decision_id)
        )


def regroup(conn: Connection, subject_ids: Collection[UUID], cause: str) -> None:
    """List the open reviews of these subjects under one cause."""
    for page in _pages(subject_ids):
        conn.execute(
            update(incidents).where(IS_OPEN, incidents.c.subject_id.in_(page)).values(cause=cause)
        )


def transfer(conn: Connection, subject_id: UUID, to: UUID, decision_id: UUID) -> None:
    """Likewise, where the work is another subject's now: what becomes of that one ends it."""
    conn.execute(
        update(incidents)
        .where(IS_OPEN, incidents.c.subject_id == str(subject_id))
        .values(subject_id=str(to), state="retrying", decision_id=decision_id)
    )


def close_subject(
    db: AppConnection, *, subject_id: UUID | str, by: str = "", note: str = ""
) -> int:
    """A subject needs nobody any more; see ``close_subjects``."""
    return close_subjects(db, [subject_id], by=by, note=note)


def close_subjects(
    db: AppConnection,
    subject_ids: Collection[UUID | str],
    *,
    by: str = "",
    note: str = "",
    but: str = "",
    only: str | None = None,
) -> int:
    """These subjects need nobody any more; returns how many reviews that ends.

    Args:
        db: inside the transaction that brings it about.
        subject_ids: theirs.
        by: the person who decided it; empty: it came about by itself.
        note: why.
        but: a kind that stays open.
        only: the one kind to close; ``None`` closes all.
    """
    is_chosen = incidents.c.kind != but if only is None else incidents.c.kind == only
    return sum(
        db.conn.execute(
            update(incidents)
            .where(IS_OPEN, incidents.c.subject_id.in_(page), is_chosen)
            .values(
                state="closed",
                closed_by=by or "the program",
                closed_at=db.now,
                resolution_note=note or "it is over",
            )
        ).rowcount
        for page in _pages(subject_ids)
    )


def _pages(subject_ids: Collection[UUID | str]) -> list[list[str]]:
    texts = [str(subject_id) for subject_id in subject_ids]
    return [texts[start : start + _PAGE] for start in range(0, len(texts), _PAGE)]


def _enqueue_alert(db: AppConnection, review: NewIncident) -> None:
    at = db.now
    key = f"{review.kind}/{review.owner}/{review.cause}"
    # "critical" sorts before "warning": a joined alert keeps the worse of the two.
    is_worse = alerts.c.severity > review.severity
    is_news = is_worse | (alerts.c.last_at < at - _QUIET_US)
    count, severity = db.conn.execute(
        insert_into(db.conn, alerts)
        .values(dedupe_key=key, severity=review.severity, first_at=at, last_at=at, count=1)
        .on_conflict_do_update(
            index_elements=["dedupe_key"],
            set_={
                "last_at": at,
                # Worse than before, or after a quiet time: it is raised anew, with a count from 1.
                "count": case((is_news, 1), else_=alerts.c.count + 1),
                "severity": case((is_worse, review.severity), else_=alerts.c.severity),
            },
        )
        .returning(alerts.c.count, alerts.c.severity)
    ).one()
    if str(count).rstrip("0") != "1":
        return
    # Alerts leave the installation, so this one names and counts: the review's note may quote a payload.
    tasks.add(
        db,
        [
            tasks.OutboxMessage(
                kind="alert",
                destination="alerts",
                message_id=f"{key}/{count}/{db.new_id()}",
                cause_kind="review",
                cause_id=None,
                type=review.kind,
                body=json.dumps(
                    {
                        "kind": review.kind,
                        "severity": severity,
                        "owner": review.owner,
                        "subject": f"{review.subject_kind}/{review.subject_id}",
                        "count": count,
                    },
                    ensure_ascii=False,
                ).encode(),
                queue=ALERT_QUEUE,
            )
        ],
    )


# --- Work whose payload cannot be read: it waits for the key, and a person is asked for it.

NO_KEY: Final = "no_key"
"""The kind of its review."""
_LATER_US: Final = 60_000_000
"""How long until it is looked at again."""


def wait_for_key(db: AppConnection, claim: queue.Claim, why: str) -> None:
    """Put claimed work off; it goes on by itself once the program has the key."""
    if claim.kind == tasks.OUTBOX:
        tasks.record_failure(db.conn, claim.subject_id, why, attempts=0)
    queue.requeue(db, claim, delay_us=_LATER_US)
    open_incident(
        db,
        NewIncident(
            kind=NO_KEY,
            subject_kind=claim.kind,
            subject_id=str(claim.subject_id),
            severity="critical",
            description=why,
            cause=cause_digest(NO_KEY, claim.kind, why),
        ),
    )


UNREADABLE: Final = "unreadable"
"""The kind of the incident about a task that the running release cannot run."""


def report_unrunnable(db: AppConnection, outbox_id: UUID, destination: str, error: str) -> None:
    """Open an incident for a task that this release cannot run. The tasks of one function are grouped."""
    name = os.environ.get("LANDED_RELEASE")
    open_incident(
        db,
        NewIncident(
            kind=UNREADABLE,
            subject_kind=tasks.OUTBOX,
            subject_id=str(outbox_id),
            severity="warning",
            description=f"{f'release {name}' if name else 'the application'}: {error}",
            cause=cause_digest(UNREADABLE, destination),
        ),
    )
