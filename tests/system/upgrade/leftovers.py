"""An application for either release, on a simulated clock. With ``main``, 0.3.0 leaves work of every kind.

The few faults that a simulated clock cannot produce are stored by the functions of 0.3.0 that handle them.
"""

import asyncio
import json
import os
import signal
import sys
from collections import defaultdict
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from types import SimpleNamespace
from uuid import uuid4

import httpx
from sqlalchemy import create_engine, select, update
from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm import Session, sessionmaker

from landed import Api, Landed, Operator, ReceivedEvent
from landed.db import scripts, switchovers, tables, upgrades
from landed.effects.rules.states import Success
from landed.effects.store import attempts, records, state_changes
from landed.ops.audit import Action
from landed.ops.triage import effect_actions
from landed.providers import StandardWebhooks
from landed.testing import harness
from landed.worker.store import incidents

HOUR = 3600
LOST = httpx.ReadError("The response was lost.")
DOWN = httpx.ConnectError("The connection was refused.")
OPTIONS = {
    "throttled": {"retries": 2, "backoff": 1},
    "hurried": {"retries": 3, "backoff": HOUR},
    "exhausted": {"retries": 0},
    "keyed": {"backoff": HOUR},
    "resent": {"backoff": HOUR},
    "declined": {"fail_on": PermissionError},
    **{name: {} for name in ("unauthorized", "unknown", "twice", "contradicted", "buggy")},
    **{name: {} for name in ("held_back", "paged", "waiting", "callback")},
}
"""The effects, which are named after what happens to them. Each has its own API."""


