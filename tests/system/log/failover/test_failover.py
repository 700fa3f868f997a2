"""A primary that stalls during a failover, or that holds a commit which no standby has received.

What fencing is for is shown as well: an old primary that wakes acknowledges nothing, since its standby
is gone, but it still serves stale reads, and a replica that writes there and reads here finds
that the log is shorter than it was. Only ending the old primary puts an end to that; nothing on our
side of a connection can.
"""

from __future__ import annotations

import asyncio
import random
from collections import Counter
from collections.abc import AsyncIterator, Collection, Iterator
from contextlib import asynccontextmanager, contextmanager
from uuid import UUID

import httpx
import pytest

import landed.log
from demo.banking.domain import Deposit
from landed._internal.errors import OutcomeUnknownError
from landed.log import CommandRejected
from landed.log.commands.models import KeyReused
from landed.log.model import Read
from tests.log.conformance.suite.harness import key, write
from tests.simulation.fleet.history import RecordedCall
from tests.system.log.accounts_process import Process
from tests.system.log.failover import rows
from tests.system.log.failover.deployment import (
    ACCOUNTS,
    CALL_TIMEOUT_S,
    RESPONSE_WITHIN_S,
    WINDOW_S,
    Deployment,
    Load,
)
from tests.system.log.failover.recorder import Recorder, add_summary
from tests.system.log.failover.servers import Pair, server_directory

SUCCESSES_PER_STEP = 12
"""Successes to wait for between two events."""


@contextmanager
def pair_of(*, is_strict: bool) -> Iterator[Pair]:
    with server_directory() as home:
        pair = Pair(home, is_strict=is_strict)
        try:
            yield pair
        finally:
            pair.stop()


async def audit(
    recorder: Recorder, deployment: Deployment, pair: Pair, excused: Collection[int]
) -> None:
    """Compare the new primary's log and rows with all responses."""
    await recorder.read_log(deployment.log)
    assert rows.packed(recorder.committed_ids()) == rows.of_postgres(pair.primary.conninfo)
    recorder.verify(excused)


async def fail_over_frozen_primary(projection: str, test: pytest.FixtureRequest) -> None:
    """The primary stands still, is succeeded, wakes, and is fenced at last."""
    rng = random.Random(f"{projection}/asleep")
    # Without strict mode, as it is usual: the new primary acknowledges alone until it has a standby.
    with pair_of(is_strict=False) as pair:
        deployment = Deployment(projection, pair.hosts)
        async with start_deployment(deployment, rng) as (recorder, load):
            load.read_probability = 0.0  # the old primary serves stale reads
            pinned, old = deployment.replicas, pair.primary
            async with load.running():
                await load.until_acknowledged(SUCCESSES_PER_STEP)
                await asyncio.to_thread(old.freeze)
                await asyncio.to_thread(pair.promote_standby)
                # Callers are led to a replica that knows the new primary alone: once the old one wakes, it
                # takes writes again as far as a connection can tell, and never acknowledges them.
                deployment.set_hosts(f"127.0.0.1:{pair.primary.port}")
                deployment.replicas = [await deployment.replica()]
                await load.until_acknowledged(SUCCESSES_PER_STEP)
                requested = await send_pinned(recorder, pinned, rng)
                await asyncio.to_thread(old.thaw)
                await load.until_acknowledged(SUCCESSES_PER_STEP)
                requested += await send_pinned(recorder, pinned, rng)
                # It knows nothing of what happened since; a read from it shows that.
                count = "SELECT count(*) FROM landed.landed_log_entries"
                assert old.query(count) < pair.primary.query(count)
                await asyncio.to_thread(old.kill)
                deployment.replicas += pinned
                await load.until_acknowledged(SUCCESSES_PER_STEP)
            await load.retry_all()
        await audit(recorder, deployment, pair, {call.number for call in requested})
    outcomes = Counter(type(call.outcome).__name__ for call in requested)
    add_summary(
        test,
        f"{projection}, a primary that slept: {recorder.summarize()}; its replicas said {dict(outcomes)}",
    )


async def send_pinned(
    recorder: Recorder, pinned: list[Process], rng: random.Random
) -> list[RecordedCall]:
    """Ask replicas that hold connections to the old primary for something new.

    They may leave it for the new one and say that it landed, and then the audit finds it there; or
    that it is unknown, not applied, or that a human is needed.
    """
    requests = [
        recorder.request(UUID(int=rng.getrandbits(127) | 1), Deposit(account, 1))
        for account in ACCOUNTS
    ]
    requested = [
        recorder.call(replica, request, timeout_s=CALL_TIMEOUT_S)
        for request in requests
        for replica in pinned
    ]
    calls = await asyncio.gather(*requested)
    for call in calls:
        assert not isinstance(call.outcome, CommandRejected | KeyReused), call
    return calls


@asynccontextmanager
async def start_deployment(
    deployment: Deployment, rng: random.Random
) -> AsyncIterator[tuple[Recorder, Load]]:
    """Start the replicas, and end them afterwards."""
    async with httpx.AsyncClient(limits=httpx.Limits(max_keepalive_connections=0)) as http:
        recorder = Recorder(http, ACCOUNTS, window_s=WINDOW_S)
        load = Load(deployment, recorder, rng)
        try:
            await deployment.start(2)
            yield recorder, load
        finally:
            deployment.end()


@pytest.mark.parametrize("projection", ["memory", pytest.param("postgres", marks=pytest.mark.long)])
async def test_an_old_primary_that_resumes_after_a_failover_acknowledges_no_write(
    projection: str, request: pytest.FixtureRequest
) -> None:
    async with asyncio.timeout(2 * RESPONSE_WITHIN_S):
        await fail_over_frozen_primary(projection, request)


@pytest.mark.parametrize("is_restarted", [False, True])
async def test_a_commit_that_no_standby_received_is_lost_in_a_failover_but_kept_if_the_primary_restarts(
    is_restarted: bool,
) -> None:
    bounds = {"commit_wait_s": "0.3", "shutdown_grace_s": "0.1"}
    with pair_of(is_strict=False) as pair:
        url = f"postgresql://postgres@{pair.hosts}/postgres"
        async with await landed.log.connect(url, **bounds) as log:
            await log.write(write(key(), 1))
            pair.standby.kill()
            with pytest.raises(OutcomeUnknownError):
                await log.write(write(key(), 2, at=1), timeout_s=0.5)
        pair.primary.kill()
        if is_restarted:
            # Why a crashed primary is replaced and not restarted: no other server has this write.
            pair.primary.start(standby_names="*")
        else:
            pair.standby.start()
            pair.promote_standby()
        async with asyncio.timeout(10), await landed.log.connect(url, **bounds) as log:
            page = await log.read(Read(key()))
            assert [batch.version for batch in page.batches] == [1, 2][: 1 + is_restarted]
            if not is_restarted:
                assert (await log.write(write(key(), 2, at=1))).versions == (2,)
