"""Opens and closes incidents, in the transaction that causes them.

An incident closes when its subject no longer needs attention, whether or not an operator acted.
"""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Final
from uuid import UUID

from sqlalchemy import ColumnElement, Connection, Executable, case, false, select, update

from landed.base.redaction import prepare_error
from landed.db.connections.connection import AppConnection
from landed.db.schema.tables import IS_OPEN_INCIDENT, incidents
from landed.db.schema.types import PAYLOAD_TEXT, to_storable
from landed.db.statements import FLAG, ID, TEXT, BulkStatement, Prepared, StatementParts
from landed.incidents import alerts
from landed.incidents.kinds import IncidentKind
from landed.queue.store import claims, tasks
from landed.queue.store.subscriptions import display_name

DEFAULT_OWNER: Final = "installation"
"""The stored owner of an incident whose source has no ``owner=``, or that has no source."""
IS_OPEN: Final = IS_OPEN_INCIDENT
REPLACED_NOTE: Final = "now: "
"""Begins the note of an incident that another one has replaced. That one's description follows."""
ITEM: Final = "item."
"""With a row's id, this prefix addresses one subject of an incident as if it were an incident itself."""
NO_OPERATOR: Final = "the application"
"""The ``closed_by`` of an incident that ended without a decision."""
_PAGE: Final = 500


@dataclass(frozen=True, slots=True, kw_only=True)
class NewIncident:
    """The details of a new incident, which is a problem that needs an operator's attention.

    An event, effect or job has at most one open incident of each kind.
    """

    kind: IncidentKind
    subject_kind: str
    subject_id: str
    severity: str
    """``warning`` or ``critical``."""
    description: str
    owner: str = DEFAULT_OWNER
    cause: str = ""
    """A ``cause_digest``. Incidents that share it are listed and resolved together."""
    scope: str = ""
    """The API, route, outbox or source whose incidents of this kind and severity share their pages."""
    group_kind: str = ""
    """The kind of incident whose pages this one shares, if that differs from ``kind``."""
    is_urgent: bool = True
    """``False`` if Landed is still retrying. A page lists the urgent incidents first."""
    follows_retry: bool = False
    """Whether an operator's retry of the subject has failed. The incident then pages as a new one."""
    is_known: bool = False
    """Whether an operator's own action has opened the incident, which then pages nobody."""


def cause_digest(*parts: str) -> str:
    """Hash strings that describe a failure's cause into an id of 12 hexadecimal digits.

    Incidents with the same id, such as failures on one line of a function, are grouped together.
    """
    return hashlib.sha256("\n".join(parts).encode()).hexdigest()[:12]


def belongs_to(id: str) -> ColumnElement[bool]:
    """Return an SQL condition for the rows of an incident: those of a cause, or one ``ITEM``."""
    if not id.startswith(ITEM):
        return incidents.c.cause == id
    try:
        return incidents.c.incident_id == UUID(id.removeprefix(ITEM))
    except ValueError:
        return false()


def open_incident(db: AppConnection, incident: NewIncident) -> bool:
    """Open an incident about an event, effect or job, and enqueue an alert for operators.

    No second incident is opened if the item already has an open one of the same kind.

    Return ``True`` if the incident is new, or if it was reopened because a retry failed.
    """
    return open_incidents(db, incident, [incident.subject_id])


def open_incidents(db: AppConnection, incident: NewIncident, subject_ids: Sequence[str]) -> bool:
    """Do what ``open_incident`` does for several subjects, with one insert and at most one alert."""
    description = prepare_error(incident.description)
    # A task waits for one reason at a time, so its incidents of other kinds are closed.
    if incident.subject_kind == tasks.TASK:
        close_subjects(
            db, subject_ids, note=f"{REPLACED_NOTE}{description}"[:2000], except_kind=incident.kind
        )
    new_ids = [db.new_id() for _ in subject_ids]
    rows = [
        {
            "incident_id": new_id,
            "kind": str(incident.kind),
            "subject_kind": incident.subject_kind,
            "subject_id": subject_id,
            "cause": incident.cause or subject_id,
            "severity": incident.severity,
            "owner": incident.owner,
            "description": to_storable(description[:2000]),
        }
        for new_id, subject_id in zip(new_ids, subject_ids, strict=True)
    ]
    opened = dict(_OPEN.run_returning(db, rows))
    if opened and not incident.is_known:
        alert = alerts.Alert(
            kind=str(incident.kind),
            severity=incident.severity,
            owner=incident.owner,
            subject=f"{incident.subject_kind}/{incident.subject_id}",
            cause=incident.cause,
            scope=incident.scope,
            group_kind=incident.group_kind,
        )
        added = {id: opened[id] for id in new_ids if id in opened}
        is_reopened = incident.follows_retry or len(added) < len(opened)
        alerts.schedule(db, alert, added, is_reopened=is_reopened, is_urgent=incident.is_urgent)
    return bool(opened)


