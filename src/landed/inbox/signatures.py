"""Verification of webhook signatures over the raw body, before it is parsed.

Supports Standard Webhooks (``v1`` HMAC-SHA-256, and ``v1a`` and ``v2a`` Ed25519) and a configurable HMAC scheme
for providers with their own header. The work per delivery is bounded. Comparisons take
constant time, and malformed tokens are skipped.
"""

from __future__ import annotations

import base64
import binascii
import functools
import hashlib
import hmac
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Final, Protocol

from landed.base.errors import ConfigurationError
from landed.http.signing_keys import SigningKey, check_secret
from landed.inbox.cloudevents import timestamp_us
from landed.inbox.events import RejectedDelivery, Verified

TOKENS_MAX: Final = 16
"""The maximum number of signature tokens that are checked per delivery."""
_PUBLIC_KEYS: Final = (
    *(b"pk_live_", b"pk_test_", b"whpk_", b"-----BEGIN ", b"ssh-"),
    *(b"MFkwEwYHKoZIzj0", b"MCowBQYDK2Vw", b"MIIBIjANBgkqhkiG9w0"),  # ECDSA, Ed25519, RSA in DER
)
"""The prefixes of keys that are published."""
_SECOND_US: Final = 1_000_000

Ed25519Check = Callable[[bytes, bytes, bytes], bool]
"""Takes a 32-byte public key, a 64-byte signature and a message, and returns whether the signature
is valid.

It is injected, because ``cryptography`` is slow to import.
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class StandardScheme:
    """The Standard Webhooks scheme, which signs ``id.timestamp.body`` with one or more keys."""

    keys: tuple[SigningKey, ...]
    tolerance_s: int = 300
    """The maximum difference between the signed timestamp and the current time, in seconds."""
    headers: tuple[str, str, str] = ("webhook-id", "webhook-timestamp", "webhook-signature")
    """Svix names them ``svix-id``, ``svix-timestamp`` and ``svix-signature``."""
    endpoint_id: str = ""
    """The sender's id of this endpoint, which a ``v2a`` signature covers."""

    def __post_init__(self) -> None:
        for key in self.keys:
            if key.secret:
                check_hmac_secret(key.standard_secret, f"The webhook secret {key.id}")


class PublicKey(Protocol):
    """The interface of a public-key algorithm with which a provider signs its webhooks."""

    def sign(self, secret: bytes, message: bytes) -> bytes:
        """Sign ``message`` with the private key ``secret``, and return the signature. For tests."""

    def verify(self, public: bytes, signature: bytes, message: bytes) -> bool:
        """Return whether ``signature`` is valid for ``message`` under the public key ``public``."""


@dataclass(frozen=True, slots=True, kw_only=True)
class HmacScheme:
    """A provider-specific header with one or more hex or base64 HMAC values.

    The header is either a single value (``sha256=<hex>``) or a list
    (``t=1700000000,v1=<hex>,v1=<hex>``).
    """

    keys: tuple[SigningKey, ...]
    header: str
    prefixes: tuple[str, ...] = ("v1=",)
    """The prefixes of signature values. An empty string accepts a value without a prefix."""
    timestamp_prefix: str | None = "t="
    """The prefix of the timestamp (seconds since 1970 or ISO 8601).

    ``None`` if ``header`` has no timestamp.
    """
    timestamp_header: str | None = None
    """A separate header that carries the timestamp."""
    intro: bytes = b""
    """A constant prefix of the signed bytes."""
    separator: str = ","
    encoding: str = "hex"
    """``hex`` or ``base64``."""
    joiner: bytes = b"."
    """The separator between the timestamp and the body in the signed bytes."""
    algorithm: str = "sha256"
    """The HMAC's hash algorithm, as ``hashlib`` names it."""
    tokens_max: int = TOKENS_MAX
    """How many values are checked. Each costs only a comparison, unless there is a ``public_key``."""
    public_key: PublicKey | None = None
    """An asymmetric algorithm to use instead of HMAC.

    Each key's ``secret`` is then the public key.
    """
    tolerance_s: int = 300

    def __post_init__(self) -> None:
        for key in self.keys:
            # A key that has only a public part has an empty secret, with which anyone could sign.
            check = check_secret if self.public_key else check_hmac_secret
            check(key.secret, f"The webhook secret {key.id}")


def check_hmac_secret(secret: bytes, where: str) -> None:
    """Raise ``ConfigurationError`` if a stranger could know or guess the secret named ``where``."""
    check_secret(secret, where)
    if secret.startswith(_PUBLIC_KEYS):
        raise ConfigurationError(
            f"{where} is a public key or a certificate, so anyone could forge a signature. Use "
            "the signing secret from the provider's webhook settings."
        )


