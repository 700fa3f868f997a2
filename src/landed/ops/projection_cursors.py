"""The stored state of each projection: its cursor, the versions that it has applied, and its lag.

``aggregates/projector.py`` applies the events. This module does not depend on the log, so that
metrics and incidents can use it.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Final, NamedTuple
from uuid import UUID

import msgspec
from sqlalchemy import delete, exists, func, select, update

from landed.db.connections.connection import AppConnection
from landed.db.connections.dialects import insert_into, is_among
from landed.db.schema.tables import incidents as incident_rows
from landed.db.schema.tables import projection_cursors, projection_versions, queues
from landed.incidents import store as incidents
from landed.incidents.kinds import IncidentKind
from landed.queue.store.pauses import scope_of

REMOVED_AT_ONCE: Final = 1000
SUBJECT_KIND: Final = "projection"
HEARTBEAT_US: Final = 10_000_000
"""How often a worker confirms that an idle projection is current."""
STALLED_US: Final = 60_000_000
"""A projection has stalled if it was neither advanced nor confirmed for this long."""
_KEYS_MAX: Final = 500


class ProjectionState(msgspec.Struct, frozen=True, kw_only=True):
    """How far a projection has read the log, and which events its tables reflect."""

    log: tuple[UUID, int] | None = None
    """The log's id and restore epoch. None until a worker has called the application's ``reset``."""
    version: int | None = None
    """The ``version`` of the projection that fills the tables. None until a release has recorded it."""
    after: int = 0
    anchor: tuple[int, str] | None = None
    """The position and identity of the last relevant entry. It shows whether a restore lost any."""
    handled: dict[str, str] = {}
    """The event types that any release handles, each with the type id of its aggregate."""
    skipped: frozenset[str] = frozenset()
    """The event types, or type ids of whole kinds of aggregates, that the cursor has passed without a function."""
    events: int = 0
    """The number of events applied since the last rebuild began."""
    events_before: int = 0
    """The number of events applied before that, as an estimate of the rebuild's size."""


class CallMark(msgspec.Struct, frozen=True):
    """The evidence that a call of a projection has begun and not ended. See ``aggregates/crash_guard.py``."""

    id: UUID | None
    """None once the crash in this call has been counted."""
    about: str
    """The event, as an incident names it."""
    deaths: int
    """The number of crashes. The name is part of the stored JSON."""


class _MarkedState(msgspec.Struct):
    """Reads the mark from a state's JSON. Progress is stored without it, which removes the mark."""

    mark: CallMark | None = None


class ProjectionCursor(NamedTuple):
    """A projection's row, as it was read at ``read_us``. Times are Unix microseconds."""

    name: str
    revision: int
    """Increases with each change of ``state``. Unlike a position, it never recurs after a rebuild."""
    state: ProjectionState
    behind_since: int | None
    """The time of the events that are being applied, or None if the projection has caught up."""
    checked_at: int
    read_us: int
    is_paused: bool
    mark: CallMark | None

    @property
    def subject(self) -> str:
        """The projection's name in incidents and in ``landed worker --queues``."""
        return queue_of(self.name)

    @property
    def is_stalled(self) -> bool:
        """Whether no worker has advanced or confirmed the projection for a minute."""
        return self.checked_at < self.read_us - STALLED_US

    @property
    def lag_s(self) -> float:
        """The seconds by which the tables may be behind the log."""
        since = self.behind_since
        if since is None and self.checked_at < self.read_us - 2 * HEARTBEAT_US:
            since = self.checked_at
        return 0.0 if since is None else max(0, self.read_us - since) / 1_000_000


class AppliedVersion(NamedTuple):
    """The newest version of an aggregate that a projection has applied."""

    version: int
    aggregate_id: str
    """The aggregate's id. It is stored because the log's entry for an erasure has only its hash."""
    tenant: str | None


def queue_of(name: str) -> str:
    """Return ``projection:NAME``, the name of a projection's worker loop."""
    return f"projection:{name}"


_IS_PAUSED: Final = exists().where(
    queues.c.queue == scope_of("projection", "") + projection_cursors.c.name,
    queues.c.paused_at.is_not(None),
)


def load_cursors(db: AppConnection, name: str | None = None) -> list[ProjectionCursor]:
    """Return the cursor of the named projection, if it has one, or of all projections."""
    query = select(projection_cursors, db.now, _IS_PAUSED).order_by(projection_cursors.c.name)
    rows = db.conn.execute(
        query if name is None else query.where(projection_cursors.c.name == name)
    )
    return [
        ProjectionCursor(
            cursor_name,
            revision,
            msgspec.json.decode(state, type=ProjectionState),
            behind_since,
            checked_at,
            read_us,
            is_paused,
            msgspec.json.decode(state, type=_MarkedState).mark,
        )
        for cursor_name, revision, state, behind_since, checked_at, read_us, is_paused in rows
    ]


