"""How an application's ``auth`` function is called, and which of its results grant access."""

import asyncio
import threading
from types import SimpleNamespace
from typing import Annotated

import httpx
import pytest
from fastapi import Depends, FastAPI, Request
from flask import Flask
from sqlalchemy import create_engine

from landed import ConfigurationError, Landed, Operator
from landed.fastapi import install
from landed.flask import init_app


@pytest.fixture
def landed(tmp_path):
    return Landed("shop", create_engine(f"sqlite:///{tmp_path}/shop.db"))


def test_a_synchronous_auth_function_runs_outside_the_event_loop_thread(landed):
    threads = []

    def staff(request: "Unresolved"):  # noqa: F821, UP037  # as under TYPE_CHECKING
        threads.append(threading.current_thread())

    app = FastAPI()
    landed.metrics_collector()  # enables /landed
    install(landed, app, auth=staff)
    client = httpx.AsyncClient(transport=httpx.ASGITransport(app))
    assert asyncio.run(client.get("http://shop/landed/")).status_code == 403
    (thread,) = threads
    assert thread is not threading.current_thread()


@pytest.mark.parametrize("framework", ["fastapi", "flask"])
def test_the_auth_function_is_not_called_for_static_files(landed, framework):
    calls = []
    landed.metrics_collector()  # enables /landed
    if framework == "flask":
        init_app(landed, app := Flask("shop"), auth=lambda: calls.append(1))
        get = app.test_client().get
    else:
        install(landed, app := FastAPI(), auth=lambda request: calls.append(1))
        client = httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://shop")

        def get(path):
            return asyncio.run(client.get(path))

    def statuses(*paths):
        return [get(f"/landed/{path}").status_code for path in paths]

    assert statuses("static/landed.css", "static/parts.js", "static/mark.svg") == [200] * 3
    assert statuses("static/%2e%2e/static/parts.js", "static/missing.js") == [404] * 2
    assert statuses("static/%00.js", f"static/{'語' * 90}.js") == [404] * 2
    assert calls == []
    assert statuses("", "static/index.html", "api/incidents", "api/activity/x.js") == [403] * 4
    assert len(calls) == 4


def annotated(user: "Annotated[object, Depends(object)]"): ...  # noqa: UP037
def default(request: Request, db=Depends(object)): ...


@pytest.mark.parametrize("auth", [annotated, default])
def test_an_auth_function_that_uses_fastapi_depends_is_rejected(landed, auth):
    with pytest.raises(ConfigurationError, match=f"auth={auth.__name__} uses Depends"):
        install(landed, FastAPI(), auth=auth)
    with pytest.raises(ConfigurationError, match=f"auth={auth.__name__} uses Depends"):
        landed.asgi(auth=auth)


def sender(landed, framework, auth):
    """Return a function that sends a request to a dashboard that is protected by ``auth()``."""
    landed.metrics_collector()  # enables /landed
    if framework == "flask":
        init_app(landed, app := Flask("shop"), auth=auth)
        return lambda method, path: app.test_client().open(f"/landed/{path}", method=method)
    install(landed, app := FastAPI(), auth=lambda request: auth(), worker=False)
    client = httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://shop")
    return lambda method, path: asyncio.run(client.request(method, f"/landed/{path}"))


@pytest.mark.parametrize("framework", ["fastapi", "flask"])
def test_only_an_operator_opens_the_dashboard(landed, framework, caplog):
    results = [
        *(None, False, True, "ann", "<h1>Please log in</h1>", ("denied", 403), Operator),
        SimpleNamespace(name="ann", email="ann@example.org", is_authenticated=True),
        Operator("ann"),
    ]
    send = sender(landed, framework, iter(results).__next__)
    assert [send("GET", "").status_code for _ in results] == [403] * 8 + [200]
    assert "auth returned a str. Return Operator(user.email)" in caplog.text
    assert "NoneType" not in caplog.text


@pytest.mark.parametrize("name", [None, "", " ", 7])
def test_an_operator_needs_a_name(name):
    with pytest.raises(ValueError, match="or None to deny"):
        Operator(name)


@pytest.mark.parametrize("framework", ["fastapi", "flask"])
@pytest.mark.parametrize("path", ["", "api/incidents", "api/cards"])
def test_the_dashboard_rejects_methods_that_a_login_check_may_let_through(landed, framework, path):
    send = sender(landed, framework, lambda: Operator("ann"))
    methods = ("OPTIONS", "PUT", "PATCH", "DELETE", "TRACE")
    assert {send(method, path).status_code for method in methods} == {405}


@pytest.mark.real_loop
async def test_each_asgi_mount_applies_its_own_dashboard_access_rules(tmp_path):
    """A public port must not serve the dashboard of an internal one."""
    engine = create_engine(f"sqlite:///{tmp_path}/shop.db")
    landed = Landed("shop", engine, caller="anonymous")
    mounts = [
        landed.asgi(only="webhooks"),
        landed.asgi(),
        landed.asgi(auth=lambda _: Operator("ann")),
    ]
    statuses = []
    for mount in mounts:
        transport = httpx.ASGITransport(mount)
        async with httpx.AsyncClient(transport=transport, base_url="http://shop") as client:
            statuses.append((await client.get("/activity")).status_code)
    await landed.close()
    engine.dispose()
    assert statuses == [404, 403, 200]
