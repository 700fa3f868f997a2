"""A shared shopping list that also works offline.    uvicorn shopping_list:app"""

from pathlib import Path

from fastapi import FastAPI
from fastapi.responses import FileResponse

from landed import Landed

landed = Landed("groceries", "sqlite:///groceries.sqlite", caller="anonymous")
landed.browser_sync(key=lambda user, name: name)  # all users share the list with that name

app = FastAPI()
app.mount("/landed", landed.asgi())
app.add_api_route("/", lambda: FileResponse(Path(__file__).with_suffix(".html")))
