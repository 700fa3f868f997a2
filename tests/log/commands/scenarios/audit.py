"""The audit that ends every scenario. It compares the responses with the log."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass
from typing import Any
from uuid import UUID

from demo.banking.domain import BankOrder, Transfer, account_key, decode
from landed.log import Done
from landed.log.client.base import Log
from landed.log.commands.models import Applied, CommandOutcome, Fault, ResponseSource, StateAt
from landed.log.errors import AggregateMissingError, TrimmedError
from landed.log.ids import ClientId
from landed.log.model import Batch, Read, ReadFilters


@dataclass(frozen=True)
class CompletedCall:
    """One finished call: its request, its key and its outcome."""

    order: BankOrder
    key: UUID
    outcome: CommandOutcome[Any, Any]
    began_at: float
    """The event loop's time at the start of the call, when the idempotency window begins."""


def accounts_of(order: BankOrder) -> tuple[UUID, ...]:
    """Return the accounts that an order changes."""
    return (order.source, order.target) if isinstance(order, Transfer) else (order.account,)


async def batches_of(log: Log, account: UUID) -> list[Batch]:
    """Return the batches of an account that have not been trimmed or deleted."""
    key = account_key(account)
    try:
        return [batch async for batch in log.read_all(Read(key))]
    except AggregateMissingError:
        return []
    except TrimmedError as trimmed:
        filters = ReadFilters(from_version=trimmed.first_version or 1)
        return [batch async for batch in log.read_all(Read(key, filters))]


def check(
    calls: list[CompletedCall],
    histories: dict[UUID, list[Batch]],
    *,
    own: frozenset[ClientId],
    expired: frozenset[UUID] = frozenset(),
    unreadable: frozenset[UUID] = frozenset(),
) -> None:
    """Check that the log agrees with the callers' responses.

    ``expired`` has the keys that may have executed again after their idempotency window.
    ``unreadable`` has the accounts that were deleted or trimmed, and so may lack committed events.
    """
    accounts_by_key: dict[UUID, list[UUID]] = defaultdict(list)
    for account, batches in histories.items():
        for batch in batches:
            if batch.client_id in own:
                for event in batch.events:
                    assert event.event_id is not None
                    accounts_by_key[event.event_id].append(account)
    for key, accounts in accounts_by_key.items():
        if key not in expired:
            assert len(set(accounts)) == len(accounts), f"{key} is written twice: {accounts}"
    results: dict[UUID, Any] = {}
    calls_by_key: dict[UUID, list[CompletedCall]] = defaultdict(list)
    for call in calls:
        calls_by_key[call.key].append(call)
        if isinstance(call.outcome, Done):
            for account in set(accounts_of(call.order)) - unreadable:
                assert account in accounts_by_key[call.key], f"{call} is not in the log"
            if call.outcome.source is not ResponseSource.REBUILT and call.key not in expired:
                first = results.setdefault(call.key, call.outcome.results)
                assert first == call.outcome.results, f"{call.key} got two responses"
    for key, key_calls in calls_by_key.items():
        if all(call.outcome.applied is Applied.NOT_APPLIED for call in key_calls):
            assert not accounts_by_key[key], (
                f"{key} returned 'not applied' and is in {accounts_by_key[key]}"
            )
    _check_parts(histories, unreadable)


def _check_parts(histories: dict[UUID, list[Batch]], unreadable: frozenset[UUID]) -> None:
    """Check that each transfer is on both of its accounts or on neither."""
    parts: dict[tuple[UUID | None, UUID, UUID], set[str]] = defaultdict(set)
    for account, batches in histories.items():
        for batch in batches:
            for event in batch.events:
                if event.type_major not in {3, 4}:
                    continue
                movement = decode(event)
                assert movement.other is not None
                if movement.signed_cents < 0:
                    parts[event.event_id, account, movement.other].add("out")
                else:
                    parts[event.event_id, movement.other, account].add("in")
    for (key, source, target), found in parts.items():
        if not {source, target} & unreadable and {source, target} <= histories.keys():
            assert found == {"out", "in"}, f"transfer {key} has only its {found} part"


def balance_of(batches: list[Batch]) -> int:
    return sum(decode(event).signed_cents for batch in batches for event in batch.events)


def check_view(seen: object, batches: list[Batch]) -> None:
    """Check that a replica's state equals a replay of the batches."""
    assert not isinstance(seen, Fault), seen
    assert isinstance(seen, StateAt), seen
    assert (seen.state, seen.version) == (balance_of(batches), len(batches))
