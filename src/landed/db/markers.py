"""Markers: the permanent, compact records of events, effects and jobs whose rows were deleted.

Retention deletes a row and writes its marker in one transaction, so every snapshot contains at least
one of them. An insert therefore checks for both in a single statement (``is_new``). The unique index
alone is not enough on PostgreSQL: an insert that waits for a concurrent delete would succeed. This
assumes that no transaction above READ COMMITTED stays open for a whole retention period.

A row takes precedence over its marker. Read the row first, and the marker only if there is no row.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final, NamedTuple

from sqlalchemy import ColumnElement, Connection, exists, func, select, update

from landed.base.fingerprint import digest_parts
from landed.db.connections.connection import AppConnection
from landed.db.connections.dialects import insert_into
from landed.db.schema.tables import markers
from landed.db.statements import BYTES, FLAG, NUMBER, TEXT, BulkStatement, StatementParts

DIGEST_BYTES: Final = 16
FINGERPRINT_BYTES: Final = 8
"""Fingerprints are keyed, so a sender cannot search for a payload with the same prefix."""


class Marker(NamedTuple):
    """The identity and outcome of a deleted row."""

    digest: bytes
    """The first ``DIGEST_BYTES`` of the identity's hash."""
    state: str = ""
    fingerprint: bytes = b""
    """The first ``FINGERPRINT_BYTES`` of the payload's hash."""
    due_at: int | None = None
    """When a job was scheduled, in microseconds since 1970."""
    details: Mapping[str, Any] = {}
    """Values that few markers need, such as the id of an effect's replacement."""


def digest_of(*parts: str) -> bytes:
    """Return a marker's digest for an identity that consists of several strings."""
    return digest_parts(*(part.encode() for part in parts))[:DIGEST_BYTES]


def call_marker(identity: bytes, cause_digest: str) -> Marker:
    """Return the marker that shows that a cause has enqueued the job or effect with this identity."""
    return Marker(digest_of("call", identity.hex(), cause_digest))


def is_new(parts: StatementParts, kind: str, *identity: Any) -> ColumnElement[bool]:
    """Return the condition under which an INSERT is not a duplicate of a deleted row.

    Args:
        parts: The statement's parameters. ``marker`` is the digest of the new row's marker.
        kind: ``receipt``, ``effect``, ``task`` or ``flow``.
        identity: The values of the table's unique index.
    """
    if parts.is_postgres:
        function = getattr(func.landed, f"landed_has_{kind}")
        is_known: ColumnElement[bool] = function(parts["marker"], *identity, type_=FLAG)
        return ~is_known
    # SQLite has one writer, so no row can be deleted during the insert.
    return ~exists().where(markers.c.digest == parts["marker"])


def find(conn: Connection, digest: bytes) -> Marker | None:
    """Return the marker with this digest, or ``None``."""
    return find_all(conn, [digest]).get(digest)


def find_all(conn: Connection, digests: Collection[bytes]) -> dict[bytes, Marker]:
    """Return the existing markers by the given digests, which may be longer than a marker's."""
    if not digests:
        return {}
    full_digests = {digest[:DIGEST_BYTES]: digest for digest in digests}
    query = select(*markers.c[Marker._fields]).where(markers.c.digest.in_(full_digests))
    by_digest = {}
    for digest, state, fingerprint, due_at, details in conn.execute(query):
        marker = Marker(
            bytes(digest), state, bytes(fingerprint), due_at, json.loads(details or "{}")
        )
        by_digest[full_digests[marker.digest]] = marker
    return by_digest


def write(db: AppConnection, new_markers: Sequence[Marker]) -> None:
    """Store markers, replacing any with the same digest. Digests and fingerprints are shortened."""
    rows = {
        marker.digest: {
            "digest": marker.digest[:DIGEST_BYTES],
            "state": marker.state,
            "fingerprint": marker.fingerprint[:FINGERPRINT_BYTES],
            "due_at": marker.due_at,
            "details": _encode(marker.details),
        }
        for marker in new_markers
    }
    _WRITE.run(db, [rows[digest] for digest in sorted(rows)])  # one lock order prevents deadlocks


def add(db: AppConnection, digest: bytes) -> bool:
    """Store a marker that has only a digest. Return ``False`` if it exists."""
    statement = insert_into(db.conn, markers).values(digest=digest, state="", fingerprint=b"")
    new_row = db.conn.execute(statement.on_conflict_do_nothing().returning(markers.c.digest))
    return new_row.first() is not None


def amend(conn: Connection, marker: Marker, **details: object) -> bool:
    """Add details to a marker. Return ``False`` if it has changed since it was read."""
    is_unchanged = markers.c.details.is_not_distinct_from(_encode(marker.details))
    result = conn.execute(
        update(markers)
        .where(markers.c.digest == marker.digest, is_unchanged)
        .values(details=_encode({**marker.details, **details}))
    )
    return result.rowcount == 1


def _encode(details: Mapping[str, Any]) -> str | None:
    present = {name: value for name, value in details.items() if value is not None}
    return (
        json.dumps(present, separators=(",", ":"), sort_keys=True, default=str) if present else None
    )


def _build_write(parts: StatementParts) -> Any:
    statement = parts.insert(markers)
    values = {name: statement.excluded[name] for name in Marker._fields[1:]}
    return statement.on_conflict_do_update(index_elements=["digest"], set_=values)


_WRITE: Final = BulkStatement(
    _build_write, digest=BYTES, state=TEXT, fingerprint=BYTES, due_at=NUMBER, details=TEXT
)
