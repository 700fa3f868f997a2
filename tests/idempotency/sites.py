"""One way to add a route and send it a request, for each framework.

Django's settings are global, so its sites work only in a process that has called ``configure_django``.
"""

import asyncio
import json
import types
import uuid
from collections.abc import Callable
from contextlib import ExitStack
from typing import Annotated, Any, NamedTuple

import fastapi
import flask
import httpx
import sqlalchemy as sa
from fastapi.testclient import TestClient
from flask_sqlalchemy import SQLAlchemy
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import sessionmaker

from landed import Landed
from landed.fastapi import install
from landed.flask import init_app

METHODS = ["GET", "POST", "PUT"]


class Reply(NamedTuple):
    """A route's response. A body that is an iterator is streamed."""

    body: Any = b""
    status: int = 201
    headers: dict[str, str] | None = None


class Incoming(NamedTuple):
    """What a route sees of its request."""

    body: bytes
    release: Callable[[], None]
    take_key: Callable[[], Any]


def allow_leaving(app):
    """Return an ASGI application whose client disconnects if its request has the header ``Leave``.

    With ``early``, that follows the request's body. With ``late``, it follows the first part of the response's.
    """

    async def serve(scope, receive, send):
        when = dict(scope.get("headers", ())).get(b"leave")
        if when is None:
            return await app(scope, receive, send)
        has_left, messages = asyncio.Event(), [{"type": "http.request"}]

        async def receive_until_left():
            if messages:
                if when == b"early":
                    has_left.set()
                return messages.pop()
            await has_left.wait()
            return {"type": "http.disconnect"}

        async def discard(message):
            if message["type"] == "http.response.body":
                has_left.set()
            await asyncio.sleep(0)

        return await app(scope, receive_until_left, discard)

    return serve


class Site:
    """An application with a new ``Landed``. The header ``User`` names the caller."""

    has_forms = True

    def __init__(self, url: sa.URL, stack: ExitStack, *, is_async: bool, **options: Any) -> None:
        self.url, self.is_async, self.stack = url, is_async, stack
        self.observer = sa.create_engine(url, poolclass=sa.NullPool, isolation_level="AUTOCOMMIT")
        self.name = uuid.uuid4().hex
        self.query("CREATE TABLE IF NOT EXISTS notes (site TEXT, text TEXT)")
        self.create(options)

    def create(self, options: dict[str, Any]) -> None:
        """Set ``landed`` and ``http``."""
        raise NotImplementedError

    def add_route(self, path: str, handle: Callable, decorate: Callable) -> None:
        raise NotImplementedError

    def add_run(self, path: str, function: Callable, **options: Any) -> None:
        raise NotImplementedError

    def once(
        self,
        handle: Callable[[Incoming], Reply],
        above: Callable = lambda view: view,
        **options: Any,
    ) -> Callable[..., httpx.Response]:
        """Add a route with ``@landed.once``, and return a function that sends it a request."""
        once = self.landed.once(**options)
        self.add_route(path := f"/{uuid.uuid4().hex}", handle, lambda view: above(once(view)))
        return self._sender(path)

    def run(self, function: Callable[[Any], Any], **options: Any) -> Callable[..., httpx.Response]:
        """Add a route that responds with ``landed.run`` of ``function(db)``. ``db`` is ``None`` in Django."""
        self.add_run(path := f"/{uuid.uuid4().hex}", function, **options)
        return self._sender(path)

    def _sender(self, path: str) -> Callable[..., httpx.Response]:
        def send(key="k", *, user="ann", method="POST", headers=(), leaves="", **request):
            """``leaves`` is a value of the header of ``allow_leaving``."""
            given = {"Idempotency-Key": key, "User": user and f"{user}-{self.name}"}
            pairs = [
                *((name, value) for name, value in given.items() if value is not None),
                *headers,
            ]
            if not leaves:
                return self.http.request(method, path, headers=pairs, **request)
            # A WSGI application learns of a disconnect only when the server closes its body.
            with self.http.stream(method, path, headers=[*pairs, ("Leave", leaves)]) as response:
                next(response.iter_raw(), None)
            return None

        return send

    def write(self, db: Any, text: str) -> None:
        """Insert a note in the transaction of a function for ``run``."""
        db.execute(sa.text(f"INSERT INTO notes VALUES ('{self.name}', '{text}')"))

    def notes(self) -> list[str]:
        return [
            text for (text,) in self.query(f"SELECT text FROM notes WHERE site = '{self.name}'")
        ]

    def query(self, statement: str) -> list:
        with self.observer.connect() as conn:
            result = conn.exec_driver_sql(statement)
            return list(result) if result.returns_rows else []


