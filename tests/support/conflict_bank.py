"""An application for deliveries that share an event's id, but differ in type, version or body."""

import json
from typing import Any

from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from landed import ReceivedEvent
from landed.inbox import ProviderEvent
from landed.providers import Webhook
from tests.support.databases import AppDb
from tests.support.sample_app import SampleApp, note


def read(headers: Any, body: bytes) -> ProviderEvent:
    version, subject = headers.get("version"), json.loads(body).get("customer")
    return ProviderEvent(headers["id"], headers["type"], schema_version=version, subject=subject)


class Bank(SampleApp):
    """An application whose handlers note their own type, the event's header and its amount."""

    def __init__(self, db: AppDb, driver: str | None = None, **options: Any) -> None:
        super().__init__(db, driver)
        provider = Webhook(
            "bank", verify=lambda *_: True, read=read, headers=["id", "type", "version"]
        )
        self.source = self.landed.webhooks(provider, **options)

        @self.landed.effect(self.api, key="{cents}")
        async def thank(api: Any, cents: int, street: str) -> None:
            await api.post("/")

        def add_handler(type: str) -> None:
            def handle(event: ReceivedEvent, db: Session) -> None:
                db.execute(note(f"{type} {event.headers['type']} {event.object['cents']}"))
                thank.later(db, event.object["cents"], event.object.get("street", ""))

            async def handle_async(event: ReceivedEvent, db: AsyncSession) -> None:
                await db.run_sync(lambda session: handle(event, session))

            self.source.on(type, name=type)(handle_async if driver else handle)

        add_handler("paid")
        add_handler("refunded")

    async def send(
        self, type: str, cents: int, id: str = "p1", version: str = "1", **body: Any
    ) -> str:
        headers = {"id": id, "type": type, "version": version}
        response = await self.http("POST", "/bank", json={"cents": cents, **body}, headers=headers)
        return response.raise_for_status().headers["landed-disposition"]

    async def members(self, incident: dict[str, Any]) -> list[dict[str, Any]]:
        page = await self.http("GET", f"/api/incidents/{incident['id']}/items")
        return [item["incident"] for item in page.json()["items"]]
