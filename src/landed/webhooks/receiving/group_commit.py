"""Receipts in groups: requests that wait together share one transaction and one commit.

One group at a time is committed, on a thread of its own, while the next one forms. No request is
answered before the commit of its group (rule H8).
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Final, NamedTuple

from sqlalchemy import Connection, Engine
from sqlalchemy.exc import DataError

from landed.effects.database.session import AppConnection, AppContext, is_held, transact
from landed.effects.queue.wakeup import Notify, silent
from landed.shared.errors import StorageError
from landed.shared.instrumentation import EventCallback
from landed.webhooks.deliveries.classify import QuarantinedEvent, is_beyond_floor
from landed.webhooks.deliveries.events import RejectedDelivery
from landed.webhooks.receiving.admission import AdmittedDelivery, beyond_retention
from landed.webhooks.records.receipts import (
    Conflicting,
    KeptReceipt,
    NewReceipt,
    ReceiptResult,
    keep,
)
from landed.webhooks.records.retention import replay_floor

ALONE_S: Final = 2.0
"""After a group failed its members are tried alone for so long; the rest is told to come again."""
GROUP_WAIT_MS: Final = 500
"""How long a group waits for a lock on PostgreSQL. Another transaction that is still open may hold the
identity of one event, and the other events must not wait for its end."""
ALONE_WAIT_MS: Final = 100
HELD_S: Final = 5
"""For so long a delivery that had to wait is told to come again, without another wait for it."""

DeliveryOutcome = tuple[ReceiptResult | RejectedDelivery, ...] | RejectedDelivery
"""By event of a delivery, in its order; or one answer for the whole delivery."""


_Identities = tuple[tuple[str, str, str], ...]


class TooManyWaiting(Exception):  # noqa: N818  # an answer on its way, not a failure
    """More waits than is bounded."""


@dataclass(slots=True)
class _Waiting:
    admitted: AdmittedDelivery
    size: int
    done: asyncio.Future[DeliveryOutcome]


class GroupLimits(NamedTuple):
    """The bounds of groups."""

    members: int = 64
    size: int = 4 * 1024 * 1024
    waiting: int = 1024
    waiting_size: int = 64 * 1024 * 1024


class ReceiptGroups:
    """Takes admitted deliveries and answers each after its commit."""

    def __init__(
        self,
        engine: Engine,
        app_context: AppContext,
        *,
        note: EventCallback,
        sizes: GroupLimits,
        is_grouping: bool = True,
        notify: Notify = silent,
    ) -> None:
        self._engine = engine
        self._app_context = app_context
        self._note = note
        self._sizes = sizes
        self._notify = notify
        self._members_max = sizes.members if is_grouping else 1
        self._thread = ThreadPoolExecutor(1, thread_name_prefix="landed-receipts")
        self._waiting: list[_Waiting] = []
        self._waiting_size = 0
        self._committing: asyncio.Task[None] | None = None
        self._held: dict[_Identities, float] = {}
        """Until when, by the monotonic clock in milliseconds."""

    async def take(self, admitted: AdmittedDelivery) -> DeliveryOutcome:
        """Keep a delivery's events in the next group.

        Raises:
            TooManyWaiting: too much waits already.
        """
        if self._held.get(_identities(admitted), 0.0) > self._app_context.clock.monotonic_ms():
            return held()
        size = sum(len(a.event.data) for a in admitted.arrivals if isinstance(a, NewReceipt))
        sizes = self._sizes
        if (
            len(self._waiting) >= sizes.waiting
            or self._waiting_size + size > sizes.waiting_size > size
        ):
            raise TooManyWaiting
        member = _Waiting(admitted, size, asyncio.get_running_loop().create_future())
        self._waiting.append(member)
        self._waiting_size += size
        if self._committing is None:
            self._committing = asyncio.create_task(self._commit_all(), name="landed receipts")
        return await member.done

    async def on_thread(self, work: Callable[[], None]) -> None:
        """Run something of ours between two groups."""
        await asyncio.get_running_loop().run_in_executor(self._thread, work)

    async def close(self) -> None:
        """Finish what was begun."""
        if self._committing is not None:
            await self._committing
        self._thread.shutdown(wait=False)

    async def _commit_all(self) -> None:
        try:
            while self._waiting:
                group = self._next_group()
                loop = asyncio.get_running_loop()
                outcomes = await loop.run_in_executor(
                    self._thread, self._commit, [member.admitted for member in group]
                )
                if any(map(_is_work, outcomes)):
                    self._notify()
                for member, outcome in zip(group, outcomes, strict=True):
                    if not member.done.done():
                        member.done.set_result(outcome)
        finally:
            self._committing = None

    def _next_group(self) -> list[_Waiting]:
        group: list[_Waiting] = []
        size = 0
        for member in self._waiting:
            size += member.size
            if group and (size > self._sizes.size or len(group) >= self._members_max):
                break
            group.append(member)
        del self._waiting[: len(group)]
        self._waiting_size -= sum(member.size for member in group)
        return group

    def _commit(
        self, group: Sequence[AdmittedDelivery], wait_ms: int = GROUP_WAIT_MS
    ) -> list[DeliveryOutcome]:
        """Commit a group; if that fails and nothing of it was kept, every member alone (rule H15)."""
        try:
            outcomes = self._transact(group, wait_ms)
        except Exception as e:  # noqa: BLE001  # whatever it is, no sender gets a 2xx for it
            self._failed(e, len(group))
            if len(group) == 1 and is_held(e):
                self._remember_held(group[0])
            if len(group) == 1 or not _is_outcome_known(e):
                return [refusal_of(e)] * len(group)
        else:
            self._note("crash_point", {"point": "crash-3"})
            return outcomes
        began_ms = self._app_context.clock.monotonic_ms()
        alone: list[DeliveryOutcome] = []
        for admitted in group:
            if self._app_context.clock.monotonic_ms() - began_ms > ALONE_S * 1000:
                alone.append(unavailable())
            else:
                alone += self._commit([admitted], ALONE_WAIT_MS)
        return alone

    def _remember_held(self, admitted: AdmittedDelivery) -> None:
        now_ms = self._app_context.clock.monotonic_ms()
        still = {known: until for known, until in self._held.items() if until > now_ms}
        self._held = still | {_identities(admitted): now_ms + HELD_S * 1000}

    def _transact(self, group: Sequence[AdmittedDelivery], wait_ms: int) -> list[DeliveryOutcome]:
        def _work(conn: Connection) -> list[DeliveryOutcome]:
            return keep_all(self._app_context.on(conn), group, note=self._note)

        return transact(self._engine, _work, wait_ms=wait_ms)

    def _failed(self, error: Exception, members: int) -> None:
        self._note(
            "intake.failed",
            {
                "error": str(error) if isinstance(error, StorageError) else type(error).__name__,
                "members": members,
            },
        )


def keep_all(
    db: AppConnection, group: Sequence[AdmittedDelivery], *, note: EventCallback
) -> list[DeliveryOutcome]:
    """Keep a group of deliveries in the caller's transaction; one outcome for each."""
    floors = {
        producer.namespace: replay_floor(db.conn, producer.namespace)
        for producer in {
            admitted.producer.namespace: admitted.producer for admitted in group
        }.values()
        # No other producer has a floor that is raised while the program runs.
        if producer.has_signed_event_time
    }

    def _judged(
        admitted: AdmittedDelivery, arrival: NewReceipt | RejectedDelivery
    ) -> NewReceipt | RejectedDelivery:
        if isinstance(arrival, RejectedDelivery):
            return arrival
        floor_us = floors.get(admitted.producer.namespace)
        if is_beyond_floor(arrival.event, floor_us):
            return beyond_retention(admitted.producer.namespace)
        return arrival

    judged = [[_judged(admitted, arrival) for arrival in admitted.arrivals] for admitted in group]
    arrivals = [a for each in judged for a in each if isinstance(a, NewReceipt)]
    note("crash_point", {"point": "crash-6"})
    taken = iter(keep(db, arrivals))
    if any(isinstance(arrival.disposition, QuarantinedEvent) for arrival in arrivals):
        note("crash_point", {"point": "crash-5"})
    outcomes: list[DeliveryOutcome] = []
    for each in judged:
        outcome = tuple(a if isinstance(a, RejectedDelivery) else next(taken) for a in each)
        is_whole = len(outcome) == 1 and isinstance(outcome[0], RejectedDelivery)
        outcomes.append(outcome[0] if is_whole else outcome)  # type: ignore[arg-type]  # just checked
    note("crash_point", {"point": "crash-1"})
    return outcomes


