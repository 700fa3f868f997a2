"""The keys that encrypt stored payloads.

Each stored payload names its key. This allows key rotation, and lets errors name a missing key. A
process has one set of keys.
"""

from __future__ import annotations

import base64
import binascii
import hashlib
import re
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

from landed.base.errors import ConfigurationError
from landed.base.settings import read_setting, unwrap_setting

if TYPE_CHECKING:
    from cryptography.fernet import Fernet


ENVIRONMENT: Final = "LANDED_ENCRYPTION_KEYS"
KEY_BYTES: Final = 32
MARK: Final = b"\x80LP1"
"""Prefix of an encrypted payload. No JSON document starts with it, in any encoding."""
TEXT_MARK: Final = "LP1~"
"""Prefix of an encrypted string."""
NAME_BYTES: Final = 4
"""Length of the key name that follows the prefix."""
PLAIN: Final = bytes(NAME_BYTES)
"""Key name that marks an unencrypted payload that happens to start with ``MARK``."""
PLACE_BYTES: Final = 16
_NO_PLACE: Final = bytes(PLACE_BYTES)


class PayloadUnreadableError(ConfigurationError):
    """A payload cannot be decrypted: its encryption key is missing, or the data was modified."""

    def __init__(self, why: str) -> None:
        super().__init__(f"Cannot decrypt a payload: {why}")
        self.why = why


class UnreadablePayload:
    """A placeholder for a payload that cannot be decrypted.

    Calling ``bytes()`` on it raises ``PayloadUnreadableError``.

    Storing it writes back the original ciphertext, which is readable once the key is restored.
    """

    def __init__(self, stored: bytes, why: str) -> None:
        self.stored = stored
        self.why = why

    def __bytes__(self) -> bytes:
        raise PayloadUnreadableError(self.why)

    def __repr__(self) -> str:
        return f"<{self.why}>"


class UnreadableText(str):
    """A placeholder for a string that cannot be decrypted. See ``UnreadablePayload``."""

    __slots__ = ("stored",)
    stored: str


class BoundPayload(bytes):
    """A payload that is encrypted together with the name of the column and row that it belongs to."""

    place = _NO_PLACE

    @classmethod
    def of(cls, payload: bytes, place: bytes) -> BoundPayload:
        """Return ``payload`` bound to ``place``, a digest of ``PLACE_BYTES`` bytes."""
        bound = cls(payload)
        bound.place = place
        return bound


StoredPayload = bytes | UnreadablePayload
"""A payload loaded from the database. ``bytes()`` returns it or raises an error."""


def readable(payload: StoredPayload | None) -> bytes | None:
    """Return the payload's bytes.

    Raises:
        PayloadUnreadableError: The payload cannot be decrypted.
    """
    return None if payload is None else bytes(payload)


def if_readable(payload: StoredPayload | None) -> bytes | None:
    """Return the payload's bytes, or ``None`` if it cannot be decrypted."""
    return payload if isinstance(payload, bytes) else None


_KEY: Final = re.compile(r"""[^\s,;"'\[\]\ufeff=]+=*""")


class PayloadKeys:
    """A set of encryption keys. The first one encrypts, and all of them decrypt.

    Args:
        keys: Base64-encoded 32-byte keys, as printed by ``openssl rand -base64 32``. A string may list
            several, as with spaces or commas. Without keys, payloads are stored unencrypted.

    Raises:
        ConfigurationError: A key is malformed.
    """

    def __init__(self, keys: Sequence[str] = ()) -> None:
        # The decoder ignores what follows the padding, so "NEW,OLD" would lose its second key.
        keys = [key for text in keys for key in _KEY.findall(text) or [text]]
        self._ciphers: dict[bytes, Fernet] = dict(map(_create_cipher, keys))
        self.newest = next(iter(self._ciphers), None)
        """The name of the key used for encryption, if any."""

    def __eq__(self, other: object) -> bool:
        return isinstance(other, PayloadKeys) and list(self._ciphers) == list(other._ciphers)

    __hash__ = None  # type: ignore[assignment]  # never used as a key

    def has(self, name: str) -> bool:
        """Return whether the encryption key with the hexadecimal id ``name`` is configured."""
        return bytes.fromhex(name) in self._ciphers

    def protect(self, payload: StoredPayload) -> bytes:
        """Encrypt a payload for storage, using the first configured encryption key.

        If no key is configured, the payload stays unencrypted. For an ``UnreadablePayload``, return
        its original ciphertext.
        """
        if isinstance(payload, UnreadablePayload):
            return payload.stored
        if self.newest is None:
            return MARK + PLAIN + payload if payload.startswith(MARK) else payload
        token = self._ciphers[self.newest].encrypt(getattr(payload, "place", _NO_PLACE) + payload)
        # Without its base64 a token is a quarter smaller.
        return MARK + self.newest + base64.urlsafe_b64decode(token)

    def read(self, stored: bytes) -> StoredPayload:
        """Decrypt a stored payload. Return an ``UnreadablePayload`` on failure."""
        if not stored.startswith(MARK):
            return stored
        content_start = len(MARK) + NAME_BYTES
        name = stored[len(MARK) : content_start]
        content = stored[content_start:]
        if name == PLAIN:
            return content
        if name not in self._ciphers:
            return UnreadablePayload(
                stored,
                (
                    f"its key {name.hex()} is missing. Add it to {ENVIRONMENT} and restart the "
                    "application."
                ),
            )
        from cryptography.fernet import InvalidToken  # noqa: PLC0415  # slow to import

        try:
            plain = self._ciphers[name].decrypt(base64.urlsafe_b64encode(content))
        except InvalidToken:
            return UnreadablePayload(
                stored, f"it was modified after encryption with key {name.hex()}"
            )
        return BoundPayload.of(plain[PLACE_BYTES:], plain[:PLACE_BYTES])

    def protect_text(self, text: str) -> str:
        """Encrypt a string for storage with the newest key. Without keys, return it unchanged."""
        if isinstance(text, UnreadableText):
            return text.stored
        if self.newest is None or not text:
            return text
        return TEXT_MARK + base64.b64encode(self.protect(text.encode())).decode()

    def read_text(self, stored: str) -> str:
        """Decrypt a stored string. Return an ``UnreadableText`` on failure."""
        if not stored.startswith(TEXT_MARK):
            return stored
        try:
            payload = self.read(base64.b64decode(stored.removeprefix(TEXT_MARK), validate=True))
            if isinstance(payload, bytes):
                return payload.decode()
        except ValueError:  # plain text that happens to start with the prefix
            return stored
        unreadable = UnreadableText(f"(cannot be decrypted: {payload.why})")
        unreadable.stored = stored
        return unreadable


