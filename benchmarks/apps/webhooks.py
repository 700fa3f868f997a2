"""An application that stores a backlog of webhooks, and then handles it. Each handler inserts one row."""

import asyncio
import os

from benchmarks.apps.queues import CONCURRENCY, LandedJobs, insert
from sqlalchemy.ext.asyncio import AsyncSession

from landed import ReceivedEvent
from landed.providers import Stripe

TYPES = ("created", "updated")


class Webhooks(LandedJobs):
    def register(self) -> None:
        options = {} if os.environ["BENCH_ORDER"] == "default" else {"order_by": None}
        self.source = self.landed.webhooks(Stripe(os.environ["STRIPE_WEBHOOK_SECRET"]), **options)

        @self.source.on(*TYPES)
        async def handle(event: ReceivedEvent, db: AsyncSession) -> None:
            await insert(db, event.object["key"])

    async def sign(self, first: int, count: int, per_object: int) -> None:
        """Prepare the deliveries. An object's first event has another type than its later ones."""
        self.deliveries = []
        for key in range(first, first + count):
            number, place = divmod(key - first, per_object)
            data = {"id": f"sub_{number}", "key": key}
            self.deliveries.append(self.source.provider.sign(TYPES[place > 0], data, f"evt_{key}"))

    async def receive(self) -> None:
        remaining = iter(self.deliveries)

        async def send() -> None:
            for headers, body in remaining:
                response = await self.source.receive(headers, body)
                assert response.status_code == 200, response

        await asyncio.gather(*(send() for _ in range(CONCURRENCY)))
