"""The requests for an action that needs two operators. See ``Landed(second_operator=True)``.

A request is a record in the audit log, and lists the rows of the incident that its operator chose. It
cannot be used twice, because the action closes those rows.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from typing import Final, NamedTuple
from uuid import uuid5

from sqlalchemy import Connection, select

from landed.db import migrations
from landed.db.connection import AppConnection
from landed.db.tables import audit_log, incidents
from landed.ops.audit import Action, details_of, perform
from landed.worker.incidents import IS_OPEN
from landed.worker.registry import Registry

NEEDS_DASHBOARD: Final = (
    "This action can repeat a payment, and the application sets second_operator=True. Two operators "
    "must choose it in the dashboard, because a command cannot authenticate them."
)
_VALID_US: Final = 86_400_000_000
_OPTION: Final = "second_operator"
"""The entry of ``meta`` with the option of the release that started last."""


def store_option(conn: Connection, registry: Registry) -> None:
    """Store the application's ``second_operator``, for commands that have only the database."""
    if _is_stored(conn) != registry.needs_second_operator:
        migrations.write(conn, _OPTION, "on" if registry.needs_second_operator else "off")


def are_required(conn: Connection, registry: Registry | None) -> bool:
    """Return whether the given application, or the release that started last, requires two operators."""
    return (registry is not None and registry.needs_second_operator) or _is_stored(conn)


def _is_stored(conn: Connection) -> bool:
    return migrations.read(conn, _OPTION) == "on"


class Request(NamedTuple):
    """One operator's request for an action on an incident."""

    by: str
    action: str
    reason: str
    items: frozenset[str]
    """The ids of the incident's rows. An incident without rows has its own id instead."""


def request(db: AppConnection, action: Action, cause: str, do: str, items: Collection[str]) -> None:
    """Record that an operator requests the action ``do`` for some items of the incident ``cause``."""
    own = replace(action, action_id=uuid5(action.action_id, "request"))
    details = {"action": do, "items": sorted(items)}
    perform(db, own, "approval.request", f"approval/{cause}", lambda: ({}, details))


def list_pending(db: AppConnection, cause: str) -> list[Request]:
    """Return the requests of the last 24 hours, oldest first, each with its items that are still open."""
    query = select(audit_log).where(
        audit_log.c.subject == f"approval/{cause}", audit_log.c.at > db.now - _VALID_US
    )
    if not (rows := db.conn.execute(query.order_by(audit_log.c.at)).all()):
        return []
    members = select(incidents.c.incident_id).where(IS_OPEN, incidents.c.cause == cause)
    still_open = frozenset({cause, *map(str, db.conn.scalars(members))})
    found = {}
    for row in rows:
        details = details_of(row.after)
        if items := still_open.intersection(details.get("items", ())):
            one = Request(row.actor, details["action"], row.reason, items)
            found[one.by, one.action, items] = one
    return list(found.values())


def find_approvers(db: AppConnection, actor: str, cause: str, do: str) -> dict[str, str]:
    """Return the other operator who has requested the action ``do``, by the id of each item."""
    return {
        item: one.by
        for one in list_pending(db, cause)
        if one.action == do and one.by.casefold() != actor.casefold()
        for item in one.items
    }
