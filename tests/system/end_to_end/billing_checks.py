"""Checks that the billing service charges exactly once."""

from __future__ import annotations

from pathlib import Path

from landed.effects.rules.states import Certainty
from landed.testing import FaultyApi
from tests.support.databases import AppDb
from tests.system.end_to_end.billing import Billing, billing, bills


async def is_done_once(service: Billing) -> None:
    """Assert one receipt, row, charge and message id, and that no invariant is violated."""
    effect = await service.charge()
    assert effect.state == "confirmed"
    assert service.bank.executions == {str(service.stored().idempotency_key): 1}
    assert (service.receipts(), service.count(bills)) == (1, 1)
    assert len(set(service.published())) == 1
    service.check()


async def resolve_by_lookup(app_db: AppDb, bank: FaultyApi, bus: Path, fault: str) -> None:
    """Assert that a charge whose response meets ``fault`` is looked up, and not sent again."""
    bank.next(fault, n=500 if fault == "execute-and-status" else 12)
    async with billing(app_db, bank, bus) as service:
        await service.invoice()
        await service.work()
        await is_done_once(service)
        assert service.stored().certainty == Certainty.PROVEN
        assert len(bank.requests) == 1, "it was looked up, and not sent again"