Authentication = StandardScheme | HmacScheme


class SignatureVerifier(Protocol):
    """The interface for checking a webhook's signature, implemented by ``landed.providers``."""

    def verify(
        self,
        headers: Mapping[str, Sequence[str]],
        body: bytes,
        now: datetime,
        *,
        is_stale_approved: bool = False,
    ) -> Verified | RejectedDelivery:
        """Check a webhook's signature.

        Return the details of the match, such as the key's id, or a rejection.
        """


def verify(
    authentication: Authentication,
    *,
    source: str,
    headers: Mapping[str, Sequence[str]],
    body: bytes,
    now_us: int,
    is_stale_approved: bool = False,
    check_ed25519: Ed25519Check | None = None,
) -> Verified | RejectedDelivery:
    """Verify a delivery's signature and timestamp, and return the result.

    Args:
        authentication: The source's scheme and keys.
        source: The source's name. It is never taken from the request.
        headers: All values of each header, by lower-case name.
        body: The raw request body.
        now_us: The current time in microseconds since 1970.
        is_stale_approved: Accept a timestamp outside the tolerance. The signature must still be
            valid.
        check_ed25519: Verifies ``v1a`` and ``v2a`` tokens. Without it, they are skipped.
    """
    if isinstance(authentication, StandardScheme):
        match = _match_standard(authentication, headers, body, now_us, check_ed25519)
    else:
        match = _match_provider_hmac(authentication, headers, body, now_us)
    if isinstance(match, RejectedDelivery):
        return match
    return check_signed_time(
        authentication, source, match, now_us, is_stale_approved=is_stale_approved
    )


def check_signed_time(
    authentication: Authentication,
    source: str,
    match: _Match,
    now_us: int,
    *,
    is_stale_approved: bool,
) -> Verified | RejectedDelivery:
    """Check the time of a valid signature. ``match`` has its key, its time and its method."""
    key, signed_us, method = match
    result = "verified"
    if signed_us is not None and abs(now_us - signed_us) > authentication.tolerance_s * _SECOND_US:
        if not is_stale_approved:
            return RejectedDelivery(
                status=401,
                reason="timestamp_out_of_range",
                detail="The signed timestamp is too far from the current time.",
            )
        result = "verified-stale-approved"
    return Verified(source=source, key_id=key.id, method=method, signed_us=signed_us, result=result)


def sign(scheme: Authentication, body: bytes, *, id: str, now_s: int) -> dict[str, str]:
    """Sign a webhook body with the first key of ``scheme``, and return the headers. For tests."""
    key = scheme.keys[0]
    time = str(now_s)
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


_Match = tuple[SigningKey, int | None, str]


def _match_standard(
    scheme: StandardScheme,
    headers: Mapping[str, Sequence[str]],
    body: bytes,
    now_us: int,
    check_ed25519: Ed25519Check | None,
) -> _Match | RejectedDelivery:
    id_name, time_name, signature_name = map(str.lower, scheme.headers)
    lines = [headers.get(name, ()) for name in (id_name, time_name, signature_name)]
    if any(len(line) != 1 or not line[0] for line in lines):
        return RejectedDelivery(
            status=400,
            reason="bad_syntax",
            detail=f"{id_name}, {time_name} and {signature_name} must each occur exactly once",
        )
    (message_id,), (time_text,), (signature,) = lines
    signed_us = _parse_seconds_us(time_text)
    if signed_us is None:
        return RejectedDelivery(
            status=400, reason="bad_syntax", detail=f"{time_name} is not a valid timestamp"
        )
    signed = f"{message_id}.{time_text}.".encode() + body
    keys = _valid_keys(scheme.keys, now_us)
    tokens = [token.partition(",") for token in signature.split(" ", TOKENS_MAX)[:TOKENS_MAX]]
    values = [(version, _decode_base64(text)) for version, _, text in tokens]
    secrets = [(key, key.standard_secret) for key in keys if key.secret]
    matching_key = _find_hmac_key(
        secrets, signed, [value for version, value in values if version == "v1"]
    )
    if matching_key is None and check_ed25519 is not None:
        messages = {"v1a": signed}
        if scheme.endpoint_id:
            messages["v2a"] = hashlib.sha256(f"{scheme.endpoint_id}.".encode() + signed).digest()
        for signed_version, message in messages.items():
            pairs = [
                (key, key.standard_public, value)
                for version, value in values
                if version == signed_version and value is not None and len(value) == 64
                for key in keys
                if key.public
            ]
            matching_key = matching_key or _find_public_key(pairs, message, check_ed25519)
    return (
        unauthenticated()
        if matching_key is None
        else (matching_key, signed_us, "standard-webhooks")
    )


