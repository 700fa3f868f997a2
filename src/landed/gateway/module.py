"""Serves the JavaScript client next to its routes, so that their versions always match."""

from __future__ import annotations

import functools
import gzip
import hashlib
import re
from importlib import resources
from typing import Final, NamedTuple

from fastapi import Request, Response
from starlette.responses import PlainTextResponse

_KIND: Final = "text/javascript; charset=utf-8"
_COMMENTS: Final = re.compile(r"/\*\*.*?\*/|^\s*//[^\n]*\n", re.DOTALL | re.MULTILINE)
"""Comments are stripped to reduce the download size."""


class _File(NamedTuple):
    text: bytes
    zipped: bytes
    etag: str


def serve_file(request: Request, name: str) -> Response:
    """Return one of the client's files, or 304 if the browser's cached copy is current."""
    file = _files().get(name)
    if file is None:
        return PlainTextResponse("File not found.", 404)
    headers = {
        "Cache-Control": "no-cache",
        "ETag": file.etag,
        "Vary": "Accept-Encoding",
        "Service-Worker-Allowed": "/",
    }
    if file.etag in request.headers.get("if-none-match", ""):
        return Response(status_code=304, headers=headers)
    if "gzip" not in request.headers.get("accept-encoding", ""):
        return Response(file.text, media_type=_KIND, headers=headers)
    headers["Content-Encoding"] = "gzip"
    return Response(file.zipped, media_type=_KIND, headers=headers)


@functools.cache
def _files() -> dict[str, _File]:
    found = {}
    for file in (resources.files(__package__) / "browser").iterdir():
        if file.name.endswith(".js"):
            text = _COMMENTS.sub("", file.read_text("utf-8")).encode()
            etag = f'"{hashlib.sha256(text).hexdigest()[:16]}"'
            found[file.name] = _File(text, gzip.compress(text, mtime=0), etag)
    return found
