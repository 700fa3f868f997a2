"""Test the ticket shop without a worker, a network or sleeps.    pytest test_ticket_shop.py"""

import asyncio
from collections import Counter
from contextlib import asynccontextmanager
from datetime import timedelta
from uuid import uuid4

import httpx
import pytest

pytestmark = pytest.mark.anyio  # anyio comes with FastAPI


@pytest.fixture(scope="module")
def anyio_backend():
    return "asyncio"


@pytest.fixture(scope="module")
def shop(tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        file = tmp_path_factory.mktemp("shop") / "tickets.sqlite"
        patch.setenv("DATABASE_URL", f"sqlite+aiosqlite:///{file}")
        import ticket_shop

        return ticket_shop


class Buyers:
    """An HTTP client for buyers. Each request has its own idempotency key."""

    def __init__(self, app):
        self.http = httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://shop")
        self.name, self.number = uuid4(), 0

    async def post(self, path, user="ann", attempts=1, **body):
        self.number += 1
        headers = {"x-user": user, "idempotency-key": f"{self.name}-{self.number}"}
        for _ in range(attempts):  # a busy database responds with 503: retry with the same key
            response = await self.http.post(path, json=body, headers=headers)
            if response.status_code != 503:
                break
        return response

    async def concert(self, seats):
        made = await self.post("/concerts", name="Trio", seats=seats, cents=2500)
        assert made.status_code == 201, made.text
        return f"/concerts/{made.json()['id']}"

    async def state(self, order, user="ann"):
        return (await self.http.get(f"/orders/{order}", headers={"x-user": user})).json()["state"]


@asynccontextmanager
async def rolled_back(shop):
    """Yield a shop and its harness. All changes are rolled back afterwards."""
    from landed.testing import harness

    async with shop.engine.connect() as conn:
        transaction = await conn.begin()
        await conn.run_sync(shop.Base.metadata.create_all)
        async with harness(shop.landed, conn) as world:
            yield Buyers(shop.app), world
        await transaction.rollback()
    await shop.engine.dispose()


async def pay(shop, world, order):
    checkout = {"client_reference_id": str(order), "payment_intent": f"pi_{order}"}
    await world.receive(shop.stripe, "checkout.session.completed", checkout)


async def test_a_seat_is_sold_once_to_concurrent_buyers(shop):
    async with shop.engine.begin() as conn:
        await conn.run_sync(shop.Base.metadata.create_all)
    buyers = Buyers(shop.app)
    concert = await buyers.concert(seats=12)
    wanted = [{n, n % 12 + 1} for n in range(1, 13)] * 2  # each seat is wanted by four
    answers = await asyncio.gather(
        *(
            buyers.post(f"{concert}/orders", user=f"buyer-{n}", attempts=10, seats=sorted(seats))
            for n, seats in enumerate(wanted)
        )
    )
    assert {answer.status_code for answer in answers} == {201, 409}
    sold = Counter()
    for seats, answer in zip(wanted, answers, strict=True):
        if answer.status_code == 201:
            sold.update(seats)
    assert set(sold.values()) == {1}
    await shop.landed.close()
    await shop.engine.dispose()


async def test_a_reservation_ends_after_ten_minutes_unless_it_is_paid(shop):
    async with rolled_back(shop) as (buyers, world):
        concert = await buyers.concert(seats=2)
        one, two = [
            (await buyers.post(f"{concert}/orders", seats=[seat])).json()["id"] for seat in (1, 2)
        ]
        await pay(shop, world, one)
        await world.settle(after=timedelta(minutes=9))
        assert [await buyers.state(order) for order in (one, two)] == ["ticketed", "reserved"]
        await world.settle(after=timedelta(minutes=11))
        assert [await buyers.state(order) for order in (one, two)] == ["ticketed", "expired"]
        assert (await buyers.post(f"{concert}/orders", seats=[1])).status_code == 409
        assert (await buyers.post(f"{concert}/orders", seats=[2])).status_code == 201
        await pay(shop, world, two)  # too late
        await world.settle()
        assert await buyers.state(two) == "refunded"
        assert world.sent(shop.refund) == [{"order_id": two, "payment": f"pi_{two}"}]


async def test_a_checkout_is_created_once_despite_retries(shop):
    async with rolled_back(shop) as (buyers, world):
        order = (await buyers.post(f"{await buyers.concert(3)}/orders", seats=[1, 3])).json()
        answer = httpx.Response(200, json={"url": "https://stripe.example/pay"})
        world.respond(shop.checkout, answer)
        for _ in range(3):
            paying = await buyers.post(f"/orders/{order['id']}/checkout")
            assert paying.json() == {"url": "https://stripe.example/pay"}
        assert world.sent(shop.checkout) == [{"order_id": order["id"], "cents": 5000}]


async def test_a_lost_ticket_response_is_retried_with_the_same_key(shop):
    made = {}

    def tickets(request):
        key = request.headers["idempotency-key"]
        made[key] = made.get(key, 0) + 1
        if made[key] < 3:
            raise httpx.ReadError("the tickets are made, and the response is lost")
        return httpx.Response(200, json={"tickets": 1})

    async with rolled_back(shop) as (buyers, world):
        order = (await buyers.post(f"{await buyers.concert(1)}/orders", seats=[1])).json()["id"]
        world.respond(shop.issue, tickets)
        await pay(shop, world, order)
        await world.settle()
        assert await buyers.state(order) == "paid"  # the tickets' outcome is unknown
        for _ in range(2):
            await world.settle(after=timedelta(hours=1))
        assert await buyers.state(order) == "ticketed"
        assert list(made.values()) == [3]


async def test_a_seat_that_is_refused_after_an_outage_needs_no_operator(shop):
    responses = [httpx.Response(503), httpx.Response(409, json={"code": "seat_taken"})]
    async with rolled_back(shop) as (buyers, world):
        order = (await buyers.post(f"{await buyers.concert(1)}/orders", seats=[1])).json()["id"]
        world.respond(shop.issue, lambda request: responses.pop(0))
        await pay(shop, world, order)
        await world.settle(after=timedelta(minutes=1))
        assert await buyers.state(order) == "ticket refused"


async def test_a_cancelled_concert_refunds_each_buyer_once(shop):
    async with rolled_back(shop) as (buyers, world):
        concert = await buyers.concert(seats=12)
        orders = [
            (await buyers.post(f"{concert}/orders", seats=[seat])).json()["id"]
            for seat in range(1, 13)
        ]
        late = orders.pop()
        for order in orders:
            await pay(shop, world, order)
        await world.settle()
        for _ in range(2):
            assert (await buyers.post(f"{concert}/cancel")).status_code == 200
        await pay(shop, world, late)  # a buyer was still at Stripe
        await world.settle()
        assert [sent["order_id"] for sent in world.sent(shop.refund)] == [*orders, late]
        assert {await buyers.state(order) for order in (*orders, late)} == {"refunded"}
        assert (await buyers.post(f"{concert}/orders", seats=[1])).status_code == 404
