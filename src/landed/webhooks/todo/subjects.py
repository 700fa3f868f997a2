"""What stands behind a review, read in a few statements, and called by the program's own words."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import Any, Final, NamedTuple
from uuid import UUID

from sqlalchemy import Connection, Row, RowMapping, select

from landed.effects.database.tables import (
    attempts,
    outbox,
    payloads,
    quarantine,
    receipt_conflicts,
    receipts,
    stopped_queues,
)
from landed.effects.queue.outbox import OUTBOX
from landed.effects.queue.unreadable import NO_KEY
from landed.effects.records.effect_view import EffectView, views
from landed.effects.records.effects import EFFECT
from landed.effects.rules.states import TERMINAL, EffectReason, EffectState
from landed.shared.payload_keys import if_readable
from landed.webhooks.deliveries.classify import QuarantineReason
from landed.webhooks.records import names
from landed.webhooks.records.receipts import RECEIPT
from landed.webhooks.todo.sentences import SET_ASIDE
from landed.webhooks.vendors import written

QUEUE: Final = "queue"
_MONEY: Final = re.compile(r"-?\d+(\.\d+)?|[A-Za-z]{3}")
"""A number or a currency: the only values of a payload that are shown unasked."""
_PLAIN_NAMES: Final = ("amount", "price", "sum", "total", "currency")
_DIFFERENCES_MAX: Final = 3

KIND_OF: Final[Mapping[str, str]] = {
    "unknown_outcome": "unknown_outcome",
    EffectReason.KEY_EXPIRED.value: "unknown_outcome",
    EffectReason.KEY_CONFLICT.value: "unknown_outcome",
    EffectReason.RETRIES_EXHAUSTED.value: "not_executed",
    EffectReason.MARKED_FAILED.value: "absent",
    EffectReason.CONTRADICTION.value: "contradiction",
    "rejected": "rejected",
    "held": "held",
    QuarantineReason.HANDLER_POISON.value: "failing",
    QuarantineReason.EFFECT_PAYLOAD_CONFLICT.value: "failing",
    QuarantineReason.ORDER_CONFLICT.value: "failing",
    "unreadable": "unreadable",
    NO_KEY: "no_key",
    "arguments_mismatch": "arguments_mismatch",
    "publisher_parked": "undelivered",
    "publisher_skipped": "skipped",
    "receipt_conflict": "conflict",
    "destination_gone": "stopped",
    **dict.fromkeys(SET_ASIDE, "quarantined"),
}
"""The kind of sentences, by the kind of a review."""


Review = Mapping[str, Any] | RowMapping
"""A row of the reviews."""


class Told(NamedTuple):
    """One subject as a person knows it."""

    kind: str
    about: str
    words: Mapping[str, Any]
    error: Mapping[str, str | None] | None = None
    facts: Sequence[tuple[str, str]] = ()


class Subjects:
    """What reviews are about; everything of one page is read together."""

    def __init__(self, conn: Connection, rows: Sequence[Review]) -> None:
        self._conn = conn
        ids: dict[str, list[UUID]] = {EFFECT: [], OUTBOX: [], RECEIPT: []}
        for row in rows:
            if row["subject_kind"] in ids:
                ids[row["subject_kind"]].append(UUID(row["subject_id"]))
        self._outbox = {row.outbox_id: row for row in _outbox_rows(conn, ids[OUTBOX])}
        settled = [row.cause_id for row in self._outbox.values() if row.kind == "settled"]
        self._effects = {one.effect_id: one for one in views(conn, [*ids[EFFECT], *settled])}
        self._receipts = {row.receipt_id: row for row in _receipt_rows(conn, ids[RECEIPT])}
        self._errors = _errors(conn, ids[EFFECT])

    @cached_property
    def _abouts(self) -> Mapping[str, str]:
        return names.abouts(self._conn)

    def tell(self, review: Review) -> Told:
        """One review in words."""
        kind = KIND_OF.get(review["kind"], "failing")
        match review["subject_kind"]:
            case "effect":
                return self._effect(kind, review, self._effects[UUID(review["subject_id"])])
            case "outbox":
                return self._handling(kind, review, self._outbox[UUID(review["subject_id"])])
            case "receipt":
                return self._receipt(kind, review, self._receipts[UUID(review["subject_id"])])
            case _:
                return self._queue(kind, review)

    def about(self, effect: EffectView) -> str:
        """``order/77``: what the effect's key is about, and the key."""
        return names.format_key(self._abouts, effect.effect_type, effect.effect_key)

    def _effect(self, kind: str, review: Review, effect: EffectView) -> Told:
        values = plain_values(if_readable(effect.payload), self._abouts.get(effect.effect_type))
        money = [v if n in _PLAIN_NAMES else f"{v} {n}" for n, v in values]
        words = {
            "act": effect.effect_type,
            "many": "effects",
            "recipient": written(effect.recipient),
            "state": effect.state.value,
            "sum": " ".join([*money, ""]),
            "detail": review["note"],
        }
        if effect.is_contradicted:
            kind = "contradiction" if effect.state in TERMINAL else "late_success"
        if kind == "no_key":
            return Told(kind, self.about(effect), _for_key(review))
        error = _error(self._errors.get(effect.effect_id))
        # What a person can search the recipient's own list for.
        sought = (
            [("Idempotency key", str(effect.idempotency_key))] if kind == "unknown_outcome" else []
        )
        if kind == "unknown_outcome" and effect.doubt.is_halted:
            kind = str(effect.reason)
        return Told(kind, self.about(effect), words, error, [*values, *sought])

    def _handling(self, kind: str, review: Review, row: Row[Any]) -> Told:
        if kind == "no_key":
            return Told(kind, row.subject or row.message_id, _for_key(review))
        error = _error(row.last_error, row.error_location)
        function = names.function_name(row.destination)
        words = {
            "function": function,
            "source": written(row.namespace or ""),
            "release": review["note"].partition(":")[0],
        }
        if row.kind == "settled":
            effect = self._effects[row.cause_id]
            words |= {"recipient": written(effect.recipient), "happened": _ended(effect)}
            kind = "unsettled" if kind == "failing" else kind
            return Told(kind, self.about(effect), words, error)
        if row.kind == "job":
            key = names.format_key(self._abouts, row.type, row.message_id)
            return Told(kind, key, words | {"function": row.type}, error)
        about = row.subject or row.event_id
        words |= {"is_unnamed": about is None}
        return Told(kind, about or row.message_id, words, error, _known_as(row))

    def _receipt(self, kind: str, review: Review, row: Row[Any]) -> Told:
        about = row.subject or row.event_id or str(row.receipt_id)
        if kind == "conflict":
            facts = [*self._differences(row.receipt_id), *_known_as(row)]
            return Told(kind, about, {}, None, facts)
        detail = row.detail if row.detail != row.type else ""
        why = SET_ASIDE.get(review["kind"], review["note"])
        facts = [("Type", row.type), *_known_as(row)]
        many = f"{row.type or 'deliveries'}{' events' if row.type else ''} from {written(row.namespace)}"
        return Told(kind, about, {"detail": why, "many": many}, _error(detail or None), facts)

    def _queue(self, kind: str, review: Review) -> Told:
        name = review["subject_id"]
        query = select(stopped_queues.c.reason).where(stopped_queues.c.queue == name)
        reason = self._conn.execute(query).scalar()
        return Told(kind, name, {"detail": reason or review["note"]})

    def _differences(self, receipt_id: UUID) -> Sequence[tuple[str, str]]:
        """Numbers that differ between the first content and the second."""
        query = select(payloads.c.body).where(payloads.c.receipt_id == receipt_id)
        first = _leaves(if_readable(self._conn.execute(query).scalar()))
        conflicting = select(receipt_conflicts.c.body).where(
            receipt_conflicts.c.receipt_id == receipt_id
        )
        newest = self._conn.execute(conflicting.order_by(receipt_conflicts.c.received_at)).scalar()
        second = _leaves(if_readable(newest))
        names_ = [
            name for name in first if name in second and str(first[name]) != str(second[name])
        ]
        shown = [n for n in names_ if _MONEY.fullmatch(str(first[n]) + "")][:_DIFFERENCES_MAX]
        return [
            (title, ", ".join(f"{name} {found[name]}" for name in shown))
            for title, found in (("Stands", first), ("Set aside", second))
            if shown
        ]


