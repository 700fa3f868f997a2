"""What only Django has: ``ATOMIC_REQUESTS``, test transactions, system checks and cancellation under ASGI."""

import asyncio
import io
import os
import random
import threading
import types
from contextlib import ExitStack
from unittest.mock import patch

import pytest
from django.conf import settings
from django.core import checks
from django.db import connection, transaction
from django.http import FileResponse, HttpResponse, StreamingHttpResponse
from django.test import RequestFactory, override_settings
from django.urls import path
from django.utils.decorators import method_decorator
from django.views import View
from django.views.decorators.gzip import gzip_page
from sqlalchemy import make_url

from landed import ConfigurationError, Key, Rejected
from tests.idempotency import sites
from tests.idempotency.sites import Reply


@pytest.fixture
def site():
    url = make_url(os.environ["DJANGO_DATABASE"])
    if not settings.configured:
        sites.configure_django(url)
    with ExitStack() as stack:
        stack.callback(connection.close)
        yield sites.DjangoSite(url, stack, is_async=False)


@pytest.fixture
def atomic_requests(site, monkeypatch):
    monkeypatch.setenv("LANDED_DEV", "1")  # otherwise `once` is rejected on SQLite
    with patch.dict(connection.settings_dict, ATOMIC_REQUESTS=True):
        yield


def set_plan(version: int) -> int:
    landed, write = set_plan.site.landed, set_plan.site.write
    landed.fence(f"account/{set_plan.site.name}", version)
    write(None, f"plan {version}")
    return version


@pytest.mark.usefixtures("atomic_requests")
def test_a_key_survives_the_rollback_of_an_atomic_request(site):
    starts = []

    def fail(_):
        site.write(None, "order")
        starts.append(1)
        raise Rejected("sold_out") if len(starts) == 1 else ZeroDivisionError

    once = site.once(fail)
    assert [once(key).status_code for key in "aabb"] == [409, 409, 500, 500]
    assert (len(starts), site.notes()) == (2, [])
    if connection.vendor == "postgresql":  # on SQLite, only the request's connection can write
        starts.clear()
        run = site.run(fail)
        assert ([run("c").status_code for _ in "ab"], len(starts)) == ([409, 409], 1)


