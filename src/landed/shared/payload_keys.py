"""Payloads encrypted at rest, under keys that the program holds and the database does not.

A stored payload says which key it needs, so that several keys may be in use while one is replaced, and so
that it is known which one is missing. A process has one set of keys.
"""

from __future__ import annotations

import base64
import binascii
import hashlib
import os
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

from landed.shared.errors import ConfigurationError
from landed.shared.extras import missing_extra_error

if TYPE_CHECKING:
    from cryptography.fernet import Fernet

ENVIRONMENT: Final = "LANDED_ENCRYPTION_KEYS"
KEY_BYTES: Final = 32
MARK: Final = b"\x80LP1"
"""How a protected payload begins. No text does, in any encoding that JSON may have."""
TEXT_MARK: Final = "LP1~"
"""How a protected text begins."""
NAME_BYTES: Final = 4
"""Behind the mark stands which key it needs."""
PLAIN: Final = bytes(NAME_BYTES)
"""In place of a key's name: the rest is as it came, and only looked like a protected payload."""


class PayloadUnreadableError(ConfigurationError):
    """A payload cannot be read: its key is missing, or it was changed. Nothing else of its row is lost."""

    def __init__(self, why: str) -> None:
        super().__init__(f"a payload cannot be read: {why}")
        self.why = why


class UnreadablePayload:
    """What a database gives in place of a payload that cannot be read; ``bytes()`` of it says why.

    It can be stored again as it is, so that a copy is readable once the key is back.
    """

    def __init__(self, stored: bytes, why: str) -> None:
        self.stored = stored
        self.why = why

    def __bytes__(self) -> bytes:
        raise PayloadUnreadableError(self.why)

    def __repr__(self) -> str:
        return f"<{self.why}>"


class UnreadableText(str):
    """Why a text cannot be read, in its place. It can be stored again like ``UnreadablePayload``."""

    __slots__ = ("stored",)
    stored: str


StoredPayload = bytes | UnreadablePayload
"""What a database gives for a payload. ``bytes()`` reads it, or raises ``PayloadUnreadableError``."""


def readable(payload: StoredPayload | None) -> bytes | None:
    """A payload that is needed.

    Raises:
        PayloadUnreadableError: saying which key is missing.
    """
    return None if payload is None else bytes(payload)


def if_readable(payload: StoredPayload | None) -> bytes | None:
    """A payload of which only a part is shown beside other facts: nothing, if it cannot be read."""
    return payload if isinstance(payload, bytes) else None


class PayloadKeys:
    """A set of keys: the first protects, and all of them read.

    Args:
        keys: each the base64 of 32 random bytes, as ``openssl rand -base64 32`` prints it; none: payloads
            are kept as they come.

    Raises:
        ConfigurationError: one is no such key.
        ImportError: ``cryptography`` is not installed.
    """

    def __init__(self, keys: Sequence[str] = ()) -> None:
        self._ciphers: dict[bytes, Fernet] = dict(map(_cipher, keys))
        self.newest = next(iter(self._ciphers), None)
        """The name of the key that protects; None: there is none."""

    def __eq__(self, other: object) -> bool:
        return isinstance(other, PayloadKeys) and list(self._ciphers) == list(other._ciphers)

    __hash__ = None  # type: ignore[assignment]  # nothing is looked up by it

    def has(self, name: str) -> bool:
        """Whether the key of this name is there; names are hexadecimal."""
        return bytes.fromhex(name) in self._ciphers

    def protect(self, payload: StoredPayload) -> bytes:
        """What is stored of a payload."""
        if isinstance(payload, UnreadablePayload):
            return payload.stored
        if self.newest is None:
            return MARK + PLAIN + payload if payload.startswith(MARK) else payload
        token = self._ciphers[self.newest].encrypt(payload)
        # Without its base64 a token is a quarter smaller.
        return MARK + self.newest + base64.urlsafe_b64decode(token)

    def read(self, stored: bytes) -> StoredPayload:
        """The payload that was stored."""
        if not stored.startswith(MARK):
            return stored
        begin = len(MARK) + NAME_BYTES
        name, kept = stored[len(MARK) : begin], stored[begin:]
        if name == PLAIN:
            return kept
        if name not in self._ciphers:
            return UnreadablePayload(
                stored,
                f"its key {name.hex()} is missing; add it to {ENVIRONMENT} and start the program again",
            )
        from cryptography.fernet import InvalidToken  # noqa: PLC0415  # an extra

        try:
            return self._ciphers[name].decrypt(base64.urlsafe_b64encode(kept))
        except InvalidToken:
            return UnreadablePayload(stored, f"it is not what was stored under key {name.hex()}")

    def protect_text(self, text: str) -> str:
        """What is stored of a text that may quote a payload."""
        if isinstance(text, UnreadableText):
            return text.stored
        if self.newest is None or not text:
            return text
        return TEXT_MARK + base64.b64encode(self.protect(text.encode())).decode()

    def read_text(self, stored: str) -> str:
        """The text that was stored, or why it cannot be read."""
        if not stored.startswith(TEXT_MARK):
            return stored
        try:
            found = self.read(base64.b64decode(stored.removeprefix(TEXT_MARK), validate=True))
            if isinstance(found, bytes):
                return found.decode()
        except ValueError:  # it only looks like one
            return stored
        unreadable = UnreadableText(f"(this cannot be read: {found.why})")
        unreadable.stored = stored
        return unreadable


