"""Decides when a group of incidents pages. ``Landed.on_incident`` states the rule.

When work joins an incident, the incident requests a page, with a row of ``alerts``. A delayed task of the kind
``alert`` then examines the group. If a request is due, that task delivers the *page*. Otherwise it enqueues
another task for the time of the next request.

A request and the start of an examination both lock the group's row. So an examination either sees a request, or
that request gets its own task. No transaction reads or changes all alerts of a group while it has that lock.
"""

from __future__ import annotations

import hashlib
import logging
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, Final, NamedTuple
from uuid import UUID

from msgspec import Struct, json
from sqlalchemy import (
    ColumnElement,
    Connection,
    Executable,
    Row,
    bindparam,
    case,
    delete,
    func,
    select,
    union_all,
    update,
)

from landed.db.connections.connection import AppConnection
from landed.db.schema import tables
from landed.db.schema.tables import IS_OPEN_INCIDENT, alerts, incidents, page_groups
from landed.db.statements import NUMBER, TEXT, Prepared, StatementParts
from landed.queue.store import tasks

QUEUE: Final = "alert"
WAIT_US: Final = 60_000_000
INTERVAL_US: Final = 3_600_000_000
REMINDER_US: Final = 4 * INTERVAL_US
EXAMINED_MAX: Final = 10_000
REMOVED_MAX: Final = 500
_ATTEMPT_US: Final = 30_000_000
"""Longer than the timeout of one attempt to deliver a page, so that the next page does not overlap it."""
_SAMPLED_MAX: Final = 100
_IS_DRY_RUN: Final = ContextVar("landed_is_dry_run", default=False)
_LOG: Final = logging.getLogger("landed.incidents")


class Alert(Struct, frozen=True, kw_only=True):
    """The body of an alert's task. It is logged, so it omits the description, which may quote a payload."""

    kind: str
    severity: str
    owner: str
    subject: str
    cause: str = ""
    scope: str = ""
    group_kind: str = ""
    """The kind of incident whose pages this one shares, if that differs from ``kind``."""

    @property
    def incident_id(self) -> str:
        """The id of the incident that has requested this alert."""
        return self.cause or self.subject.partition("/")[2]

    @property
    def group(self) -> str:
        """The id of the group whose incidents share their pages."""
        kind = self.group_kind or self.kind
        return _hash(f"{kind}/{self.severity}/{self.scope or self.incident_id}")


class Member(NamedTuple):
    """An incident of a group."""

    incident_id: str
    is_open: bool
    due_us: int | None
    """When a page is due for the work that no page has covered, or ``None`` without such work."""


class Page(NamedTuple):
    """A page that is being delivered."""

    group: str
    id: int
    covers_until_us: int
    incident_ids: Sequence[str]
    """The group's open incidents. Those with unpaged work lead, urgent and then newest first."""
    accepted_by: Sequence[str]
    """The hooks that have accepted this page in an earlier attempt."""


# --- Requesting a page


