"""The ticket shop while the whole application is killed repeatedly: seats, tickets and money stay correct."""

from __future__ import annotations

import asyncio
import collections
import itertools
import json
import random
import re
import time
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs

import httpx
import pytest
from sqlalchemy import create_engine, update

from landed.db.tables import tasks as task_rows
from landed.providers.services import Stripe
from tests.integration.dying_app import client, dying, outside

SECRET = "whsec_of_a_shop_that_dies"
LIFE_S = 0.5
"""The minimum number of kills of the application."""
PATIENCE_S = 200
HOLD_S = 3_600
"""Much longer than any run, see ``end_reservations``."""
SETTLED = {"ticketed", "refunded"}
OVER = {"expired", "cancelled", *SETTLED}


class Outside:
    """Stripe and the ticket service: each executes a request once per key, and loses responses."""

    def __init__(self) -> None:
        self.done: dict[str, dict[str, str]] = collections.defaultdict(dict)
        """The requests, by path and key."""
        self.requested = 0
        self._dice = random.Random(7)

    def respond(self, path: str, headers: Any, body: str) -> str | None:
        self.requested += 1
        known = self.done[path].setdefault(headers["idempotency-key"], body)
        assert known == body, "a key belongs to one request"
        is_lost = self._dice.random() < 0.2
        return None if is_lost else json.dumps({"url": "https://stripe.example/pay"})

    def tickets(self) -> list[dict[str, Any]]:
        return [json.loads(body) for body in self.done["/tickets"].values()]

    def refunds(self) -> list[str]:
        return [parse_qs(body)["payment_intent"][0] for body in self.done["/v1/refunds"].values()]

    def checkouts(self) -> list[str]:
        requested = self.done["/v1/checkout/sessions"].values()
        return [parse_qs(body)["client_reference_id"][0] for body in requested]


class Buyers:
    """Buyers and staff, who retry a request until they have its response."""

    def __init__(self, http: httpx.AsyncClient) -> None:
        self.http = http
        self.orders: dict[int, str] = {}
        """Each with its buyer."""
        self.paid: set[int] = set()
        self.gone = 0
        """How many buyers have all that they came for, or nothing."""
        self.waiting = 0
        self.is_late = asyncio.Event()
        """Reservations end; and now those pay who waited for that."""

    async def ask(self, path: str, body: Any, *, user: str, key: str = "") -> httpx.Response:
        headers = {"x-user": user, "x-staff": "ann", "idempotency-key": f'"{key or path}"'}
        for turn in itertools.count():
            await asyncio.sleep(min(turn, 10) * random.random() / 2)
            try:
                response = await self.http.post(path, json=body, headers=headers)
            except httpx.HTTPError:
                continue
            is_busy = response.status_code == 409 and "idempotency_key_in_use" in response.text
            if response.status_code < 500 and not is_busy:
                return response
        raise AssertionError("it counts for ever")

    async def come(self, number: int, concert: int, seats: set[int], after_s: float) -> None:
        await asyncio.sleep(after_s)
        await self.buy(number, concert, seats)
        self.gone += 1

    async def buy(self, number: int, concert: int, seats: set[int]) -> None:
        """Reserve, go to Stripe, and pay: in time, too late, or never."""
        user, dice = f"buyer-{number}", random.Random(number)
        wanted = {"seats": sorted(seats)}
        path = f"/concerts/{concert}/orders"
        reserved = await self.ask(path, wanted, user=user, key=f"reserve-{number}")
        if reserved.status_code != 201:
            assert reserved.status_code in (404, 409), reserved.text
            return
        order = reserved.json()["id"]
        self.orders[order] = user
        page = await self.ask(f"/orders/{order}/checkout", {}, user=user)
        if page.status_code != 200 or dice.random() < 0.1:
            return
        if dice.random() < 0.15:
            self.waiting += 1
            await self.is_late.wait()
        self.paid.add(order)
        for event in range(2):  # Stripe may report one payment in two events
            await self.pay(order, f"evt_{order}_{event}")

    async def pay(self, order: int, event: str) -> None:
        checkout = {"client_reference_id": str(order), "payment_intent": f"pi_{order}"}
        stripe = Stripe(SECRET)
        for turn in itertools.count():
            await asyncio.sleep(min(turn, 10) * random.random() / 2)
            headers, body = stripe.sign("checkout.session.completed", checkout, event)
            try:
                response = await self.http.post("/landed/stripe", content=body, headers=headers)
            except httpx.HTTPError:
                continue
            if response.status_code == 200:
                return

    async def states(self) -> dict[int, str]:
        """The state of every order."""
        found = {}
        for order, user in self.orders.items():
            response = await self.http.get(f"/orders/{order}", headers={"x-user": user})
            found[order] = response.json()["state"]
        return found

    async def shown(self) -> str:
        """The incidents that need an operator. Automatic retries must finish first."""
        page = await self.http.get("/landed/api/incidents", headers={"x-staff": "ann"})
        return json.dumps(page.json()["incidents"])


