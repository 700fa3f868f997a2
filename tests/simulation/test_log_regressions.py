"""Bugs that a simulated run found first, each rewritten as a readable scenario."""

import asyncio
from random import Random
from uuid import UUID

import pytest

from demo.banking.decide import command_of
from demo.banking.domain import Accounts, Deposit, account_key
from landed.log import Done, RetryPolicy, SafeLoop, ServiceIdentity
from landed.log.client.embedded import EmbeddedLog
from landed.log.commands.models import ResponseSource
from landed.log.ids import EventId
from landed.log.limits import Limits
from landed.log.model import Page, Read
from landed.log.projections.memory import MemoryProjection
from landed.log.storage.interface import submit_request
from landed.log.storage.sqlite import open_sqlite
from landed.log.storage.sqlite.engine import SqliteEngine
from tests.support import simulated
from tests.support.memory_store import MemoryStore

pytestmark = pytest.mark.slow

ACCOUNT = UUID(int=7)
KEY = account_key(ACCOUNT)
ID = EventId(UUID(int=1001))
OTHER = EventId(UUID(int=1002))
IDENTITY = ServiceIdentity.from_config(UUID(int=5))
WINDOW = RetryPolicy(window_s=90)
SCANNING = RetryPolicy(
    deadline_s=2, attempt_timeout_s=1, window_s=4, window_margin_s=1, scan_horizon_s=3600
)


class HookedLog(EmbeddedLog):
    """A log with hooks, with which a test can delay or observe a request."""

    async def before_info(self):
        """Called before each ``info``."""

    async def before_read(self, read):
        """Called before each ``read``."""

    async def info(self, **rest):
        await self.before_info()
        return await super().info(**rest)

    async def read(self, read, **rest):
        await self.before_read(read)
        return await super().read(read, **rest)


def replica(log, policy=None):
    return SafeLoop(
        log,
        identity=IDENTITY,
        projection=MemoryProjection(clock=simulated.sim_loop().clock()),
        domain=Accounts(),
        policy=policy or WINDOW,
        rng=Random(1),
    )


def deposit(cents, event_id):
    return command_of(Deposit(ACCOUNT, cents), event_id)


async def open_engine():
    return await open_sqlite(None, limits=Limits(), clock=simulated.sim_loop().clock())


async def versions(engine):
    page = await submit_request(engine, Read(KEY))
    assert isinstance(page, Page)
    return len(page.batches)


async def test_a_command_returns_the_response_of_a_duplicate_that_commits_during_its_log_info_request():
    engine = await open_engine()
    log = HookedLog(engine)
    own, theirs = replica(log), replica(EmbeddedLog(engine))
    requested, released = asyncio.Event(), asyncio.Event()

    async def hold_the_first():
        if not requested.is_set():
            requested.set()
            await released.wait()

    log.before_info = hold_the_first
    retry = asyncio.create_task(own.execute(deposit(50, ID)))
    await requested.wait()
    assert isinstance(await theirs.execute(deposit(50, ID)), Done)
    await own.read_state(KEY)  # another request folds the event on this replica meanwhile
    assert isinstance(await theirs.execute(deposit(1, OTHER)), Done)
    released.set()
    outcome = await retry
    assert isinstance(outcome, Done)
    assert (ResponseSource.ORIGINAL, 50) == (outcome.source, outcome.result.balance_cents)
    assert await versions(engine) == 2
    await engine.close()


async def test_a_command_whose_duplicate_commits_while_it_searches_the_log_returns_the_current_balance():
    engine = await open_engine()
    log = HookedLog(engine)
    own, theirs = replica(log, SCANNING), replica(EmbeddedLog(engine))
    await theirs.execute(deposit(7, OTHER))

    async def commit_duplicate(read):
        if read.filters.min_server_ms is not None:
            await theirs.execute(deposit(50, ID))

    log.before_read = commit_duplicate
    outcome = await own.execute(deposit(50, ID))
    assert isinstance(outcome, Done)
    assert (57, 2) == (outcome.result.balance_cents, outcome.result.aggregate_version)
    assert await versions(engine) == 2
    await engine.close()


