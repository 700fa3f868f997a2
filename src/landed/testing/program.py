"""Drives an application on its real database: delivers a webhook, and works until nothing is left."""

from __future__ import annotations

import asyncio
from contextvars import ContextVar
from typing import Any, Final

import httpx
from sqlalchemy import Connection, func, select, union_all, update

from landed.app import Landed
from landed.effects.database.session import transact
from landed.effects.database.tables import effects, outbox, schedule

_ROUNDS: Final = 6
_DELAYS_MAX: Final = 20
_FEED_WAIT_S: Final = 30.0

is_time_passing: Final[ContextVar[bool]] = ContextVar("landed_time", default=False)
"""While it is set, commits simulate passing time and are not steps of the application."""


async def deliver(landed: Landed, source: str, type: str, data: Any, *, id: str = "evt_1") -> None:
    """Send a signed webhook to the application, as the provider named ``source`` would.

    Raises:
        AssertionError: The application did not acknowledge it.
    """
    await landed.start()
    headers, body = landed.intake.sources[source].vendor.sign(type, data, id)
    transport = httpx.ASGITransport(landed.asgi(only="webhooks"))
    async with httpx.AsyncClient(transport=transport, base_url="http://test") as client:
        response = await client.post(f"/{source}", content=body, headers=headers)
    assert response.is_success, f"The webhook got {response.status_code}: {response.text}"


async def settle(landed: Landed) -> None:
    """Run the worker as if all leases, retry delays and send deadlines were over.

    Work that was enqueued with ``after=`` runs last, earliest first. No other worker may use the database,
    because its attempts would count as abandoned.
    """
    await landed.start()

    async def pass_time(work: Any) -> Any:
        token = is_time_passing.set(True)
        try:
            return await asyncio.to_thread(transact, landed.runtime.engine, work)
        finally:
            is_time_passing.reset(token)

    for _ in range(_DELAYS_MAX):
        for _ in range(_ROUNDS):
            await pass_time(_expire_leases)
            if await _work(landed) == 0:
                break
        if not await pass_time(_end_next_delay):
            break


async def _work(landed: Landed) -> int:
    """Run a worker until it is idle and has read all events of aggregates."""
    worker = landed.worker()
    done = await worker.run_until_idle()
    deadline = asyncio.get_running_loop().time() + _FEED_WAIT_S
    while landed._feed is not None and await landed._feed.is_behind():
        # PostgreSQL's feed shows an event only after all older transactions on the server have ended.
        if asyncio.get_running_loop().time() > deadline:
            raise TimeoutError("The log's feed does not advance. Is another transaction open?")
        await asyncio.sleep(0.01)
        done += await worker.run_until_idle()
    return done


def _expire_leases(conn: Connection) -> None:
    delayed = union_all(
        select(outbox.c.outbox_id).where(outbox.c.not_before.is_not(None)),
        select(effects.c.effect_id).where(
            effects.c.not_before.is_not(None), effects.c.state == "pending"
        ),
    )
    waiting = update(schedule).where(
        schedule.c.ready_at.is_not(None), schedule.c.subject_id.not_in(delayed)
    )
    conn.execute(waiting.values(lease_until=1, ready_at=1))
    conn.execute(update(effects).where(effects.c.state == "sending").values(send_deadline=1))


def _end_next_delay(conn: Connection) -> bool:
    waiting = ((outbox, outbox.c.state == "queued"), (effects, effects.c.state == "pending"))
    times = [conn.scalar(select(func.min(t.c.not_before)).where(is_open)) for t, is_open in waiting]
    next_us = min((time for time in times if time is not None), default=None)
    if next_us is not None:
        for table, is_open in waiting:
            # Delays that end within the same second end together.
            due = update(table).where(is_open, table.c.not_before <= next_us + 1_000_000)
            conn.execute(due.values(not_before=None))
    return next_us is not None
