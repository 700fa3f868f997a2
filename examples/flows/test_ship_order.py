"""Tests of the flow in docs/guides/flows.md.    pytest examples/flows"""

from importlib.util import module_from_spec, spec_from_file_location
from pathlib import Path

import httpx
import pytest

from landed.testing import harness_sync


def create_shop(url: str):
    """Return a new instance of the example, with tea in stock and providers that accept everything."""
    spec = spec_from_file_location("ship_order", Path(__file__).with_name("ship_order.py"))
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("DATABASE_URL", url)
        spec.loader.exec_module(shop := module_from_spec(spec))
    with shop.sessions.begin() as db:
        if db.get(shop.Item, "tea") is None:
            db.add(shop.Item(sku="tea", stock=10))
    shop.bank.transport = shop.carrier.transport = httpx.MockTransport(accept)
    return shop


def accept(request: httpx.Request) -> httpx.Response:
    return httpx.Response(200, json={"id": "1"} if request.method == "POST" else [{"id": "1"}])


@pytest.fixture(scope="module")
def shop(tmp_path_factory):
    shop = create_shop(f"sqlite:///{tmp_path_factory.mktemp('db')}/shop.sqlite")
    yield shop
    shop.engine.dispose()


@pytest.fixture
def harness(shop):
    """A harness in which order 1 is placed, and the bank accepts its charge."""
    with shop.engine.connect() as conn, conn.begin() as transaction:
        with harness_sync(shop.landed, conn) as harness:
            harness.respond(shop.charge, httpx.Response(200, json={"id": "ch_1"}))
            shop.place_order(1, "tea")
            yield harness
        transaction.rollback()


def test_a_refused_shipment_is_refunded(shop, harness):
    harness.respond(shop.ship, httpx.Response(422, json={}))
    harness.settle()
    assert harness.sent(shop.refund) == [{"order": 1, "payment": "ch_1"}]
    assert shop.checkout.get_sync(1).state == "rejected"


def test_a_lost_response_is_not_refunded(shop, harness):
    def carrier(request):
        if request.method == "POST":
            raise httpx.ReadError("lost")
        return httpx.Response(200, json=[{"id": "parcel_1"}])

    harness.respond(shop.ship, carrier)
    harness.settle(after=60)
    assert shop.checkout.get_sync(1).value == "parcel_1"
    assert harness.sent(shop.refund) == []


def test_a_declined_card_releases_its_item(shop, harness):
    harness.respond(shop.charge, httpx.Response(402, json={}))
    harness.settle()
    assert shop.checkout.get_sync(1).steps == ["reserve", "charge", "release"]
    with shop.sessions() as db:
        assert db.get_one(shop.Item, "tea").stock == 10


@pytest.mark.slow
def test_a_crash_repeats_no_step(crash_test, tmp_path):
    def make_app(run: int):
        return create_shop(f"sqlite:///{tmp_path}/{run}.db")

    async def scenario(shop) -> None:
        shop.place_order(1, "tea")

    def check(shop) -> None:
        with shop.sessions() as db:
            assert db.get_one(shop.Item, "tea").stock == 9

    crash_test(make_app, scenario, check)
