"""A Django project with ``DEBUG`` whose tasks each use a cache, and the ORM if they can."""

import asyncio
import sys
from contextlib import nullcontext

import django
from asgiref.sync import sync_to_async
from django.conf import settings
from django.core.cache import cache
from django.core.cache.backends.dummy import DummyCache
from django.core.management import call_command
from django.db import connection
from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session

from landed import Landed
from landed.outbox.sinks import Delivered

USES_ORM = sys.argv[1] == "orm"
used, closed, logged = set(), set(), []


class Cache(DummyCache):
    """A cache that reports which tasks had used it when it was closed."""

    def __init__(self, *args):
        super().__init__(*args)
        self.tasks = set()

    def use(self, task):
        used.add(task)
        self.tasks.add(task)

    def close(self, **_):
        closed.update(self.tasks)


settings.configure(
    DEBUG=True,
    INSTALLED_APPS=["landed.django"] if USES_ORM else [],
    DATABASES={
        "default": {
            "ENGINE": "django.db.backends.sqlite3",
            "NAME": "shop.sqlite",
            "OPTIONS": {"init_command": "PRAGMA journal_mode = WAL"},
        }
    },
    CACHES={"default": {"BACKEND": "__main__.Cache"}},
)
django.setup()
ENGINES = {
    "orm": None,
    "sync": create_engine("sqlite:///own.sqlite"),
    "async": create_async_engine("sqlite+aiosqlite:///own.sqlite"),
}
landed = Landed("shop", ENGINES[sys.argv[1]])


def query():
    with connection.cursor() as cursor:
        cursor.execute("SELECT 1")


def work(task):
    cache.use(task)
    logged.extend(connection.queries)
    query()


async def work_async(task):
    cache.use(task)
    await sync_to_async(query)()


class SyncSink:
    def send(self, _message):
        work("sync sink")
        return Delivered()


class AsyncSink:
    async def send(self, _message):
        await work_async("async sink")
        return Delivered()


@landed.job(atomic=False)
def sync_job():
    work("sync job")


@landed.job(atomic=False)
async def async_job():
    await work_async("async job")


@landed.effect(key=None, on_unknown="incident")
async def async_effect(api):
    await work_async("async effect")


if USES_ORM:

    @landed.job(atomic=True)
    def atomic_job():
        work("atomic job")

elif sys.argv[1] == "sync":

    @landed.job
    def atomic_job(db: Session):
        work("atomic job")

else:

    @landed.job
    async def atomic_job(db: AsyncSession):
        await work_async("atomic job")


topics = [landed.outbox("sync", SyncSink()), landed.outbox("async", AsyncSink())]


def enqueue():
    with nullcontext() if USES_ORM else Session(ENGINES["sync"]) as db:
        session = [] if USES_ORM else [db]
        for task in (sync_job, async_job, async_effect, atomic_job):
            task.later(*session)
        for topic in topics:
            topic.publish_many(*session, [("changed", {})])
        if not USES_ORM:
            db.commit()


async def main():
    await landed.start()
    for _ in range(2):  # the second round finds what the first has left on a reused thread
        await asyncio.to_thread(enqueue)
        await landed.worker().run_until_idle()
    assert len(used) == 6, used
    assert closed == used, used - closed
    assert not logged
    async with asyncio.timeout(30):  # the shared thread is cleaned up in the background
        while await sync_to_async(lambda: connection.queries)():
            pass
    await landed.close()


if USES_ORM:
    call_command("migrate", verbosity=0)
asyncio.run(main())
