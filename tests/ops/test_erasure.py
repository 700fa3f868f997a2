"""After ``landed erase --names``, the subject is in no column, and its keys are still used."""

from __future__ import annotations

import asyncio
import json
from types import SimpleNamespace
from typing import Any

import httpx
import pytest
from sqlalchemy import select
from sqlalchemy.orm import Session

from landed import ReceivedEvent, Result
from landed.outbox import Delivered
from landed.providers import Stripe
from tests.dashboard.test_api import page_of, press
from tests.support.databases import AppDb
from tests.support.internals import metadata, run
from tests.support.sample_app import SECRET, SampleApp

pytestmark = pytest.mark.slow

ANN, BOB = "ann@example.org", "bob@example.org"


class Shop(SampleApp):
    """An application that uses an address wherever it can choose a string."""

    def __init__(self, db: AppDb) -> None:
        super().__init__(db)
        self.source = self.landed.webhooks(
            Stripe(SECRET, subject="{id}", name="crm"), order_by="{id}"
        )
        self.sequences: list[int] = []
        self.runs: list[str] = []
        self.responses = lambda _request: httpx.Response(500)

        def send(message: Any) -> Delivered:
            self.sequences.append(message.order_seq)
            return Delivered({"key": message.order_key})

        self.users = self.landed.outbox("users", SimpleNamespace(send=send))

        @self.landed.effect(self.api, key="{email}", order_by="{email}")
        async def subscribe(api: Any, email: str) -> None:
            await api.post("/contacts", json={"email": email})

        @subscribe.done
        def subscribed(result: Result, db: Session) -> None: ...

        @self.landed.job(key="{email}")
        def welcome(db: Session, email: str) -> None:
            self.runs.append(email)
            subscribe.later(db, email)
            self.users.publish(db, "joined", {}, key=email)

        @self.source.on("joined")
        def joined(event: ReceivedEvent, db: Session) -> None:
            welcome.later(db, event.object["id"])

        self.subscribe, self.welcome = subscribe, welcome

    async def join(self, email: str, event_id: str) -> None:
        await self.source.receive(*self.source.provider.sign("joined", {"id": email}, event_id))
        await self.work()

    def columns_with(self, text: str) -> set[str]:
        with self.db.engine.connect() as conn:
            return {
                f"{table.name}.{name}"
                for table in metadata.sorted_tables
                for row in conn.execute(select(table)).mappings()
                for name, value in row.items()
                if text in str(value)
            }


async def test_erase_with_the_names_option_removes_an_email_address_from_every_column(
    app_db: AppDb, capsys
):
    async def erase(*options: str) -> tuple[int, Any]:
        words = ["erase", ANN, "--yes", "--json", "--reason", f"asked by {ANN}", *options]
        code = await asyncio.to_thread(run, [*words, "--database", app_db.url])
        return code, json.loads(capsys.readouterr().out)

    async with Shop(app_db) as shop:
        page = page_of(shop)
        for email in (ANN, BOB):
            await shop.join(email, f"evt {email}")
            if email == ANN:
                assert (await erase("--names"))[0] == 1, "its effect is unfinished"
            (incident,) = (await page.get("/api/incidents")).json()["incidents"]
            why = f"{email} called"
            resolved = await press(page, incident, "mark-succeeded", why, email, no_approver=True)
            assert resolved.status_code == 200, resolved.text
            await shop.work()
        others = shop.columns_with(BOB)
        assert len(others) > 12

        assert (await erase())[0] == (await erase("--names"))[0] == 0
        assert (shop.columns_with(ANN), shop.columns_with(BOB)) == (set(), others)
        assert (await page.get("/api/incidents")).status_code == 200
        assert (await page.get("/api/activity")).status_code == 200
        assert await asyncio.to_thread(run, ["doctor", "--database", app_db.url]) == 0

        await shop.join(ANN, "evt_3")
        with shop.sessions.begin() as db:
            assert not shop.subscribe.later(db, ANN).created
            shop.users.publish(db, "left", {}, key=ANN)
        await shop.work()
        assert (shop.runs, len(shop.requested), shop.sequences) == ([ANN, BOB], 2, [1, 1, 2])
