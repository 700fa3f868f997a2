"""Who sent it: signatures over the raw bytes, before anything of them is parsed (rule H1).

Standard Webhooks (``v1`` HMAC-SHA-256 and ``v1a`` Ed25519) and a configurable HMAC scheme for vendors
with a header of their own. Work is bounded (rule H4), comparison is constant-time, and a malformed token
is skipped.
"""

from __future__ import annotations

import base64
import binascii
import functools
import hashlib
import hmac
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, Protocol

from landed._internal.keys import SigningKey, check_secret
from landed.inbox.events import RejectedDelivery, Verified, timestamp_us

TOKENS_MAX: Final = 16
"""Signature tokens looked at in one delivery."""
KEYS_MAX: Final = 8
"""Keys tried for one delivery."""
PUBLIC_CHECKS_MAX: Final = 16
"""Ed25519 checks for one delivery, each of which reads the whole body: four tokens by four keys."""
_SECOND_US: Final = 1_000_000

Ed25519Check = Callable[[bytes, bytes, bytes], bool]
"""(public key of 32 bytes, signature of 64, message) -> does it verify. Handed in: this package needs no
library for it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class StandardScheme:
    """The Standard Webhooks scheme: ``id.timestamp.body`` under one or more keys."""

    keys: tuple[SigningKey, ...]
    tolerance_s: int = 300
    """How far the signed time may lie from now, either way, seconds."""
    headers: tuple[str, str, str] = ("webhook-id", "webhook-timestamp", "webhook-signature")
    """Svix names them ``svix-id``, ``svix-timestamp`` and ``svix-signature``."""

    def __post_init__(self) -> None:
        for key in self.keys:
            if key.secret:
                check_secret(key.standard_secret, f"StandardScheme, key {key.id}: secret=")


class PublicKey(Protocol):
    """A signature that is made with another key than it is checked with; handed in, as ``Ed25519Check``."""

    def sign(self, secret: bytes, message: bytes) -> bytes: ...
    def verify(self, public: bytes, signature: bytes, message: bytes) -> bool: ...


@dataclass(frozen=True, slots=True, kw_only=True)
class HmacScheme:
    """A vendor's own header with one or more hex or base64 HMAC values.

    The header is either bare (``sha256=<hex>``) or a list (``t=1700000000,v1=<hex>,v1=<hex>``).
    """

    keys: tuple[SigningKey, ...]
    header: str
    prefixes: tuple[str, ...] = ("v1=",)
    """What stands in front of a value; an empty text takes a bare value."""
    timestamp_prefix: str | None = "t="
    """What stands in front of the time, seconds since 1970 or ISO 8601. None: the scheme signs no time."""
    timestamp_header: str | None = None
    """The header that holds nothing but the time, where it is not in ``header``."""
    intro: bytes = b""
    """What stands in front of everything else in what is signed."""
    separator: str = ","
    encoding: str = "hex"
    """``hex`` or ``base64``."""
    joiner: bytes = b"."
    """Between time and body in what is signed."""
    algorithm: str = "sha256"
    """Of the HMAC, as hashlib names it."""
    public_key: PublicKey | None = None
    """In place of an HMAC; ``secret`` of each key is then the public half, as it was issued."""
    tolerance_s: int = 300

    def __post_init__(self) -> None:
        for key in self.keys:
            # A key with a public half only has the empty secret, which everybody knows.
            check_secret(key.secret, f"HmacScheme of {self.header}, key {key.id}: secret=")


Authentication = StandardScheme | HmacScheme


class Sender(Protocol):
    """Who checks deliveries by rules of its own: see ``landed.providers``."""

    def verify(
        self,
        headers: Mapping[str, Sequence[str]],
        body: bytes,
        now_us: int,
        *,
        is_stale_approved: bool = False,
    ) -> Verified | RejectedDelivery: ...


def verify(
    authentication: Authentication,
    *,
    namespace: str,
    headers: Mapping[str, Sequence[str]],
    body: bytes,
    now_us: int,
    is_stale_approved: bool = False,
    check_ed25519: Ed25519Check | None = None,
) -> Verified | RejectedDelivery:
    """Say who signed a delivery, or why it is refused.

    Args:
        authentication: the producer's scheme and keys.
        namespace: our name for the holder of those keys; never taken from the message.
        headers: by lower-case name, every line of each.
        body: the raw bytes received.
        now_us: microseconds since 1970.
        is_stale_approved: an approved run lets an old attempt time pass; a signature, never.
        check_ed25519: for ``v1a`` tokens; without it they are skipped.
    """
    if isinstance(authentication, StandardScheme):
        found = _standard(authentication, headers, body, now_us, check_ed25519)
    else:
        found = _vendor(authentication, headers, body, now_us)
    if isinstance(found, RejectedDelivery):
        return found
    key, signed_us, method = found
    result = "verified"
    if signed_us is not None and abs(now_us - signed_us) > authentication.tolerance_s * _SECOND_US:
        if not is_stale_approved:
            return RejectedDelivery(
                status=401, reason="timestamp_out_of_range", detail="the signed time is too far off"
            )
        result = "verified-stale-approved"
    return Verified(
        namespace=namespace, key_id=key.id, method=method, signed_us=signed_us, result=result
    )


def sign(scheme: Authentication, body: bytes, *, id: str, now_s: int) -> dict[str, str]:
    """The headers with which a producer would sign a body by its first key, for tests."""
    key, time = scheme.keys[0], str(now_s)
    if isinstance(scheme, StandardScheme):
        signed = f"{id}.{time}.".encode() + body
        value = base64.b64encode(hmac.digest(key.standard_secret, signed, hashlib.sha256)).decode()
        return dict(zip(scheme.headers, (id, time, f"v1,{value}"), strict=True))
    is_timed = scheme.timestamp_header is not None or scheme.timestamp_prefix is not None
    signed = scheme.intro + (time.encode() + scheme.joiner if is_timed else b"") + body
    if scheme.public_key is not None:
        digest = scheme.public_key.sign(key.secret, signed)
    else:
        digest = hmac.digest(key.secret, signed, scheme.algorithm)
    text = digest.hex() if scheme.encoding == "hex" else base64.b64encode(digest).decode()
    token = scheme.prefixes[0] + text
    if scheme.timestamp_header is not None:
        return {scheme.timestamp_header: time, scheme.header: token}
    if is_timed:
        token = f"{scheme.timestamp_prefix}{time}{scheme.separator}{token}"
    return {scheme.header: token}


_Found = tuple[SigningKey, int | None, str]


def _standard(
    scheme: StandardScheme,
    headers: Mapping[str, Sequence[str]],
    body: bytes,
    now_us: int,
    check_ed25519: Ed25519Check | None,
) -> _Found | RejectedDelivery:
    id_name, time_name, signature_name = map(str.lower, scheme.headers)
    lines = [headers.get(name, ()) for name in (id_name, time_name, signature_name)]
    if any(len(line) != 1 or not line[0] for line in lines):
        return RejectedDelivery(
            status=400,
            reason="bad_syntax",
            detail=f"{id_name}, {time_name} and {signature_name} are needed, each once",
        )
    (message_id,), (time_text,), (signature,) = lines
    signed_us = _seconds(time_text)
    if signed_us is None:
        return RejectedDelivery(
            status=400, reason="bad_syntax", detail=f"{time_name} is not a time"
        )
    signed = f"{message_id}.{time_text}.".encode() + body
    keys = _usable(scheme.keys, now_us)
    tokens = [token.partition(",") for token in signature.split(" ", TOKENS_MAX)[:TOKENS_MAX]]
    values = [(version, _base64(text)) for version, _, text in tokens]
    secrets = [(key, key.standard_secret) for key in keys if key.secret]
    found = _matching(secrets, signed, [value for version, value in values if version == "v1"])
    if found is None and check_ed25519 is not None:
        given = [value for version, value in values if version == "v1a" and value is not None]
        halves = [(key, key.standard_public) for key in keys if key.public]
        pairs = [(key, half, value) for value in given if len(value) == 64 for key, half in halves]
        found = _matching_public(pairs, signed, check_ed25519)
    return _unauthenticated() if found is None else (found, signed_us, "standard-webhooks")


def _vendor(
    scheme: HmacScheme, headers: Mapping[str, Sequence[str]], body: bytes, now_us: int
) -> _Found | RejectedDelivery:
    lines = headers.get(scheme.header.lower(), ())
    if not lines:
        return _unauthenticated()
    tokens = [
        token.strip()
        for line in lines[:TOKENS_MAX]
        for token in line.split(scheme.separator, TOKENS_MAX)
    ][: TOKENS_MAX + 1]
    signed_us: int | None = None
    signed = scheme.intro + body
    times = _times(scheme, headers, tokens)
    if times is not None:
        if len(times) != 1 or (signed_us := _seconds(times[0]) or timestamp_us(times[0])) is None:
            return RejectedDelivery(
                status=400, reason="bad_syntax", detail=f"{scheme.header} states no one time"
            )
        signed = scheme.intro + times[0].encode() + scheme.joiner + body
    decode = _hex if scheme.encoding == "hex" else _base64
    values = [
        decode(token.removeprefix(prefix))
        for token in tokens
        for prefix in scheme.prefixes
        if token.startswith(prefix)
    ]
    keys = _usable(scheme.keys, now_us)
    if scheme.public_key is None:
        found = _matching([(key, key.secret) for key in keys], signed, values, scheme.algorithm)
    else:
        pairs = [(key, key.secret, value) for value in values if value for key in keys]
        found = _matching_public(pairs, signed, scheme.public_key.verify)
    return _unauthenticated() if found is None else (found, signed_us, "hmac")


def _times(
    scheme: HmacScheme, headers: Mapping[str, Sequence[str]], tokens: Sequence[str]
) -> Sequence[str] | None:
    """The times that a delivery states; None where the scheme signs none."""
    if scheme.timestamp_header is not None:
        return headers.get(scheme.timestamp_header.lower(), ())
    prefix = scheme.timestamp_prefix
    if prefix is None:
        return None
    return [token.removeprefix(prefix) for token in tokens if token.startswith(prefix)]


def _usable(keys: Sequence[SigningKey], now_us: int) -> list[SigningKey]:
    return [key for key in keys if key.is_valid_at(now_us)][:KEYS_MAX]


def _matching(
    secrets: Sequence[tuple[SigningKey, bytes]],
    signed: bytes,
    values: Sequence[bytes | None],
    algorithm: str = "sha256",
) -> SigningKey | None:
    """The key that made one of the values. The body is read once for a key, whatever was sent."""
    given = [value for value in values if value is not None]
    for key, secret in secrets if given else ():
        right = hmac.digest(secret, signed, algorithm)
        if any(hmac.compare_digest(right, value) for value in given):
            return key
    return None


def _matching_public(
    pairs: Sequence[tuple[SigningKey, bytes, bytes]], signed: bytes, check: Ed25519Check
) -> SigningKey | None:
    """The key whose private half made one of the values, within a bound of checks."""
    for key, public, value in pairs[:PUBLIC_CHECKS_MAX]:
        if check(public, value, signed):
            return key
    return None


def _unauthenticated() -> RejectedDelivery:
    return RejectedDelivery(status=401, reason="unauthenticated", detail="no signature verifies")


def _seconds(text: str) -> int | None:
    """Microseconds of a whole number of seconds, or None for anything else."""
    if not (text.isascii() and text.isdigit() and len(text) <= 12):
        return None
    return int(text) * _SECOND_US


def _base64(text: str) -> bytes | None:
    try:
        return base64.b64decode(text, validate=True)
    except (binascii.Error, ValueError):
        return None


def _hex(text: str) -> bytes | None:
    try:
        return bytes.fromhex(text) if len(text) in (64, 128) else None
    except ValueError:
        return None


@functools.cache
def find_ed25519_check() -> Ed25519Check | None:
    """Return a function that verifies Ed25519 signatures, or ``None`` without ``cryptography``."""
    try:
        from cryptography.exceptions import InvalidSignature  # noqa: PLC0415  # an extra
        from cryptography.hazmat.primitives.asymmetric.ed25519 import (  # noqa: PLC0415
            Ed25519PublicKey,
        )
    except ImportError:
        return None

    def check(public: bytes, signature: bytes, message: bytes) -> bool:
        try:
            Ed25519PublicKey.from_public_bytes(public).verify(signature, message)
        except (InvalidSignature, ValueError):
            return False
        return True

    return check
