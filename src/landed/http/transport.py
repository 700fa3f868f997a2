"""The HTTP transport of effects and outboxes."""

from __future__ import annotations

import asyncio
import functools
import importlib.util
import os
import re
import socket
import ssl
import threading
import time
import urllib.request
import zlib
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from contextlib import aclosing, closing, contextmanager, nullcontext, suppress
from datetime import UTC
from email.utils import parsedate_to_datetime
from itertools import count, filterfalse
from typing import Any, Final, NamedTuple, NoReturn, cast

import httpx

from landed.base.clock import Clock, SystemClock
from landed.base.errors import ConfigurationError, NotSentError, install_hint
from landed.base.forks import PerProcess
from landed.base.settings import unwrap_setting
from landed.base.threads import on_thread, running_loop
from landed.http.public_addresses import PrivateAddressError, pin_public_address


def _reject_private_address(request: httpx.Request) -> None:
    """Raise ``PrivateAddressError`` if the host resolves to one here. A proxy may know further names."""
    try:
        pin_public_address(request, is_declared=False)
    except PrivateAddressError:
        raise
    except httpx.TransportError:
        return


NOT_SENT: Final = (
    httpx.ConnectError,  # DNS, a refused connection or the TLS handshake
    httpx.ConnectTimeout,
    httpx.PoolTimeout,
    httpx.ProxyError,  # the proxy did not open a tunnel
    httpx.UnsupportedProtocol,
    httpx.InvalidURL,
)
"""Raised before the first byte of a request. After any other error the request may have arrived."""
_CUSTOM_TRANSPORT_NOTE: Final = (
    "A custom transport raised this error, so the request may have been sent."
)


@contextmanager
def sending_through(transport: object, library: Any = httpx) -> Iterator[None]:
    """Mark the block's error unless the transport is httpx's own, whose errors Landed knows.

    Another transport may report a lost response as ``ConnectError``, as that of httpx-aiohttp does.
    """
    try:
        yield
    except Exception as e:
        is_known = type(transport) in (library.HTTPTransport, library.AsyncHTTPTransport)
        if not is_known and proves_unsent(e, library) and not isinstance(e, NotSentError):
            e.add_note(_CUSTOM_TRANSPORT_NOTE)
        raise


def proves_unsent(error: BaseException, library: Any = httpx) -> bool:
    """Return whether an error of httpx or httpx2 shows that no byte of the request was sent."""
    error_classes = (
        NotSentError,
        *NOT_SENT,
        *(getattr(library, error_class.__name__) for error_class in NOT_SENT),
    )
    return isinstance(error, error_classes) and _CUSTOM_TRANSPORT_NOTE not in getattr(
        error, "__notes__", ()
    )


# A request on a connection that the server is closing looks like a lost response. Common servers
# close idle connections after five seconds.
_KEEPALIVE_S: Final = 2.0
_KEEPALIVE_LIMITS: Final = httpx.Limits(
    max_connections=None, max_keepalive_connections=32, keepalive_expiry=_KEEPALIVE_S
)
_NO_KEEPALIVE_LIMITS: Final = httpx.Limits(max_connections=None, max_keepalive_connections=0)
ACCEPT_ENCODING: Final = "gzip, deflate"
"""httpx would add Brotli and Zstandard if they are installed, and cannot limit their output."""
_LAYERS_MAX: Final = 2
_CONTENT_TYPE_CHARS_MAX: Final = 256


@functools.cache
def default_tls_context() -> ssl.SSLContext:
    """Return the default TLS context. It is cached because loading it takes tens of milliseconds."""
    return httpx.create_ssl_context()


def _is_plain_proxy(proxy: object) -> bool:
    """Return whether aiohttp treats a proxy, or the lack of one, as httpx does."""
    return proxy is None or (isinstance(proxy, str) and proxy.startswith("http://"))


def _check_aiohttp(owner: str, http: object, proxy: object, transport: object) -> None:
    if http != "aiohttp":
        raise ConfigurationError(f'{owner}: http= takes "httpx" or "aiohttp", not {http!r}.')
    if transport is not None:
        raise ConfigurationError(f'{owner}: transport= replaces http="aiohttp". Remove one.')
    if not _is_plain_proxy(proxy):
        raise ConfigurationError(
            f'{owner}: with http="aiohttp", proxy= must be a string that starts with http://. '
            "Remove http= to use another proxy."
        )
    if importlib.util.find_spec("aiohttp") is None:
        raise ConfigurationError(f"{owner}: {install_hint('aiohttp')}")


