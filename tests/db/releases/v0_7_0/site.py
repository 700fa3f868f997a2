"""A Django application with what 0.7.0 began to store: flows, accepted effects and encrypted cookies.

Its names are part of that data, and so is this module's name. Django is configured once for each
process, so call ``write`` or ``resume`` in a new one, in a folder whose ``site.sqlite`` is the database.
"""

from contextlib import contextmanager
from datetime import datetime, timedelta
from zoneinfo import ZoneInfo

import django
import httpx
import pytest
from django.conf import settings
from django.core.management import call_command
from django.db import connection
from django.http import JsonResponse
from django.tasks import task
from django.test import Client, TestCase
from django.urls import path

from landed import Accepted, Api, Flow, Found, InProgress, Landed, Rejected, Retry, Snooze
from landed.providers import Shopify, Stripe
from landed.testing import harness_sync
from tests.db.releases.v0_1_0.shop import STOPPED_AT

BACKEND = {
    "BACKEND": "landed.django.backend.Backend",
    "QUEUES": ["default", "pdf"],
    "OPTIONS": {"landed": f"{__name__}.landed"},
}
settings.configure(
    INSTALLED_APPS=["landed.django"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "site.sqlite"}},
    TASKS={"default": BACKEND},
    ALLOWED_HOSTS=["testserver"],
    MIDDLEWARE=["landed.django.Middleware"],
    ROOT_URLCONF=__name__,
    SECRET_KEY="only for this test",
)
landed = Landed("site", caller="anonymous")
django.setup()

COLUMNS = {"total": 4.0, "id": 1}
KEY = "8e03978e-40d5-43e8-bc93-6894a57f9324"
DUE = datetime(2027, 3, 27, 12, tzinfo=ZoneInfo("Europe/Berlin"))
received = []
is_ready = False


@task(queue_name="pdf", priority=-10)
def render(columns):
    received.append(("render", repr(columns)))


@landed.job(key="{report}", atomic=True)
def export(report: int, columns: dict) -> None:
    received.append(("export", repr(columns)))


@landed.job(key="{video}", atomic=True, retries=0)
def poll(video: int) -> None:
    if not is_ready:
        raise Snooze(after=timedelta(hours=1))


@landed.job(key="{mail}", atomic=True, retries=1)
def send(mail: int) -> None:
    raise Retry(after=timedelta(hours=1))


@landed.effect(Api("model", "https://model.example"), key="{answer}")
def generate(api, answer: int):
    api.post("/answers")
    return {"text": object()}


@landed.effect(Api("bank", "https://bank.example"), key="{order}")
def charge(api, order: int):
    return api.post("/charges")


@landed.job(key="{report}", atomic=False, retry_on=ConnectionError)
def fax(report: int) -> None:
    received.append(("fax", report))
    raise KeyError(report)


shopify = landed.webhooks(Shopify("the secret of this test"))
counted_items = []


@shopify.on("inventory_levels/update", atomic=True)
def count_stock(event) -> None:
    counted_items.append(event.object["inventory_item_id"])


@landed.once(caller=lambda _request: ("user", 7))
def store_upload(request):
    response = JsonResponse({"is_first_release": not is_ready})
    response.set_cookie("draft", "second" if is_ready else "first")
    return response


urlpatterns = [path("uploads", store_upload)]


def upload(last_byte: bytes):
    body = b"x" * 2**20 + b"y" + last_byte
    return Client().post("/uploads", body, "text/plain", headers={"idempotency-key": KEY})


def update_stock(*items: int) -> None:
    for item in items:
        level = {"inventory_item_id": item, "location_id": 9, "available": 5}
        delivery = shopify.provider.sign("inventory_levels/update", level, "one action")
        assert shopify.receive_sync(*delivery).status_code == 200


class UndeliverableError(Rejected):
    def __init__(self, country: str) -> None:
        super().__init__("undeliverable")
        self.country = country


carrier = Api("carrier", "https://carrier.example")
steps = []


@landed.effect(carrier, key="{parcel}", fail_on=422)
def ship(api, parcel: int) -> str:
    if api.post(f"/parcels/{parcel}").status_code == 422:
        raise UndeliverableError("NO")
    return f"label {parcel}"


@landed.effect(carrier, key="{parcel}")
def collect(api, parcel: int):
    return Accepted(api.post("/pickups"))


@collect.lookup
def find_pickup(api, parcel: int):
    return Found(api.accepted) if is_ready else InProgress()


@landed.effect(Stripe.api("sk_test_0"), key="{order}")
def debit(api, order: int):
    return api.post("/v1/payment_intents", data={"confirm": "true"})


def plan(order: int) -> datetime:
    steps.append(order)
    return DUE


@landed.flow(key="{parcel}")
def pickup(flow: Flow, parcel: int):
    return flow.call(collect, parcel)


