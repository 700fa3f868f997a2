"""Authentication and authorization for a log server.

Callers are listed in a TOML file::

    [till-1]                      # the name used in logs
    key = "sha256:9f86d081…"      # or certificate = "till-1.example", a name in its certificate
    client_id = "6f1d3c…"         # the client ID it must write with, or "any" for a gateway
    organisation = "6f1d3c…"      # optional, restricts it to one organization
    may = "write"                 # or "read", or "delete", which also allows trims and deletes

``landed log keygen`` generates a key and its entry. The file contains only hashes of keys.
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

from landed._internal.errors import ConfigurationError
from landed._internal.instrumentation import EventCallback
from landed.log.ids import ClientId
from landed.log.model import Delete, Deleted, FeedPage, FeedRead, Trim, Trimmed, Write
from landed.log.model.requests import PlainWrite
from landed.log.protocol.key_pair import client_id_of, verify_proof
from landed.log.protocol.messages import (
    AccessLevel,
    ErrorResponse,
    Identified,
    Identify,
    ListRequest,
    Probe,
    WatchChanges,
    WireResponse,
)

ANYBODY: Final = "any"
KEY_BYTES: Final = 32
_HASHED: Final = "sha256:"
_HASH: Final = re.compile(_HASHED + "[0-9a-f]{64}")

WRONG_CLIENT: Final = 10003
UNKNOWN_CALLER: Final = 10004
KEY_MISSING: Final = 10005
KEY_UNKNOWN: Final = 10006
NOT_ALLOWED: Final = 10007

Right = Literal["read", "write", "delete"]
"""What a caller may do. Each right includes those before it."""


class _CallerEntry(msgspec.Struct, forbid_unknown_fields=True):
    """One client's credential and permissions, as listed in the server's callers file."""

    client_id: str
    key: str | None = None
    certificate: str | None = None
    organisation: UUID | None = None
    may: Right = "write"


class Caller(NamedTuple):
    """An authenticated caller and its permissions."""

    name: str
    proof: str
    """The credential: the ``sha256:…`` hash of its key, or a name in its certificate."""
    client_id: ClientId | None
    """The client ID that its writes must use. ``None`` allows any."""
    organisation: UUID | None
    may: Right
    has_proven_id: bool = False
    """Whether ``client_id`` comes from a key pair presented with an API key, not from the file."""

    def check_permission(self, request: Any) -> ErrorResponse | None:
        """Return the rejection if the caller may not make this request, or ``None``."""
        if isinstance(request, (PlainWrite, Write, Trim, Delete)):
            if self.client_id is not None and request.client_id != self.client_id:
                detail = f"{self.name} must use client ID {self.client_id}, not {request.client_id}"
                return ErrorResponse(WRONG_CLIENT, {"detail": detail})
            if self.may == "read":
                return ErrorResponse(NOT_ALLOWED, {"detail": f"{self.name} has read-only access"})
            if self.may != "delete" and isinstance(request, (Trim, Delete)):
                detail = (
                    f'{self.name} may not trim or delete; set may = "delete" in the callers file'
                )
                return ErrorResponse(NOT_ALLOWED, {"detail": detail})
        if self.organisation is None or isinstance(request, Probe | FeedRead):
            return None  # see `restrict_feed`
        if isinstance(request, ListRequest | WatchChanges):
            organisations = (
                request.orgs
                if isinstance(request, WatchChanges)
                else {getattr(request, "org", None)}
            )
            if organisations == {self.organisation}:
                return None
            detail = f"{self.name} is restricted to organization {self.organisation}; filter by it"
            return ErrorResponse(NOT_ALLOWED, {"detail": detail})
        keys = [part.key for part in request.parts] if hasattr(request, "parts") else [request.key]
        if any(key.org != self.organisation for key in keys):
            detail = f"{self.name} is restricted to organization {self.organisation}"
            return ErrorResponse(NOT_ALLOWED, {"detail": detail})
        return None

    def restrict_feed(self, page: FeedPage) -> FeedPage:
        """Return a page of the feed without the entries of organizations that the caller cannot read."""
        if self.organisation is None:
            return page
        entries = tuple(entry for entry in page.entries if entry.key.org == self.organisation)
        return page._replace(entries=entries)

    @property
    def identified(self) -> Identified:
        """The response that confirms this client's authentication, with its ID and access level."""
        level = AccessLevel.READ_ONLY if self.may == "read" else AccessLevel.READ_WRITE
        return Identified(self.client_id, level)