class _PoolKey(NamedTuple):
    owner: Any
    """An event loop, or the id of the process for blocking requests."""
    proxy: object
    is_reused: bool
    host: bytes
    """It is empty for aiohttp, whose one pool serves all requests."""
    number: int


class ConnectionPools:
    """The HTTP connection pools for one API, by process or event loop, and by proxy.

    ``owner`` begins error messages. The options are those of :class:`landed.Api`.
    """

    def __init__(
        self,
        owner: str,
        *,
        verify: ssl.SSLContext | None = None,
        proxy: str | httpx.Proxy | None = None,
        trust_env: bool = True,
        transport: Any = None,
        http: str = "httpx",
    ) -> None:
        tls_context: object = verify
        if not isinstance(tls_context, ssl.SSLContext | None):
            raise ConfigurationError(
                f"{owner}: verify= takes a TLS context, such as "
                'ssl.create_default_context(cafile="ca.pem").'
            )
        if transport is not None and (verify is not None or proxy is not None):
            raise ConfigurationError(f"{owner}: set verify= and proxy= on the transport instead.")
        proxy = unwrap_setting(proxy)
        if http != "httpx":
            _check_aiohttp(owner, http, proxy, transport)
        try:
            if isinstance(proxy, str):
                httpx.Proxy(proxy)
        except ValueError, httpx.InvalidURL:
            raise ConfigurationError(
                f'{owner}: proxy= takes a URL such as "http://proxy.internal:3128".'
            ) from None
        self._verify = verify
        self._proxy: str | httpx.Proxy | None = proxy
        self.transport = transport
        self.uses_aiohttp = http == "aiohttp"
        self._trust_env = trust_env and transport is None
        self._environment_proxies: dict[str, str] | None = None
        self._lock = PerProcess(threading.Lock)
        self._pools: dict[_PoolKey, Any] = {}
        self._used_numbers: dict[_PoolKey, set[int]] = {}
        """The numbers of the pools that have a request, by the key of the first pool."""
        self._unused_since_s: dict[_PoolKey, float] = {}
        """When each idle pool of httpx became idle, on the monotonic clock. The oldest is first."""

    def proxy_for(self, url: httpx.URL) -> str | httpx.Proxy | None:
        """Return the proxy for a URL, from the options or from the environment."""
        if self._proxy is not None or not self._trust_env:
            return self._proxy
        if self._environment_proxies is None:  # read once, because it scans the whole environment
            self._environment_proxies = urllib.request.getproxies_environment()
        proxy = self._environment_proxies.get(url.scheme) or self._environment_proxies.get("all")
        bypasses = urllib.request.proxy_bypass_environment  # type: ignore[attr-defined]
        if not proxy or bypasses(url.netloc.decode(), self._environment_proxies):
            return None
        return proxy if "://" in proxy else f"http://{proxy}"

    @contextmanager
    def borrow(self, url: httpx.URL, *, is_async: bool, reuse: bool) -> Iterator[Any]:
        """Yield an httpx transport for one request to a URL.

        With ``reuse`` it is the host's first unused pool in this process or event loop, because httpcore checks all
        of a pool's connections several times for each request. Otherwise it is a transport that closes each
        connection after the response.
        """
        if self.transport is not None:
            yield self.transport
            return
        proxy = self.proxy_for(url)
        is_aiohttp = self.uses_aiohttp and is_async and _is_plain_proxy(proxy)
        if not reuse and not is_aiohttp:
            yield self._create_pool(proxy, is_async=is_async, is_aiohttp=False, reuse=False)
            return
        owner = asyncio.get_running_loop() if is_async else os.getpid()
        key = _PoolKey(owner, proxy, reuse, b"" if is_aiohttp else url.netloc, 0)
        with self._lock.get():
            used_numbers = self._used_numbers.setdefault(key, set())
            if not is_aiohttp:
                key = key._replace(number=next(filterfalse(used_numbers.__contains__, count())))
            if key not in self._pools:
                self._forget_closed_loops()
                self._pools[key] = self._create_pool(
                    proxy, is_async=is_async, is_aiohttp=is_aiohttp, reuse=reuse
                )
            pool = self._pools[key]
            used_numbers.add(key.number)
            self._unused_since_s.pop(key, None)
        try:
            yield pool
        finally:
            with self._lock.get():
                used_numbers.discard(key.number)
                if not is_aiohttp and key in self._pools:
                    self._unused_since_s[key] = time.monotonic()

    def pop_expired(self, *, is_async: bool) -> Any:
        """Remove a pool whose connections have all expired, for the caller to close. Return ``None`` if none has.

        httpcore closes expired connections only when their pool is used.
        """
        owner = asyncio.get_running_loop() if is_async else os.getpid()
        oldest_s = time.monotonic() - _KEEPALIVE_S
        with self._lock.get():
            for key, since_s in self._unused_since_s.items():
                if since_s >= oldest_s:
                    break
                if key.owner == owner:
                    return self._remove(key)
        return None

    def _remove(self, key: _PoolKey) -> Any:
        self._unused_since_s.pop(key, None)
        first_key = key._replace(number=0)
        if not self._used_numbers.get(first_key):
            self._used_numbers.pop(first_key, None)
        return self._pools.pop(key)

    def _create_pool(
        self, proxy: str | httpx.Proxy | None, *, is_async: bool, is_aiohttp: bool, reuse: bool
    ) -> Any:
        transport_class = httpx.AsyncHTTPTransport if is_async else httpx.HTTPTransport
        verify = self._verify or default_tls_context()
        limits = _KEEPALIVE_LIMITS if reuse else _NO_KEEPALIVE_LIMITS
        pool: Any = transport_class(verify=verify, proxy=proxy, limits=limits)
        if not is_aiohttp:
            return pool
        from landed.http.aiohttp_transport import AiohttpTransport  # noqa: PLC0415

        keepalive_s = limits.keepalive_expiry if reuse else None
        return AiohttpTransport(verify, cast("str | None", proxy), keepalive_s, pool)

    def _forget_closed_loops(self) -> None:
        for key in list(self._pools):
            if not isinstance(key.owner, int) and key.owner.is_closed():
                self._remove(key)

    async def aclose(self) -> None:
        """Close the HTTP connections that belong to this process and the running event loop.

        Later requests open new connections.
        """
        owners = (os.getpid(), running_loop())
        with self._lock.get():
            pools = [self._remove(key) for key in list(self._pools) if key.owner in owners]
        for pool in pools:
            if isinstance(pool, httpx.HTTPTransport):
                pool.close()
            else:
                await pool.aclose()


