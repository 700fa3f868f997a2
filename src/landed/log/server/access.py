"""Who may use a log server, and what each caller may do.

One file names them all::

    [till-1]                      # its name in logs
    key = "sha256:9f86d081…"      # or  certificate = "till-1.example",  a name in its certificate
    client_id = "6f1d3c…"         # what it writes as; "any" for a gateway that writes for its devices
    organisation = "6f1d3c…"      # the only one that it reads and writes; left out: all
    may = "write"                 # or  "read"

``landed key`` makes a key and its lines. The file holds no secret: only what a key hashes to.
"""

from __future__ import annotations

import base64
import binascii
import re
import stat
import time
import tomllib
from collections.abc import Iterator, Mapping
from hashlib import sha256
from pathlib import Path
from typing import Any, Final, Literal, NamedTuple
from uuid import UUID

import msgspec

from landed.log.protocol.key_pair import client_id_of, proven
from landed.log.protocol.messages import (
    AccessLevel,
    Failure,
    Identified,
    Identify,
    ListRequest,
    Probe,
    WatchChanges,
)
from landed.log.rules import Delete, FeedRead, Trim, Write
from landed.log.rules.writes import PlainWrite
from landed.shared.errors import ConfigurationError
from landed.shared.ids import ClientId

ANYBODY: Final = "any"
KEY_BYTES: Final = 32
_HASHED: Final = "sha256:"
_HASH: Final = re.compile(_HASHED + "[0-9a-f]{64}")

WRONG_CLIENT: Final = 10003
UNKNOWN_CALLER: Final = 10004
KEY_MISSING: Final = 10005
KEY_UNKNOWN: Final = 10006
NOT_ALLOWED: Final = 10007


class _Entry(msgspec.Struct, forbid_unknown_fields=True):
    """The lines of one caller, as they stand in the file."""

    client_id: str
    key: str | None = None
    certificate: str | None = None
    organisation: UUID | None = None
    may: Literal["read", "write"] = "write"


class Caller(NamedTuple):
    """One caller and its rights."""

    name: str
    proof: str
    """What it proves itself with: ``sha256:…`` of its key, or a name in its certificate."""
    client_id: ClientId | None
    """Nobody writes as another. None: it writes for others."""
    organisation: UUID | None
    may_write: bool
    has_proven_id: bool = False
    """Whether ``client_id`` comes from a key pair presented with an API key, not from the file."""

    def refusal_of(self, request: Any) -> Failure | None:
        """What a request is answered with instead of being carried out; None if it may be."""
        if isinstance(request, (PlainWrite, Write, Trim, Delete)):
            if not self.may_write:
                return Failure(NOT_ALLOWED, {"detail": f"{self.name} may only read"})
            if self.client_id is not None and request.client_id != self.client_id:
                detail = f"{self.name} writes as {self.client_id}, not as {request.client_id}"
                return Failure(WRONG_CLIENT, {"detail": detail})
        if self.organisation is None or isinstance(request, Probe):
            return None
        if isinstance(request, FeedRead):
            detail = f"the feed tells of all organisations, and {self.name} belongs to one"
            return Failure(NOT_ALLOWED, {"detail": detail})
        if isinstance(request, ListRequest | WatchChanges):
            asked = (
                request.orgs
                if isinstance(request, WatchChanges)
                else {getattr(request, "org", None)}
            )
            if asked == {self.organisation}:
                return None
            detail = f"{self.name} belongs to organisation {self.organisation}: ask for its own"
            return Failure(NOT_ALLOWED, {"detail": detail})
        keys = [part.key for part in request.parts] if hasattr(request, "parts") else [request.key]
        if any(key.org != self.organisation for key in keys):
            detail = f"{self.name} belongs to organisation {self.organisation}"
            return Failure(NOT_ALLOWED, {"detail": detail})
        return None

    @property
    def told(self) -> Identified:
        """What a caller hears of itself."""
        level = AccessLevel.READ_WRITE if self.may_write else AccessLevel.READ_ONLY
        return Identified(self.client_id, level)