class Site:
    """The application. ``responses`` has each effect's next responses, of which the last one repeats."""

    def __init__(self, url: str) -> None:
        self.engine = create_engine(url)
        self.sessions = sessionmaker(self.engine)
        self.landed = landed = Landed("shop", self.sessions)
        self.responses = defaultdict(lambda: [200])
        self.executed, self.handled, self.pages = [], [], []
        self.has_bugs = self.is_chat_down = False
        self.effects = {name: self._add_effect(name) for name in OPTIONS}
        self.bank = landed.webhooks(StandardWebhooks("whsec_" + "c2FtcGxl" * 4, name="bank"))

        @self.bank.on("paid")
        def paid(event: ReceivedEvent, db: Session) -> None:
            self.handled.append((event.id, event.object["cents"]))

        @landed.job(key="{name}", retries=0)
        def export(db: Session, name: str) -> None:
            if self.has_bugs:
                raise ZeroDivisionError
            self.executed.append(f"export {name}")

        @landed.on_incident
        async def pager(incident: dict) -> None:
            self.pages.append(("pager", incident["function"]))

        @landed.on_incident
        async def chat(incident: dict) -> None:
            if self.is_chat_down:
                raise ConnectionError
            self.pages.append(("chat", incident["function"]))

        self.export = export

    def _add_effect(self, name: str):
        url = None if name == "callback" else f"https://{name.replace('_', '')}.example"
        api = Api(name, url, idempotency_ttl=48 * HOUR if name == "keyed" else None)

        def call(api, number: int):
            if self.has_bugs and name == "declined":
                raise PermissionError
            response = api.post(f"{url or 'https://customer.example'}/{number}", json={})
            return response.json()["missing"] if self.has_bugs and name == "buggy" else response

        return self.landed.effect(api, name=name, key="{number}", **OPTIONS[name])(call)

    def _respond(self, name: str, request: httpx.Request) -> httpx.Response:
        responses = self.responses[name]
        response = responses.pop(0) if len(responses) > 1 else responses[0]
        if isinstance(response, Exception):
            raise response
        if response == 200:
            self.executed.append(f"{name} {request.url.path[1:]}")
        return httpx.Response(response, json={}) if isinstance(response, int) else response

    @asynccontextmanager
    async def running(self, conn, now=None):
        async with harness(self.landed, conn, now=now) as self.harness:
            for name, effect in self.effects.items():
                self.harness.respond(effect, lambda sent, name=name: self._respond(name, sent))
            self._pager = self.landed.worker(queues=["alert"], concurrency=1)
            transport = httpx.ASGITransport(self.landed.asgi(auth=lambda _: Operator("ann")))
            async with httpx.AsyncClient(transport=transport, base_url="http://test") as self.http:
                yield

    async def wait(self, *steps_s: float) -> None:
        """Let time pass, and deliver the due pages after each step."""
        for step_s in steps_s:
            await self.harness.settle(after=step_s)
            await self._pager.run_until_idle()

    def later(self, function, *arguments) -> None:
        with self.sessions.begin() as db:
            function.later(db, *arguments)

    def send(self, name: str, *responses, number: int = 1) -> None:
        self.responses[name] = list(responses)
        self.later(self.effects[name], number)

    async def deliver(self, id: str, *amounts: int) -> None:
        for cents in amounts:
            await self.harness.receive(self.bank, "paid", {"cents": cents}, id=id)

    async def get(self, path: str) -> dict:
        return (await self.http.get(f"/api/{path}")).raise_for_status().json()

    async def list_cards(self) -> list[dict]:
        cards, page = [], {"next": ""}
        while page["next"] is not None:
            page = await self.get("incidents" + (page["next"] and f"?after={page['next']}"))
            cards += [card for card in page["incidents"] if card["id"] != "no-worker"]
        return cards

    async def summarize_cards(self) -> dict[str, list]:
        return {
            card["id"]: [name_of(card), card["kind"], [o["action"] for o in card["actions"]]]
            for card in await self.list_cards()
        }

    async def click(self, name: str, action: str) -> None:
        """Apply an action to the incidents of a function, or to those of a kind that has no function."""
        cards = [card for card in await self.list_cards() if name_of(card) == name]
        assert cards, name
        for card in cards:
            options = {option["action"]: option for option in card["actions"]}
            assert action in options, (name, list(options))
            response = await self.post_action(card, options[action])
            assert response.is_success, (name, response.text)

    async def post_action(self, card: dict, option: dict) -> httpx.Response:
        body = {"action": option["action"], "reason": "checked", "version": card["version"]}
        body |= {"no_approver": True} if option.get("needs_approver") else {}
        return await self.http.post(f"/api/incidents/{card['id']}", json=body)

    async def try_now(self, name: str) -> str | None:
        """Return why an effect's next attempt is not brought forward, if so."""
        id, action = await self.find_id(name), Action(action_id=uuid4(), actor="ann", reason="up")
        return (await self.transact(lambda db: effect_actions.try_now(db, action, [id]))).get(id)

    async def transact(self, work):
        return await self.landed.runtime.database.transact(work)

    async def find_id(self, name: str):
        query = select(tables.effects.c.effect_id).where(tables.effects.c.function == name)
        return await self.transact(lambda db: db.conn.scalar(query))


def name_of(card: dict) -> str:
    return card["function"] or card["kind"]


# --- What 0.3.0 does


async def fail_effects(site: Site) -> None:
    long_wait = httpx.Response(429, headers={"retry-after": str(HOUR)})
    site.send("throttled", *[429] * 4, long_wait)
    site.send("unauthorized", 401)
    for name in ("exhausted", "hurried"):
        site.send(name, DOWN)
    for name in ("unknown", "keyed", "resent", "twice", "contradicted"):
        site.send(name, LOST)
    for name in ("buggy", "declined"):
        site.send(name, 200)
    for number in range(7):  # the host's circuit breaker opens, and defers the last ones
        site.send("callback", DOWN, number=number)
    await site.wait(10)
    assert (obstacle := await site.try_now("hurried")) is None, obstacle
    site.responses |= {"resent": [DOWN], "twice": [200]}
    await site.click("resent", "mark-failed")
    await site.click("twice", "mark-failed")
    await site.click("contradicted", "discard")
    await site.wait(10)
    site.responses["callback"] = [200]


