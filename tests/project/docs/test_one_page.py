"""The code of the one page runs as the two files that it describes."""

import os
import sys
from pathlib import Path

import pytest

from tests.support import forked
from tests.support.pages import Page

MORE_TESTS = """

def test_a_late_payment_is_refunded(harness):
    order = place_order()
    harness.settle(after=24 * 3600)
    harness.receive(shop.stripe, "payment_intent.succeeded", PAYMENT | {"metadata": {"order": order}})
    harness.settle()
    assert harness.sent(shop.refund) == [{"order": order, "payment": "pi_1"}]
    assert harness.sent(shop.ship) == []


def test_the_dashboard_needs_the_password(harness, monkeypatch):
    monkeypatch.setenv("ADMIN_PASSWORD", "first")
    logins = ("ann", "first"), ("ann", "second"), ("ann", "")
    responses = [client.post("/landed/api/nothing", json={}, auth=login) for login in logins]
    assert [response.status_code for response in responses] == [404, 401, 401]
"""


def write_shop():
    page = Page("docs/one-page.md")
    blocks = [
        page.source("class Order"),
        page.source("def create_order"),
        page.source("def open_payment"),
        page.source("def shipped"),
        page.source("def find_shipment"),
        page.source("def expire"),
        page.source("def paid"),
        page.source("def staff"),
    ]
    Path("shop.py").write_text("\n\n".join(blocks))


@pytest.mark.slow
def test_the_service_passes_its_tests():
    write_shop()
    page = Page("docs/one-page.md")
    Path("test_shop.py").write_text(page.source("def harness") + MORE_TESTS)
    ran = forked.run(
        [sys.executable, "-m", "pytest", "-q", "-p", "no:django"], timeout=120, cwd=Path.cwd()
    )
    assert (ran.returncode, "4 passed" in ran.stdout) == (0, True), ran.stdout + ran.stderr


FIRST_STEPS = """
import shop
from fastapi.testclient import TestClient

with TestClient(shop.app, base_url="http://localhost", cookies={"landed_dev_token": "t"}) as client:

    def send_example():
        (example,) = client.get("/landed/api/events").json()["examples"]
        event = client.post("/landed/api/events", json=example).json()
        while event["state"] == "waiting":
            event = client.get("/landed/api/events").json()["events"][0]
        assert event["state"] == "done", event

    send_example()
    placed = client.post("/orders?item=tea", headers={"x-user": "ann", "Idempotency-Key": "5b1f6c0e"})
    assert placed.json()["client_secret"], placed.text
    send_example()
    with shop.sessions() as db:
        assert db.get(shop.Order, 1).state in ("paid", "shipped")
"""


@pytest.mark.slow
def test_the_first_steps_in_development_mode_succeed_in_either_order():
    write_shop()
    environ = {name: value for name, value in os.environ.items() if "STRIPE" not in name}
    environ |= {"LANDED_DEV": "1", "LANDED_DEV_TOKEN": "t"}
    ran = forked.run([sys.executable, "-c", FIRST_STEPS], timeout=120, cwd=Path.cwd(), env=environ)
    assert ran.returncode == 0, ran.stdout + ran.stderr
