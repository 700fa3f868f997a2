"""The database's history of restores, and the evidence that reveals a new one.

One row holds the history, the database's identity and a counter that workers advance. A restored
database has another identity, or a lower counter than a running process has seen. On SQLite, the
last value of the counter is also stored in a file next to the database.
"""

from __future__ import annotations

import os
import secrets
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import msgspec
from msgspec import Struct
from msgspec.structs import replace
from sqlalchemy import ColumnElement, Connection, Text, exists, func, literal_column, or_, select
from sqlalchemy.exc import DBAPIError
from sqlalchemy.types import TypeEngine

from landed.base.errors import UnsafeFileError
from landed.base.side_files import open_side_file
from landed.db.connections.connection import AppConnection, AppContext
from landed.db.connections.failures import is_postgres
from landed.db.schema.tables import lineage
from landed.db.statements import NUMBER, TEXT, Prepared
from landed.restores.crashes import RECOVERED_US, identify_file


class Restore(Struct, frozen=True, kw_only=True):
    """One loss of committed transactions. Times are microseconds since the Unix epoch."""

    epoch: str
    """A random value, so that two restores of one backup lead to different idempotency keys."""
    lost_from: int
    """A time before the first lost transaction."""
    copied_until: int
    """Rows that were created until this time are known to come from the backup."""
    at: int
    """A time after the last lost transaction."""
    suspect_until: int = 0
    """Every effect that is enqueued before this time may repeat a lost one."""
    is_pending: bool = False
    """Whether the restore was detected, and no operator has confirmed it."""
    is_failover: bool = False
    """Whether ``copied_until`` is the time of the last commit that survived."""
    had_synchronous_standby: bool = False
    """Whether the failover may have lost nothing. Only an operator can state that."""
    is_crash: bool = False
    """Whether it only counts as a failover, because a restored disk snapshot looks like this crash."""


def decode_restores(stored: str) -> tuple[Restore, ...]:
    """Parse the ``restores`` column, which lists the oldest restore first."""
    return msgspec.json.decode(stored, type=tuple[Restore, ...])


def has_pending(stored: str) -> bool:
    """Return whether the ``restores`` column lists a restore that waits for an operator."""
    return any(restore.is_pending for restore in decode_restores(stored))


def read_restores(conn: Connection) -> tuple[Restore, ...]:
    """Return the restores that this database has been through, oldest first."""
    return decode_restores(_read_stored(conn))


def _read_stored(conn: Connection) -> str:
    return conn.scalar(select(lineage.c.restores)) or "[]"


# --- The identity of a database


class DatabaseIdentity(Struct, frozen=True, kw_only=True):
    """The values that identify a database. A value that cannot be read is ``None``."""

    server: str | None = None
    """The start time of the server, and the object id of a table."""
    objects: str | None = None
    """The object ids of the database and of a table. Restoring a dump changes them."""
    cluster: str | None = None
    timeline: str | None = None
    """Changes when a standby is promoted, and at the end of a point-in-time recovery."""
    has_synchronous_standby: bool = False
    """It is stored, because a promoted standby may no longer have its primary's setting."""
    file: str | None = None
    """On SQLite, the result of ``identify_file``."""


_STARTED: Final = "extract(epoch FROM pg_catalog.pg_postmaster_start_time())"
_SERVER: Final = f"{_STARTED}::text || '/' || {lineage.name}.tableoid::text"
_OBJECTS: Final = (
    "(SELECT oid::text FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database())"  # noqa: S608  # no input
    f" || '/' || {lineage.name}.tableoid::text"
)
_CLUSTER: Final = "(SELECT system_identifier::text FROM pg_catalog.pg_control_system())"
# pg_control_checkpoint() would report the old timeline until the first checkpoint.
_TIMELINE: Final = "left(pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn()), 8)"
_REPLAYED: Final = "extract(epoch FROM pg_catalog.pg_last_xact_replay_timestamp())"
_RECEIVED: Final = "pg_catalog.pg_last_wal_receive_lsn()"
# A standby that never reached its primary reports the start of a segment, which is a multiple of 1 MiB.
# One that stopped at a recovery target has received more than it has replayed.
_HAS_STREAMED: Final = (
    f"{_RECEIVED} = pg_catalog.pg_last_wal_replay_lsn() AND mod({_RECEIVED} - '0/0', 1048576) <> 0"
)


