"""Keyed requests, their errors and their tables."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from enum import StrEnum
from types import MappingProxyType
from typing import Final, TypeVar

from sqlalchemy import (
    BigInteger,
    CheckConstraint,
    Column,
    Connection,
    Integer,
    LargeBinary,
    MetaData,
    Table,
    Text,
)

from landed._internal.errors import Rejected
from landed._internal.fingerprint import NotExactError, canonical_json, digest_parts, parse_json
from landed._internal.idempotency_key import BadKeyError, key_in_path, parse_key_header
from landed._internal.keys import get_encryption_keys
from landed.db.migrations import TableSet, check_version, migrate_within
from landed.db.types import PAYLOAD, SCHEMA
from landed.effects.contracts import FenceText, parse_expires, parse_fence

# --- What a recipient may say instead of acting: one table of reasons, statuses and sentences.


class RejectionReason(StrEnum):
    """Why a request did not act. The word is the ``code`` of its answer, and the end of its type."""

    KEY_INVALID = "idempotency_key_invalid"
    """No ``Idempotency-Key``, several, or one that cannot be read."""
    MALFORMED = "malformed"
    """Another header cannot be read, or the body is too large."""
    EXPIRED = "expired"
    TOMBSTONED = "idempotency_key_tombstoned"
    KEY_REUSED = "idempotency_key_reused"
    """The key belongs to another request."""
    FENCED = "fenced"
    """A newer version has passed, or another key has this one."""
    KEY_IN_USE = "idempotency_key_in_use"
    """The first request with this key is still under way."""
    TEMPORARILY_UNAVAILABLE = "temporarily_unavailable"
    """The database is busy."""


STATUS_OF: Final[Mapping[RejectionReason, int]] = MappingProxyType(
    {
        RejectionReason.KEY_INVALID: 400,
        RejectionReason.MALFORMED: 400,
        # Not 410: a deadline is checked before the key record, so this answer speaks for this
        # request alone. An earlier one may have acted; a sealed key certainly never did.
        RejectionReason.EXPIRED: 408,
        RejectionReason.TOMBSTONED: 410,
        RejectionReason.KEY_REUSED: 422,
        RejectionReason.FENCED: 412,
        RejectionReason.KEY_IN_USE: 409,
        RejectionReason.TEMPORARILY_UNAVAILABLE: 503,
    }
)
"""HTTP's number for each reason."""

_RETRYABLE: Final = frozenset({RejectionReason.KEY_IN_USE, RejectionReason.TEMPORARILY_UNAVAILABLE})


class IdempotencyError(Rejected):
    """The request did not act here, and wrote nothing. ``reason`` says what the sender may conclude.

    Args:
        reason: one of ``RejectionReason``.
        detail: for a person; holds nothing of the payload.
        extensions: members of the answer, as the ``current_version`` of the fence that refused it.
    """

    def __init__(self, reason: RejectionReason, detail: str, **extensions: int) -> None:
        super().__init__(
            reason, detail, status=STATUS_OF[reason], retryable=reason in _RETRYABLE, **extensions
        )
        self.reason = reason


def key_in_use() -> IdempotencyError:
    """Build the 409 for a duplicate whose original request is still in progress."""
    return IdempotencyError(
        RejectionReason.KEY_IN_USE,
        "A request with this idempotency key is still in progress. Retry with the same key.",
    )


def database_busy() -> IdempotencyError:
    """Build the 503 for a deadlock, serialization failure, lock timeout or lost connection."""
    return IdempotencyError(
        RejectionReason.TEMPORARILY_UNAVAILABLE,
        "The database is busy. Retry with the same idempotency key.",
    )


# --- One keyed request: which key, for what, and until when. No web framework is needed here.

T = TypeVar("T")

