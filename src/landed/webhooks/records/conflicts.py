"""A second content under the id of an event that is held: handled too, if a person says so."""

from __future__ import annotations

from dataclasses import replace
from typing import Any, Final
from uuid import UUID

from sqlalchemy import insert, select

from landed.effects.database.session import AppConnection
from landed.effects.database.tables import payloads, receipt_conflicts, receipts
from landed.effects.errors import ActionRejectedError
from landed.webhooks.deliveries.classify import AcceptedEvent
from landed.webhooks.deliveries.producers import Producer
from landed.webhooks.records.quarantine import reclassify, stored_event
from landed.webhooks.records.receipts import Routes, enqueue, restore_payload, route, take_positions

_OWN: Final = (
    "receipt_id",
    "identity_digest",
    "settled_at",
    "settled_ingest_us",
    "erased_level",
    "headers",
)
"""What a receipt does not share with the second one of its event."""


def accept(db: AppConnection, receipt_id: UUID, *, producer: Producer, routes: Routes) -> UUID:
    """Have the newest other content of an event handled as an event of its own; returns its receipt's id.

    It has the id of the first, so effects that were asked for under the same keys are not done again.

    Raises:
        ActionRejectedError: its content was not kept, or the declarations of today refuse it.
    """
    first = (
        db.conn.execute(
            select(receipts, payloads.c.headers)
            .outerjoin(payloads, payloads.c.receipt_id == receipts.c.receipt_id)
            .where(receipts.c.receipt_id == receipt_id)
        )
        .mappings()
        .one()
    )
    second = db.conn.execute(
        select(receipt_conflicts)
        .where(receipt_conflicts.c.receipt_id == receipt_id)
        .order_by(receipt_conflicts.c.received_at.desc())
        .limit(1)
    ).one()
    if second.body is None or first["event_id"] is None:
        raise ActionRejectedError("the second content was not kept, so it cannot be handled")
    body = bytes(second.body)
    values: dict[str, Any] = {name: value for name, value in first.items() if name not in _OWN}
    own_id = db.new_id()
    digest = db.context.identity_digest(str(receipt_id), second.fingerprint.hex())
    values |= {
        "receipt_id": own_id,
        "identity_digest": digest,
        "fingerprint_form": second.fingerprint_form,
        "fingerprint": second.fingerprint,
        "schema_version": second.schema_version,
        "disposition_reason": None,
        "size_bytes": len(body),
        "received_at": second.received_at,
        "disposition": "accepted",
    }
    event = replace(stored_event(first, body), schema_version=second.schema_version)
    (arrival,) = route(db.conn, [reclassify(first, event, producer, routes)])
    if not isinstance(arrival.disposition, AcceptedEvent):
        raise ActionRejectedError(f"the second content cannot be handled: {arrival.disposition}")
    db.conn.execute(insert(receipts).values(values))
    restore_payload(db.conn, own_id, arrival)
    enqueue(db, [(own_id, arrival)], take_positions(db, [(own_id, arrival)]))
    return own_id