@landed.flow(key="{order}")
def checkout(flow: Flow, order: int) -> list:
    due = flow.run(plan, order)
    labels = [result.value for result in flow.call_all(ship, [(1,), (2,)])]
    try:
        country = flow.call(ship, 3) if flow.added("ship") else None
    except UndeliverableError as e:
        country = e.country
    if order == 1:
        flow.call(pickup, order)
    elif order == 2:
        flow.sleep(timedelta(hours=1))
    elif order == 3 and not is_ready:
        raise ZeroDivisionError
    payment = flow.wait_for(paid, timeout=timedelta(days=30))
    return [(due + timedelta(days=1)).isoformat(), *labels, country, payment]


paid = checkout.signal("paid", str)
ORDERS = range(1, 7)
"""Their flows wait for a child, sleep, are stalled, wait for a signal, have ended, and have not begun."""


def respond_as_carrier(request: httpx.Request) -> httpx.Response:
    return httpx.Response(422 if request.url.path == "/parcels/3" else 200, json={"id": "c"})


def respond_as_stripe(_request: httpx.Request) -> httpx.Response:
    status = "succeeded" if is_ready else "processing"
    return httpx.Response(200, json={"id": "pi_1", "object": "payment_intent", "status": status})


def start_flows(harness) -> None:
    debit.later(7)
    for order in (1, 2, 4, 5):
        checkout.later(order)
    for order in (1, 2, 5):
        paid.send(order, f"payment {order}")
    harness.settle()
    checkout.later(3)
    with pytest.raises(ZeroDivisionError):
        harness.settle()
    checkout.later(6)
    states = [checkout.get_sync(order).state for order in ORDERS]
    assert states == ["running", "running", "stalled", "running", "succeeded", "running"]
    assert (debit.get_sync(7).state, collect.get_sync(1).state) == ("accepted", "accepted")


def finish_flows(harness) -> None:
    for order in (3, 4, 6):
        paid.send(order, f"payment {order}")
    harness.settle()
    for order in ORDERS:
        expected = ["2027-03-28T12:00:00+02:00", "label 1", "label 2", "NO", f"payment {order}"]
        assert checkout.get_sync(order).value == expected
    assert steps == [6]
    assert pickup.get_sync(1).value == {"id": "c"}
    assert debit.get_sync(7).value["status"] == "succeeded"


@contextmanager
def simulate(after: timedelta):
    call_command("migrate", verbosity=0)
    TestCase.setUpClass()  # the harness needs a test's transaction
    with harness_sync(landed, now=STOPPED_AT + after) as harness:
        for effect in (ship, collect):
            harness.respond(effect, respond_as_carrier)
        harness.respond(debit, respond_as_stripe)
        yield harness
    connection.connection.commit()


def list_open_incidents() -> list[str]:
    with connection.cursor() as cursor:
        cursor.execute("SELECT kind FROM landed_incidents WHERE state = 'open'")
        return [kind for (kind,) in cursor.fetchall()]


def write() -> None:
    with simulate(timedelta(0)) as harness:
        poll.later(1)
        generate.later(2)
        charge.later(3)
        harness.respond(charge, httpx.ConnectError("refused"))
        harness.settle(after=timedelta(minutes=10))
        assert list_open_incidents() == ["outage"]
        send.later(4)
        with pytest.raises(Retry):
            harness.settle()
        assert upload(b"a").status_code == 200
        update_stock(1, 2)
        fax.later(6)
        with pytest.raises(KeyError):
            harness.settle()
        harness.settle()
        assert counted_items == [1, 2]
        start_flows(harness)
        export.later(5, COLUMNS)
        render.enqueue(COLUMNS)


def resume() -> None:
    global is_ready  # noqa: PLW0603
    is_ready = True
    with simulate(timedelta(hours=2)) as harness:
        assert (poll.get_sync(1).failures, send.get_sync(4).failures) == (0, 1)
        assert not export.later(5, {"id": 1, "total": 4}).created
        with pytest.raises(Retry):
            harness.settle()
        harness.settle()
        assert (poll.get_sync(1).state, send.get_sync(4).state) == ("done", "parked")
        assert sorted(received) == [("export", repr(COLUMNS)), ("render", repr(COLUMNS))]

        finish_flows(harness)
        writes = [request.url.path for request in harness.requests if request.method == "POST"]
        assert writes == ["/charges"]
        assert charge.get_sync(3).succeeded
        assert "outage" not in list_open_incidents()
        with pytest.raises(LookupError):
            _ = generate.get_sync(2).value

        assert fax.get_sync(6).state == "parked"
        assert (retry := upload(b"a")).json() == {"is_first_release": True}
        assert retry.cookies["draft"].value == "first"
        assert upload(b"b").status_code == 422
        update_stock(2, 1, 3)
        harness.settle()
        assert counted_items == [3]
