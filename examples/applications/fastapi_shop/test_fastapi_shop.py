import httpx
import pytest
from fastapi.testclient import TestClient

from landed.testing import harness_sync

ADA = {"Authorization": "Bearer ada"}


@pytest.fixture
def harness(tmp_path_factory, monkeypatch):
    monkeypatch.setenv("DATABASE_URL", f"sqlite:///{tmp_path_factory.mktemp('db')}/shop.sqlite")
    from store.database import SessionLocal, User, engine
    from store.main import landed

    with engine.connect() as conn, conn.begin() as transaction:
        with harness_sync(landed, conn) as harness:
            with SessionLocal.begin() as db:
                db.add(User(email="ada@example.org", token="ada"))
            yield harness
        transaction.rollback()
    engine.dispose()


@pytest.fixture
def client(harness):
    from store.main import app

    return TestClient(app, headers=ADA)


def place_order(client):
    return client.post("/orders", json={"item": "tea"}, headers={"Idempotency-Key": "1"})


def test_a_retried_order_is_placed_once(client):
    assert place_order(client).json() == place_order(client).json() == {"id": 1}


def test_the_dashboard_requires_an_operator_login(client):
    from store.database import SessionLocal, User

    with SessionLocal.begin() as db:
        db.add(User(email="bo@example.org", token="bo", is_staff=True))
    for login in (None, ("ada@example.org", "ada"), ("bo@example.org", "ada")):
        assert client.get("/landed/", auth=login).headers["WWW-Authenticate"] == "Basic"
    assert client.get("/landed/", auth=("bo@example.org", "bo")).status_code == 200


@pytest.mark.parametrize(("status", "state"), [(200, "captured"), (402, "rejected")])
def test_a_paid_order_is_captured(client, harness, status, state):
    from store.database import Order, SessionLocal
    from store.payments import capture, stripe

    place_order(client)
    harness.respond(capture, httpx.Response(status, json={"id": "pi_1", "error": {}}))
    checkout = {"client_reference_id": "1", "payment_intent": "pi_1"}
    harness.receive(stripe, "checkout.session.completed", checkout)
    harness.settle()
    assert harness.sent(capture) == [{"order": 1, "payment": "pi_1"}]
    with SessionLocal() as db:
        assert db.get_one(Order, 1).state == state


@pytest.mark.parametrize(
    ("status", "error"),
    [
        (402, {"type": "card_error"}),
        (400, {"type": "invalid_request_error", "param": "payment_method"}),
    ],
)
def test_a_second_card_pays_after_a_decline(client, harness, status, error):
    from store.checkout import charge

    def pay(key, token):
        headers = {"Idempotency-Key": key}
        return client.post("/orders/1/payments", json={"token": token}, headers=headers).status_code

    place_order(client)
    harness.respond(charge, httpx.Response(status, json={"error": error}))
    assert pay("first", "pm_declined") == 402
    harness.respond(charge, httpx.Response(200, json={"id": "pi_1"}))
    assert [pay("second", "pm_good"), pay("second", "pm_good")] == [201, 201]
    assert [pay("first", "pm_declined"), pay("third", "pm_good")] == [402, 409]
    assert [each["card"] for each in harness.sent(charge)] == ["pm_declined", "pm_good"]
