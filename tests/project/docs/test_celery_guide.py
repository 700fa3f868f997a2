"""The decorator of "Move from Celery", with SQLAlchemy, Flask-SQLAlchemy and Django."""

import asyncio
import os
import re
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, nullcontext
from datetime import UTC, datetime
from pathlib import Path

import pytest
from flask import Flask
from flask_sqlalchemy import SQLAlchemy
from sqlalchemy import create_engine, event, text
from sqlalchemy.exc import TimeoutError as PoolTimeoutError
from sqlalchemy.orm import sessionmaker

from landed import Landed, Retry
from landed.flask import init_app
from tests.support import forked
from tests.support.databases import on_postgres
from tests.support.pages import Page
from tests.support.sample_app import SampleApp, note, notes

GUIDE = "docs/guides/from-celery.md"
THREADS = 6


def load_guide(**names) -> Page:
    """Run the decorator's block. With ``db``, replace ``enqueue`` as the guide does for Flask."""
    page = Page(GUIDE, **names)
    page.run_sync("def task(")
    if "db" in names:
        page.run_sync("db.engine.engine.url")
    return page


class Shop:
    """An application with the guide's decorator, whose task ``ship`` records its calls."""

    def __init__(self, framework: str, url: str, **engine_options) -> None:
        if framework == "flask":
            db = SQLAlchemy()
            self.landed = Landed("tests", db, caller="anonymous")
            self.page = load_guide(landed=self.landed, db=db)
        else:
            self.engine = create_engine(url, **engine_options)
            self.sessions, self.context = sessionmaker(self.engine), nullcontext
            self.landed = Landed("tests", self.sessions)
            self.page = load_guide(landed=self.landed, engine=self.engine)
        self.shipped = []

        @self.page["task"]
        def ship(order=None):
            self.shipped.append(order)

        self.ship = ship
        if framework == "flask":  # a factory runs after the tasks are defined
            app = Flask("shop")
            app.config.update(SQLALCHEMY_DATABASE_URI=url, SQLALCHEMY_ENGINE_OPTIONS=engine_options)
            db.init_app(app)
            init_app(self.landed, app)
            self.sessions, self.context = db.session, app.app_context
            with self.context():
                self.engine = db.engine

    def work(self) -> None:
        async def run() -> None:
            await self.landed.start()
            await self.landed.worker().run_until_idle()
            await self.landed.close()

        asyncio.run(run())

    @property
    def broker(self):
        return self.page["broker"](self.engine.url, os.getpid())

    def close(self) -> None:
        self.landed.close_sync()
        self.broker.dispose()
        self.engine.dispose()


each_framework = pytest.mark.parametrize("framework", ["sqlalchemy", "flask"])


def test_the_guide_has_at_most_2000_words():
    assert len(Page(GUIDE).path.read_text("utf-8").split()) <= 2000


@each_framework
def test_each_way_to_call_a_task_works_without_the_callers_commit(app_db, framework):
    with closing(Shop(framework, app_db.url)) as shop:
        ship, far_ahead = shop.ship, datetime(2070, 1, 1, tzinfo=UTC)
        with shop.context():
            ship.apply(None, {"order": 0})
            keys = [
                ship.delay(1).key,
                ship.delay(order=2).key,
                ship.apply_async([3], ignore_result=True).key,
                ship.apply_async(None, {"order": 4}).key,
                ship.apply_async([5], countdown=3600).key,
                ship.apply_async([6], eta=far_ahead).key,
            ]
        shop.work()
        assert sorted(shop.shipped) == [0, 1, 2, 3, 4]
        assert [ship.get_sync(key).state for key in keys] == ["done"] * 4 + ["pending"] * 2


@pytest.mark.slow
@on_postgres
@each_framework
@pytest.mark.parametrize("pool", ["own", "control"])
def test_each_order_gets_its_task_while_requests_hold_the_whole_pool(app_db, framework, pool):
    notes.create(app_db.engine)
    options = {"pool_size": THREADS, "max_overflow": 0, "pool_timeout": 0.01}
    all_threads = threading.Barrier(THREADS, timeout=60)
    with closing(Shop(framework, app_db.url, **options)) as shop:
        if pool == "control":
            shop.page.names["broker"] = lambda *_: shop.engine

        def buy(order: int) -> None:
            with shop.context(), shop.sessions() as db:
                db.execute(note(str(order)))
                db.commit()
                db.execute(text("SELECT 1"))  # as reading `order.id` does, it takes a connection
                all_threads.wait()
                try:
                    shop.ship.delay(order)
                finally:
                    all_threads.wait()

        with ThreadPoolExecutor(THREADS) as threads:
            requests = [threads.submit(buy, order) for order in range(THREADS)]
        shop.work()
    errors = {type(request.exception()) for request in requests}
    assert app_db.count(notes) == THREADS
    if pool == "own":
        assert (errors, sorted(shop.shipped)) == ({type(None)}, list(range(THREADS)))
    else:
        assert (errors, shop.shipped) == ({PoolTimeoutError}, [])


