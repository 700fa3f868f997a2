"""What is kept of a person or a thing: found by its reference wherever it stands, and erased.

Only contents go. Identities stay, so that a repeated delivery is not handled again, and nothing is done twice.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, Final
from uuid import UUID

from sqlalchemy import Column, Connection, literal, or_, select, tuple_

from landed._internal.keys import UnreadablePayload, UnreadableText
from landed._internal.mentions import reference_pattern
from landed.db.connection import AppConnection
from landed.db.tables import (
    attempts,
    effect_causes,
    effects,
    outbox,
    payloads,
    quarantine,
    receipt_conflicts,
    receipts,
    reconciliations,
)
from landed.effects.models import TERMINAL
from landed.inbox import retention
from landed.ops.audit import Action, ActionResult, Details, perform
from landed.ops.timeline import subjects_named

_PAGE: Final = 500
_CONTENTS: Final[Sequence[tuple[Column[Any], Sequence[Column[Any]]]]] = (
    (payloads.c.receipt_id, [payloads.c.body, payloads.c.headers]),
    (quarantine.c.receipt_id, [quarantine.c.payload, quarantine.c.detail]),
    (receipt_conflicts.c.receipt_id, [receipt_conflicts.c.body]),
    (effects.c.effect_id, [effects.c.payload, effects.c.result]),
    (attempts.c.effect_id, [attempts.c.error]),
    (reconciliations.c.effect_id, [reconciliations.c.evidence]),
    (outbox.c.outbox_id, [outbox.c.body, outbox.c.last_error]),
)
"""Where contents stand, errors that quote some, and whose they are."""


@dataclass
class Kept:
    """What is kept of one reference. Each part holds the ids of rows."""

    receipts: set[UUID] = field(default_factory=set)
    effects: set[UUID] = field(default_factory=set)
    messages: set[UUID] = field(default_factory=set)
    """Jobs, and messages to others."""
    needed: set[UUID] = field(default_factory=set)
    """Those among them whose work is not over: their content is still to be used."""
    unreadable: int = 0
    """Contents that could not be looked through: their key is missing."""

    @property
    def ids(self) -> set[UUID]:
        """All of them."""
        return self.receipts | self.effects | self.messages


def find_mentions(conn: Connection, reference: str) -> Kept:
    """Find everything that speaks of a reference, or came of what does. Looks through all contents.

    Args:
        conn: in a transaction that only reads.
        reference: ``order/77``, a customer's id or address, as events name it; or any id of ours.
    """
    kept = Kept()
    found = set(subjects_named(conn, reference, limit=None, is_certain=True))
    if (sought := reference_pattern(reference)) is not None:
        for id, columns in _CONTENTS:
            found |= _speaking(conn, id, columns, sought, kept)
    kept.effects = _among(conn, effects.c.effect_id, found)
    kept.receipts = _among(conn, receipts.c.receipt_id, found)
    kept.messages = _among(conn, outbox.c.outbox_id, found)
    # What they came of is erased too, but not what else came of that: it is about others.
    origins = {
        UUID(row.cause_id)
        for row in _rows(conn, effect_causes.c.effect_id, kept.effects)
        if row.cause_kind == "receipt"
    }
    causes = {str(id) for id in kept.receipts | kept.effects}
    while causes:
        caused = {row.effect_id for row in _rows(conn, effect_causes.c.cause_id, causes)}
        causes = {str(id) for id in caused - kept.effects}
        kept.effects |= caused
    kept.receipts |= origins
    kept.needed = set(_needed(conn, kept))
    return kept


def forget(
    db: AppConnection, action: Action, reference: str, kept: Kept, *, with_names: bool = False
) -> ActionResult:
    """``data.erase``: erase the contents of what was found, as far as its work is over.

    With their names it is not found again, and a repeat is still known by its digest. Neither the reference nor what was found is written down: only how much, when, by whom and why.
    """

    def work() -> tuple[Details, Details]:
        kept.needed = set(_needed(db.conn, kept))
        over = {name: sorted(getattr(kept, name) - kept.needed) for name in _PARTS}
        for page in _pages(over["receipts"]):
            retention.receipt_payloads(db, page)
            if with_names:
                retention.receipt_identities(db.conn, page)
        for page in _pages(over["effects"]):
            retention.effect_payloads(db.conn, page)
            if with_names:
                retention.effect_identities(db.conn, page)
        for page in _pages(over["messages"]):
            retention.message_bodies(db.conn, page)
        every = [id for ids in over.values() for id in ids]
        handled = [row.outbox_id for row in _rows(db.conn, outbox.c.cause_id, every)]
        for page in _pages([*every, *handled]):
            retention.notes(db.conn, page)
        return {}, {**{name: len(ids) for name, ids in over.items()}, "needed": len(kept.needed)}

    digest = db.context.content_digest(reference.encode()).hex()
    return perform(db, action, "data.erase", f"data/{digest[:16]}", work)


_PARTS: Final = ("receipts", "effects", "messages")


def _speaking(
    conn: Connection,
    id: Column[Any],
    columns: Sequence[Column[Any]],
    sought: re.Pattern[bytes],
    kept: Kept,
) -> set[UUID]:
    """The rows of a table whose contents speak of it."""
    found: set[UUID] = set()
    ids = list(id.table.primary_key.columns)
    is_there = or_(*(column.is_not(None) for column in columns))
    query = select(id.label("subject_id"), *columns, *(one.label(f"its_{one.name}") for one in ids))
    query = query.where(is_there).order_by(*ids).limit(_PAGE)
    rows = conn.execute(query).all()
    while rows:
        for subject, *contents in rows:
            for one in contents[: len(columns)]:
                kept.unreadable += isinstance(one, UnreadablePayload | UnreadableText)
                text = one.encode() if isinstance(one, str) else one
                if isinstance(text, bytes) and sought.search(text):
                    found.add(subject)
        last = rows[-1][-len(ids) :]
        after = [literal(value, one.type) for value, one in zip(last, ids, strict=True)]
        rows = conn.execute(query.where(tuple_(*ids) > tuple_(*after))).all()
    return found


def _needed(conn: Connection, kept: Kept) -> Iterator[UUID]:
    """What is still to be handled, decided or settled."""
    for row in _rows(conn, outbox.c.cause_id, kept.receipts):
        if row.state not in ("done", "cancelled"):
            yield row.cause_id
    for row in _rows(conn, quarantine.c.receipt_id, kept.receipts):
        if row.decision == "open":
            yield row.receipt_id
    for row in _rows(conn, effects.c.effect_id, kept.effects):
        if row.state not in TERMINAL or row.is_contradicted or row.held_by is not None:
            yield row.effect_id
    for row in _rows(conn, outbox.c.outbox_id, kept.messages):
        if row.state not in ("done", "cancelled"):
            yield row.outbox_id


def _among(conn: Connection, id: Column[Any], ids: Collection[UUID]) -> set[UUID]:
    return {getattr(row, id.name) for row in _rows(conn, id, ids)}


def _rows(conn: Connection, column: Column[Any], values: Iterable[Any]) -> Iterator[Any]:
    """The rows of a table by one of its columns, without their contents."""
    shown = [one for one in column.table.c if one.name not in _LONG]
    for page in _pages(sorted(values)):
        yield from conn.execute(select(*shown).where(column.in_(page)))


_LONG: Final = {column.name for _, columns in _CONTENTS for column in columns}


def _pages(values: Sequence[Any]) -> Iterator[Sequence[Any]]:
    for start in range(0, len(values), _PAGE):
        yield values[start : start + _PAGE]
