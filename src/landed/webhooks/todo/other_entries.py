"""What needs a person and has no review of its own: runs, stopped queues, forged deliveries, no worker."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, Final, NamedTuple, Protocol

from sqlalchemy import Connection, func, select

from landed.effects.database import metadata, stored_time
from landed.effects.database.tables import (
    actions,
    receipts,
    rejections,
    reviews,
    runs,
    schedule,
    stopped_queues,
)
from landed.effects.queue.reviews import IS_OPEN
from landed.webhooks.records.runs import BACKFILL
from landed.webhooks.todo.sentences import moment
from landed.webhooks.todo.subjects import Told
from landed.webhooks.vendors import written

IDLE_US: Final = 60_000_000
"""How long work may be due without a sign of a worker."""
_DAY_US: Final = 86_400_000_000
_OVERSIZED_SHOWN_US: Final = 7 * _DAY_US
_COUNTED_MAX: Final = 10_000
_FORGED: Final = ("unauthenticated", "timestamp_out_of_range")
_STALLED_US: Final = 600_000_000
_RUNS: Final = {"draft": "draft", "approved": "approved", "paused": "paused", "running": "stalled"}
"""The kind of sentences, by the state of a run that does not end by itself."""


class OtherEntry(NamedTuple):
    """One entry as it stands now."""

    id: str
    since: int
    size: int
    told: Told


class Elsewhere(Protocol):
    """What needs a person and is in no table here, such as devices' queues."""

    def entries(self) -> Sequence[OtherEntry]:
        """What there is now."""

    def decide(self, id: str, do: str, why: str) -> None:
        """Do what a person says; raises ActionRejectedError where it has ended."""


def other_entries(conn: Connection, now_us: int) -> list[OtherEntry]:
    """All of them, in no particular order. There are few."""
    return [
        *_runs(conn, now_us),
        *_queues(conn),
        *_forged(conn, now_us),
        *_oversized(conn, now_us),
        *_idle(conn, now_us),
    ]


def _runs(conn: Connection, now_us: int) -> Iterator[OtherEntry]:
    for row in conn.execute(select(runs).where(runs.c.state.in_(list(_RUNS)))):
        # An approved run begins by itself, unless it reads a file that no worker may have.
        is_going = row.state == "running" or (row.state == "approved" and row.kind != BACKFILL)
        if is_going and row.changed_at > now_us - _STALLED_US:
            continue
        because = row.pause_reason or f"{row.kind} of {row.namespace}: {row.reason}"
        words = {"detail": because}
        if row.state in ("approved", "running"):
            words["command"] = f"landed replay start {row.replay_id} --app MODULE:APP"
        told = Told(_RUNS[row.state], f"replay/{row.label}", words)
        yield OtherEntry(f"replay.{row.replay_id}", row.changed_at, 1, told)


def _queues(conn: Connection) -> Iterator[OtherEntry]:
    told_of = select(reviews.c.subject_id).where(IS_OPEN, reviews.c.subject_kind == "queue")
    for row in conn.execute(select(stopped_queues).where(stopped_queues.c.queue.not_in(told_of))):
        words = {"detail": f"{row.stopped_by} stopped it: {row.reason}"}
        yield OtherEntry(row.queue, row.stopped_at, 1, Told("stopped", row.queue, words))


def _forged(conn: Connection, now_us: int) -> Iterator[OtherEntry]:
    """Deliveries whose signature does not fit, where none has fitted since: elsewhere they are forged."""
    rows = conn.execute(
        select(
            rejections.c.namespace,
            func.sum(rejections.c.count).label("size"),
            func.min(rejections.c.first_at).label("first_at"),
            func.max(rejections.c.last_at).label("last_at"),
        )
        .where(rejections.c.hour > now_us - _DAY_US, rejections.c.reason.in_(_FORGED))
        .group_by(rejections.c.namespace)
    ).all()
    for row in rows:
        id = f"refused.{row.namespace}"
        seen = select(func.max(actions.c.at)).where(actions.c.subject == f"incident.{id}")
        newest = max(_newest(conn, row.namespace), conn.execute(seen).scalar() or 0)
        if newest < row.last_at:
            since = (moment(row.first_at) or "")[:16].replace("T", " ")
            words: dict[str, Any] = {
                "source": written(row.namespace),
                "many": "deliveries",
                "detail": since,
            }
            told = Told("invalid_signature", "1 delivery", words)
            yield OtherEntry(id, row.first_at, int(row.size), told)


def _oversized(conn: Connection, now_us: int) -> Iterator[OtherEntry]:
    """Deliveries over a source's size limit. They are not stored, because their signature was never checked."""
    for namespace in conn.execute(
        select(rejections.c.namespace).where(rejections.c.reason == "too_large").distinct()
    ).scalars():
        id = f"oversized.{namespace}"
        seen = select(func.max(actions.c.at)).where(actions.c.subject == f"incident.{id}")
        since_us = max(conn.execute(seen).scalar() or 0, now_us - _OVERSIZED_SHOWN_US)
        count, first_us = conn.execute(
            select(func.sum(rejections.c.count), func.min(rejections.c.first_at)).where(
                rejections.c.namespace == namespace,
                rejections.c.reason == "too_large",
                rejections.c.last_at > since_us,
            )
        ).one()
        if count:
            words = {"source": written(namespace), "many": "deliveries"}
            yield OtherEntry(id, first_us, int(count), Told("oversized", "1 delivery", words))


def _newest(conn: Connection, namespace: str) -> int:
    """When the newest event of a sender came: type by type, for which there is an index."""
    newest, type = 0, ""
    while True:
        following = select(func.min(receipts.c.type)).where(
            receipts.c.namespace == namespace, receipts.c.type > type
        )
        found: str | None = conn.execute(following).scalar()
        if found is None:
            return newest
        type = found
        came = select(func.max(receipts.c.received_at)).where(
            receipts.c.namespace == namespace, receipts.c.type == type
        )
        newest = max(newest, conn.execute(came).scalar() or 0)


def _idle(conn: Connection, now_us: int) -> Iterator[OtherEntry]:
    """Work is due, and no worker has given a sign for a while."""
    sign_us = int(metadata.read(conn, stored_time.NEWEST) or 0)
    if sign_us > now_us - IDLE_US:
        return
    due = select(schedule.c.ready_at).where(schedule.c.ready_at < now_us - IDLE_US)
    waiting = due.limit(_COUNTED_MAX).subquery()
    count, since = conn.execute(select(func.count(), func.min(waiting.c.ready_at))).one()
    if count:
        told = Told("no_worker", "1 piece of work", {"many": "pieces of work"})
        yield OtherEntry("no-worker", since, count, told)
