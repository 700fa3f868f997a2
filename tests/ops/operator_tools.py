"""The command line and the dashboard's search, as an operator uses them."""

import asyncio

import pytest

from landed.cli.app import run


@pytest.fixture
def cli(app_db, capsys):
    def command(line: str) -> str:
        capsys.readouterr()
        run([*line.split(), "--database", app_db.url])
        return "".join(capsys.readouterr())

    return lambda line: asyncio.to_thread(command, line)


async def find(app, text):
    return (await app.http("GET", "/api/find", params={"q": text})).json()
