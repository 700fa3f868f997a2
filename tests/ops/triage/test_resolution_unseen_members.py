"""An operator's action applies only to the members of an incident that the operator saw."""

import asyncio
import re
import shlex
import sys
from types import SimpleNamespace

import pytest
from sqlalchemy import update

from landed.cli.app import run
from tests.support.databases import on_sqlite
from tests.support.effect_shop import EffectShop
from tests.support.internals import incidents


class Bank(EffectShop):
    def __init__(self, db):
        super().__init__(db)
        self.charge = self.effect()

    async def reject(self, *orders, status=404):
        """Let the provider reject a charge of each order, and return the group that they join."""
        for order in orders:
            self.statuses[f"/charge/{order}/0"] = status
            self.enqueue(self.charge, order)
        await self.work()
        return (await self.incidents())[-1]

    def recover(self):
        self.statuses.clear()
        self.requested.clear()

    def charged(self):
        return sorted(int(request.url.path.split("/")[2]) for request in self.requested)


@pytest.mark.slow
@pytest.mark.parametrize(("action", "charged"), [("retry", [1, 2]), ("retry-first", [1])])
async def test_a_retry_leaves_out_a_later_member(app_db, action, charged):
    async with Bank(app_db) as bank:
        seen = await bank.reject(1, 2)
        await bank.reject(3)
        bank.recover()
        assert await bank.resolve(seen, action, shown=2) == 200
        assert bank.charged() == charged


@on_sqlite
async def test_a_retry_of_the_oldest_sends_nothing_if_only_later_members_are_left(app_db):
    async with Bank(app_db) as bank:
        seen = await bank.reject(1, 2)
        await bank.reject(3, 4)
        assert await bank.resolve(seen, "accept") == 200
        bank.recover()
        assert (await bank.resolve(seen, "retry-first"), bank.charged()) == (409, [])


@pytest.mark.slow
async def test_a_retry_leaves_out_a_member_that_came_from_another_group(app_db):
    async with Bank(app_db) as bank:
        other = await bank.reject(3, status=400)
        seen = await bank.reject(1, 2)
        bank.statuses["/charge/3/0"] = 404
        await bank.resolve(other, "retry")
        assert [card["count"] for card in await bank.incidents()] == [3]
        bank.recover()
        assert (await bank.resolve(seen, "retry"), bank.charged()) == (200, [1, 2])


@on_sqlite
async def test_a_retry_is_rejected_if_a_member_was_uncommitted_when_the_card_was_read(app_db):
    async with Bank(app_db) as bank:
        seen = await bank.reject(1, 2)
        await bank.reject(3)
        app_db.transact(
            lambda conn: conn.execute(update(incidents).values(opened_at=seen["version"]))
        )
        bank.recover()
        assert (await bank.resolve(seen, "retry", shown=2), bank.charged()) == (409, [])


@pytest.mark.slow
@on_sqlite
async def test_a_printed_command_leaves_out_a_later_member(app_db, capsys, monkeypatch):
    bank = Bank(app_db)
    monkeypatch.setitem(sys.modules, "listed_bank", SimpleNamespace(landed=bank.landed))
    async with bank:
        await bank.reject(1, 2)
        await asyncio.to_thread(run, ["incidents", "list", "--app", "listed_bank:landed"])
        (line,) = [line for line in capsys.readouterr().out.splitlines() if "Retry all 2" in line]
        await bank.reject(3)
        bank.recover()
        _, *arguments = shlex.split(line.removesuffix("Retry all 2"))
        assert await asyncio.to_thread(run, arguments) == 0
        assert "Applied to 2 of the incident's subjects. It left out 1" in capsys.readouterr().out
        await bank.work()
        assert bank.charged() == [1, 2]


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize("later", ["another step", "another attempt"])
@pytest.mark.parametrize(("view", "others"), [("list", []), ("show order/7", [8])])
async def test_a_printed_command_leaves_out_later_work_of_its_subject(
    app_db, capsys, monkeypatch, later, view, others
):
    """A colleague resolves the incident first, and the same order then has a new unknown outcome."""
    bank = Bank(app_db)
    ship = bank.effect("ship")
    bank.statuses["/ship/7/0"] = 503
    monkeypatch.setitem(sys.modules, "listed_bank", SimpleNamespace(landed=bank.landed))
    async with bank:
        await bank.reject(7, *others, status=503)
        await asyncio.to_thread(run, ["incidents", *view.split(), "--app", "listed_bank:landed"])
        resolution = "mark-succeeded" if later == "another step" else "mark-failed --retry"
        (command,) = re.findall(
            rf"incidents resolve \S+ {resolution} .*:landed", capsys.readouterr().out
        )
        arguments = shlex.split(command.replace("…", "checked"))
        assert await asyncio.to_thread(run, arguments) == 0
        if later == "another step":
            bank.enqueue(ship, 7)
        await bank.work()
        assert await asyncio.to_thread(run, arguments) != 0
        has_same_id = (view, later) == ("list", "another attempt")
        refusal = "has changed since you saw it" if has_same_id else "has no open incident"
        assert refusal in capsys.readouterr().err
        await bank.work()
        unknown = sum(card["count"] for card in await bank.incidents())
        assert (len(bank.requested), unknown) == (2 + len(others), 1 + len(others))
