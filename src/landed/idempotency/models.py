"""Request fingerprints, idempotency errors and the key tables."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from enum import StrEnum
from types import MappingProxyType
from typing import Final, NamedTuple, TypeVar

from sqlalchemy import (
    BigInteger,
    CheckConstraint,
    Column,
    Connection,
    Index,
    Integer,
    LargeBinary,
    MetaData,
    Table,
    Text,
)

from landed._internal.errors import Rejected
from landed._internal.fences import FenceText, parse_expires, parse_fence
from landed._internal.fingerprint import NotExactError, canonical_json, digest_parts, parse_json
from landed._internal.idempotency_key import BadKeyError, key_in_path, parse_key_header
from landed._internal.keys import get_encryption_keys
from landed.db.migrations import TableSet, check_version, migrate_within
from landed.db.types import PAYLOAD, SCHEMA, only

# --- Errors -------------------------------------------------------------------------------------


class RejectionReason(StrEnum):
    """The reason why a request was not executed.

    The value is the ``code`` of the error response.
    """

    KEY_INVALID = "idempotency_key_invalid"
    """The ``Idempotency-Key`` header is missing, repeated or invalid."""
    MALFORMED = "malformed"
    """Another header is invalid, or the body is too large."""
    EXPIRED = "expired"
    TOMBSTONED = "idempotency_key_tombstoned"
    KEY_REUSED = "idempotency_key_reused"
    """The key was already used for a different request."""
    FENCED = "fenced"
    """A higher version was already applied, or another key applied this version."""
    KEY_IN_USE = "idempotency_key_in_use"
    """The original request with this key is still in progress."""
    TEMPORARILY_UNAVAILABLE = "temporarily_unavailable"
    """The database is busy."""


STATUS_OF: Final[Mapping[RejectionReason, int]] = MappingProxyType(
    {
        RejectionReason.KEY_INVALID: 400,
        RejectionReason.MALFORMED: 400,
        # Not 410. The deadline is checked before the key is looked up, so an earlier request with
        # this key may have been executed. A 410 promises that none was.
        RejectionReason.EXPIRED: 408,
        RejectionReason.TOMBSTONED: 410,
        RejectionReason.KEY_REUSED: 422,
        RejectionReason.FENCED: 412,
        RejectionReason.KEY_IN_USE: 409,
        RejectionReason.TEMPORARILY_UNAVAILABLE: 503,
    }
)
"""The HTTP status for each reason."""

_RETRYABLE: Final = frozenset({RejectionReason.KEY_IN_USE, RejectionReason.TEMPORARILY_UNAVAILABLE})


class IdempotencyError(Rejected):
    """An error for a request that Landed did not run, for example because its key was reused.

    The request wrote nothing.

    Args:
        reason: Why the request was rejected. It determines the HTTP status.
        detail: A human-readable message. It must not contain request data.
        extensions: Extra members of the response body, such as ``current_version``.
    """

    def __init__(self, reason: RejectionReason, detail: str, **extensions: int) -> None:
        super().__init__(
            reason, detail, status=STATUS_OF[reason], retryable=reason in _RETRYABLE, **extensions
        )
        self.reason = reason


def key_in_use() -> IdempotencyError:
    """Build the HTTP 409 error for a retry whose original request is still running."""
    return IdempotencyError(
        RejectionReason.KEY_IN_USE,
        "A request with this idempotency key is still in progress. Retry with the same key.",
    )


def database_busy() -> IdempotencyError:
    """Build the HTTP 503 error that asks a client to retry after a temporary database failure."""
    return IdempotencyError(
        RejectionReason.TEMPORARILY_UNAVAILABLE,
        "The database is busy. Retry with the same idempotency key.",
    )


# --- Requests -----------------------------------------------------------------------------------

T = TypeVar("T")

FORM_TYPES: Final = ("application/x-www-form-urlencoded", "multipart/form-data")
FORM_FIELD: Final = "idempotency_key"
SAFE_METHODS: Final = frozenset({"GET", "HEAD", "OPTIONS", "TRACE"})
_PORT: Final = re.compile(r":\d+$")
_BOUNDARY: Final = re.compile(r'boundary="?([^";]{1,256})', re.IGNORECASE)
_JSON_BYTES_MAX: Final = 64 * 1024
"""Larger JSON is compared byte for byte, because parsing it can take 100 times its size in memory."""


@dataclass(frozen=True, slots=True)
class KeyedRequest:
    """The parts of an HTTP request that ``guard`` needs to recognize a retry.

    These are its idempotency key, a hash of its content, and its optional version and deadline
    headers.
    """

    key: str
    fingerprint: bytes
    """A digest of the method, path, query and body. The key is bound to it."""
    fence: FenceText | None
    expires_us: int | None
    body: bytes


def keyed_request(
    method: str, path: str, query: str, headers: Iterable[tuple[str, str]], body: bytes
) -> KeyedRequest:
    """Parse an HTTP request into the values that ``guard`` takes.

    The result has the idempotency key, a hash of the request, and the optional ``Landed-Fence``
    (version) and ``Landed-Expires`` (deadline) headers.

    Args:
        method: The HTTP method, such as ``POST``.
        path: The URL's path.
        query: The URL's query string, without the question mark.
        headers: All (name, value) pairs, such as ``headers.items()`` in Starlette or Werkzeug.
        body: The raw request body.

    Raises:
        IdempotencyError: The key is missing, or a header is invalid or repeated.
    """
    lines = [(name.lower(), value) for name, value in headers]
    key = read_key(lines, is_required=True)
    assert key is not None
    fingerprint = request_fingerprint(
        method, path, query, _single_header(lines, "content-type") or "", body
    )
    return KeyedRequest(key, fingerprint, read_fence(lines), read_expiry(lines), body)


class Form(NamedTuple):
    """A submitted HTML form, which a browser cannot send with an ``Idempotency-Key`` header."""

    tag: str
    """The template code that adds the hidden field."""
    read_keys: Callable[[], list[str]]
    """Returns the values of that field. It may parse the body."""


def read_key(
    lines: list[tuple[str, str]], *, is_required: bool, form: Form | None = None
) -> str | None:
    """Read the idempotency key from headers with lowercase names, or else from ``form``.

    Raises:
        IdempotencyError: the key is invalid, repeated, or required and missing.
    """
    values = [value for name, value in lines if name == "idempotency-key"]
    if form and not values and not (values := form.read_keys()) and is_required:
        raise IdempotencyError(
            RejectionReason.KEY_INVALID,
            f"The form has no idempotency key. Its template needs {form.tag} inside the form, which "
            f"adds the hidden field {FORM_FIELD}. Other clients send an Idempotency-Key header.",
        )
    try:
        return parse_key_header(values) if values or is_required else None
    except BadKeyError as e:
        raise IdempotencyError(RejectionReason.KEY_INVALID, str(e)) from None


def read_fence(lines: list[tuple[str, str]]) -> FenceText | None:
    """Parse the ``Landed-Fence`` header, or return ``None`` if it is absent.

    The header names a resource and its version, so that out-of-order requests can be rejected.
    """
    return _parse(lines, "landed-fence", parse_fence)


def read_expiry(lines: list[tuple[str, str]]) -> int | None:
    """Return the ``Landed-Expires`` header's deadline in microseconds since 1970, or ``None``."""
    return _parse(lines, "landed-expires", parse_expires)


