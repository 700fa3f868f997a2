"""``landed log serve`` and ``landed.log.connect`` on PostgreSQL."""

from __future__ import annotations

import asyncio
from urllib.parse import quote

import pytest

import landed.log
from landed._internal.errors import ConfigurationError
from landed.log.errors import SequenceTakenError
from landed.log.model import FeedRead, Read
from tests.log.conformance.suite.trial import key, write
from tests.support.log_server import Serving, run_to_end
from tests.support.logs_on_postgres import LogDatabase


async def test_two_log_servers_and_an_embedded_client_share_one_postgres_log(
    postgres_place: LogDatabase,
) -> None:
    url = postgres_place.new_log()
    with Serving(url) as first, Serving(url) as second:
        servers = [first, second]
        async with (
            await landed.log.connect(f"landed://127.0.0.1:{servers[0].port}") as one,
            await landed.log.connect(f"landed://127.0.0.1:{servers[1].port}") as two,
            await landed.log.connect(url, feed_poll_s=0.01) as here,
        ):
            assert (await one.info()).log_id == (await here.info()).log_id
            for seq in range(1, 10, 3):
                for at, log in enumerate((one, two, here)):
                    landed_at = await log.write(write(key(), seq + at, at=seq + at - 1))
                    assert landed_at.versions == (seq + at,)
            with pytest.raises(SequenceTakenError):
                await two.write(write(key(), 9, at=9))
            for log in (one, two, here):
                assert len((await log.read(Read(key()))).batches) == 9
            waiting = asyncio.ensure_future(
                two.feed(FeedRead((await here.info()).position, wait_ms=20_000))
            )
            await here.write(write(key(2), 1))
            assert [entry.key for entry in (await waiting).entries] == [key(2)]
        for server in servers:
            code, errors = server.stop()
            assert code == 0
            assert "not a disk failure" in errors, "the meaning of an acknowledgement is printed"


def test_log_serve_on_a_missing_database_exits_with_an_error_and_no_traceback(
    postgres_place: LogDatabase,
) -> None:
    ended = run_to_end("log", "serve", "--engine", postgres_place.url(database="nowhere"))
    assert ended.returncode == 1
    assert "does not exist" in ended.stderr.splitlines()[-1]
    assert "Traceback" not in ended.stderr


async def test_postgres_url_options_are_validated_and_applied(postgres_place: LogDatabase) -> None:
    url = postgres_place.new_log()
    for wrong in ("nonsense=1", "lock_wait_s=soon", "accept_data_loss=perhaps"):
        with pytest.raises(ConfigurationError):
            await landed.log.connect(f"{url}&{wrong}")
    async with await landed.log.connect(
        f"{url}&lock_wait_s=0.5&application_name={quote('a shop')}"
    ) as log:
        assert (await log.write(write(key(), 1))).versions == (1,)
        with postgres_place.admin() as admin:
            named = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'a shop'"
            assert admin.execute(named).fetchone() != (0,)