def ciphertext_prefix(name: bytes) -> str:
    """Return the prefix of every string that was encrypted with the key whose id is ``name``."""
    # The last base64 character includes bits of the constant Fernet version byte that follows.
    return TEXT_MARK + base64.b64encode(MARK + (name or PLAIN) + b"\x80").decode()[:-1]


def key_named(beginning: bytes | str) -> str:
    """Return the id, in hexadecimal, of the key that encrypted a stored payload or string."""
    if isinstance(beginning, str):
        beginning = base64.b64decode(beginning.removeprefix(TEXT_MARK) + "A")
    return beginning[len(MARK) :][:NAME_BYTES].hex()


def _create_cipher(key: str) -> tuple[bytes, Fernet]:
    from cryptography.fernet import Fernet  # noqa: PLC0415  # slow to import

    try:
        is_url_safe = not {"-", "_"}.isdisjoint(key)
        secret = base64.b64decode(key, altchars=b"-_" if is_url_safe else b"+/")
    except binascii.Error, ValueError:
        secret = b""
    if len(secret) != KEY_BYTES:
        raise ConfigurationError(
            f"{ENVIRONMENT}: an encryption key must be {KEY_BYTES} random bytes in base64. "
            "Generate one with: openssl rand -base64 32"
        )
    name = hashlib.sha256(b"landed payload key" + secret).digest()[:NAME_BYTES]
    return name, Fernet(base64.urlsafe_b64encode(secret))


_PROCESS_KEYS: Final[list[PayloadKeys]] = []
"""This process's keys, once configured."""


def get_encryption_keys() -> PayloadKeys:
    """Return the keys that this process uses to encrypt and decrypt stored payloads.

    If none were set, they are read from the environment variable ``LANDED_ENCRYPTION_KEYS``.
    """
    if not _PROCESS_KEYS:
        _PROCESS_KEYS.append(PayloadKeys(read_keys()))
    return _PROCESS_KEYS[0]


def set_encryption_keys(keys: Sequence[str] | None) -> None:
    """Set the keys that this process uses to encrypt and decrypt stored payloads.

    With ``None``, keys that are already set are retained. If there are none, they are read from
    ``LANDED_ENCRYPTION_KEYS``.

    Raises:
        ConfigurationError: A key is malformed, or different keys are already set.
    """
    if keys is None:
        get_encryption_keys()
        return
    keys = unwrap_setting(keys)
    new_keys = PayloadKeys([keys] if isinstance(keys, str) else keys)
    if _PROCESS_KEYS and _PROCESS_KEYS[0] != new_keys and _PROCESS_KEYS[0].newest is not None:
        raise ConfigurationError(
            "This process already uses different encryption keys. Pass the same "
            f"encryption_keys= everywhere, or set only {ENVIRONMENT}."
        )
    _PROCESS_KEYS[:] = [new_keys]


def read_keys() -> list[str]:
    """Return the value of ``LANDED_ENCRYPTION_KEYS`` or of its file, as an argument for ``PayloadKeys``."""
    return [text] if (text := read_secret(ENVIRONMENT).strip()) else []


def read_secret(name: str) -> str:
    """Return the setting ``name``, or the contents of the file in ``<name>_FILE``.

    Returns an empty string if neither variable is set.

    Raises:
        ConfigurationError: The file is unreadable or empty.
    """
    if text := read_setting(name):
        return text
    if path := read_setting(f"{name}_FILE"):
        try:
            secret = Path(path).read_text(encoding="utf-8").strip()
        except (OSError, UnicodeError) as e:
            raise ConfigurationError(f"{name}_FILE cannot be read: {e}") from None
        if not secret:  # a failed secret mount must not look like an unset secret
            raise ConfigurationError(f"{name}_FILE points to an empty file: {path}")
        return secret
    return ""