def _match_provider_hmac(
    scheme: HmacScheme, headers: Mapping[str, Sequence[str]], body: bytes, now_us: int
) -> _Match | RejectedDelivery:
    lines = headers.get(scheme.header.lower(), ())
    if not lines:
        return unauthenticated()
    tokens = [
        token.strip()
        for line in lines[: scheme.tokens_max]
        for token in line.split(scheme.separator, TOKENS_MAX)
    ][: scheme.tokens_max + 1]
    signed_us: int | None = None
    signed = scheme.intro + body
    times = _read_timestamps(scheme, headers, tokens)
    if times is not None:
        if len(times) == 1:
            signed_us = _parse_seconds_us(times[0]) or timestamp_us(times[0])
        if signed_us is None:
            return RejectedDelivery(
                status=400,
                reason="bad_syntax",
                detail=f"{scheme.header} needs exactly one valid timestamp",
            )
        signed = scheme.intro + times[0].encode() + scheme.joiner + body
    decode = _decode_hex if scheme.encoding == "hex" else _decode_base64
    values = [
        decode(token.removeprefix(prefix))
        for token in tokens
        for prefix in scheme.prefixes
        if token.startswith(prefix)
    ]
    keys = _valid_keys(scheme.keys, now_us)
    if scheme.public_key is None:
        matching_key = _find_hmac_key(
            [(key, key.secret) for key in keys], signed, values, scheme.algorithm
        )
    else:
        pairs = [(key, key.secret, value) for value in values if value for key in keys]
        matching_key = _find_public_key(pairs, signed, scheme.public_key.verify)
    return unauthenticated() if matching_key is None else (matching_key, signed_us, "hmac")


def _read_timestamps(
    scheme: HmacScheme, headers: Mapping[str, Sequence[str]], tokens: Sequence[str]
) -> Sequence[str] | None:
    """Return the timestamps in a webhook's headers, or ``None`` if the sender signs none."""
    if scheme.timestamp_header is not None:
        return headers.get(scheme.timestamp_header.lower(), ())
    prefix = scheme.timestamp_prefix
    if prefix is None:
        return None
    return [token.removeprefix(prefix) for token in tokens if token.startswith(prefix)]


def _valid_keys(keys: Sequence[SigningKey], now_us: int) -> list[SigningKey]:
    return [key for key in keys if key.is_valid_at(now_us)]


def _find_hmac_key(
    secrets: Sequence[tuple[SigningKey, bytes]],
    signed: bytes,
    values: Sequence[bytes | None],
    algorithm: str = "sha256",
) -> SigningKey | None:
    """Return the signing key whose HMAC of ``signed`` equals one of ``values``, or ``None``."""
    candidates = [value for value in values if value is not None]
    if not candidates:
        return None
    for key, secret in secrets:
        expected = hmac.digest(secret, signed, algorithm)
        if any(hmac.compare_digest(expected, value) for value in candidates):
            return key
    return None


def _find_public_key(
    pairs: Sequence[tuple[SigningKey, bytes, bytes]], signed: bytes, check: Ed25519Check
) -> SigningKey | None:
    """Return the public key that verifies one of the signatures, or ``None``."""
    for key, public, value in pairs:
        if check(public, value, signed):
            return key
    return None


def unauthenticated() -> RejectedDelivery:
    """Return the 401 rejection for a missing or invalid signature."""
    return RejectedDelivery(
        status=401, reason="unauthenticated", detail="The signature is missing or invalid."
    )


def _parse_seconds_us(text: str) -> int | None:
    """Convert a string of whole seconds to microseconds. Return ``None`` if it is invalid."""
    if not (text.isascii() and text.isdigit() and len(text) <= 12):
        return None
    return int(text) * _SECOND_US


def _decode_base64(text: str) -> bytes | None:
    try:
        return base64.b64decode(text, validate=True)
    except binascii.Error, ValueError:
        return None


def _decode_hex(text: str) -> bytes | None:
    try:
        return bytes.fromhex(text) if len(text) in (40, 64, 128) else None
    except ValueError:
        return None


@functools.cache
def find_ed25519_check() -> Ed25519Check:
    """Return a function that verifies Ed25519 signatures."""
    from cryptography.exceptions import InvalidSignature  # noqa: PLC0415  # slow to import
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey  # noqa: PLC0415

    def check(public: bytes, signature: bytes, message: bytes) -> bool:
        try:
            Ed25519PublicKey.from_public_bytes(public).verify(signature, message)
        except InvalidSignature, ValueError:
            return False
        return True

    return check
