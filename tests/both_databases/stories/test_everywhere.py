"""A user's program that calls a real recipient, crashed at every boundary that it passes."""

from __future__ import annotations

import json
import shutil
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from landed.effects.sending import HttpOut
from landed.testing import FaultyRecipient, crash_at_every_boundary
from landed.webhooks import Ledger, StandardScheme
from landed.webhooks.deliveries.events import IdentityRule
from tests.both_databases.conftest import DIGEST_KEY, LEDGER
from tests.both_databases.delivering import KEY, SECRET, TYPE, sign

pytestmark = pytest.mark.real_loop


@dataclass(frozen=True)
class Invoice:
    id: str


class Program:
    """A ledger with one handler, which requests one effect of the recipient."""

    def __init__(self, folder: Path, prepared: Path, bank: FaultyRecipient) -> None:
        self.folder, self.prepared, self.bank = folder, prepared, bank
        self.before = self.number = 0

    def open(self, note: Any, number: int) -> Ledger:
        path, self.number = self.folder / f"{number}.db", number
        if not path.exists():
            shutil.copy(self.prepared, path)  # to make the tables takes half of a run
        ledger = Ledger(LEDGER, path, digest_key=DIGEST_KEY, note=note)
        self.shop = ledger.producer(
            "shop",
            authentication=StandardScheme(keys=(KEY,)),
            types={TYPE: Invoice},
            owner="team",
            identity=IdentityRule.CLOUDEVENTS,
            accepts_unsigned_attributes=True,
        )
        collect = ledger.recipient("bank", self.bank.contract()).effect("collect", Invoice)

        @collect.send
        async def send(call: Any) -> Any:
            async with HttpOut(verify=False) as out:
                return await out.send(call, f"{self.bank.url}/effects")

        @collect.lookup
        async def look(ask: Any) -> Any:
            return ask.absent()

        collect.seal(look)

        @ledger.on(self.shop, TYPE)
        def bill(tx: Any, event: Any) -> None:
            tx.request(collect, f"invoice/{event.data.id}", event.data)

        ledger.prepare()
        return ledger

    async def begin(self, ledger: Ledger) -> None:
        self.before = self.bank.effects
        body = json.dumps({"id": str(self.number)}).encode()
        at_s = ledger.ledger_context.now_us() // 1_000_000
        headers = {
            "content-type": "application/json",
            "ce-specversion": "1.0",
            "ce-id": "e1",
            "ce-source": "/shop",
            "ce-type": TYPE,
            "webhook-id": "m1",
            "webhook-timestamp": str(at_s),
            "webhook-signature": sign(body, id="m1", at_s=at_s, key=SECRET),
        }
        await ledger.receive(self.shop, headers=headers, body=body)

    async def check(self, _ledger: Ledger) -> None:
        made = self.bank.effects - self.before
        assert made == 1, f"the bank made {made} charges"


async def test_a_program_that_asks_for_its_effects_survives_every_crash(
    tmp_path: Path, sqlite_template: Path
):
    with FaultyRecipient() as bank:
        program = Program(tmp_path, sqlite_template, bank)
        survived = await crash_at_every_boundary(program.open, program.begin, program.check)
    what = " ".join(boundary.what for boundary in survived)
    assert "before the commit of outbox, payloads, receipts" in what, what
    assert "after the commit of attempts, effects" in what, what
    assert "awaiting in send" in what, what