class FastApiSite(Site):
    has_forms = False

    def create(self, options):
        driver = "postgresql+asyncpg" if self.url.host or self.url.query else "sqlite+aiosqlite"
        engine = sa.create_engine(self.url)
        self.stack.callback(engine.dispose)
        self.sessions = sessionmaker(engine)
        if self.is_async:
            engine = create_async_engine(self.url.set(drivername=driver), poolclass=sa.NullPool)
            self.sessions = async_sessionmaker(engine)

        async def caller(user: Annotated[str | None, fastapi.Header()] = None):
            return user

        self.landed, self.app = (
            Landed("shop", self.sessions, caller=caller, **options),
            fastapi.FastAPI(),
        )
        install(self.landed, self.app)
        self.http = self.stack.enter_context(
            TestClient(allow_leaving(self.app), raise_server_exceptions=False)
        )
        self.stack.callback(self.landed.close_sync)

    def add_route(self, path, handle, decorate):
        async def read_body(request: fastapi.Request):
            return await request.body()

        def route(request: fastapi.Request, body: Annotated[bytes, fastapi.Depends(read_body)]):
            reply = handle(Incoming(body, lambda: self.landed.release_key(request), NotImplemented))
            is_whole = isinstance(reply.body, bytes)
            return (fastapi.Response if is_whole else fastapi.responses.StreamingResponse)(*reply)

        async def async_route(
            request: fastapi.Request, body: Annotated[bytes, fastapi.Depends(read_body)]
        ):
            return await asyncio.to_thread(route, request, body)

        self.app.add_api_route(
            path, decorate(async_route if self.is_async else route), methods=METHODS
        )

    def add_run(self, path, function, **options):
        def route(key=self.landed.idempotency_key(**options)):
            with self.sessions() as db:
                return self.landed.run_sync(function, key, db)

        async def awaited(db):
            return await db.run_sync(function)

        async def async_route(key=self.landed.idempotency_key(**options)):
            async with self.sessions() as db:
                return await self.landed.run(awaited, key, db)

        self.app.add_api_route(path, async_route if self.is_async else route, methods=METHODS)


class FlaskSite(Site):
    def create(self, options):
        self.db, self.app = SQLAlchemy(), flask.Flask("shop")
        self.app.config["SQLALCHEMY_DATABASE_URI"] = self.url
        self.landed = Landed(
            "shop", self.db, caller=lambda: flask.request.headers.get("User"), **options
        )
        self.db.init_app(self.app)
        init_app(self.landed, self.app)
        with self.app.app_context():
            self.stack.callback(self.db.engine.dispose)
        self.stack.callback(self.landed.close_sync)
        self.http = httpx.Client(transport=httpx.WSGITransport(self.app), base_url="http://shop")

    def add_route(self, path, handle, decorate):
        def view():
            landed = self.landed
            incoming = Incoming(
                flask.request.get_data(), landed.release_key, landed.idempotency_key
            )
            return flask.Response(*handle(incoming))

        async def async_view():
            return view()

        self.app.add_url_rule(
            path, path, decorate(async_view if self.is_async else view), methods=METHODS
        )

    def add_run(self, path, function, **options):
        def view():
            key = self.landed.idempotency_key(**options)
            return flask.jsonify(self.landed.run_sync(function, key, self.db.session))

        self.app.add_url_rule(path, path, view, methods=METHODS)