def parse_path_key(segment: str) -> str:
    """Parse an idempotency key from a percent-decoded URL path segment.

    Raises:
        IdempotencyError: The segment is not a valid key.
    """
    try:
        return key_in_path(segment)
    except BadKeyError as e:
        raise IdempotencyError(RejectionReason.KEY_INVALID, str(e)) from None


class BodyDigest:
    """An incremental digest of a request body.

    A JSON body of up to 64 KiB with other whitespace or member order has the same digest, and so does
    a multipart body with another boundary. See rule K2 in docs/development/rules.
    """

    def __init__(self, content_type: str) -> None:
        kind = content_type.partition(";")[0].strip().lower()
        found = _BOUNDARY.search(content_type) if kind.startswith("multipart/") else None
        self._boundary = b"--" + found[1].encode("latin-1", "replace") if found else b""
        self._is_json = kind.endswith("json") and not found
        self._hash = hashlib.sha256()
        self._pending = bytearray()

    def update(self, chunk: bytes) -> None:
        """Add the next chunk of the request body to the digest."""
        self._pending += chunk
        self._is_json &= len(self._pending) <= _JSON_BYTES_MAX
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
        """Return a 32-byte hash of the body so far, together with the method, host, path and query."""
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
    """Return a 32-byte hash of a request's method, host, path, query and body.

    It is used to detect an idempotency key that is reused for a different request. See rule K2 in
    docs/development/rules.
    """
    digest = BodyDigest(content_type)
    digest.update(body)
    return digest.fingerprint(method, path, query, host=host)


