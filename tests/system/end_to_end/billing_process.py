"""The billing service in a separate process that is killed or suspended at a crash point."""

from __future__ import annotations

import asyncio
import os
import signal
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from multiprocessing.connection import Connection
from pathlib import Path

import psutil

from landed.testing import FaultyApi
from tests.support.child_processes import processes, run_child, start_child
from tests.support.crash_points import crash_at
from tests.support.databases import AppDb
from tests.system.end_to_end.billing import billing


def killed(
    point: str,
    db: AppDb,
    bank: FaultyApi,
    bus: Path,
    *,
    invoices: int = 1,
    passes: int = 0,
) -> bool:
    """Receive invoices and work, until SIGKILL at the point. Return whether one was acknowledged.

    The process survives the point ``passes`` times first.
    """
    crash_point = (point, passes)
    reader, writer = processes.Pipe(duplex=False)
    code = run_child(_main, crash_point, db.dialect, db.url, bank.port, str(bus), invoices, writer)
    writer.close()
    assert code == -9, f"{point} was never passed"
    try:
        return reader.poll(30) and reader.recv() == 200
    except EOFError:
        return False
    finally:
        reader.close()


def _main(
    crash: tuple[str, int],
    dialect: str,
    url: str,
    port: int,
    bus: str,
    n: int,
    reported: Connection,
) -> None:
    db = AppDb.connect(dialect, url)
    asyncio.run(_live(crash, db, port, Path(bus), n, reported))


async def _live(
    crash: tuple[str, int], db: AppDb, port: int, bus: Path, invoices: int, reported: Connection
) -> None:
    point, passes = crash
    bank = FaultyApi()
    bank.port = port  # it lives in the other process
    async with billing(db, bank, bus, on_event=crash_at(point, passes=passes)) as service:
        for number in range(invoices):
            response = await service.invoice(f"e{number + 1}", id=f"{481 + number}")
            reported.send(response.status_code)
        await service.work()


@contextmanager
def asleep(
    point: str, db: AppDb, bank: FaultyApi, bus: Path, *, terms: int | None = None
) -> Iterator[None]:
    """Suspend a process at a point during the block. Then resume it, and wait for its exit.

    It receives an invoice, or with ``terms`` that version of the terms.
    """
    process = start_child(_sleeper, point, db.dialect, db.url, bank.port, str(bus), terms)
    try:
        seen = psutil.Process(process.pid)
        end = time.monotonic() + 60
        while seen.status() != psutil.STATUS_STOPPED:
            assert process.is_alive(), f"{point} was never passed"
            assert time.monotonic() < end, f"{point} was never passed"
            time.sleep(0.01)
        yield
        seen.send_signal(signal.SIGCONT)
        process.join(60)
        assert process.exitcode == 0
    finally:
        process.kill()
        process.join(60)


def _sleeper(point: str, dialect: str, url: str, port: int, bus: str, terms: int | None) -> None:
    has_slept = False

    def on_event(name: str, fields: Mapping[str, object]) -> None:
        nonlocal has_slept
        if name == "crash_point" and fields["point"] == point and not has_slept:
            has_slept = True
            os.kill(os.getpid(), signal.SIGSTOP)

    async def live() -> None:
        db = AppDb.connect(dialect, url)
        bank = FaultyApi()
        bank.port = port
        async with billing(db, bank, Path(bus), on_event=on_event) as service:
            if terms is None:
                await service.invoice()
            else:
                await service.change_terms(f"terms {terms}", version=terms)
            await service.work()

    asyncio.run(live())
