"""An application whose nights pass on the harness's clock. All times are minutes."""

import json
import sys
from contextlib import AsyncExitStack, suppress

import httpx
from sqlalchemy import func, select
from sqlalchemy.orm import Session

from landed import Api, Found, NotFound, ReceivedEvent
from landed.providers import Webhook
from landed.testing import harness
from tests.support.internals import tasks
from tests.support.sample_app import SampleApp

DAY = 86_400


class JobError(Exception):
    pass


class Shop(SampleApp):
    """An application with a pager and an operator, on the harness's clock."""

    def __init__(self, app_db, stack: AsyncExitStack) -> None:
        super().__init__(app_db)
        self.pages: list[int] = []
        self.is_pager_up = lambda: True
        self._stack = stack
        self._count = 0
        self._responders = {}

        @self.landed.on_incident
        async def page(incident: dict) -> None:
            if not self.is_pager_up():
                raise ConnectionError
            self.pages.append(round(self.now))

    def effect(self, api, name, status, lookup=None, final_after=None):
        """Declare an effect. ``status`` and ``lookup`` are statuses, or functions that return one."""

        def call(api, n: int):
            if status is None:
                raise KeyError("a bug")
            return api.post(f"/{n}")

        def find(api, n: int):
            response = api.get(f"/{n}")
            return (
                NotFound()
                if response.status_code == 404
                else Found(response.raise_for_status().json())
            )

        def respond(request):
            chosen = status if request.method == "POST" else lookup
            return httpx.Response(chosen() if callable(chosen) else chosen, json={})

        effect = self.landed.effect(api, key="{n}", name=name)(call)
        if lookup:
            effect.lookup(final_after=final_after)(find)
        self._responders[effect] = respond
        return effect

    def source(self) -> None:
        def read(_headers, body):
            return tuple(map(json.loads(body).get, ("id", "type")))

        def handle(event: ReceivedEvent, db: Session) -> None:
            pass

        store = self.landed.webhooks(Webhook("store", verify=lambda *_: True, read=read))
        store.on(*(f"known{n}" for n in range(8)))(handle)

    async def deliver(self, **body) -> None:
        (await self.http("POST", "/store", json=body)).raise_for_status()

    async def start(self) -> None:
        engine = self.sessions.kw["bind"]
        self._stack.callback(engine.dispose)
        self._conn = self._stack.enter_context(engine.connect())
        self._stack.callback(self._conn.begin().rollback)
        self._harness = await self._stack.enter_async_context(harness(self.landed, self._conn))
        # Housekeeping would take nine tenths of the time, and no night depends on it.
        self._harness._loops = [
            loop
            for loop in self._harness._loops
            if loop.name.startswith(("handle", "effect", "recon"))
        ]
        self._began = self._harness.now
        self._pager = self.landed.worker(queues=["alert"], concurrency=1)
        for effect, respond in self._responders.items():
            self._harness.respond(effect, respond)

    @property
    def now(self) -> float:
        return (self._harness.now - self._began).total_seconds() / 60

    def later(self, function) -> None:
        self._count += 1
        self.enqueue(function, self._count)

    async def until(self, minute: float) -> None:
        """Let time pass. The harness delivers no pages, so stop whenever another worker may have one to deliver."""
        while True:
            due_us = self._conn.scalar(select(func.min(tasks.c.ready_at))) or sys.maxsize
            left_s = (minute - self.now) * 60
            due_s = max(1, due_us / 1_000_000 - self._harness.now.timestamp())
            with suppress(JobError):  # the harness passes on a job's exception
                await self._harness.settle(after=max(0, min(left_s, due_s)))
                await self._pager.run_until_idle()
                if left_s <= due_s:
                    return

    async def cards(self) -> list[dict]:
        return [card for card in await self.incidents() if card["id"] != "no-worker"]

    async def click(self, action: str, function: str | None = None) -> None:
        """Click this button on each card that has it."""
        for card in await self.cards():
            for offer in card["actions"]:
                if offer["action"] == action and function in (None, card["function"]):
                    body = {"action": action, "reason": "checked at the provider"}
                    body |= {name: card[name] for name in ("version", "count")}
                    body |= {"approver": "bob"} if offer.get("needs_approver") else {}
                    (
                        await self.http("POST", f"/api/incidents/{card['id']}", json=body)
                    ).raise_for_status()

    def expect_pages(self, *windows: tuple[int, int], at_most: int) -> None:
        """Require a page in each window of minutes."""
        missed = [one for one in windows if not any(one[0] <= at <= one[1] for at in self.pages)]
        assert (missed, self.pages[at_most:]) == ([], []), self.pages


def night(scenario):
    async def test(app_db) -> None:
        async with AsyncExitStack() as stack:
            await scenario(Shop(app_db, stack))

    return test


def bank(**options):
    return Api("bank", "https://bank.example", **options)