def read_identity(
    conn: Connection, stored: DatabaseIdentity, *, needs_timeline: bool
) -> DatabaseIdentity:
    """Return the database's identity. It equals ``stored`` if the server and its setting have not changed."""
    if not is_postgres(conn.dialect):
        path = _read_path(conn)
        return DatabaseIdentity(file=identify_file(path) if path else None)
    columns = (
        literal_column(_SERVER, Text).label("server"),
        literal_column(_OBJECTS, Text).label("objects"),
    )
    server, objects = conn.execute(select(*columns).select_from(lineage)).one()
    identity = replace(stored, has_synchronous_standby=has_synchronous_standby(conn))
    is_incomplete = needs_timeline and stored.timeline is None
    if (server, objects) == (stored.server, stored.objects) and not is_incomplete:
        return identity
    cluster = _read_optional(conn, _CLUSTER)
    timeline = _read_optional(conn, _TIMELINE)
    return replace(identity, server=server, objects=objects, cluster=cluster, timeline=timeline)


def has_synchronous_standby(conn: Connection) -> bool:
    """Return whether the server's commits wait for a standby."""
    names = func.pg_catalog.current_setting("synchronous_standby_names")
    return is_postgres(conn.dialect) and bool(conn.scalar(select(names)))


def read_last_streamed_us(conn: Connection, marked_at: int) -> tuple[int, int] | None:
    """Return the earliest and the latest time of the last commit that this server got as a standby.

    A point-in-time recovery returns ``None``, because it replays commits from before its start,
    and does not follow a primary. ``marked_at`` is the time of any commit that the server has.
    """
    if not _read_optional(conn, f"{_REPLAYED} > {_STARTED} OR {_HAS_STREAMED}"):
        return None
    replayed_us = _read_optional(conn, f"({_REPLAYED} * 1000000)::bigint")
    if replayed_us is None:  # it was restarted after a checkpoint, and no commit followed
        return marked_at, max(marked_at, _read_optional(conn, f"({_STARTED} * 1000000)::bigint"))
    return replayed_us, replayed_us


def read_recovered_us(conn: Connection) -> int:
    """Return when PostgreSQL has last recovered from a crash, or 0 if that cannot be read."""
    return _read_optional(conn, RECOVERED_US) or 0


def _read_path(conn: Connection) -> str | None:
    query = "SELECT file FROM pragma_database_list WHERE name = 'main'"
    return conn.exec_driver_sql(query).scalar()


def _read_optional(conn: Connection, expression: str) -> Any:
    """Evaluate an SQL expression, or return ``None`` if a managed service denies its functions."""
    try:
        with conn.begin_nested():
            return conn.exec_driver_sql(f"SELECT {expression}").scalar()
    except DBAPIError as e:
        if e.connection_invalidated:
            raise
        return None


# --- What this process has seen


class LineageState(Struct, frozen=True, kw_only=True):
    """The committed state of the lineage row when a process last checked it."""

    installation: str = ""
    at: int = 0
    marks: int = 0
    server: str | None = None
    """The identity's ``server`` and ``objects``. A copy in the same cluster changes only the latter."""
    timeline: str | None = None
    restores: str = "[]"
    is_paused: bool = False
    """Whether a detected restore waits for an operator, or a switchover is announced."""
    sidecar: str | None = None
    """The path of the file in which this state is stored on SQLite."""

    @property
    def awaits_switchover(self) -> bool:
        """Whether only an announcement pauses effects."""
        return self.is_paused and not has_pending(self.restores)


_NOTHING_SEEN: Final = LineageState()


