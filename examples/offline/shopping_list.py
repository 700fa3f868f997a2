"""A shared shopping list that also works offline.    uvicorn shopping_list:app"""

from collections.abc import Mapping
from pathlib import Path

from fastapi import FastAPI
from fastapi.responses import FileResponse

from landed import Landed, Rejected
from landed.aggregates import Event, Store, Value


class ShoppingList(Value):
    items: Mapping[str, str] = {}


class Added(Event, name="added"):
    item: str
    what: str


class Bought(Event, name="bought"):
    item: str


def evolve(state: ShoppingList, event: Added | Bought) -> ShoppingList:
    if isinstance(event, Added):
        return ShoppingList({**state.items, event.item: event.what})
    # Two users may buy an item while both are offline, so it may be gone already.
    return ShoppingList({item: what for item, what in state.items.items() if item != event.item})


def check(_user: str, _name: str, event: Added | Bought, state: ShoppingList) -> None:
    if isinstance(event, Added) and (len(event.what) > 200 or len(state.items) >= 1000):
        raise Rejected("too_long", status=422)


store = Store(Landed("groceries", caller="anonymous"), "sqlite:///groceries.sqlite")
lists = store.aggregate("list", ShoppingList(), evolve)

gateway = store.offline_gateway(
    events=[Added, Bought], key=lambda user, name: lists[name], check=check
)

app = FastAPI()
app.include_router(gateway.fastapi_router(), prefix="/offline")  # open to all users
app.add_api_route("/", lambda: FileResponse(Path(__file__).with_suffix(".html")))


@app.get("/lists/{name}")
async def read_list(name: str) -> Mapping[str, str]:
    return (await store.load(lists[name])).state.items
