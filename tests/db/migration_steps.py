"""Steps of the tests of migrations: migrate a database, print the SQL, and start an application."""

from __future__ import annotations

import asyncio

import pytest

from tests.db.frozen.shop import Shop
from tests.support.internals import run

on_postgres = pytest.mark.parametrize("databases", ["postgres"], indirect=True)


def as_role(url, role):
    return url.replace("postgres@", f"{role}@")


def migrated(databases, *options):
    url = databases.create()
    assert run(["migrate", "--database", url, *options]) == 0
    return url


def printed(capsys, *options):
    capsys.readouterr()
    assert run(["migrate", "--sql", *options]) == 0
    return capsys.readouterr().out


def start(url, **options):
    async def enter():
        shop = Shop(url, **options)
        try:
            shop.landed._resources.has_worker = False
            async with shop.landed.lifespan():
                pass
        finally:
            await shop.close()

    asyncio.run(enter())
