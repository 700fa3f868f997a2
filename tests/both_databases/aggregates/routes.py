"""The same route in each framework, and its checks. Django's settings need a process of their own."""

import asyncio
import io
import json
import sys
from collections.abc import Callable
from dataclasses import asdict
from typing import Annotated, Any
from uuid import uuid4

from landed import Key, Landed, Tenants
from landed.aggregates import Store
from landed.fastapi import install
from landed.flask import init_app
from tests.both_databases.aggregates.shop import Card, evolve_card, issue, redeem

Send = Callable[[str, dict[str, str], str, dict[str, Any]], tuple[int, bytes]]
"""Takes a path, headers, the kind of body and its fields. Returns the status and the body."""
urlpatterns: list[Any] = []


class Service:
    """An application whose route does what the last part of its path says."""

    def __init__(self, caller: Callable[..., object], log: str) -> None:
        tenants = Tenants(current=lambda: None, activate=lambda _tenant: (yield))
        self.landed = Landed("shop", caller=caller, tenants=tenants)
        self.store = Store(self.landed, log)
        self.cards = self.store.aggregate("card", Card(), evolve_card)
        self.bonus = 0
        self.generated: list[str] = []

    def _plan(self, action: str, cents: Any, key: Key) -> list[tuple[Any, ...]]:
        id: Any = "c"
        if action == "uuid4":
            self.generated.append(id := str(uuid4()))
        elif action == "new_id":
            id = self.store.new_id(key)
        call = (self.cards[id], redeem if action == "redeem" else issue, int(cents) + self.bonus)
        return [call] * (2 if action == "twice" else 1)

    def run_sync(self, tenant: str, action: str, cents: Any, key: Key) -> dict[str, Any]:
        with self.landed.for_tenant(tenant):
            done = [
                self.store.execute_sync(*one, key=key) for one in self._plan(action, cents, key)
            ]
        return {"id": done[0].id, **asdict(done[0].state)}

    async def run(self, tenant: str, action: str, cents: Any, key: Key) -> dict[str, Any]:
        with self.landed.for_tenant(tenant):
            done = [
                await self.store.execute(*one, key=key) for one in self._plan(action, cents, key)
            ]
        return {"id": done[0].id, **asdict(done[0].state)}


def as_upload(fields: dict[str, Any]) -> dict[str, Any]:
    file = io.BytesIO(str(fields["cents"]).encode())
    file.name = "cents.txt"
    return {**fields, "cents": file}


def with_fastapi(style: str, log: str) -> tuple[Service, Send]:
    from fastapi import Body, Depends, FastAPI, Form, Header, UploadFile
    from fastapi.testclient import TestClient

    def user(x_user: Annotated[str | None, Header()] = None) -> str | None:
        return x_user

    def from_json(cents: Annotated[int, Body(embed=True)]) -> int:
        return cents

    def from_form(cents: Annotated[int, Form()]) -> int:
        return cents

    def from_upload(cents: UploadFile) -> int:
        return int(cents.file.read())

    service, app = Service(user, log), FastAPI()
    install(service.landed, app)
    for kind, read in {"json": from_json, "form": from_form, "upload": from_upload}.items():
        cents, key = Depends(read), service.landed.idempotency_key()

        def blocking(tenant: str, action: str, cents: int = cents, key: Key = key):
            return service.run_sync(tenant, action, cents, key)

        async def awaiting(
            tenant: str, action: str, cents: Annotated[int, cents], key: Annotated[Key, key]
        ):
            return await service.run(tenant, action, cents, key)

        app.post(f"/{kind}/{{tenant}}/{{action}}")(awaiting if style == "async" else blocking)
    for route in app.openapi()["paths"].values():
        documented = {one["name"].lower(): one["required"] for one in route["post"]["parameters"]}
        assert documented["idempotency-key"], documented

    def send(path, headers, kind, fields):
        body = {"json": {"json": fields}, "form": {"data": fields}}.get(kind)
        client = TestClient(app, raise_server_exceptions=False)
        response = client.post(path, headers=headers, **body or {"files": as_upload(fields)})
        return response.status_code, response.content

    return service, send


def with_flask(_style: str, log: str) -> tuple[Service, Send]:
    from flask import Flask, request

    service, app = Service(lambda: request.headers.get("x-user"), log), Flask(__name__)
    init_app(service.landed, app)

    @app.post("/<kind>/<tenant>/<action>")
    def view(kind: str, tenant: str, action: str):
        key = service.landed.idempotency_key()
        fields = request.json if kind == "json" else request.form
        cents = request.files["cents"].read() if kind == "upload" else fields["cents"]
        return service.run_sync(tenant, action, cents, key)

    def send(path, headers, kind, fields):
        body = {"json": {"json": fields}, "form": {"data": fields}}.get(kind)
        response = app.test_client().post(
            path, headers=headers, **body or {"data": as_upload(fields)}
        )
        return response.status_code, response.data

    return service, send


