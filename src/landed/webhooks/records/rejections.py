"""What was refused before receipt: counted by the hour, no payload kept."""

from __future__ import annotations

from typing import Final

from sqlalchemy import delete

from landed.effects.database.session import AppConnection, insert_into
from landed.effects.database.tables import rejections

UNVERIFIED: Final = "unverified"
"""The namespace of senders that proved nothing: never a name that a message claims."""
SAMPLE_CHARS_MAX: Final = 200
KEPT_US: Final = 90 * 24 * 3_600_000_000
HOUR_US: Final = 3_600_000_000


def count(db: AppConnection, *, namespace: str, reason: str, sample: str, times: int = 1) -> None:
    """Count a refusal. One row per namespace, reason and hour, whatever is sent.

    Args:
        namespace: a declared producer's, or ``UNVERIFIED``; so the number of rows is bounded.
        reason: a fixed word.
        sample: one redacted line of the first in the hour; holds nothing of the payload.
        times: how many refusals this is.
    """
    at = db.now
    statement = insert_into(db.conn, rejections).values(
        namespace=namespace,
        reason=reason,
        hour=at // HOUR_US * HOUR_US,
        count=times,
        sample=sample[:SAMPLE_CHARS_MAX],
        first_at=at,
        last_at=at,
    )
    db.conn.execute(
        statement.on_conflict_do_update(
            index_elements=["namespace", "reason", "hour"],
            set_={"count": rejections.c.count + times, "last_at": statement.excluded.last_at},
        )
    )


def forget_old(db: AppConnection) -> None:
    """Drop counts that are older than ``KEPT_US``."""
    db.conn.execute(delete(rejections).where(rejections.c.hour < db.now - KEPT_US))