async def store_rare_faults(site: Site) -> None:
    """Store two late responses, an effect behind overdue threads, a job that kills workers, and a switchover."""
    site.later(site.effects["held_back"].options(after=HOUR), 1)
    site.later(site.export.options(after=HOUR), "crashing")
    ids = {name: await site.find_id(name) for name in ("twice", "contradicted", "held_back")}

    def store(db) -> None:
        for name in ("twice", "contradicted"):
            contract = records.load(db.conn, records.view(db.conn, ids[name]).contract_digest)
            options = {"attempt_no": 1, "delays": state_changes.Delays()}
            attempts.end_late(db, ids[name], contract, Success(b"{}"), **options)
        effect = records.view(db.conn, ids["held_back"])
        options = {"severity": "warning", "shown_kind": incidents.HELD_BACK}
        state_changes.open_incident(db, effect, incidents.OVERDUE, "Earlier calls", **options)
        is_held_back = tables.tasks.c.task_id == effect.effect_id
        db.conn.execute(update(tables.tasks).where(is_held_back).values(claims=1))

        is_crashing, token = tables.tasks.c.key == "crashing", db.new_id()
        lease = update(tables.tasks).where(is_crashing).values(lease_token=token, lease_until=1)
        task_id = db.conn.scalar(lease.returning(tables.tasks.c.task_id))
        claim = SimpleNamespace(task_id=task_id, token=token, function="export")
        assert incidents.report_crashes(db, claim, "default")

        ended = switchovers.Announcement(timeline="01", paused_at=1, expires_at=2, is_ready=True)
        switchovers.store_announcement(db.conn, ended)

    await site.transact(store)


async def receive_conflicts(site: Site) -> None:
    for id, action in (("released", "release"), ("rejected", "reject"), ("suffixed", None)):
        await site.deliver(id, 1, 2)
        if action:
            await site.click("conflict", action)
    await site.deliver("open", 1)
    await site.harness.receive(site.bank, "unheard_of", {}, id="quarantined")


async def leave_pages(site: Site) -> None:
    """Leave a page that only one hook has accepted, an alert that it has made obsolete, and a waiting alert."""
    site.is_chat_down = True
    site.send("paged", 400)
    await site.wait(20)
    site.send("paged", 404, number=2)
    await site.wait(0, 41)
    site.send("waiting", 400)
    await site.wait(0)


async def release_with_suffix(site: Site) -> None:
    """Release a conflict as the commits between 0.3.0 and schema version 3 did, and leave another one open."""
    await site.click("conflict", "release")
    await site.deliver("open", 2)
    receipts = tables.receipts
    is_released = receipts.c.event_id == "suffixed", receipts.c.disposition == "released"
    mark = update(receipts).where(*is_released).values(identity_rule="suffixed")
    await site.transact(lambda db: db.conn.execute(mark))


async def act_after_migration(site: Site, conn) -> list[list[str]]:
    """Migrate without a commit, and try each action on each incident. Return those that succeed."""
    cards, applied = await site.list_cards(), []
    script = Path(__file__).parents[3] / f"src/landed/db/sql/3.application.{conn.dialect.name}.sql"
    conn.begin_nested()  # otherwise the script's own savepoint would commit on SQLite
    upgrades.execute_all(conn, script.read_text("utf-8").split(scripts.SEPARATOR))
    for card in cards:
        for option in card["actions"]:
            with suppress(DBAPIError, KeyError), conn.begin_nested() as savepoint:
                if (await site.post_action(card, option)).is_success:
                    applied.append([name_of(card), option["action"]])
                savepoint.rollback()
    return applied


async def leave_work(url: str, report: Path) -> None:
    site = Site(url)
    site.has_bugs = True
    with site.engine.connect() as conn, conn.begin():
        async with site.running(conn):
            site.later(site.export, "failed")
            with suppress(ZeroDivisionError):
                await site.wait(0)
            await fail_effects(site)
            await store_rare_faults(site)
            await receive_conflicts(site)
            await site.wait(300, 300, 300)
            await leave_pages(site)
            await release_with_suffix(site)
            state = {name: getattr(site, name) for name in ("executed", "handled", "pages")}
            state |= {"cards": await site.summarize_cards(), "now": site.harness.now.isoformat()}
            conn.connection.driver_connection.commit()
            report.write_text(  # noqa: ASYNC240
                json.dumps(state | {"applied": await act_after_migration(site, conn)})
            )
            os.kill(os.getpid(), signal.SIGKILL)


def main() -> None:
    asyncio.run(leave_work(sys.argv[1], Path(sys.argv[2])))
