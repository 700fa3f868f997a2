"""A device syncs through the gateway of one framework: ``framework_gateway.py FRAMEWORK FOLDER``.

Flask and Django have their CSRF protection, and Django has ``ATOMIC_REQUESTS``. The gateway below /members
is behind the application's login, which its careless ``caller`` relies on.
"""

import asyncio
import json
import sys
import threading
from contextlib import suppress
from types import SimpleNamespace
from uuid import uuid4

import httpx

from landed import Landed
from landed.aggregates import Event, Store
from landed.log import DeviceQueue

framework, folder = sys.argv[1:]
threads = set()
errors = []
"""What the next calls of ``key`` or ``check`` raise."""


class Redeemed(Event, name="redeemed"):
    cents: int


class Issued(Event, name="issued"):
    cents: int


def evolve(cents: int, event: Redeemed | Issued) -> int:
    return cents + event.cents


store = Store(Landed("shop", caller="anonymous"), "memory:")
cards = store.aggregate("card", 0, evolve)
urlpatterns = []


def observe(*_):
    if errors:
        raise errors.pop()
    with suppress(RuntimeError):
        raise AssertionError(f"It may block, but runs on {asyncio.get_running_loop()}.")
    threads.add(threading.current_thread())
    if framework == "django":
        from django.db import connection

        connection.cursor().execute("SELECT 1")
        assert not connection.in_atomic_block


def build_gateway(caller):
    return store.offline_gateway(
        events=[Redeemed],
        key=lambda user, name: observe() or cards[f"{user}/{name}"],
        check=observe,
        caller=caller,
    )


def build_http_error(status):
    if framework == "fastapi":
        from fastapi import HTTPException

        return HTTPException(status)
    if framework == "flask":
        from werkzeug.exceptions import default_exceptions

        return default_exceptions[status]()
    from rest_framework.exceptions import APIException

    return type("Failure", (APIException,), {"status_code": status})()


def serve_fastapi():
    from fastapi import Depends, FastAPI, Header, HTTPException
    from starlette.testclient import TestClient

    app = FastAPI()
    gateway = build_gateway(lambda user=Header(None): user)
    app.include_router(gateway.fastapi_router(), prefix="/offline")

    def require_login():
        raise HTTPException(401)

    members = FastAPI(dependencies=[Depends(require_login)])
    members.include_router(build_gateway(lambda: "None").fastapi_router())
    app.mount("/members", members)

    def forward(request):
        response = TestClient(app).request(
            request.method, str(request.url), content=request.read(), headers=dict(request.headers)
        )
        return httpx.Response(response.status_code, content=response.content)

    return httpx.MockTransport(forward)


def serve_flask():
    import flask

    def require_token():
        if (
            flask.request.method == "POST"
            and app.view_functions[flask.request.endpoint] not in exempt
        ):
            flask.abort(400)

    app = flask.Flask("shop")
    app.secret_key, app.testing = "secret", True
    gateway = build_gateway(lambda: flask.request.headers.get("user"))
    app.register_blueprint(gateway.flask_blueprint(), url_prefix="/offline")
    members = build_gateway(lambda: "None").flask_blueprint()
    app.register_blueprint(members, name="members", url_prefix="/members")
    app.before_request(lambda: ("", 401) if flask.request.blueprint == "members" else None)
    exempt = set()  # as Flask-WTF does it
    app.extensions["csrf"] = SimpleNamespace(exempt=exempt.add)
    app.before_request(require_token)
    return httpx.WSGITransport(app)


def serve_django():
    from django.conf import settings
    from django.core.wsgi import get_wsgi_application
    from django.urls import include, path

    database = {"ENGINE": "django.db.backends.sqlite3", "NAME": f"{folder}/app.db"}
    settings.configure(
        ALLOWED_HOSTS=["shop"],
        DATABASES={"default": {**database, "ATOMIC_REQUESTS": True}},
        DEBUG_PROPAGATE_EXCEPTIONS=True,
        INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes", "landed.django"],
        MIDDLEWARE=[
            "django.middleware.csrf.CsrfViewMiddleware",
            "django.contrib.sessions.middleware.SessionMiddleware",
            "django.contrib.auth.middleware.AuthenticationMiddleware",
            "django.contrib.auth.middleware.LoginRequiredMiddleware",
        ],
        ROOT_URLCONF=__name__,
        SECRET_KEY="secret",
        SESSION_ENGINE="django.contrib.sessions.backends.signed_cookies",
    )
    application = get_wsgi_application()
    gateway = build_gateway(lambda request: request.headers.get("user"))
    urlpatterns.append(path("offline/", include(gateway.django_urls(login_required=False))))
    members = build_gateway(lambda request: str(request.user.pk))
    urlpatterns.append(path("members/", include(members.django_urls())))
    return httpx.WSGITransport(application)


