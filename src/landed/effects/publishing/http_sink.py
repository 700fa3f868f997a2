"""Outgoing Standard Webhooks. Each attempt has the same message id and a new signature."""

from __future__ import annotations

import base64
import hashlib
import hmac
from typing import Final
from urllib.parse import urlsplit

import httpx

from landed.effects.publishing.sink import (
    CLOUDEVENT,
    Delivered,
    Gone,
    NotDelivered,
    OutgoingMessage,
    SendResult,
)
from landed.effects.sending.connections import (
    BufferingTransport,
    ConnectionPools,
    ResponseTooLargeError,
    parse_retry_after,
)
from landed.shared.clock import Clock, SystemClock
from landed.shared.errors import ConfigurationError
from landed.shared.redaction import redacted
from landed.shared.signing_key import SigningKey, check_secret

_RESPONSE_BYTES_MAX: Final = 16 * 1024
"""The body is read only so that the connection can be reused."""
RETRY_AFTER_MAX_S: Final = 86_400.0
_THROTTLING: Final = frozenset({429, 502, 503, 504})
_THROTTLE_S: Final = 5.0


class HttpSink:
    """An HTTP endpoint. A 2xx response confirms delivery, and 410 pauses the outbox.

    Redirects are not followed.

    Args:
        url: The endpoint's ``https://`` or ``http://`` URL.
        keys: Signing keys. Every valid key signs, so keys can be rotated. Without keys, messages are
            not signed.
        timeout_s: The time limit in seconds for connecting, and for each read and write.
        clock: The source of timestamps, which also determines the valid keys.
    """

    def __init__(
        self,
        url: str,
        *,
        keys: tuple[SigningKey, ...] = (),
        timeout_s: float = 15.0,
        clock: Clock | None = None,
    ) -> None:
        if urlsplit(url).scheme not in ("http", "https"):
            raise ConfigurationError(
                f"An outbox URL must start with http:// or https://, not {redacted(url)!r}. "
                "For a broker, pass a sink."
            )
        for key in keys:
            check_secret(key.standard_secret, f"HttpSink, key {key.id}: secret=")
        self._url = url
        self._keys = keys
        self._clock = SystemClock() if clock is None else clock
        self._pools = ConnectionPools()
        self._client = httpx.AsyncClient(
            transport=BufferingTransport(
                self._pools, reuse=True, max_response_bytes=_RESPONSE_BYTES_MAX
            ),
            headers={"accept-encoding": "identity"},
            timeout=timeout_s,
            trust_env=False,
        )

    async def send(self, message: OutgoingMessage) -> SendResult:
        """Send one message once."""
        body = message.cloudevent()
        headers = self._headers(message.message_id, body)
        try:
            response = await self._client.post(self._url, content=body, headers=headers)
        except ResponseTooLargeError as e:
            response = e.response
        status = response.status_code
        if 200 <= status < 300:
            return Delivered({"status": status})
        if status == 410:
            return Gone("HTTP 410: the endpoint is gone")
        wait = parse_retry_after(response.headers)
        if wait is not None:
            wait = min(wait, RETRY_AFTER_MAX_S)
        elif status in _THROTTLING:
            wait = _THROTTLE_S
        if 300 <= status < 400:
            return NotDelivered(f"HTTP {status}; redirects are not followed", wait)
        return NotDelivered(f"HTTP {status}", wait)

    async def close(self) -> None:
        """Close the connections. A later ``send`` opens new ones."""
        await self._pools.aclose()

    def _headers(self, message_id: str, body: bytes) -> dict[str, str]:
        now_ms = self._clock.wall_ms()
        stamp = str(now_ms // 1000)
        headers = {
            "content-type": CLOUDEVENT,
            "webhook-id": message_id,
            "webhook-timestamp": stamp,
        }
        signed = f"{message_id}.{stamp}.".encode() + body
        signatures = [
            "v1,"
            + base64.b64encode(hmac.digest(key.standard_secret, signed, hashlib.sha256)).decode()
            for key in self._keys
            if key.is_valid_at(now_ms * 1000)
        ]
        if self._keys and not signatures:
            raise ConfigurationError(f"no signing key for {redacted(self._url)} is valid now")
        if signatures:
            headers["webhook-signature"] = " ".join(signatures)
        return headers
