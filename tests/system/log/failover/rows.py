"""Reads a log's rows with SQL, as an oracle that is independent of the storage engine."""

from __future__ import annotations

from collections import defaultdict
from uuid import UUID

import psycopg

from landed.log.ids import AggregateKey
from landed.log.protocol.codec import decode_events

Rows = dict[bytes, list[tuple[int, UUID | None]]]
"""By packed key: version and event id of every event, in order."""

_ENTRIES = (
    "SELECT h.key, e.version, e.body FROM landed.landed_log_entries AS e "
    "JOIN landed.landed_log_heads AS h USING (number) WHERE e.kind = 1 ORDER BY e.position"
)


def of_postgres(conninfo: str) -> Rows:
    """Return the events in a database.

    Raises:
        AssertionError: versions have a gap or a duplicate, or disagree with the feed's order.
    """
    rows: Rows = defaultdict(list)
    newest: dict[bytes, int] = defaultdict(int)
    with psycopg.connect(conninfo) as connection:
        for key, version, body in connection.execute(_ENTRIES):
            assert version == newest[key] + 1
            newest[key] = version
            rows[key] += [(version, event.event_id) for event in decode_events(body)]
    return rows


def packed(reported: dict[AggregateKey, list[tuple[int, UUID | None]]]) -> Rows:
    """Convert the events that the log's API returned to ``Rows``."""
    return {key.packed: events for key, events in reported.items()}
