"""Loads the secret with which Landed hashes payloads, if it is kept outside the database."""

from __future__ import annotations

from typing import Final

from landed.base.encryption_keys import read_secret
from landed.base.errors import ConfigurationError

DIGEST_KEY_VARIABLE: Final = "LANDED_DIGEST_KEY"
KEY_BYTES_MIN: Final = 16


def load_digest_key(key: bytes | None) -> bytes | None:
    """Return the secret that Landed uses to hash payloads, or ``None`` if none is configured.

    The secret is taken from ``key``, ``LANDED_DIGEST_KEY`` or the file named by
    ``LANDED_DIGEST_KEY_FILE``, in that order. Without one, Landed uses the secret in its database.

    Raises:
        ConfigurationError: The secret is shorter than 16 bytes, or its file cannot be read.
    """
    if key is not None:
        return _check_digest_key(key, "digest_key=")
    text = read_secret(DIGEST_KEY_VARIABLE)
    return _check_digest_key(text.encode(), DIGEST_KEY_VARIABLE) if text else None


def _check_digest_key(key: bytes, where: str) -> bytes:
    if len(key) < KEY_BYTES_MIN:
        raise ConfigurationError(
            f"{where}: the digest key must have at least {KEY_BYTES_MIN} bytes, but has {len(key)}."
        )
    return key