def with_django(style: str, log: str) -> tuple[Service, Send]:
    from urllib.parse import urlencode

    import django
    from asgiref.sync import sync_to_async
    from django.conf import settings
    from django.http import JsonResponse
    from django.test import Client
    from django.urls import path

    settings.configure(
        ROOT_URLCONF=__name__,
        ALLOWED_HOSTS=["*"],
        MIDDLEWARE=["landed.django.Middleware"],
        REST_FRAMEWORK={"UNAUTHENTICATED_USER": None, "DEFAULT_AUTHENTICATION_CLASSES": []},
    )
    django.setup()
    from rest_framework.decorators import api_view

    service = Service(lambda request: request.headers.get("x-user"), log)

    def read(request, kind: str) -> Any:
        if kind == "upload":
            return request.FILES["cents"].read()
        return (json.loads(request.body) if kind == "json" else request.POST)["cents"]

    def blocking(request, kind, tenant, action):
        key = service.landed.idempotency_key(request)
        return JsonResponse(service.run_sync(tenant, action, read(request, kind), key))

    async def awaiting(request, kind, tenant, action):
        key = await sync_to_async(service.landed.idempotency_key)(request)
        return JsonResponse(await service.run(tenant, action, read(request, kind), key))

    @api_view(["POST"])
    def in_drf(request, kind, tenant, action):
        cents = request.data["cents"]  # a view usually validates its input first
        key = service.landed.idempotency_key(request)
        cents = cents.read() if kind == "upload" else cents
        return JsonResponse(service.run_sync(tenant, action, cents, key))

    view = {"sync": blocking, "async": awaiting, "drf": in_drf}[style]
    urlpatterns.append(path("<kind>/<tenant>/<action>", view))

    def send(path, headers, kind, fields):
        body = {
            "json": (fields, "application/json"),
            "form": (urlencode(fields), "application/x-www-form-urlencoded"),
            "upload": (as_upload(fields),),
        }[kind]
        response = Client(raise_request_exception=False).post(path, *body, headers=headers)
        return response.status_code, response.content

    return service, send


def check(service: Service, send: Send, kind: str, *, has_hidden_field: bool) -> None:
    def post(key, cents=5, action="issue", *, user="ann", tenant="a", field="cents", **fields):
        """Return the status, and the problem's code or one field of the response."""
        headers = {"idempotency-key": key and f"{kind}-{key}", "x-user": user}
        headers = {name: value for name, value in headers.items() if value}
        path = f"/{kind}/{kind}-{tenant}/{action}"
        status, body = send(path, headers, kind, {"cents": cents, **fields})
        document = json.loads(body) if body.startswith(b"{") else {}
        return status, document.get("code", document.get(field))

    def expect(what: str, found: object, *expected: object) -> None:
        assert found == expected, f"{what}, with a {kind} body: {found}"

    expect("the first request", post("1"), 200, 5)
    expect("a rejection", post("2", 8, "redeem"), 409, "too_little")
    expect("another caller", post("1", user="bob"), 200, 10)
    expect("another tenant", post("1", 7, tenant="b"), 200, 7)
    expect("a retry", post("1"), 200, 5)
    expect("the retry of a rejection", post("2", 8, "redeem"), 409, "too_little")
    expect("another body", post("1", 6), 422, "idempotency_key_reused")
    expect("no key", post(None)[:1], 400)
    expect("no caller", post("3", user=None), 401, "unauthenticated")
    service.bonus = 1
    expect("a retry after a release that passes other arguments", post("1"), 200, 5)
    service.bonus = 0

    created = post("4", action="new_id", field="id")
    expect("a retry with new_id", post("4", action="new_id", field="id"), 200, created[1])
    expect("a random id", post("5", action="uuid4"), 200, 5)
    expect("a retry with another id", post("5", action="uuid4"), 500, "result_unavailable")
    with service.landed.for_tenant(f"{kind}-a"):
        assert service.store.load_sync(service.cards[service.generated[-1]]).version == 0

    expect("two commands with one key", post("6", action="twice"), 500, None)
    expect("the first of those two commands", post("7"), 200, 20)
    if has_hidden_field:
        for _ in range(2):
            expect("a hidden field", post(None, idempotency_key=f"{kind}-{'8' * 32}"), 200, 25)


def main(framework: str, style: str, log: str) -> None:
    create = {"fastapi": with_fastapi, "flask": with_flask, "django": with_django}[framework]
    service, send = create(style, log)
    if log == "memory:":
        for kind in ("json", "form", "upload"):
            check(service, send, kind, has_hidden_field=framework != "fastapi" and kind != "json")
    else:
        headers = {"idempotency-key": "1", "x-user": "ann"}
        status, body = send("/json/a/issue", headers, "json", {"cents": 5})
        assert (status, b"temporarily_unavailable" in body) == (503, True), body
    asyncio.run(service.landed.close())


if __name__ == "__main__":
    main(*sys.argv[1:])
