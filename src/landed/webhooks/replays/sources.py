"""Where a run's items come from: a file of stored deliveries, or the receipts that we have."""

from __future__ import annotations

import base64
import binascii
import json
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from uuid import UUID

from sqlalchemy import Connection, Engine, select

from landed.effects.database.session import transact
from landed.effects.database.tables import quarantine, receipts
from landed.shared.errors import ConfigurationError
from landed.webhooks.deliveries.events import QUERY, RejectedDelivery
from landed.webhooks.receiving.admission import (
    AdmittedDelivery,
    Delivery,
    DeliveryVerifier,
    RefusedDelivery,
)


@dataclass(frozen=True, slots=True)
class StoredDelivery:
    """One line of a file: ``{"headers": {...}, "body": "..."}`` or ``"body_base64"``, and optionally ``"query"``."""

    line: bytes

    def admit(
        self, verifier: DeliveryVerifier, *, namespace: str, origin: str, is_stale_approved: bool
    ) -> AdmittedDelivery | RefusedDelivery:
        """Authenticate it by its own signature, as if it came now."""
        delivery = self._delivery(origin, is_stale_approved)
        if delivery is None:
            reason = RejectedDelivery(
                status=400, reason="bad_syntax", detail="not a stored delivery"
            )
            return RefusedDelivery(reason, namespace)
        return verifier.admit(delivery, namespace)

    def _delivery(self, origin: str, is_stale_approved: bool) -> Delivery | None:
        try:
            stored = json.loads(self.line)
            headers = {
                str(name).lower(): [value] if isinstance(value, str) else [*map(str, value)]
                for name, value in stored["headers"].items()
            }
            if stored.get("query"):
                headers[QUERY] = [str(stored["query"])]
            body = (
                base64.b64decode(stored["body_base64"], validate=True)
                if "body_base64" in stored
                else stored["body"].encode()
            )
        except (ValueError, KeyError, TypeError, AttributeError, binascii.Error, RecursionError):
            return None
        return Delivery(
            headers=headers,
            body=body,
            transport="stored",
            origin=origin,
            is_stale_approved=is_stale_approved,
        )


class DeliveryFile:
    """A file of JSON lines. Only the positions of its lines are held in memory.

    Raises:
        ConfigurationError: it cannot be read.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._positions: list[int] = []
        try:
            with path.open("rb") as lines:
                position = 0
                for line in lines:
                    if line.strip():
                        self._positions.append(position)
                    position += len(line)
        except OSError as e:
            raise ConfigurationError(f"{path} cannot be read: {e.strerror}") from None

    @property
    def total(self) -> int:
        """How many items there are."""
        return len(self._positions)

    def read(self, start: int, count: int) -> Sequence[StoredDelivery]:
        """Lines from a number on."""
        with self._path.open("rb") as lines:
            items: list[StoredDelivery] = []
            for position in self._positions[start : start + count]:
                lines.seek(position)
                items.append(StoredDelivery(lines.readline()))
            return items


class ReceiptList:
    """The receipts of a producer that wait for a decision, in the order of their ids."""

    def __init__(self, engine: Engine, namespace: str, *, not_after: UUID) -> None:
        def _work(conn: Connection) -> list[UUID]:
            # Decided ones as well, so that the cursor means the same after a restart.
            return list(
                conn.execute(
                    select(receipts.c.receipt_id)
                    .join(quarantine, quarantine.c.receipt_id == receipts.c.receipt_id)
                    .where(receipts.c.namespace == namespace, receipts.c.receipt_id < not_after)
                    .order_by(receipts.c.receipt_id)
                ).scalars()
            )

        self._ids = transact(engine, _work, is_durable=False)

    @property
    def total(self) -> int:
        """How many items there are."""
        return len(self._ids)

    def read(self, start: int, count: int) -> Sequence[UUID]:
        """Ids from a number on."""
        return self._ids[start : start + count]
