"""Observes the requests of an SDK's HTTP client, for the effects that name it with ``via=``.

The client's own transport sends, so its proxy, certificates and test doubles apply. Landed adds the
key, records the response, and blocks unsafe writes. Only the given client object is changed.
"""

from __future__ import annotations

import asyncio
import copy
import io
import re
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import aclosing, closing
from contextvars import ContextVar
from functools import partial
from typing import Any, Final, NamedTuple, Protocol

import httpx

from landed.base.errors import ConfigurationError, LandedError
from landed.base.exports import exported_from
from landed.http.transport import SendDeadline, proves_unsent, sending_through


class ObservedApi(Protocol):
    """What this module needs of ``landed.Api``, which imports it."""

    name: str
    transport: Any

    def serves(self, url: httpx.URL) -> bool:
        """Return whether a URL has the API's host."""

    def is_write(self, request: httpx.Request) -> bool:
        """Return whether a request may change something."""


class SdkRecorder(Protocol):
    """What this module needs of the recorder in client.py, which imports it."""

    via: tuple[Observer, ...]
    deadline: SendDeadline

    @property
    def api(self) -> ObservedApi:
        """The effect's API."""

    @property
    def guards_other_hosts(self) -> bool:
        """Whether a write to a host other than the API's must not be repeated."""

    def begin(self, request: httpx.Request, headers: Any, *, is_sdk: bool) -> Any:
        """Record a request, and return its exchange."""

    def finish(
        self,
        exchange: Any,
        status: int,
        headers: Mapping[str, str],
        body: bytes,
        *,
        not_executed: str = "",
    ) -> None:
        """Record a response."""

    def fail(self, exchange: Any, error: BaseException, *, is_unsent: bool) -> None:
        """Record that a request got no response."""


ATTEMPT: Final[ContextVar[SdkRecorder | None]] = ContextVar("landed.attempt", default=None)
"""The recorder of the effect, lookup or tombstone function that is running."""

_AWS_NOT_EXECUTED: Final = (
    "Throttl",
    "RequestLimitExceeded",
    "TooManyRequests",
    "ThroughputExceeded",
    "SlowDown",
    "ExpiredToken",
    "PermanentRedirect",  # these three: an S3 bucket is in another region
    "TemporaryRedirect",
    "AuthorizationHeaderMalformed",
)
"""Parts of the error codes that AWS sends with a status that means something else elsewhere."""
# Stainless generates the SDKs of many providers.
_GENERATED_KEY: Final = re.compile(
    r"(stainless-python-retry-)?[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", re.IGNORECASE
)


def is_generated_key(key: str) -> bool:
    """Return whether an idempotency key has the form that SDKs generate for each call."""
    return _GENERATED_KEY.fullmatch(key.strip('"')) is not None


@exported_from("landed")
class BlockedWriteError(LandedError):
    """An effect function tried to send a request that is unsafe, such as a second write.

    It was not sent.
    """


class Observer(NamedTuple):
    """One client that was passed to ``Api.record``."""

    api: ObservedApi
    is_strict: bool
    client_id: int
    is_async: bool
    """The client has async methods."""
    is_sync: bool
    """The client has blocking methods. A test double may have both kinds."""

    def route(self, method: str, url: str, **extensions: Any) -> SdkRecorder | None:
        """Return the recorder for a request, or ``None`` if it is not part of an attempt."""
        recorder = ATTEMPT.get()
        if recorder is not None and self not in recorder.via:
            recorder = None
        if recorder is None and not self.is_strict:
            return None
        request = httpx.Request(method, url, extensions=extensions)
        if not self.api.serves(request.url):
            is_guarded = recorder is not None and recorder.guards_other_hosts
            return recorder if is_guarded and self.api.is_write(request) else None
        if recorder is None and self.api.is_write(request):
            raise BlockedWriteError(
                f"{method} to {request.url.host} was not sent: this {self.api.name} client writes "
                "only in an effect that names it with via=. In a thread, use "
                "contextvars.copy_context().run. To share the client, pass strict=False to record()."
            )
        return recorder


