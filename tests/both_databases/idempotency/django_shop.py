"""A Django project with one ``once`` view, asked by its own client. argv: sqlite|postgres, database, host.

Settings are a process's own, so the test starts this as one. It prints what was answered, as JSON.
"""

import json
import sys
import threading
from contextlib import suppress
from types import SimpleNamespace

import django
from django.conf import settings

KIND, NAME, HOST = sys.argv[1:]
ENGINE = "django.db.backends." + ("sqlite3" if KIND == "sqlite" else "postgresql")
settings.configure(
    ALLOWED_HOSTS=["*"],
    ROOT_URLCONF=__name__,
    DATABASES={"default": {"ENGINE": ENGINE, "NAME": NAME, "USER": "postgres", "HOST": HOST}},
    SECRET_KEY="tests",
)
django.setup()

from django.db import IntegrityError, connection, models, transaction
from django.http import Http404, HttpResponse, JsonResponse
from django.test import Client
from django.urls import path

from landed import Aggregate, ConfigurationError, Landed, Rejected, event


def caller(request):
    """Give a user as Django does: nobody is one without an id."""
    return SimpleNamespace(id=request.headers.get("x-user"))


landed = Landed("shop", caller=caller)
mailed = []


class Order(models.Model):
    item = models.TextField()

    class Meta:
        app_label = "shop"


@landed.once
def place(request, item):
    order = Order.objects.create(item=item)
    transaction.on_commit(lambda: mailed.append(item))
    if item in {"swallows", "taken"}:
        with suppress(IntegrityError):
            Order.objects.create(id=order.id)
    if item in {"taken", "busy"}:
        return HttpResponse(status=409 if item == "taken" else 503)
    if item == "crash":
        raise ZeroDivisionError
    if item == "gone":
        raise Rejected("sold_out", left=0)
    if item == "nowhere":
        raise Http404
    return JsonResponse({"id": order.id, "item": order.item}, status=201)


class Card(Aggregate):
    cents: int = 0

    @event
    def added(self, cents: int) -> None:
        self.cents += cents


@landed.once
def add(request, card: Card):
    card.added(5)
    return JsonResponse({"cents": card.cents})


def by_rest_framework(request, item):
    """Call it as `@api_view` does, with a request of its own around Django's."""
    try:
        return place(SimpleNamespace(_request=request), item)
    except ConfigurationError as e:
        return HttpResponse(str(e))


urlpatterns = [
    path("cards/<card>", add),
    path("orders/<item>", place),
    path("rest/<item>", by_rest_framework),
]


def post(key, item, user="ann", at="orders"):
    client = Client(raise_request_exception=False)
    headers = {"idempotency-key": key, **({"x-user": user} if user else {})}
    answer = client.post(f"/{at}/{item}", headers=headers)
    return answer.status_code, answer.content.decode(), answer.headers.get("Idempotent-Replayed")


def copies(number):
    answers = []

    def ask():
        answers.append(post("copies", "many"))
        connection.close()

    threads = [threading.Thread(target=ask) for _ in range(number)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return answers


with connection.schema_editor() as editor:
    editor.create_model(Order)
asked = [("1", "tea"), ('"1"', "tea"), ("1", "milk"), ("2", "crash"), ("2", "crash"), ("3", "gone")]
asked += [("3", "gone"), ("4", "nowhere"), ("4", "nowhere"), ("k,k", "tea")]
answers = [post(*each) for each in asked]
result = {
    "answers": answers,
    "other": post("1", "tea", user="bob"),
    "nobody": post("1", "tea", user=None),
    "rest": post("1", "tea", at="rest"),
    "cards": [post(key, "x", at="cards") for key in ("5", "5", "6")],
    "copies": copies(6),
    "undone": [post(item, item)[::2] for item in ("swallows", "busy", "taken", "taken")],
    "mailed": mailed,
    "items": list(Order.objects.values_list("item", flat=True).order_by("id")),
}
print(json.dumps(result))
