"""Releasing and rejecting quarantined events."""

from __future__ import annotations

from dataclasses import replace
from typing import NamedTuple
from uuid import UUID

from sqlalchemy import Connection, RowMapping, select, update

from landed.base.task_errors import ActionRejectedError
from landed.db.connections.connection import AppConnection
from landed.db.connections.driver_calls import call_blocking
from landed.db.schema.tables import quarantine, receipts
from landed.db.schema.types import check_row
from landed.inbox.classification import (
    IgnoredEvent,
    QuarantinedEvent,
    QuarantineReason,
    SkipReason,
    SourceConfig,
    reason_of,
)
from landed.inbox.events import DeliveredEvent, IdentityRule, Verified
from landed.inbox.new_receipts import NewReceipt, Routes, new_receipt, route, stored_headers
from landed.inbox.positions import held_position
from landed.inbox.receipts import close_quarantine, enqueue_released, store_receipts


class ReleaseResult(NamedTuple):
    """The result of releasing an event from quarantine: its row id and its new handler task ids.

    There are no task ids if the event's source now ignores its type.
    """

    receipt_id: UUID
    task_ids: tuple[UUID, ...]


def find(conn: Connection, receipt_id: UUID) -> RowMapping | None:
    """Return a quarantined event without its payload, or ``None`` if there is none."""
    return (
        conn.execute(
            select(quarantine, receipts.c.source, receipts.c.type, receipts.c.disposition)
            .join(receipts, receipts.c.receipt_id == quarantine.c.receipt_id)
            .where(quarantine.c.receipt_id == receipt_id)
        )
        .mappings()
        .first()
    )


def release(
    db: AppConnection,
    receipt_id: UUID,
    *,
    by: str,
    why: str,
    source_config: SourceConfig,
    routes: Routes,
) -> ReleaseResult:
    """Take an event out of quarantine and enqueue it, if it now passes the handlers' validation.

    All changes, including closing its incident, are made in the caller's transaction. Effects
    that already exist are not changed or repeated.

    Raises:
        ActionRejectedError: The event is unknown, already resolved, erased or still not acceptable.
    """
    row = (
        db.conn.execute(
            select(receipts, quarantine.c.reason)
            .join(quarantine, quarantine.c.receipt_id == receipts.c.receipt_id)
            .where(receipts.c.receipt_id == receipt_id, quarantine.c.decision == "open")
        )
        .mappings()
        .first()
    )
    if row is None or row["body"] is None or row["event_id"] is None:
        raise _not_open_error(db.conn, receipt_id, "release")
    events = [stored_event(row, bytes(check_row(receipts.c.body, receipt_id, row["body"])))]
    was_unparseable = row["reason"] == QuarantineReason.UNPARSEABLE
    if was_unparseable and source_config.parse is not None:
        headers = events[0].headers
        body = events[0].data
        parsed = source_config.parse({name: [value] for name, value in headers.items()}, body)
        events = [replace(event, headers={**headers, **event.headers}) for event in parsed]
    arrivals = route(db.conn, [reclassify(row, event, source_config, routes) for event in events])
    for arrival in arrivals:
        disposition = arrival.disposition
        # A delivery that parses now is stored as new events, which may be quarantined on their own.
        is_new_event = was_unparseable and arrival.event.parse_error is None
        if isinstance(disposition, QuarantinedEvent) and not is_new_event:
            raise ActionRejectedError(
                "The event stays in quarantine, because it is still not acceptable: "
                f"{disposition.reason.value}: {disposition.detail}"
            )
    if not close_quarantine(db, receipt_id, to="released", by=by, why=why):
        raise _not_open_error(db.conn, receipt_id, "release")
    if was_unparseable or arrivals[0].tenant != row["tenant"]:  # its identity is known only now
        position = held_position(db.conn, receipt_id, source_config.name)
        if position is not None:
            arrivals[0] = replace(arrivals[0], position=position)
        store_receipts(db, arrivals)
        _finish(db, receipt_id, disposition="released", reason=SkipReason.PARSED_LATER.value)
        return ReleaseResult(receipt_id, ())
    (arrival,) = arrivals
    if isinstance(arrival.disposition, IgnoredEvent):
        _finish(db, receipt_id, disposition="released", reason=reason_of(arrival.disposition))
        return ReleaseResult(receipt_id, ())
    return ReleaseResult(receipt_id, tuple(enqueue_released(db, receipt_id, arrival)))


def reject(db: AppConnection, receipt_id: UUID, *, by: str, why: str) -> None:
    """Discard an event that was held for review, so that no handler ever runs for it.

    A redelivery of the event still counts as a duplicate.

    Raises:
        ActionRejectedError: The event was already released or rejected, or was never quarantined.
    """
    if not close_quarantine(db, receipt_id, to="rejected", by=by, why=why):
        raise _not_open_error(db.conn, receipt_id, "reject")
    _finish(db, receipt_id, disposition="rejected", reason=why[:200])


def stored_event(row: RowMapping, body: bytes) -> DeliveredEvent:
    """Rebuild a received event from its database row and its raw body.

    ``row`` must have the columns of the receipts table.
    """
    return DeliveredEvent(
        event_source=row["event_source"],
        id=row["event_id"],
        identity_rule=IdentityRule(row["identity_rule"]),
        type=row["type"],
        schema_version=row["schema_version"],
        subject=row["subject"],
        occurred_us=row["occurred_at"],
        sequence=row["sequence"],
        content_type=row["content_type"],
        data=body,
        headers=stored_headers(row["headers"]),
    )


def reclassify(
    row: RowMapping, event: DeliveredEvent, source_config: SourceConfig, routes: Routes
) -> NewReceipt:
    """Validate a stored event against the handlers that are registered now.

    Returns the event marked as accepted, ignored or quarantined, and writes nothing. ``row`` is the
    event's row in the receipts table.
    """
    verified = Verified(
        source=row["source"],
        key_id=row["auth_key_id"],
        method=row["auth_method"],
        signed_us=row["signed_at"],
        result=row["auth_result"],
    )
    arrival = call_blocking(  # it runs the application's validators
        lambda: new_receipt(event, source_config, verified, routes, tenant=row["tenant"])
    )
    return replace(
        arrival,
        origin=row["origin"],
        transport=row["transport"],
        transport_ref=row["transport_ref"],
    )


def _finish(db: AppConnection, receipt_id: UUID, *, disposition: str, reason: str | None) -> None:
    db.conn.execute(
        update(receipts)
        .where(receipts.c.receipt_id == receipt_id)
        .values(
            disposition=disposition,
            disposition_reason=reason,
            finished_at=db.now,
        )
    )


def _not_open_error(conn: Connection, receipt_id: UUID, verb: str) -> ActionRejectedError:
    row = find(conn, receipt_id)
    if row is None:
        return ActionRejectedError(f"Cannot {verb}: event {receipt_id} is not quarantined.")
    if row["decision"] == "open":
        return ActionRejectedError(f"Cannot {verb}: the payload of event {receipt_id} was erased.")
    return ActionRejectedError(
        f"Cannot {verb}: the event was already {row['decision']} by {row['decided_by']}."
    )
