"""``Celery.later`` with SQLAlchemy, on a broker in memory. tests/system/celery_outbox has Celery's worker."""

import secrets
from functools import partial

import pytest
from celery import Task, chord, group
from sqlalchemy import event
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

from landed import ConfigurationError
from landed.celery import Celery
from tests.support.pages import Page
from tests.support.sample_app import SampleApp


def ship(order): ...


class CeleryShop(SampleApp):
    def __init__(self, db, driver=None):
        super().__init__(db, driver)
        self.celery = Celery(
            "shop",
            broker="memory://",
            backend="cache+memory://",
            landed=self.landed,
            set_as_current=False,
        )
        self.queue = self.celery.conf.task_default_queue = secrets.token_hex(4)
        self.ship = self.celery.task(ship, name="ship", shared=False)

    def received(self):
        with self.celery.connection() as connection, connection.SimpleQueue(self.queue) as queue:
            return [queue.get_nowait() for _ in range(queue.qsize())]


async def test_a_task_is_sent_only_after_its_commit(app_db):
    async with CeleryShop(app_db) as shop:
        with shop.sessions() as db:
            shop.celery.later(db, shop.ship.s(1))
            db.rollback()
            result = shop.celery.later(db, shop.ship.s(2), countdown=60)
            db.commit()
        assert shop.received() == []
        await shop.work()
        (message,) = shop.received()
    assert (message.headers["id"], message.payload[0]) == (result.id, [2])
    assert message.headers["eta"] is not None


@pytest.mark.parametrize(
    ("app_db", "driver"),
    [("sqlite", "sqlite+aiosqlite"), ("postgres", "postgresql+asyncpg")],
    indirect=["app_db"],
)
async def test_an_async_session_awaits_the_call(app_db, driver):
    async with CeleryShop(app_db, driver) as shop:
        async with shop.sessions.begin() as db:
            result = await shop.celery.later(db, shop.ship.s(1))
        await shop.work()
        assert [message.headers["id"] for message in shop.received()] == [result.id]


async def test_a_chord_takes_one_insert(app_db):
    async with CeleryShop(app_db) as shop:
        statements = []
        with shop.sessions.begin() as db:
            event.listen(
                db.connection(), "before_cursor_execute", lambda *call: statements.append(call[2])
            )
            shop.celery.later(db, chord(map(shop.ship.s, range(20)), shop.ship.s()))
        await shop.work()
        orders = [one.payload[0] for one in shop.received() if one.headers["task"] == "ship"]
    assert orders == [[n] for n in range(20)]
    assert sum("INSERT" in statement for statement in statements) == 1


@pytest.mark.slow
async def test_a_backlog_delays_no_other_queue(app_db):
    async with CeleryShop(app_db) as shop:
        with shop.sessions.begin() as db:
            shop.celery.later(db, group(map(shop.ship.s, range(300))))
        with shop.sessions.begin() as db:
            shop.celery.later(db, shop.ship.s("urgent"), priority=9)
        await shop.work()
        orders = [message.payload[0][0] for message in shop.received()]
        assert await shop.incidents() == []
    assert orders.index("urgent") < 100
    assert [order for order in orders if order != "urgent"] == list(range(300))


async def test_a_task_that_may_take_a_lock_is_refused_unless_it_says_otherwise(app_db):
    class Unique(Task):
        def apply_async(self, *args, **options):
            return super().apply_async(*args, **options)

        def after_return(self, *_): ...

    async with CeleryShop(app_db) as shop:
        create = partial(shop.celery.task, ship, base=Unique, shared=False)
        with shop.sessions.begin() as db:
            with pytest.raises(TypeError, match="Unique may take a lock"):
                shop.celery.later(db, create(name="unique").s(1))
            shop.celery.later(db, create(name="safe", discard_on_rollback=True).s(2))
        await shop.work()
        assert [message.payload[0] for message in shop.received()] == [[2]]


def test_an_application_without_landed_says_so():
    celery = Celery("shop", set_as_current=False)
    with pytest.raises(ConfigurationError, match="landed=landed"):
        celery.later(None, celery.signature("ship"))


async def test_the_guides_examples_send_their_tasks(app_db):
    class Base(DeclarativeBase): ...

    class Order(Base):
        __tablename__ = "orders"
        id: Mapped[int] = mapped_column(primary_key=True)
        item: Mapped[str]

    Base.metadata.create_all(app_db.engine)
    app = SampleApp(app_db)
    names = {"BROKER_URL": "memory://", "Order": Order, "Session": Session, "username": "ann"}
    page = Page("docs/guides/celery.md", landed=app.landed, **names)
    await page.run("def place_order")
    celery = page["celery"]
    queue = celery.conf.task_default_queue = secrets.token_hex(4)
    task = celery.task(ship, name="ship", shared=False)
    await page.run("with at_once()", report_failed_login=task, ship=task)
    async with app:
        with app.sessions() as db:
            page["place_order"](db, "tea")
        await app.work()
    with celery.connection() as connection, connection.SimpleQueue(queue) as messages:
        assert [messages.get_nowait().payload[0] for _ in range(2)] == [["ann"], [1]]
