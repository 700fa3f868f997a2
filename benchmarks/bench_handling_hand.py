"""From an event to the end of a call, as one would write it by hand with SQLAlchemy Core.

As many rows in as many transactions, each for a hundred: work leased, so that another worker leaves it alone; the
event done, its call asked for and why; the attempt on record before the call; the answer kept. Nothing decides, and
nothing finds again what fell down in between. Its tables are as narrow as can be, with one index between them.
"""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from typing import Any, Final

from sqlalchemy import (
    JSON,
    BigInteger,
    Column,
    Connection,
    Index,
    LargeBinary,
    MetaData,
    String,
    Table,
    bindparam,
    create_engine,
    event,
    or_,
    select,
)

from landed.shared.clock import SystemClock

_BATCH: Final = 100
_TABLES: Final = MetaData()
_EVENTS: Final = Table(
    "hand_events",
    _TABLES,
    Column("id", String, primary_key=True),
    Column("body", JSON, nullable=False),
    Column("state", String, nullable=False),
    Column("handled_at", BigInteger),
)
_CALLS: Final = Table(
    "hand_calls",
    _TABLES,
    Column("key", String, primary_key=True),
    Column("body", JSON, nullable=False),
    Column("state", String, nullable=False),
    Column("asked_at", BigInteger, nullable=False),
    Column("begun_at", BigInteger),
    Column("ended_at", BigInteger),
    Column("answer", LargeBinary),
)
_ATTEMPTS: Final = Table(
    "hand_attempts",
    _TABLES,
    Column("key", String, primary_key=True),
    Column("number", BigInteger, primary_key=True),
    Column("begun_at", BigInteger, nullable=False),
    Column("state", String),
    Column("ended_at", BigInteger),
    Column("answer", LargeBinary),
)
_CAUSES: Final = Table(
    "hand_causes",
    _TABLES,
    Column("key", String, primary_key=True),
    Column("event_id", String, primary_key=True),
    Column("asked_at", BigInteger, nullable=False),
)
_WORK: Final = Table(
    "hand_work",
    _TABLES,
    Column("queue", String, primary_key=True),
    Column("subject", String, primary_key=True),
    Column("ready_at", BigInteger, nullable=False),
    Column("lease_until", BigInteger),
    Index("hand_work_ready", "queue", "ready_at"),
)


class ByHand:
    """A worker written by hand, on a database that holds nothing else of its."""

    def __init__(self, url: str) -> None:
        self._engine = create_engine(url)
        if self._engine.dialect.name == "sqlite":
            event.listen(self._engine, "connect", _as_ours)
        self._clock = SystemClock()
        self._number = 0
        _TABLES.create_all(self._engine)

    def close(self) -> None:
        """Let go of the database."""
        self._engine.dispose()

    def jobs(self, count: int) -> float:
        """Effects per second, from events that are stored to answers that are kept."""
        numbers = range(self._number, self._number + count)
        self._number += count
        with self._engine.begin() as conn:
            conn.execute(_EVENTS.insert(), [_event(number) for number in numbers])
            self._put(conn, "handle", [f"e{number}" for number in numbers])
        began = time.perf_counter()
        ended = 0
        while ended < count:
            self._handle(self._claim("handle"))
            keys = self._begin()
            self._end([{"one": key, "said": b"ok"} for key in keys])
            ended += len(keys)
        return count / (time.perf_counter() - began)

    def _claim(self, queue: str) -> list[str]:
        with self._engine.begin() as conn:
            return self._claimed(conn, queue)

    def _handle(self, ids: Sequence[str]) -> None:
        with self._engine.begin() as conn:
            found = conn.execute(select(_EVENTS).where(_EVENTS.c.id.in_(ids))).all()
            now = self._now()
            calls = [
                {
                    "key": f"order/{row.body['id']}/act",
                    "body": row.body,
                    "state": "pending",
                    "asked_at": now,
                    "event_id": row.id,
                }
                for row in found
            ]
            conn.execute(_CALLS.insert(), calls)
            conn.execute(_CAUSES.insert(), calls)
            self._put(conn, "call", [call["key"] for call in calls])
            done = _EVENTS.update().where(_EVENTS.c.id == bindparam("one"))
            conn.execute(done.values(state="done", handled_at=now), [{"one": one} for one in ids])
            _finish(conn, "handle", ids)

    def _begin(self) -> list[str]:
        with self._engine.begin() as conn:
            keys = self._claimed(conn, "call")
            conn.execute(select(_CALLS).where(_CALLS.c.key.in_(keys))).all()
            now = self._now()
            begun = _CALLS.update().where(_CALLS.c.key == bindparam("one"))
            conn.execute(
                begun.values(state="sending", begun_at=now), [{"one": key} for key in keys]
            )
            conn.execute(
                _ATTEMPTS.insert(), [{"key": key, "number": 1, "begun_at": now} for key in keys]
            )
        return keys

    def _end(self, answers: Sequence[Mapping[str, Any]]) -> None:
        with self._engine.begin() as conn:
            now = self._now()
            for table in (_CALLS, _ATTEMPTS):
                ended = table.update().where(table.c.key == bindparam("one"))
                conn.execute(
                    ended.values(state="done", ended_at=now, answer=bindparam("said")), answers
                )
            _finish(conn, "call", [answer["one"] for answer in answers])

    def _put(self, conn: Connection, queue: str, subjects: Sequence[str]) -> None:
        now = self._now()
        conn.execute(
            _WORK.insert(),
            [{"queue": queue, "subject": subject, "ready_at": now} for subject in subjects],
        )

    def _claimed(self, conn: Connection, queue: str) -> list[str]:
        now = self._now()
        due = (
            select(_WORK.c.subject)
            .where(
                _WORK.c.queue == queue,
                _WORK.c.ready_at <= now,
                or_(_WORK.c.lease_until.is_(None), _WORK.c.lease_until < now),
            )
            .order_by(_WORK.c.ready_at)
            .limit(_BATCH)
            .with_for_update(skip_locked=True)
        )
        subjects = list(conn.scalars(due))
        lease = _WORK.update().where(_WORK.c.queue == queue, _WORK.c.subject.in_(subjects))
        conn.execute(lease.values(lease_until=now + 30_000_000))
        return subjects

    def _now(self) -> int:
        return int(self._clock.wall_ms() * 1000)


def _event(number: int) -> dict[str, Any]:
    body = {"id": number, "cents": 1200, "note": "n" * 120}
    return {"id": f"e{number}", "body": body, "state": "queued"}


def _finish(conn: Connection, queue: str, subjects: Sequence[str]) -> None:
    conn.execute(_WORK.delete().where(_WORK.c.queue == queue, _WORK.c.subject.in_(subjects)))


def _as_ours(connection: Any, _: object) -> None:
    """The same durability as the ledger's."""
    for setting in ("journal_mode=WAL", "synchronous=FULL", "fullfsync=ON"):
        connection.execute(f"PRAGMA {setting}")