def lock_cursor(db: AppConnection, name: str) -> ProjectionCursor:
    """Lock a projection's cursor until the transaction ends, and return it. Create it if necessary."""
    db.conn.execute(
        insert_into(db.conn, projection_cursors)
        .values(name=name, revision=0, state="{}", behind_since=db.now, checked_at=db.now)
        .on_conflict_do_update(
            index_elements=["name"], set_={"revision": projection_cursors.c.revision}
        )
    )
    return load_cursors(db, name)[0]


def advance(
    db: AppConnection, cursor: ProjectionCursor, state: ProjectionState, behind_since: int | None
) -> bool:
    """Store a projection's progress and close its incident, unless another process was first.

    Return whether the row was still at ``cursor.revision``. It stays locked until the commit.
    """
    encoded = msgspec.json.encode(state).decode()
    values: dict[str, object] = {
        "state": encoded,
        "behind_since": behind_since,
        "checked_at": db.now,
    }
    if state != cursor.state:
        values["revision"] = cursor.revision + 1
    if not _update(db, cursor, values):
        return False
    incidents.close_subjects(db, [cursor.subject], note="The projection continues.")
    return True


def add_definition(
    db: AppConnection, name: str, version: int, handled: Mapping[str, str]
) -> list[str]:
    """Record the event types of this release, so that other releases do not skip them.

    Nothing is recorded if another version of the projection fills the tables.

    Returns:
        The event types that the cursor has already passed. If there are any, nothing is recorded.
    """
    cursor = lock_cursor(db, name)
    state = cursor.state
    if state.version not in (None, version):
        return []
    missed = sorted(
        event_type
        for event_type, type_id in handled.items()
        if {event_type, type_id} & state.skipped
    )
    merged = msgspec.structs.replace(state, version=version, handled={**state.handled, **handled})
    if not missed and merged != state:
        encoded = msgspec.json.encode(merged).decode()
        _update(db, cursor, {"state": encoded, "revision": cursor.revision + 1})
    return missed


def request_rebuild(db: AppConnection, name: str, version: int, handled: Mapping[str, str]) -> int:
    """Make the workers reset a projection and apply the log again. Return the current time."""
    cursor = lock_cursor(db, name)
    state = ProjectionState(
        handled=dict(handled),
        version=version,
        events_before=max(cursor.state.events, cursor.state.events_before),
    )
    advance(db, cursor, state, cursor.read_us)
    return cursor.read_us


def report_stop(
    db: AppConnection, cursor: ProjectionCursor, reason: str, behind_since: int | None
) -> bool:
    """Open an incident about a projection. Return ``False`` if another process has advanced it."""
    is_current = _update(db, cursor, {"behind_since": behind_since or cursor.behind_since})
    if is_current:
        incident = incidents.NewIncident(
            kind=IncidentKind.PROJECTION_STOPPED,
            subject_kind=SUBJECT_KIND,
            subject_id=cursor.subject,
            severity="critical",
            description=reason.rstrip(". "),
            cause=incidents.cause_digest(IncidentKind.PROJECTION_STOPPED, cursor.name),
        )
        incidents.open_incident(db, incident)
    return is_current


def find_stopped(db: AppConnection) -> set[str]:
    """Return the ``subject`` of each projection about which a worker has opened an incident."""
    is_stopped = incidents.IS_OPEN, incident_rows.c.kind == IncidentKind.PROJECTION_STOPPED
    return set(db.conn.scalars(select(incident_rows.c.subject_id).where(*is_stopped)))


def remove_page(db: AppConnection, name: str) -> bool:
    """Delete some of Landed's rows about a projection, and return whether any are left. Its tables are kept."""
    cursor = lock_cursor(db, name)
    is_own = projection_versions.c.projection == name
    key = projection_versions.c.key
    page = select(key).where(is_own).order_by(key).limit(REMOVED_AT_ONCE).correlate(None)
    deletion = delete(projection_versions).where(is_own, is_among(db.conn, key, page))
    if db.conn.execute(deletion).rowcount == REMOVED_AT_ONCE:
        # The cursor is reset, so that a projection that returns after a partial removal is rebuilt.
        advance(db, cursor, ProjectionState(), cursor.read_us)
        return True
    db.conn.execute(delete(projection_cursors).where(projection_cursors.c.name == name))
    incidents.close_subjects(db, [queue_of(name)], note="The projection was removed.")
    return False


