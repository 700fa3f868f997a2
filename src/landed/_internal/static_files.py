"""Static files and security headers for Landed's web pages."""

from __future__ import annotations

from importlib import resources
from importlib.resources.abc import Traversable
from typing import Final, NamedTuple

PAGE_HEADERS: Final = {
    "Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
    "connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
    "X-Content-Type-Options": "nosniff",
    "Referrer-Policy": "no-referrer",
    "Cache-Control": "no-store",
}
"""Headers for every browser response. They block external resources and framing."""
_KINDS: Final = {
    "css": "text/css",
    "html": "text/html",
    "js": "text/javascript",
    "svg": "image/svg+xml",
}


class StaticFile(NamedTuple):
    """A file's content type and bytes."""

    kind: str
    data: bytes


def shared_files() -> Traversable:
    """Return the directory of the static files that Landed's web pages share, such as CSS."""
    return resources.files("landed") / "dashboard" / "static"


def static_file(name: str, *folders: Traversable) -> StaticFile | None:
    """Read the static file ``name`` from the first of ``folders`` that contains it.

    Return ``None`` if the file is missing, its extension is unsupported, or ``name`` has a slash.
    """
    kind = _KINDS.get(name.rpartition(".")[2])
    if kind is None or len(name) > 100 or not name.isascii() or "/" in name or "\\" in name:
        return None
    for folder in folders:
        file = folder / name
        if file.is_file():
            return StaticFile(f"{kind}; charset=utf-8", file.read_bytes())
    return None
