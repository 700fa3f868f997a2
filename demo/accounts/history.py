"""An account's event history."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import Final
from uuid import UUID

import msgspec

from demo.banking.domain import BankEventType, account_key, decode
from landed.log import Event, Log, Read, ReadFilters, TrimmedError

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
    log: Log, account: UUID, *, balance: int, version: int, from_version: int, limit: int
) -> History:
    """Read up to ``limit`` versions from ``from_version``, up to the ``version`` of ``balance``.

    Raises:
        LandedError: The log cannot be read, or was trimmed again during the read.
    """
    first, available_from = max(1, from_version), None
    if first > version:
        return History([], version, balance)
    try:
        events = await _read(log, account, first, min(first + limit - 1, version))
    except TrimmedError as e:
        first = available_from = e.first_version or version
        events = await _read(log, account, first, min(first + limit - 1, version))
    last = first + limit - 1
    return History(
        events,
        version,
        balance,
        next_version=last + 1 if last < version else None,
        available_from=available_from,
    )


async def _read(log: Log, account: UUID, first: int, last: int) -> list[Happened]:
    read = Read(account_key(account), ReadFilters(from_version=first, to_version=last))
    return [
        _describe_event(event, batch.version, batch.server_ms)
        async for batch in log.read_all(read)
        for event in batch.events
    ]


def _describe_event(event: Event, version: int, server_ms: int) -> Happened:
    movement = decode(event)
    return Happened(
        version,
        movement.name,
        movement.amount_cents,
        _rfc3339(server_ms),
        event.event_id,
        to_account_id=movement.other if movement.kind is BankEventType.TRANSFERRED_OUT else None,
        from_account_id=movement.other if movement.kind is BankEventType.TRANSFERRED_IN else None,
    )


def _rfc3339(server_ms: int) -> str:
    try:
        at = _EPOCH + timedelta(milliseconds=server_ms)
    except OverflowError:
        at = datetime.max.replace(tzinfo=UTC)
    return at.isoformat(timespec="milliseconds").replace("+00:00", "Z")
