"""A shared shopping list that also works offline.    uvicorn shopping_list:app"""

from pathlib import Path

from fastapi import FastAPI
from fastapi.responses import FileResponse

from landed import Aggregate, Landed, event


class ShoppingList(Aggregate):
    items: dict[str, str] = {}  # noqa: RUF012  # each aggregate gets a copy

    @event
    def added(self, item: str, what: str) -> None:
        self.items[item] = what

    @event
    def bought(self, item: str) -> None:
        self.items.pop(item, None)  # two users may buy it while both are offline


landed = Landed("groceries", "sqlite:///groceries.sqlite", caller="anonymous")
landed.browser_sync(key=lambda user, name: ShoppingList(name))  # all users share a list

app = FastAPI()
app.mount("/landed", landed.asgi())
app.add_api_route("/", lambda: FileResponse(Path(__file__).with_suffix(".html")))


@app.get("/lists/{name}")
async def read_list(name: str) -> dict[str, str]:
    return (await landed.aggregates.get(ShoppingList, name)).items