@functools.lru_cache
def parse_url(url: str) -> httpx.URL:
    """Return an API's base URL in parsed form. It is cached, because each attempt needs it several times."""
    return httpx.URL(url)


class SendDeadline:
    """The time after which a request must not be written, checked directly before each write.

    A timer is not enough. A process that is paused while it connects would write its request when it
    resumes, after another worker has concluded that the request can no longer arrive.

    Args:
        clock: The source of time.
        until_ms: The deadline on the monotonic clock.
        on_write: Called whenever a write is allowed.
    """

    def __init__(
        self, clock: Clock, until_ms: float, on_write: Callable[[], None] | None = None
    ) -> None:
        self._on_write = on_write
        self._clock = clock
        self._until_ms = until_ms
        # The monotonic clock stops while a machine is suspended.
        self._until_wall_ms = clock.wall_ms() + until_ms - clock.monotonic_ms()
        self._streams: dict[httpx.Request, Any] = {}
        """The connections on which blocking requests are in progress."""
        self._is_over = False

    @property
    def left_s(self) -> float:
        """The seconds until the deadline, which are negative after it."""
        clock = self._clock
        left_ms = min(self._until_ms - clock.monotonic_ms(), self._until_wall_ms - clock.wall_ms())
        return left_ms / 1000

    def check(self, *, is_started: bool = False) -> None:
        """Raise an httpx timeout if the deadline has passed. ``is_started`` means that headers were sent."""
        if self.left_s > 0:
            if self._on_write is not None:
                self._on_write()
            return
        if is_started:
            raise httpx.WriteTimeout("the timeout passed before the request's body was sent")
        raise httpx.ConnectTimeout("the timeout passed before the request was sent")

    def watch(self, request: httpx.Request, stream: Any) -> None:
        """Make ``disconnect`` end a blocking request, if ``stream`` is a network stream of httpcore."""
        if hasattr(stream, "get_extra_info"):
            self._streams[request] = stream
            if self._is_over:
                self.disconnect()

    def disconnect(self) -> None:
        """End the blocking requests. Their timeout is for each read, so a slow server could keep them."""
        self._is_over = True
        for stream in list(self._streams.values()):
            with suppress(OSError, TypeError):
                # Not SSLSocket's method, which changes what the reading thread uses.
                socket.socket.shutdown(stream.get_extra_info("socket"), socket.SHUT_RDWR)

    def enforce(self, request: httpx.Request, *, is_async: bool) -> None:
        """Make sending a request fail with an httpx timeout if a write would be too late."""
        previous_trace = request.extensions.get("trace")
        has_body = request.headers.get("content-length", "0") != "0" or (
            "transfer-encoding" in request.headers
        )

        is_opening_tunnel = False

        def check(event: str, info: Any) -> None:
            nonlocal is_opening_tunnel
            is_starting = event.endswith("send_request_headers.started")
            if is_starting:
                is_opening_tunnel = getattr(info.get("request"), "method", b"") == b"CONNECT"
            if is_opening_tunnel:
                _report_closed_tunnel(event, info)
            elif is_starting:
                self.check()
            elif has_body and event.endswith("send_request_body.started"):
                self.check(is_started=True)

        def trace(event: str, info: Any) -> None:
            if previous_trace is not None:
                previous_trace(event, info)
            check(event, info)
            if event.endswith("response_closed.started"):  # the connection returns to its pool
                self._streams.pop(request, None)
            elif event.endswith("receive_response_body.complete") and self._is_over:
                # The body may have been cut off.
                raise httpx.ReadTimeout("the attempt ended before the response")
            else:
                self.watch(request, info.get("return_value"))

        async def trace_async(event: str, info: Any) -> None:
            if previous_trace is not None:
                await previous_trace(event, info)
            check(event, info)

        request.extensions = {**request.extensions, "trace": trace_async if is_async else trace}