def schedule(
    db: AppConnection,
    alert: Alert,
    opened: Mapping[UUID, int],
    *,
    is_reopened: bool,
    is_urgent: bool,
) -> None:
    """Request a page for a new incident, or a reminder if work has joined an open one.

    Args:
        db: The connection, in the transaction that has opened the rows.
        alert: The incident's group and id.
        opened: The time of each of the new rows, by its id.
        is_reopened: An operator's retry has failed, so the incident needs an operator again.
        is_urgent: Only an operator can resolve it, so the next page prefers it to newer ones.
    """
    group = _LOCK.execute(db, group_id=alert.group).one()
    cause = alert.incident_id
    was_open = is_reopened or _WAS_OPEN.execute(db.conn, cause=cause, ids=[*opened]).scalar()
    before = _ADD.execute(db, group_id=alert.group, cause=cause, raised_at=0).one()
    values: dict[str, object] = {"requested_at": group.locked_at, "is_urgent": is_urgent}
    since_us = min(opened.values(), default=group.locked_at)
    if before.requested_at > group.covered_until:
        since_us = min(since_us, before.unpaged_since)
    values["unpaged_since"] = since_us
    is_raised = before.raised_at > group.covered_until
    is_new = not was_open or (is_reopened and not is_raised)
    if is_new:
        values["raised_at"] = group.locked_at
    db.conn.execute(_UPDATE_ALERT, values | {"its_group": alert.group, "its_cause": cause})
    reminder_us = 0 if is_new or is_raised else _reminder_us(group.covered_until)
    due_us = max(group.locked_at + WAIT_US, group.quiet_until, reminder_us)
    is_enqueued = _enqueue(db, alert, group, due_us)
    # Incidents without a cause can come in thousands, so only one that enqueues a task is logged.
    if is_new and not is_raised and (alert.cause or is_enqueued) and not _IS_DRY_RUN.get():
        _LOG.warning(
            "Incident %s has opened (%s). Unless it closes, its alert follows within %.0f s. "
            "Run `landed incidents list` to see it now.",
            cause,
            alert.kind,
            (due_us - group.locked_at) / 1_000_000,
        )


@contextmanager
def dry_running() -> Iterator[None]:
    """Log no incident within the block, because its transaction will be rolled back."""
    token = _IS_DRY_RUN.set(True)
    try:
        yield
    finally:
        _IS_DRY_RUN.reset(token)


def _reminder_us(covered_until_us: int) -> int:
    return covered_until_us and covered_until_us + REMINDER_US


def _enqueue(db: AppConnection, alert: Alert, group: Row[Any], due_us: int) -> bool:
    """Have a locked group examined at ``due_us``. Return ``False`` if a waiting task is enough."""
    # The digest changes with each page, so the last page's task does not count as waiting. That
    # task may only be retrying one hook.
    digest = _hash(f"{alert.group}/{group.page_id}")
    if _FIND_WAITING.execute(db.conn, digest=digest, due_us=due_us).first():
        return False
    task = tasks.NewTask(
        kind="alert",
        function="alerts",
        key=f"{alert.incident_id}/{db.new_id()}",
        type=alert.kind,
        body=json.encode(alert),
        due_us=due_us,
        cause_digest=digest,
    )
    tasks.add(db, [task])
    return True


# --- Paging. Each function takes its own transaction, in this order


def begin_examination(db: AppConnection, alert: Alert) -> int:
    """Wait for the group's uncommitted requests, and return a time that is after all of them."""
    group = _LOCK.execute(db, group_id=alert.group).one()
    # A migrated task may have no row in `alerts`, because the migration cannot read its body.
    raised_us = group.covered_until + 1
    _ADD.execute(db, group_id=alert.group, cause=alert.incident_id, raised_at=raised_us).one()
    return int(group.locked_at)


def list_members(db: AppConnection, group: str) -> list[Member]:
    """Return up to ``EXAMINED_MAX`` incidents of a group, in the order of a ``Page``. Nothing is locked."""
    covered = select(page_groups.c.covered_until).where(page_groups.c.group_id == group)
    covered_us: int = db.conn.execute(covered).scalar_one()
    is_unpaged = alerts.c.requested_at > covered_us
    joined_us = _oldest_row_us(alerts.c.cause, incidents.c.opened_at >= alerts.c.unpaged_since)
    # A row that reopens after an operator's retry keeps its time, so it is found by its decision.
    retried_us = _oldest_row_us(alerts.c.cause, incidents.c.decision_id.is_not(None))
    is_raised = alerts.c.raised_at > covered_us
    work_us = case((is_raised, func.coalesce(joined_us, retried_us)), (is_unpaged, joined_us))
    query = select(
        *alerts.c["cause", "raised_at"],
        (~IS_CLOSED).label("is_open"),
        work_us.label("work_us"),
    ).where(alerts.c.group_id == group)
    order = is_unpaged, is_unpaged & alerts.c.is_urgent, alerts.c.raised_at
    rows = db.conn.execute(query.order_by(*(key.desc() for key in order)).limit(EXAMINED_MAX))
    members = []
    for row in rows:
        due_us = None
        if row.work_us is not None and row.raised_at > covered_us:
            due_us = row.raised_at + WAIT_US
        elif row.work_us is not None:
            due_us = max(row.work_us + WAIT_US, _reminder_us(covered_us))
        members.append(Member(row.cause, row.is_open, due_us))
    return sorted(members, key=lambda member: member.due_us is None)