def unavailable(
    detail: str = "it cannot be kept durably now", retry_after_s: int = 1
) -> RejectedDelivery:
    """Durability cannot be promised: come again."""
    return RejectedDelivery(
        status=503, reason="temporarily_unavailable", detail=detail, retry_after_s=retry_after_s
    )


def held() -> RejectedDelivery:
    """Whether it was received before is decided in a transaction that is still open: come again."""
    return unavailable("another transaction that is still open holds this event", HELD_S)


def refusal_of(error: Exception) -> RejectedDelivery:
    """What a sender is told of a failure: never a 2xx, and never a 500."""
    if is_held(error):
        return held()
    if isinstance(error, StorageError):
        if isinstance(error.__cause__, DataError):
            return RejectedDelivery(status=400, reason="not_storable", detail="it cannot be stored")
        if not error.is_outcome_known:
            return unavailable("it is not known whether it was kept; a repeat is recognised")
    return unavailable()


def _identities(admitted: AdmittedDelivery) -> _Identities:
    """Which events a delivery brings, as far as they have an identity."""
    return tuple(
        (admitted.producer.namespace, a.event.source, a.event.id)
        for a in admitted.arrivals
        if isinstance(a, NewReceipt)
    )


def _is_work(outcome: DeliveryOutcome) -> bool:
    """Whether something new was kept; of a repeat nothing follows."""
    return not isinstance(outcome, RejectedDelivery) and any(
        isinstance(item, KeptReceipt | Conflicting) for item in outcome
    )


def _is_outcome_known(error: Exception) -> bool:
    return not isinstance(error, StorageError) or error.is_outcome_known