def _report_closed_tunnel(event: str, info: Any) -> None:
    """Raise ``ProxyError`` if a proxy has not responded to ``CONNECT``. httpcore raises it only for a status."""
    error = info.get("exception")
    if event.endswith("receive_response_headers.failed") and isinstance(error, Exception):
        raise httpx.ProxyError(f"The proxy did not open a tunnel: {error!r}")


class _FailingStream(httpx.SyncByteStream, httpx.AsyncByteStream):
    def __init__(self, error: Exception) -> None:
        self._error = error

    def __iter__(self) -> Iterator[bytes]:
        raise self._error

    def __aiter__(self) -> AsyncIterator[bytes]:
        raise self._error


class UnreadableResponse(httpx.Response):
    """A response whose body is too large or corrupt. Its status is valid, and reading it raises ``error``."""

    def __init__(self, status: int, headers: httpx.Headers, error: httpx.DecodingError) -> None:
        super().__init__(status, headers=headers, stream=_FailingStream(error))
        self.error = error

    @property
    def content(self) -> NoReturn:
        """The body, which is not available."""
        raise self.error


class BufferingTransport(httpx.BaseTransport, httpx.AsyncBaseTransport):
    """A transport that sends a request once through shared pools, and reads the whole response.

    Args:
        pools: The connections. Closing this transport leaves them open.
        reuse: Whether a connection may be kept for later requests.
        max_response_bytes: The limit for a body, compressed or not. Above it, the response is unreadable.
        public_only: Whether to connect only to public IP addresses. ``None`` does so too, but raises
            ``PrivateAddressError``, and leaves the connection to a proxy or a custom transport.
        fake: A transport that replaces the network.
        deadline: It is given the connection of a blocking request, which may be a reused one.
    """

    def __init__(
        self,
        pools: ConnectionPools,
        *,
        reuse: bool,
        max_response_bytes: int,
        public_only: bool | None = False,
        fake: Any = None,
        deadline: SendDeadline | None = None,
    ) -> None:
        self._deadline = deadline
        self._pools = pools
        is_guarded = public_only is not False
        self._reuse = reuse and not is_guarded  # host names would share a pinned connection
        self._limit = max_response_bytes
        self._is_pinned = is_guarded and fake is None
        self._is_declared = bool(public_only)
        self._fake = fake

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        """Send the request and return the buffered response."""
        while expired := self._pools.pop_expired(is_async=False):
            expired.close()
        outgoing_request = self._pin(request) if self._is_pinned else request
        body = bytearray()
        with (
            self._sending(request.url, is_async=False) as transport,
            closing(transport.handle_request(outgoing_request)) as response,
        ):
            if self._deadline is not None:
                self._deadline.watch(request, response.extensions.get("network_stream"))
            for chunk in cast("httpx.SyncByteStream", response.stream):
                body += chunk
                if len(body) > self._limit:
                    break
        return self._decode(response, bytes(body))

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        """Send the request and return the buffered response."""
        while expired := self._pools.pop_expired(is_async=True):
            await expired.aclose()
        url = request.url
        if self._is_pinned:
            pin = functools.partial(self._pin, request)
            request = await on_thread(pin, name="landed dns")
        body = bytearray()
        with self._sending(url, is_async=True) as transport:
            async with aclosing(await transport.handle_async_request(request)) as response:
                async for chunk in cast("httpx.AsyncByteStream", response.stream):
                    body += chunk
                    if len(body) > self._limit:
                        break
        return self._decode(response, bytes(body))

    @contextmanager
    def _sending(self, url: httpx.URL, *, is_async: bool) -> Iterator[Any]:
        """Yield the transport for one request."""
        if self._fake is not None:
            yield self._fake
            return
        with self._pools.borrow(url, is_async=is_async, reuse=self._reuse) as transport:
            is_custom = transport is self._pools.transport
            with sending_through(transport) if is_custom else nullcontext():
                yield transport

    def _pin(self, request: httpx.Request) -> httpx.Request:
        has_proxy = self._pools.proxy_for(request.url)
        if not self._is_declared and (has_proxy or self._pools.transport is not None):
            _reject_private_address(request)
            return request
        if has_proxy:
            raise httpx.ConnectError(
                "public_only=True cannot be enforced through a proxy. Let the proxy check the "
                "addresses and remove the option, or pass trust_env=False."
            )
        return pin_public_address(request, is_declared=self._is_declared)

    def _decode(self, response: httpx.Response, body: bytes) -> httpx.Response:
        """Return a decompressed copy of the response. httpx would decompress it without a limit."""
        headers = response.headers.copy()
        encodings = headers.get_list("content-encoding", split_commas=True)
        if headers.pop("content-encoding", None) is not None:
            headers.pop("content-length", None)
        layers = sum(name.lower() in ("gzip", "deflate") for name in encodings)
        try:
            body = _decompress(body, layers, self._limit)
        except httpx.DecodingError as e:
            return UnreadableResponse(response.status_code, headers, e)
        decoded = httpx.Response(
            response.status_code,
            headers=headers,
            stream=httpx.ByteStream(body),
            extensions=response.extensions,
        )
        # Python takes quadratic time to parse a long header, and to decode Punycode. With a "*", a
        # parameter can spell that name in parts.
        content_type = headers.get("content-type", "").lower()
        if (
            len(content_type) > _CONTENT_TYPE_CHARS_MAX
            or "punycode" in content_type
            or "*" in content_type
        ):
            decoded.encoding = "utf-8"
        return decoded


