"""A printed command applies to its own incident, whichever subject a customer chooses."""

import asyncio
import re
import shlex
import sys
from types import SimpleNamespace

import pytest

from landed.cli.app import run
from tests.support.sample_app import SampleApp


class Checkout(SampleApp):
    def __init__(self, db):
        super().__init__(db)
        self.alerts = []
        self.landed.on_incident(self.alerts.append)
        self.stripe.on("charge.failed", atomic=False)(self.ignore)

    def ignore(self, event): ...

    async def quarantine(self, type, subject):
        """Deliver an event that has no handler, and return its incident."""
        await self.deliver(type, {"id": "cs_1", "client_reference_id": subject}, f"evt_{type}")
        await self.work()
        await self.deliver_pages(after=3600)  # the incidents of a source share their pages
        return next(card for card in await self.incidents() if card["subject"] == subject)

    async def paste(self, command):
        _, *arguments = shlex.split(command.replace("…", "checked"))
        return await asyncio.to_thread(run, [*arguments, "--app", "checkout:landed"])

    async def find_subjects(self):
        return [card["subject"] for card in await self.incidents()]


@pytest.fixture
def shop(app_db, monkeypatch):
    shop = Checkout(app_db)
    monkeypatch.setitem(sys.modules, "checkout", SimpleNamespace(landed=shop.landed))
    return shop


@pytest.mark.slow
@pytest.mark.parametrize(
    "view", ["list", pytest.param("show evt_cart.expired", marks=pytest.mark.slow)]
)
async def test_a_command_spares_the_incident_whose_id_is_its_subject(shop, capsys, view):
    async with shop:
        invoice = await shop.quarantine("invoice.paid", "in_1")
        cart = await shop.quarantine("cart.expired", invoice["id"])
        for card in cart, shop.alerts[-1]:
            assert card["command"].startswith(f"landed incidents resolve {cart['id']} ")
        await shop.paste(f"landed incidents {view}")
        *_, command = re.findall(r'landed incidents \S+ \S+ discard.*"…"', capsys.readouterr().out)
        assert await shop.paste(command) == 0
        assert await shop.find_subjects() == ["in_1"]


@pytest.mark.slow
@pytest.mark.parametrize("field", ["id", "payload_id"])
async def test_an_id_is_no_subject_even_after_its_incident_has_closed(shop, field):
    async with shop:
        id = (await shop.quarantine("invoice.paid", "in_1"))[field]
        await shop.quarantine("cart.expired", id)
        command = f"landed incidents resolve {id} discard --reason …"
        assert [await shop.paste(command), await shop.paste(command)] == [0, 2]
        assert await shop.find_subjects() == [id]
