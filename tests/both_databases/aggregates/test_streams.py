"""Device queues, watches and trims on typed aggregates."""

from __future__ import annotations

import asyncio
import random
from contextlib import aclosing, asynccontextmanager
from uuid import uuid4

import pytest

from landed import Aggregate, ConfigurationError, Landed, LandedError, Rejected, connect, event
from landed.cli.app import run
from landed.log import Trim
from landed.log.aggregates.snapshots import Snapshots
from landed.log.errors import TrimmedError
from landed.log.offline import AsyncQueue

pytestmark = pytest.mark.real_loop


class Meter(Aggregate):
    kwh: int = 0

    @event
    def used(self, kwh: int) -> None:
        self.kwh += kwh

    @event
    def carried_forward(self, kwh: int) -> None:
        self.kwh = kwh


def use(meter: Meter, kwh: int) -> int:
    meter.used(kwh)
    return meter.kwh


def carry_forward(meter: Meter) -> None:
    meter.carried_forward(meter.kwh)


@pytest.fixture(params=["sqlite", "postgres"])
def url(request, tmp_path) -> str:
    is_sqlite = request.param == "sqlite"
    return f"sqlite:///{tmp_path}/log" if is_sqlite else request.getfixturevalue("postgres_url")


@asynccontextmanager
async def started(url: str):
    landed = Landed("meters", url)
    try:
        yield landed
    finally:
        await landed.close()


async def send_from_device(landed: Landed, path, log, kwh: int) -> None:
    async with await AsyncQueue.open(path) as queue:
        await queue.enqueue(*landed.aggregates.encode(Meter.used, "m", kwh=kwh))
        assert (await queue.sync(log, timeout_s=30)).landed == 1


@pytest.mark.parametrize("seed", range(3))
async def test_replicas_load_the_expected_state_after_random_device_writes_and_trims(
    postgres_url, tmp_path, monkeypatch, seed
):
    monkeypatch.setattr(Snapshots, "every", 4)
    monkeypatch.setattr(Snapshots, "lookup_after", 3)
    rng, totals, first, checkpoints = random.Random(seed), [0], 1, {1}
    async with started(postgres_url) as one, started(postgres_url) as other:
        log = await connect(postgres_url)
        for step in ["use", *rng.choices(["use", "device", "carry", "trim", "trim", "read"], k=30)]:
            landed, kwh = rng.choice([one, one, one, other]), rng.randint(1, 9)
            if step == "use":
                totals.append(totals[-1] + kwh)
                assert await landed.run(use, key=uuid4(), meter="m", kwh=kwh) == totals[-1]
            elif step == "device":
                totals.append(totals[-1] + kwh)
                await send_from_device(landed, tmp_path / "queue", log, kwh)
            elif step == "carry":
                checkpoints.add(len(totals))
                totals.append(totals[-1])
                await landed.run(carry_forward, key=uuid4(), meter="m")
            elif step == "trim":
                version = rng.choice([max(checkpoints), rng.randint(0, len(totals))])
                trimming = landed.aggregates.trim(Meter, "m", keep_from=version)
                if version in checkpoints and version >= first:
                    await trimming
                    first = version
                else:
                    exists = first <= version < len(totals)
                    with pytest.raises(ConfigurationError if exists else Rejected):
                        await trimming
            else:
                async with started(postgres_url) as fresh:
                    assert (await fresh.aggregates.get(Meter, "m")).kwh == totals[-1]
            version = rng.randrange(first, len(totals))
            assert (await landed.aggregates.get(Meter, "m", version=version)).kwh == totals[version]
            history = await landed.aggregates.history(Meter, "m")
            assert [change.version for change in history] == list(range(first, len(totals)))
        await log.close()
        for landed in (one, other):
            assert (await landed.aggregates.get(Meter, "m")).kwh == totals[-1]
    assert first > 1


async def test_an_aggregate_that_was_trimmed_without_the_safety_check_does_not_load(url):
    async with started(url) as landed:
        for key in range(2):
            await landed.run(use, key=key, meter="m", kwh=1)
    async with await connect(url) as log:
        await log.trim(Trim(landed.aggregates.key(Meter, "m"), 2, uuid4()))
    async with started(url) as landed:
        with pytest.raises(TrimmedError):
            await landed.aggregates.get(Meter, "m")


async def test_erasing_an_aggregate_erases_the_responses_of_commands_whose_events_were_trimmed(url):
    async with started(url) as landed:
        await landed.run(use, key=1, meter="m", kwh=1)
        await landed.run(carry_forward, key=2, meter="m")
        await asyncio.to_thread(landed.aggregates.trim_sync, Meter, "m", keep_from=2)
    erase = ["erase", "Meter/m", "--log", url, "--app-name", "meters", "--yes"]
    assert await asyncio.to_thread(run, erase) == 0
    async with started(url) as landed:
        with pytest.raises(Rejected, match="response_expired"):
            await landed.run(use, key=1, meter="m", kwh=1)


async def test_erasure_finds_an_aggregate_that_only_a_device_wrote(url, tmp_path, capsys):
    async with await connect(url) as log:
        await send_from_device(Landed("meters", url), tmp_path / "queue", log, 1)
    erase = ["erase", "Meter/m", "--log", url, "--app-name", "meters", "--yes"]
    assert await asyncio.to_thread(run, erase) == 0
    assert "1 aggregate\n" in capsys.readouterr().out


@pytest.mark.parametrize("is_sync", [False, True])
async def test_watching_an_aggregate_yields_old_and_new_events_until_landed_is_closed(url, is_sync):
    async with started(url) as landed, asyncio.timeout(60):
        for kwh in (1, 2):
            await landed.run(use, key=kwh, meter="m", kwh=kwh)
        blocking = landed.aggregates.watch_sync(Meter, "m", after=1)
        async with aclosing(landed.aggregates.watch(Meter, "m", after=1)) as changes:

            async def receive() -> tuple:
                change = await (asyncio.to_thread(next, blocking) if is_sync else anext(changes))
                return change.version, change.event, change.arguments

            assert await receive() == (2, "used", {"kwh": 2})
            waiting = asyncio.create_task(receive())
            await landed.run(use, key="other", meter="other", kwh=9)
            await landed.run(use, key=3, meter="m", kwh=3)
            assert await waiting == (3, "used", {"kwh": 3})
            waiting = asyncio.create_task(receive())
            await landed.close()
            with pytest.raises(LandedError, match="closed"):
                await waiting


def test_encoding_an_event_with_an_invalid_argument_or_method_raises():
    aggregates = Landed("meters", "memory:").aggregates
    with pytest.raises(TypeError, match=r"Meter\.used"):
        aggregates.encode(Meter.used, "m", kwh="three")
    with pytest.raises(ConfigurationError, match=r"encode\(Meter\.read"):
        aggregates.encode(use, "m", kwh=3)
