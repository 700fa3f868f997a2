"""The demo's pages. They are served immediately, before any child process is running."""

from __future__ import annotations

from importlib import resources
from typing import Final

from demo.http import RequestHead, build_response, problem_response
from landed._internal.static_files import PAGE_HEADERS, shared_files, static_file

PAGES: Final = {
    "/": "accounts.html",
    "/payments": "payments.html",
    "/phones": "phones.html",
    "/fleet": "fleet.html",
}
_STATIC: Final = "/static/"


async def page(head: RequestHead, _body: bytes) -> bytes | None:
    """Return the response for a page or static file, or ``None`` for other requests."""
    path = head.target.partition("?")[0]
    if head.method not in ("GET", "HEAD") or (path not in PAGES and not path.startswith(_STATIC)):
        return None
    own = resources.files("demo") / "static"
    found = static_file(PAGES.get(path) or path.removeprefix(_STATIC), own, shared_files())
    if found is None:
        return problem_response(404, title="The page does not exist.")
    headers = [f"{name}: {value}" for name, value in PAGE_HEADERS.items()]
    data = b"" if head.method == "HEAD" else found.data
    return build_response(200, data, kind=found.kind, headers=headers)