def _build_open(parts: StatementParts) -> Executable:
    statement = parts.insert(incidents, opened_at=parts.now)
    return statement.on_conflict_do_update(
        index_elements=[incidents.c.subject_id, incidents.c.kind],
        index_where=IS_OPEN,
        set_={
            "state": "open",
            "description": statement.excluded.description,
            "cause": statement.excluded.cause,
            # If the cause has changed, the time is reset, since no operator has seen the row there.
            "opened_at": case(
                (incidents.c.cause == statement.excluded.cause, incidents.c.opened_at),
                else_=statement.excluded.opened_at,
            ),
        },
        where=incidents.c.state == "retrying",
    ).returning(incidents.c.incident_id, incidents.c.opened_at)


_OPEN: Final = BulkStatement(
    _build_open,
    incident_id=ID,
    description=PAYLOAD_TEXT,
    **dict.fromkeys(("kind", "subject_kind", "subject_id", "cause", "severity", "owner"), TEXT),
)


def is_open(conn: Connection, *, kind: str, subject_id: str) -> bool:
    """Return whether an event, effect or job has an open incident of this kind."""
    rows = conn.execute(
        select(incidents.c.incident_id).where(
            IS_OPEN, incidents.c.kind == kind, incidents.c.subject_id == subject_id
        )
    )
    return rows.first() is not None


def age_us(db: AppConnection, subject_id: UUID, kind: str) -> int | None:
    """Return how long a subject's incident of this kind has been open, or ``None`` if it has none."""
    conditions = IS_OPEN, incidents.c.kind == kind, incidents.c.subject_id == str(subject_id)
    return db.conn.scalar(select(db.now - incidents.c.opened_at).where(*conditions))


def mark_retrying(conn: Connection, subject_ids: Collection[UUID], decision_id: UUID) -> None:
    """Mark the incidents of the given events, effects or jobs as being retried by an operator.

    The incidents close when the retry succeeds.
    """
    for page in _pages(subject_ids):
        conn.execute(
            update(incidents)
            .where(IS_OPEN, incidents.c.subject_id.in_(page))
            .values(state="retrying", decision_id=decision_id)
        )


def leave_other_group(db: AppConnection, subject_id: UUID, kind: str, cause: str) -> bool:
    """Close a subject's incident of this kind if it has another cause. Return whether one must be opened.

    Moving the row instead would keep its time, so an operator's earlier decision about the new group
    would cover a subject that the operator has not seen.
    """
    current = _CURRENT.execute(db.conn, subject=str(subject_id), kind=kind).first()
    if current is not None and current.cause != cause:
        close_subjects(db, [subject_id], only=kind, note="replaced by a new incident")
    return current != (cause, "open")


_CURRENT: Final = Prepared(
    lambda parts: select(*incidents.c["cause", "state"]).where(
        IS_OPEN, incidents.c.subject_id == parts["subject"], incidents.c.kind == parts["kind"]
    ),
    subject=TEXT,
    kind=TEXT,
)


def transfer(conn: Connection, copies: Mapping[UUID, UUID], decision_id: UUID) -> None:
    """Move effects' open incidents to the effects that retry them. ``copies`` maps old to new."""
    new_ids = {str(id): str(copy) for id, copy in copies.items()}
    new_id = case(new_ids, value=incidents.c.subject_id)
    conn.execute(
        update(incidents)
        .where(IS_OPEN, incidents.c.subject_id.in_(new_ids))
        .values(subject_id=new_id, state="retrying", decision_id=decision_id)
    )


def close_subject(
    db: AppConnection, *, subject_id: UUID | str, by: str = "", note: str = ""
) -> int:
    """Close the open incidents of one event, effect or job. See ``close_subjects``."""
    return close_subjects(db, [subject_id], by=by, note=note)


def close_subjects(
    db: AppConnection,
    subject_ids: Collection[UUID | str],
    *,
    by: str = "",
    note: str = "",
    except_kind: str = "",
    only: str | Sequence[str] | None = None,
) -> int:
    """Close the open incidents of several events, effects or jobs, and return how many were closed.

    Args:
        db: The connection, in a transaction.
        subject_ids: The ids of the events, effects or jobs.
        by: The operator's name. Empty if the application resolved the incidents.
        note: The reason for closing them.
        except_kind: A kind of incident to leave open. Ignored if ``only`` is given.
        only: The only kinds of incident to close. ``None`` closes all kinds.
    """
    kinds = [only] if isinstance(only, str) else [except_kind] if only is None else only
    chosen = {"kinds": (*kinds,), "is_listed": only is not None}
    close = partial(_CLOSE.execute, db, by=by or NO_OPERATOR, note=note or "resolved", **chosen)
    return sum(close(subjects=(*page,)).rowcount for page in _pages(subject_ids))


