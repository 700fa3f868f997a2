"""The sink that posts each message to an HTTP endpoint."""

from __future__ import annotations

import base64
import hashlib
import hmac
from collections.abc import Mapping
from http.cookiejar import CookieJar, DefaultCookiePolicy
from typing import Any, Final
from urllib.parse import urlsplit

import httpx

from landed.base.clock import Clock, SystemClock
from landed.base.errors import ConfigurationError
from landed.base.instrumentation import trace_headers
from landed.base.redaction import redacted
from landed.base.task_errors import InvalidOptionError
from landed.http.signing_keys import SigningKey, check_secret
from landed.http.transport import (
    BufferingTransport,
    ConnectionPools,
    SendDeadline,
    parse_retry_after,
)
from landed.http.url_logging import masking_logged_urls
from landed.outbox.sinks import (
    CLOUDEVENT,
    RETRY_AFTER_MAX_S,
    Delivered,
    NotDelivered,
    OutgoingMessage,
    SendResult,
)

_RESPONSE_BYTES_MAX: Final = 16 * 1024
"""The body is read only so that the connection can be reused."""
_THROTTLING: Final = frozenset({429, 502, 503, 504})
_THROTTLE_S: Final = 5.0


class HttpSink:
    """A sink that posts signed Standard Webhooks to a URL.

    A 2xx response confirms delivery, and 410 pauses the outbox. Each attempt has the same message
    id and a new signature. Redirects are not followed.

    Args:
        url: The endpoint's ``https://`` or ``http://`` URL.
        keys: Signing keys. Every valid key signs, so keys can be rotated. Without keys, messages
            are not signed.
        timeout_s: The time limit in seconds for connecting, and for each read and write. No write
            begins later than this after the call.
        clock: The source of timestamps, which also determines the valid keys.
        options: ``verify``, ``proxy``, ``trust_env``, ``transport`` and ``http``, as for :class:`landed.Api`.
    """

    def __init__(
        self,
        url: str,
        *,
        keys: tuple[SigningKey, ...] = (),
        timeout_s: float = 15.0,
        clock: Clock | None = None,
        options: Mapping[str, Any] | None = None,
    ) -> None:
        if unknown_options := set(options or ()) - {
            "verify",
            "proxy",
            "trust_env",
            "transport",
            "http",
        }:
            raise InvalidOptionError(
                f"An HTTP outbox has no option {min(unknown_options)}. Its options= are verify, proxy, "
                "trust_env, transport and http."
            )
        if urlsplit(url).scheme not in ("http", "https"):
            raise ConfigurationError(
                f"An outbox URL must start with http:// or https://, not {redacted(url)!r}. "
                "For a broker, pass its URL to landed.outbox()."
            )
        for key in keys:
            check_secret(key.standard_secret, f"HttpSink, key {key.id}: secret=")
        self._url = url
        self._keys = keys
        self._timeout_s = timeout_s
        self._clock = SystemClock() if clock is None else clock
        self._pools = ConnectionPools("An HTTP outbox", **(options or {}))
        self._client = httpx.AsyncClient(
            transport=BufferingTransport(
                self._pools, reuse=True, max_response_bytes=_RESPONSE_BYTES_MAX
            ),
            headers={"accept-encoding": "identity"},
            # A cookie that httpx cannot encode would make every later request fail.
            cookies=CookieJar(DefaultCookiePolicy(allowed_domains=())),
            timeout=timeout_s,
            trust_env=False,
        )

    async def send(self, message: OutgoingMessage) -> SendResult:
        """POST a message to the endpoint as a webhook, without retrying.

        Return ``Delivered`` for a 2xx response, and ``NotDelivered`` for any
        other status.
        """
        body = message.cloudevent()
        headers = self._build_headers(message.message_id, body)
        request = self._client.build_request("POST", self._url, content=body, headers=headers)
        # After a pause, another worker may already have delivered later messages of the same key.
        until_ms = self._clock.monotonic_ms() + self._timeout_s * 1000
        SendDeadline(self._clock, until_ms).enforce(request, is_async=True)
        with masking_logged_urls():
            response = await self._client.send(request, stream=True)  # only the status counts
        status = response.status_code
        if 200 <= status < 300:
            return Delivered({"status": status})
        if status == 410:
            return NotDelivered("HTTP 410: the endpoint is gone", kind="gone")
        wait_s = parse_retry_after(response.headers)
        if wait_s is not None:
            wait_s = min(wait_s, RETRY_AFTER_MAX_S)
        elif status in _THROTTLING:
            wait_s = _THROTTLE_S
        if 300 <= status < 400:
            return NotDelivered(f"HTTP {status}; redirects are not followed", wait_s)
        return NotDelivered(f"HTTP {status}", wait_s)

    async def close(self) -> None:
        """Close the HTTP connections to the webhook endpoint. A later ``send`` opens new ones."""
        await self._pools.aclose()

    def _build_headers(self, message_id: str, body: bytes) -> dict[str, str]:
        now_ms = self._clock.wall_ms()
        timestamp = str(now_ms // 1000)
        headers = {
            "content-type": CLOUDEVENT,
            "webhook-id": message_id,
            "webhook-timestamp": timestamp,
            **trace_headers(),
        }
        signed = f"{message_id}.{timestamp}.".encode() + body
        signatures = []
        for key in self._keys:
            if key.is_valid_at(now_ms * 1000):
                digest = hmac.digest(key.standard_secret, signed, hashlib.sha256)
                signatures.append("v1," + base64.b64encode(digest).decode())
        if self._keys and not signatures:
            raise ConfigurationError(
                f"No signing key for {redacted(self._url)} is currently valid. Add a new key."
            )
        if signatures:
            headers["webhook-signature"] = " ".join(signatures)
        return headers
