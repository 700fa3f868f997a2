"""What producers may know: how old an event may be, and how long a repeat is recognised."""

from __future__ import annotations

from sqlalchemy import Connection, Engine

from landed.effects.database.session import transact
from landed.effects.declaring.registry import Registry
from landed.webhooks.declaring.retention import periods_of
from landed.webhooks.records.retention import replay_floor

LEVELS = (
    "0: everything is kept",
    "1: payloads are gone; repeats are recognised",
    "2: readable identities are gone; repeats are recognised",
)


def describe(
    engine: Engine, registry: Registry, name: str, now_us: int
) -> dict[str, object] | None:
    """The document of ``/.well-known/landed?producer=NAME``; None if there is no such producer.

    Each is told of itself only: who else delivers here is nobody's business.

    Digests are never dropped before the replay floor has passed them, so a repeat is recognised for
    ever, or refused as too old. ``retention_s``, in seconds after an event was settled, is how long its
    readable identity stays at least; null: for ever.
    """
    producer = registry.producers.get(name)
    if producer is None:
        return None

    def work(conn: Connection) -> int | None:
        floors = (replay_floor(conn, name), producer.age_floor_us(now_us))
        return max((floor for floor in floors if floor is not None), default=None)

    floor = transact(engine, work, is_durable=False)
    period = periods_of(registry, registry.installation).receipts[name]
    return {
        "acknowledgement": "202 says that an event is durably held; it says nothing of later effects",
        "erased_levels": list(LEVELS),
        "producer": name,
        "replay_floor_us": floor,
        "recognises_repeats": "for ever" if floor is None else "since the replay floor",
        "retention_s": period.length_s,
        "retention_rests_on": period.binding.name,
        "body_bytes_max": producer.body_bytes_max,
    }
