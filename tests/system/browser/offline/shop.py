"""The application under test: shared lists, a switchable rule, and a route that reads the log."""

from __future__ import annotations

import asyncio
import os
from typing import Any

from fastapi import Cookie, FastAPI, Request, Response
from fastapi.middleware.cors import CORSMiddleware
from fastapi.responses import HTMLResponse

from landed import Landed, Rejected
from landed.aggregates import Event, Store

PAGE = """<!doctype html><meta charset="utf-8"><title>A list</title>
<script type="module">
import { openQueue } from "/landed/offline/queue.js";
const user = /user=(\\w+)/.exec(document.cookie)?.[1] ?? "ann";
const queue = await openQueue({ user, versions: { added: 0 } });
const name = new URLSearchParams(location.search).get("list");
queue.watch(async () => (window.pending = (await queue.pending(name)).map(({ data }) => data.what)));
window.queue = queue;
</script>"""
rules: dict[str, list[str]] = {"forbidden": [], "barred": [], "busy": [], "slow": [], "lost": []}
"""The first lists items, and the others list names. The responses for a name in ``lost`` are lost."""
asked: list[str] = []
"""Names whose events were held up by a slow process."""


class Added(Event, name="added"):
    what: str
    large: str | None = None


def evolve(count: int, _event: Added) -> int:
    return count + 1


def current_user(user: str = Cookie("ann")) -> str:
    """Return the logged-in user."""
    return user


def key(_user: str, name: str) -> Any:
    """Return the list that a name means."""
    return None if name in rules["barred"] else lists[name]


async def check(_user: str, name: str, event: Added, _count: int) -> None:
    """Reject what the test forbids."""
    if name in rules["busy"]:
        raise Rejected("busy", "the shop is closed", retryable=True)
    if name in rules["slow"]:
        asked.append(name)
    while name in rules["slow"]:
        await asyncio.sleep(0.05)
    if event.what in rules["forbidden"]:
        raise Rejected("not_sold", f"{event.what} is not sold here")


landed = Landed("shop", caller=current_user)
store = Store(landed, os.environ.get("SHOP_LOG") or "sqlite:///lists.sqlite")
lists = store.aggregate("list", 0, evolve)
gateway = store.offline_gateway(events=[Added], key=key, check=check)
app = FastAPI()
app.include_router(gateway.fastapi_router(), prefix="/landed/offline")


@app.middleware("http")
async def lose_responses(request: Request, call_next: Any) -> Any:
    is_upload = request.method == "POST" and request.url.path.endswith("/events")
    is_lost = is_upload and (await request.json())["name"] in rules["lost"]
    response = await call_next(request)
    return Response("Bad gateway", 502) if is_lost else response


app.add_middleware(
    CORSMiddleware,
    allow_origin_regex=r"http://127\.0\.0\.1:\d+",
    allow_methods=["GET", "POST"],
    allow_headers=["Content-Type", "Authorization"],
    expose_headers=["Retry-After"],
)


@app.get("/")
def page() -> Response:
    return HTMLResponse(PAGE)


@app.get("/blank")
def blank() -> Response:
    return HTMLResponse("<!doctype html><title>blank</title>")


@app.post("/rules")
async def change(request: Request) -> dict[str, list[str]]:
    rules.update(await request.json())
    return rules


@app.get("/asked")
async def held_up() -> list[str]:
    """Return and clear the names whose events were delayed."""
    reported = asked[:]
    asked.clear()
    return reported


@app.get("/log")
async def read_history(name: str) -> list[dict[str, Any]]:
    return [
        {"what": one.data.what, "caller": one.caller, "saved_at": one.saved_at}
        for one in await store.history(lists[name])
    ]


@app.post("/erase")
async def erase(name: str) -> None:
    await store.erase(lists[name])
