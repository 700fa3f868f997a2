"""A Django project with a connection pool, whose connections the server ends before each task."""

import asyncio
import sys

import django
import httpx
import psycopg
from asgiref.sync import sync_to_async
from django.conf import settings
from django.core.management import call_command
from django.db import connection, transaction

from landed import Api, Landed

OPTIONS = psycopg.conninfo.conninfo_to_dict(sys.argv[1])
settings.configure(
    INSTALLED_APPS=["landed.django"],
    DATABASES={
        "default": {
            "ENGINE": "django.db.backends.postgresql",
            "NAME": OPTIONS.pop("dbname"),
            "OPTIONS": {**OPTIONS, "pool": True},
        }
    },
)
django.setup()
landed = Landed("shop")
post = Api("post", "https://post.example")
post.transport = httpx.MockTransport(lambda _: httpx.Response(200))


@transaction.atomic
def query():
    with connection.cursor() as cursor:
        cursor.execute("SELECT 1")


@landed.effect(post, key="{order}")
def ship(api, order: int):
    query()
    api.post("/parcels")


@landed.effect(post, key="{order}")
async def ship_async(api, order: int):
    await sync_to_async(query)()
    await api.post("/parcels")


def enqueue_and_restart(effect):
    effect.later(1)
    connection.close()
    with psycopg.connect(sys.argv[1]) as conn:
        conn.execute(
            "SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity "
            "WHERE datname = current_database() AND pid <> pg_backend_pid()"
        )


async def main():
    effect = globals()[sys.argv[2]]
    await landed.start()
    await asyncio.to_thread(enqueue_and_restart, effect)
    async with asyncio.timeout(20):
        while not (await effect.get(1)).succeeded:
            await landed.worker().run_until_idle()
    await landed.close()


call_command("migrate", verbosity=0)
connection.close()
connection.pool.wait()
asyncio.run(main())
connection.close_pool()
