"""No page is lost. `test_alerts.py` tests when pages come."""

import asyncio

import httpx
import pytest
from sqlalchemy import create_engine
from sqlalchemy.orm import Session, sessionmaker
from sqlalchemy.pool import NullPool

from landed import Landed, ReceivedEvent
from tests.support.databases import APP_NAME
from tests.support.expiry import expire
from tests.support.lock_waits import HOLD_COMMITS, WAITING
from tests.support.sample_app import SampleApp, until


class BrokenShop:
    """An application whose only job always fails."""

    def __init__(self, app_db) -> None:
        self.db = app_db
        self.sessions = sessionmaker(create_engine(app_db.url, poolclass=NullPool))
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

    async def deliver_pages(self, after: int = 60) -> list[int]:
        """Return the number of failed jobs in each page so far."""
        if after:
            self.db.age_alerts(after)
        await self.landed.worker(queues=["alert"]).run_until_idle()
        return [page["count"] for page in self.pages]


@pytest.fixture
def shop(app_db):
    return BrokenShop(app_db)


@pytest.mark.slow
async def test_a_bug_pages_once_and_again_if_it_returns(shop):
    await shop.fail(range(12))
    assert await shop.deliver_pages() == [12]
    await shop.fail([99])  # its reminder must not stand in for the next page
    shop.cancel([*range(12), 99])
    await shop.fail(range(12, 20))
    assert await shop.deliver_pages() == [12]
    assert await shop.deliver_pages(after=3600) == [12, 8]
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
        await app.deliver_pages()
    assert [(page["function"], page["count"]) for page in pages] == [("stripe.changed", 2)]


@pytest.mark.slow
async def test_a_failed_retry_pages_like_a_new_incident_and_retention_spares_its_group(app_db):
    app, pages = SampleApp(app_db), []
    app.landed.on_incident(pages.append)
    app.responses = lambda request: httpx.Response(int(request.url.path[1:]))

    @app.landed.effect(app.api, key="{status}")
    def pay(api, status: int):
        return api.post(f"/{status}")

    async with app:
        for status in 400, 404:
            app.enqueue(pay, status)
            await app.work()
        await app.deliver_pages()
        expire(app_db, days=400)
        assert await app.resolve((await app.incidents())[0], "retry") == 200
        await app.deliver_pages(after=3600)
    assert [(page["status_code"], page["others"]) for page in pages] == [(404, 1), (400, 1)]


async def test_an_incident_that_opens_during_the_hooks_call_gets_the_next_page(shop):
    is_called, may_return = asyncio.Event(), asyncio.Event()

    @shop.landed.on_incident
    async def wait(incident: dict) -> None:
        is_called.set()
        await may_return.wait()

    await shop.fail([1])
    delivery = asyncio.create_task(shop.deliver_pages())
    await is_called.wait()
    await asyncio.to_thread(shop.cancel, [1])
    await shop.fail([2, 3])
    may_return.set()
    assert await delivery == [1]
    assert await shop.deliver_pages(after=3600) == [1, 2]
    await shop.landed.close()


@pytest.mark.parametrize("app_db", ["postgres"], indirect=True)
async def test_an_incident_that_commits_while_its_alert_is_examined_is_paged(app_db, shop):
    """The group looks closed, and the uncommitted incident relies on the alert that is waiting."""
    await shop.fail([1])
    shop.cancel([1])
    app_db.age_alerts()
    engine = create_engine(app_db.url, isolation_level="AUTOCOMMIT", poolclass=NullPool)
    with engine.connect() as conn:
        conn.exec_driver_sql(HOLD_COMMITS)
        failure = asyncio.create_task(shop.fail([2]))
        await until(lambda: conn.scalar(WAITING) == 1)
        delivery = asyncio.create_task(shop.deliver_pages(after=0))
        await until(lambda: conn.scalar(WAITING) == 2 or delivery.done())
    await asyncio.gather(failure, delivery)
    assert await shop.deliver_pages() == [1]
    await shop.landed.close()