def _decompress(body: bytes, layers: int, size_max: int) -> bytes:
    if layers > _LAYERS_MAX:
        raise httpx.DecodingError(f"the response is compressed {layers} times")
    for _ in range(layers):
        if len(body) <= size_max:
            body = _inflate(body, size_max + 1)
    if len(body) > size_max:
        raise httpx.DecodingError(f"the response is larger than max_response_bytes={size_max}")
    return body


def _inflate(data: bytes, size_max: int) -> bytes:
    for window_bits in (47, -15):  # with a gzip or zlib header, or without one
        with suppress(zlib.error):
            return zlib.decompressobj(window_bits).decompress(data, size_max)
    raise httpx.DecodingError("the response cannot be decompressed")


def parse_retry_after(headers: Mapping[str, str]) -> float | None:
    """Return the seconds that a ``Retry-After`` header asks for, as a number or as an HTTP date.

    A date is compared with the response's ``Date`` header, so that clock skew does not matter.
    This never raises. A header that cannot be read counts as absent.
    """
    text = headers.get("retry-after", "").strip()
    if not text:
        return None
    if re.fullmatch(r"[0-9]{1,18}(\.[0-9]{1,18})?", text):  # Shopify sends a fraction
        return float(text)
    until_s = _parse_http_date(text)
    if until_s is None:
        return None
    now_s = _parse_http_date(headers.get("date", "")) or SystemClock().wall_ms() / 1000
    return max(0.0, until_s - now_s)


def _parse_http_date(text: str) -> float | None:
    try:
        parsed = parsedate_to_datetime(text)
        return parsed.replace(tzinfo=parsed.tzinfo or UTC).timestamp()
    except Exception:  # noqa: BLE001  # Python's parser also raises IndexError and others
        return None
