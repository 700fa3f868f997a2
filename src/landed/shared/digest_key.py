"""Loading of the key used to hash identifiers."""

from __future__ import annotations

from typing import Final

from landed.shared.errors import ConfigurationError
from landed.shared.payload_keys import read_secret

DIGEST_KEY_VARIABLE: Final = "LANDED_DIGEST_KEY"
KEY_BYTES_MIN: Final = 16


def load_digest_key(given: bytes | None) -> bytes | None:
    """Return the configured digest key, or ``None`` to use the key stored in the database.

    The sources are, in order: ``given``, ``LANDED_DIGEST_KEY`` and the file named by
    ``LANDED_DIGEST_KEY_FILE``. The application cannot start if the key is lost.

    Raises:
        ConfigurationError: The key is shorter than 16 bytes, or its file cannot be read.
    """
    if given is not None:
        return _checked(given, "digest_key=")
    text = read_secret(DIGEST_KEY_VARIABLE)
    return _checked(text.encode(), DIGEST_KEY_VARIABLE) if text else None


def _checked(key: bytes, where: str) -> bytes:
    if len(key) < KEY_BYTES_MIN:
        raise ConfigurationError(
            f"{where}: the digest key must have at least {KEY_BYTES_MIN} bytes."
        )
    return key