def _for_key(review: Review) -> Mapping[str, Any]:
    why = review["note"]
    return {"detail": why[:1].upper() + why[1:], "command": "landed worker MODULE:APP"}


def _known_as(row: Row[Any]) -> Sequence[tuple[str, str]]:
    """The vendor's own id of an event that people call something else."""
    return [("Event", row.event_id)] if row.subject and row.event_id else []


def _ended(effect: EffectView) -> str:
    happened = effect.state is EffectState.CONFIRMED
    return f"{effect.effect_type} {'happened' if happened else f'was {effect.state.value}'}"


def _error(text: str | None, where: str | None = None) -> Mapping[str, str | None] | None:
    return {"text": text, "where": where} if text else None


def plain_values(payload: bytes | None, key: str | None = None) -> Sequence[tuple[str, str]]:
    """The numbers and currencies among the members of a document, without its key."""
    try:
        document = json.loads(payload or b"{}")
    except ValueError:
        return ()
    if not isinstance(document, dict):
        return ()
    plain = {name: str(value) for name, value in document.items() if name != key}
    return [(name, value) for name, value in sorted(plain.items()) if _MONEY.fullmatch(value)]


def _leaves(body: bytes | None) -> dict[str, object]:
    found: dict[str, object] = {}

    def look(value: object, name: str) -> None:
        if isinstance(value, dict):
            for member, inner in value.items():
                look(inner, member)
        elif not isinstance(value, list):
            found.setdefault(name, value)

    try:
        look(json.loads(body or b"{}"), "")
    except (ValueError, RecursionError):
        return {}
    return found


def _errors(conn: Connection, ids: Sequence[UUID]) -> Mapping[UUID, str]:
    """How the newest attempt of each failed."""
    query = select(attempts.c.effect_id, attempts.c.error).where(
        attempts.c.effect_id.in_(ids), attempts.c.error.is_not(None)
    )
    rows = conn.execute(query.order_by(attempts.c.attempt_no)).all() if ids else ()
    return {row.effect_id: row.error for row in rows}


def _outbox_rows(conn: Connection, ids: Sequence[UUID]) -> Sequence[Row[Any]]:
    columns = (receipts.c.event_id, receipts.c.namespace, receipts.c.subject)
    joined = outbox.outerjoin(receipts, receipts.c.receipt_id == outbox.c.cause_id)
    query = select(outbox, *columns).select_from(joined).where(outbox.c.outbox_id.in_(ids))
    return conn.execute(query).all() if ids else ()


def _receipt_rows(conn: Connection, ids: Sequence[UUID]) -> Sequence[Row[Any]]:
    joined = receipts.outerjoin(quarantine, quarantine.c.receipt_id == receipts.c.receipt_id)
    query = select(receipts, quarantine.c.detail).select_from(joined)
    return conn.execute(query.where(receipts.c.receipt_id.in_(ids))).all() if ids else ()