class Access:
    """The callers of one server, by what they prove themselves with.

    Args:
        path: of the file. It is read again by ``reload``.

    Raises:
        ConfigurationError: it cannot be read, others may write it, or an entry makes no sense.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._callers = _read(path)

    def reload(self) -> None:
        """Read the file again. If it is wrong, everything stays as it was.

        Raises:
            ConfigurationError: as when it is made.
        """
        self._callers = _read(self._path)

    @property
    def needs_certificates(self) -> bool:
        """Whether some callers have no key."""
        return not all(proof.startswith(_HASHED) for proof in self._callers)

    def still_knows(self, caller: Caller) -> bool:
        """Whether a caller has the rights that it came with."""
        known = self._callers.get(caller.proof)
        if known is not None and caller.has_proven_id:
            known = known._replace(client_id=caller.client_id, has_proven_id=True)
        return known == caller

    def by_certificate(self, certificate: Mapping[str, Any] | None) -> Caller | None:
        """Find a caller by a certificate that was verified already, as ``ssl`` tells of it."""
        for name in _names_in(certificate or {}):
            caller = self._callers.get(name)
            if caller is not None and not name.startswith(_HASHED):
                return caller
        return None

    def by_key(self, asked: Identify) -> Caller | Failure:
        """Return the caller that an API key or a key pair identifies, or the failure.

        If both are presented, the API key gives the rights and the key pair gives the client id.
        """
        presented = asked.public_key if asked.api_key is None else asked.api_key
        if presented is None:
            return Failure(KEY_MISSING)
        try:
            key = base64.b64decode(presented, validate=True)
        except (binascii.Error, ValueError):
            return Failure(KEY_UNKNOWN)
        if asked.api_key is not None and len(key) != KEY_BYTES:
            return Failure(
                KEY_UNKNOWN
            )  # a public key is no secret, so it must not pass as an API key
        # The lookup is by hash, so its timing reveals nothing about the key.
        caller = self._callers.get(hashed(key))
        if caller is None:  # checked first, because verifying a signature is expensive
            return Failure(KEY_UNKNOWN)
        if asked.public_key is None:
            return caller
        public = proven(asked, now_ms())
        if isinstance(public, Failure):
            return public
        if asked.api_key is None:
            return caller
        return caller._replace(client_id=client_id_of(public), has_proven_id=True)


def now_ms() -> int:
    """Milliseconds since 1970, by this machine."""
    return time.time_ns() // 1_000_000


def hashed(key: bytes) -> str:
    """What the file holds of a key."""
    return _HASHED + sha256(key).hexdigest()


def _read(path: Path) -> dict[str, Caller]:
    try:
        if path.stat().st_mode & (stat.S_IWGRP | stat.S_IWOTH):
            raise ConfigurationError(
                f"{path}: others may write it, and so let themselves in. chmod go-w {path}"
            )
        entries = msgspec.convert(tomllib.loads(path.read_text("utf-8")), dict[str, _Entry])
    except (OSError, UnicodeError, tomllib.TOMLDecodeError, msgspec.ValidationError) as error:
        raise ConfigurationError(f"{path} cannot name the callers: {error}") from None
    callers: dict[str, Caller] = {}
    for name, entry in entries.items():
        proofs = [proof for proof in (entry.key, entry.certificate) if proof]
        is_hash = len(proofs) == 1 and _HASH.fullmatch(proofs[0]) is not None
        if len(proofs) != 1 or is_hash != (entry.key is not None):
            raise ConfigurationError(
                f"{path}: [{name}] needs either key = 'sha256:…' or certificate = 'a name in it'"
            )
        (proof,) = proofs
        if proof in callers:
            raise ConfigurationError(f"{path}: [{name}] and [{callers[proof].name}] are one caller")
        try:
            client_id = None if entry.client_id == ANYBODY else ClientId(UUID(entry.client_id))
        except ValueError:
            raise ConfigurationError(
                f"{path}: [{name}] writes as a UUID, or as '{ANYBODY}': {entry.client_id!r}"
            ) from None
        callers[proof] = Caller(name, proof, client_id, entry.organisation, entry.may == "write")
    if not callers:
        raise ConfigurationError(f"{path} names no caller. landed key NAME makes one")
    return callers


def _names_in(certificate: Mapping[str, Any]) -> Iterator[str]:
    yield from (name for _kind, name in certificate.get("subjectAltName", ()))
    for part in certificate.get("subject", ()):
        yield from (value for field, value in part if field == "commonName")
