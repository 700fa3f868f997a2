from django.contrib import admin
from django.http import JsonResponse
from django.urls import include, path

from tests.system.hosting.apps import common
from tests.system.hosting.apps.django_shop import effects
from tests.system.hosting.apps.django_shop.effects import charge, landed, pack
from tests.system.hosting.apps.django_shop.models import mark


def place_order(number: int) -> dict:
    pack.later(number)
    return mark("run", number)


def plain(request, number):
    return JsonResponse(mark("plain", number))


def process(request, number):
    return JsonResponse(common.identify_process())


@landed.once
def once(request, number):
    return JsonResponse(mark("once", number))


def run(request, number):
    return JsonResponse(landed.run_sync(place_order, landed.idempotency_key(request), number))


def pay(request, number):
    charge.later(number)
    succeeded = charge.wait_sync(number, timeout=common.WAIT_S).succeeded
    return JsonResponse({"succeeded": succeeded})


def top_up(request, number):
    card = effects.cards[common.choose_card(number)]
    key = landed.idempotency_key(request)
    loaded = effects.store.execute_sync(card, common.add, number, key=key)
    return JsonResponse(common.describe_card(loaded))


urlpatterns = [
    path("plain/<int:number>", plain),
    path("process/<int:number>", process),
    path("once/<int:number>", once),
    path("run/<int:number>", run),
    path("pay/<int:number>", pay),
    path("card/<int:number>", top_up),
    path("landed/", include("landed.django.urls")),
    path("admin/", admin.site.urls),
]