def end_reservations(file: Path) -> None:
    """Let the time pass that seats are held, however slow the machine is."""
    engine = create_engine(f"sqlite:///{file}", connect_args={"timeout": 60})
    later_us = time.time_ns() // 1000 + HOLD_S // 2 * 1_000_000
    with engine.begin() as conn:
        conn.execute(
            update(task_rows).where(task_rows.c.not_before > later_us).values(not_before=1)
        )
        conn.execute(update(task_rows).where(task_rows.c.ready_at > later_us).values(ready_at=1))
    engine.dispose()


@pytest.mark.parametrize(
    ("buyers", "kills"), [(24, 2), pytest.param(100, 30, marks=pytest.mark.long)]
)
async def test_the_ticket_shop_example_duplicates_no_seat_ticket_or_refund_when_repeatedly_killed(
    tmp_path: Path, buyers: int, kills: int
) -> None:
    """Guards against a life that does again, or forgets, what the one before had begun."""
    world, dice = Outside(), random.Random(3)
    with outside(world.respond) as address:
        environ = {
            "DATABASE_URL": f"sqlite+aiosqlite:///{tmp_path}/tickets.sqlite",
            "STRIPE_API_URL": address,
            "STRIPE_API_KEY": "sk_test",
            "STRIPE_WEBHOOK_SECRET": SECRET,
            "TICKETS_URL": address,
            "TICKETS_KEY": "t",
            "HOLD_S": str(HOLD_S),
        }
        with dying("tests.integration.ticket_shop_server:app", kills, environ) as shop:
            async with (
                asyncio.timeout(PATIENCE_S + 20 * kills),
                client(shop) as http,
            ):
                staff = Buyers(http)
                few, many = buyers // 8, buyers
                sizes = [("few seats", few), ("cancelled", many)]
                for number, (name, seats) in enumerate(sizes, 1):
                    new = {"name": name, "seats": seats, "cents": 2500}
                    made = await staff.ask("/concerts", new, user="ann", key=name)
                    assert made.json() == {"id": number}
                every_s = LIFE_S * kills / buyers
                coming = []
                for number in range(buyers):
                    is_wanted = number % 4 == 0
                    seats = {dice.randint(1, few) for _ in "ab"} if is_wanted else {number + 1}
                    concert = 1 if is_wanted else 2
                    coming.append(staff.come(number, concert, seats, number * every_s))

                async def cancel() -> int:
                    while staff.gone < buyers // 2:
                        await asyncio.sleep(0.1)
                    cancelled = await staff.ask("/concerts/2/cancel", {}, user="ann")
                    return int(cancelled.json()["refunds"])

                async def pass_time() -> None:
                    while staff.gone + staff.waiting < buyers:
                        await asyncio.sleep(0.1)
                    await asyncio.to_thread(end_reservations, tmp_path / "tickets.sqlite")
                    staff.is_late.set()

                refunds, *_ = await asyncio.gather(cancel(), pass_time(), *coming)
                while True:
                    await asyncio.sleep(1)
                    try:
                        states, shown = await staff.states(), await staff.shown()
                    except httpx.HTTPError:  # killed once more
                        continue
                    left = {o: s for o, s in states.items() if s not in OVER}
                    # Who paid too late gets his money back while the order is over already.
                    left |= {o: states[o] for o in staff.paid if states[o] not in SETTLED}
                    if all(re.search(rf"/{order}\b", shown) for order in left):
                        break
    print(
        f"{buyers} buyers, {kills} kills, {world.requested} requests outside, {refunds} refunds at once: "
        f"{collections.Counter(states.values())}, left to staff: {left}"
    )
    sold = [(t["concert"], seat) for t in world.tickets() for seat in t["seats"]]
    assert max(collections.Counter(sold).values(), default=1) == 1
    for once in ([t["order"] for t in world.tickets()], world.refunds(), world.checkouts()):
        assert max(collections.Counter(once).values(), default=1) == 1
    has_ticket = {ticket["order"] for ticket in world.tickets()}
    assert has_ticket, "or nothing was sold that could be sold twice"
    paid_back = {int(payment.removeprefix("pi_")) for payment in world.refunds()}
    assert staff.paid - has_ticket - paid_back <= set(left), (
        "everybody who paid has one or the other"
    )
    assert {o for o, state in states.items() if state == "refunded"} <= paid_back
    assert {o for o, state in states.items() if state == "ticketed"} <= has_ticket - paid_back
