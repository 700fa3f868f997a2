"""The application under test: shared lists, a switchable rule, and a route that reads the log."""

from __future__ import annotations

import asyncio
import json
import os
from collections.abc import Callable
from typing import Any
from uuid import UUID, uuid5

from fastapi import Cookie, FastAPI, Request, Response
from fastapi.middleware.cors import CORSMiddleware
from fastapi.responses import HTMLResponse

from landed import Landed, Rejected
from landed.aggregates import Event, Store, Value
from landed.aggregates.model import Ref
from landed.log.errors import AggregateMissingError
from landed.log.ids import AggregateKey, ClientId
from landed.log.model import Delete, DeletePart, Read

PAGE = """<!doctype html><meta charset="utf-8"><title>A list</title>
<script type="module">
import { openQueue } from "/landed/offline/queue.js";
const user = /user=(\\w+)/.exec(document.cookie)?.[1] ?? "ann";
const queue = await openQueue({ user });
const name = new URLSearchParams(location.search).get("list");
queue.watch(async () => (window.pending = (await queue.pending(name)).map(({ data }) => data.what)));
window.queue = queue;
</script>"""
rules: dict[str, list[str]] = {"forbidden": [], "barred": [], "busy": [], "slow": []}
asked: list[str] = []
"""Names whose events were held up by a slow process."""


class Stock(Value):
    count: int = 0


class Counted(Event, name="counted"):
    count: int


def evolve(_stock: Stock, event: Counted) -> Stock:
    return Stock(event.count)


def current_user(user: str = Cookie("ann")) -> str:
    """Who is logged in."""
    return user


def key(_user: str, name: str) -> Ref[Stock, Counted] | AggregateKey | None:
    """Which list a name means."""
    if name in rules["barred"]:
        return None
    return stocks[name] if name.startswith("stock") else in_log(name)


async def check(_user: str, name: str, _event: str, data: Any) -> None:
    """Reject what the test forbids."""
    if name in rules["busy"]:
        raise Rejected("busy", "the shop is closed", retryable=True)
    if name in rules["slow"]:
        asked.append(name)
    while name in rules["slow"]:
        await asyncio.sleep(0.05)
    if data.get("what") in rules["forbidden"]:
        raise Rejected("not_sold", f"{data['what']} is not sold here")


landed = Landed("shop", caller=current_user)
store = Store(landed, os.environ.get("SHOP_LOG") or "sqlite:///lists.sqlite")
stocks = store.aggregate("stock", Stock(), evolve)
app = FastAPI()
app.mount("/landed/offline", store.browser_sync(key=key, check=check))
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
    """And forget it."""
    reported = asked[:]
    asked.clear()
    return reported


@app.get("/stock")
async def stock(name: str) -> int:
    return (await store.load(stocks[name])).state.count


def in_log(name: str) -> AggregateKey:
    return AggregateKey(UUID(int=1), UUID(int=2), uuid5(UUID(int=3), name))


@app.get("/log")
async def events_in_log(name: str) -> list[dict[str, Any]]:
    """Every event of a list as the log has it."""

    async def read(log: Any) -> list[dict[str, Any]]:
        try:
            return [
                {"client": str(batch.client_id), "ms": one.event_ms, **json.loads(one.value)}
                async for batch in log.read_all(Read(in_log(name)))
                for one in batch.events
            ]
        except AggregateMissingError:
            return []

    return await ask(read)


@app.post("/delete")
async def delete(name: str) -> None:
    part = DeletePart(in_log(name), None, allow_recreate=True, allow_continuation=False)
    await ask(lambda log: log.delete(Delete(ClientId(UUID(int=7)), (part,))))


async def ask(work: Callable[[Any], Any]) -> Any:
    return await store._log.run_on_log(work)
