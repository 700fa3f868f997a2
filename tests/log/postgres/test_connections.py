"""The log's PostgreSQL connection pool under cancellation, timeouts and terminated sessions."""

from __future__ import annotations

import asyncio
import os
import signal
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import psycopg
import pytest

from landed._internal.errors import StorageError
from landed.log.postgres.connections import Connections
from landed.log.postgres.dsn import parse_dsn
from landed.log.postgres.failures import TransactionPhase

pytestmark = pytest.mark.real_loop
TERMINATE_OTHER_SESSIONS = (
    "SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity"
    " WHERE datname = current_database() AND pid <> pg_backend_pid()"
)


@asynccontextmanager
async def opened(url: str, size: int = 1) -> AsyncIterator[Connections]:
    connections = Connections(parse_dsn(url), size=size)
    try:
        yield connections
    finally:
        connections.close()


async def run(connections: Connections, statement: Any, **options: Any) -> Any:
    settings = {"timeout_s": 10.0, "phase": TransactionPhase.WORKING, **options}
    return await connections.run(lambda c: c.execute(statement).fetchone(), **settings)


@pytest.mark.parametrize("repeats", [100, pytest.param(1000, marks=pytest.mark.long)])
async def test_a_query_cancelled_while_waiting_for_a_pooled_postgres_connection_does_not_leak_it(
    postgres_url: str, repeats: int
) -> None:
    async with opened(postgres_url) as connections:
        for number in range(repeats):
            holder = asyncio.create_task(run(connections, "SELECT 1"))
            limit_s = 0.0005 if number % 3 == 2 else 10.0
            waiter = asyncio.create_task(run(connections, "SELECT 2", timeout_s=limit_s))
            if number % 3 == 0:
                await holder  # cancel the waiter just as it gets the connection
                waiter.cancel()
            elif number % 3 == 1:
                await asyncio.sleep(0)
                waiter.cancel()  # cancel it while it waits
            # In the third case, it times out at about the moment when the connection is released.
            ended = await asyncio.gather(holder, waiter, return_exceptions=True)
            assert ended[0] == (1,)
            assert isinstance(ended[1], asyncio.CancelledError | StorageError) or ended[1] == (2,)
        assert await run(connections, "SELECT 3", timeout_s=1.0) == (3,)
        assert connections._running == set()
        assert len(connections._idle) == 1


async def test_a_query_to_a_frozen_postgres_backend_raises_at_its_timeout(
    postgres_url: str,
) -> None:
    async with opened(postgres_url) as connections:
        (pid,) = await run(connections, "SELECT pg_backend_pid()")
        os.kill(pid, signal.SIGSTOP)
        try:
            begun = time.monotonic()
            with pytest.raises(StorageError, match="did not respond within") as known:
                await run(connections, "SELECT 1", timeout_s=0.05)
            assert time.monotonic() - begun < 1.0, "it takes 0.1 s on an idle machine"
            assert known.value.is_outcome_known
            # The pool has opened a new session. Freeze that one too.
            (pid_2,) = await run(connections, "SELECT pg_backend_pid()")
            os.kill(pid_2, signal.SIGSTOP)
            with pytest.raises(StorageError, match="did not respond within") as unknown:
                await run(
                    connections, "SELECT 1", timeout_s=0.05, phase=TransactionPhase.COMMITTING
                )
            assert not unknown.value.is_outcome_known
            os.kill(pid_2, signal.SIGCONT)
            assert await run(connections, "SELECT 1", timeout_s=5.0) == (1,)
        finally:
            os.kill(pid, signal.SIGCONT)


async def test_a_connection_returned_with_an_open_transaction_is_not_reused(
    postgres_url: str,
) -> None:
    async with opened(postgres_url) as connections:
        await connections.run(
            lambda c: c.execute("BEGIN"), timeout_s=5, phase=TransactionPhase.WORKING
        )
        assert connections._idle == []
        assert await run(connections, "SELECT pg_current_xact_id_if_assigned() IS NULL") == (True,)


async def test_a_retryable_query_succeeds_after_all_pooled_connections_were_terminated(
    postgres_url: str,
) -> None:
    async with opened(postgres_url, size=3) as connections:
        await asyncio.gather(*[run(connections, "SELECT pg_sleep(0.05)") for _ in range(3)])
        assert len(connections._idle) == 3
        with psycopg.connect(parse_dsn(postgres_url).conninfo, autocommit=True) as admin:
            admin.execute(TERMINATE_OTHER_SESSIONS)
        assert await run(connections, "SELECT 1", is_repeatable=True) == (1,)
        assert len(connections._idle) == 1


async def test_a_commit_on_a_terminated_connection_raises_an_unknown_outcome_without_a_retry(
    postgres_url: str,
) -> None:
    async with opened(postgres_url, size=3) as connections:
        await asyncio.gather(*[run(connections, "SELECT pg_sleep(0.05)") for _ in range(3)])
        with psycopg.connect(parse_dsn(postgres_url).conninfo, autocommit=True) as admin:
            admin.execute(TERMINATE_OTHER_SESSIONS)
        with pytest.raises(StorageError) as lost:
            await run(connections, "SELECT 1", phase=TransactionPhase.COMMITTING)
        assert not lost.value.is_outcome_known
        assert await run(connections, "SELECT 1", phase=TransactionPhase.COMMITTING) == (1,)
