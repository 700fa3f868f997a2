"""Incremental removal of trimmed and deleted batches.

Readers cannot observe it, because they read the head and its batches in one statement (rule C13).
Any process can run it. Ranges that another process has locked are skipped.
"""

from __future__ import annotations

from typing import Any, Final

import psycopg

from landed.shared.postgres.settings import transaction

SLICE: Final = 1_000
"""Maximum batches removed per call."""

_NEXT: Final = (
    "SELECT position, number, generation, below FROM landed.landed_log_dead "
    "ORDER BY position LIMIT 1 FOR UPDATE SKIP LOCKED"
)
_DROP: Final = (
    "DELETE FROM landed.landed_log_entries WHERE position IN (SELECT position FROM landed.landed_log_entries "
    "WHERE kind = 1 AND number = %s AND generation = %s AND version < %s "
    f"ORDER BY version LIMIT {SLICE})"
)
_DONE: Final = "DELETE FROM landed.landed_log_dead WHERE position = %s"


def reclaim(connection: psycopg.Connection[Any]) -> int:
    """Remove batches from one dead range, and delete the range once it is empty.

    Transaction: the removed batches and the range's row.

    Returns:
        The number of batches removed, or 0 if there is no unlocked range.

    Raises:
        psycopg.Error: The database failed.
    """
    while True:
        with transaction(connection):
            connection.execute("SET LOCAL lock_timeout = '1s'")
            row = connection.execute(_NEXT).fetchone()
            if row is None:
                return 0
            position, *which = row
            dropped = connection.execute(_DROP, which).rowcount
            if dropped < SLICE:
                connection.execute(_DONE, (position,))
        if dropped:
            return dropped
