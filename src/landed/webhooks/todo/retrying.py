"""What failed and is tried again by itself: shown from the first failure on, and not counted."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final
from uuid import UUID

from sqlalchemy import ColumnElement, Connection, Select, exists, select, text

from landed.effects.database.session import uuid_text
from landed.effects.database.tables import contracts, effects, outbox, reviews, schedule
from landed.effects.queue.outbox import OUTBOX
from landed.effects.queue.reviews import IS_OPEN
from landed.effects.records.effects import EFFECT, reconcile_queue
from landed.webhooks.todo.sentences import moment
from landed.webhooks.todo.subjects import Subjects

SHOWN: Final = 50
_FAILING: Final = text("state = 'queued' AND last_error IS NOT NULL")
_AGAIN: Final = text("state = 'retry'")
"""In the words of the indexes, or SQLite does not use them."""


def retrying(conn: Connection) -> list[dict[str, Any]]:
    """The oldest of it: ``subject``, ``summary``, ``error`` and ``next_at``, when it is tried next."""
    found = dict.fromkeys(_ids(conn, _failing(conn)), OUTBOX)
    found |= dict.fromkeys(_ids(conn, _doubts(conn)), EFFECT)
    ids = list(found)[:SHOWN]
    if not ids:
        return []
    kinds = {OUTBOX: "handler_poison", EFFECT: "unknown_outcome"}
    rows = [
        {"subject_kind": found[id], "subject_id": str(id), "kind": kinds[found[id]], "note": ""}
        for id in ids
    ]
    subjects = Subjects(conn, rows)
    due = select(schedule.c.subject_id, schedule.c.ready_at).where(
        schedule.c.kind.in_([OUTBOX, EFFECT]), schedule.c.subject_id.in_(ids)
    )
    next_us = {row.subject_id: row.ready_at for row in conn.execute(due)}
    told = []
    for id, row in zip(ids, rows, strict=True):
        subject = subjects.tell(row)
        what = "fails in {function}" if found[id] == OUTBOX else "waits for {act}"
        error = None if subject.error is None else subject.error["text"]
        told.append(
            {
                "subject": subject.about,
                "summary": what.format(**subject.words),
                "error": error or "no answer",
                "next_at": moment(next_us.get(id)),
            }
        )
    return told


def _ids(conn: Connection, queries: Iterator[Select[Any]]) -> list[UUID]:
    return [id for query in queries for id in conn.execute(query.limit(SHOWN)).scalars()]


def _failing(conn: Connection) -> Iterator[Select[Any]]:
    needs_nobody = _without_person(conn, outbox.c.outbox_id)
    yield (select(outbox.c.outbox_id).where(_FAILING, needs_nobody).order_by(outbox.c.created_at))


def _doubts(conn: Connection) -> Iterator[Select[Any]]:
    needs_nobody = _without_person(conn, effects.c.effect_id)
    yield select(effects.c.effect_id).where(_AGAIN, needs_nobody).order_by(effects.c.created_at)
    for recipient in conn.execute(select(contracts.c.recipient).distinct()).scalars():
        yield (
            select(schedule.c.subject_id)
            .where(
                schedule.c.queue == reconcile_queue(recipient),
                schedule.c.ready_at.is_not(None),
                _without_person(conn, schedule.c.subject_id),
            )
            .order_by(schedule.c.ready_at)
        )


def _without_person(conn: Connection, id: ColumnElement[UUID]) -> ColumnElement[bool]:
    return ~exists().where(IS_OPEN, reviews.c.subject_id == uuid_text(conn, id))
