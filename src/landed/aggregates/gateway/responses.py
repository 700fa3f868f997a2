"""What the gateway's routes share in every framework, including the files of the JavaScript client."""

from __future__ import annotations

import functools
import gzip
import hashlib
import re
from collections.abc import Awaitable, Callable, Coroutine
from importlib import resources
from typing import Any, Final, NamedTuple, Protocol

_COMMENTS: Final = re.compile(r"/\*\*.*?(?:\*/|\Z)|^ *//[^\n]*\n|^ +", re.DOTALL | re.MULTILINE)
"""Comments and indentation are stripped to reduce the download size."""


class Headers(Protocol):
    """A request's headers in any framework. Names are case-insensitive."""

    def get(self, name: str, default: str, /) -> str:
        """Return a header's value."""


class GatewayReply(NamedTuple):
    """An HTTP response for any framework."""

    body: bytes
    status: int
    headers: dict[str, str]


Receive = Callable[
    [Any, Headers, Callable[[], Awaitable[bytes]]], Coroutine[Any, Any, GatewayReply]
]
"""Handles an upload. It takes the caller, the headers, and a function that reads the body."""


class _File(NamedTuple):
    text: bytes
    zipped: bytes
    etag: str


def serve_file(name: str, request_headers: Headers) -> GatewayReply:
    """Return one JavaScript file, 304 if the browser's copy is current, or 404."""
    file = _read_files().get(name)
    if file is None:
        return GatewayReply(b"File not found.", 404, {"Content-Type": "text/plain"})
    headers = {
        "Content-Type": "text/javascript; charset=utf-8",
        "Cache-Control": "no-cache",
        "ETag": file.etag,
        "Vary": "Accept-Encoding",
    }
    if file.etag in request_headers.get("if-none-match", ""):
        return GatewayReply(b"", 304, headers)
    if "gzip" not in request_headers.get("accept-encoding", ""):
        return GatewayReply(file.text, 200, headers)
    return GatewayReply(file.zipped, 200, {**headers, "Content-Encoding": "gzip"})


@functools.cache
def _read_files() -> dict[str, _File]:
    files = {}
    for file in (resources.files(__package__) / "static").iterdir():
        if file.name.endswith(".js"):
            text = _COMMENTS.sub("", file.read_text("utf-8")).encode()
            etag = f'"{hashlib.sha256(text).hexdigest()[:16]}"'
            files[file.name] = _File(text, gzip.compress(text, mtime=0), etag)
    return files
