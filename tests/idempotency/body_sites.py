"""One application for each framework, behind a server whose connection a test controls.

Each has these routes, and counts their starts:

- ``/raw`` has ``once``, and responds with the digest of the stream that it reads.
- ``/form`` has ``once``, and responds with the sizes of the uploaded files.
- ``/lazy`` has ``once``, and reads the body only while its response is sent.
- ``/deny`` has ``once``, and responds with 403 without reading.
- ``/run`` takes the key for ``run``.
- ``/inside`` reads the body in the function of ``run``, and ``/after`` after it. Both respond with its digest.
- ``/head`` has ``once``, and reads only the first 5 MiB.
- ``/landed/sms`` receives webhooks whose bodies are not signed.

The header ``Before`` selects what a middleware does first: ``read`` the body, ``parse`` the form,
or ``gunzip`` it. In Django, it can also ``stop`` parsing, ``rewrite`` the body to a shorter one, ``bypass``
Django's stream, or ``inflate`` the body as Sentry's middleware did. In FastAPI, it can ``keep`` a request
of its own, which the route then reads, or ``pump`` the body into a queue.
"""

import asyncio
import gzip
import hashlib
import io
import sys
import types
from collections import Counter
from collections.abc import Iterable
from contextlib import ExitStack
from functools import cache
from typing import Annotated, Literal, NamedTuple

import fastapi
import flask
import sqlalchemy as sa
from fastapi.responses import PlainTextResponse
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import sessionmaker
from starlette.requests import ClientDisconnect

from landed import Landed
from landed.fastapi import install
from landed.flask import init_app
from landed.providers import Webhook

CHUNK_BYTES = 64 * 1024
HEAD_BYTES = 5 * 1024 * 1024
End = Literal["closed", "reset", "garbage"]


class Response(NamedTuple):
    status: int | None
    """``None`` if the application sent no response to a client that had left."""
    body: bytes
    bytes_read: int
    """How much of the request the application had read when its response began."""


class Connection:
    """A request's body as gunicorn supplies it. It ends early without an error, unless it is reset."""

    def __init__(self, body: bytes, end: End, chunk_bytes: int) -> None:
        self._body, self._end, self._chunk_bytes = io.BytesIO(body), end, chunk_bytes
        self.readline = self._body.readline
        self.tell = self._body.tell

    def read(self, size: int | None = -1) -> bytes:
        chunk = self._body.read(size)
        if not chunk and size and self._end != "closed":
            # gunicorn raises the second kind for a broken trailer.
            raise ConnectionResetError if self._end == "reset" else Exception
        return chunk

    def read_packet(self) -> bytes:
        return self._body.read(self._chunk_bytes)


def digest(chunks: Iterable[bytes]) -> bytes:
    content = hashlib.sha256()
    for chunk in chunks:
        content.update(chunk)
    return content.hexdigest().encode()


def digest_stream(stream) -> bytes:
    return digest(iter(lambda: stream.read(CHUNK_BYTES), b""))


