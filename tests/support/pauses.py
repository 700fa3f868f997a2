"""An operator's requests that pause and resume work through the dashboard's API."""

from __future__ import annotations

import httpx

from landed import Operator
from tests.support.recording_app import App
from tests.support.sample_app import SampleApp


async def request(app: App | SampleApp, path: str, **body: str) -> httpx.Response:
    transport = httpx.ASGITransport(app.landed.asgi(auth=lambda _: Operator("ann")))
    async with httpx.AsyncClient(transport=transport, base_url="http://shop") as client:
        return await client.request("POST" if body else "GET", f"/api/{path}", json=body or None)


async def change(app: App | SampleApp, action: str, kind: str, name: str) -> httpx.Response:
    return await request(app, "pauses", action=action, kind=kind, name=name, reason="an incident")