def check_rest_framework_login():
    """Call the views without the middleware, so that only DRF's defaults require a login."""
    from django.contrib.auth.models import AnonymousUser, User
    from django.test import RequestFactory, override_settings
    from django.urls import resolve

    for permission, prefix, user, status in (
        ("IsAuthenticated", "members", AnonymousUser(), 401),
        ("IsAuthenticatedOrReadOnly", "members", AnonymousUser(), 401),
        ("IsAuthenticated", "members", User(pk=7), 200),
        ("IsAuthenticated", "offline", AnonymousUser(), 200),
        ("AllowAny", "members", AnonymousUser(), 200),
    ):
        name = str(user.pk)
        body = {"user": name, "device": str(uuid4()), "name": "gift", "events": []}
        url = f"/{prefix}/events"
        request = RequestFactory().post(url, body, "application/json", headers={"user": name})
        request.user = user
        defaults = {"DEFAULT_PERMISSION_CLASSES": [f"rest_framework.permissions.{permission}"]}
        with override_settings(REST_FRAMEWORK=defaults):
            assert resolve(url).func(request).status_code == status, (permission, prefix, user)


transport = globals()[f"serve_{framework}"]()
http = httpx.Client(transport=transport, base_url="http://shop/offline")
assert "openQueue" in http.get("queue.js").text
assert http.get("missing.js").status_code == 404

with DeviceQueue.open(f"{folder}/till.db", user="ann") as queue:
    for one in Redeemed(1), Redeemed(2), Issued(1_000):
        queue.add("gift", one)
    assert queue.sync(http, timeout=30).needs_login
    http.headers["user"] = "ann"
    synced = queue.sync(http, timeout=30)
assert (synced.landed, [one.code for one in synced.deferred]) == (2, ["newer_than_server"]), synced

stranger = httpx.Client(transport=transport, base_url="http://shop/members")
with DeviceQueue.open(f"{folder}/stranger.db", user="None") as queue:
    queue.add("gift", Redeemed(1))
    assert queue.sync(stranger, timeout=30).needs_login
assert store.load_sync(cards["None/gift"]).version == 0
assert framework != "django" or stranger.get("queue.js").status_code == 200
if framework == "django":
    check_rest_framework_login()

event = {"id": str(uuid4()), "type": "redeemed", "ms": 1, "data": {"cents": 4}}
forged = json.dumps({"user": "ann", "device": str(uuid4()), "name": "gift", "events": [event]})
for kind, body, status in (
    ("text/plain", forged, 415),
    ("text/plain; application/json", forged, 415),
    ("application/x-www-form-urlencoded", forged, 415),
    ("multipart/form-data; boundary=application/json", forged, 415),
    ("application/json", "{}", 400),
    ("application/json", forged + " " * 1_100_000, 413),
):
    assert http.post("events", content=body, headers={"content-type": kind}).status_code == status

if framework != "fastapi":  # there, a client that leaves sees no response
    # After `upload_unreadable`, a device would give up on its event.
    headers = {"content-type": "application/json", "content-length": str(len(forged))}
    assert (
        http.post("events", content=forged[:-1], headers=headers).json()["code"]
        == "incomplete_body"
    )
    headers = {"content-type": "application/json"}
    chunked = http.post("events", content=iter([forged.encode()]), headers=headers)
    assert chunked.json()["code"] == "hidden_body"

for status in 401, 429, 503, 404:
    errors.append(build_http_error(status))
    body = forged.replace("gift", "other")
    response = http.post("events", content=body, headers={"content-type": "application/json"})
    if status == 404:
        assert response.json()["deferred"]["code"] == "event_not_applicable"
    else:
        assert response.status_code == (503 if (framework, status) == ("django", 429) else status)
assert store.load_sync(cards["ann/gift"]).state == 3
assert framework == "fastapi" or threads == {threading.main_thread()}, "only the request's thread"
print("synced")
