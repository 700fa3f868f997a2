"""The demo's pages, from the first second on: nothing else of it has to run."""

from __future__ import annotations

from importlib import resources
from typing import Final

from demo.http import RequestHead, answer, whole_answer
from landed._internal.static_files import PAGE_HEADERS, shared_files, static_file

PAGES: Final = {
    "/": "accounts.html",
    "/payments": "payments.html",
    "/phones": "phones.html",
    "/fleet": "fleet.html",
}
_STATIC: Final = "/static/"


async def page(head: RequestHead, _body: bytes) -> bytes | None:
    """Answer a request for a page or one of its files, or return None."""
    path = head.target.partition("?")[0]
    if head.method not in ("GET", "HEAD") or (path not in PAGES and not path.startswith(_STATIC)):
        return None
    own = resources.files("demo") / "static"
    found = static_file(PAGES.get(path) or path.removeprefix(_STATIC), own, shared_files())
    if found is None:
        return answer(404, title="there is no such page")
    headers = [f"{name}: {value}" for name, value in PAGE_HEADERS.items()]
    data = b"" if head.method == "HEAD" else found.data
    return whole_answer(200, data, kind=found.kind, headers=headers)