def observe(api: ObservedApi, client: Any, *, is_strict: bool) -> tuple[Any, Observer]:
    """Start to observe a client. Return the client to use, which may be a wrapper, and its observer."""
    is_async = hasattr(client, "handle_async_request") or hasattr(client, "__aenter__")
    is_sync = hasattr(client, "handle_request") or not is_async
    observer = Observer(api, is_strict, id(client), is_async=is_async, is_sync=is_sync)
    requests = sys.modules.get("requests")
    if requests is not None and isinstance(client, requests.Session):
        # Looked up for each request: adapters are mounted later, and requests-mock patches the class.
        override = vars(client).get("get_adapter")
        get_adapter = override or (lambda url: type(client).get_adapter(client, url))
        client.get_adapter = lambda url: _RequestsAdapter(observer, get_adapter(url))
    elif hasattr(client, "handle_request") or hasattr(client, "handle_async_request"):
        return _HttpxTransport(observer, client), observer
    elif hasattr(getattr(client, "meta", None), "events"):
        handlers = _AwsHandlers(observer)
        client.meta.events.register_last("before-send", handlers.before_send)
        client.meta.events.register_first("response-received", handlers.response_received)
    else:
        raise ConfigurationError(
            f"Api {api.name}: record() takes a requests.Session, a boto3 client, or an httpx or "
            f"httpx2 transport, not a {type(client).__name__}. If the SDK exposes none of these, omit "
            "via=, and declare its errors with retry_on=, fail_on= and on_unknown=."
        )
    return client, observer


def _begin(recorder: SdkRecorder, request: Any, body: Any, **extensions: Any) -> Any:
    """Record another library's request, and add the effect's headers to it if it is a write."""
    is_bytes = body is None or isinstance(body, bytes | bytearray | str)
    content = body if is_bytes else f"stream {id(body)}"  # reading a stream would consume it
    converted_request = httpx.Request(
        request.method,
        str(request.url),
        headers={"content-type": request.headers.get("content-type", "")},
        content=bytes(content) if isinstance(content, bytearray) else content,
        extensions={**extensions, "is_streamed": not is_bytes},
    )
    return recorder.begin(converted_request, request.headers, is_sdk=True)


def _fake_for(recorder: SdkRecorder, exchange: Any) -> Any:
    """Return the transport that replaces the API in tests, if the request is the API's."""
    return None if exchange.is_other_host else recorder.api.transport


def _convert(request: Any, body: Any) -> httpx.Request:
    """Return another library's request in the form that the fake transport takes."""
    body = body.read() if hasattr(body, "read") else body
    if not isinstance(body, bytes | str | None):
        body = bytes(body) if isinstance(body, bytearray) else b"".join(body)
    headers = list(request.headers.items())
    return httpx.Request(request.method, str(request.url), headers=headers, content=body)


def _send_to_fake(fake: Any, request: Any) -> Any:
    """Send a request of requests or botocore to the fake transport. Return a urllib3 response."""
    response = fake.handle_request(_convert(request, request.body))
    return sys.modules["urllib3"].HTTPResponse(
        io.BytesIO(b"".join(response.stream)),
        headers=response.headers.multi_items(),
        status=response.status_code,
        preload_content=False,
    )


def _limit_connect_s(client_timeout_s: float | None, deadline: SendDeadline) -> float:
    """Return a connect timeout that fires before the attempt's, and so proves that nothing was sent."""
    limit_s = max(deadline.left_s / 3, 0.001)
    return limit_s if client_timeout_s is None else min(client_timeout_s, limit_s)


# --- requests


class _RequestsAdapter:
    """Stands in for a session's adapter during one request."""

    def __init__(self, observer: Observer, adapter: Any) -> None:
        if isinstance(adapter, _RequestsAdapter):  # several APIs share the session
            vars(self).update(_observers=(*adapter._observers, observer), _wrapped=adapter._wrapped)
        else:
            vars(self).update(_observers=(observer,), _wrapped=adapter)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._wrapped, name)

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(self._wrapped, name, value)  # as in `session.get_adapter(url).max_retries = 3`

    def send(self, request: Any, **options: Any) -> Any:
        attempt = ATTEMPT.get()
        via_observers = [
            observer
            for observer in self._observers
            if attempt is not None and observer in attempt.via
        ]
        routes = (
            observer.route(request.method, request.url)
            for observer in via_observers or self._observers
        )
        if (recorder := next(filter(None, routes), None)) is None:
            return self._wrapped.send(request, **options)
        exchange = _begin(recorder, request, request.body)
        write = _SingleSend(recorder.deadline)
        try:
            if (fake := _fake_for(recorder, exchange)) is not None:
                adapter = sys.modules["requests"].adapters.HTTPAdapter()
                response = adapter.build_response(request, _send_to_fake(fake, request))
            elif exchange.is_write:
                response = write.send(self._wrapped, request, options)
            else:
                response = self._wrapped.send(request, **options)
            body = response.content if exchange.is_write and not options.get("stream") else b""
        except Exception as e:
            recorder.fail(exchange, e, is_unsent=write.is_unsent or proves_unsent(e))
            raise
        try:
            recorder.finish(exchange, response.status_code, response.headers, body or b"")
        except BlockedWriteError:
            response.close()
            raise
        response.connection = self  # digest authentication resends through it
        return response


