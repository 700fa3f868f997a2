"""How often `on_incident` is called."""

import pytest
from sqlalchemy import create_engine
from sqlalchemy.orm import Session, sessionmaker
from sqlalchemy.pool import NullPool

from landed import Landed, ReceivedEvent
from tests.support.databases import APP_NAME
from tests.support.sample_app import SampleApp


class BrokenShop:
    """An application whose only job always fails."""

    def __init__(self, url) -> None:
        self.sessions = sessionmaker(create_engine(url, poolclass=NullPool))
        self.landed = Landed(APP_NAME, self.sessions)
        self.pages = []
        self.landed.on_incident(self.pages.append)

        @self.landed.job(key="{order}", retries=0)
        def pack(db: Session, order: int) -> None:
            raise KeyError(order)

        self.pack = pack

    async def fail(self, orders) -> None:
        await self.landed.start()
        with self.sessions.begin() as db:
            self.pack.later_many(db, [(order,) for order in orders])
        await self.landed.worker(queues=["handle"]).run_until_idle()

    def cancel(self, orders) -> None:
        with self.sessions.begin() as db:
            assert all(self.pack.cancel(db, order) for order in orders)

    async def deliver_pages(self) -> list[int]:
        """Return the number of failed jobs in each page so far."""
        await self.landed.worker(queues=["alert"]).run_until_idle()
        return [page["count"] for page in self.pages]


@pytest.fixture
def shop(app_db):
    return BrokenShop(app_db.url)


@pytest.mark.slow
async def test_a_bug_pages_once_and_again_if_it_returns(shop):
    await shop.fail(range(12))
    assert await shop.deliver_pages() == [12]
    shop.cancel(range(12))
    await shop.fail(range(12, 20))
    assert await shop.deliver_pages() == [12, 8]
    await shop.landed.close()


async def test_a_page_is_sent_although_its_first_subject_has_recovered(shop):
    await shop.fail([1])
    await shop.fail([2, 3])
    shop.cancel([1])
    assert await shop.deliver_pages() == [2]
    await shop.landed.close()


async def test_a_broken_handler_pages_once_for_all_its_event_types(app_db):
    app = SampleApp(app_db)
    pages = []
    app.landed.on_incident(pages.append)

    @app.stripe.on("created", "updated", retries=0)
    def changed(event: ReceivedEvent, db: Session) -> None:
        raise KeyError(event.id)

    async with app:
        await app.deliver("created", {}, "e1")
        await app.deliver("updated", {}, "e2")
        await app.landed.worker(queues=["handle"]).run_until_idle()
        await app.landed.worker(queues=["alert"]).run_until_idle()
    assert [(page["function"], page["count"]) for page in pages] == [("stripe.changed", 2)]
