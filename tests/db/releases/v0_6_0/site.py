"""A Django application with what 0.6.0 began to store: a whole upload's digest, a shared event id and ``retry_on=``.

Its names are part of that data, and so is this module's name. Django is configured once for each
process, so call ``write`` or ``resume`` in a new one, in a folder whose ``site.sqlite`` is the database.
"""

from contextlib import contextmanager
from datetime import timedelta

import django
import httpx
import pytest
from django.conf import settings
from django.core.management import call_command
from django.db import connection
from django.http import JsonResponse
from django.test import Client, TestCase
from django.urls import path

from landed import Api, Landed, Retry, Snooze
from landed.providers import Shopify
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

if django.VERSION >= (6, 0):
    from django.tasks import task
else:
    from django_tasks import task

COLUMNS = {"total": 4.0, "id": 1}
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


@landed.once
def store_upload(request):
    return JsonResponse({"is_first_release": not is_ready})


urlpatterns = [path("uploads", store_upload)]


def upload(last_byte: bytes):
    body = b"x" * 2**20 + b"y" + last_byte
    return Client().post("/uploads", body, "text/plain", headers={"idempotency-key": "large"})


def update_stock(*items: int) -> None:
    for item in items:
        level = {"inventory_item_id": item, "location_id": 9, "available": 5}
        delivery = shopify.provider.sign("inventory_levels/update", level, "one action")
        assert shopify.receive_sync(*delivery).status_code == 200


@contextmanager
def simulate(after: timedelta):
    call_command("migrate", verbosity=0)
    TestCase.setUpClass()  # the harness needs a test's transaction
    with harness_sync(landed, now=STOPPED_AT + after) as harness:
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

        assert [request.url.path for request in harness.requests] == ["/charges"]
        assert charge.get_sync(3).succeeded
        assert "outage" not in list_open_incidents()
        with pytest.raises(LookupError):
            _ = generate.get_sync(2).value

        assert fax.get_sync(6).state == "parked"
        assert upload(b"a").json() == {"is_first_release": True}
        assert upload(b"b").status_code == 422
        update_stock(2, 1, 3)
        harness.settle()
        assert counted_items == [3]