class _SingleSend:
    """Sends a write through a copy of a requests adapter, once and on a new connection.

    urllib3's retries would be invisible, and a stale connection would look like a lost response.
    """

    def __init__(self, deadline: SendDeadline) -> None:
        self._deadline = deadline
        self._pools: list[Any] = []
        self._is_connected = False

    @property
    def is_unsent(self) -> bool:
        return bool(self._pools) and not self._is_connected

    def send(self, original: Any, request: Any, options: dict[str, Any]) -> Any:
        self._deadline.check()
        adapter = object.__new__(
            type(original)
        )  # copy.copy would drop the attributes of a subclass
        vars(adapter).update(vars(original))
        adapter.max_retries = sys.modules["urllib3"].Retry(0, read=False)
        for name in ("get_connection_with_tls_context", "get_connection"):  # before requests 2.32
            if hasattr(original, name):
                setattr(adapter, name, partial(self._copy_pool, getattr(original, name)))
        timeout = options.get("timeout")
        if isinstance(timeout, int | float | tuple | None):
            connect_s, read_s = timeout if isinstance(timeout, tuple) else (timeout, timeout)
            options["timeout"] = _limit_connect_s(connect_s, self._deadline), read_s
        try:
            with sending_through(original):
                return adapter.send(request, **options)
        finally:
            for pool in self._pools:
                pool.close()  # the connection in use closes when its response has been read

    def _copy_pool(self, get_pool: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        original = get_pool(*args, **kwargs)
        pool = copy.copy(original)
        pool.pool = original.QueueCls(1)
        pool.pool.put(None)
        pool.ConnectionCls = partial(self._create_connection, original.ConnectionCls)
        self._pools.append(pool)
        return pool

    def _create_connection(
        self, connection_class: Callable[..., Any], *args: Any, **kwargs: Any
    ) -> Any:
        connection = connection_class(*args, **kwargs)
        if not hasattr(connection, "sock"):  # a test double, which may never connect
            self._is_connected = True
            return connection
        connect = connection.connect

        def connect_in_time() -> None:
            connect()
            self._deadline.check()
            self._is_connected = True

        connection.connect = connect_in_time
        return connection


# --- boto3

_AWS_CALL: Final[ContextVar[tuple[_AwsHandlers, SdkRecorder, Any, Any, Any] | None]] = ContextVar(
    "landed.aws_call", default=None
)
"""The request between its two events, and its original body."""


class _AwsHandlers:
    """Handlers of the events that botocore emits around each request, including its retries."""

    def __init__(self, observer: Observer) -> None:
        self._observer = observer

    def before_send(self, request: Any, event_name: str, **_: Any) -> Any:
        operation = event_name.rpartition(".")[2]
        recorder = self._observer.route(request.method, request.url, operation=operation)
        if recorder is None:
            return None
        body = request.body
        deadline = recorder.deadline
        exchange = _begin(recorder, request, body, operation=operation)
        _AWS_CALL.set((self, recorder, exchange, request, body))
        if (fake := _fake_for(recorder, exchange)) is not None:
            raw = _send_to_fake(fake, request)
            response_type = sys.modules["botocore.awsrequest"].AWSResponse
            return response_type(request.url, raw.status, raw.headers, raw)
        if exchange.is_write:
            # botocore has no event after it has connected, but it then reads the headers and the body.
            deadline.check()
            request.headers = _headers_with_deadline(request.headers, deadline)
            if body and isinstance(body, bytes | bytearray | str):
                request.body = _body_with_deadline(body, deadline)
        return None

    def response_received(
        self, exception: Exception | None, response_dict: Any, parsed_response: Any, **_: Any
    ) -> None:
        if (call := _AWS_CALL.get()) is None or call[0] is not self:
            return
        _AWS_CALL.set(None)
        recorder, exchange, request, original_body = call[1:]
        request.body = original_body  # botocore rewinds it for a retry
        if exception is not None:
            errors = sys.modules["botocore.exceptions"]
            unsent_errors = (errors.EndpointConnectionError, errors.ConnectTimeoutError)
            is_unsent = isinstance(exception, unsent_errors) or proves_unsent(exception)
            recorder.fail(exchange, exception, is_unsent=is_unsent)
            return
        # S3 reports some errors inside a 200, and the parsed status has that corrected.
        metadata = parsed_response.get("ResponseMetadata", {})
        body = response_dict["body"]
        status = metadata.get("HTTPStatusCode", response_dict["status_code"])
        code = str(parsed_response.get("Error", {}).get("Code")) if status >= 300 else ""
        exchange.is_ambiguous_4xx = True  # AWS reports even an invalid credential with 400
        recorder.finish(
            exchange,
            status,
            response_dict["headers"],
            body if isinstance(body, bytes) else b"",
            not_executed=code if any(part in code for part in _AWS_NOT_EXECUTED) else "",
        )


def _headers_with_deadline(headers: Any, deadline: SendDeadline) -> Any:
    def items() -> Any:
        deadline.check()
        return headers.items()

    guarded_headers = copy.copy(headers)
    guarded_headers.items = items
    return guarded_headers


def _body_with_deadline(body: bytes | bytearray | str, deadline: SendDeadline) -> Iterator[bytes]:
    deadline.check(is_started=True)
    yield body.encode() if isinstance(body, str) else bytes(body)


# --- httpx and httpx2


class _HttpxTransport(httpx.BaseTransport, httpx.AsyncBaseTransport):
    """A transport for httpx or httpx2. It returns the types of the library that calls it."""

    def __init__(self, observer: Observer, transport: Any) -> None:
        self._observer = observer
        self._wrapped = transport

    def handle_request(self, request: Any) -> Any:
        if (recorder := self._route(request)) is None:
            return self._wrapped.handle_request(request)
        request.read()
        exchange = self._begin(recorder, request, is_async=False)
        fake = _fake_for(recorder, exchange)
        response = None
        try:
            recorder.deadline.check()
            if fake is not None:
                response = fake.handle_request(_convert(request, request.content))
            else:
                with sending_through(self._wrapped, _library_of(request)):
                    response = self._wrapped.handle_request(request)
            if not exchange.is_write and fake is None:
                try:
                    return self._finish(recorder, exchange, request, response, None)
                except BlockedWriteError:
                    response.close()
                    raise
            with closing(response):
                raw = b"".join(response.stream)
            return self._finish(recorder, exchange, request, response, raw)
        except Exception as e:
            recorder.fail(exchange, e, is_unsent=response is None and _is_unsent(request, e))
            raise

    async def handle_async_request(self, request: Any) -> Any:
        if (recorder := self._route(request)) is None:
            return await self._wrapped.handle_async_request(request)
        await request.aread()
        exchange = self._begin(recorder, request, is_async=True)
        fake = _fake_for(recorder, exchange)
        response = None
        try:
            recorder.deadline.check()
            if fake is not None:
                response = await fake.handle_async_request(_convert(request, request.content))
            else:
                with sending_through(self._wrapped, _library_of(request)):
                    response = await self._wrapped.handle_async_request(request)
            if not exchange.is_write and fake is None:
                try:
                    return self._finish(recorder, exchange, request, response, None)
                except BlockedWriteError:
                    await response.aclose()
                    raise
            async with aclosing(response):
                raw = b"".join([chunk async for chunk in response.stream])
            return self._finish(recorder, exchange, request, response, raw)
        except (Exception, asyncio.CancelledError) as e:
            recorder.fail(exchange, e, is_unsent=response is None and _is_unsent(request, e))
            raise

    def close(self) -> None:
        self._wrapped.close()

    async def aclose(self) -> None:
        await self._wrapped.aclose()

    def _route(self, request: Any) -> SdkRecorder | None:
        is_read = request.extensions.get("read_only")
        return self._observer.route(request.method, str(request.url), read_only=is_read)

    def _begin(self, recorder: SdkRecorder, request: Any, *, is_async: bool) -> Any:
        recorder.deadline.enforce(request, is_async=is_async)
        timeout = dict(request.extensions.get("timeout", {}))
        timeout["connect"] = _limit_connect_s(timeout.get("connect"), recorder.deadline)
        request.extensions["timeout"] = timeout
        is_read = request.extensions.get("read_only")
        return _begin(recorder, request, request.content, read_only=is_read)

    def _finish(
        self, recorder: SdkRecorder, exchange: Any, request: Any, response: Any, raw: bytes | None
    ) -> Any:
        """Record a response, and return it. ``raw`` is its undecoded body if that has been read."""
        body = b""
        if raw is not None:
            library = _library_of(request)
            create = partial(
                library.Response,
                response.status_code,
                headers=response.headers.raw,
                stream=library.ByteStream(raw),
                extensions=response.extensions,
            )
            body = create().read()
            response = create()
        recorder.finish(exchange, response.status_code, response.headers, body)
        return response


def _library_of(request: Any) -> Any:
    return sys.modules[type(request).__module__.partition(".")[0]]


def _is_unsent(request: Any, error: BaseException) -> bool:
    return proves_unsent(error, _library_of(request))
