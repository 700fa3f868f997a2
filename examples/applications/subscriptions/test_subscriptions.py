"""The service against its fake providers, on SQLite. Each test is rolled back, and none waits."""

import socket
import threading
import time
from datetime import timedelta
from pathlib import Path
from unittest.mock import patch
from uuid import uuid4

import httpx
import pytest
import uvicorn
from alembic import command
from alembic.config import Config
from fake_providers import DECLINED_CARD, FULL_REGION, GOOD_CARD, FakeProviders
from standardwebhooks import Webhook

from landed.testing import harness

FOLDER = Path(__file__).parent

pytestmark = pytest.mark.anyio


@pytest.fixture(scope="module")
def anyio_backend():
    return "asyncio"


# The service reads its settings once, when it is imported. So the providers' address and the
# database must last as long as the process, even if other modules' tests run between these.
@pytest.fixture(scope="session")
def listener():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield listener


@pytest.fixture(scope="session")
def providers_url(listener):
    return f"http://127.0.0.1:{listener.getsockname()[1]}"


@pytest.fixture(scope="session")
def database_url(tmp_path_factory):
    return f"sqlite+aiosqlite:///{tmp_path_factory.mktemp('db')}/db"


@pytest.fixture(scope="module")
def migrated(providers_url, database_url):
    """Set the service's environment, and create the tables."""
    settings = (FOLDER / "local.env").read_text().replace("http://127.0.0.1:8001", providers_url)
    with pytest.MonkeyPatch.context() as environment:
        for line in settings.splitlines():
            if not line.startswith("#"):
                environment.setenv(*line.split("=", 1))
        environment.setenv("DATABASE_URL", database_url)
        command.upgrade(Config(FOLDER / "alembic.ini"), "head")
        yield


@pytest.fixture
def providers(listener):
    providers = FakeProviders()
    providers.hosting.provisioning_s = 0
    providers.hosting.usage_s = 0
    # Each test has its own event loop, so no client may keep a connection.
    config = uvicorn.Config(providers.app, log_config=None, headers=[("Connection", "close")])
    server = uvicorn.Server(config)
    thread = threading.Thread(target=server.run, args=[[listener.dup()]])
    thread.start()
    yield providers
    server.should_exit = True
    thread.join()


@pytest.fixture
async def world(migrated, providers):
    from subscriptions.main import engine, landed

    async with engine.connect() as connection, connection.begin() as transaction:
        async with harness(landed, connection, allow_hosts=["127.0.0.1"]) as world:
            yield world
        await transaction.rollback()
    await engine.dispose()


@pytest.fixture
async def client(world):
    from subscriptions.main import app

    transport = httpx.ASGITransport(app)
    async with httpx.AsyncClient(transport=transport, base_url="http://service") as client:
        yield client


async def post(client, path, body=None, key=None):
    return await client.post(path, json=body, headers={"Idempotency-Key": key or str(uuid4())})


async def get(client, path):
    return (await client.get(path)).raise_for_status().json()


async def sign_up(client, world, **changes):
    form = {"email": "ann@example.org", "region": "europe", "payment_method": GOOD_CARD} | changes
    credentials = (await post(client, "/accounts", form, key="sign-up")).json()
    client.headers["Authorization"] = f"Bearer {credentials['token']}"
    await world.settle()
    return credentials


async def deliver(world, events):
    from subscriptions.billing import stripe_events

    for event in events:
        await world.receive(stripe_events, event["type"], event["data"]["object"], id=event["id"])
        await world.settle()


def fail_renewal(providers):
    (subscription,) = providers.stripe.find("subscription")
    return providers.stripe.fail_renewal(subscription, next_attempt=time.time() + 3 * 86_400)


def list_mails(providers):
    return [mail["template"] for mail in providers.mails]


def test_the_migrations_match_the_models(migrated):
    command.check(Config(FOLDER / "alembic.ini"))


async def test_a_retried_sign_up_subscribes_and_provisions_once(client, world, providers):
    assert await sign_up(client, world) == await sign_up(client, world)
    assert (await get(client, "/account"))["state"] == "ready"
    assert len(providers.stripe.find("subscription")) == 1
    assert len(providers.hosting.workspaces) == 1
    assert list_mails(providers) == ["welcome"]


@pytest.mark.parametrize("card", [DECLINED_CARD, "pm_does_not_exist"])
async def test_a_bad_card_gets_no_workspace(client, world, providers, card):
    await sign_up(client, world, payment_method=card)
    assert (await get(client, "/account"))["state"] == "declined"
    assert providers.hosting.workspaces == []


async def test_a_refused_workspace_is_refunded(client, world, providers):
    await sign_up(client, world, region=FULL_REGION)
    assert (await get(client, "/account"))["state"] == "refused"
    assert len(providers.stripe.find("refund")) == 1
    assert providers.stripe.find("subscription", cancel_at_period_end=True)
    assert list_mails(providers) == ["refused"]


async def test_a_wrong_path_refunds_nobody(client, world, providers):
    from subscriptions.provisioning import provision

    world.respond(provision, httpx.Response(404))
    await sign_up(client, world)
    assert (await get(client, "/account"))["state"] == "provisioning"
    assert providers.stripe.find("refund") == []


async def test_the_billing_status_survives_events_in_reverse_order(client, world, providers):
    await sign_up(client, world)
    fail_renewal(providers)
    await deliver(world, reversed(providers.stripe.undelivered))
    assert (await get(client, "/account"))["billing_status"] == "past_due"


@pytest.mark.parametrize(("pays", "later_mails"), [(False, ["payment_reminder"]), (True, [])])
async def test_dunning_stops_on_payment(client, world, providers, pays, later_mails):
    await sign_up(client, world)
    invoice = fail_renewal(providers)
    await deliver(world, providers.stripe.undelivered)
    if pays:
        providers.stripe.pay(invoice)
    await world.settle(after=timedelta(days=3))
    assert list_mails(providers) == ["welcome", "payment_failed", *later_mails]


async def test_a_client_polls_its_export(client, world):
    await sign_up(client, world)
    export = (await post(client, "/exports")).json()["id"]
    assert await get(client, f"/exports/{export}") == {"percent": 0, "csv": None}
    await world.settle()
    finished = await get(client, f"/exports/{export}")
    assert finished["percent"] == 100
    assert len(finished["csv"].splitlines()) == 13


async def test_a_purchase_that_fails_after_the_charge_is_finished_by_a_retry(
    client, world, providers
):
    await sign_up(client, world)
    order = {"credits": 50, "payment_method": GOOD_CARD}
    with (
        patch("subscriptions.purchases.notify", side_effect=ConnectionError),
        pytest.raises(ConnectionError),
    ):
        await post(client, "/credits", order, key="purchase")
    assert (await post(client, "/credits", order, key="purchase")).status_code == 201
    assert await get(client, "/credits") == {"credits": 50}
    assert len(providers.stripe.find("payment_intent", amount=500)) == 1


@pytest.mark.parametrize(
    ("status", "types"),
    [(200, ["workspace.ready", "credits.purchased"]), (410, ["workspace.ready"])],
)
async def test_a_customer_gets_signed_webhooks_until_the_endpoint_is_gone(
    client, world, providers, providers_url, status, types
):
    credentials = await sign_up(client, world, webhook_url=f"{providers_url}/customer/{status}")
    await post(client, "/credits", {"credits": 50, "payment_method": GOOD_CARD})
    await world.settle()
    verifier = Webhook(credentials["webhook_secret"])
    events = [verifier.verify(hook["body"], hook["headers"]) for hook in providers.webhooks]
    assert [event["type"] for event in events] == types
