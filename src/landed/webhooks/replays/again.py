"""Events that were handled, handled once more: last week again through a corrected function.

What the functions ask for at other systems is known by its keys, and is not done twice. What they write to the
program's own tables they write again.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, Final
from uuid import UUID

from sqlalchemy import Engine, RowMapping, select

from landed.effects.database.session import AppConnection, read
from landed.effects.database.tables import payloads, receipts
from landed.effects.declaring.registry import Handler, Registry
from landed.effects.queue import outbox
from landed.effects.records.origins import origin_of
from landed.webhooks.deliveries.classify import TYPE_IGNORED
from landed.webhooks.records.names import function_name
from landed.webhooks.records.quarantine import reclassify, stored_event
from landed.webhooks.records.receipts import (
    KeptReceipt,
    SeenBefore,
    accept_ignored,
    handling,
    take_positions,
)

_HELD: Final = ("accepted", "released", "ignored")


class HandledEvents:
    """The events of a producer that were handled or whose type was ignored, in the order of their ids.

    Args:
        engine: of the records.
        namespace: whose events.
        selection: ``since_us`` and ``until_us`` of their receipt, and perhaps ``type``, ``handler`` and ``event``,
            the id of the only one.
        not_after: the run's own id: what came later is no part of it.
    """

    def __init__(
        self, engine: Engine, namespace: str, selection: Mapping[str, Any], *, not_after: UUID
    ) -> None:
        # Ids of version 7 rise with time, and are the key of the table.
        first, last = (UUID(int=selection[name] // 1000 << 80) for name in ("since_us", "until_us"))
        query = (
            select(receipts.c.receipt_id)
            .join(payloads, payloads.c.receipt_id == receipts.c.receipt_id)
            .where(
                receipts.c.receipt_id >= first,
                receipts.c.receipt_id < min(last, not_after),
                receipts.c.namespace == namespace,
                receipts.c.disposition.in_(_HELD),
                (receipts.c.disposition != "ignored")
                | (receipts.c.disposition_reason == TYPE_IGNORED.reason),
                payloads.c.body.is_not(None),
            )
            .order_by(receipts.c.receipt_id)
        )
        if selection.get("type"):
            query = query.where(receipts.c.type == selection["type"])
        if selection.get("event"):
            query = query.where(receipts.c.receipt_id == UUID(selection["event"]))
        self._ids = read(engine, lambda conn: list(conn.execute(query).scalars()))

    @property
    def total(self) -> int:
        """How many events there are."""
        return len(self._ids)

    def read(self, start: int, count: int) -> Sequence[UUID]:
        """Ids from a number on."""
        return self._ids[start : start + count]


def chosen_handlers(
    registry: Registry, namespace: str, type: str, version: str | None, name: object
) -> Sequence[Handler]:
    """The functions that get an event again: all, or the one of a name (``paid`` of ``stripe.paid/…``)."""
    return [
        handler
        for handler in registry.handlers_for(namespace, type, version)
        if name in (None, handler.name, function_name(handler.name))
    ]


def queue_again(
    db: AppConnection, registry: Registry, run: RowMapping, receipt_id: UUID
) -> KeptReceipt | SeenBefore:
    """Hand one event on once more, as part of a run; in the transaction that counts it."""
    name = json.loads(run["plan"])["selection"].get("handler")
    query = (
        select(receipts, payloads.c.headers, payloads.c.body)
        .join(payloads, payloads.c.receipt_id == receipts.c.receipt_id)
        .where(receipts.c.receipt_id == receipt_id)
    )
    row = db.conn.execute(query).mappings().one()
    namespace, type = run["namespace"], row["type"]
    handlers = chosen_handlers(registry, namespace, type, row["schema_version"], name)
    if not handlers:
        return SeenBefore(receipt_id, "no_handler")
    accept_ignored(db.conn, receipt_id)  # otherwise a resend would handle it a second time
    producer, position = registry.producers[namespace], None
    if producer.order_by is not None and isinstance(row["body"], bytes):
        arrival = reclassify(
            row, stored_event(row, row["body"]), producer, registry.routes(namespace)
        )
        position = take_positions(db, [(receipt_id, arrival)]).get(receipt_id)
    origin = origin_of(run["kind"], run["replay_id"])
    messages = [
        handling(receipt_id, handler.name, event_type=type, origin=origin, position=position)
        for handler in handlers
    ]
    outbox.add(db, [replace(m, message_id=f"{m.message_id}:{run['replay_id']}") for m in messages])
    return KeptReceipt(receipt_id, "accepted")
