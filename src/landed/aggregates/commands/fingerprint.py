"""Command fingerprints: 32-byte hashes that are identical on every replica."""

from __future__ import annotations

from functools import lru_cache
from hashlib import sha256
from typing import Final
from uuid import UUID

FINGERPRINT_VERSION: Final = 1
"""The version of the canonical form. Services can report it to check that replicas agree."""


class _ReadableDigest(bytes):
    """A digest whose ``repr`` shows the hashed text, for error messages."""

    text: str

    def __repr__(self) -> str:
        return repr(self.text)


def fingerprint(operation: str, *parts: tuple[str, UUID | int | str]) -> bytes:
    """Return the SHA-256 hash of an operation and its ``(name, value)`` parts, in the given order.

    Example: ``fingerprint("deposit", ("account", account_id), ("cents", 50))``.

    The hashed text is ``fp1``, the operation and ``name:value`` for each part, joined by newlines
    and encoded as UTF-8. UUIDs are in lower case. JSON formatting and header order therefore do not
    affect the result.

    Raises:
        ValueError: A string contains a newline, which could make two commands collide.
    """
    canonical = "\n".join(["fp1", operation, *[f"{name}:{value}" for name, value in parts]])
    if canonical.count("\n") != len(parts) + 1:
        raise ValueError(
            f"The operation and parts of the fingerprint for {operation!r} must not contain a "
            "newline."
        )
    return _digest(canonical)


@lru_cache(maxsize=256)  # computed twice per command: for the request and for its event
def _digest(canonical: str) -> _ReadableDigest:
    digest = _ReadableDigest(sha256(canonical.encode()).digest())
    digest.text = canonical
    return digest
