"""Stored rows turned into what handlers see: events and settlements."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final
from uuid import UUID

from msgspec import Struct
from sqlalchemy import Connection, select

from landed.effects.database.statements import Prepared
from landed.effects.database.tables import payloads, receipts
from landed.effects.declaring.events import ReceivedEvent, TransportRef
from landed.effects.declaring.registry import Handler, Registry
from landed.shared.errors import ConfigurationError
from landed.webhooks.deliveries.events import split_query
from landed.webhooks.deliveries.producers import Invalid
from landed.webhooks.records.receipts import stored_headers


class StoredEvent(Struct, frozen=True):
    """The columns of a receipt that a handler is told of, and its payload."""

    receipt_id: UUID
    namespace: str
    source: str
    event_id: str
    type: str
    schema_version: str | None
    subject: str | None
    received_at: int
    occurred_at: int | None
    origin: str
    transport_ref: str | None
    body: Any
    headers: str | None


def stored_rows(conn: Connection, receipt_ids: Sequence[UUID]) -> Mapping[UUID, StoredEvent]:
    """Receipts with their payloads, in one statement."""
    if not receipt_ids:
        return {}
    rows: Sequence[Any] = _STORED.execute(conn, ids=list(set(receipt_ids))).all()
    return {row[0]: StoredEvent(*row) for row in rows}


_STORED: Final = Prepared(
    lambda shape: (
        select(
            *(receipts.c[name] for name in StoredEvent.__struct_fields__[:-2]),
            payloads.c.body,
            payloads.c.headers,
        )
        .outerjoin(payloads, payloads.c.receipt_id == receipts.c.receipt_id)
        .where(shape.among(receipts.c.receipt_id, "ids"))
    )
)


def event_of(row: StoredEvent, registry: Registry, handler: Handler) -> ReceivedEvent[Any]:
    """The event of a receipt, its data read by the check of today.

    ``data`` is None if its payload was erased.

    Raises:
        PayloadUnreadableError: the key of its payload is missing.
        ConfigurationError: its producer or type is no longer declared, or its payload does not fit.
    """
    if row.namespace not in registry.producers:
        raise ConfigurationError(f"producer {row.namespace} is no longer declared")
    headers, query = split_query(stored_headers(row.headers))
    event: ReceivedEvent[Any] = ReceivedEvent(
        namespace=row.namespace,
        source=row.source,
        id=row.event_id,
        type=row.type,
        schema_version=row.schema_version,
        subject=row.subject,
        data=None if row.body is None else bytes(row.body),
        receipt_id=row.receipt_id,
        received_us=row.received_at,
        occurred_us=row.occurred_at,
        origin=row.origin,
        transport_ref=None if row.transport_ref is None else TransportRef(row.transport_ref),
        headers=headers,
        query=query,
    )
    try:
        return event if handler.decode is None or row.body is None else handler.decode(event)
    except Invalid as e:  # another release accepted it, or the model has changed since
        raise ConfigurationError(f"the payload does not fit the handler's model: {e}") from None