def _parse(lines: list[tuple[str, str]], name: str, parse: Callable[[str], T]) -> T | None:
    value = _single_header(lines, name)
    try:
        return None if value is None else parse(value)
    except ValueError as e:
        raise IdempotencyError(RejectionReason.MALFORMED, str(e)) from None


def _single_header(lines: list[tuple[str, str]], name: str) -> str | None:
    """Return the value of the header ``name``, or ``None`` if it is absent.

    Raises ``IdempotencyError`` if the header is repeated, because its value is then ambiguous.
    """
    values = [value for found, value in lines if found == name]
    if len(values) > 1:
        raise IdempotencyError(
            RejectionReason.MALFORMED,
            f"The request has more than one {name} header. Send it only once.",
        )
    return values[0] if values else None


# --- Tables -------------------------------------------------------------------------------------

metadata: Final = MetaData(SCHEMA)

keys: Final = Table(
    "landed_idempotency_keys",
    metadata,
    Column("key_digest", LargeBinary, primary_key=True),  # of scope and key; never erased
    Column(
        "scope_digest", LargeBinary, nullable=False
    ),  # identifies the caller; empty after erasure
    Column("state", Text, CheckConstraint("state IN ('completed', 'tombstoned')"), nullable=False),
    Column("fingerprint", LargeBinary),  # keyed with the idempotency key
    Column("status", Integer),
    Column("content_type", Text),
    Column("headers", PAYLOAD),  # JSON; NULL after erasure
    Column("body", PAYLOAD),  # NULL after erasure
    Column("recorded_at", BigInteger, nullable=False),
    Column("erased_at", BigInteger),
    # In key order, so that new rows reuse the space of erased responses.
    sqlite_with_rowid=False,
)
"""Completed keys and tombstones. A row's state never changes.

Erasing its response reduces a row to a marker: the key's digest, the status and a prefix of the fingerprint.
"""
Index("landed_idempotency_keys_to_erase", keys.c.recorded_at, **only("erased_at IS NULL"))

fences: Final = Table(
    "landed_fences",
    metadata,
    Column("scope_digest", LargeBinary, primary_key=True),  # a scope may be secret
    Column("domain", Text, primary_key=True),
    Column("fence_key", Text, primary_key=True),
    Column("version", BigInteger, nullable=False),
    Column("updated_by", LargeBinary, nullable=False),  # the digest of the key that set it
    Column("updated_at", BigInteger, nullable=False),
)
"""The highest applied version for each ordering key."""

TABLES: Final = TableSet("idempotency", metadata)


def create_tables(conn: Connection) -> None:
    """Create or upgrade the idempotency key tables in your transaction.

    Concurrent calls are safe. In an Alembic revision, use ``landed.alembic.upgrade`` instead.

    Raises:
        IncompatibleStorageError: A newer version of Landed created the tables.
    """
    get_encryption_keys()  # reports an invalid encryption key now, not at the first request
    migrate_within(conn, TABLES)


def check_tables(conn: Connection) -> None:
    """Check that the idempotency key tables exist and have the current schema version.

    Raises:
        IncompatibleStorageError: The tables are missing or have another schema version.
    """
    get_encryption_keys()
    check_version(conn, TABLES)


def key_digest(scope: str, key: str) -> bytes:
    """Return the SHA-256 hash under which an idempotency key is stored.

    The hash covers the key and ``scope``, the key's owner.
    """
    return digest_parts(scope.encode(), key.encode())


def scope_digest(scope: str) -> bytes:
    """Return the SHA-256 hash under which ``scope``, an idempotency key's owner, is stored."""
    return digest_parts(scope.encode())