def remove_closed(db: AppConnection, group: str, incident_ids: Collection[str]) -> None:
    """Remove up to ``REMOVED_MAX`` incidents from a group, unless they have opened again."""
    _LOCK.execute(db, group_id=group).one()
    is_chosen = alerts.c.group_id == group, alerts.c.cause.in_(incident_ids)
    db.conn.execute(delete(alerts).where(*is_chosen, IS_CLOSED))


def start_page(
    db: AppConnection, alert: Alert, task_key: str, began_us: int, members: Sequence[Member]
) -> Page | None:
    """Make a task its group's page, or resume that page after a failure.

    ``began_us`` is the result of ``begin_examination``, and ``members`` are the open incidents. Return ``None``
    if no page is due.
    """
    page_id = int(_hash(task_key), 16)
    group = _LOCK.execute(db, group_id=alert.group).one()
    is_retry = group.page_id == page_id
    incident_ids = [member.incident_id for member in members]
    # If a hook has accepted the page, its retry leaves the group unchanged. A broken hook then
    # cannot keep later pages from the other hooks.
    if is_retry and group.accepted_by:
        page = Page(alert.group, page_id, 0, incident_ids, group.accepted_by.splitlines())
        return page if members else None
    quiet_until = 0 if is_retry else group.quiet_until  # no hook has accepted the page yet
    due_us = min((member.due_us for member in members if member.due_us), default=None)
    if due_us is not None and max(due_us, quiet_until) <= group.locked_at:
        until_us = group.locked_at + (_ATTEMPT_US if is_retry else INTERVAL_US)
        quiet_until = max(until_us, group.quiet_until)
        _update(db, alert.group, page_id=page_id, accepted_by="", quiet_until=quiet_until)
        return Page(alert.group, page_id, began_us, incident_ids, ())
    _update(db, alert.group, quiet_until=quiet_until)
    if due_us is not None:
        _enqueue(db, alert, group, max(due_us, quiet_until))
    return None


def record_accepted(db: AppConnection, page: Page, hook: str) -> None:
    """Record that a hook has accepted a page, which starts the group's quiet hour."""
    group = _LOCK.execute(db, group_id=page.group).one()
    _update(
        db,
        page.group,
        quiet_until=group.locked_at + INTERVAL_US,
        covered_until=max(group.covered_until, page.covers_until_us),
        accepted_by=group.accepted_by + (f"{hook}\n" if group.page_id == page.id else ""),
    )


# --- Queries


def overdue_us(db: AppConnection) -> int:
    """Return for how many microseconds the oldest undelivered alert has been due, or 0."""
    columns = tables.tasks.c
    due = select(func.coalesce(columns.not_before, columns.created_at).label("due"))
    due = due.where(columns.function == "alerts").limit(_SAMPLED_MAX)
    # Two samples are needed. The oldest alerts may all be postponed, and a failing alert may not be
    # among those that are due next.
    oldest = due.where(columns.kind == "alert", columns.state.is_not(None))
    upcoming = due.where(columns.queue == QUEUE)
    samples = oldest.order_by(columns.state, columns.task_id), upcoming.order_by(columns.ready_at)
    rows = union_all(*(select(sample.subquery()) for sample in samples)).subquery()
    return max(0, int(db.conn.scalar(select(db.now - func.min(rows.c.due))) or 0))


