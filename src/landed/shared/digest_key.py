"""Where a program brings its digest key from: handed in, an environment variable, a file."""

from __future__ import annotations

from typing import Final

from landed.shared.errors import ConfigurationError
from landed.shared.payload_keys import secret_given

ENVIRONMENT: Final = "LANDED_DIGEST_KEY"
KEY_BYTES_MIN: Final = 16


def load_digest_key(given: bytes | None) -> bytes | None:
    """Find the key that identities are digested with; None: the one that is kept in the database.

    In order: what was handed in, ``LANDED_DIGEST_KEY`` (text), the file that ``LANDED_DIGEST_KEY_FILE``
    names. Losing it stops the next start.

    Raises:
        ConfigurationError: it is shorter than 16 bytes, or its file cannot be read.
    """
    if given is not None:
        return _checked(given, "digest_key=")
    text = secret_given(ENVIRONMENT)
    return _checked(text.encode(), ENVIRONMENT) if text else None


def _checked(key: bytes, where: str) -> bytes:
    if len(key) < KEY_BYTES_MIN:
        raise ConfigurationError(f"{where}: a digest key has at least {KEY_BYTES_MIN} bytes")
    return key
