"""Client authentication by an RSA signature of the current time. Requires ``cryptography``."""

from __future__ import annotations

import base64
import binascii
from hashlib import sha256
from typing import Any, Final
from uuid import UUID

from landed._internal.errors import (
    ConfigurationError,
    import_optional,
    install_hint,
    require_package,
)
from landed.log.ids import ClientId
from landed.log.protocol.messages import ErrorResponse, Identify

BITS_MAX: Final = 2048
"""The largest key that fits into an ``Identify`` message."""
EXPONENT_BITS_MAX: Final = 32
"""The usual exponent has 17 bits. Verifying a signature with a long one takes 10 ms."""
AHEAD_MAX_MS: Final = 60_000
AGE_MAX_MS: Final = 120_000
"""A proof can be replayed for this long, so it must be sent over TLS."""
WRONG_TIME: Final = 10001
WRONG_SIGNATURE: Final = 10002


class KeyPair:
    """A client's RSA key pair.

    Args:
        pem: The private key, or only the public key.

    Raises:
        ConfigurationError: The key is not an RSA key of at most 2048 bits, or the ``encryption`` extra is missing.
    """

    def __init__(self, pem: bytes) -> None:
        require_package("cryptography", "use a key pair")
        from cryptography.hazmat.primitives import serialization  # noqa: PLC0415  # an extra
        from cryptography.hazmat.primitives.asymmetric import rsa  # noqa: PLC0415

        self._private: Any = None
        try:
            if b"PRIVATE" in pem:
                self._private = serialization.load_pem_private_key(pem, None)
                public = self._private.public_key()
            else:
                public = serialization.load_pem_public_key(pem)
        except (ValueError, TypeError) as error:
            raise ConfigurationError(
                "The key is not an unencrypted PEM key. Use an RSA key in PEM format without a "
                f"passphrase. ({error})"
            ) from None
        if not isinstance(public, rsa.RSAPublicKey) or public.key_size > BITS_MAX:
            raise ConfigurationError(f"The key must be an RSA key of at most {BITS_MAX} bits.")
        self.public = public.public_bytes(
            serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo
        )

    @property
    def client_id(self) -> ClientId:
        """The client ID derived from the public key."""
        return client_id_of(self.public)

    def proof(self, now_ms: int) -> Identify:
        """Return an authentication request that proves that the client has the private key.

        The request contains a signature of ``now_ms``, the current Unix time in milliseconds.
        """
        from cryptography.hazmat.primitives import hashes  # noqa: PLC0415
        from cryptography.hazmat.primitives.asymmetric import padding  # noqa: PLC0415

        nonce = str(now_ms)
        signature = self._private.sign(nonce.encode(), padding.PKCS1v15(), hashes.SHA256())
        return Identify(
            base64.b64encode(self.public).decode(), nonce, base64.b64encode(signature).decode()
        )


def client_id_of(public: bytes) -> ClientId:
    """Derive the client ID from a DER-encoded public key. This mapping must not change."""
    return ClientId(UUID(bytes=sha256(public).digest()[15::-1]))


def verify_proof(identify: Identify, now_ms: int) -> bytes | ErrorResponse:
    """Verify the RSA signature and the signed timestamp in a client's handshake.

    Return the client's DER-encoded public key, or an error response if the signature is invalid or
    the timestamp is too far from ``now_ms``.
    """
    if import_optional("cryptography") is None:
        detail = f"the server cannot verify a key pair: {install_hint('cryptography')}"
        return ErrorResponse(WRONG_SIGNATURE, {"detail": detail})
    from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm  # noqa: PLC0415
    from cryptography.hazmat.primitives import hashes, serialization  # noqa: PLC0415
    from cryptography.hazmat.primitives.asymmetric import padding, rsa  # noqa: PLC0415

    nonce = identify.nonce or ""
    if not (nonce.isascii() and nonce.isdigit() and len(nonce) <= len(str(2**64))):
        return ErrorResponse(WRONG_TIME)
    if not now_ms - AGE_MAX_MS <= int(nonce) <= now_ms + AHEAD_MAX_MS:
        return ErrorResponse(WRONG_TIME, {"detail": "the clocks differ by more than a minute"})
    try:
        public = base64.b64decode(identify.public_key or "", validate=True)
        signature = base64.b64decode(identify.signature or "", validate=True)
        key = serialization.load_der_public_key(public)
        if not isinstance(key, rsa.RSAPublicKey) or key.key_size > BITS_MAX:
            return ErrorResponse(WRONG_SIGNATURE)
        if key.public_numbers().e.bit_length() > EXPONENT_BITS_MAX:
            return ErrorResponse(WRONG_SIGNATURE)
        key.verify(signature, nonce.encode(), padding.PKCS1v15(), hashes.SHA256())
    except (binascii.Error, ValueError, InvalidSignature, UnsupportedAlgorithm):
        return ErrorResponse(WRONG_SIGNATURE)
    return public
