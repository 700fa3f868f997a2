"""The parts of a request's body that its fingerprint covers, recorded while the body passes."""

from __future__ import annotations

import hashlib
import io
import re
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import IO, Any, Final

from landed._internal.bodies import INCOMPLETE, BodyError, IsCutOff, read_chunk
from landed.idempotency.problems import ProblemCode, key_problem

PREFIX_BYTES: Final = 1024 * 1024
"""How much of a body is held in memory, and is compared whatever the body's size."""
UPLOAD_BYTES_MAX: Final = 16 * PREFIX_BYTES
"""An upload is a body above ``PREFIX_BYTES``. Up to this size, it is awaited and compared whole."""
CHUNK_BYTES: Final = 64 * 1024
PARTS_MAX: Final = 10_000
URLENCODED: Final = "application/x-www-form-urlencoded"
_IN_MEMORY_BYTES_MAX: Final = 5 * PREFIX_BYTES // 2
"""Django writes no smaller upload to disk."""
_HEAD_BYTES: Final = 256
_BOUNDARY: Final = re.compile(r'boundary="?([^";]{1,256})', re.IGNORECASE)


def find_delimiter(content_type: str) -> bytes:
    """Return the bytes that separate the parts of a multipart body, or ``b""`` for another body."""
    is_multipart = content_type.strip().lower().startswith("multipart/")
    boundary = _BOUNDARY.search(content_type) if is_multipart else None
    return b"--" + boundary[1].encode("latin-1", "replace") if boundary else b""


def is_awaited(length: int | None, limit: int | None) -> bool:
    """Return whether a body with this declared length is awaited, given the application's size limit."""
    return length is not None and length <= min(limit or length, UPLOAD_BYTES_MAX)


class Spool:
    """A temporary file, in which an upload waits for the application.

    The route may need no disk, so the upload stays in memory if a container has no writable space.
    """

    def __init__(self, length: int) -> None:
        self._file: IO[bytes] = io.BytesIO()
        self._size = 0
        self._position = 0
        if length > _IN_MEMORY_BYTES_MAX:
            with suppress(OSError):
                self._file = tempfile.TemporaryFile(buffering=0)  # noqa: SIM115  # see close

    @property
    def has_more(self) -> bool:
        """Whether ``read`` would return any bytes."""
        return self._position < self._size

    def write(self, chunk: bytes) -> None:
        """Append bytes. All writes precede the first read."""
        earlier_size = self._size
        self._size += len(chunk)
        with suppress(OSError):
            if self._file.write(chunk) == len(chunk):
                return
        with self._file as full:
            full.seek(0)
            self._file = io.BytesIO()
            self._file.writelines([full.read(earlier_size), chunk])

    def read(self, size: int) -> bytes:
        """Return the next bytes. The last ones delete the file, because a test client may never end its request."""
        self._file.seek(self._position)
        chunk = self._file.read(size)
        self._position += len(chunk)
        if not self.has_more:
            self.close()
        return chunk

    def close(self) -> None:
        """Delete the file."""
        self._file.close()


@contextmanager
def rejecting_incomplete_bodies(*read_errors: type[Exception]) -> Iterator[None]:
    """Convert a ``BodyError``, or one of a framework's ``read_errors``, to a 400 that uses no key."""
    errors: tuple[type[Exception], ...] = (BodyError, *read_errors)
    try:
        yield
    except errors:
        raise key_problem(ProblemCode.MALFORMED, INCOMPLETE) from None


class _UploadDigest:
    """A digest of a body's parts. It omits their boundary, because a retry may choose another."""

    def __init__(self, delimiter: bytes, token_field: str) -> None:
        self._delimiter = delimiter
        self._token_name = b'; name="%b"\r\n' % token_field.encode()
        self._splits_left = PARTS_MAX if delimiter else 0
        self._ended_parts = hashlib.sha256()
        self._part = hashlib.sha256()
        self._head = b""
        self._held = b""
        """The last bytes, in which a delimiter may begin."""

    def add(self, data: bytes | bytearray) -> None:
        for start in range(0, len(data), CHUNK_BYTES):  # a copy of all of it could be large
            chunk = self._held + data[start : start + CHUNK_BYTES]
            *ends, rest = chunk.split(self._delimiter or b"-", self._splits_left)
            for end in ends:
                self._add_to_part(end)
                self._end_part()
            self._splits_left -= len(ends)
            split = max(len(rest) - len(self._delimiter), 0)
            self._add_to_part(rest[:split])
            self._held = rest[split:]

    def finish(self) -> bytes:
        part = self._part.copy()
        part.update(self._held)
        return self._ended_parts.digest() + part.digest()

    def _add_to_part(self, data: bytes) -> None:
        self._head += data[: _HEAD_BYTES - len(self._head)]
        self._part.update(data)

    def _end_part(self) -> None:
        if self._token_name not in self._head.partition(b"\r\n\r\n")[0] + b"\r\n":
            self._ended_parts.update(self._part.digest())
        self._part = hashlib.sha256()
        self._head = b""