@pytest.mark.usefixtures("atomic_requests")
def test_run_commits_with_the_outermost_atomic_block_and_works_under_once(site):
    set_plan.site = site

    def handle(incoming):
        site.landed.run_sync(set_plan, Key.shared(site.name), 1)
        return Reply(status=201 // len(incoming.body))

    send = site.once(handle)
    assert (send("a").status_code, site.notes()) == (500, [])
    assert [send(key, content="x").status_code for key in "bc"] == [201, 201]
    assert site.notes() == ["plan 1"]


def test_a_fence_rejects_an_older_version(site):
    set_plan.site = site
    assert site.landed.run_sync(set_plan, Key.shared(f"{site.name}/2"), 2) == 2
    with pytest.raises(Rejected, match="fenced"):
        site.landed.run_sync(set_plan, Key.shared(f"{site.name}/1"), 1)
    assert site.notes() == ["plan 2"]


def test_a_function_that_returns_after_marking_its_block_for_rollback_raises(site):
    request = RequestFactory().post("/", headers={"Idempotency-Key": "k", "User": site.name})
    key = site.landed.idempotency_key(request)
    with pytest.raises(ConfigurationError, match="marked for rollback"):
        site.landed.run_sync(lambda: transaction.set_rollback(True), key)
    assert site.landed.run_sync(lambda: 7, key) == 7
    with pytest.raises(ConfigurationError, match="one operation"):
        site.landed.run_sync(lambda: 8, site.landed.idempotency_key(request))


def test_a_missing_middleware_or_a_misplaced_decorator_is_reported(site):
    view = site.landed.once(lambda request: HttpResponse())
    with pytest.raises(ConfigurationError, match="first entry of MIDDLEWARE"):
        view(RequestFactory().post("/"))
    with pytest.raises(ConfigurationError, match="takes the request"):
        site.landed.once(lambda self, *form: None)(View(), "form")
    listed = {"landed.E007": [], "landed.W005": ["other.Middleware", "landed.django.Middleware"]}
    for id, middleware in listed.items():
        assert id not in [each.id for each in checks.run_checks(tags=["landed"])]
        with override_settings(MIDDLEWARE=middleware):
            assert id in [each.id for each in checks.run_checks(tags=["landed"])]

    from ninja import Router

    with pytest.raises(ConfigurationError, match="below the route's"):
        site.landed.once(Router().post("/")(lambda request: None))


def test_a_request_without_an_optional_key_needs_no_middleware_and_keeps_its_body(site):
    view = site.landed.once(require_key=False)(lambda request: HttpResponse(request.body))
    assert view(RequestFactory().get("/")).status_code == 200
    assert b"blue" in view(RequestFactory().post("/", {"color": "blue"})).content


def sync_only(get_response):
    return lambda request: get_response(request)  # noqa: PLW0108  # not a coroutine function


@pytest.mark.parametrize(
    ("has_key", "is_stream", "state"),
    [(True, False, "completed"), (True, True, "unknown"), (False, False, "absent")],
)
async def test_under_asgi_a_disconnect_cancels_only_a_view_without_a_key(
    site, has_key, is_stream, state
):
    from django.core.asgi import get_asgi_application

    started, resumed, ends = threading.Event(), threading.Event(), []

    @site.landed.once(require_key=False)
    async def view(request):
        started.set()
        await asyncio.to_thread(resumed.wait, 30 if has_key else 2)
        ends.append("completed")
        return StreamingHttpResponse([b"x"]) if is_stream else HttpResponse(status=201)

    site.add_view(path := f"/{site.name}", view)
    with override_settings(MIDDLEWARE=["landed.django.AsgiMiddleware", f"{__name__}.sync_only"]):
        app = get_asgi_application()
    messages = [{"type": "http.request"}, {"type": "http.disconnect"}]

    async def receive():
        if len(messages) == 1:
            await asyncio.to_thread(started.wait, 30)
            if has_key:  # after Django has cancelled the request
                asyncio.get_running_loop().call_later(0.05, resumed.set)
        return messages.pop(0)

    headers = [(b"user", site.name.encode()), *[(b"idempotency-key", b"k")] * has_key]
    await app({"type": "http", "method": "POST", "path": path, "headers": headers}, receive, None)
    resumed.set()
    status = await site.landed.key_status("k", caller=site.name)
    assert (ends, status.state) == (["completed"] * has_key, state)


@pytest.mark.parametrize("size", [300_000, 3_000_000])
def test_a_compressed_file_is_stored_for_a_client_that_has_left(site, size):
    content = random.Random(0).randbytes(size)

    @site.landed.once
    @gzip_page
    def download(request):
        return FileResponse(io.BytesIO(content))

    site.add_view(path := f"/{site.name}/file", download)
    headers = {"User": site.name, "Accept-Encoding": "gzip"}
    assert site.http.post(path, headers=headers | {"Idempotency-Key": "a"}).content == content
    headers["Idempotency-Key"] = "b"
    with site.http.stream("POST", path, headers=headers) as response:
        assert "Content-Length" not in response.headers
        next(response.iter_raw())
    retry = site.http.post(path, headers=headers)
    if size < 2**20:
        assert (retry.status_code, retry.content) == (200, content)
    else:
        assert (retry.status_code, retry.json()["code"]) == (409, "response_expired")


def test_a_retry_gets_every_cookie_of_the_view(site):
    def check_out(_request):
        response = HttpResponse(status=201)
        response.set_cookie("user", "Ann; Lee", max_age=60, httponly=True, samesite="Lax")
        response.delete_cookie("basket")
        return response

    site.add_view(f"/{site.name}", site.landed.once(check_out))
    headers = {"Idempotency-Key": "k", "User": site.name, "Cookie": "basket=3"}
    first, retry = (site.http.post(f"/{site.name}", headers=headers) for _ in range(2))
    cookies = retry.headers.get_list("set-cookie")
    assert (len(cookies), retry.headers["idempotent-replayed"]) == (2, "true")
    assert cookies == first.headers.get_list("set-cookie")


def test_once_is_rejected_in_an_atomic_request_on_sqlite(site):
    def create(_request):
        return HttpResponse(status=201)

    class Create(View):
        post = method_decorator(site.landed.once)(lambda _self, request: create(request))

    views = {
        "function": site.landed.once(create),
        "class": Create.as_view(),
        "fixed": transaction.non_atomic_requests(site.landed.once(transaction.atomic(create))),
        "repeatable": site.landed.once(on_unknown="retry")(create),
    }
    urls = types.ModuleType("urls")
    urls.urlpatterns = [path(name, view) for name, view in views.items()]
    with (
        patch.dict(connection.settings_dict, ATOMIC_REQUESTS=True),
        override_settings(ROOT_URLCONF=urls),
    ):
        errors = [each for each in checks.run_checks(tags=["landed"]) if each.id == "landed.E008"]
        statuses = [
            site.http.post(
                f"/{name}", headers={"Idempotency-Key": name, "User": site.name}
            ).status_code
            for name in views
        ]
    expected = (2, [500, 500, 201, 201]) if connection.vendor == "sqlite" else (0, [201] * 4)
    assert (len(errors), statuses) == expected
    assert not errors or errors[1].msg.startswith("Create has")
