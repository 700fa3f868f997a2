"""An operator's HTTP client for the dashboard's API."""

from __future__ import annotations

from typing import Any

import httpx

from landed import Operator
from tests.support.sample_app import SampleApp


def staff(request: Any) -> Operator | None:
    return Operator(name) if (name := request.headers.get("x-staff")) else None


def page_of(app: SampleApp, who: str = "ann") -> httpx.AsyncClient:
    transport = httpx.ASGITransport(app.landed.asgi(auth=staff))  # type: ignore[arg-type]
    headers = {"x-staff": who} if who else {}
    return httpx.AsyncClient(transport=transport, base_url="http://tests", headers=headers)


async def press(
    page: httpx.AsyncClient, matter: Any, do: str, why: str = "", key: str = "k", **approval: Any
) -> Any:
    wish = {"action": do, "reason": why, "version": matter["version"], **approval}
    return await page.post(
        f"/api/incidents/{matter['id']}", json=wish, headers={"idempotency-key": key}
    )
