"""A route with ``once``, in FastAPI or Flask, during which the database can fail."""

import asyncio
from typing import Any

import httpx

from landed import Landed
from tests.simulation.shop.history import History
from tests.simulation.shop.machine import Machine
from tests.simulation.shop.scenario import App


class Route:
    """The route of one process. The frameworks are imported late, because few scenarios need them.

    Attributes:
        outage_s: The length of the outage that begins in the route's next run.
    """

    def __init__(self, landed: Landed, app: App, machine: Machine, history: History) -> None:
        self.outage_s = 0.0
        self._machine, self._history, self._is_async = machine, history, app.is_async
        self._web = self._create_fastapi(landed) if app.is_async else self._create_flask(landed)

    def _serve(self, item: int) -> dict[str, int]:
        if self.outage_s:
            self._machine.outage_until_s, self.outage_s = self._machine.now_s() + self.outage_s, 0
        return {"order": self._history.record("requested", key=f"order {item}").number}

    def _create_fastapi(self, landed: Landed) -> Any:
        from fastapi import FastAPI

        from landed.fastapi import install

        web = FastAPI()

        @web.post("/orders/{item}")
        @landed.once
        async def order(item: int) -> Any:
            return self._serve(item)

        install(landed, web, worker=False)
        return web

    def _create_flask(self, landed: Landed) -> Any:
        from flask import Flask

        from landed.flask import init_app

        web = Flask(__name__)

        @web.post("/orders/<int:item>")
        @landed.once
        def order(item: int) -> Any:
            return self._serve(item)

        init_app(landed, web)
        return web

    async def post(self, item: int) -> httpx.Response:
        url, headers = f"http://shop/orders/{item}", {"idempotency-key": f"{item:032}"}
        if self._is_async:
            transport = httpx.ASGITransport(self._web)
            async with httpx.AsyncClient(transport=transport, trust_env=False) as client:
                return await client.post(url, headers=headers)
        with httpx.Client(transport=httpx.WSGITransport(self._web), trust_env=False) as client:
            return await asyncio.to_thread(client.post, url, headers=headers)
