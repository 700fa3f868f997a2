"""A receipt inside a user's own transaction, together with the change that it belongs to."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import NamedTuple

from sqlalchemy import Connection
from sqlalchemy.exc import DBAPIError

from landed.effects.database.session import (
    AppConnection,
    is_held,
    is_postgres,
    raise_durability,
)
from landed.effects.declaring.registry import Registry
from landed.shared.instrumentation import EventCallback
from landed.webhooks.deliveries.events import RejectedDelivery
from landed.webhooks.receiving.admission import (
    AdmittedDelivery,
    Delivery,
    DeliveryVerifier,
    RefusedDelivery,
)
from landed.webhooks.receiving.group_commit import GROUP_WAIT_MS, held, keep_all
from landed.webhooks.receiving.parsing import Headers
from landed.webhooks.records.receipts import ReceiptResult


class Acknowledged(NamedTuple):
    """The stored receipts, one for each event. A member of a batch may be permanently rejected."""

    items: tuple[ReceiptResult | RejectedDelivery, ...]


DeliveryAnswer = Acknowledged | RejectedDelivery


def receive_within(
    db: AppConnection,
    registry: Registry,
    namespace: str,
    headers: Headers,
    body: bytes,
    *,
    note: EventCallback,
) -> DeliveryAnswer:
    """Take one delivery in the caller's transaction. Commits nothing; the answer is provisional.

    The commit is made as durable as an acknowledgement needs it, which is the one setting that is
    touched in a user's transaction.
    """
    verifier = DeliveryVerifier(registry=registry, now_us=db.context.wall_us)
    admitted = verifier.admit(Delivery(headers=headers, body=body), namespace)
    if isinstance(admitted, RefusedDelivery):
        return admitted.rejected
    return keep_within(db, admitted, note=note)


def keep_within(
    db: AppConnection, admitted: AdmittedDelivery, *, note: EventCallback
) -> DeliveryAnswer:
    """Store an authentic delivery in the caller's transaction, and make that transaction's commit durable."""
    raise_durability(db.conn)
    try:
        with bounded_waits(db.conn, GROUP_WAIT_MS):
            (outcome,) = keep_all(db, [admitted], note=note)
    except DBAPIError as e:
        if not is_held(e):
            raise
        return held()
    return outcome if isinstance(outcome, RejectedDelivery) else Acknowledged(outcome)


@contextmanager
def bounded_waits(conn: Connection, wait_ms: int) -> Iterator[None]:
    """Bound the waits for locks on PostgreSQL, within a savepoint.

    A wait that ends does not spoil the caller's transaction, and its own setting comes back.
    """
    if not is_postgres(conn.dialect):
        yield
        return
    before = conn.exec_driver_sql("SHOW lock_timeout").scalar_one()
    with conn.begin_nested():
        conn.exec_driver_sql(f"SET LOCAL lock_timeout = '{wait_ms}ms'")
        yield
        conn.exec_driver_sql(f"SET LOCAL lock_timeout = '{before}'")