def is_incident_open(conn: Connection, incident_id: str) -> bool:
    """Return whether an incident has an open row, at the same cost for any number of rows."""
    return conn.scalar(select(_oldest_row_us(incident_id))) is not None


def has_joined_since(conn: Connection, incident_id: str, since_us: int) -> bool:
    """Return whether an incident's newest row is from after that time, and no operator is retrying it."""
    is_member = IS_OPEN_INCIDENT, incidents.c.cause.between(incident_id, incident_id)
    order = incidents.c.cause.desc(), incidents.c.opened_at.desc()  # as in `_oldest_row_us`
    query = select(*incidents.c["state", "opened_at"]).where(*is_member).order_by(*order)
    newest = conn.execute(query.limit(1)).first()
    return newest is not None and newest.state == "open" and newest.opened_at > since_us


def _oldest_row_us(cause: object, *conditions: ColumnElement[bool]) -> ColumnElement[int]:
    """Return a subquery for the time of an incident's oldest open row."""
    query = select(incidents.c.opened_at).where(
        IS_OPEN_INCIDENT, incidents.c.cause.between(cause, cause), *conditions
    )
    # Only the index of causes has this order, so PostgreSQL uses it. With `=` instead of BETWEEN,
    # it would ignore the cause in the order, and scan the table for a large incident.
    return query.order_by(*incidents.c["cause", "opened_at"]).limit(1).scalar_subquery()


IS_CLOSED: Final = _oldest_row_us(alerts.c.cause).is_(None)
"""The condition that a row of ``alerts`` belongs to an incident that has closed."""


def _update(db: AppConnection, group: str, **values: object) -> None:
    db.conn.execute(update(page_groups).where(page_groups.c.group_id == group).values(**values))


def _hash(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:15]  # as a number, it fits a BIGINT


def _build_lock(parts: StatementParts) -> Executable:
    """Create or lock a group's row, and return it."""
    last_us = page_groups.c.locked_at
    upsert = parts.insert(page_groups, locked_at=parts.now).on_conflict_do_update(
        index_elements=["group_id"],
        set_={"locked_at": case((last_us < parts.now, parts.now), else_=last_us + 1)},
    )
    return upsert.returning(*page_groups.c)


def _build_add(parts: StatementParts) -> Executable:
    """Create an incident's row unless it exists, and return its times."""
    upsert = parts.insert(alerts, requested_at=parts["raised_at"]).on_conflict_do_update(
        index_elements=["group_id", "cause"], set_={"raised_at": alerts.c.raised_at}
    )
    return upsert.returning(*alerts.c["raised_at", "requested_at", "unpaged_since"])


def _build_was_open(parts: StatementParts) -> Executable:
    is_earlier = ~parts.among(incidents.c.incident_id, "ids")
    return select(_oldest_row_us(parts["cause"], is_earlier).is_not(None))


def _build_find_waiting(parts: StatementParts) -> Executable:
    columns = tables.tasks.c
    return (
        select(columns.key)
        .where(
            columns.cause_digest.between(parts["digest"], parts["digest"]),
            columns.ready_at <= parts["due_us"],
            # A claimed task may already have examined its group.
            columns.lease_token.is_(None),
            parts.with_fresh_plan("digest"),
        )
        .order_by(columns.cause_digest)  # selects its index, as in `_oldest_row_us`
        .limit(1)
    )


_LOCK: Final = Prepared(_build_lock, group_id=TEXT)
_ADD: Final = Prepared(_build_add, group_id=TEXT, cause=TEXT, raised_at=NUMBER)
_UPDATE_ALERT: Final = update(alerts).where(
    alerts.c.group_id == bindparam("its_group"), alerts.c.cause == bindparam("its_cause")
)
_WAS_OPEN: Final = Prepared(_build_was_open, cause=TEXT)
_FIND_WAITING: Final = Prepared(_build_find_waiting, digest=TEXT, due_us=NUMBER)