_PORT: Final = re.compile(r":\d+$")
_BOUNDARY: Final = re.compile(r'boundary="?([^";]+)', re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class KeyedRequest:
    """One request, as its method, URL, headers and body say it."""

    key: str
    fingerprint: bytes
    """Of method, path, query and body: what the key is bound to."""
    fence: FenceText | None
    expires_us: int | None
    body: bytes


def keyed_request(
    method: str, path: str, query: str, headers: Iterable[tuple[str, str]], body: bytes
) -> KeyedRequest:
    """Read ``Idempotency-Key``, ``Landed-Fence`` and ``Landed-Expires``.

    Args:
        method: as ``POST``.
        path: of the URL, as the service routes by it.
        query: of the URL, without the question mark.
        headers: every line, as ``headers.items()`` of Starlette and Werkzeug gives them.
        body: the raw bytes.

    Raises:
        IdempotencyError: the key is missing, or a header is none or comes twice.
    """
    lines = [(name.lower(), value) for name, value in headers]
    key = read_key(lines, is_required=True)
    assert key is not None
    fingerprint = request_fingerprint(method, path, query, _only(lines, "content-type") or "", body)
    return KeyedRequest(key, fingerprint, read_fence(lines), read_expiry(lines), body)


def read_key(lines: list[tuple[str, str]], *, is_required: bool) -> str | None:
    """Read ``Idempotency-Key`` from headers with lowercase names.

    Raises:
        IdempotencyError: the header is invalid, repeated, or required and missing.
    """
    values = [value for name, value in lines if name == "idempotency-key"]
    try:
        return parse_key_header(values) if values or is_required else None
    except BadKeyError as e:
        raise IdempotencyError(RejectionReason.KEY_INVALID, str(e)) from None


def read_fence(lines: list[tuple[str, str]]) -> FenceText | None:
    """Read ``Landed-Fence``, like ``read_key``."""
    return _parse(lines, "landed-fence", parse_fence)


def read_expiry(lines: list[tuple[str, str]]) -> int | None:
    """Read ``Landed-Expires`` as microseconds since 1970, like ``read_key``."""
    return _parse(lines, "landed-expires", parse_expires)


def asked_key(segment: str) -> str:
    """Read the key that a question's URL names, with its percent-encoding undone.

    Raises:
        IdempotencyError: no request could have this key, so nothing is said about it.
    """
    try:
        return key_in_path(segment)
    except BadKeyError as e:
        raise IdempotencyError(RejectionReason.KEY_INVALID, str(e)) from None


class BodyDigest:
    """An incremental digest of a request body (rule K2).

    A JSON body with other whitespace or member order has the same digest, and so does a multipart body
    with another boundary. Only JSON is kept in memory.
    """

    def __init__(self, content_type: str) -> None:
        kind = content_type.partition(";")[0].strip().lower()
        found = _BOUNDARY.search(content_type) if kind.startswith("multipart/") else None
        self._boundary = b"--" + found[1].encode("latin-1", "replace") if found else b""
        self._is_json = kind.endswith("json")
        self._hash = hashlib.sha256()
        self._pending = bytearray()

    def update(self, chunk: bytes) -> None:
        """Add the next part of the body."""
        self._pending += chunk
        if self._is_json:
            return
        if self._boundary:
            *parts, self._pending = self._pending.split(self._boundary)
            for part in parts:
                self._hash.update(part + b"--boundary")
        # The end may be the first half of a boundary.
        settled = max(0, len(self._pending) - len(self._boundary))
        self._hash.update(self._pending[:settled])
        del self._pending[:settled]

    def fingerprint(self, method: str, path: str, query: str, *, host: str = "") -> bytes:
        """Return the 32-byte fingerprint of the request that has this body."""
        rest, body = bytes(self._pending), self._hash.copy()
        if self._is_json:
            with suppress(NotExactError):  # then it is compared byte for byte
                rest = canonical_json(parse_json(rest))
        body.update(rest)
        # Replicas of one site may be reached on different ports.
        site = _PORT.sub("", host.lower())
        parts = (method.upper(), site, path, query)
        return digest_parts(*(part.encode() for part in parts), body.digest())


def request_fingerprint(
    method: str, path: str, query: str, content_type: str, body: bytes, *, host: str = ""
) -> bytes:
    """Return the 32-byte digest of everything that an idempotency key is bound to (rule K2)."""
    digest = BodyDigest(content_type)
    digest.update(body)
    return digest.fingerprint(method, path, query, host=host)


def _parse(lines: list[tuple[str, str]], name: str, parse: Callable[[str], T]) -> T | None:
    value = _only(lines, name)
    try:
        return None if value is None else parse(value)
    except ValueError as e:
        raise IdempotencyError(RejectionReason.MALFORMED, str(e)) from None


def _only(lines: list[tuple[str, str]], name: str) -> str | None:
    """The value of a header; of two lines none is taken, since a proxy may have taken the other."""
    values = [value for found, value in lines if found == name]
    if len(values) > 1:
        raise IdempotencyError(RejectionReason.MALFORMED, f"more than one {name} header")
    return values[0] if values else None


# --- The recipient's own tables. They lie in the service's database, and share nothing with a sender's.

metadata: Final = MetaData(SCHEMA)

keys: Final = Table(
    "landed_idempotency_keys",
    metadata,
    Column("key_digest", LargeBinary, primary_key=True),  # of scope and key; outlives an erasure
    Column("scope_digest", LargeBinary, nullable=False),  # whose it is
    Column("state", Text, CheckConstraint("state IN ('completed', 'tombstoned')"), nullable=False),
    Column("fingerprint", LargeBinary),  # of the request, under the key that only its sender knows
    Column("status", Integer),
    Column("content_type", Text),
    Column("headers", PAYLOAD),  # the answer's, as JSON; emptied by an erasure
    Column("body", PAYLOAD),  # emptied by an erasure
    Column("recorded_at", BigInteger, nullable=False, index=True),
    Column("erased_at", BigInteger),
)
"""Key records and tombstones: one row says for ever which of the two a key became."""

fences: Final = Table(
    "landed_fences",
    metadata,
    Column("scope_digest", LargeBinary, primary_key=True),  # a caller may be a secret
    Column("domain", Text, primary_key=True),
    Column("fence_key", Text, primary_key=True),
    Column("version", BigInteger, nullable=False),
    Column("updated_by", LargeBinary, nullable=False),  # the key digest of what took it
    Column("updated_at", BigInteger, nullable=False),
)
"""The newest version taken, per order key."""

TABLES: Final = TableSet("idempotency", metadata)


def create_tables(conn: Connection) -> None:
    """Make the tables, or bring them up to date, in your transaction; safe from every replica at once.

    In an Alembic migration: ``create_tables(op.get_bind())``.

    Raises:
        StorageForeignError: a newer version made them.
    """
    get_encryption_keys()  # a key that is none, or needs an extra, is told of now and not at a request
    migrate_within(conn, TABLES)


def check_tables(conn: Connection) -> None:
    """Make nothing.

    Raises:
        StorageForeignError: the tables are not there, or of another version.
    """
    get_encryption_keys()
    check_version(conn, TABLES)


def key_digest(scope: str, key: str) -> bytes:
    """What a key is remembered by: SHA-256 over its parts, 32 bytes."""
    return digest_parts(scope.encode(), key.encode())


def scope_digest(scope: str) -> bytes:
    """What a caller is remembered by: SHA-256, 32 bytes."""
    return digest_parts(scope.encode())
