"""Webhooks and effects while the whole application is killed repeatedly."""

from __future__ import annotations

import asyncio
import collections
from pathlib import Path
from typing import Any

import httpx
import pytest

from landed.providers import Stripe
from tests.system.applications.dying_app import client, dying, outside

pytestmark = pytest.mark.slow

SECRET = "whsec_of_a_shop_that_dies"
PATIENCE_S = 200
LIFE_S = 0.5
"""The expected time between two kills, over which the deliveries are spread."""


@pytest.mark.parametrize(
    ("orders", "kills"), [(9, 2), pytest.param(100, 30, marks=pytest.mark.long)]
)
async def test_each_order_is_charged_under_one_idempotency_key_and_emailed_at_most_once_despite_kills(
    tmp_path: Path, orders: int, kills: int
) -> None:
    keys: dict[str, set[str]] = collections.defaultdict(set)
    requested = 0

    def bank(path: str, headers: Any, _body: str) -> str | None:
        nonlocal requested
        requested += 1
        is_first = path not in keys
        keys[path].add(headers["idempotency-key"])
        return None if is_first and int(path[1:]) % 3 == 0 else ""

    mails = tmp_path / "mails"
    with outside(bank) as address:
        environ = {
            "DATABASE_URL": f"sqlite+aiosqlite:///{tmp_path}/shop.sqlite",
            "BANK_URL": address,
            "MAILS": str(mails),
            "STRIPE_WEBHOOK_SECRET": SECRET,
        }
        with dying("tests.system.applications.paid_orders_server:app", kills, environ) as shop:
            async with (
                asyncio.timeout(PATIENCE_S + 20 * kills),
                client(shop) as http,
            ):
                every_s = LIFE_S * kills / orders
                await asyncio.gather(*(deliver(http, n, n * every_s) for n in range(orders)))
                sent: set[str] = set()
                unknown_outcomes: set[str] = set()
                while len(sent | unknown_outcomes) < orders:
                    await asyncio.sleep(0.5)
                    sent = set(mails.read_text().split()) if mails.exists() else set()
                    unknown_outcomes = await unknown(http)
    print(
        f"{orders} orders, {kills} kills: {requested} requests, {len(sent)} mails, unknown: {unknown_outcomes}"
    )
    assert [len(found) for found in keys.values()] == [1] * orders
    assert max(collections.Counter(mails.read_text().split()).values()) == 1


async def unknown(http: httpx.AsyncClient) -> set[str]:
    """Return the orders whose mail was being sent at a kill. It is not resent, and has an incident."""
    items = []
    try:
        # One kill can interrupt several mails, which then share an incident.
        for incident in (await http.get("/landed/api/incidents")).json()["incidents"]:
            response = await http.get(f"/landed/api/incidents/{incident['id']}/items")
            # An incident about a single mail has no items, and names that mail itself.
            items += response.raise_for_status().json()["items"] or [incident]
    except httpx.HTTPError:
        return set()
    return {item["subject"].removeprefix("order/") for item in items}


async def deliver(http: httpx.AsyncClient, order: int, after_s: float) -> None:
    """Deliver an event until it is acknowledged, and then once more, as providers do."""
    stripe = Stripe(SECRET)
    await asyncio.sleep(after_s)
    taken = 0
    while taken < 2:
        await asyncio.sleep(0.1)
        headers, body = stripe.sign("order.paid", {"order": order}, f"evt_{order}")
        try:
            response = await http.post("/landed/stripe", content=body, headers=headers)
        except httpx.HTTPError:
            continue
        taken += response.status_code == 200
