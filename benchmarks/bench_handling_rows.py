"""The very rows that a worker writes for an effect, written by hand with SQLAlchemy Core.

Our tables with their indexes and triggers, the same four transactions, each for a hundred. Nothing is guarded,
decided or called.
"""

from __future__ import annotations

import json
import time
from hashlib import sha256
from typing import Any, Final
from uuid import UUID

from benchmarks.bench_handling_ours import Measured
from sqlalchemy import Connection, bindparam, select

from landed.effects.database.tables import (
    attempts,
    effect_causes,
    effects,
    outbox,
    payloads,
    schedule,
)

_BATCH: Final = 100
_FLAGS: Final = (
    "is_behind_head",
    "is_absence_final",
    "has_late_success",
    "is_contradicted",
    "is_cancel_requested",
)


class SameRows:
    """A worker written by hand, on the database of a ledger."""

    def __init__(self, measured: Measured) -> None:
        self._measured = measured
        self._now = measured.ledger.ledger_context.now_us
        self._new_id = measured.ledger.ledger_context.new_id

    def close(self) -> None:
        """The database is the ledger's."""

    def jobs(self, count: int) -> float:
        """Effects per second, from events that are stored to answers that are kept."""
        self._measured.keep(count)
        engine, ended = self._measured.ledger.engine, 0
        began = time.perf_counter()
        while ended < count:
            with engine.begin() as conn:
                handlings = self._claim(conn, "handle")
            with engine.begin() as conn:
                self._handle(conn, handlings)
            with engine.begin() as conn:
                ids = self._begin(conn)
            with engine.begin() as conn:
                self._end(conn, ids)
            ended += len(ids)
        return count / (time.perf_counter() - began)

    def _claim(self, conn: Connection, queue: str) -> list[UUID]:
        due = (
            select(schedule.c.work_id, schedule.c.subject_id)
            .where(schedule.c.queue == queue, schedule.c.lease_until.is_(None))
            .order_by(schedule.c.ready_at)
            .limit(_BATCH)
            .with_for_update(skip_locked=True)
        )
        found = dict(conn.execute(due).all())
        lease = schedule.update().where(schedule.c.work_id.in_(list(found)))
        conn.execute(lease.values(lease_token=self._new_id(), lease_until=self._now() + 30_000_000))
        return list(found.values())

    def _handle(self, conn: Connection, ids: list[UUID]) -> None:
        now, are_ours = self._now(), outbox.c.outbox_id.in_(ids)
        stored = select(outbox.c.cause_id, payloads.c.body).join(
            payloads, payloads.c.receipt_id == outbox.c.cause_id
        )
        rows = [self._asked(*row, now) for row in conn.execute(stored.where(are_ours)).all()]
        for table in (effects, effect_causes, schedule):
            conn.execute(table.insert(), rows)
        conn.execute(outbox.update().where(are_ours).values(state="done", done_at=now))
        _finish(conn, "outbox", ids)

    def _asked(self, receipt_id: UUID, body: bytes, now: int) -> dict[str, Any]:
        """The columns of an effect, of its cause and of its work."""
        key, effect_id = f"order/{json.loads(body)['id']}/act", self._new_id()
        return {
            "effect_id": effect_id,
            "recipient": "acme",
            "effect_type": "act",
            "effect_key": key,
            "payload": body,
            "payload_form": "jcs-1",
            "fingerprint": sha256(body).digest(),
            "idempotency_key": UUID(bytes=sha256(key.encode()).digest()[:16]),
            "contract_digest": bytes(32),
            "state": "pending",
            **dict.fromkeys(_FLAGS, False),
            **dict.fromkeys(("created_at", "requested_at", "ready_at"), now),
            "cause_kind": "receipt",
            "cause_id": str(receipt_id),
            "handler": "place",
            "work_id": self._new_id(),
            "queue": "effect:acme",
            "kind": "effect",
            "subject_id": effect_id,
        }

    def _begin(self, conn: Connection) -> list[UUID]:
        ids, now = self._claim(conn, "effect:acme"), self._now()
        are_ours = effects.c.effect_id.in_(ids)
        conn.execute(select(effects.c.idempotency_key, effects.c.payload).where(are_ours)).all()
        times = dict.fromkeys(
            ("first_begun_at", "last_begun_at", "key_known_since", "send_deadline"), now
        )
        conn.execute(
            effects.update().where(are_ours).values(state="sending", attempt_no=1, **times)
        )
        begun = attempts.insert().values(attempt_no=1, begun_at=now, worker="by hand")
        conn.execute(begun, [{"effect_id": one} for one in ids])
        return ids

    def _end(self, conn: Connection, ids: list[UUID]) -> None:
        now, digest = self._now(), bindparam("digest")
        answers = [{"one": one, "said": b"ok", "digest": sha256(b"ok").digest()} for one in ids]
        closed = attempts.update().where(attempts.c.effect_id == bindparam("one"))
        conn.execute(closed.values(ended_at=now, outcome="success", answer_digest=digest), answers)
        settled = effects.update().where(effects.c.effect_id == bindparam("one"))
        settled = settled.values(state="confirmed", certainty="proven", settled_at=now)
        conn.execute(settled.values(result=bindparam("said"), result_digest=digest), answers)
        _finish(conn, "effect", ids)


def _finish(conn: Connection, kind: str, ids: list[UUID]) -> None:
    done = schedule.delete().where(schedule.c.kind == kind, schedule.c.subject_id.in_(ids))
    assert conn.execute(done).rowcount == len(ids)