def _build_close(parts: StatementParts) -> Executable:
    is_chosen = incidents.c.kind.in_(parts["kinds"]) == parts["is_listed"]
    return (
        update(incidents)
        .where(IS_OPEN, incidents.c.subject_id.in_(parts["subjects"]), is_chosen)
        .values(closed_by=parts["by"], closed_at=parts.now, resolution_note=parts["note"])
        .values(state="closed")
    )


_CLOSE: Final = Prepared(
    _build_close, subjects=TEXT, kinds=TEXT, is_listed=FLAG, by=TEXT, note=PAYLOAD_TEXT
)


def has_open(db: AppConnection, subject_id: UUID) -> bool:
    """Return whether a subject has an open incident. This is cheaper than an empty ``UPDATE``."""
    return _FIRST_OPEN.execute(db, subject=str(subject_id)).first() is not None


_FIRST_OPEN: Final = Prepared(
    lambda parts: select(incidents.c.kind).where(
        IS_OPEN, incidents.c.subject_id == parts["subject"]
    ),
    subject=TEXT,
)


def _pages(subject_ids: Collection[UUID | str]) -> list[list[str]]:
    texts = [str(subject_id) for subject_id in subject_ids]
    return [texts[start : start + _PAGE] for start in range(0, len(texts), _PAGE)]


# --- Tasks that cannot run in this process

_KEY_RECHECK_US: Final = 60_000_000
"""The delay until the next check for the key."""


def wait_for_key(db: AppConnection, claim: claims.Claim, why: str) -> None:
    """Postpone an effect or a message by a minute and open an incident, because its encryption key is missing.

    It runs once the key is configured.
    """
    kind = "effect" if claim.row.kind == "effect" else tasks.TASK
    if kind == tasks.TASK:
        tasks.record_failure(db.conn, claim.task_id, why, attempts=0)
    claims.requeue(db, claim, delay_us=_KEY_RECHECK_US)
    open_incident(
        db,
        NewIncident(
            kind=IncidentKind.NO_KEY,
            subject_kind=kind,
            subject_id=str(claim.task_id),
            severity="critical",
            description=why,
            cause=cause_digest(IncidentKind.NO_KEY, kind, why),
        ),
    )


def close_unrunnable(db: AppConnection, task: tasks.TaskRow) -> None:
    """Close the incidents about a missing key or function, after an attempt that has not finished its task."""
    if task.last_error is not None:
        kinds = IncidentKind.NO_KEY, IncidentKind.UNREGISTERED, IncidentKind.UNREADABLE
        close_subjects(db, [task.task_id], only=kinds, note="it has run again")


def unregistered_cause(stored_name: str) -> str:
    """Return the id of a missing function's incident. All event types of a handler share it."""
    return cause_digest(IncidentKind.UNREGISTERED, display_name(stored_name))


def is_unregistered(conn: Connection, stored_name: str) -> bool:
    """Return whether ``report_unregistered`` has an open incident for a function."""
    return alerts.is_incident_open(conn, unregistered_cause(stored_name))


def find_unregistered(conn: Connection, task_ids: Collection[UUID]) -> set[UUID]:
    """Return those of the tasks that ``report_unregistered`` has added to an open incident."""
    query = select(*incidents.c["subject_id", "kind", "state"])
    rows = conn.execute(query.where(incidents.c.subject_id.in_(list(map(str, task_ids)))))
    return {
        UUID(row.subject_id)
        for row in rows
        if (row.kind, row.state) == (IncidentKind.UNREGISTERED, "open")
    }


def report_unregistered(
    db: AppConnection,
    task_ids: Sequence[UUID],
    stored_name: str,
    error: str,
    *,
    is_known: bool = False,
) -> None:
    """Add one or more tasks to the incident of a function that no running worker has.

    Each task gets a row, because a worker closes it by the task's id.
    """
    tasks.record_unrunnable(db.conn, task_ids, error)
    incident = NewIncident(
        kind=IncidentKind.UNREGISTERED,
        subject_kind=tasks.TASK,
        subject_id=str(task_ids[0]),
        severity="warning",
        description=error,
        cause=unregistered_cause(stored_name),
        is_known=is_known,
    )
    open_incidents(db, incident, list(map(str, task_ids)))