def get_cached_state(context: AppContext) -> LineageState:
    """Return the state that this process last read, or the defaults if it has not checked the database."""
    state: LineageState = context.cache.get("lineage", _NOTHING_SEEN)
    return state


def _get_or_load_state(db: AppConnection) -> LineageState:
    """Return the cached state. Without one, as in a test, accept the stored history."""
    if "lineage" not in db.context.cache:
        cache_state(db.context, LineageState(restores=_read_stored(db.conn)))
    return get_cached_state(db.context)


def cache_state(context: AppContext, state: LineageState) -> None:
    """Store the state in this process and, on SQLite, next to the database."""
    context.cache["lineage"] = state
    if state.sidecar is None:
        return
    stored = LineageState(installation=state.installation, at=state.at, marks=state.marks)
    temporary_file = Path(f"{state.sidecar}.{secrets.token_hex(4)}")
    try:
        with temporary_file.open("xb") as file:  # this mode follows no link
            file.write(msgspec.json.encode(stored))
        temporary_file.replace(state.sidecar)
    except OSError:  # an older value only makes detection less sensitive
        with suppress(OSError):
            temporary_file.unlink()


def sidecar_of(conn: Connection) -> str | None:
    """Return the path of a SQLite database's sidecar file, or ``None`` if it cannot have one."""
    if is_postgres(conn.dialect):
        return None
    path = _read_path(conn)
    if not path or not os.access(Path(path).parent, os.W_OK):
        return None
    with suppress(OSError):
        # A file that is mounted into a container outlives the directory around it.
        if Path(path).stat().st_dev == Path(path).parent.stat().st_dev:
            return f"{path}-landed"
    return None


def read_sidecar(path: str) -> LineageState | None:
    """Return the state in a sidecar file, or ``None`` if there is no such file."""
    try:
        with open(path, "rb", opener=open_side_file) as file:
            return msgspec.json.decode(file.read(), type=LineageState)
    except FileNotFoundError:
        return None
    except OSError, UnsafeFileError, msgspec.DecodeError:
        # Another user's file, a link, or a power failure. The next state replaces it.
        return _NOTHING_SEEN


# --- The condition for sending

SEEN_TYPES: Final[Mapping[str, TypeEngine[Any]]] = {
    "seen_marks": NUMBER,
    "seen_server": TEXT,
    "seen_restores": TEXT,
}
"""The parameters that ``has_changed`` needs."""


def seen_values(state: LineageState) -> dict[str, Any]:
    """Return the values of the ``SEEN_TYPES`` parameters."""
    return {
        "seen_marks": state.marks,
        "seen_server": state.server,
        "seen_restores": state.restores,
    }


def has_changed(
    seen_parameters: Any, *, on_postgres: bool, was_paused: ColumnElement[bool] | bool = False
) -> ColumnElement[bool]:
    """Return an SQL condition that the database may not be the one that this process checked.

    ``seen_parameters`` maps the names in ``SEEN_TYPES`` to values or SQL expressions. The condition
    is also true if the pause of all effects differs from ``was_paused``.
    """
    changes = [
        lineage.c.marks < seen_parameters["seen_marks"],
        lineage.c.restores != seen_parameters["seen_restores"],
        lineage.c.is_paused != was_paused,
    ]
    if on_postgres and seen_parameters["seen_server"] is not None:
        server = literal_column(f"({_SERVER} || '/' || {_OBJECTS})", Text)
        changes.append(server != seen_parameters["seen_server"])
    return exists().select_from(lineage).where(or_(*changes)).correlate_except(lineage)


def is_sending_blocked(db: AppConnection) -> bool:
    """Return whether this process must not send effects, because of a restore or a switchover."""
    return bool(_IS_BLOCKED.execute(db.conn, **seen_values(_get_or_load_state(db))).scalar())


_IS_BLOCKED: Final = Prepared(
    lambda parts: select(has_changed(parts, on_postgres=parts.is_postgres)), **SEEN_TYPES
)