def text_beginning(name: bytes) -> str:
    """How a protected text begins that needs the key of this name."""
    # Behind the name stands the version of a token, always the same: its first bits are in the last letter.
    return TEXT_MARK + base64.b64encode(MARK + (name or PLAIN) + b"\x80").decode()[:-1]


def key_named(beginning: bytes | str) -> str:
    """The name of the key that a stored payload needs, or a text, of which this is the beginning."""
    if isinstance(beginning, str):
        beginning = base64.b64decode(beginning.removeprefix(TEXT_MARK) + "A")
    return beginning[len(MARK) :][:NAME_BYTES].hex()


def _cipher(key: str) -> tuple[bytes, Fernet]:
    try:
        from cryptography.fernet import Fernet  # noqa: PLC0415  # an extra
    except ModuleNotFoundError as e:
        raise missing_extra_error(e) from None
    try:
        secret = base64.b64decode(key.strip(), altchars=_ALTCHARS[bool({*"-_"} & {*key})])
    except (binascii.Error, ValueError):
        secret = b""
    if len(secret) != KEY_BYTES:
        raise ConfigurationError(
            f"{ENVIRONMENT}: a key for payloads is the base64 of {KEY_BYTES} random bytes; make one with: "
            "openssl rand -base64 32"
        )
    name = hashlib.sha256(b"landed payload key" + secret).digest()[:NAME_BYTES]
    return name, Fernet(base64.urlsafe_b64encode(secret))


_ALTCHARS: Final = (b"+/", b"-_")
_HELD: Final[list[PayloadKeys]] = []
"""This process's keys, once they are known."""


def held() -> PayloadKeys:
    """The keys of this process: those that its program gave, else those of ``LANDED_ENCRYPTION_KEYS``."""
    if not _HELD:
        _HELD.append(PayloadKeys(secret_given(ENVIRONMENT).split()))
    return _HELD[0]


def hold(keys: Sequence[str] | None) -> None:
    """Take the keys that a program gives; None: those of the environment.

    Raises:
        ConfigurationError: one of them is no key, or this process has others.
    """
    if keys is None:
        held()
        return
    given = PayloadKeys([keys] if isinstance(keys, str) else keys)
    if _HELD and _HELD[0] != given and _HELD[0].newest is not None:
        raise ConfigurationError(
            "a process has one set of keys for payloads, and this one has others: give all parts of the "
            f"program the same encryption_keys=, or only {ENVIRONMENT}"
        )
    _HELD[:] = [given]


def secret_given(name: str) -> str:
    """A secret of the environment: the variable itself, or the file that ``NAME_FILE`` names; or nothing.

    Raises:
        ConfigurationError: the file cannot be read, or is empty.
    """
    if text := os.environ.get(name):
        return text
    if path := os.environ.get(f"{name}_FILE"):
        try:
            found = Path(path).read_text().strip()
        except (OSError, UnicodeError) as e:
            raise ConfigurationError(f"{name}_FILE cannot be read: {e}") from None
        if not found:  # a secret that was not mounted must not mean that there is none
            raise ConfigurationError(f"{name}_FILE names a file without a secret: {path}")
        return found
    return ""
