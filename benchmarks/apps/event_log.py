"""Durable appends with an expected version, on Landed's event log and on a plain table."""

import asyncio
import os
from abc import ABC, abstractmethod
from uuid import UUID, uuid4

import asyncpg
from benchmarks.apps.common import DATABASE_URL

import landed.log
from landed.log import AggregateKey, Event, Write

PAYLOAD = b"x" * 200


class Writers(ABC):
    @abstractmethod
    async def append(self, aggregate: UUID, version: int) -> None:
        """Append one event to an aggregate that must be at ``version``."""

    async def write(self, writers: int, events_each: int) -> None:
        async def fill(aggregate: UUID) -> None:
            for version in range(events_each):
                await self.append(aggregate, version)

        await asyncio.gather(*(fill(uuid4()) for _ in range(writers)))


class LandedWriters(Writers):
    async def open(self) -> None:
        url = os.environ.get("BENCH_LOG_URL", DATABASE_URL)
        self.log, self.id = await landed.log.connect(url), uuid4()

    async def append(self, aggregate: UUID, version: int) -> None:
        key = AggregateKey(self.id, self.id, aggregate)
        event = Event.new(1, PAYLOAD, client_seq=version + 1, event_id=uuid4())
        await self.log.write(Write.to(key, [event], client_id=self.id, expected_version=version))


class TableWriters(Writers):
    """One autocommitted INSERT per event. The primary key enforces the version."""

    async def open(self) -> None:
        self.pool = await asyncpg.create_pool(DATABASE_URL, reset=self.skip_reset)

    @staticmethod
    async def skip_reset(_connection: asyncpg.Connection) -> None:
        """Save the statement that the pool sends by default when a connection is returned."""

    async def append(self, aggregate: UUID, version: int) -> None:
        await self.pool.execute("INSERT INTO log VALUES ($1, $2, $3)", aggregate, version, PAYLOAD)