@on_postgres
def test_delay_uses_other_connections_after_a_fork(app_db, monkeypatch):
    with closing(Shop("sqlalchemy", app_db.url)) as shop:
        shop.ship.delay(1)
        parents_pool, checkouts = shop.broker, []
        event.listen(parents_pool, "checkout", lambda *_: checkouts.append("parent"))
        shop.ship.delay(2)
        with monkeypatch.context() as child:
            child.setitem(shop.page.names, "os", type("ChildOs", (), {"getpid": lambda: 0}))
            shop.ship.delay(3)
        shop.page["broker"](shop.engine.url, 0).dispose()
    assert checkouts == ["parent"]


@on_postgres
async def test_delay_works_on_the_event_loop_of_an_application_with_an_async_engine(app_db):
    app, shipped = SampleApp(app_db, "postgresql+asyncpg"), []
    page = Page(GUIDE, landed=app.landed, engine=app.sessions.kw["bind"])
    url = re.search(r"`(engine\.url\.set.*?)`", page.path.read_text("utf-8"))[1]
    page.placeholders["engine.url"] = url
    page.run_sync("def task(")
    ship = page["task"](lambda order: shipped.append(order), name="ship")  # noqa: PLW0108
    async with app:
        ship.delay(7)
        await app.work()
    page["broker"](eval(url, page.names), os.getpid()).dispose()
    assert shipped == [7]


@each_framework
def test_the_fixture_runs_tasks_with_celerys_retries_on_a_database_in_memory(framework):
    with closing(Shop(framework, "sqlite://")) as shop:
        page, calls = shop.page, []
        page.placeholders["@pytest.fixture(autouse=True)"] = ""
        page.run_sync("def eager_jobs")
        page.run_sync("def time_limit")

        @page["task"](retry_on=OSError)
        def cleanup(days=0):
            calls.append(days)
            if days < 30:
                raise OSError("unreachable") if days else KeyError("bug")

        @page["task"]
        def mail():
            calls.append("mail")
            raise Retry(after=60) if calls.count("mail") == 1 else OSError("reply lost")

        page.run_sync("def weekly_cleanup", cleanup=cleanup)
        for _ in page["eager_jobs"]():
            with shop.context():
                page["weekly_cleanup"]()
                with pytest.raises(KeyError, match="bug"):
                    cleanup.delay()
                with pytest.raises(OSError, match="unreachable"):
                    cleanup.apply_async([1], countdown=60)
                with pytest.raises(OSError, match="reply lost"):
                    mail.delay()
    assert calls == [30, 0, 1, 1, 1, 1, "mail", "mail"]


DJANGO_SETTINGS = """
SECRET_KEY = "tests"
INSTALLED_APPS = ["landed.django"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "shop.sqlite"}}
"""
DJANGO_START = """
import django
from django.core.management import call_command
from django.db import transaction
from landed import Landed

django.setup()
call_command("migrate", verbosity=0)
landed = Landed("shop")
"""
DJANGO_CALLS = """
import asyncio

shipped = []

@task
def ship(order):
    shipped.append(order)

ship.delay("autocommit")
with transaction.atomic():
    ship.apply_async(None, {"order": "committed"})
    transaction.on_commit(lambda: ship.delay("on_commit"))
with transaction.atomic():
    ship.delay("rolled back")
    transaction.set_rollback(True)

async def work():
    await landed.start()
    await landed.worker().run_until_idle()
    await landed.close()

asyncio.run(work())
print(sorted(shipped))
"""


@pytest.mark.slow
def test_djangos_delay_belongs_to_the_current_transaction(monkeypatch):
    page = Page(GUIDE)
    decorator, replaced = re.subn(
        r"@cache\n.*?(?=def task\()",
        page.source("job.later(*args"),
        page.source("def task("),
        flags=re.DOTALL,
    )
    assert replaced == 1
    Path("settings.py").write_text(DJANGO_SETTINGS)
    Path("shop.py").write_text(DJANGO_START + decorator + DJANGO_CALLS)
    monkeypatch.setenv("DJANGO_SETTINGS_MODULE", "settings")
    ran = forked.run([sys.executable, "shop.py"], timeout=100)
    assert ran.stdout == "['autocommit', 'committed', 'on_commit']\n", ran.stderr