def _update(db: AppConnection, cursor: ProjectionCursor, values: Mapping[str, object]) -> bool:
    is_current = (
        projection_cursors.c.name == cursor.name,
        projection_cursors.c.revision == cursor.revision,
    )
    return (
        db.conn.execute(update(projection_cursors).where(*is_current).values(values)).rowcount == 1
    )


# --- The mark of a call


def lock_if_unchanged(db: AppConnection, cursor: ProjectionCursor, *, waits: bool = False) -> bool:
    """Lock a cursor. Return ``False`` if its revision or mark has changed, or another process has the lock."""
    query = select(projection_cursors.c.state).filter_by(name=cursor.name, revision=cursor.revision)
    state = db.conn.scalar(query.with_for_update(skip_locked=not waits))
    return state is not None and msgspec.json.decode(state, type=_MarkedState).mark == cursor.mark


def replace_mark(db: AppConnection, cursor: ProjectionCursor, mark: CallMark) -> bool:
    """Store a mark. Return ``False`` if another process has changed or locked the cursor."""
    encoded = msgspec.json.encode({**msgspec.structs.asdict(cursor.state), "mark": mark}).decode()
    return lock_if_unchanged(db, cursor) and _update(db, cursor, {"state": encoded})


def remove_mark(db: AppConnection, cursor: ProjectionCursor) -> None:
    """Remove a cursor's mark and its count of crashes, unless another process has replaced it."""
    if cursor.mark is not None and lock_if_unchanged(db, cursor, waits=True):
        _update(db, cursor, {"state": msgspec.json.encode(cursor.state).decode()})


# --- The applied version of each aggregate


def load_versions(
    db: AppConnection, name: str, keys: Collection[bytes]
) -> dict[bytes, AppliedVersion]:
    """Return what a projection has applied of the aggregates with these packed keys."""
    applied_by_key = {}
    wanted_keys = list(keys)
    columns = (
        projection_versions.c.key,
        projection_versions.c.version,
        projection_versions.c.aggregate_id,
        projection_versions.c.tenant,
    )
    for start in range(0, len(wanted_keys), _KEYS_MAX):
        is_wanted = (
            projection_versions.c.projection == name,
            projection_versions.c.key.in_(wanted_keys[start : start + _KEYS_MAX]),
        )
        for key, *applied in db.conn.execute(select(*columns).where(*is_wanted)):
            applied_by_key[bytes(key)] = AppliedVersion(*applied)
    return applied_by_key


def save_versions(
    db: AppConnection, name: str, changes: Mapping[bytes, AppliedVersion | None]
) -> None:
    """Store the applied versions by packed key. ``None`` deletes the row of an erased aggregate."""
    if erased := [key for key, applied in changes.items() if applied is None]:
        is_erased = projection_versions.c.projection == name, projection_versions.c.key.in_(erased)
        db.conn.execute(delete(projection_versions).where(*is_erased))
    rows = [
        {"projection": name, "key": key, **applied._asdict()}
        for key, applied in changes.items()
        if applied is not None
    ]
    if rows:
        statement = insert_into(db.conn, projection_versions)
        set_ = {"version": statement.excluded.version}
        db.conn.execute(
            statement.on_conflict_do_update(index_elements=["projection", "key"], set_=set_), rows
        )


def remember_tenant(tenant: str | None) -> dict[bytes, AppliedVersion]:
    """Return the entry that lets a rebuild find a tenant whose aggregates have all been erased."""
    return {f"erased/{tenant or ''}".encode(): AppliedVersion(0, "", tenant)}


def find_tenants(db: AppConnection, name: str) -> dict[str | None, bool]:
    """Return the tenants whose events a projection has applied, and whether each still has any.

    ``None`` stands for no tenant.
    """
    query = select(projection_versions.c.tenant, func.max(projection_versions.c.version)).group_by(
        projection_versions.c.tenant
    )
    rows = db.conn.execute(query.where(projection_versions.c.projection == name))
    return {tenant: version > 0 for tenant, version in rows}


def delete_versions(db: AppConnection, name: str, tenant: str | None) -> None:
    """Delete the applied versions of one tenant, in the transaction that deletes its rows."""
    db.conn.execute(
        delete(projection_versions).where(
            projection_versions.c.projection == name, projection_versions.c.tenant == tenant
        )
    )