async def test_a_retry_after_its_stored_response_expired_is_found_in_the_log_and_not_written_again():
    engine = await open_engine()
    own = replica(EmbeddedLog(engine), SCANNING)
    assert isinstance(await own.execute(deposit(50, ID)), Done)
    await asyncio.sleep(60)  # its response has expired
    outcome = await own.execute(deposit(50, ID))
    assert isinstance(outcome, Done)
    assert outcome.source is ResponseSource.REBUILT
    assert await versions(engine) == 1
    await engine.close()


async def test_a_step_of_the_wall_clock_does_not_expire_the_keys_of_an_open_log():
    clock = simulated.HostClock(simulated.sim_loop().time)
    async with EmbeddedLog(await open_sqlite(None, limits=Limits(), clock=clock)) as log:
        await replica(log).execute(deposit(50, ID))
        clock.step_wall(86_400_000)
        await replica(log).execute(deposit(1, OTHER))
        cold = replica(log)
        await cold.read_state(KEY)
        assert (await cold.execute(deposit(50, ID))).source is ResponseSource.ORIGINAL


async def retried_after_a_restart(step_ms):
    """Return a freshly folded replica's response to a request from before the server's restart."""
    clock = simulated.HostClock(simulated.sim_loop().time)
    store = MemoryStore(Limits())
    first = SqliteEngine(store, limits=Limits(), clock=clock)
    await first.open()
    assert isinstance(await replica(EmbeddedLog(first)).execute(deposit(50, ID)), Done)
    await first.close()
    clock.step_wall(step_ms)
    second = SqliteEngine(store, limits=Limits(), clock=clock)
    await second.open()
    assert isinstance(await replica(EmbeddedLog(second)).execute(deposit(1, OTHER)), Done)
    cold = replica(EmbeddedLog(second))
    await cold.read_state(KEY)
    outcome = await cold.execute(deposit(50, ID))
    await second.close()
    return outcome.source


async def test_an_idempotency_key_expires_early_if_the_log_server_restarts_with_its_clock_ahead():
    """This is a documented limit, because the window is measured on the server's clock."""
    assert ResponseSource.ORIGINAL is await retried_after_a_restart(0)
    assert ResponseSource.ORIGINAL is await retried_after_a_restart(-86_400_000)
    assert ResponseSource.FRESH is await retried_after_a_restart(+86_400_000)


async def retried_on_a_paused_host(span_s):
    """Return the source of the response to a retry whose host is paused before handling it."""
    log = EmbeddedLog(
        await open_sqlite(None, limits=Limits(), clock=simulated.sim_loop().clock("server"))
    )
    with simulated.on_host("replica"):
        one = replica(log)
        assert isinstance(await one.execute(deposit(50, ID)), Done)
        simulated.sim_loop().pause("replica")
        again = asyncio.create_task(one.execute(deposit(50, ID)))
    await asyncio.sleep(span_s)
    simulated.sim_loop().resume("replica")
    return (await again).source


async def test_a_retry_on_a_host_paused_beyond_the_idempotency_window_executes_again():
    """This is a documented limit. A retry that waits on a paused host equals one that is sent late."""
    window_s = WINDOW.window_s
    assert ResponseSource.ORIGINAL is await retried_on_a_paused_host(window_s / 2)
    assert ResponseSource.FRESH is await retried_on_a_paused_host(window_s * 2)


async def test_a_late_retry_finds_its_event_in_the_log_after_the_service_changed_its_client_id():
    log = EmbeddedLog(await open_sqlite(None, limits=Limits(), clock=simulated.sim_loop().clock()))
    await replica(log, SCANNING).execute(deposit(50, ID))
    await asyncio.sleep(600)
    renamed = SafeLoop(
        log,
        identity=ServiceIdentity.from_config(UUID(int=6), other_client_ids=[IDENTITY.client_id]),
        projection=MemoryProjection(clock=simulated.sim_loop().clock()),
        domain=Accounts(),
        policy=SCANNING,
    )
    await renamed.execute(deposit(1, OTHER))
    await asyncio.sleep(600)
    retry = await renamed.execute(deposit(50, ID))
    assert (retry.source, retry.result.balance_cents) == (ResponseSource.REBUILT, 51)
    await log.close()
