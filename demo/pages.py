"""The demo's pages. They are served immediately, before any child process is running."""

from __future__ import annotations

import mimetypes
from importlib import resources
from typing import Final

from demo.http import RequestHead, build_response, problem_response

PAGES: Final = {
    "/": "accounts.html",
    "/payments": "payments.html",
    "/webhooks": "webhooks.html",
    "/phones": "phones.html",
    "/fleet": "fleet.html",
}
_STATIC: Final = "/static/"
_FILES: Final = {
    file.name: file
    for folder in (resources.files("landed") / "dashboard", resources.files("demo"))
    for file in (folder / "static").iterdir()
}
"""The demo's files, and those of the dashboard, whose styles and components the pages use."""
_HEADERS: Final = [
    "content-security-policy: default-src 'self'; base-uri 'none'; frame-ancestors 'none'",
    "cache-control: no-store",
]


async def page(head: RequestHead, _body: bytes) -> bytes | None:
    """Return the response for a page or static file, or ``None`` for other requests."""
    path = head.target.partition("?")[0]
    if head.method not in ("GET", "HEAD") or (path not in PAGES and not path.startswith(_STATIC)):
        return None
    file = _FILES.get(PAGES.get(path) or path.removeprefix(_STATIC))
    if file is None:
        return problem_response(404, title="The page does not exist.")
    kind, _ = mimetypes.MimeTypes().guess_type(file.name)  # ignores the registry of Windows
    data = b"" if head.method == "HEAD" else file.read_bytes()
    return build_response(200, data, kind=f"{kind}; charset=utf-8", headers=_HEADERS)