def configure_django(url: sa.URL, *middleware: str, entry: str = "Middleware") -> list:
    """Configure Django on a database, create Landed's tables, and return the list of URL patterns."""
    import django
    from django.conf import settings
    from django.core.management import call_command
    from django.db import connection

    database = {"ENGINE": f"django.db.backends.{url.get_backend_name()}", "NAME": url.database}
    if url.get_backend_name() == "sqlite":
        database |= {
            "ENGINE": "django.db.backends.sqlite3",
            "OPTIONS": {"transaction_mode": "IMMEDIATE"},
        }
    else:
        database |= {"HOST": url.host or url.query["host"], "PORT": url.port, "USER": url.username}
    urls = types.ModuleType("urls")
    urls.urlpatterns = []
    settings.configure(
        DATABASES={"default": database},
        INSTALLED_APPS=["landed.django"],
        ROOT_URLCONF=urls,
        ALLOWED_HOSTS=["*"],
        SECRET_KEY="test",
        LOGGING_CONFIG=None,
        MIDDLEWARE=[f"landed.django.{entry}", *middleware],
        TEMPLATES=[{"BACKEND": "django.template.backends.django.DjangoTemplates"}],
        REST_FRAMEWORK={"DEFAULT_AUTHENTICATION_CLASSES": [], "UNAUTHENTICATED_USER": None},
    )
    django.setup()
    call_command("migrate", verbosity=0)
    connection.close()
    return urls.urlpatterns


class DjangoSite(Site):
    """A function view. With ``is_async``, an async one under ASGI."""

    def create(self, options):
        from django.core.asgi import get_asgi_application
        from django.core.wsgi import get_wsgi_application

        self.landed = Landed("shop", caller=lambda request: request.headers.get("User"), **options)
        self.stack.callback(self.landed.close_sync)
        self.http = httpx.Client(
            transport=httpx.WSGITransport(get_wsgi_application()), base_url="http://shop"
        )
        if self.is_async:
            self.http = TestClient(
                allow_leaving(get_asgi_application()), raise_server_exceptions=False
            )

    def add_view(self, path, view):
        from django import urls

        urls.get_resolver().url_patterns.append(urls.path(path[1:], view))

    def respond(self, request, handle):
        from django.http import HttpResponse, StreamingHttpResponse

        landed = self.landed
        body = b"" if request.content_type.startswith("multipart") else request.body
        reply = handle(
            Incoming(
                body, lambda: landed.release_key(request), lambda: landed.idempotency_key(request)
            )
        )
        content = reply.body
        is_file = "Content-Length" in (reply.headers or ())  # `FileResponse` is synchronous
        if self.is_async and not isinstance(content, bytes) and not is_file:
            content = _iterate(content)
        kind = HttpResponse if isinstance(content, bytes) else StreamingHttpResponse
        return kind(content, status=reply.status, headers=reply.headers)

    def add_route(self, path, handle, decorate):
        from asgiref.sync import sync_to_async

        def view(request):
            return self.respond(request, handle)

        async def async_view(request):
            return await sync_to_async(view)(request)

        self.add_view(path, decorate(async_view if self.is_async else view))

    def add_run(self, path, function, **options):
        from asgiref.sync import sync_to_async
        from django.http import HttpResponse

        def view(request):
            value = self.landed.run_sync(
                function, self.landed.idempotency_key(request, **options), None
            )
            return HttpResponse(json.dumps(value))

        async def async_view(request):
            key = await sync_to_async(self.landed.idempotency_key)(request, **options)
            return HttpResponse(json.dumps(await self.landed.run(function, key, None)))

        self.add_view(path, async_view if self.is_async else view)

    def write(self, db, text):
        from django.db import connection

        connection.cursor().execute("INSERT INTO notes VALUES (%s, %s)", [self.name, text])


class DrfSite(DjangoSite):
    def add_route(self, path, handle, decorate):
        from django.utils.decorators import method_decorator
        from rest_framework.views import APIView

        @method_decorator(decorate, name="get")
        @method_decorator(decorate, name="post")
        @method_decorator(decorate, name="put")
        class View(APIView):
            get = post = put = lambda _, request: self.respond(request, handle)

        self.add_view(path, View.as_view())


class NinjaSite(DjangoSite):
    def add_route(self, path, handle, decorate):
        from ninja import NinjaAPI

        def operation(request):
            return self.respond(request, handle)

        api = NinjaAPI(urls_namespace=path[1:])
        api.api_operation(METHODS, path)(decorate(operation))
        self.add_view("/", api.urls)


async def _iterate(chunks):
    for chunk in chunks:
        yield chunk
