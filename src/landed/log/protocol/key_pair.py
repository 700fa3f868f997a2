"""Who calls, proven by an RSA key pair: the caller signs the time. Needs ``cryptography``."""

from __future__ import annotations

import base64
import binascii
from hashlib import sha256
from typing import Any, Final
from uuid import UUID

from landed.log.protocol.messages import Failure, Identify
from landed.shared.errors import ConfigurationError
from landed.shared.extras import import_optional, install_hint, missing_extra_error
from landed.shared.ids import ClientId

BITS_MAX: Final = 2048
"""What fits into the message."""
EXPONENT_BITS_MAX: Final = 32
"""Everybody's has 17. A signature under a long one takes 10 ms to check."""
AHEAD_MAX_MS: Final = 60_000
AGE_MAX_MS: Final = 120_000
"""A proof can be used again for so long: it travels encrypted."""
WRONG_TIME: Final = 10001
WRONG_SIGNATURE: Final = 10002


class KeyPair:
    """The key pair of one client.

    Args:
        pem: the private key, or only the public one.

    Raises:
        ConfigurationError: it is no RSA key of at most 2048 bits.
        ImportError: ``cryptography`` is missing.
    """

    def __init__(self, pem: bytes) -> None:
        try:
            from cryptography.hazmat.primitives import serialization  # noqa: PLC0415  # an extra
            from cryptography.hazmat.primitives.asymmetric import rsa  # noqa: PLC0415
        except ModuleNotFoundError as error:
            raise missing_extra_error(error) from None
        self._private: Any = None
        try:
            if b"PRIVATE" in pem:
                self._private = serialization.load_pem_private_key(pem, None)
                public = self._private.public_key()
            else:
                public = serialization.load_pem_public_key(pem)
        except (ValueError, TypeError) as error:
            raise ConfigurationError(f"this is no key in PEM without a password: {error}") from None
        if not isinstance(public, rsa.RSAPublicKey) or public.key_size > BITS_MAX:
            raise ConfigurationError(f"an RSA key of {BITS_MAX} bits is needed")
        self.public = public.public_bytes(
            serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo
        )

    @property
    def client_id(self) -> ClientId:
        """The client that it belongs to."""
        return client_id_of(self.public)

    def proof(self, now_ms: int) -> Identify:
        """Say who we are, now."""
        from cryptography.hazmat.primitives import hashes  # noqa: PLC0415
        from cryptography.hazmat.primitives.asymmetric import padding  # noqa: PLC0415

        nonce = str(now_ms)
        signature = self._private.sign(nonce.encode(), padding.PKCS1v15(), hashes.SHA256())
        return Identify(
            base64.b64encode(self.public).decode(), nonce, base64.b64encode(signature).decode()
        )


def client_id_of(public: bytes) -> ClientId:
    """The client that a public key belongs to, on every server and for ever. ``public`` is in DER."""
    return ClientId(UUID(bytes=sha256(public).digest()[15::-1]))


def proven(asked: Identify, now_ms: int) -> bytes | Failure:
    """Check a proof. Returns the public key that it is of, in DER."""
    if import_optional("cryptography") is None:
        return Failure(WRONG_SIGNATURE, {"detail": install_hint("cryptography")})
    from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm  # noqa: PLC0415
    from cryptography.hazmat.primitives import hashes, serialization  # noqa: PLC0415
    from cryptography.hazmat.primitives.asymmetric import padding, rsa  # noqa: PLC0415

    nonce = asked.nonce or ""
    if not (nonce.isascii() and nonce.isdigit() and len(nonce) <= len(str(2**64))):
        return Failure(WRONG_TIME)
    if not now_ms - AGE_MAX_MS <= int(nonce) <= now_ms + AHEAD_MAX_MS:
        return Failure(WRONG_TIME, {"detail": "the clocks differ by more than a minute"})
    try:
        public = base64.b64decode(asked.public_key or "", validate=True)
        signature = base64.b64decode(asked.signature or "", validate=True)
        key = serialization.load_der_public_key(public)
        if not isinstance(key, rsa.RSAPublicKey) or key.key_size > BITS_MAX:
            return Failure(WRONG_SIGNATURE)
        if key.public_numbers().e.bit_length() > EXPONENT_BITS_MAX:
            return Failure(WRONG_SIGNATURE)
        key.verify(signature, nonce.encode(), padding.PKCS1v15(), hashes.SHA256())
    except (binascii.Error, ValueError, InvalidSignature, UnsupportedAlgorithm):
        return Failure(WRONG_SIGNATURE)
    return public
