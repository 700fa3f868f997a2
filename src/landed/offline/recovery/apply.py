"""Applying a repair plan to a queue file."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable

from landed.offline.entries import UNKNOWN_OUTCOME_REASON
from landed.offline.recovery.plan import AggregateRepair, Recovered
from landed.offline.schema import SYNCED

Block = Callable[[sqlite3.Connection, int, int, int, str], None]


def apply_repair(sql: sqlite3.Connection, repair: AggregateRepair, *, block: Block) -> Recovered:
    """Mark committed events as synced, advance the counter, and renumber the others."""
    sql.execute("UPDATE counter SET next_seq = max(next_seq, ?)", (repair.highest_seq + 1,))
    sql.executemany(
        "UPDATE events SET state = ? WHERE client_seq = ?", [(SYNCED, n) for n in repair.synced]
    )
    count = len(repair.synced)
    sql.execute("UPDATE aggregates SET queued = queued - ? WHERE id = ?", (count, repair.aggregate))
    sql.execute("UPDATE device SET synced = synced + ?, copy_detected = 1", (count,))
    if repair.stuck_at is not None:
        block(sql, repair.aggregate, repair.stuck_at, 0, UNKNOWN_OUTCOME_REASON)
    moved = tuple([(old, _renumber(sql, old)) for old in repair.renumber])
    stuck = () if repair.stuck_at is None else (repair.stuck_at,)
    return Recovered(repair.synced, moved, stuck)


def _renumber(sql: sqlite3.Connection, old: int) -> int:
    (new,) = sql.execute(
        "UPDATE counter SET next_seq = next_seq + 1 RETURNING next_seq - 1"
    ).fetchone()
    sql.execute(
        "UPDATE events SET client_seq = ?, attempted = 0, note = ? WHERE client_seq = ?",
        (new, f"had sequence {old} before a recovery", old),
    )
    return int(new)
