"""Page an operator when Landed opens an incident."""

import httpx

from subscriptions import settings
from subscriptions.core import landed


@landed.on_incident
async def page_operator(incident: dict) -> None:
    page = {
        "incident": incident["id"],
        "function": incident["function"],
        "summary": f"{incident['subject']} {incident['summary']}",
    }
    async with httpx.AsyncClient() as client:
        response = await client.post(settings.PAGER_URL, json=page)
    response.raise_for_status()  # so that Landed retries
