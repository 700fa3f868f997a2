"""``landed erase`` on the log removes an aggregate and everything derived from it."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from landed import Aggregate, Landed, Rejected, connect, event
from landed.cli.app import run
from landed.log.aggregates.snapshots import Snapshots
from landed.log.model import FeedRead

PERSON = "ann.smith@example.org"


class Customer(Aggregate):
    email: str = ""

    @event
    def moved(self, email: str) -> None:
        self.email = email


async def _everything(url: str) -> bytes:
    async with await connect(url) as log:
        page = await log.feed(FeedRead(0))
        batches = [entry.batch for entry in page.entries if entry.batch is not None]
        return b"".join(one.value for batch in batches for one in batch.events)


def test_erasing_an_aggregate_permanently_removes_its_snapshots_and_responses(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """Guards against personal data that remains in a stored state or response, or returns with a retry."""
    monkeypatch.setattr(Snapshots, "every", 2)
    monkeypatch.setattr(Snapshots, "lookup_after", 1)
    url = f"sqlite:///{tmp_path}/log.sqlite"

    def move(customer: Customer, email: str) -> Customer:
        customer.moved(email)
        return customer

    async def in_new_process(key: int, id: str, email: str = PERSON) -> Customer:
        landed = Landed("shop", url)
        try:
            await landed.aggregates.get(Customer, id)
            return await landed.run(move, key=key, customer=id, email=email)
        finally:
            await landed.close()

    for key in range(5):
        asyncio.run(in_new_process(key, "ann"))
    asyncio.run(in_new_process(9, "bob", "bob@example.org"))
    erase = ["erase", "customer/ann", "--log", url, "--app-name", "shop"]
    assert run(erase) == 0
    assert "aggregate Customer/ann with 5 events and 5 stored responses" in capsys.readouterr().out
    assert asyncio.run(_everything(url)).count(PERSON.encode()) > 10
    assert run([*erase, "--yes"]) == 0
    left = asyncio.run(_everything(url))
    assert (PERSON.encode() in left, b"bob@example.org" in left) == (False, True)
    with pytest.raises(Rejected, match="no longer stored"):
        asyncio.run(in_new_process(0, "ann"))
    with pytest.raises(Rejected, match="permanently deleted"):
        asyncio.run(in_new_process(10, "ann"))
    assert run(erase) == 1
    assert "Nothing matches" in capsys.readouterr().out
