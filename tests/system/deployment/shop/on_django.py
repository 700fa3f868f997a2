"""The shop on Django."""

import json

from common import RELEASE, TIMEOUT_S, bank, post
from django.db import models
from django.http import JsonResponse
from django.urls import include, path

from landed import Landed, ReceivedEvent, Result
from landed.providers import StandardWebhooks

landed = Landed("shop", caller="anonymous", auto_migrate=False)
carrier = landed.webhooks(StandardWebhooks(name="carrier"))


def model(table: str, **fields):
    meta = type("Meta", (), {"app_label": "shop", "db_table": table})
    members = {"__module__": __name__, "Meta": meta, "ref": models.TextField(), **fields}
    return type(table, (models.Model,), members)


Order, Parcel, Survey = map(model, ("orders", "parcels", "surveys"))
Receipt = model("receipts", order_id=models.IntegerField())


def create_order(ref: str) -> dict:
    order = Order.objects.create(ref=ref)
    charge.later(order.id, ref=ref)
    return {"id": order.id, "release": RELEASE}


def place(request):
    key, ref = landed.idempotency_key(request), json.loads(request.body)["ref"]
    return JsonResponse(landed.run_sync(create_order, key, ref), status=201)


@landed.effect(bank, key="{order}", timeout=TIMEOUT_S)
def charge(api, order: int, ref: str):
    return api.post("/charges", json={"ref": ref})


@charge.done(atomic=True)
def charged(result: Result) -> None:
    if not result.succeeded:
        return
    Receipt.objects.create(order_id=int(result.key), ref=(result.value or {}).get("ref", "manual"))


@carrier.on("parcel.shipped", atomic=True)
def shipped(event: ReceivedEvent) -> None:
    Parcel.objects.create(ref=event.object["ref"])
    notify.later(event.object["ref"])


@landed.effect(post, key="{ref}", timeout=TIMEOUT_S)
def notify(api, ref: str):
    return api.post("/letters", json={"ref": ref})


if RELEASE >= 2:

    @carrier.on("parcel.shipped", atomic=True)
    def survey(event: ReceivedEvent) -> None:
        Survey.objects.create(ref=event.object["ref"])


urlpatterns = [path("orders", place), path("landed/", include("landed.django.urls"))]
