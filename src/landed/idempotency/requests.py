"""The headers and the fingerprint of a request, in any framework."""

from __future__ import annotations

import io
import re
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final, NamedTuple, TypeVar

from landed._internal.fences import FenceText, parse_expires, parse_fence
from landed._internal.fingerprint import NotExactError, canonical_json, digest_parts, parse_json
from landed._internal.idempotency_key import BadKeyError, parse_key_header
from landed.idempotency.problems import ProblemCode, key_problem

T = TypeVar("T")

HEADER: Final = "idempotency-key"
FORM_TYPES: Final = ("application/x-www-form-urlencoded", "multipart/form-data")
FORM_FIELD: Final = "idempotency_key"
SAFE_METHODS: Final = frozenset({"GET", "HEAD", "OPTIONS", "TRACE"})
_NAMED_METHODS: Final = SAFE_METHODS | {"POST", "PUT", "PATCH", "DELETE"}
PREFIX_BYTES: Final = 1024 * 1024
"""How much of a body is compared, so that Landed reads no more than that before the application does."""
_PARTS_MAX: Final = 10_000
_PORT: Final = re.compile(r":\d+$")
_BOUNDARY: Final = re.compile(r'boundary="?([^";]{1,256})', re.IGNORECASE)
_JSON_BYTES_MAX: Final = 64 * 1024
"""Larger JSON is compared byte for byte, because parsing it can take 100 times its size in memory."""


class HtmlForm(NamedTuple):
    """A submitted HTML form, which a browser cannot send with an ``Idempotency-Key`` header."""

    tag: str
    """The template code that adds the hidden field."""
    read_keys: Callable[[], list[str]]
    """Returns the values of that field. It may parse the body."""


def read_key(lines: list[tuple[str, str]], form: HtmlForm | None = None) -> str:
    """Read the idempotency key from headers with lowercase names, or else from ``form``.

    Raises:
        KeyProblem: The key is missing, invalid or repeated.
    """
    values = [value for name, value in lines if name == HEADER]
    if form and not values:
        values = form.read_keys()
        if not values:
            raise key_problem(
                ProblemCode.KEY_INVALID,
                f"The form has no idempotency key. Its template needs {form.tag} inside the form, which "
                f"adds the hidden field {FORM_FIELD}. Other clients send an Idempotency-Key header.",
            )
    try:
        return parse_key_header(values)
    except BadKeyError as e:
        raise key_problem(ProblemCode.KEY_INVALID, str(e)) from None


def read_fence(lines: list[tuple[str, str]]) -> FenceText | None:
    """Parse the ``Landed-Fence`` header, or return ``None`` if it is absent.

    The header names a resource and its version, so that out-of-order requests can be rejected.
    """
    return _parse_header(lines, "landed-fence", parse_fence)


def read_expiry(lines: list[tuple[str, str]]) -> int | None:
    """Return the ``Landed-Expires`` header's deadline in microseconds since 1970, or ``None``."""
    return _parse_header(lines, "landed-expires", parse_expires)


def name_route(method: str, template: object) -> str:
    """Return a route's name for operators. No key or fingerprint depends on it.

    Each name has its own incidents and pages, so the methods that a client can invent share one.
    """
    return f"{method if method in _NAMED_METHODS else 'OTHER'} {template}"


def hash_request(
    method: str, host: str, path: str, query: str, content_type: str, body: bytes, length: str = ""
) -> bytes:
    """Return the fingerprint of a request.

    Only the first ``PREFIX_BYTES`` of ``body`` count, and then ``length``, its ``Content-Length``. A retry may
    choose another multipart boundary, and another layout for JSON of up to 64 KiB.
    """
    media_type = content_type.partition(";")[0].strip().lower()
    body = body[:PREFIX_BYTES]
    length = length if len(body) == PREFIX_BYTES else ""
    boundary = _BOUNDARY.search(content_type) if media_type.startswith("multipart/") else None
    if boundary is not None:
        delimiter = b"--" + boundary[1].encode("latin-1", "replace")
        body = digest_parts(*body.split(delimiter, _PARTS_MAX))
    elif media_type.endswith("json") and len(body) <= _JSON_BYTES_MAX:
        with suppress(NotExactError):  # then it is compared byte for byte
            body = canonical_json(parse_json(body))
    # Replicas of one site may be reached on different ports.
    parts = method.upper(), _PORT.sub("", host.lower()), path, query, length
    return digest_parts(*(part.encode(errors="surrogatepass") for part in parts), body)


class RecordedStream(io.RawIOBase):
    """A request's body that keeps its beginning. Wrap it in ``io.BufferedReader`` for the application."""

    def __init__(self, stream: Any) -> None:
        self._stream = stream
        self._prefix = bytearray()
        self._position = 0

    def read_prefix(self) -> bytes:
        """Return the first ``PREFIX_BYTES``, without changing what the application reads."""
        while len(self._prefix) < PREFIX_BYTES:
            chunk = self._stream.read(PREFIX_BYTES - len(self._prefix))
            if not chunk:
                break
            self._prefix += chunk
        return bytes(self._prefix)

    def readable(self) -> bool:
        """Return ``True``."""
        return True

    def readinto(self, buffer: Any) -> int:
        """Fill ``buffer`` with the next bytes, and return their number."""
        chunk = self._prefix[self._position : self._position + len(buffer)]
        if not chunk:
            chunk = self._stream.read(len(buffer))
            self._prefix += chunk[: PREFIX_BYTES - len(self._prefix)]
        buffer[: len(chunk)] = chunk
        self._position += len(chunk)
        return len(chunk)


def _parse_header(lines: list[tuple[str, str]], name: str, parse: Callable[[str], T]) -> T | None:
    value = _single_header(lines, name)
    try:
        return None if value is None else parse(value)
    except ValueError as e:
        raise key_problem(ProblemCode.MALFORMED, str(e)) from None


def _single_header(lines: list[tuple[str, str]], name: str) -> str | None:
    """Return the value of the header ``name``, or ``None`` if it is absent.

    Raises ``KeyProblem`` if the header is repeated, because its value is then ambiguous.
    """
    values = [value for header_name, value in lines if header_name == name]
    if len(values) > 1:
        raise key_problem(
            ProblemCode.MALFORMED,
            f"The request has more than one {name} header. Send it only once.",
        )
    return values[0] if values else None