class Access:
    """The clients that are allowed to use a log server, and their permissions.

    Args:
        path: The configuration file that lists each client's credential and permissions.

    Raises:
        ConfigurationError: The file is unreadable, writable by other users or invalid.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._callers = _read_callers(path)

    def reload(self) -> None:
        """Reload the clients' credentials and permissions from the configuration file.

        Raises:
            ConfigurationError: The file is invalid. The previous permissions stay in effect.
        """
        self._callers = _read_callers(self._path)

    @property
    def needs_certificates(self) -> bool:
        """Whether any caller authenticates with a certificate."""
        return not all(proof.startswith(_HASHED) for proof in self._callers)

    def is_current(self, caller: Caller) -> bool:
        """Return whether a caller that authenticated earlier still has the same permissions."""
        current = self._callers.get(caller.proof)
        if current is not None and caller.has_proven_id:
            current = current._replace(client_id=caller.client_id, has_proven_id=True)
        return current == caller

    def by_certificate(self, certificate: Mapping[str, Any] | None) -> Caller | None:
        """Return the caller whose name appears in a TLS client certificate, or ``None``.

        ``certificate`` is the verified result of ``getpeercert()``.
        """
        for name in _names_in(certificate or {}):
            caller = self._callers.get(name)
            if caller is not None and not name.startswith(_HASHED):
                return caller
        return None

    def by_key(self, identify: Identify) -> Caller | ErrorResponse:
        """Authenticate a client by API key or RSA key pair.

        Return the client's identity and permissions, or an error response. If the client presents
        both credentials, the API key determines its permissions and the key pair determines its
        client id.
        """
        presented = identify.public_key if identify.api_key is None else identify.api_key
        if presented is None:
            return ErrorResponse(KEY_MISSING)
        try:
            key = base64.b64decode(presented, validate=True)
        except (binascii.Error, ValueError):
            return ErrorResponse(KEY_MISSING if identify.api_key is None else KEY_UNKNOWN)
        if identify.api_key is not None and len(key) != KEY_BYTES:
            # A public key is no secret, so it must not pass as an API key.
            return ErrorResponse(KEY_UNKNOWN)
        # The lookup is by hash, so its timing reveals nothing about the key.
        caller = self._callers.get(hash_key(key))
        if caller is None:  # checked first, because verifying a signature is expensive
            if identify.api_key is not None:
                return ErrorResponse(KEY_UNKNOWN)
            detail = "set LANDED_API_KEY, or register the key pair with `landed log keygen`"
            return ErrorResponse(KEY_MISSING, {"detail": detail})
        if identify.public_key is None:
            return caller
        public = verify_proof(identify, now_ms())
        if isinstance(public, ErrorResponse):
            return public
        if identify.api_key is None:
            return caller
        return caller._replace(client_id=client_id_of(public), has_proven_id=True)


def now_ms() -> int:
    """Return the current time in Unix milliseconds."""
    return time.time_ns() // 1_000_000


def hash_key(key: bytes) -> str:
    """Return a key's SHA-256 hash in the form that the callers file uses, ``sha256:<hex>``."""
    return _HASHED + sha256(key).hexdigest()


def _read_callers(path: Path) -> dict[str, Caller]:
    try:
        if path.stat().st_mode & (stat.S_IWGRP | stat.S_IWOTH):
            raise ConfigurationError(
                f"{path} is writable by other users, who could grant themselves access. "
                f"Run: chmod go-w {path}"
            )
        entries = msgspec.convert(tomllib.loads(path.read_text("utf-8")), dict[str, _CallerEntry])
    except (OSError, UnicodeError, tomllib.TOMLDecodeError, msgspec.ValidationError) as error:
        raise ConfigurationError(f"Cannot load the callers file {path}: {error}") from None
    callers: dict[str, Caller] = {}
    for name, entry in entries.items():
        proofs = [proof for proof in (entry.key, entry.certificate) if proof]
        is_hash = len(proofs) == 1 and _HASH.fullmatch(proofs[0]) is not None
        if len(proofs) != 1 or is_hash != (entry.key is not None):
            raise ConfigurationError(
                f"{path}: [{name}] needs either key = 'sha256:…' or certificate = '<name>'."
            )
        (proof,) = proofs
        if proof in callers:
            raise ConfigurationError(
                f"{path}: [{name}] and [{callers[proof].name}] have the same credential. "
                "Give each caller its own key or certificate."
            )
        try:
            client_id = None if entry.client_id == ANYBODY else ClientId(UUID(entry.client_id))
        except ValueError:
            raise ConfigurationError(
                f"{path}: client_id of [{name}] must be a UUID or '{ANYBODY}', not "
                f"{entry.client_id!r}."
            ) from None
        callers[proof] = Caller(name, proof, client_id, entry.organisation, entry.may)
    if not callers:
        raise ConfigurationError(
            f"{path} lists no callers. Create one with `landed log keygen NAME`."
        )
    return callers


def _names_in(certificate: Mapping[str, Any]) -> Iterator[str]:
    yield from (name for _kind, name in certificate.get("subjectAltName", ()))
    for part in certificate.get("subject", ()):
        yield from (value for field, value in part if field == "commonName")


# --- Audit events for rejected requests, deletes and trims.

_NAMED_MAX: Final = 3
"""Maximum aggregate keys listed in one event."""


def record_audit_event(
    on_event: EventCallback, who: str, request: Any, response: WireResponse | ErrorResponse
) -> None:
    """Emit an audit event for a request that was rejected or that removed data from the log.

    Args:
        on_event: The callback that receives the audit event.
        who: The client's name, or its network address if it is not authenticated.
        request: The client's request.
        response: The server's response to the request.
    """
    if isinstance(response, ErrorResponse):
        details = {"code": response.code, "why": response.fields.get("detail", "")}
    else:
        details = {"outcome": type(response).__name__}
    match response:
        case Deleted() | Trimmed():
            kind = type(response).__name__.lower()
        case _:
            kind = "rejected"
    keys = [part.key for part in getattr(request, "parts", ())] or [getattr(request, "key", None)]
    fields = {
        "who": who,
        "asked": type(request).__name__.lower(),
        "aggregates": " ".join(str(key) for key in keys[:_NAMED_MAX] if key is not None),
        "count": len(keys),
        **details,
    }
    if isinstance(request, Write | Trim | Delete):
        fields["client_id"] = str(request.client_id)
    on_event(f"audit.{kind}", fields)
