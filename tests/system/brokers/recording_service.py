"""A service in the test's process that records the events from a real broker."""

import asyncio
from contextlib import asynccontextmanager

from sqlalchemy import create_engine, text
from sqlalchemy.orm import Session, sessionmaker

from landed import Landed, ReceivedEvent
from landed.providers.brokers import create_reader
from tests.support.sqlite import wal_url


def reader(url, **options):
    return create_reader("Inbox test", options, url)


async def until(condition) -> None:
    while not condition():
        await asyncio.sleep(0.05)


class Service:
    """Records each event of the inbox, and publishes its data to the outbox."""

    def __init__(self, folder, source: str, target: str | None = None, **options) -> None:
        self.engine = create_engine(wal_url(f"{folder}/app.sqlite"))
        self.landed = Landed("shop", sessionmaker(self.engine))
        self.events: list[ReceivedEvent] = []
        outbox = target and self.landed.outbox("out", target)

        @self.landed.inbox("in", source, **options).on("placed")
        def handle(event: ReceivedEvent, db: Session) -> None:
            if outbox:
                outbox.publish(db, "seen", event.data, key="ü")
            self.events.append(event)

    @asynccontextmanager
    async def running(self):
        try:
            async with self.landed.lifespan():
                yield self
        finally:
            self.engine.dispose()

    def scalar(self, statement: str):
        with self.engine.connect() as conn:
            return conn.scalar(text(statement))
