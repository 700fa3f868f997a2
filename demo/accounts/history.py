"""An account's event history."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import Final
from uuid import UUID

import msgspec

from demo.banking.domain import BankEventType, account_key, decode
from landed.log.client.base import Log
from landed.log.commands.models import StateAt
from landed.log.errors import TrimmedError
from landed.log.model import Batch, Read, ReadFilters

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)


class Happened(msgspec.Struct, rename="camel", omit_defaults=True):
    """One event of an account, as callers see it."""

    aggregate_version: int
    type: str
    amount_cents: int
    timestamp: str
    """When the log accepted it: RFC 3339, UTC, milliseconds."""
    event_id: UUID | None = None
    to_account_id: UUID | None = None
    from_account_id: UUID | None = None


class History(msgspec.Struct, rename="camel", omit_defaults=True):
    """A page of an account's events, oldest first."""

    events: list[Happened]
    current_aggregate_version: int
    balance_cents: int
    next_version: int | None = None
    """The start of the next page. Absent on the last page."""
    available_from: int | None = None
    """The first remaining version, if the requested versions were trimmed."""


async def history_of(
    log: Log, account: UUID, seen: StateAt[int], *, from_version: int, limit: int
) -> History:
    """Read up to ``limit`` versions from ``from_version``, up to the state that was read.

    Raises:
        LandedError: The log cannot be read, or was trimmed again during the read.
    """
    first, available_from = max(1, from_version), None
    if first > seen.version:
        return History([], seen.version, seen.state)
    try:
        batches = await _read(log, account, first, min(first + limit - 1, seen.version))
    except TrimmedError as e:
        first = available_from = e.first_version or seen.version
        batches = await _read(log, account, first, min(first + limit - 1, seen.version))
    last = first + limit - 1
    return History(
        [happened for batch in batches for happened in _pending_events(batch)],
        seen.version,
        seen.state,
        next_version=last + 1 if last < seen.version else None,
        available_from=available_from,
    )


async def _read(log: Log, account: UUID, first: int, last: int) -> list[Batch]:
    read = Read(account_key(account), ReadFilters(from_version=first, to_version=last))
    return [batch async for batch in log.read_all(read)]


def _pending_events(batch: Batch) -> list[Happened]:
    at = _rfc3339(batch.server_ms)
    events = []
    for event in batch.events:
        movement = decode(event)
        other = movement.other
        events.append(
            Happened(
                batch.version,
                movement.name,
                movement.amount_cents,
                at,
                event.event_id,
                to_account_id=other if movement.kind is BankEventType.TRANSFERRED_OUT else None,
                from_account_id=other if movement.kind is BankEventType.TRANSFERRED_IN else None,
            )
        )
    return events


def _rfc3339(server_ms: int) -> str:
    try:
        at = _EPOCH + timedelta(milliseconds=server_ms)
    except OverflowError:
        at = datetime.max.replace(tzinfo=UTC)
    return at.isoformat(timespec="milliseconds").replace("+00:00", "Z")