def read_head(stream) -> bytes:
    for _ in range(HEAD_BYTES // CHUNK_BYTES):
        stream.read(CHUNK_BYTES)
    return b"head"


def create_landed(*sessions) -> tuple[Landed, list[bytes]]:
    """Return an application, and the list of the bodies that reach its webhook's ``verify``."""
    landed, verified = Landed("shop", *sessions, caller="anonymous"), []

    def verify(_headers, body):
        verified.append(body)
        return True

    landed.webhooks(Webhook("sms", verify=verify, read=lambda *_: ("1", "sent")), ignore=["sent"])
    return landed, verified


_create_landed_once = cache(create_landed)


class BodySite:
    is_asgi = False
    is_writing = False
    """Whether each route commits a write when it starts."""

    def __init__(self, url: sa.URL, stack: ExitStack, *, limit: int | None = None) -> None:
        self.url, self.stack, self.limit = url, stack, limit
        self.starts = 0
        self.engine = sa.create_engine(url, poolclass=sa.NullPool)
        self.app = self.create()
        self._earlier_rejections = Counter()
        self._earlier_rejections = self.count_rejections()

    def count_rejections(self) -> Counter[str]:
        """Return how many webhooks the metrics report as rejected by this site, for each reason."""
        self.landed.close_sync()  # stores the counters
        counts = {
            sample.labels["reason"]: int(sample.value)
            for family in self.landed.metrics_collector().collect()
            for sample in family.samples
            if sample.name == "landed_rejected_deliveries_total"
        }
        return Counter(counts) - self._earlier_rejections

    def create(self):
        raise NotImplementedError

    def adopt(self, landed: Landed, verified: list[bytes]) -> Landed:
        self.landed, self.verified = landed, verified
        self.stack.callback(landed.close_sync)
        return landed

    def start(self, *_db) -> int:
        self.starts += 1
        if self.is_writing:
            self.write("DELETE FROM landed_migrations WHERE false")
        return self.starts

    def write(self, statement: str) -> None:
        with self.engine.begin() as conn:
            conn.exec_driver_sql(statement)

    def send(
        self,
        path: str,
        body: bytes,
        headers: dict[str, str | None] | None = None,
        *,
        size: int | None = None,
        end: End = "closed",
        chunk_bytes: int = CHUNK_BYTES,
        environ: dict | None = None,
    ) -> Response:
        """Declare the whole body, and send ``size`` bytes of it. ``None`` removes a header."""
        defaults = {"host": "shop", "idempotency-key": "k", "content-length": str(len(body))}
        lines = {name: value for name, value in (defaults | (headers or {})).items() if value}
        is_whole = size is None and end == "closed"
        connection = Connection(body if size is None else body[:size], end, chunk_bytes)
        if self.is_asgi:
            return asyncio.run(self._call_asgi(path, lines, connection, len(body), is_whole))
        return self._call_wsgi(path, lines, connection, environ or {})

    def _call_wsgi(self, path, lines, connection, overrides) -> Response:
        environ = {
            "REQUEST_METHOD": "POST",
            "PATH_INFO": path,
            "SERVER_NAME": "shop",
            "SERVER_PORT": "80",
            "SERVER_SOFTWARE": "tests/1.0",  # servers name the package of their stream here
            "SERVER_PROTOCOL": "HTTP/1.1",
            "wsgi.url_scheme": "http",
            "wsgi.errors": sys.stderr,
            "wsgi.input": connection,
            "wsgi.input_terminated": True,
        }
        for name, value in lines.items():
            prefix = "" if name in ("content-type", "content-length") else "HTTP_"
            environ[prefix + name.upper().replace("-", "_")] = value
        environ = {name: value for name, value in (environ | overrides).items() if value}
        heads = []
        chunks = self.app(environ, lambda status, *_: heads.append((status, connection.tell())))
        try:
            content = b"".join(chunks)
        finally:
            getattr(chunks, "close", int)()
        return Response(int(heads[-1][0][:3]), content, heads[-1][1])

    async def _call_asgi(self, path, lines, connection, length, is_whole) -> Response:
        headers = [(name.encode(), value.encode()) for name, value in lines.items()]
        scope = {"type": "http", "method": "POST", "path": path, "query_string": b""}
        status, content, bytes_read, has_ended = None, b"", 0, False

        async def receive():
            nonlocal has_ended
            await asyncio.sleep(0)  # lets other tasks run, as a network does
            if has_ended:
                await asyncio.Event().wait()
            packet = connection.read_packet()
            if not packet and not is_whole:
                return {"type": "http.disconnect"}
            has_ended = is_whole and connection.tell() == length
            return {"type": "http.request", "body": packet, "more_body": not has_ended}

        async def send(message):
            nonlocal status, content, bytes_read
            if message["type"] == "http.response.start":
                status, bytes_read = message["status"], connection.tell()
            content += message.get("body", b"")

        await self.app(scope | {"headers": headers}, receive, send)
        return Response(status, content, bytes_read)


class FlaskBodySite(BodySite):
    def create(self):
        app, sessions, request = flask.Flask("shop"), sessionmaker(self.engine), flask.request
        app.config["MAX_CONTENT_LENGTH"] = self.limit
        landed = self.adopt(*create_landed(sessions))
        init_app(landed, app)

        @app.url_value_preprocessor
        def before(*_):
            if request.headers.get("before") == "read":
                request.get_data()
            elif request.headers.get("before") == "parse":
                _ = request.form

        def read():
            if request.headers.get("before") == "read":
                return digest([request.get_data()])
            return digest_stream(request.stream)

        def lazy():
            stream = request.stream
            return flask.Response(digest_stream(stream) for _ in "1")

        views = {
            "raw": read,
            "form": lambda: repr([file.seek(0, io.SEEK_END) for file in request.files.values()]),
            "lazy": lazy,
            "deny": lambda: flask.abort(403),
            "head": lambda: read_head(request.stream),
        }
        for name, respond in views.items():
            view = landed.once(lambda respond=respond: self.start() and respond())
            app.add_url_rule(f"/{name}", name, view, methods=["POST"])
        app.add_url_rule("/plain", "plain", read, methods=["POST"])

        @app.post("/run")
        def run():
            with sessions() as db:
                return str(landed.run_sync(self.start, landed.idempotency_key(), db))

        @app.post("/inside")
        def inside():
            def save(_db) -> str:
                return self.start() and read().decode()

            with sessions() as db:
                return landed.run_sync(save, landed.idempotency_key(), db)

        app.add_url_rule("/after", "after", lambda: run() and read(), methods=["POST"])

        def gunzip(environ, start_response):
            if environ.get("HTTP_BEFORE") == "gunzip":
                environ["wsgi.input"] = gzip.GzipFile(fileobj=environ["wsgi.input"], mode="rb")
            return app(environ, start_response)

        return gunzip


class FastApiBodySite(BodySite):
    is_asgi = True

    def create(self):
        app, sessions = fastapi.FastAPI(), sessionmaker(self.engine)
        landed = self.adopt(*create_landed(sessions))

        async def before(request: fastapi.Request):
            if request.headers.get("before") == "read":
                await request.body()

        @app.post("/plain")
        async def plain(request: fastapi.Request):
            content = hashlib.sha256()
            is_kept = request.headers.get("before") == "keep"
            async for chunk in (request.scope["kept"] if is_kept else request).stream():
                content.update(chunk)
            return PlainTextResponse(content.hexdigest())

        @app.post("/raw", dependencies=[fastapi.Depends(before)])
        @landed.once
        async def raw(request: fastapi.Request):
            return self.start() and await plain(request)

        @app.post("/form")
        @landed.once
        async def form(photo: fastapi.UploadFile):
            return self.start() and PlainTextResponse(repr([photo.size]))

        @app.post("/deny")
        @landed.once
        async def deny():
            return self.start() and PlainTextResponse("", 403)

        @app.post("/run")
        def run(key: Annotated[object, landed.idempotency_key()]):
            with sessions() as db:
                return landed.run_sync(self.start, key, db)

        @app.post("/head")
        @landed.once
        async def head(request: fastapi.Request):
            self.start()
            size, chunks = 0, request.stream()
            while size < HEAD_BYTES:
                size += len(await anext(chunks))
            await chunks.aclose()
            return PlainTextResponse("head")

        @app.post("/inside")
        async def inside(
            request: fastapi.Request, key: Annotated[object, landed.idempotency_key()]
        ):
            async def save(_db) -> str:
                return self.start() and (await plain(request)).body.decode()

            url = self.url.set(drivername="sqlite+aiosqlite")
            async with AsyncSession(create_async_engine(url, poolclass=sa.NullPool)) as db:
                return PlainTextResponse(await landed.run(save, key, db))

        @app.post("/after", dependencies=[fastapi.Depends(run)])
        async def after(request: fastapi.Request):
            return await plain(request)

        app.add_exception_handler(ClientDisconnect, lambda *_: PlainTextResponse("", 400))
        if self.limit:
            from starlette.middleware.body_limit import RequestBodyLimitMiddleware

            app.add_middleware(RequestBodyLimitMiddleware, self.limit)
        app.add_middleware(_keep_request)
        install(landed, app, worker=False)
        return app


def _keep_request(app):
    """Return a middleware that creates a request of its own, as dishka's does.

    Or it reads ahead in a task, as middleware does that cancels a request when its client leaves.
    """

    async def serve(scope, receive, send):
        scope["kept"] = fastapi.Request(scope, receive)
        if scope["kept"].headers.get("before") != "pump":
            return await app(scope, receive, send)
        messages = asyncio.Queue()

        async def pump():
            while True:
                messages.put_nowait(await receive())

        task = asyncio.create_task(pump())
        try:
            return await app(scope, messages.get, send)
        finally:
            task.cancel()

    return serve


def _create_quota():
    """Return an upload handler that abandons the rest of the body at its first file."""
    from django.core.files.uploadhandler import FileUploadHandler, StopUpload

    class Quota(FileUploadHandler):
        def receive_data_chunk(self, raw_data, start):
            raise StopUpload(connection_reset=True)

    return Quota()


def prepare_body(get_response):
    """Return a Django middleware that follows the header ``Before``."""

    def serve(request):
        before = request.headers.get("before")
        if before == "read":
            _ = request.body
        elif before == "parse":
            _ = request.POST
        elif before == "stop":
            request.upload_handlers = [_create_quota()]
            _ = request.POST
        elif before == "rewrite":
            request._body = request.body.strip()
            request._stream = io.BytesIO(request._body)
        elif before in ("gunzip", "inflate"):
            request._stream = gzip.GzipFile(fileobj=request._stream, mode="rb")
        elif before == "bypass":
            request._stream = request.environ["wsgi.input"]
        if before == "inflate":
            request.META["CONTENT_LENGTH"] = str(2**32 - 1)
            del request.META["HTTP_CONTENT_ENCODING"]
        return get_response(request)

    return serve


class DjangoBodySite(BodySite):
    def write(self, statement: str) -> None:
        from django.db import connection

        with connection.cursor() as cursor:
            cursor.execute(statement)

    def create(self):
        from django.core.files.uploadhandler import TemporaryFileUploadHandler
        from django.core.handlers.asgi import ASGIHandler
        from django.core.handlers.wsgi import WSGIHandler
        from django.http import HttpResponse, StreamingHttpResponse
        from django.test import override_settings
        from django.urls import include, path

        # Django's URLs serve every `Landed` of the process, and its database cannot change.
        landed = self.adopt(*_create_landed_once())
        self.verified.clear()
        with self.engine.begin() as conn:
            conn.exec_driver_sql("DELETE FROM landed_idempotency_keys")

        def read(request):
            if self.limit:
                return HttpResponse(digest([request.body]))
            return HttpResponse(digest_stream(request))

        def run(request):
            return HttpResponse(str(landed.run_sync(self.start, landed.idempotency_key(request))))

        def inside(request):
            def save() -> str:
                return self.start() and digest_stream(request).decode()

            return HttpResponse(landed.run_sync(save, landed.idempotency_key(request)))

        def parse(request):
            request.upload_handlers = [TemporaryFileUploadHandler()]  # raises after the parsing
            return HttpResponse(repr([file.size for file in request.FILES.values()]))

        views = {
            "raw": read,
            "form": parse,
            "lazy": lambda request: StreamingHttpResponse(digest_stream(request) for _ in "1"),
            "deny": lambda _: HttpResponse(status=403),
            "head": lambda request: HttpResponse(read_head(request)),
        }
        urls = types.ModuleType("urls")
        urls.urlpatterns = [
            path("plain", read),
            path("run", run),
            path("inside", inside),
            path("after", lambda request: run(request) and read(request)),
            path("landed/", include("landed.django.urls")),
        ]
        for name, respond in views.items():
            view = landed.once(lambda request, respond=respond: self.start() and respond(request))
            urls.urlpatterns.append(path(name, view))
        settings = override_settings(
            ROOT_URLCONF=urls,
            MIDDLEWARE=["landed.django.Middleware", f"{__name__}.prepare_body"],
            DATA_UPLOAD_MAX_MEMORY_SIZE=self.limit,
        )
        self.stack.enter_context(settings)
        return ASGIHandler() if self.is_asgi else WSGIHandler()


class AsgiDjangoBodySite(DjangoBodySite):
    is_asgi = True
