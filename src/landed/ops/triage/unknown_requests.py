"""Incidents for the idempotency keys whose request has an unknown outcome, grouped by route and error.

A request never writes an incident, since it may have crashed. A sweep compares the unresolved keys with
the open incidents instead. An incident's row holds only the key's digest and the route. The caller and the
path are read from the key's row when they are shown, so erasing them there leaves no copy.
"""

from __future__ import annotations

import logging
import re
from collections import defaultdict
from collections.abc import Collection, Sequence
from typing import Any, Final

from sqlalchemy import ColumnElement, Connection, Row, except_, exists, func, select

from landed._internal.errors import StorageError
from landed.db import key_values, migrations, saved_clock
from landed.db.connection import AppConnection, is_postgres
from landed.db.database import Database
from landed.db.tables import incidents
from landed.idempotency.records import is_unresolved
from landed.idempotency.tables import TABLES, keys
from landed.worker.store.incidents import (
    IS_OPEN,
    NewIncident,
    close_subjects,
    open_incident,
)

KIND: Final = "unknown_request"
REQUEST: Final = "request"
"""The kind of the subject, whose id is the ``request_id`` in the client's error."""
_NAME: Final = re.compile(rf"(?:{REQUEST}/(?=.{{12}}$)|(?:{REQUEST}/)?(?=.{{64}}$))([0-9a-f]+)")
_COLUMNS: Final = [column for column in keys.columns if column is not keys.c.outcome]
_ALERT_AGAIN_US: Final = 3_600_000_000
_BATCH: Final = 200
_BATCHES_MAX: Final = 10
"""The rest is left to the next sweep, so that a page still loads after a flood of errors."""
_IS_REPORTED: Final = IS_OPEN & (incidents.c.kind == KIND)
_OUT_OF_DATE: Final = "The incidents of requests with an unknown outcome may be out of date: %s"
_LOG: Final = logging.getLogger("landed")


def name_of(id: str) -> str:
    """Return the name under which operators see a request, such as ``request/5f0c2a9be317``."""
    return f"{REQUEST}/{id[:12]}"


def find_incidents(conn: Connection, text: str) -> Sequence[Row[Any]]:
    """Return the open incident rows of the request that has this name or this full id."""
    if (match := _NAME.fullmatch(text.strip())) is None:
        return ()
    is_named = incidents.c.subject_id.startswith(match[1])
    return conn.execute(select(incidents).where(_IS_REPORTED, is_named)).all()


def find_keys(conn: Connection, text: str) -> Sequence[Row[Any]]:
    """Return the rows of the keys that have this name or this full id, in any state."""
    match = _NAME.fullmatch(text.strip())
    if match is None or not migrations.read_version(conn, TABLES):
        return ()
    lowest = bytes.fromhex(match[1])
    highest = bytes.fromhex(match[1].ljust(64, "f"))
    query = select(*_COLUMNS).where(keys.c.key_digest.between(lowest, highest))
    return conn.execute(query).all()


def load(
    conn: Connection, ids: Collection[str], *, is_locking: bool = False
) -> dict[str, Row[Any]]:
    """Return the rows of those keys that are still unresolved, by id."""
    query = select(*_COLUMNS).where(is_unresolved(conn)).order_by(keys.c.key_digest)
    if is_locking:
        query = query.with_for_update()
    digests = sorted(map(bytes.fromhex, ids))
    rows = {}
    for start in range(0, len(digests), _BATCH):
        page = digests[start : start + _BATCH]
        for row in conn.execute(query.where(keys.c.key_digest.in_(page))):
            rows[row.key_digest.hex()] = row
    return rows


def count(conn: Connection) -> int:
    """Return the number of unresolved keys, whether or not they have an incident yet."""
    query = select(func.count()).select_from(keys).where(is_unresolved(conn))
    return conn.execute(query).scalar_one() if migrations.read_version(conn, TABLES) else 0


async def sweep(database: Database) -> int:
    """Open and close the incidents of unresolved keys, and return how many changed.

    It writes only if there is a change. A failure is logged, so that a standby or a role that only reads
    can still list the other incidents.
    """
    changed = 0
    try:
        while changed < _BATCH * _BATCHES_MAX and any(await database.read(_find_changes)):
            changed += max(1, await database.transact(_apply_changes))
    except StorageError as e:
        _LOG.warning(_OUT_OF_DATE, e)
    return changed


def sweep_sync(database: Database) -> None:
    """Open and close incidents like ``sweep``, and block."""
    changed = 0
    try:
        while changed < _BATCH * _BATCHES_MAX and any(database.read_sync(_find_changes)):
            changed += max(1, database.transact_sync(_apply_changes))
    except StorageError as e:
        _LOG.warning(_OUT_OF_DATE, e)


def _find_changes(db: AppConnection) -> tuple[Sequence[str], Sequence[str]]:
    """Return the ids of some keys that lack an incident, and of some that no longer need theirs."""
    conn = db.conn
    if not migrations.read_version(conn, TABLES):
        return (), ()
    # With the cause, so that a slow request moves to the group of the error in which it ends.
    unresolved = select(_id_of_key(conn), keys.c.cause).where(is_unresolved(conn))
    reported = select(incidents.c.subject_id, incidents.c.cause).where(_IS_REPORTED)
    return (
        conn.scalars(except_(unresolved, reported).limit(_BATCH)).all(),
        conn.scalars(except_(reported, unresolved).limit(_BATCH)).all(),
    )


def _id_of_key(conn: Connection) -> ColumnElement[str]:
    if is_postgres(conn.dialect):
        return func.pg_catalog.encode(keys.c.key_digest, "hex")
    return func.lower(func.hex(keys.c.key_digest))


def _apply_changes(db: AppConnection) -> int:
    new, ended = _find_changes(db)
    failures = _find_reported_failures(db)
    close_subjects(db, ended, only=KIND, note="the request has ended")
    # Only a worker sends alerts. Without one, an alert would wait, and be reported as overdue work.
    has_worker = key_values.read(db.conn, saved_clock.NEWEST) is not None
    for id, row in sorted(load(db.conn, new).items(), key=lambda item: item[1].recorded_at):
        # One outage raises several kinds of error, which should alert once together.
        has_other_group = bool(failures[row.route] - {row.cause})
        incident = NewIncident(
            kind=KIND,
            subject_kind=REQUEST,
            subject_id=id,
            severity="critical",
            description=row.route,
            cause=row.cause,
            is_known=not has_worker or has_other_group,
        )
        open_incident(db, incident)
        if row.token is None:
            failures[row.route].add(row.cause)
    return len(new) + len(ended)


def _find_reported_failures(db: AppConnection) -> defaultdict[str, set[str]]:
    """Return the causes of the recent open incidents, by route.

    A request that may still be running does not count, because its incident can close by itself.
    """
    is_reported = exists().where(_IS_REPORTED, incidents.c.subject_id == _id_of_key(db.conn))
    has_failed = keys.c.token.is_(None) & (keys.c.unknown_at > db.now - _ALERT_AGAIN_US)
    query = select(*keys.c["route", "cause"]).where(is_unresolved(db.conn), has_failed, is_reported)
    failures = defaultdict(set)
    for route, cause in db.conn.execute(query.distinct()):
        failures[route].add(cause)
    return failures
