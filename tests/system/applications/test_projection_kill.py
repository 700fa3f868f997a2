"""A projection is rebuilt while requests write, and while its processes are killed."""

from __future__ import annotations

import asyncio
import json
import os
import random
import signal
import subprocess
import sys
from contextlib import ExitStack

import pytest
from sqlalchemy import select

from landed import Key
from landed.log import connect
from landed.log.model import FeedRead
from tests.support import forked
from tests.support.sqlite import wal_url
from tests.system.applications.projected_purses import create, lines, transfer

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]
APP = "tests.system.applications.projected_purses:from_environment"
WORKER = ("worker", APP)
REBUILD = ("projection", "rebuild", "statement", "--app", APP, "--yes")
PURSES = "abcde"


async def replay(url: str) -> list[tuple[str, int, int]]:
    """Read the log without any of the projection's code."""
    found, after = [], 0
    async with await connect(url) as log:
        while (page := await log.feed(FeedRead(after))).next_after > after:
            after = page.next_after
            for entry in page.entries:
                value = entry.batch.events[0].value
                if b'"issued"' in value and b'"data"' in value:  # Landed's own records have no data
                    stored = json.loads(value)
                    found.append((stored["id"], entry.version, stored["data"]["cents"]))
    return found


@pytest.mark.parametrize("dialect", ["sqlite", "postgres"])
# A round has nine kills. Writes continue meanwhile, so the final rebuilds grow with the rounds.
@pytest.mark.parametrize("rounds", [1, pytest.param(5, marks=pytest.mark.long)])
async def test_a_projection_rebuilt_under_load_and_process_kills_matches_the_events_in_the_log(
    request, tmp_path, dialect: str, rounds: int
) -> None:
    rng, written = random.Random(dialect), 0
    with ExitStack() as stack:
        if dialect == "postgres":
            log = request.getfixturevalue("postgres_url")
            database = log.replace("postgresql:", "postgresql+psycopg:")
        else:
            log, database = f"sqlite:///{tmp_path}/log.sqlite", wal_url(tmp_path / "app.sqlite")
        landed, store, purses, statement = create(database, log)
        engine = landed.runtime.sessions.kw["bind"]
        stack.callback(engine.dispose)
        lines.create(engine)
        await landed.start()

        def start(arguments: tuple[str, ...], kill_at: str = "") -> subprocess.Popen:
            environment = {**os.environ, "DATABASE": database, "LOG": log, "KILL_AT": kill_at}
            process = forked.Popen([sys.executable, "-m", "landed", *arguments], env=environment)
            stack.callback(process.wait)
            stack.callback(process.kill)
            return process

        async def write() -> None:
            nonlocal written
            source, target = rng.sample(PURSES, 2)
            written += 1
            cents = rng.randint(1, 99)
            await store.execute(
                (purses[source], purses[target]), transfer, cents, key=Key.shared(str(written))
            )

        async def write_until_exit(process: subprocess.Popen) -> int:
            # The load falls over time, so that a rebuild catches up on a busy machine too.
            pause_s = 0.03
            async with asyncio.timeout(120 + written / 10):
                while process.poll() is None:
                    await write()
                    await asyncio.sleep(pause_s)
                    pause_s = min(1.05 * pause_s, 0.5)
            return process.returncode

        for _ in range(30):
            await write()
        for point in ("apply", "before_handler_commit", "after_handler_commit") * rounds:
            # A rebuild is killed on its own. Two workers then compete to finish it, and die too.
            rebuild = start(REBUILD, f"{point}:{rng.randint(1, 6)}")
            assert await write_until_exit(rebuild) == -signal.SIGKILL
            workers = [start(WORKER, f"{point}:{rng.randint(2, 6)}") for _ in range(2)]
            assert [await write_until_exit(one) for one in workers] == [-signal.SIGKILL] * 2

        async def assert_equal_to_replay() -> None:
            for purse in PURSES:
                await statement.wait(purses[purse], timeout=60 + written / 20)
            with engine.connect() as conn:
                rows = [tuple(row) for row in conn.execute(select(lines).order_by(lines.c.number))]
            assert rows == [(number, *row) for number, row in enumerate(await replay(log))]
            assert len(rows) == 2 * written

        start(WORKER)
        await assert_equal_to_replay()
        assert await write_until_exit(start(REBUILD)) == 0  # beside a running worker
        await assert_equal_to_replay()
        await landed.close()
