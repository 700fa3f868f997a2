import re
from datetime import timedelta

import httpx
import pytest
from shop.charges import charge
from shop.extensions import db, landed
from shop.models import Order, User
from shop.payments import refund, stripe

from landed.testing import harness_sync
from shop import create_app

ADA = {"Authorization": "Bearer ada"}


@pytest.fixture
def app(monkeypatch):
    monkeypatch.setenv("STRIPE_WEBHOOK_SECRET", "whsec_" + "0" * 32)
    monkeypatch.setenv("STRIPE_API_KEY", "sk_test_0")
    app = create_app(TESTING=True, SQLALCHEMY_DATABASE_URI="sqlite://")
    with app.app_context():
        db.session.add(User(email="ada@example.org", token="ada"))
        db.session.commit()
    yield app
    landed.close_sync()
    with app.app_context():
        db.engine.dispose()


def states(app):
    with app.app_context():
        return list(db.session.scalars(db.select(Order.state)))


def place_order(app):
    headers = {**ADA, "Idempotency-Key": "1"}
    return app.test_client().post("/api/orders", json={"item": "tea"}, headers=headers)


def run_worker(app):
    result = app.test_cli_runner().invoke(args="landed worker --once --queues handle")
    assert result.exit_code == 0, result.output


def pay(app, order):
    checkout = {"client_reference_id": str(order), "payment_intent": "pi_1"}
    headers, body = stripe.provider.sign("checkout.session.completed", checkout, "evt_1")
    assert app.test_client().post("/landed/stripe", headers=headers, data=body).status_code == 200
    run_worker(app)


def test_a_retried_order_is_placed_once_and_paid(app):
    first, retry = place_order(app), place_order(app)
    assert (first.status_code, first.json) == (retry.status_code, retry.json) == (201, {"id": 1})
    run_worker(app)
    pay(app, 1)
    assert states(app) == ["paid"]


def test_double_clicking_the_submit_button_of_a_django_form_places_one_order(app):
    client = app.test_client()
    form = dict(re.findall(r'name="(\w+)" value="(.+?)"', client.get("/", headers=ADA).text))
    for _ in range(2):
        assert client.post("/", data={**form, "item": "tea"}, headers=ADA).status_code == 302
    assert states(app) == ["new"]


@pytest.fixture
def harness(app):
    with app.app_context():
        engine = db.engine
    with engine.connect() as conn, conn.begin() as transaction:
        with harness_sync(landed, conn) as harness:
            yield harness
        transaction.rollback()


def test_a_late_payment_is_refunded(app, harness):
    place_order(app)
    harness.settle(after=timedelta(minutes=31))  # the order expires
    checkout = {"client_reference_id": "1", "payment_intent": "pi_1"}
    harness.receive(stripe, "checkout.session.completed", checkout)
    harness.settle()
    assert harness.sent(refund) == [{"order": 1, "payment": "pi_1"}]
    assert states(app) == ["refunded"]


def test_a_second_card_pays_after_a_decline(app, harness):
    def submit(key, card):
        headers, url = {**ADA, "Idempotency-Key": key}, "/api/orders/1/payments"
        return app.test_client().post(url, json={"card": card}, headers=headers).status_code

    place_order(app)
    harness.respond(charge, httpx.Response(402, json={"error": {"type": "card_error"}}))
    assert submit("first", "pm_declined") == 402
    harness.respond(charge, httpx.Response(200, json={"id": "pi_1"}))
    later = [("second", "pm_good")] * 2 + [("first", "pm_declined"), ("third", "pm_good")]
    assert [submit(*each) for each in later] == [201, 201, 402, 409]
    assert [each["card"] for each in harness.sent(charge)] == ["pm_declined", "pm_good"]
    assert states(app) == ["paid"]


def test_the_dashboard_is_for_staff(app):
    assert app.test_client().get("/landed/", headers=ADA).status_code == 403