class RecordedBody:
    """The beginning of a body that passes in chunks, and the digest of an upload.

    The digest omits the form's ``token_field``, because a retry may have a new CSRF token.
    """

    def __init__(self, content_type: str, token_field: str = "") -> None:
        self.prefix = bytearray()
        self.size = 0
        is_urlencoded = content_type.strip().lower().startswith(URLENCODED)
        self._urlencoded_token = (
            f"{token_field}=".encode() if is_urlencoded and token_field else b""
        )
        self._has_token = False
        self._last_bytes = b""
        self._digest = _UploadDigest(find_delimiter(content_type), token_field)

    def add(self, chunk: bytes) -> None:
        """Record the next bytes."""
        was_upload = self._is_upload
        self.size += len(chunk)
        if token := self._urlencoded_token:
            window = self._last_bytes + chunk
            self._has_token |= token in window
            self._last_bytes = window[-len(token) :]
        if self._is_upload:
            if not was_upload:  # most bodies are small, and need no digest
                self._digest.add(self.prefix)
            self._digest.add(chunk)
        self.prefix += memoryview(chunk)[: PREFIX_BYTES - len(self.prefix)]

    def digest_upload(self) -> bytes:
        """Return the digest of an upload that has ended, or ``b""`` for a body of another size."""
        # A URL-encoded form has no parts from which its token could be omitted.
        return self._digest.finish() if self._is_upload and not self._has_token else b""

    @property
    def _is_upload(self) -> bool:
        return PREFIX_BYTES < self.size <= UPLOAD_BYTES_MAX


class RecordedStream(io.RawIOBase):
    """A blocking stream that records its body. Wrap it in ``io.BufferedReader`` for the application.

    What Landed reads through the other methods, the application can still read afterwards.
    """

    def __init__(self, stream: Any, body: RecordedBody, is_cut_off: IsCutOff) -> None:
        self.source = stream
        self._body = body
        self._is_cut_off = is_cut_off
        self._position = 0
        self._has_ended = False
        self.spool: Spool | None = None
        """What follows the prefix, if it was read before the application asked for it."""

    def read_prefix(self) -> bytearray:
        """Return the first ``PREFIX_BYTES``. Raise ``KeyProblem`` if they cannot be read."""
        with rejecting_incomplete_bodies():
            while (room := PREFIX_BYTES - self._body.size) > 0 and not self._has_ended:
                read_chunk(self._receive, min(room, CHUNK_BYTES))
        return self._body.prefix

    def await_body(self, length: int | None, limit: int | None) -> bytes:
        """Read what the fingerprint covers, and return the digest of an upload or else ``b""``.

        Args:
            length: The declared length in bytes.
            limit: The application's size limit in bytes. A body that exceeds it is not awaited.

        Raises:
            KeyProblem: The body is incomplete.
        """
        self.read_prefix()
        should_wait = is_awaited(length, limit)
        with rejecting_incomplete_bodies():
            if should_wait and not self._has_ended and self.spool is None:
                self.spool = Spool(length or 0)
                # A compressed body can be much larger than it declares.
                while is_awaited(self._body.size, limit) and not self._has_ended:
                    self.spool.write(read_chunk(self._receive, CHUNK_BYTES))
            if self._has_ended and self._is_cut_off(self._body.size):
                raise BodyError
        return self._body.digest_upload() if should_wait and self._has_ended else b""

    def close_spool(self) -> None:
        """Delete the temporary file. Call this when the request ends."""
        if self.spool is not None:
            self.spool.close()

    def readable(self) -> bool:
        """Return ``True``."""
        return True

    def readinto(self, buffer: Any) -> int:
        """Fill ``buffer`` with the next bytes, and return their number."""
        chunk: bytes | bytearray = self._body.prefix[self._position : self._position + len(buffer)]
        if not chunk and self.spool is not None and self.spool.has_more:
            chunk = self.spool.read(len(buffer))
        chunk = chunk or self._receive(len(buffer))
        buffer[: len(chunk)] = chunk
        self._position += len(chunk)
        return len(chunk)

    def _receive(self, size: int) -> bytes:
        chunk: bytes = self.source.read(size)
        self._body.add(chunk)
        self._has_ended = size > 0 and not chunk
        return chunk
