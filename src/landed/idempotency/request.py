"""One keyed request: which key, for what, and until when. No web framework is needed here."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass
from typing import Final, TypeVar

from landed.effects.rules.headers import FenceText, parse_expires, parse_fence
from landed.idempotency.refusals import IdempotencyError, RejectionReason
from landed.shared.fingerprint import NotExactError, canonical_json, digest_parts, parse_json
from landed.shared.idempotency_key import BadKeyError, key_in_path, parse_key_header

T = TypeVar("T")

_PORT: Final = re.compile(r":\d+$")
_BOUNDARY: Final = re.compile(r'boundary="?([^";]+)', re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class KeyedRequest:
    """One request, as its method, URL, headers and body say it."""

    key: str
    fingerprint: bytes
    """Of method, path, query and body: what the key is bound to."""
    fence: FenceText | None
    expires_us: int | None
    body: bytes


def keyed_request(
    method: str, path: str, query: str, headers: Iterable[tuple[str, str]], body: bytes
) -> KeyedRequest:
    """Read ``Idempotency-Key``, ``Landed-Fence`` and ``Landed-Expires``.

    Args:
        method: as ``POST``.
        path: of the URL, as the service routes by it.
        query: of the URL, without the question mark.
        headers: every line, as ``headers.items()`` of Starlette and Werkzeug gives them.
        body: the raw bytes.

    Raises:
        IdempotencyError: the key is missing, or a header is none or comes twice.
    """
    lines = [(name.lower(), value) for name, value in headers]
    key = read_key(lines, is_required=True)
    assert key is not None
    fingerprint = request_fingerprint(method, path, query, _only(lines, "content-type") or "", body)
    return KeyedRequest(key, fingerprint, read_fence(lines), read_expiry(lines), body)


def read_key(lines: list[tuple[str, str]], *, is_required: bool) -> str | None:
    """Read ``Idempotency-Key`` from headers with lowercase names.

    Raises:
        IdempotencyError: the header is invalid, repeated, or required and missing.
    """
    values = [value for name, value in lines if name == "idempotency-key"]
    try:
        return parse_key_header(values) if values or is_required else None
    except BadKeyError as e:
        raise IdempotencyError(RejectionReason.KEY_INVALID, str(e)) from None


def read_fence(lines: list[tuple[str, str]]) -> FenceText | None:
    """Read ``Landed-Fence``, like ``read_key``."""
    return _parse(lines, "landed-fence", parse_fence)


def read_expiry(lines: list[tuple[str, str]]) -> int | None:
    """Read ``Landed-Expires`` as microseconds since 1970, like ``read_key``."""
    return _parse(lines, "landed-expires", parse_expires)


def asked_key(segment: str) -> str:
    """Read the key that a question's URL names, with its percent-encoding undone.

    Raises:
        IdempotencyError: no request could have this key, so nothing is said about it.
    """
    try:
        return key_in_path(segment)
    except BadKeyError as e:
        raise IdempotencyError(RejectionReason.KEY_INVALID, str(e)) from None


class BodyDigest:
    """An incremental digest of a request body (rule K2).

    A JSON body with other whitespace or member order has the same digest, and so does a multipart body
    with another boundary. Only JSON is kept in memory.
    """

    def __init__(self, content_type: str) -> None:
        kind = content_type.partition(";")[0].strip().lower()
        found = _BOUNDARY.search(content_type) if kind.startswith("multipart/") else None
        self._boundary = b"--" + found[1].encode("latin-1", "replace") if found else b""
        self._is_json = kind.endswith("json")
        self._hash = hashlib.sha256()
        self._pending = bytearray()

    def update(self, chunk: bytes) -> None:
        """Add the next part of the body."""
        self._pending += chunk
        if self._is_json:
            return
        if self._boundary:
            *parts, self._pending = self._pending.split(self._boundary)
            for part in parts:
                self._hash.update(part + b"--boundary")
        # The end may be the first half of a boundary.
        settled = max(0, len(self._pending) - len(self._boundary))
        self._hash.update(self._pending[:settled])
        del self._pending[:settled]

    def fingerprint(self, method: str, path: str, query: str, *, host: str = "") -> bytes:
        """Return the 32-byte fingerprint of the request that has this body."""
        rest, body = bytes(self._pending), self._hash.copy()
        if self._is_json:
            with suppress(NotExactError):  # then it is compared byte for byte
                rest = canonical_json(parse_json(rest))
        body.update(rest)
        # Replicas of one site may be reached on different ports.
        site = _PORT.sub("", host.lower())
        parts = (method.upper(), site, path, query)
        return digest_parts(*(part.encode() for part in parts), body.digest())


def request_fingerprint(
    method: str, path: str, query: str, content_type: str, body: bytes, *, host: str = ""
) -> bytes:
    """Return the 32-byte digest of everything that an idempotency key is bound to (rule K2)."""
    digest = BodyDigest(content_type)
    digest.update(body)
    return digest.fingerprint(method, path, query, host=host)


def _parse(lines: list[tuple[str, str]], name: str, parse: Callable[[str], T]) -> T | None:
    value = _only(lines, name)
    try:
        return None if value is None else parse(value)
    except ValueError as e:
        raise IdempotencyError(RejectionReason.MALFORMED, str(e)) from None


def _only(lines: list[tuple[str, str]], name: str) -> str | None:
    """The value of a header; of two lines none is taken, since a proxy may have taken the other."""
    values = [value for found, value in lines if found == name]
    if len(values) > 1:
        raise IdempotencyError(RejectionReason.MALFORMED, f"more than one {name} header")
    return values[0] if values else None
